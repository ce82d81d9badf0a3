//! Checks the allocation against the test vectors: what each contract and its counter book in a sealed epoch.

use crate::common::{oracle, vectors};
use allocation::{Network, Rules, allocate};
use serde_json::Value;
use std::collections::BTreeMap;

/// What contracts and their counters book, by contract and kind: energy and CO2.
type Postings = BTreeMap<(String, &'static str), (i64, i64)>;

#[test]
fn the_allocation_matches_every_vector() {
    let vectors = vectors::all();
    assert!(vectors.len() >= 38, "vectors are missing");
    let mut mismatches = Vec::new();
    for (name, vector) in vectors {
        let mut community = vectors::Community::default();
        // The expected postings of each epoch, as of the last time all of it was sealed.
        let mut allocated: BTreeMap<u64, Postings> = BTreeMap::new();
        for (number, step) in vector["steps"].as_array().expect("steps").iter().enumerate() {
            if step["call"] == "balancing.sealEpoch" {
                let epoch = step["params"]["epoch"].as_u64().expect("an epoch");
                let (terms, values, ids) = community.epoch(epoch);
                let delivered =
                    allocate(Rules::Two, &Network::new(&terms).expect("terms"), &values).expect("values");
                assert_eq!(
                    delivered,
                    oracle::allocate(Rules::Two, &terms, &values),
                    "{name} step {number}: the oracle differs"
                );
                let newer =
                    allocate(Rules::Three, &Network::new(&terms).expect("terms"), &values).expect("values");
                // Only the random vectors have markets in which the rules differ.
                if newer != delivered && !name.contains("random") {
                    mismatches.push(format!(
                        "{name} step {number}: rules 3 give {newer:?}, not {delivered:?}"
                    ));
                }
                for seal in step["expect"]["seals"].as_array().expect("seals") {
                    for served in seal["contracts"].as_array().expect("contracts") {
                        let Some(place) = ids.iter().position(|id| served["contractId"] == *id) else {
                            continue;
                        };
                        if served["total"] != delivered[place].energy {
                            mismatches.push(format!(
                                "{name} step {number}: {served}, allocated {:?}",
                                delivered[place]
                            ));
                        }
                    }
                }
                if step["params"]["under"].is_null() {
                    let mut postings = Postings::new();
                    for (id, posting) in ids.into_iter().zip(delivered) {
                        postings.insert((id.clone(), "contract"), (posting.energy, posting.co2));
                        postings.insert((id, "counter"), (posting.energy, posting.counter_co2));
                    }
                    allocated.insert(epoch, postings);
                } else {
                    allocated.remove(&epoch);
                }
            } else if !step["expect"]["seal"].is_null() {
                allocated.remove(&step["params"]["epoch"].as_u64().expect("an epoch"));
            }
            community.step(step);
        }
        for (epoch, postings) in allocated {
            for ((id, kind), posting) in postings {
                let booked = vector["statements"].as_array().expect("statements").iter();
                let booked = booked
                    .filter(|s| s["epoch"] == epoch && s["contractId"] == *id && s["kind"] == kind)
                    .fold((0, 0), |(energy, co2), s| {
                        let sign = if s["back"] == Value::Bool(true) { -1 } else { 1 };
                        let amount = |key: &str| sign * s[key].as_i64().expect("a figure");
                        (energy + amount("energy"), co2 + amount("co2eq"))
                    });
                if booked != posting {
                    mismatches.push(format!(
                        "{name} epoch {epoch}: {kind} {id} should have {booked:?}, allocated {posting:?}"
                    ));
                }
            }
        }
    }
    assert!(
        mismatches.is_empty(),
        "{} mismatches\n{}",
        mismatches.len(),
        mismatches.join("\n")
    );
}

//! The worked examples of the specification: what each contract and its counter book in a sealed epoch.

use crate::common::{text, vectors};
use gridseal_deal::{Network, deal};
use serde_json::Value;
use std::collections::BTreeMap;

/// What contracts and their counters book, by contract and kind: energy and CO2.
type Lines = BTreeMap<(String, &'static str), (i64, i64)>;

#[test]
fn every_vector_is_dealt_as_written() {
    let vectors = vectors::all();
    assert!(vectors.len() >= 38, "vectors are missing");
    let mut faults = Vec::new();
    for (name, vector) in vectors {
        let mut community = vectors::Community::default();
        // What the lines of an epoch should be, from the last time that all of it was sealed.
        let mut dealt: BTreeMap<u64, Lines> = BTreeMap::new();
        for (number, step) in vector["steps"].as_array().expect("steps").iter().enumerate() {
            if step["call"] == "balancing.sealEpoch" {
                let epoch = step["params"]["epoch"].as_u64().expect("an epoch");
                let (terms, values, ids) = community.epoch(epoch);
                let delivered = deal(&Network::new(&terms).expect("terms"), &values).expect("values");
                assert_eq!(
                    delivered,
                    text::deal(&terms, &values),
                    "{name} step {number}: the text has it otherwise"
                );
                for seal in step["expect"]["seals"].as_array().expect("seals") {
                    for served in seal["contracts"].as_array().expect("contracts") {
                        let Some(place) = ids.iter().position(|id| served["contractId"] == *id) else {
                            continue;
                        };
                        if served["total"] != delivered[place].energy {
                            faults.push(format!(
                                "{name} step {number}: {served}, dealt {:?}",
                                delivered[place]
                            ));
                        }
                    }
                }
                if step["params"]["under"].is_null() {
                    let mut lines = Lines::new();
                    for (id, line) in ids.into_iter().zip(delivered) {
                        lines.insert((id.clone(), "contract"), (line.energy, line.co2));
                        lines.insert((id, "counter"), (line.energy, line.counter_co2));
                    }
                    dealt.insert(epoch, lines);
                } else {
                    dealt.remove(&epoch);
                }
            } else if !step["expect"]["seal"].is_null() {
                dealt.remove(&step["params"]["epoch"].as_u64().expect("an epoch"));
            }
            community.step(step);
        }
        for (epoch, lines) in dealt {
            for ((id, kind), line) in lines {
                let booked = vector["statements"].as_array().expect("statements").iter();
                let booked = booked
                    .filter(|s| s["epoch"] == epoch && s["contractId"] == *id && s["kind"] == kind)
                    .fold((0, 0), |(energy, co2), s| {
                        let sign = if s["back"] == Value::Bool(true) { -1 } else { 1 };
                        let figure = |key: &str| sign * s[key].as_i64().expect("a figure");
                        (energy + figure("energy"), co2 + figure("co2eq"))
                    });
                if booked != line {
                    faults.push(format!(
                        "{name} epoch {epoch}: {kind} {id} should have {booked:?}, dealt {line:?}"
                    ));
                }
            }
        }
    }
    assert!(
        faults.is_empty(),
        "{} faults\n{}",
        faults.len(),
        faults.join("\n")
    );
}

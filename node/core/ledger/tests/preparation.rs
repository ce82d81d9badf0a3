//! Preparing an epoch for sealing changes no result, and its work is proportional to the values booked.

use crate::common::{Cluster, script};
use checkers::oracle::comparison::Payload;
use ledger::Ledger;
use loggen::{Log, Rng};

/// Runs up to `max` steps and returns their sizes.
fn prepare(ledger: &mut Ledger, max: u64) -> Vec<usize> {
    let run = |_| {
        let step = ledger.next_preparation()?;
        let size = step.size();
        step.run();
        Some(size)
    };
    (0..max).map_while(run).collect()
}

fn act(cluster: &mut Cluster, line: &str) {
    let outcome = cluster.act(script::parse(line).expect("an action"));
    assert!(outcome.refusal().is_none(), "{line}: {outcome:?}");
}

/// Applies each seed's log with and without preparation, and returns the number of steps that were prepared.
fn compare(seeds: std::ops::Range<u64>) -> usize {
    let mut steps = 0;
    for seed in seeds {
        let log = if seed % 3 == 0 {
            Log::draw(seed, 80)
        } else {
            Log::market(seed, 60)
        };
        let (mut plain, mut prepared, mut rng) = (Ledger::new(), Ledger::new(), Rng(seed));
        for (index, payload) in &log.entries {
            let [expected, applied] = [&mut plain, &mut prepared].map(|ledger| match payload {
                Payload::App(bytes) => Some(ledger.apply_raw(*index, bytes)),
                Payload::Membership(configs) => {
                    ledger.apply_membership(*index, configs.clone());
                    None
                }
                Payload::Blank => None,
            });
            assert_eq!(applied, expected, "seed {seed}, entry {index}");
            steps += prepare(&mut prepared, rng.pick(&[0, 1, 2, 100])).len();
        }
        assert_eq!(prepared.snapshot(), plain.snapshot(), "seed {seed}");
    }
    steps
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_preparing_seals_in_advance_changes_no_result_of_random_logs() {
    // On one thread this test would outlast all others.
    let steps = std::thread::scope(|scope| {
        let other = scope.spawn(|| compare(150..300));
        compare(0..150) + other.join().expect("the other seeds pass")
    });
    assert!(steps > 1_000, "only {steps} steps");
}

#[test]
fn a_lifetime_cap_that_is_spent_in_an_earlier_epoch_outdates_the_preparation() {
    let mut cluster = Cluster::newest();
    for line in [
        "contract k roof->flat 100 matched total=150",
        "total roof 1 -10, flat 1 100",
        "epoch 1",
        "total roof 2 -100, flat 2 100",
    ] {
        act(&mut cluster, line);
    }
    assert_eq!(
        prepare(&mut cluster.ledger, 100).len(),
        3,
        "set up, allocated, hashed"
    );
    for line in ["total roof 1 -100", "epoch 1", "epoch 2"] {
        act(&mut cluster, line);
    }
    let (contract, epoch) = (
        "k".parse().expect("an id"),
        ledger::Epoch::new(2).expect("an epoch"),
    );
    assert_eq!(cluster.ledger.contract_booked(&contract, epoch), 50);
}

#[test]
fn terms_that_keep_changing_are_not_prepared_again_and_again() {
    let mut cluster = Cluster::newest();
    act(&mut cluster, "total roof 1 -100, flat 1 100");
    let mut work = 0;
    for n in 0..200 {
        act(&mut cluster, &format!("contract k{n} roof->flat{n} 1 matched"));
        act(&mut cluster, &format!("total flat{n} 1 5"));
        work += prepare(&mut cluster.ledger, 100).iter().sum::<usize>();
    }
    // The work is about one hash for each value. Rebuilding the allocation after each contract would cost
    // 40,000.
    assert!((200..300).contains(&work), "{work}");
}

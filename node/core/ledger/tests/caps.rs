//! From rules 6 on, a new PPA's lifetime cap goes to the earliest epochs, in whichever order they are sealed.

use crate::common::{Cluster, script};
use ledger::state::rules_version::NEWEST;
use ledger::{AssetId, Epoch, Ledger};
use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use std::collections::BTreeMap;
use std::ops::Range;

const NONE: [u64; 0] = [];

fn epoch(number: u64) -> Epoch {
    Epoch::new(number).expect("small")
}

fn run(cluster: &mut Cluster, line: &str) {
    let outcome = cluster.act(script::parse(line).expect("an action"));
    assert_eq!(outcome.refusal(), None, "{line}");
}

fn restart(cluster: &mut Cluster) {
    let snapshot = cluster.ledger.snapshot();
    cluster.ledger = Ledger::restore(&snapshot).expect("its own snapshot");
    assert_eq!(cluster.ledger.snapshot(), snapshot);
}

fn delivered(cluster: &Cluster, ppa: &str, epochs: Range<u64>) -> Vec<i128> {
    let ppa = ppa.parse().expect("an id");
    epochs
        .map(|at| cluster.ledger.contract_booked(&ppa, epoch(at)))
        .collect()
}

fn changed_caps(cluster: &Cluster) -> Vec<u64> {
    let epochs = cluster.ledger.epochs_with_changed_caps(None, 0..1000);
    epochs.into_iter().map(Epoch::get).collect()
}

/// Seals the epochs whose caps have changed, oldest first, and returns them.
fn follow_caps(cluster: &mut Cluster) -> Vec<u64> {
    let mut visited = Vec::new();
    while let Some(at) = changed_caps(cluster).first() {
        run(cluster, &format!("epoch {at}"));
        visited.push(*at);
    }
    visited
}

/// A roof can sell 10 Wh in each of these epochs, which are sealed in this order.
fn sell(cluster: &mut Cluster, epochs: impl IntoIterator<Item = u64>) {
    for at in epochs {
        run(cluster, &format!("total roof {at} -20, ann {at} 10"));
        run(cluster, &format!("epoch {at}"));
    }
}

#[test]
fn a_ppa_keeps_the_rule_under_which_it_was_added() {
    for (rules, due, expected) in [
        (5, &[][..], [5, 0, 10, 10]),
        (NEWEST, &[3, 4][..], [10, 10, 5, 0]),
    ] {
        let mut cluster = Cluster::with_rules(rules);
        run(&mut cluster, "contract sun roof->ann 15 matched total=25 from=1");
        assert_eq!(cluster.adopt(NEWEST).refusal(), None);
        restart(&mut cluster);

        sell(&mut cluster, [3, 4, 1, 2]);
        assert_eq!(changed_caps(&cluster), due);
        follow_caps(&mut cluster);
        assert_eq!(delivered(&cluster, "sun", 1..5), expected, "rules {rules}");
    }
}

#[test]
fn a_correction_costs_only_the_epochs_in_which_the_cap_runs_out() {
    let mut cluster = Cluster::newest();
    run(&mut cluster, "contract sun roof->ann 15 matched total=505 from=0");
    sell(&mut cluster, 0..60);
    assert_eq!(changed_caps(&cluster), NONE);

    for (drawn_wh, visited, last) in [(12, vec![49, 50], [10, 3, 0]), (2, vec![49, 50, 51], [10, 10, 3])] {
        run(&mut cluster, &format!("total ann 3 {drawn_wh}"));
        run(&mut cluster, "epoch 3");
        restart(&mut cluster);
        assert_eq!(follow_caps(&mut cluster), visited);
        assert_eq!(delivered(&cluster, "sun", 49..52), last);
    }
}

#[test]
fn a_correction_costs_few_epochs_although_only_the_total_limits_the_ppa() {
    let mut cluster = Cluster::newest();
    run(
        &mut cluster,
        "contract sun roof->ann 1000000 matched total=9005 from=0",
    );
    sell(&mut cluster, 0..910);

    run(&mut cluster, "total ann 3 12");
    run(&mut cluster, "epoch 3");
    restart(&mut cluster);
    let visited = follow_caps(&mut cluster);
    assert!(visited.len() < 120, "{visited:?}");
    assert_eq!(delivered(&cluster, "sun", 899..902), [10, 3, 0]);
}

#[test]
fn an_earlier_epoch_matters_only_if_a_connected_cap_may_run_out() {
    let doubtful = |total_wh: u64, late_meter: &str| {
        let mut cluster = Cluster::newest();
        run(
            &mut cluster,
            &format!("contract sun roof->ann 15 matched total={total_wh} from=1"),
        );
        run(&mut cluster, "contract rest roof->ben 15 matched from=1");
        sell(&mut cluster, 1..4);
        run(&mut cluster, &format!("total {late_meter} 1 3"));

        let ben: AssetId = "ben".parse().expect("an id");
        let dependencies = cluster.ledger.cap_dependencies(Some(&ben), 3..4);
        Vec::from_iter(dependencies.doubtful.into_iter().map(Epoch::get))
    };

    assert_eq!(doubtful(25, "ann"), [1]);
    assert_eq!(doubtful(25, "stranger"), NONE);
    assert_eq!(doubtful(1000, "ann"), NONE);
}

#[test]
fn a_firm_ppa_is_due_in_the_empty_epochs_before_its_cap_runs_out() {
    let mut cluster = Cluster::newest();
    run(
        &mut cluster,
        "contract base roof->ann 10 firm total=15 from=1 until=9",
    );
    let firm = |cluster: &Cluster| Vec::from_iter(cluster.ledger.firm_epochs(0..20, None).map(Epoch::get));

    run(&mut cluster, "epoch 3");
    run(&mut cluster, "epoch 4");
    assert_eq!(firm(&cluster), [1, 2]);

    run(&mut cluster, "epoch 1");
    run(&mut cluster, "epoch 2");
    follow_caps(&mut cluster);
    assert_eq!(delivered(&cluster, "base", 1..5), [10, 5, 0, 0]);
    assert_eq!(firm(&cluster), NONE);
}

const EPOCHS: Range<u64> = 1..7;
const METERS: [&str; 4] = ["roof", "ann", "ben", "shop"];
const PPAS: [&str; 6] = [
    "contract a roof->ann 60 shared total=110 from=1 until=6",
    "contract b roof->ben 900 shared total=150 from=1 until=6",
    "contract c roof->shop 50 matched min=20 total=130 from=2 until=6 prio=0",
    "contract d ann->shop 40 matched total=70 from=1 until=5 prio=2",
    "contract e shop->ben 15 firm total=50 from=1 until=6",
    "contract f roof->ben 30 matched from=1 until=6 prio=3",
];

#[derive(Clone, Debug)]
enum Step {
    Value { meter: &'static str, at: u64, wh: i64 },
    Seal(String),
    Restart,
}

fn step() -> impl Strategy<Value = Step> {
    (0..12, select(&METERS[..]), EPOCHS, 0..80i64).prop_map(|(kind, meter, at, wh)| match kind {
        0..5 if meter == "roof" => Step::Value {
            meter,
            at,
            wh: -2 * wh,
        },
        0..5 => Step::Value { meter, at, wh },
        5..10 => Step::Seal(format!("epoch {at}")),
        10 => Step::Seal(format!("epoch {at} under={meter}")),
        _ => Step::Restart,
    })
}

fn with_ppas(ppas: &[&str]) -> Cluster {
    let mut cluster = Cluster::newest();
    ppas.iter().for_each(|line| run(&mut cluster, line));
    cluster
}

fn sealed_in_order(ppas: &[&str], values: &BTreeMap<(&str, u64), i64>) -> Cluster {
    let mut cluster = with_ppas(ppas);
    let totals = Vec::from_iter(
        values
            .iter()
            .map(|((meter, at), wh)| format!("{meter} {at} {wh}")),
    );
    run(&mut cluster, &format!("total {}", totals.join(", ")));
    EPOCHS.for_each(|at| run(&mut cluster, &format!("epoch {at}")));
    cluster
}

/// The deliveries of all PPAs in an epoch.
fn deliveries(cluster: &Cluster, at: u64) -> [Vec<i128>; 6] {
    ["a", "b", "c", "d", "e", "f"].map(|ppa| delivered(cluster, ppa, at..at + 1))
}

/// The epochs that a node would seal. Like a node, it remembers the dry runs that found nothing.
fn due(ledger: &mut Ledger) -> Vec<Epoch> {
    let mut due = Vec::from_iter(ledger.firm_epochs(EPOCHS, None));
    for at in ledger.unchecked_epochs(EPOCHS) {
        let dry_run = ledger.dry_run(at, None).expect("in memory");
        if dry_run.run().expect("an allocation").is_empty() {
            ledger.mark_checked(at, ledger.revision(at));
        } else {
            due.push(at);
        }
    }
    due
}

/// Whether no seal of an earlier epoch would change a cap of this one.
fn has_final_caps(ledger: &Ledger, at: u64) -> bool {
    let caps = ledger.cap_dependencies(None, at..at + 1);
    caps.doubtful.iter().all(|earlier| {
        let dry_run = ledger.dry_run(*earlier, None).expect("in memory");
        dry_run
            .run()
            .expect("an allocation")
            .moved_caps
            .is_disjoint(&caps.ppas)
    })
}

/// Contracts of all kinds between the meters, also in cycles, which nothing limits per epoch.
fn unlimited_ppas() -> impl Strategy<Value = Vec<String>> {
    let kinds = ["matched", "matched min=20", "as_available", "shared"];
    let ppa = (0..4usize, 1..4usize, select(kinds.to_vec()), 0..3u32);
    prop::collection::vec(ppa, 1..7).prop_map(|ppas| {
        let line = |(number, (seller, distance, kind, priority)): (usize, (usize, usize, &str, u32))| {
            let sides = format!("{}->{}", METERS[seller], METERS[(seller + distance) % 4]);
            format!("contract p{number} {sides} 9000000 {kind} total=100000 from=1 prio={priority}")
        };
        ppas.into_iter().enumerate().map(line).collect()
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(test_size::quick_or_full(12, 300)))]

    #[test]
    fn an_epoch_whose_caps_count_as_unchanged_needs_no_seal(
        ppas in unlimited_ppas(),
        values in prop::array::uniform4(-200..200i64),
        earlier in prop::collection::vec(prop::array::uniform4(-120_000..120_000i64), 8),
    ) {
        let mut cluster = Cluster::newest();
        for line in &ppas {
            // Some pools are refused.
            cluster.act(script::parse(line).expect("an action"));
        }
        let seal = |cluster: &mut Cluster, at: u64, values: [i64; 4]| {
            for (meter, wh) in METERS.iter().zip(values) {
                run(cluster, &format!("total {meter} {at} {wh}"));
            }
            run(cluster, &format!("epoch {at}"));
        };

        seal(&mut cluster, 2, values);
        for values in earlier {
            seal(&mut cluster, 1, values);
            if changed_caps(&cluster).is_empty() {
                let dry_run = cluster.ledger.dry_run(epoch(2), None).expect("in memory");
                prop_assert!(dry_run.run().expect("an allocation").is_empty());
            }
            run(&mut cluster, "epoch 2");
        }
    }

    #[test]
    fn every_final_epoch_is_as_if_all_were_sealed_in_order_of_time(
        ppas in subsequence(&PPAS[..], 2..=6),
        steps in prop::collection::vec(step(), 50),
        newest_first: bool,
    ) {
        let mut cluster = with_ppas(&ppas);
        let mut values = BTreeMap::from([(("roof", 1), 0)]);
        for (place, step) in steps.iter().enumerate() {
            match step {
                Step::Value { meter, at, wh } => {
                    values.insert((*meter, *at), *wh);
                    run(&mut cluster, &format!("total {meter} {at} {wh}"));
                }
                // `under` may name an asset that doesn't exist yet.
                Step::Seal(line) => drop(cluster.act(script::parse(line).expect("an action"))),
                Step::Restart => restart(&mut cluster),
            }

            if place % 10 == 9 {
                let right = sealed_in_order(&ppas, &values);
                let due = due(&mut cluster.ledger);
                for at in EPOCHS.filter(|at| !due.contains(&epoch(*at)) && has_final_caps(&cluster.ledger, *at)) {
                    prop_assert_eq!(deliveries(&cluster, at), deliveries(&right, at), "epoch {} after step {}", at, place);
                }
            }
        }

        // Even the worst order ends, because a cap never depends on a later epoch.
        loop {
            let due = due(&mut cluster.ledger).into_iter();
            let Some(at) = (if newest_first { due.max() } else { due.min() }) else { break };
            run(&mut cluster, &format!("epoch {}", at.get()));
        }
        let right = sealed_in_order(&ppas, &values);
        for at in EPOCHS {
            prop_assert_eq!(deliveries(&cluster, at), deliveries(&right, at), "epoch {}", at);
        }
    }
}

//! Compares the ledger's prediction of outstanding seals with the result of sealing.

use crate::common::{Cluster, genesis, script};
use ledger::state::rules_version::NEWEST;
use ledger::{Action, Epoch, Genesis, Ledger, Outcome, Outstanding, Timestamp};
use proptest::prelude::*;
use proptest::sample::select;

const ALL: std::ops::Range<u64> = 0..1 << 40;
const NONE: [u64; 0] = [];

fn run(cluster: &mut Cluster, lines: &[&str]) {
    for line in lines {
        let outcome = cluster.act(script::parse(line).expect("an action"));
        assert_eq!(outcome.refusal(), None, "{line}");
    }
}

fn outstanding(ledger: &Ledger, epoch: Epoch) -> Outstanding {
    ledger
        .dry_run(epoch, None)
        .expect("in memory")
        .run()
        .expect("an allocation")
}

fn unchecked(cluster: &Cluster) -> Vec<u64> {
    cluster
        .ledger
        .unchecked_epochs(ALL)
        .into_iter()
        .map(Epoch::get)
        .collect()
}

fn due(cluster: &Cluster) -> Vec<u64> {
    let epochs = cluster.ledger.unchecked_epochs(ALL).into_iter();
    epochs
        .filter(|epoch| !outstanding(&cluster.ledger, *epoch).is_empty())
        .map(Epoch::get)
        .collect()
}

fn restart(cluster: &mut Cluster) {
    cluster.ledger = Ledger::restore(&cluster.ledger.snapshot()).expect("its own snapshot");
}

/// Epochs 1 to 3 are sealed with these contracts.
fn sealed(rules: u32, contracts: &[&str]) -> Cluster {
    let mut cluster = Cluster::with_rules(rules);
    run(&mut cluster, contracts);
    for at in 1..=3 {
        run(
            &mut cluster,
            &[
                &format!("total roof {at} -100, ann {at} 100, ben {at} 100"),
                &format!("epoch {at}"),
            ],
        );
    }
    cluster
}

const SALES: &[&str] = &[
    "contract a roof->ann 100 matched",
    "contract b roof->ben 100 matched",
];

#[test]
fn every_backdated_change_makes_its_epochs_due_until_they_are_sealed() {
    let changes: [(&[&str], &[u64]); 7] = [
        (&["rule ann from=house since=2"], &[2, 3]),
        (&["cancel a since=3"], &[3]),
        (&["suspend a since=1", "activate a since=2"], &[1]),
        (&["order roof b a since=2"], &[2, 3]),
        (
            &[
                "contract c shop->ben 5 firm from=2 until=2 status=proposed",
                "confirm c since=0",
            ],
            &[2],
        ),
        (&["total ann 1 40", "correct ann 1"], &[1]),
        (
            &["cancel a since=2", "epoch 2", "epoch 3", "cancel a since=9"],
            &[2, 3],
        ),
    ];
    for rules in 2..=NEWEST {
        for (lines, expected) in changes {
            let mut cluster = sealed(rules, SALES);
            run(&mut cluster, lines);
            assert_eq!(due(&cluster), expected, "{lines:?}");
            restart(&mut cluster);
            assert_eq!(due(&cluster), expected, "{lines:?} after a restart");
            for at in expected {
                run(&mut cluster, &[&format!("epoch {at}")]);
            }
            assert_eq!(due(&cluster), NONE, "{lines:?} after sealing");
        }
    }
}

#[test]
fn ordinary_changes_leave_sealed_epochs_alone() {
    // From rules 6 on, a capped firm contract would be due in the earlier epochs of its term.
    for (rules, first_capped) in [(5, 1), (NEWEST, 4)] {
        let mut cluster = sealed(rules, SALES);
        run(
            &mut cluster,
            &[
                "rule new from=ann",
                "rule new from=ann",
                "cancel b",
                "contract c x->y 5 firm status=proposed",
            ],
        );
        restart(&mut cluster);
        assert_eq!(unchecked(&cluster), NONE);
        run(
            &mut cluster,
            &[
                &format!("contract e x->y 5 firm total=5 from={first_capped}"),
                "epoch 4",
                "contract d shop->ann 5 firm",
            ],
        );
        assert_eq!(
            due(&cluster),
            NONE,
            "a firm contract without a start isn't billed for the past"
        );
    }
}

#[test]
fn under_rules_2_using_up_a_lifetime_cap_corrects_no_earlier_epoch() {
    let mut cluster = sealed(
        2,
        &[
            "contract a roof->ann 100 shared total=200",
            "contract b roof->ben 100 shared",
        ],
    );
    run(&mut cluster, &["total roof 4 -100, ann 4 100", "epoch 4"]);
    restart(&mut cluster);
    assert_eq!((unchecked(&cluster), due(&cluster)), (vec![1, 2, 3, 4], vec![]));
}

#[test]
fn a_check_counts_only_if_nothing_changed_meanwhile() {
    let mut cluster = sealed(NEWEST, SALES);
    run(&mut cluster, &["order roof b a since=1"]);
    let epochs = cluster.ledger.unchecked_epochs(ALL);
    let revisions: Vec<_> = epochs
        .iter()
        .map(|epoch| cluster.ledger.revision(*epoch))
        .collect();
    cluster.ledger.mark_checked(epochs[0], revisions[0]);
    run(&mut cluster, &["total ann 2 40", "correct ann 2"]);
    cluster.ledger.mark_checked(epochs[1], revisions[1]);
    run(&mut cluster, &["cancel a since=3"]);
    cluster.ledger.mark_checked(epochs[2], revisions[2]);
    assert_eq!(unchecked(&cluster), [2, 3]);
}

#[test]
fn firm_contracts_are_due_without_values_but_not_since_1970() {
    let cases: [(&[&str], &[u64]); 8] = [
        (
            &["contract f a->b 5 firm from=7 until=10", "epoch 8"],
            &[7, 9, 10],
        ),
        (
            &["contract f a->b 5 firm from=49998", "cancel f since=50001"],
            &[49_998, 49_999, 50_000],
        ),
        (
            &["contract f a->b 5 firm from=7 until=10 total=5", "epoch 7"],
            &[],
        ),
        (&["contract f a->b 5 firm from=7 until=10 status=proposed"], &[]),
        (&["contract f a->b 5 matched from=7 until=10"], &[]),
        (&["contract f a->b 5 firm", "epoch 3"], &[50_009]),
        (&["contract f a->b 5 firm from=1"], &[50_009]),
        (
            &["contract f a->b 5 firm", "epoch 50006"],
            &[50_007, 50_008, 50_009],
        ),
    ];
    for (lines, expected) in cases {
        let created = Timestamp::ZERO.plus(50_000 * genesis(3).epoch_ms);
        let mut cluster = Cluster::begun(Genesis {
            created,
            ..genesis(3)
        });
        run(&mut cluster, lines);
        let epochs: Vec<u64> = cluster
            .ledger
            .firm_epochs(0..50_010, None)
            .map(Epoch::get)
            .collect();
        assert_eq!(epochs, expected, "{lines:?}");
    }
}

/// A value, a seal or a dated change, among five assets and four epochs. Some are refused.
fn random_line() -> impl Strategy<Value = String> {
    let asset = || select(vec!["roof", "ann", "ben", "house", "shop"]);
    let contract = select(vec!["a", "b", "c", "d"]);
    let delivery = select(vec!["firm", "matched", "shared", "as_available"]);
    (0..12, asset(), asset(), contract, delivery, 1..5, -100..100).prop_map(
        |(kind, a, b, id, delivery, at, wh)| match kind {
            0 => format!("total {a} {at} {wh}"),
            1 => format!("correct {a} {at}"),
            2 => format!("epoch {at} under={a}"),
            3 => format!("rule {a} from={b} since={at}"),
            4 => format!("contract {id} {a}->{b} 70 {delivery} from={at} until={}", at + 1),
            5 => format!("cancel {id} since={at}"),
            6 => format!("suspend {id} since={at}"),
            7 => format!("activate {id} since={at}"),
            8 => format!("order roof {id} a since={at}"),
            _ => format!("epoch {at}"),
        },
    )
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn exactly_the_reported_epochs_get_seals(rules in 2..=NEWEST, lines in prop::collection::vec(random_line(), 40)) {
        let mut cluster = sealed(rules, SALES);
        for line in lines {
            let mut reported: Vec<Epoch> = cluster.ledger.firm_epochs(ALL, None).collect();
            for epoch in cluster.ledger.unchecked_epochs(ALL) {
                match outstanding(&cluster.ledger, epoch).is_empty() {
                    true => cluster.ledger.mark_checked(epoch, cluster.ledger.revision(epoch)),
                    false => reported.push(epoch),
                }
            }
            let action = script::parse(&line).expect("an action");
            let outcome = cluster.act(action.clone());
            if let (Action::SealEpoch { epoch, under: None }, Outcome::EpochSealed { seals, .. }) = (action, outcome) {
                prop_assert_eq!(reported.contains(&epoch), !seals.is_empty(), "{}", line);
            }
        }
    }
}

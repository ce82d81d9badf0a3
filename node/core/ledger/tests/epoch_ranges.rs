//! One action for a range of epochs does what an action for each would do, and stops where the rules say.

use crate::common::{ADMIN, Cluster, key, node_key, script};
use ledger::state::rules_version::NEWEST;
use ledger::{Action, Body, Epoch, EpochRange, Event, Ledger, Limit, Outcome, Refusal, SealPolicy};

fn range(first: u64, last: u64) -> Action {
    let [first, last] = [first, last].map(|number| Epoch::new(number).expect("an epoch"));
    Action::SealEpochs {
        range: EpochRange { first, last },
    }
}

fn cluster_after(rules: u32, lines: &[&str]) -> Cluster {
    let mut cluster = Cluster::with_rules(rules);
    for line in lines {
        let outcome = cluster.act(script::parse(line).expect("an action"));
        assert_eq!(outcome.refusal(), None, "{line}");
    }
    cluster
}

/// The number of seals in each epoch, and the number of held assets.
fn counts(outcome: Outcome) -> (Vec<u32>, usize) {
    let Outcome::EpochsSealed { seals, held, .. } = outcome else {
        panic!("{outcome:?}");
    };
    (seals, held.len())
}

#[test]
fn a_range_makes_the_block_and_the_events_of_its_single_epochs() {
    // The cap runs out in the third epoch, so the order matters. The second is empty, and the last is
    // corrected.
    let lines = [
        "contract sun roof->ann 200 total=300",
        "settle roof 1 -500, ann 1 400, roof 3 -500, ann 3 400, ben 4 5",
        "epoch 4",
        "settle ben 4 7",
    ];
    let singles =
        Vec::from_iter((1..=4).map(|epoch| script::parse(&format!("epoch {epoch}")).expect("an action")));

    for rules in 1..=NEWEST {
        let [together, apart] = [vec![range(1, 4)], singles.clone()].map(|actions| {
            let mut cluster = cluster_after(rules, &lines);
            let envelopes = actions
                .into_iter()
                .map(|action| cluster.envelope(action))
                .collect();
            cluster.apply(Body::Envelopes { envelopes })
        });

        assert!(
            together
                .events
                .iter()
                .any(|event| matches!(event, Event::Sealed(_)))
        );
        assert_eq!(together.events, apart.events, "rules {rules}");
        assert_eq!(counts(together.answers[0].outcome.clone()), (vec![2, 0, 2, 1], 0));

        // From rules 6 on, the leaves' salts depend on the envelopes' signatures.
        let [together, apart] = [together, apart].map(|applied| applied.block.expect("a block"));
        assert_eq!(together.count, apart.count);
        assert_eq!(together.root == apart.root, rules < 6);
    }
}

#[test]
fn a_range_ends_with_the_first_epoch_that_has_a_held_asset() {
    let lines = ["settle a 1 5, a 2 5, b 2 5, a 3 5", "audit b 1 a1"];
    let mut cluster = cluster_after(NEWEST, &lines);
    assert_eq!(counts(cluster.act(range(1, 3))), (vec![1, 1], 1));
    assert_eq!(counts(cluster.act(range(3, 3))), (vec![1], 0));
}

#[test]
fn a_range_ends_once_it_has_made_256_seals() {
    for (meters, epochs) in [(127, 3), (128, 2), (300, 1)] {
        let values = (1..=4).flat_map(|epoch| (0..meters).map(move |meter| format!("m{meter} {epoch} 5")));
        let line = format!("settle {}", Vec::from_iter(values).join(", "));
        let mut cluster = cluster_after(NEWEST, &[&line]);
        assert_eq!(counts(cluster.act(range(1, 4))), (vec![meters; epochs], 0));
    }
}

#[test]
fn a_range_has_one_to_64_epochs() {
    for (first, last, is_valid) in [
        (5, 5, true),
        (5, 68, true),
        (5, 69, false),
        (5, 4, false),
        (0, 1 << 39, false),
    ] {
        let mut cluster = cluster_after(NEWEST, &["settle a 5 5"]);
        let outcome = cluster.act(range(first, last));
        assert_eq!(
            outcome.refusal().map(|refusal| refusal.code()),
            (!is_valid).then_some("out_of_range")
        );
        assert_eq!(cluster.ledger.head().is_some(), is_valid);
    }
}

#[test]
fn its_outcome_is_in_a_snapshot_that_older_builds_recognise_as_newer() {
    // From rules 6 on, every snapshot is too new for those builds.
    let mut cluster = cluster_after(5, &["settle a 1 5"]);
    assert!(!cluster.ledger.has_compact_archive());

    let envelope = cluster.envelope(range(1, 2));
    let outcome = cluster.submit(envelope.clone());
    let restored = Ledger::restore(&cluster.ledger.snapshot()).expect("its own snapshot");
    assert!(restored.has_compact_archive());
    assert_eq!(
        restored.remembered(&envelope.id()).map(|(_, stored)| stored),
        Some(&outcome)
    );
}

#[test]
fn from_rules_6_a_node_seals_a_range_whose_epochs_are_all_due() {
    let by_node = |rules: u32, auto: Option<bool>, last: u64| {
        let mut cluster = cluster_after(rules, &["settle roof 1 5, roof 2 5"]);
        cluster.now = 5 * 900_000;
        if let Some(auto) = auto {
            let policy = SealPolicy {
                auto,
                grace_epochs: 2,
                correction_epochs: 100,
            };
            let envelope = cluster.signed(&key(ADMIN), Action::SetSealPolicy { policy });
            assert_eq!(cluster.submit(envelope).refusal(), None);
        }
        let envelope = cluster.signed(&node_key(1), range(1, last));
        cluster.submit(envelope)
    };

    assert_eq!(counts(by_node(NEWEST, Some(true), 2)), (vec![1, 1], 0));
    for outcome in [by_node(NEWEST, Some(true), 3), by_node(NEWEST, Some(false), 2)] {
        assert_eq!(outcome.refusal().map(Refusal::code), Some("not_due"));
    }
    for outcome in [by_node(NEWEST, None, 2), by_node(5, Some(true), 2)] {
        assert_eq!(outcome.refusal().map(Refusal::code), Some("unknown_signer"));
    }
}

#[test]
fn no_budget_limits_a_range_of_a_node() {
    let mut cluster = cluster_after(NEWEST, &["settle roof 1 5, roof 2 5"]);
    cluster.now = 5 * 900_000;
    let policy = SealPolicy {
        auto: true,
        grace_epochs: 0,
        correction_epochs: 100,
    };
    let smallest_budgets = Action::SetLimits {
        key: None,
        reset: false,
        limits: [(Limit::MemoryBytes, 1), (Limit::OutcomeBytes, 1)].into(),
    };
    for action in [Action::SetSealPolicy { policy }, smallest_budgets] {
        let envelope = cluster.signed(&key(ADMIN), action);
        assert_eq!(cluster.submit(envelope).refusal(), None);
    }

    for seals in [vec![1, 1], vec![0, 0]] {
        let envelope = cluster.signed(&node_key(1), range(1, 2));
        assert_eq!(counts(cluster.submit(envelope)), (seals, 0));
    }
}

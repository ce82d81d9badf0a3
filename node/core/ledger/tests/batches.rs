//! A batch of assets or contracts has the effect of its items in order, or none.

use std::collections::{BTreeMap, BTreeSet};

use ledger::base::canonical::Canonical as _;
use ledger::model::asset::Asset;
use ledger::model::balancing_rule::Rule;
use ledger::state::rules_version::NEWEST;
use ledger::{Action, AssetUpsert, Body, Entry, Epoch, Event, Ledger, Outcome, Refusal, Settlement, Wh};
use loggen::{ActionGenerator, Rng};

use crate::common::Cluster;

fn contents(ledger: &Ledger) -> (Vec<Asset>, Vec<Event>) {
    (
        ledger.assets().cloned().collect(),
        ledger.export().events().collect(),
    )
}

/// Applies a batch, and its items as single actions to a copy of the ledger. Returns the batch's outcome if
/// both agree.
fn apply_and_compare(cluster: &mut Cluster, batch: Action) -> Outcome {
    let before = contents(&cluster.ledger);
    let mut copy = Ledger::restore(&cluster.ledger.snapshot()).expect("its own snapshot");
    let singles = batch.items().map(|item| cluster.envelope(item)).collect();
    let envelopes = vec![cluster.envelope(batch.clone())];
    let applied = cluster.apply(Body::Envelopes { envelopes });
    let (index, at) = (applied.index, applied.now);
    let body = Body::Envelopes { envelopes: singles };
    let singly = copy.apply(index, &Entry { at, body });
    let refusals = singly.answers.iter().zip(0..);
    let mut refusals = refusals.filter_map(|(answer, item)| Some((item, answer.outcome.refusal()?.clone())));
    let too_old = Refusal::RulesTooOld { needed: 2 };
    let needs_newer_rules = refusals.clone().any(|(_, refusal)| refusal == too_old);
    let (expected, events, after): (Outcome, _, _) = match refusals.next() {
        _ if needs_newer_rules => (too_old.into(), Vec::new(), before),
        Some((item, refusal)) => {
            let refusal = refusal.into();
            (Refusal::InBatch { item, refusal }.into(), Vec::new(), before)
        }
        None => {
            let count = singly.answers.len().try_into().expect("few");
            (
                Outcome::Batch { index, count },
                singly.events.clone(),
                contents(&copy),
            )
        }
    };
    assert_eq!(applied.answers[0].outcome, expected, "{batch:?}");
    assert_eq!(applied.events, events, "{batch:?}");
    assert_eq!(contents(&cluster.ledger), after, "{batch:?}");
    expected
}

#[test]
fn random_batches_do_what_their_items_do_one_by_one() {
    let mut seen = BTreeSet::new();
    for seed in 0..60 {
        let mut rng = Rng(seed);
        let auditor = ledger::PublicKey([1; 32]);
        let mut generator = ActionGenerator::draw(&mut rng, vec![auditor]);
        // Rules 1 refuse some batches as a whole, so every third cluster begins with them.
        let mut cluster = Cluster::with_rules(if seed % 3 == 0 { 1 } else { NEWEST });
        for step in 0..30 {
            if step == seed % 4 * 10 {
                cluster.adopt(NEWEST);
            }
            generator.rules = cluster.ledger.rules();
            cluster.act(generator.action(&mut rng).0);
            let outcome = apply_and_compare(&mut cluster, generator.batch(&mut rng));
            seen.insert(outcome.refusal().map_or("accepted", Refusal::code));
        }
    }
    let expected = [
        "accepted",
        "contract_exists",
        "metadata_too_large",
        "out_of_range",
        "root_has_no_rule",
        "root_is_no_party",
        "rule_cycle",
        "rules_too_old",
        "same_party",
    ];
    assert_eq!(seen, expected.into());
}

fn below(asset: &str, upstream: &str, valid_from: Option<u64>) -> AssetUpsert {
    AssetUpsert {
        asset: asset.parse().expect("an id"),
        kind: None,
        rule: Some(Rule {
            from: None,
            to: Some(upstream.parse().expect("an id")),
        }),
        metadata: BTreeMap::new(),
        valid_from: valid_from.map(|epoch| Epoch::new(epoch).expect("an epoch")),
    }
}

/// The position of the item that closes a cycle, if one does.
fn cycle_at(cluster: &mut Cluster, assets: &[AssetUpsert]) -> Option<u32> {
    let assets = assets.to_vec();
    match apply_and_compare(cluster, Action::UpsertAssets { assets }).refusal()? {
        refusal @ Refusal::InBatch { item, .. } if refusal.code() == "rule_cycle" => Some(*item),
        other => panic!("{other}"),
    }
}

#[test]
fn a_cycle_depends_on_the_order_and_the_epochs_of_the_items() {
    let cluster = &mut Cluster::newest();
    let (a_b, b_a, a_c) = (
        below("a", "b", None),
        below("b", "a", None),
        below("a", "c", None),
    );
    assert_eq!(
        cycle_at(cluster, &[a_b.clone(), b_a.clone(), a_c.clone()]),
        Some(1)
    );
    assert_eq!(cycle_at(cluster, &[a_b, a_c, b_a]), None);
    let moves = |back| {
        [
            below("x", "y", None),
            below("x", "z", Some(5)),
            below("y", "x", Some(back)),
        ]
    };
    assert_eq!(cycle_at(cluster, &moves(4)), Some(2));
    assert_eq!(cycle_at(cluster, &moves(5)), None);
}

#[test]
fn a_second_rule_in_one_batch_is_an_update_and_leaves_booked_epochs_alone() {
    let cluster = &mut Cluster::newest();
    let meter = below("meter", "first", None);
    let epoch = |n| Epoch::new(n).expect("an epoch");
    let settlements = vec![Settlement {
        meter: meter.asset.clone(),
        epoch: epoch(7),
        consumption: Wh::ZERO,
        label: "x".parse().expect("a label"),
        co2eq: Default::default(),
        autoseal: None,
    }];
    cluster.act(Action::Settle { settlements });
    let second = below("meter", "second", None);
    assert_eq!(cycle_at(cluster, &[meter.clone(), second.clone()]), None);
    let rules = [7, 8].map(|n| Some(cluster.ledger.rule_in(&meter.asset, epoch(n))));
    assert_eq!(rules, [meter.rule, second.rule]);
}

#[test]
fn a_long_chain_is_one_entry_of_version_3_whose_small_outcome_survives_a_snapshot() {
    let mut cluster = Cluster::newest();
    let link = |n: u32| below(&format!("a{n}"), &format!("a{}", n + 1), None);
    let assets: Vec<AssetUpsert> = (0..10_000).map(link).collect();
    let mut closed = assets.clone();
    closed.push(below("a10000", "a0", None));
    // The last batch updates existing assets, for which a search per item would take 50 million steps.
    for (assets, code) in [
        (closed, Some("rule_cycle")),
        (assets.clone(), None),
        (assets, None),
    ] {
        let envelope = cluster.envelope(Action::UpsertAssets { assets });
        let outcome = cluster.submit(envelope.clone());
        assert_eq!(outcome.refusal().map(Refusal::code), code);
        assert!(outcome.to_bytes().len() < 32, "{outcome:?}");
        assert_eq!(cluster.log.last().map(|(_, bytes)| bytes[0]), Some(3));
        cluster.ledger = Ledger::restore(&cluster.ledger.snapshot()).expect("its own snapshot");
        assert_eq!(cluster.submit(envelope), outcome);
    }
}

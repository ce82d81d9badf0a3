//! A cluster starts with the rules of its genesis and adopts newer ones; earlier seals are unchanged.

use crate::common::{ADMIN, Cluster, genesis_without_rules, key, node_key, script};
use ledger::base::canonical::Canonical as _;
use ledger::state::rules_version::NEWEST;
use ledger::{Action, Body, Entry, Genesis, Ledger, Outcome, Refusal, Timestamp};

fn code(outcome: &Outcome) -> &'static str {
    outcome.refusal().map_or("done", Refusal::code)
}

fn say(cluster: &mut Cluster, line: &str) -> &'static str {
    code(&cluster.act(script::parse(line).expect("an action")))
}

fn knows(cluster: &mut Cluster, node: u64) {
    let envelope = cluster.signed(&node_key(node), Action::KnowRules { node, rules: 2 });
    assert_eq!(code(&cluster.submit(envelope)), "done");
}

fn adopt(cluster: &mut Cluster, rules: u32) -> Outcome {
    let envelope = cluster.signed(&key(ADMIN), Action::AdoptRules { rules });
    cluster.submit(envelope)
}

#[test]
fn rules_are_adopted_once_all_voters_support_them_and_never_downgraded() {
    let mut cluster = Cluster::with_rules(1);
    for line in [
        "total load 1 5",
        "rule load from=grid since=3",
        "contract k pool->flat 100 shared share=500000",
    ] {
        assert_eq!(say(&mut cluster, line), "rules_too_old", "{line}");
    }
    knows(&mut cluster, 2);
    assert_eq!(
        adopt(&mut cluster, 2).refusal(),
        Some(&Refusal::RulesUnknownTo {
            rules: 2,
            nodes: vec![1, 3]
        })
    );
    // Only a node's own key may announce which rules it supports.
    assert_eq!(say(&mut cluster, "knows 1 2"), "bad_signature");
    knows(&mut cluster, 1);
    knows(&mut cluster, 3);
    assert_eq!(code(&adopt(&mut cluster, 2)), "done");
    assert_eq!(cluster.ledger.rules(), 2);
    assert_eq!(code(&adopt(&mut cluster, 1)), "rules_go_forward");
    // The refusal equals that of release 0.2.0, which these voters run.
    let figure = "rules".to_owned();
    assert_eq!(
        adopt(&mut cluster, 3).refusal(),
        Some(&Refusal::OutOfRange { figure })
    );
    assert_eq!(code(&cluster.adopt(99)), "out_of_range");
    assert_eq!(say(&mut cluster, "total load 1 5"), "done");
    assert_eq!(
        say(&mut cluster, "contract k pool->flat 100 shared share=1000001"),
        "out_of_range"
    );
}

#[test]
fn rules_5_are_adopted_from_any_earlier_rules_once_no_voter_runs_an_older_build() {
    for earlier in 1..=4 {
        let mut cluster = Cluster::with_rules(earlier);
        for (node, rules) in [(1, 5), (2, 5), (3, 4)] {
            let envelope = cluster.signed(&node_key(node), Action::KnowRules { node, rules });
            assert_eq!(code(&cluster.submit(envelope)), "done");
        }
        // The refusal equals that of release 0.4.0, which node 3 runs, and that release reads the snapshot.
        let figure = "rules".to_owned();
        assert_eq!(
            adopt(&mut cluster, 5).refusal(),
            Some(&Refusal::OutOfRange { figure })
        );
        assert!(cluster.ledger.snapshot()[0] <= 11);
        for line in ["settle load 1 5", "seal load 1"] {
            assert_eq!(say(&mut cluster, line), "done");
        }
        assert_eq!(code(&cluster.adopt(5)), "done");
        let snapshot = cluster.ledger.snapshot();
        let restored = Ledger::restore(&snapshot).expect("its own snapshot");
        assert_eq!((snapshot[0], restored.rules()), (12, 5));
        assert_eq!(restored.snapshot(), snapshot);
    }
}

#[test]
fn an_epoch_keeps_the_rules_of_its_first_seal() {
    let mut cluster = Cluster::with_rules(1);
    for line in ["rule load from=grid", "settle load 1 5, load 2 5", "seal load 1"] {
        assert_eq!(say(&mut cluster, line), "done", "{line}");
    }
    let old = cluster.ledger.snapshot();
    assert_eq!(old.first(), Some(&3), "older builds read it");
    (1..=3).for_each(|node| knows(&mut cluster, node));
    assert_eq!(code(&adopt(&mut cluster, 2)), "done");
    assert_eq!(say(&mut cluster, "rule load from=street since=2"), "done");
    assert_eq!(say(&mut cluster, "settle load 1 7"), "done");
    assert_eq!(
        say(&mut cluster, "total load 1 7"),
        "rules_too_old",
        "epoch 1 has rules 1"
    );
    assert_eq!(say(&mut cluster, "correct load 1"), "done");
    assert_eq!(say(&mut cluster, "seal load 2"), "done");

    let restored = Ledger::restore(&cluster.ledger.snapshot()).expect("its own snapshot");
    assert_eq!(restored.snapshot(), cluster.ledger.snapshot());
    let load = "load".parse().expect("an id");
    for ledger in [&cluster.ledger, &restored] {
        let seals = |epoch: u64| ledger.seals(&load, epoch.try_into().expect("an epoch"));
        let upstreams: Vec<&str> = seals(1)
            .iter()
            .map(|record| record.seal.upstream_from.as_str())
            .collect();
        assert_eq!(upstreams, ["grid", "grid"]);
        assert!(seals(1).iter().all(|record| record.seal.standing.is_none()));
        let newer = &seals(2)[0].seal;
        assert_eq!(newer.upstream_from.as_str(), "street");
        assert_eq!(newer.standing.map(i64::from), Some(-5));
    }
}

#[test]
fn newer_actions_use_a_higher_entry_version() {
    let mut cluster = Cluster::newest();
    let mut entry = |action: Action| {
        let envelopes = vec![cluster.envelope(action)];
        let body = Body::Envelopes { envelopes };
        Entry {
            at: Timestamp::ZERO,
            body,
        }
    };
    for (line, version) in [
        ("rule a from=b", 1),
        ("contract k a->b 5 firm", 1),
        ("contract k a->b 5 shared", 2),
        ("rule a from=b since=4", 2),
        ("suspend k since=4", 2),
        ("order a k since=4", 2),
        ("total a 1 5", 2),
        ("rules 2", 2),
    ] {
        let entry = entry(script::parse(line).expect("an action"));
        let mut bytes = entry.encode();
        assert_eq!(bytes[0], version, "{line}");
        assert_eq!(Entry::decode(&bytes).as_ref(), Ok(&entry), "{line}");
        bytes[0] = 3 - version;
        assert!(Entry::decode(&bytes).is_err(), "{line}: there is one encoding");
    }
}

#[test]
fn an_owner_whose_trade_is_out_of_range_is_held_though_nothing_was_booked() {
    let mut cluster = Cluster::newest();
    let line = "contract k trader->buyer 2251799813685246 firm price=309268";
    assert_eq!(say(&mut cluster, line), "done");
    let outcome = cluster.act(script::parse("epoch 7").expect("an action"));
    let Outcome::EpochSealed { seals, held, .. } = outcome else {
        panic!("{outcome:?}");
    };
    let held: Vec<_> = held
        .iter()
        .map(|held| (held.asset.as_str(), held.refusal.code()))
        .collect();
    assert_eq!((seals.len(), held), (0, vec![("trader", "out_of_range")]));
}

#[test]
fn a_rule_that_replaces_an_empty_one_does_not_change_booked_epochs() {
    let mut cluster = Cluster::newest();
    let from = |cluster: &mut Cluster, line: &str| match cluster.act(script::parse(line).expect("an action"))
    {
        Outcome::AssetFrom { valid_from, .. } => valid_from.get(),
        other => panic!("{other:?}"),
    };
    assert_eq!(from(&mut cluster, "rule flat from=grid"), 0);
    assert_eq!(say(&mut cluster, "settle flat 7 5"), "done");
    assert_eq!(from(&mut cluster, "rule flat"), 8);
    assert_eq!(from(&mut cluster, "rule flat from=street"), 8);
}

fn first_entry(body: Body) -> Vec<u8> {
    Entry {
        at: Timestamp::ZERO,
        body,
    }
    .encode()
}

#[test]
fn a_cluster_is_founded_with_the_rules_that_its_first_entry_names() {
    let plain = genesis_without_rules(3);
    let named = |rules| plain.clone().with_rules(rules);
    // Builds that read only versions 1 and 2 must halt at a first entry with rules.
    for (body, version, rules) in [
        (Body::founding(named(NEWEST)), 3, NEWEST),
        (Body::founding(named(2)), 3, 2),
        (Body::founding(named(1)), 1, 1),
        (Body::founding(plain.clone()), 1, 1),
        // The entry that an old build writes when it founds a cluster from a newer genesis file.
        (Body::Genesis { genesis: named(2) }, 1, 1),
    ] {
        let (bytes, mut ledger) = (first_entry(body), Ledger::new());
        let applied = ledger.apply_raw(1, &bytes);
        assert!(matches!(applied.outcome, Some(Outcome::Began { .. })));
        assert_eq!((bytes[0], ledger.rules()), (version, rules));
        // Two leaders may both propose a genesis entry; the second changes nothing.
        let again = ledger.apply_raw(2, &first_entry(Body::founding(named(2))));
        assert_eq!(
            (again.outcome.as_ref().map(code), ledger.rules()),
            (Some("genesis_exists"), rules)
        );
    }
    let unknown = Ledger::new().apply_raw(1, &first_entry(Body::founding(named(99))));
    assert_eq!(unknown.outcome.as_ref().map(code), Some("genesis_invalid"));
}

#[test]
fn a_stored_genesis_without_rules_means_rules_1() {
    let stored = genesis_without_rules(3).to_bytes();
    let genesis = Genesis::from_bytes(&stored).expect("a genesis");
    assert_eq!((genesis.rules(), genesis.founding_rules()), (None, 1));

    let mut cluster = Cluster::begun(genesis);
    assert_eq!(cluster.ledger.rules(), 1);

    cluster.ledger = Ledger::restore(&cluster.ledger.snapshot()).expect("its own snapshot");
    assert_eq!(cluster.ledger.rules(), 1);
    assert_eq!(say(&mut cluster, "total load 1 5"), "rules_too_old");
}

//! Every refusal gives its reason, and leaves earlier orders in place.

use super::*;
use ledger::model::record::{Document, Record};
use ledger::{AssetUpsert, Outcome, ROOT, Refusal};

#[test]
fn bad_orders_are_refused_with_their_whole_batch() {
    let cluster = &mut market(TERMS, &["s", "b", "flat", "billed"]);
    let document = Document::new("terms", 1, epoch(0), Vec::new());
    let (asset, record) = (id("community"), Record::Document { document });
    run(
        cluster,
        [
            "rule flat to=house",
            "contract k x->house 5 matched",
            "rule billed to=community",
        ]
        .map(line),
    );
    run(
        cluster,
        [
            Action::Record { asset, record },
            open("n", TERMS),
            admit("n", &["s"]),
        ],
    );
    let one = &[(10, 0)];
    let first = list("m", "s", 3, 5, one);
    run(cluster, [set([first.clone()]), set([first.clone()])]);
    tick(cluster, EPOCH_MS / 2);
    for (bad, expected) in [
        (list("x", "s", 3, 6, one), "unknown_market"),
        (list("m", "x", 3, 6, one), "not_admitted"),
        (list("m", "s", 0, 6, one), "gate_closed"),
        (list("m", "s", 1, 6, one), "gate_closed"),
        (list("m", "s", 5, 6, one), "beyond_horizon"),
        (list("m", "b", 3, 6, one), "invalid_orders"),
        (list("m", "s", 3, 0, one), "invalid_orders"),
        (list("m", "s", 3, 6, &[(1, 0); 1_001]), "invalid_orders"),
        (list("m", "s", 3, 6, &[(0, 0)]), "invalid_orders"),
        (list("m", "s", 3, 6, &[(1, 400_001)]), "order_limit"),
        (list("m", "s", 3, 6, &[(1, i64::MIN)]), "order_limit"),
        (list("m", "s", 3, 6, &[(5_000, 0), (-1, 9)]), "order_limit"),
        (list("m", "s", 3, 6, &[(i64::MAX, 0); 2]), "order_limit"),
        (list("m", "s", 3, 6, &[(1, 7), (-1, 7)]), "self_crossing"),
        (list("m", "s", 3, 4, one), "stale_revision"),
        (list("m", "s", 3, 5, &[]), "stale_revision"),
        (list("n", "s", 3, 6, one), "other_market"),
        (list("m", "billed", 3, 6, one), "community_billed"),
        (list("m", "flat", 3, 6, one), "contract_above"),
    ] {
        let outcome = cluster.act(set([list("m", "b", 3, 1, one), bad]));
        let Some(Refusal::InBatch { item: 1, refusal }) = outcome.refusal() else {
            panic!("expected {expected}: {outcome:?}")
        };
        assert_eq!(refusal.code(), expected);
        let orders = |asset| Some(&cluster.ledger.orders(&id("m"), &id(asset), epoch(3))?.orders);
        assert_eq!([orders("s"), orders("b")], [Some(&first.orders), None]);
    }
    run(
        cluster,
        [set([list("m", "s", 3, 6, &[])]), set([list("n", "s", 3, 1, one)])],
    );
}

#[test]
fn terms_are_validated_and_a_market_takes_no_other_role() {
    assert_eq!(
        code(&mut Cluster::with_rules(3), open("m", TERMS)),
        "rules_too_old"
    );
    let cluster = &mut market(TERMS, &["s"]);
    for (term, value) in [
        ("k", 1_000_001),
        ("horizon", 0),
        ("gate", 4_000_000),
        ("min_price", i64::MIN),
        ("max_price", -50_001),
        ("imbalance_buy", 399_999),
        ("imbalance_sell", 0),
        ("max_energy", i64::MAX),
    ] {
        let mut terms = json!(TERMS);
        terms[term] = json!(value);
        let terms: MarketTerms = from_value(terms).expect("terms");
        assert_eq!(terms.check().expect_err(term).field(), Some(term));
        assert_eq!(code(cluster, open("n", terms)), "invalid_terms");
    }
    for (action, expected) in [
        (open("s", TERMS), "asset_exists"),
        (Action::CloseMarket { market: id("n") }, "unknown_market"),
        (admit("m", &["n"]), "unknown_asset"),
        (admit("m", &[ROOT.as_str()]), "root_is_no_party"),
        (admit("m", &["m"]), "market_asset"),
        (line("settle m 1 5"), "market_asset"),
        (line("read m 5"), "market_asset"),
        (line("roster s,m"), "ok"),
        (line("rows s,m 1 1 5"), "market_asset"),
        (line("rule s from=m"), "market_asset"),
        (line("contract k s->m 5"), "market_asset"),
        (line("rule m from=supplier"), "ok"),
    ] {
        assert_eq!(code(cluster, action.clone()), expected, "{action:?}");
    }
}

#[test]
fn changes_apply_beyond_the_horizon() {
    let cluster = &mut market(TERMS, &["s", "b"]);
    run(cluster, [pair(4)]);
    let changed = MarketTerms {
        k: 0,
        horizon: 1,
        ..TERMS
    };
    for action in [open("m", changed), Action::CloseMarket { market: id("m") }] {
        assert!(matches!(cluster.act(action), Outcome::Market { valid_from, .. } if valid_from == epoch(5)));
    }
    tick(cluster, 4 * EPOCH_MS);
    assert_eq!(code(cluster, pair(5)), "market_closed");
    let cleared = cluster.ledger.market(&id("m")).expect("known").clearings();
    assert_eq!(cleared[&epoch(4)].price, Some(150_000));
}

#[test]
fn from_rules_5_a_market_without_members_changes_from_the_next_epoch() {
    for (rules, first) in [(4, 5), (5, 1), (NEWEST, 1)] {
        let cluster = &mut market_under(rules, TERMS, &[]);
        for action in [
            open("m", MarketTerms { k: 0, ..TERMS }),
            Action::CloseMarket { market: id("m") },
        ] {
            assert!(
                matches!(cluster.act(action), Outcome::Market { valid_from, .. } if valid_from == epoch(first))
            );
        }
    }
}

#[test]
fn a_suspended_member_can_only_cancel_and_its_orders_still_clear() {
    let cluster = &mut market_under(4, TERMS, &["s", "b"]);
    let suspend = |market: &str, assets: &[&str]| Action::SuspendMembers {
        market: id(market),
        assets: assets.iter().copied().map(id).collect(),
    };
    let order = |market, asset, at| set([list(market, asset, at, 5, &[(-1, 0)])]);
    run(cluster, [pair(3), pair(4), open("n", TERMS), admit("n", &["s"])]);
    assert_eq!(code(cluster, suspend("m", &["s"])), "rules_too_old");
    cluster.adopt(NEWEST);
    for (action, expected) in [
        (suspend("x", &[]), "unknown_market"),
        (suspend("m", &["b", "x"]), "not_admitted"),
        (suspend("m", &["s", "s"]), "ok"),
        (admit("m", &["s", "x"]), "unknown_asset"),
        (order("m", "s", 3), "member_suspended"),
        (order("m", "b", 2), "ok"),
        (order("n", "s", 2), "ok"),
        (set([list("m", "s", 4, 2, &[])]), "ok"),
    ] {
        assert_eq!(code(cluster, action.clone()), expected, "{action:?}");
    }
    tick(cluster, GATE);
    run(cluster, [admit("m", &["s"]), order("m", "s", 4)]);
    let market = cluster.ledger.market(&id("m")).expect("open");
    assert_eq!(market.clearings()[&epoch(3)].volume, 1_000);
    assert_eq!(market.members(), [id("s"), id("b")]);
    storage::replay(cluster);
}

#[test]
fn an_epoch_of_rules_2_is_not_traded() {
    let cluster = &mut Cluster::with_rules(2);
    run(cluster, ["total s 3 -5, b 3 5", "epoch 3"].map(line));
    cluster.adopt(NEWEST);
    run(cluster, [open("m", TERMS), admit("m", &["s", "b"]), pair(2)]);
    assert_eq!(code(cluster, pair(3)), "market_closed");
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_the_largest_book_clears_at_the_largest_values() {
    let (energy, price) = (10_i64.pow(9), 1_000_000);
    let terms = MarketTerms {
        max_energy: 10 * energy,
        max_price: price,
        imbalance_buy: price,
        ..TERMS
    };
    let cluster = &mut market(terms, &[]);
    let names = Vec::from_iter((0..=100_000).map(|number| number.to_string()));
    let names = Vec::from_iter(names.iter().map(String::as_str));
    let asset = |name: &&str| AssetUpsert {
        asset: id(name),
        kind: None,
        rule: None,
        metadata: Default::default(),
        valid_from: None,
    };
    let assets = names.iter().map(asset).collect();
    let sides = names[1..].iter().zip([energy, -energy].into_iter().cycle());
    let lists = Vec::from_iter(sides.map(|(name, energy)| list("m", name, 3, 1, &[(energy, price); 10])));
    for (action, expected) in [
        (Action::UpsertAssets { assets }, "ok"),
        (admit("m", &names[1..]), "ok"),
        (admit("m", &["0"]), "market_full"),
        (set(lists), "ok"),
        (set([list("m", "1", 3, 2, &[(1, 0); 11])]), "market_full"),
    ] {
        assert_eq!(code(cluster, action), expected);
    }
    tick(cluster, GATE);
    let cleared = cluster.ledger.market(&id("m")).expect("open").clearings()[&epoch(3)];
    assert_eq!((cleared.volume, cleared.surplus), (500_000 * energy, 0));
}

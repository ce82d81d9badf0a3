//! Markets: their laws, refusals, proofs and storage.

mod backing;
mod laws;
mod refusals;
mod storage;

use crate::common::{Cluster, attestation, node_key, script};
use ledger::market::{ClosedBook, MarketKind, MarketTerms, Order, OrderList, Placed, PriceRule, Side};
use ledger::state::rules_version::NEWEST;
use ledger::{Action, Applied, AssetId, Body, Digest, Epoch, Signature};
use serde_json::{Value, from_value, json};

const EPOCH_MS: u64 = 900_000;
/// The epoch that most tests trade, and its gate.
const TRADED: u64 = 3;
const GATE: u64 = TRADED * EPOCH_MS - EPOCH_MS / 2;

pub const TERMS: MarketTerms = MarketTerms {
    kind: MarketKind::Uniform,
    price_rule: PriceRule::Range,
    k: 500_000,
    gate: 500_000,
    horizon: 4,
    max_energy: 5_000,
    min_price: -50_000,
    max_price: 400_000,
    imbalance_buy: 450_000,
    imbalance_sell: -60_000,
};

fn id(name: &str) -> AssetId {
    name.parse().expect("an id")
}

fn epoch(number: u64) -> Epoch {
    Epoch::new(number).expect("an epoch")
}

pub fn open(market: &str, terms: MarketTerms) -> Action {
    let market = id(market);
    Action::OpenMarket { market, terms }
}

pub fn admit(market: &str, assets: &[&str]) -> Action {
    let (market, assets) = (id(market), assets.iter().copied().map(id).collect());
    Action::AdmitMembers { market, assets }
}

/// Orders are given as energy, negative for an offer, and price.
pub fn list(market: &str, asset: &str, at: u64, revision: u64, orders: &[(i64, i64)]) -> OrderList {
    let order = |&(energy, price): &(i64, i64)| Order {
        side: if energy < 0 { Side::Offer } else { Side::Bid },
        energy: energy.abs(),
        price,
    };
    OrderList {
        market: id(market),
        asset: id(asset),
        epoch: epoch(at),
        revision,
        orders: orders.iter().map(order).collect(),
    }
}

pub fn set(lists: impl Into<Vec<OrderList>>) -> Action {
    Action::SetOrders { lists: lists.into() }
}

fn line(line: &str) -> Action {
    script::parse(line).expect("an action")
}

fn code(cluster: &mut Cluster, action: Action) -> &'static str {
    cluster.act(action).refusal().map_or("ok", |why| why.code())
}

#[track_caller]
fn run(cluster: &mut Cluster, actions: impl IntoIterator<Item = Action>) {
    for action in actions {
        assert_eq!(cluster.act(action.clone()).refusal(), None, "{action:?}");
    }
}

/// A cluster in epoch 0 with the market `m`.
fn market(terms: MarketTerms, members: &[&str]) -> Cluster {
    market_under(NEWEST, terms, members)
}

fn market_under(rules: u32, terms: MarketTerms, members: &[&str]) -> Cluster {
    let mut cluster = Cluster::with_rules(rules);
    let assets = members.iter().map(|name| line(&format!("rule {name}")));
    run(
        &mut cluster,
        assets.chain([open("m", terms), admit("m", members)]),
    );
    cluster
}

/// Orders with which `s` sells 1,000 Wh to `b` at 15 ct.
fn pair(at: u64) -> Action {
    set([
        list("m", "s", at, 1, &[(-1_000, 100_000)]),
        list("m", "b", at, 1, &[(1_000, 200_000)]),
    ])
}

fn tick(cluster: &mut Cluster, now: u64) -> Applied {
    cluster.now = now;
    cluster.apply(Body::Tick {})
}

fn certify(cluster: &mut Cluster) {
    let header = cluster.ledger.head().expect("a block").header.clone();
    let attestations = [1, 2, 3]
        .map(|node| attestation(node, &node_key(node), &header))
        .into();
    cluster.apply(Body::Attestations { attestations });
}

#[test]
fn the_worked_example() {
    let text = include_str!("../../../../../tests/vectors/market/imbalance.json");
    let vector: Value = serde_json::from_str(text).expect("JSON");
    let terms: MarketTerms = from_value(vector["clearing"]["terms"].clone()).expect("terms");
    let (cluster, mut lists) = (&mut market(terms, &["s", "b"]), Vec::new());
    for name in ["s", "b"] {
        let (member, mut list) = (&vector[name], list("m", name, TRADED, 1, &[]));
        list.orders = from_value(member["orders"].clone()).expect("orders");
        lists.push(Placed::new(&list, &Signature([7; 64])));
        let total = format!("total {name} 3 {} co2={}", member["drawn"], member["co2eq"]);
        run(cluster, [set([list]), line(&total)]);
    }
    let (gate_at, epoch) = (tick(cluster, GATE).now, epoch(TRADED));
    let book = ClosedBook {
        cluster: Digest::ZERO,
        market: id("m"),
        epoch,
        terms,
        gate_at,
        lists,
    };
    let clearing = book.clear(gate_at).clearing;
    assert_eq!(json!(clearing), vector["clearing"]);
    assert_eq!(json!(clearing.digest()), vector["digest"]);
    run(cluster, [line("epoch 3")]);
    let ledger = &cluster.ledger;
    for name in ["s", "b"] {
        let fill = &ledger.position(&id("m"), &id(name), epoch).expect("a list").fill;
        let backed = ledger.backed(&id(name), epoch, None).expect("a seal");
        assert_eq!(json!(fill.payment), vector[name]["payment"]);
        assert_eq!(json!(terms.imbalance(fill, backed)), vector[name]["imbalance"]);
    }
    let booked = ledger
        .statements(epoch)
        .map(|one| json!([one.from, one.to, one.energy, one.co2eq, one.label()]));
    assert_eq!(Value::from_iter(booked), vector["statements"]);
}

#[test]
fn a_clearing_after_an_early_seal_makes_its_members_due() {
    let (cluster, traded) = (&mut market(TERMS, &["s", "b"]), epoch(TRADED));
    run(cluster, ["total s 3 -600, b 3 900", "epoch 3"].map(line));
    certify(cluster);
    run(cluster, [pair(TRADED)]);
    let revision = cluster.ledger.revision(traded);
    tick(cluster, GATE);
    assert_ne!(cluster.ledger.revision(traded), revision);
    assert_eq!(cluster.ledger.unchecked_epochs(0..9), [traded]);
    run(cluster, [line("audit s 1 a1")]);
    let dry_run = cluster.ledger.dry_run(traded, None).expect("in memory");
    let outstanding = dry_run.run().expect("sealable");
    assert_eq!(outstanding.due, [id("b"), id("m")].into());
    assert_eq!(outstanding.held_partners, [(id("m"), id("s"))].into());
    run(
        cluster,
        ["audit s 0", "epoch 3", "total s 3 -200", "correct s 3"].map(line),
    );
    let backed = [0, 1, 2].map(|version| cluster.ledger.backed(&id("s"), traded, Some(version)));
    assert_eq!(backed, [0, 600, 200].map(Some));
    storage::replay(cluster);
}

#[test]
fn late_books_clear_in_the_order_of_their_gates_with_bounded_work() {
    let terms = MarketTerms {
        horizon: 1_000,
        ..TERMS
    };
    let cluster = &mut market(terms, &["s"]);
    let lists = (1..=1_000).rev().map(|at| list("m", "s", at, 1, &[(1, 0)]));
    run(cluster, [set(Vec::from_iter(lists))]);
    // Each book counts 102 towards the limit of 100,000 that one entry may clear.
    for (count, last) in [(981, 981), (19, 1_000)] {
        let block = tick(cluster, 2_000 * EPOCH_MS).block.expect("a block");
        let cleared = cluster.ledger.market(&id("m")).expect("open").clearings();
        assert_eq!(block.count, count);
        assert!(cleared.keys().copied().eq((1..=last).map(epoch)));
    }
    assert_eq!(cluster.ledger.next_gate(), None);
    certify(cluster);
    assert_eq!(storage::replay(cluster), 999);
}

//! Markets: the ledger agrees with the oracle and keeps the laws on generated logs, and each law detects a
//! result that breaks it.

use std::collections::{BTreeMap, BTreeSet};

use checkers::history::Outcome;
use checkers::history::market::{MarketRead, OrderRequest};
use checkers::history::services::{IssuedBill, Services};
use checkers::market::check;
use checkers::oracle::book::Book;
use checkers::oracle::comparison::Payload;
use checkers::oracle::invariants;
use checkers::oracle::market::results::Results;
use checkers::oracle::model::Statement;
use ledger::base::canonical::Canonical as _;
use ledger::state::rules_version::NEWEST;
use loggen::Log;
use loggen::cluster::Cluster;
use phrases::{Says as _, phrase};
use serde_json::{Value, json};

use super::log::Compared;
use super::oracle::histories;
use super::product::Product;

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_the_ledger_agrees_with_the_oracle_and_keeps_the_laws() {
    let (mut seen, mut failures) = (BTreeMap::<String, u64>::new(), Vec::new());
    let mut count = |what: &str| *seen.entry(what.to_owned()).or_default() += 1;
    for seed in 0..histories() {
        let comparison = Compared::of(&Log::auctions(seed, 60).entries);
        let (results, oracle) = (&comparison.book.markets, &comparison.book.oracle);
        let differences = comparison
            .differences
            .iter()
            .map(|difference| format!("{difference:?}"));
        let invariants = invariants::check(&comparison.book)
            .into_iter()
            .map(|(_, what)| what);
        let mut all = differences
            .chain(invariants)
            .chain(check::<Product>(results, &Services::default()));
        failures.extend(all.next().map(|what| format!("seed {seed}: {what}")));

        comparison.seen.keys().for_each(|state| count(state));
        comparison
            .first_answers
            .iter()
            .flat_map(|first| &first.code)
            .for_each(|code| count(code));
        for sealed in &results.sealed {
            let deliveries = sealed.statements.iter().filter(|s| s.kind == "market");
            let members = BTreeSet::from_iter(deliveries.flat_map(|s| &s.closing));
            if members
                .iter()
                .any(|member| members.contains(&oracle.upstreams(member, sealed.epoch).0))
            {
                count("nested fills");
            }
            if sealed.contracts.iter().any(|trade| {
                trade.without_market.is_some_and(|mix| mix.energy > 0) && members.contains(&trade.owner)
            }) {
                count("a fill beside a contract");
            }
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    let refusals = "asset_exists invalid_terms unknown_market market_asset not_admitted market_closed gate_closed beyond_horizon \
        invalid_orders order_limit self_crossing stale_revision member_suspended other_market community_billed contract_above";
    let states = [
        "nested fills",
        "a fill beside a contract",
        "a backed fill corrected",
        "a change above a member's orders",
    ];
    for state in refusals.split(' ').chain(states) {
        assert!(seen.get(state) >= Some(&10), "few logs reach {state}: {seen:?}");
    }
}

/// A cluster that takes requests as the API does, and their history.
struct Example(Cluster, Services);

impl Example {
    /// Opens the market `m`, whose gate for epoch 2 is at 900,000 ms.
    fn new(members: &[impl AsRef<str>]) -> Example {
        let mut example = Example(Cluster::with_rules(NEWEST), Services::default());
        let members = Vec::from_iter(members.iter().map(AsRef::as_ref));
        let terms = json!({
            "marketId": "m", "max_energy": 5_000, "min_price": 0, "max_price": 400_000, "imbalance_sell": 0, "imbalance_buy": 450_000,
        });
        example.send("market.open", terms);
        example.send(
            "asset.upsertMany",
            members.iter().map(|id| json!({"assetId": id})).collect(),
        );
        example.send("market.admit", json!({"marketId": "m", "assets": members}));
        example
    }

    fn send(&mut self, route: &str, body: Value) {
        let action =
            server::api::requested_action(route, "application/json", body.to_string().into(), 900_000)
                .expect(route);
        let requests = OrderRequest::of(&action.to_bytes(), 0);
        let outcome = match self.0.act(action) {
            ledger::Outcome::Refused { refusal } => Outcome::Refused(409, refusal.code().to_owned()),
            _ => Outcome::Done,
        };
        for mut request in requests {
            (request.outcome, request.index) = (outcome.clone(), Some(self.0.index));
            self.1.orders.push(request);
        }
    }

    fn order(&mut self, asset: &str, revision: u64, orders: Value) {
        let list =
            json!({"marketId": "m", "assetId": asset, "epoch": 2, "revision": revision, "orders": orders});
        self.send("market.setOrders", list);
    }

    fn finish(self) -> (Results, Services) {
        let (book, services) = self.replay();
        (book.markets, services)
    }

    fn replay(self) -> (Book, Services) {
        let log = self
            .0
            .log
            .into_iter()
            .map(|(index, bytes)| (index, Payload::App(bytes.into())));
        let comparison = Compared::of(&BTreeMap::from_iter(log));
        assert_eq!(comparison.differences, []);
        (comparison.book, self.1)
    }
}

/// The books after epoch 2 was cleared, and `s` then fed in 800 Wh.
pub(crate) fn cleared_then_metered() -> Book {
    let mut example = Example::new(&["s"]);
    example.order(
        "s",
        1,
        json!([{"side": "offer", "energy": 300, "price": 150_000}]),
    );
    example.0.now = 900_000;
    let total = json!({"meterId": "s", "epoch": 2, "drawn": -800, "label": "x"});
    example.send("balancing.setSettlements", json!([total]));
    example.replay().0
}

/// `s` has 600 Wh left after a contract, and sells 1,000 Wh at 15 ct to `b`, which lacks that much. Its last
/// order is late.
fn example() -> (Results, Services) {
    let mut example = Example::new(&["s", "b"]);
    let orders = |side: &str, energy: u64| json!([{"side": side, "energy": energy, "price": 150_000}]);
    let contract =
        json!({"contractId": "ppa", "assetId": "s", "partnerId": "b", "direction": "to", "energy": 200});
    example.send("contract.add", contract);
    example.order("s", 1, orders("offer", 300));
    example.order("s", 2, orders("offer", 1_000));
    example.order("b", 1, orders("bid", 1_000));
    example.0.now = 900_000;
    example.order("s", 3, orders("offer", 600));
    let totals = [("s", -800), ("b", 1_200)]
        .map(|(id, drawn)| json!({"meterId": id, "epoch": 2, "drawn": drawn, "label": "x"}));
    example.send("balancing.setSettlements", json!(totals));
    example.send("balancing.sealEpoch", json!({"epoch": 2}));

    let lookup =
        json!({"marketId": "m", "assetId": "s", "epoch": 2, "revision": 2, "orders": orders("offer", 1_000)});
    let book = json!({"marketId": "m", "epoch": 2, "price": 150_000, "volume": 1_000, "orders": [
        {"assetId": "s", "side": "offer", "energy": 1_000, "price": 150_000, "filled": 1_000, "payment": -150_000},
        {"assetId": "b", "side": "bid", "energy": 1_000, "price": 150_000, "filled": 1_000, "payment": 150_000},
    ]});
    let services = &mut example.1;
    services.market_reads = vec![(1, MarketRead::Orders(lookup, 2)), (1, MarketRead::Book(book))];
    for (asset, other, amount) in [("s", "m", "0.030000"), ("m", "s", "-0.030000")] {
        let bill = json!({"period": {"markets": [{"counterparty": other, "amount": amount}]}});
        services.bills.push(IssuedBill {
            at_ms: 0,
            node: 1,
            asset: asset.to_owned(),
            epochs: 2..=2,
            known_index: 0,
            bill,
            verified: Ok(Value::Null),
        });
    }
    example.finish()
}

/// The first statement of a kind in the journal of `s`.
fn statement<'a>(results: &'a mut Results, kind: &str) -> &'a mut Statement {
    let mut all = results.sealed[0].statements.iter_mut();
    all.find(|s| s.kind == kind && (s.from == "s" || s.to == "s"))
        .expect(kind)
}

fn response(history: &mut Services, number: usize) -> &mut Value {
    let (MarketRead::Orders(body, _) | MarketRead::Book(body)) = &mut history.market_reads[number].1;
    body
}

/// The law, a part of its message, and a change that breaks it.
type Defect = (u8, &'static str, fn(&mut Results, &mut Services));

#[rustfmt::skip]
fn defects() -> Vec<Defect> {
    vec![
        (1, phrase!("accepted, but not cleared"), |r, _| r.clearings[0].positions.truncate(1)),
        (1, phrase!("cleared, but not accepted"), |r, _| r.accepted.truncate(2)),
        (1, phrase!("acknowledged, but not cleared"), |_, h| h.orders[3].outcome = Outcome::Done),
        (1, phrase!("not in the log"), |_, h| h.orders[0].placed.epoch = 3),
        (1, phrase!("refused, but cleared"), |_, h| h.orders[1].outcome = Outcome::Refused(409, String::new())),
        (1, phrase!("that the log lacks"), |_, h| response(h, 0)["orders"] = json!([])),
        (1, phrase!("after revision 2"), |_, h| response(h, 0)["revision"] = json!(0)),
        (2, phrase!("0 ms after the gate"), |r, _| r.accepted[2].at = 900_000),
        (2, phrase!("precedes its gate"), |r, _| r.clearings[0].cleared_at -= 1),
        (2, phrase!("exists twice"), |r, _| r.clearings.extend_from_within(..)),
        (2, phrase!("not cleared at its gate"), |r, _| r.clearings.clear()),
        (2, phrase!("n1's book"), |_, h| response(h, 1)["orders"][0]["filled"] = json!(600)),
        (3, phrase!("other terms"), |r, _| r.clearings[0].terms.imbalance_buy += 1),
        (3, phrase!("for 999 Wh"), |r, _| r.clearings[0].positions[0].placed.orders[0].energy -= 1),
        (3, phrase!("at 150001"), |r, _| r.clearings[0].positions[0].placed.orders[0].price += 1),
        (3, phrase!("pays 150001"), |r, _| r.clearings[0].positions[1].results[0].payment += 1),
        (4, phrase!("leaves a bid"), |r, _| r.clearings[0].positions.iter_mut().for_each(|p| p.results[0].energy -= 1)),
        (5, phrase!("sell 999 Wh"), |r, _| r.clearings[0].positions[0].results[0].energy -= 1),
        (5, phrase!("surplus of 1"), |r, _| r.clearings[0].surplus = 1),
        (5, phrase!("not the sum"), |r, _| r.clearings[0].positions[0].payment += 1),
        (5, phrase!("don't mirror"), |_, h| h.bills[1].bill = json!({})),
        (6, phrase!("replaced revision 2"), |r, _| r.accepted.swap(0, 1)),
        (6, phrase!("order of admission"), |r, _| r.clearings[0].positions.reverse()),
        (7, phrase!("delivers 199 Wh"), |r, _| statement(r, "contract").energy -= 1),
        (7, phrase!("with 1 g"), |r, _| statement(r, "contract").co2 += 1),
        (8, phrase!("and 0 Wh are imbalance"), |r, _| r.sealed[0].imbalances.clear()),
        (8, phrase!("off by -600 Wh"), |r, _| statement(r, "residual").energy = 0),
        (8, phrase!("draws 1 Wh from its supplier"), |r, _| statement(r, "metered").energy -= 1),
        (8, phrase!("0 Wh back 600 Wh"), |r, _| statement(r, "metered").energy = 0),
        (9, phrase!("earns 60000"), |r, _| r.sealed[0].imbalances.values_mut().for_each(|imbalance| imbalance.payment = 0)),
        (10, phrase!("a study's"), |r, _| r.clearings[0].positions[0].results[0].payment += 1),
        (11, phrase!("draws -200 Wh from its supplier"), |r, _| r.sealed[0].contracts.clear()),
        (11, phrase!("draws -1 Wh from its supplier"), |r, _| statement(r, "metered").energy += 1),
    ]
}

#[test]
fn each_law_detects_a_result_that_breaks_it() {
    let valid = example();
    assert_eq!(check::<Product>(&valid.0, &valid.1), [""; 0]);
    let imbalance = valid.0.sealed[0].imbalances["s"];
    assert_eq!((imbalance.energy, imbalance.payment), (400, 180_000));
    for (law, part, damage) in defects() {
        let (mut results, mut history) = valid.clone();
        damage(&mut results, &mut history);
        let found = check::<Product>(&results, &history);
        let is_expected = |what: &String| what.says_first(phrase!("law {law} ", law)) && what.says(part);
        assert!(found.iter().any(is_expected), "law {law}, `{part}`: {found:#?}");
    }
}

#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn the_ledger_and_the_oracle_agree_on_when_a_book_is_full() {
    let members = Vec::from_iter((0..=1_000).map(|number| format!("a{number}")));
    let mut example = Example::new(&members);
    let bids = |count| json!(vec![json!({"side": "bid", "energy": 1, "price": 1}); count]);
    for member in &members[1..] {
        example.order(member, 1, bids(1_000));
    }
    for (member, count) in [("a0", 1), ("a1", 999), ("a0", 1)] {
        example.order(member, 2, bids(count));
    }
    let (results, history) = example.finish();
    assert_eq!(
        history.orders[1_000].outcome,
        Outcome::Refused(409, "market_full".into())
    );
    assert_eq!(results.accepted.len(), 1_002);
}

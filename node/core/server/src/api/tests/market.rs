//! A market over HTTP, from its terms to a member's imbalance. Every response is checked against its schema.

use ledger::Body;
use serde_json::{Value, json};

use super::errors::is_error;
use super::node::assert_metrics;
use super::schemas::check;
use super::{BEGUN, Client, EPOCH_MS};

/// The first epoch whose gate is ahead, and that gate.
const EPOCH: u64 = BEGUN / EPOCH_MS + 2;
const GATE: u64 = EPOCH * EPOCH_MS - EPOCH_MS / 2;

pub(super) fn terms(market: &str) -> Value {
    json!({
        "marketId": market, "gate": 0.5, "horizon": 8, "max_energy": 5000,
        "min_price": 0, "max_price": 400_000, "imbalance_buy": 450_000, "imbalance_sell": 0,
    })
}

pub(super) fn list(asset: &str, revision: u64, orders: &[(&str, i64, i64)]) -> Value {
    let orders = orders
        .iter()
        .map(|(side, energy, price)| json!({ "side": side, "energy": energy, "price": price }));
    json!({ "marketId": "m", "assetId": asset, "epoch": EPOCH, "revision": revision, "orders": Value::from_iter(orders) })
}

/// The values of these fields.
fn pick(object: &Value, names: &str) -> Value {
    names.split(' ').map(|name| object[name].clone()).collect()
}

impl Client {
    /// Applies a tick at this time, which must be a whole second.
    pub(super) fn tick_at(&self, time: u64) {
        self.solo.state.lock().index = (time - BEGUN) / 1000 - 1;
        self.solo.apply(Body::Tick {});
    }
}

fn market() -> Client {
    let client = Client::new();
    client.done(
        "asset.upsertMany",
        json!([{ "assetId": "s" }, { "assetId": "b" }, { "assetId": "x" }]),
    );
    check(&client, "market.open", terms("m"));
    check(
        &client,
        "market.admit",
        json!({ "marketId": "m ", "assets": ["s", " b"] }),
    );
    client
}

#[test]
fn terms_and_gates_are_shown_and_closing_applies_beyond_the_horizon() {
    let (client, id) = (market(), json!({ "marketId": "m" }));
    let shown = check(&client, "market.get", id.clone());
    assert_eq!(
        pick(&shown["terms"], "kind k gate horizon"),
        json!(["uniform", 0.5, 0.5, 8])
    );
    assert_eq!(shown["open"].as_array().map(Vec::len), Some(7));
    assert_eq!(
        check(&client, "market.list", json!({}))[0]["open"],
        json!([{ "epoch": EPOCH, "gate_at": GATE }])
    );
    assert_eq!(check(&client, "market.members", id.clone()), json!(["s", "b"]));
    assert_eq!(check(&client, "market.close", id)["valid_from"], EPOCH + 7);
    let terms_of =
        |epoch: u64| check(&client, "market.get", json!({ "marketId": "m", "epoch": epoch }))["terms"].take();
    assert_eq!(
        [terms_of(EPOCH + 6), terms_of(EPOCH + 7)],
        [shown["terms"].clone(), Value::Null]
    );
    let mut early = terms("m");
    early["gate"] = json!(8);
    is_error(
        &client.post("market.open", &early),
        422,
        "invalid_parameter",
        Some("gate"),
    );
}

#[test]
fn no_market_opens_before_rules_4() {
    is_error(
        &Client::under(3).post("market.open", &terms("m")),
        409,
        "rules_too_old",
        None,
    );
}

#[test]
fn a_book_clears_at_its_gate_and_a_correction_changes_only_the_imbalance() {
    let (client, book) = (market(), json!({ "marketId": "m", "epoch": EPOCH }));
    let bids = [("bid", 50, 90_000), ("bid", 700, 200_000), ("bid", 300, 200_000)];
    check(&client, "market.setOrders", list("s", 1, &[("offer", 5, 1)]));
    check(
        &client,
        "market.setOrdersMany",
        json!([list("b", 1, &bids), list("s", 2, &[("offer", 1000, 100_000)])]),
    );
    client.tick_at(GATE - 1000);
    assert_eq!(
        pick(
            &check(&client, "market.book", book.clone()),
            "state orders curves"
        ),
        json!(["open", [], null])
    );
    is_error(
        &client.post("market.clearing", &book),
        409,
        "not_cleared",
        Some("epoch"),
    );

    client.tick_at(GATE);
    let clearing = check(&client, "market.clearing", book.clone());
    assert_eq!(
        pick(&clearing, "price volume cleared_at certified"),
        json!([150_000, 1000, GATE, true])
    );
    assert_metrics(&client, &["gridseal_clearings 1", "gridseal_seals 0"]);
    let page = check(
        &client,
        "market.book",
        json!({ "marketId": "m", "epoch": EPOCH, "limit": 3 }),
    );
    assert_eq!(
        pick(&page["orders"][2], "assetId filled payment"),
        json!(["b", 700, 105_000])
    );
    assert_eq!(page["next"], 3);
    assert_eq!(
        page["curves"]["demand"],
        json!([{ "price": 200_000, "energy": 1000 }, { "price": 90_000, "energy": 50 }])
    );
    assert_eq!(
        check(
            &client,
            "market.clearings",
            json!({ "marketId": "m", "from": EPOCH })
        )[0]["price"],
        150_000
    );
    assert_eq!(
        check(
            &client,
            "market.clearings",
            json!({ "marketId": "m", "to": EPOCH - 1 })
        ),
        json!([])
    );
    is_error(
        &client.get("/api/market/clearings?marketId=m&from=2&to=1"),
        422,
        "invalid_parameter",
        Some("to"),
    );

    let fill = || {
        let fills = check(
            &client,
            "market.fills",
            json!({ "marketId": "m", "assetId": "s" }),
        );
        pick(
            &fills[0],
            "revision sold payment backed imbalance imbalance_payment",
        )
    };
    assert_eq!(fill(), json!([2, 1000, -150_000, null, null, null]));
    for (fed_in, owed) in [(600, 180_000), (900, 45_000)] {
        client.done(
            "balancing.setSettlement",
            json!({ "meterId": "s", "epoch": EPOCH, "drawn": -fed_in, "label": "l" }),
        );
        client.done("balancing.sealEpoch", json!({ "epoch": EPOCH }));
        assert_eq!(fill(), json!([2, 1000, -150_000, fed_in, 1000 - fed_in, owed]));
        let seal = check(
            &client,
            "balancing.sealedBalance",
            json!({ "assetId": "s", "epoch": EPOCH }),
        );
        assert_eq!(
            pick(&seal[0]["market"], "marketId sold backed"),
            json!(["m", 1000, fed_in])
        );
        assert_eq!(seal[0]["upstreamenergy"], 0, "nothing is left for the supplier");
    }
    assert_eq!(client.done("market.clearing", book), clearing);

    client.solo.events.end();
    let events = client
        .raw(
            "GET",
            "/api/events?kinds=cleared&assetId=m",
            &[("last-event-id", "1")],
            "",
        )
        .body;
    let data = json!({ "marketId": "m", "epoch": EPOCH, "price": 150_000, "volume": 1000, "block": clearing["block"] });
    assert!(
        events
            .as_str()
            .is_some_and(|text| text.contains(&format!("event: cleared\ndata: {data}\n"))),
        "{events}"
    );
}

#[test]
fn a_bad_order_is_refused_with_its_reason_and_the_earlier_ones_stay() {
    let (client, placed) = (market(), list("s", 5, &[("offer", 10, 7)]));
    client.done("market.setOrders", placed.clone());
    let own = |asset: &str| {
        check(
            &client,
            "market.orders",
            json!({ "marketId": "m", "assetId": asset, "epoch": EPOCH }),
        )
    };
    let orders = |orders: &[(&str, i64, i64)]| list("s", 6, orders);
    let with = |path: &str, value: Value| {
        let mut list = orders(&[("bid", 1, 1)]);
        *list.pointer_mut(path).expect("a field") = value;
        list
    };
    for (bad, status, code, field) in [
        (with("/epoch", json!(EPOCH - 1)), 409, "gate_closed", "epoch"),
        (with("/epoch", json!(EPOCH + 7)), 409, "beyond_horizon", "epoch"),
        (with("/revision", json!(5)), 409, "stale_revision", "revision"),
        (with("/assetId", json!("x")), 409, "not_admitted", "assetId"),
        (orders(&[("bid", 5001, 1)]), 409, "order_limit", "orders"),
        (orders(&[("bid", 1, 400_001)]), 409, "order_limit", "orders"),
        (
            orders(&[("bid", 1, 9), ("offer", 1, 9)]),
            409,
            "self_crossing",
            "orders",
        ),
        (
            orders(&[("buy", 1, 1)]),
            422,
            "invalid_parameter",
            "orders[0].side",
        ),
        (with("/orders", json!({})), 422, "invalid_parameter", "orders"),
        (orders(&[("bid", -1, 1)]), 422, "out_of_range", "orders[0].energy"),
        (
            with("/orders/0/energy", json!(1.5)),
            422,
            "invalid_parameter",
            "orders[0].energy",
        ),
        (
            with("/orders/0/price", json!(0.25)),
            422,
            "invalid_parameter",
            "orders[0].price",
        ),
    ] {
        is_error(&client.post("market.setOrders", &bad), status, code, Some(field));
        let batch = json!([list("b", 1, &[("bid", 1, 1)]), bad]);
        is_error(
            &client.post("market.setOrdersMany", &batch),
            status,
            code,
            Some(&format!("[1].{field}")),
        );
    }
    is_error(
        &client.post("market.setOrders", &with("/marketId", json!("x"))),
        404,
        "unknown_market",
        Some("marketId"),
    );
    client.tick_at(GATE);
    is_error(
        &client.post("market.setOrders", &orders(&[])),
        409,
        "gate_closed",
        Some("epoch"),
    );
    assert_eq!(
        pick(&own("s"), "state revision orders"),
        json!(["cleared", 5, placed["orders"]])
    );
    assert_eq!(own("b")["revision"], 0);
}

#[test]
fn an_order_warns_of_a_contract_that_is_served_first() {
    let client = market();
    client.done(
        "contract.add",
        json!({ "contractId": "ppa", "assetId": "s", "partnerId": "x", "direction": "to", "energy": 9 }),
    );
    let note = |list: Value| check(&client, "market.setOrders", list)["note"].to_string();
    assert!(note(list("s", 1, &[("offer", 1, 1)])).contains("`ppa`"));
    assert_eq!(
        [note(list("s", 2, &[])), note(list("b", 1, &[("bid", 1, 1)]))],
        ["null", "null"]
    );
}

#[test]
fn a_suspended_member_is_listed_and_refused_until_it_is_admitted_again() {
    let (client, member) = (market(), json!({ "marketId": "m", "assets": ["s"] }));
    let members = |suspended: bool| {
        check(
            &client,
            "market.members",
            json!({ "marketId": "m", "suspended": suspended }),
        )
    };
    let offer = list("s", 1, &[("offer", 5, 1)]);
    check(&client, "market.suspend", member.clone());
    assert_eq!([true, false].map(members), [json!(["s"]), json!(["b"])]);
    is_error(
        &client.post("market.setOrders", &offer),
        409,
        "member_suspended",
        Some("assetId"),
    );
    check(&client, "market.admit", member);
    assert_eq!(members(true), json!([]));
    check(&client, "market.setOrders", offer);
}

#[test]
fn fills_show_the_imbalance_of_a_member_whose_meters_cancel_out() {
    for scope in [json!({ "epoch": EPOCH }), json!({ "epoch": EPOCH, "under": "s" })] {
        let client = market();
        let rules = [("house", "s"), ("roof", "house"), ("load", "house")]
            .map(|(asset, upstream)| json!({ "assetId": asset, "balancerule": { "from": upstream } }));
        client.done("asset.upsertMany", json!(rules));
        client.done(
            "market.setOrdersMany",
            json!([
                list("b", 1, &[("bid", 1000, 9)]),
                list("s", 1, &[("offer", 1000, 9)])
            ]),
        );
        client.tick_at(GATE);
        let report = |meter: &str, epoch: u64, drawn: i64| {
            client.done(
                "balancing.setSettlement",
                json!({ "meterId": meter, "epoch": epoch, "drawn": drawn, "label": "l" }),
            );
        };
        let fill = || {
            let fills = check(
                &client,
                "market.fills",
                json!({ "marketId": "m", "assetId": "s" }),
            );
            pick(&fills[0], "sealed imbalance imbalance_payment missing_meters")
        };
        report("roof", EPOCH - 1, -400);
        report("load", EPOCH, 500);
        assert_eq!(fill(), json!([false, null, null, ["roof"]]));
        report("roof", EPOCH, -500);
        assert_eq!(fill(), json!([false, null, null, null]));
        client.done("balancing.sealEpoch", scope);
        assert_eq!(fill(), json!([true, 1000, 450_000, null]));
    }
}

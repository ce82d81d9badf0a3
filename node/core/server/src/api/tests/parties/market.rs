//! Who sees which orders. `far/` runs the market, in which `coop/roof` sells to `city/shop`.

use serde_json::json;

use super::routes::{Who, expected};
use super::*;
use crate::api::tests::{market, signing};

pub(super) const MARKET: &str = "far/market";
/// The limit prices, which differ from the clearing price.
const OFFER: i64 = 111_113;
const BID: i64 = 277_779;

fn action(call: &str, params: &Value) -> Action {
    signing::parse(call, ("application/json", params.to_string().into()), "k")
        .actions
        .remove(0)
        .1
}

pub(super) fn open(id: &str) -> Action {
    action("market.open", &market::terms(id))
}

pub(super) fn order(asset: &str, side: &str, price: i64) -> Action {
    let mut list = market::list(asset, 1, &[(side, 100, price)]);
    (list["marketId"], list["epoch"]) = (json!(MARKET), json!(FUTURE));
    action("market.setOrders", &list)
}

impl Client {
    pub(super) fn with_market(self) -> Client {
        let (market, assets) = (id(MARKET), vec![id("coop/roof"), id("city/shop")]);
        self.must(&FarOperator.key(), open(MARKET));
        self.must(&FarOperator.key(), Action::AdmitMembers { market, assets });
        self
    }
}

/// Every read, and who may make it once the book has cleared.
pub(super) fn reads() -> Vec<(&'static str, Value, Who)> {
    let readers = Who::Only(&[ROOF, ALL]);
    let market = || json!({ "marketId": MARKET });
    let book = || json!({ "marketId": MARKET, "epoch": FUTURE });
    let roof = || json!({ "marketId": MARKET, "epoch": FUTURE, "assetId": "coop/roof" });
    vec![
        ("market.list", json!({}), Who::KnownKeys),
        ("market.get", market(), Who::KnownKeys),
        ("market.members", market(), Who::KnownKeys),
        ("market.clearings", market(), Who::KnownKeys),
        ("market.book", book(), Who::KnownKeys),
        ("market.clearing", book(), Who::KnownKeys),
        ("market.clearing", roof(), readers),
        ("market.orders", roof(), readers),
        (
            "market.fills",
            json!({ "marketId": MARKET, "assetId": "coop/roof" }),
            readers,
        ),
    ]
}

/// Asserts that exactly these actors find a limit price in any read or event.
#[track_caller]
fn assert_seen_by(client: &Client, price: i64, allowed: &[&[Actor]]) {
    for actor in ACTORS {
        let path = "/api/events?kinds=cleared,statement,seal";
        let events = client.send_as(actor, "GET", path, ("last-event-id", "1"), String::new());
        let responses = reads()
            .into_iter()
            .map(|(name, body, _)| client.read_as(actor, name, &body));
        let is_seen = responses
            .chain([events])
            .any(|got| got.body.to_string().contains(&format!(":{price}")));
        assert_eq!(is_seen, actor.is_in(allowed), "{actor:?}");
    }
}

#[test]
fn orders_are_secret_until_the_gate_and_then_follow_the_readers_rights() {
    let client = Client::joint().with_market();
    client.solo.events.end();
    assert_eq!(
        client.act(Operator, order("coop/roof", "offer", OFFER)).result(),
        "done"
    );
    assert_eq!(
        client.act(Counterparty, order("city/shop", "bid", BID)).result(),
        "done"
    );
    assert_seen_by(&client, OFFER, &[&[Operator, OperatorOfAll]]);
    assert_seen_by(&client, BID, &[]);

    client.tick_at(FUTURE * EPOCH_MS);
    let market: &[Actor] = &[FarOperator, FarReader, FarAuditor, Joiner];
    assert_seen_by(&client, OFFER, &[ROOF, ALL, market]);
    assert_seen_by(&client, BID, &[CITY, ALL, market]);
    for (name, body, who) in reads() {
        for actor in ACTORS {
            let got = client.read_as(actor, name, &body);
            assert_eq!(
                (got.status.as_u16(), got.result()),
                expected(actor, who),
                "{actor:?} reads {name}"
            );
            assert!(
                actor.is_in(&[CITY, ALL, market]) || !got.body.to_string().contains("city/shop"),
                "{actor:?} reads {name}"
            );
        }
    }

    // The metering party sees values, but not what was traded.
    client.tick_at((FUTURE + 1) * EPOCH_MS);
    let totals = values("coop/roof", FUTURE, -2_000_000);
    client.must(&Metering.key(), Action::SetTotals { totals });
    client.must(&OperatorOfAll.key(), seal_epoch(FUTURE, None));
    for actor in [Metering, Operator] {
        let journal = client.read_as(
            actor,
            "balancing.journal",
            &json!({ "assetId": "coop/roof", "epoch": FUTURE }),
        );
        let events = client.send_as(actor, "GET", "/api/events", ("last-event-id", "1"), String::new());
        for got in [journal, events] {
            assert_eq!(
                got.body.to_string().contains(MARKET),
                actor == Operator,
                "{actor:?}: {}",
                got.body
            );
        }
    }
}

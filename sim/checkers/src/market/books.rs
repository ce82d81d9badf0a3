//! Laws 1, 2 and 6: which orders a book clears from, and when.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::Violations;
use crate::history::Outcome;
use crate::history::market::{MarketRead, OrderRequest};
use crate::oracle::market::results::{Accepted, Results};
use crate::oracle::orders::{BookId, Clearing, Order, Placed};
use crate::wording::difference;

/// Identifies a list's place: its book and asset.
fn place(list: &Placed) -> (BookId, &str) {
    (list.book(), &list.asset)
}

/// Whether `list` is `earlier`, or replaces it.
fn is_or_replaces(list: &Placed, earlier: &Placed) -> bool {
    list == earlier || list.revision > earlier.revision
}

/// Compares the clearings and the acknowledged requests with the lists that the log accepted.
pub(super) fn check_log(results: &Results, requests: &[OrderRequest], violations: &mut Violations) {
    let clearings = BTreeMap::from_iter(
        results
            .clearings
            .iter()
            .rev()
            .map(|clearing| (clearing.book(), clearing)),
    );
    let mut newest = BTreeMap::new();
    for Accepted { placed, at, terms } in &results.accepted {
        let gate = terms
            .as_ref()
            .map_or(0, |terms| terms.gate_at(placed.epoch, results.epoch_ms));
        let late_ms = at.saturating_sub(gate);
        violations.require(
            2,
            *at < gate,
            format_args!("{placed} was accepted {late_ms} ms after the gate"),
        );
        if let Some(old) = newest.insert(place(placed), placed) {
            violations.require(
                6,
                is_or_replaces(placed, old),
                format_args!("{placed} replaced revision {}", old.revision),
            );
        }
        let Some(clearing) = clearings.get(&placed.book()) else {
            violations.require(
                2,
                results.idle_at < gate,
                format_args!("{placed} was not cleared at its gate"),
            );
            continue;
        };
        let has_terms = (terms.as_ref(), gate) == (Some(&clearing.terms), clearing.gate_at);
        violations.require(
            3,
            has_terms,
            format_args!("{placed} was cleared under other terms"),
        );
        let is_kept = clearing
            .list_of(&placed.asset)
            .is_some_and(|list| is_or_replaces(list, placed));
        violations.require(1, is_kept, format_args!("{placed} was accepted, but not cleared"));
    }
    for clearing in &results.clearings {
        let lists = || clearing.positions.iter().map(|position| &position.placed);
        for list in lists() {
            let is_newest = newest.get(&place(list)) == Some(&list);
            violations.require(
                1,
                is_newest,
                format_args!("{list} was cleared, but not accepted last"),
            );
        }
        let members = results
            .markets
            .get(&clearing.market)
            .map_or(&[][..], |market| &market.members);
        let admissions = lists().map(|list| members.iter().position(|member| *member == list.asset));
        violations.require(
            6,
            admissions.is_sorted_by(|a, b| a < b),
            format_args!("{clearing} is not in order of admission"),
        );
    }
    for OrderRequest {
        placed,
        outcome,
        index,
        ..
    } in requests
    {
        // If the run ended early, the newest entries may be unknown.
        if *outcome == Outcome::Done && index.is_some_and(|index| index <= results.last_index) {
            let is_logged = newest
                .get(&place(placed))
                .is_some_and(|list| is_or_replaces(list, placed));
            violations.require(
                1,
                is_logged,
                format_args!("{placed} was acknowledged, but is not in the log"),
            );
        }
    }
}

/// Compares the clearings with each other, and with what the clients were told.
pub(super) fn check_requests(clearings: &[Clearing], requests: &[OrderRequest], violations: &mut Violations) {
    let mut by_book = BTreeMap::new();
    for clearing in clearings {
        let is_first = by_book.insert(clearing.book(), clearing).is_none();
        violations.require(2, is_first, format_args!("{clearing} exists twice"));
        violations.require(
            2,
            clearing.gate_at <= clearing.cleared_at,
            format_args!("{clearing} precedes its gate"),
        );
    }
    // For each cleared list that a client sent, whether any attempt may have succeeded.
    let mut sent = BTreeMap::new();
    for OrderRequest { placed, outcome, .. } in requests {
        let Some(clearing) = by_book.get(&placed.book()) else {
            continue;
        };
        let cleared = clearing.list_of(&placed.asset);
        let is_kept = *outcome != Outcome::Done || cleared.is_some_and(|list| is_or_replaces(list, placed));
        violations.require(
            1,
            is_kept,
            format_args!("{placed} was acknowledged, but not cleared"),
        );
        if cleared == Some(placed) {
            sent.entry(place(placed)).or_insert((placed, false)).1 |=
                !matches!(outcome, Outcome::Refused(..));
        }
    }
    for (placed, is_possible) in sent.into_values() {
        violations.require(1, is_possible, format_args!("{placed} was refused, but cleared"));
    }
}

/// Compares a node's response with the log.
pub(super) fn check_read(node: u64, read: &MarketRead, results: &Results, violations: &mut Violations) {
    let is_about =
        |body: &Value, market: &str, epoch: u64| body["epoch"] == epoch && body["marketId"] == market;
    match read {
        MarketRead::Orders(body, acknowledged) => {
            let is_shown = |Accepted { placed, .. }: &Accepted| {
                is_about(body, &placed.market, placed.epoch)
                    && body["assetId"] == placed.asset
                    && body["revision"] == placed.revision
                    && body["orders"] == Value::from_iter(placed.orders.iter().map(Order::to_json))
            };
            let is_known = body["revision"] == 0 || results.accepted.iter().any(is_shown);
            violations.require(
                1,
                is_known,
                format_args!("n{node} shows orders that the log lacks: {body}"),
            );
            let is_current = body["revision"].as_u64() >= Some(*acknowledged);
            violations.require(
                1,
                is_current,
                format_args!("n{node} shows {body} after revision {acknowledged} was acknowledged"),
            );
        }
        MarketRead::Book(body) => {
            let clearing = results
                .clearings
                .iter()
                .find(|clearing| is_about(body, &clearing.market, clearing.epoch));
            let logged = clearing.map(book_json).unwrap_or_default();
            let shown = json!({"price": body["price"], "volume": body["volume"], "orders": body["orders"]});
            if shown != logged {
                let epoch = &body["epoch"];
                let difference = difference(&shown, &logged);
                violations.require(
                    2,
                    false,
                    format_args!("n{node}'s book of epoch {epoch} and the log's differ: {difference}"),
                );
            }
        }
    }
}

fn book_json(clearing: &Clearing) -> Value {
    let orders = clearing.orders().map(|(asset, order, filled)| {
        let mut json = order.to_json();
        json["assetId"] = json!(asset);
        json["filled"] = json!(filled.energy);
        json["payment"] = json!(filled.payment);
        json
    });
    json!({"price": clearing.price, "volume": clearing.volume, "orders": Value::from_iter(orders)})
}

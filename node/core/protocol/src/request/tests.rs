//! The requests' JSON forms and their parameter tables.

use std::collections::BTreeSet;

use ledger::market::Side;
use serde_json::json;

use super::contract::Priority;
use super::*;
use crate::signable::Write;

/// Asserts that a write has this JSON form, and that a node's parser accepts it.
fn assert_sent_as<R: Call>(request: &R, expected: serde_json::Value) {
    assert_eq!(json!(request), expected);
    let write = Write::find(R::NAME).expect("a write");
    let parsed = write.parse(
        "application/json",
        expected.to_string().into(),
        "key",
        900_000,
        &BTreeSet::new(),
    );
    assert_eq!(parsed.expect(R::NAME).actions.len(), 1);
}

#[test]
fn a_request_sends_only_the_given_parameters_under_their_json_names() {
    assert_eq!(json!(cluster::Status::new()), json!({}));
    for (priority, sent) in [(Priority::Last, json!("last")), (Priority::Number(-2), json!(-2))] {
        assert_sent_as(
            &contract::Add::new("roof", "shop", "to", 500).priority(priority),
            json!({"assetId": "roof", "partnerId": "shop", "direction": "to", "energy": 500, "priority": sent}),
        );
    }
    let order = market::Order {
        side: Side::Bid,
        energy: 5,
        price: 7,
    };
    assert_sent_as(
        &market::SetOrders::new("fair", "shop", 9, 1, vec![order]),
        json!({"marketId": "fair", "assetId": "shop", "epoch": 9, "revision": 1, "orders": [{"side": "bid", "energy": 5, "price": 7}]}),
    );
}

#[test]
fn a_batch_is_an_array_and_metadata_is_sent_beside_the_parameters() {
    let rule = asset::Rule {
        from: None,
        to: Some("house".to_owned()),
    };
    let mut roof = asset::Upsert::new("roof").kind("meter").balancerule(rule);
    roof.metadata.insert("kwp".to_owned(), json!(8));
    assert_sent_as(
        &asset::UpsertMany(vec![roof]),
        json!([{"assetId": "roof", "type": "meter", "balancerule": {"to": "house"}, "kwp": 8}]),
    );
}

#[test]
fn every_quantity_has_a_unit() {
    use crate::schema::{DATED, ENERGY, EPOCH, SETTLED, SIGNED, TIME};
    for spec in ALL {
        for param in spec.params {
            let is_quantity = [DATED, ENERGY, EPOCH, SETTLED, SIGNED, TIME].contains(&param.schema);
            assert!(
                !is_quantity || param.unit.is_some(),
                "{} of {}",
                param.name,
                spec.name
            );
        }
    }
}

#[test]
fn only_several_json_values_get_the_hint_about_ndjson() {
    let write = Write::find(asset::UpsertMany::NAME).expect("a write");
    for (body, has_hint) in [("{}\n{}", true), ("[{}", false), (r#"[{"a":1,"a":2}]"#, false)] {
        let invalid = write
            .parse("", body.into(), "key", 900_000, &BTreeSet::new())
            .expect_err(body);
        let (status, response) = invalid.response(ledger::Timestamp::default());
        let error = serde_json::from_slice::<crate::ErrorBody>(&response)
            .expect("an error")
            .error;
        assert_eq!((status, error.code.as_str()), (400, "malformed_json"));
        assert_eq!(error.message.contains("x-ndjson"), has_hint, "{body}");
    }
}

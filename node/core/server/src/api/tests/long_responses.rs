//! Responses that grow with a group or with history.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::http::header::{CONTENT_LENGTH, RETRY_AFTER};
use axum::http::{Request, StatusCode};
use config::Cluster;
use serde_json::{Value, json};
use tower::ServiceExt as _;

use super::{BEGUN, Client, EPOCH_MS, Solo};

/// Books one value of each meter in an epoch, all under the root.
fn settle(client: &Client, epoch: u64, meters: std::ops::Range<u32>) {
    let meters: Vec<u32> = meters.collect();
    for some in meters.chunks(100) {
        let rows = some.iter().map(|meter| {
            json!({ "meterId": format!("m{meter:05}"), "epoch": epoch, "consumption": meter, "label": "l" })
        });
        client.done("balancing.addSettlements", rows.collect());
    }
}

fn root(fields: Value) -> Value {
    let mut body = json!({ "assetId": ledger::ROOT.as_str() });
    for (name, value) in fields.as_object().expect("fields") {
        body[name] = value.clone();
    }
    body
}

#[test]
fn a_long_journal_is_returned_in_order_whole_or_in_linked_pages() {
    let client = Client::new();
    settle(&client, 7, 0..2_500);
    let body = root(json!({ "epoch": 7 }));
    let whole = client.post("balancing.journal", &body);
    assert!(
        whole.headers.get(CONTENT_LENGTH).is_none(),
        "it is sent as it is written"
    );
    let statements = whole.body["statements"].as_array().expect("a list");
    let energy = statements.iter().map(|statement| statement["energy"].as_u64());
    assert!(energy.eq((0..2_500).map(Some)));
    for action in [
        "balancing.journal",
        "balancing.statements",
        "balancing.peers",
        "asset.find",
    ] {
        let of = match action {
            "asset.find" => json!({ "q": "^m" }),
            "balancing.peers" => {
                for meter in 0..120 {
                    let rule = json!({ "to": "g" });
                    client.done(
                        "asset.upsert",
                        json!({ "assetId": format!("m{meter:05}"), "balancerule": rule }),
                    );
                }
                json!({ "assetId": "g" })
            }
            _ => body.clone(),
        };
        let rows = |got: &Value| match got {
            Value::Array(rows) => rows.clone(),
            other => other["statements"].as_array().expect("a list").clone(),
        };
        let mut all = of.clone();
        all["limit"] = json!(10_000);
        let whole = rows(&client.done(action, all));
        assert!(whole.len() >= 120, "{action}");
        let (mut paged, mut offset) = (Vec::new(), Some(0));
        while let Some(from) = offset {
            let mut page = of.clone();
            page["offset"] = json!(from);
            page["limit"] = json!(whole.len() / 2 - 1);
            let got = client.post(action, &page);
            paged.extend(rows(&got.body));
            offset = got
                .headers
                .get("gridseal-next")
                .map(|next| next.to_str().expect("text").parse::<u64>().expect("a number"));
        }
        assert_eq!(paged, whole, "{action}");
    }
}

#[test]
fn a_large_balance_is_complete_and_the_latest_balances_report_omissions() {
    let client = Client::new();
    settle(&client, 7, 0..1_000);
    settle(&client, 8, 0..1_001);
    let latest = client.done("balancing.latestBalances", root(json!({ "n": 2 })));
    let lists = |balance: &Value| {
        let transactions = balance["transactions"].as_array().map(Vec::len);
        let peers = balance["peers"]["to"].as_object().map(serde_json::Map::len);
        (transactions, peers, balance["omitted"].as_u64())
    };
    assert_eq!(lists(&latest[0]), (Some(0), Some(0), Some(1_001)));
    assert_eq!(lists(&latest[1]), (Some(1_000), Some(1_000), None));
    let mut whole = client.done("balancing.balance", root(json!({ "epoch": 8 })));
    assert_eq!(lists(&whole), (Some(1_001), Some(1_001), None));
    // Apart from these fields, the shortened balance equals the full one.
    let mut short = latest[0].clone();
    for balance in [&mut whole, &mut short] {
        for field in ["transactions", "peers", "omitted", "time"] {
            balance.as_object_mut().expect("an object").remove(field);
        }
    }
    assert_eq!(whole, short);
    assert_eq!(whole["out"], (0..1_001).sum::<u64>());
}

#[test]
fn every_version_of_a_seal_has_its_token_however_many_there_are() {
    let client = Client::new();
    let of = json!({ "assetId": "m", "epoch": 7 });
    for n in 0..140 {
        let settled = json!({ "meterId": "m", "epoch": 7, "consumption": 5, "label": "l" });
        client.done("balancing.addSettlement", settled);
        client.done(
            if n == 0 {
                "balancing.seal"
            } else {
                "balancing.correct"
            },
            of.clone(),
        );
    }
    let versions = client.done("balancing.sealedBalance", of.clone());
    let versions = versions.as_array().expect("a list");
    assert!(
        versions
            .iter()
            .map(|seal| seal["version"].as_u64())
            .eq((0..140).rev().map(Some))
    );
    assert!(versions.iter().all(|seal| seal["seal"].is_string()));
}

#[test]
fn the_latest_balances_cover_consecutive_epochs_up_to_the_newest_begun_one() {
    let client = Client::new();
    let now = BEGUN / EPOCH_MS;
    for epoch in [now - 4, now - 1, now + 9] {
        let settled = json!({ "meterId": "m", "epoch": epoch, "consumption": 5, "label": "l" });
        client.done("balancing.addSettlement", settled);
    }
    let latest = |mut asked: Value| -> Vec<(u64, i64)> {
        asked["assetId"] = json!("m");
        let balances = client.done("balancing.latestBalances", asked);
        let figures = |balance: &Value| {
            let epoch = balance["epoch"].as_u64().expect("an epoch");
            assert_eq!(balance["time"], epoch * EPOCH_MS);
            (epoch, balance["in"].as_i64().expect("a figure"))
        };
        balances.as_array().expect("a list").iter().map(figures).collect()
    };
    assert_eq!(latest(json!({})), [(now - 1, 5)]);
    assert_eq!(
        latest(json!({ "n": 3 })),
        [(now - 1, 5), (now - 2, 0), (now - 3, 0)]
    );
    assert_eq!(
        latest(json!({ "n": 2, "before": now - 1 })),
        [(now - 4, 5), (now - 5, 0)]
    );
    assert_eq!(latest(json!({ "before": now + 10 })), [(now + 9, 5)]);
    assert_eq!(latest(json!({ "before": now - 4 })), []);
    let first = json!({ "meterId": "first", "epoch": 1, "consumption": 5, "label": "l" });
    client.done("balancing.addSettlement", first);
    let first = client.done("balancing.latestBalances", json!({ "assetId": "first", "n": 9 }));
    assert_eq!(
        first.as_array().map(Vec::len),
        Some(2),
        "there is none before epoch 0"
    );
}

#[test]
fn the_energy_of_a_balance_has_the_same_sign_before_and_after_sealing() {
    let client = Client::new();
    client.set_rule("pv", json!({ "to": "house" }));
    client.set_rule("load", json!({ "from": "house" }));
    for (meter, energy) in [("pv", 500), ("load", 200)] {
        let settled = json!({ "meterId": meter, "epoch": 7, "consumption": energy, "label": "l" });
        client.done("balancing.addSettlement", settled);
    }
    for (asset, net, energy) in [("pv", 500, -500), ("load", -200, 200), ("house", -300, -300)] {
        let of = json!({ "assetId": asset, "epoch": 7 });
        let said = |action: &str| client.done(action, of.clone())["energy"].clone();
        assert_eq!(said("balancing.unsealedBalance"), net, "{asset}");
        assert_eq!(said("balancing.balance"), energy, "{asset}, open");
        let latest = client.done("balancing.latestBalances", json!({ "assetId": asset }));
        assert_eq!(latest[0]["energy"], energy, "{asset}, open");
        client.done("balancing.seal", of.clone());
        assert_eq!(said("balancing.balance"), energy, "{asset}, sealed");
    }
}

#[test]
fn without_memory_budget_a_request_waits_and_is_then_told_to_retry() {
    let mut cluster = Cluster::shipped();
    cluster.limits.memory_bytes = 100 << 10;
    let solo = Solo::new();
    let router = crate::api::router(Arc::clone(&solo), &cluster, Default::default());
    let client = Client { router, solo };
    settle(&client, 7, 0..1_000);
    let ask = |path: &str| {
        let request = Request::builder().uri(path).body(Body::empty());
        client.router.clone().oneshot(request.expect("a request"))
    };
    let journal = format!("/api/balancing/journal?assetId={}&epoch=7", ledger::ROOT.as_str());
    super::paused_runtime().block_on(async {
        let held = ask(&journal).await.expect("infallible");
        assert_eq!(held.status(), StatusCode::OK);
        let refused = ask(&journal).await.expect("infallible");
        assert_eq!(refused.status(), StatusCode::TOO_MANY_REQUESTS);
        assert!(refused.headers().contains_key(RETRY_AFTER));
        let small = ask("/api/asset/get?assetId=m00000").await.expect("infallible");
        assert_eq!(small.status(), StatusCode::OK, "it needs no room");
        let waiting = async {
            tokio::time::sleep(Duration::from_secs(1)).await;
            drop(held);
        };
        let (answered, ()) = tokio::join!(ask(&journal), waiting);
        assert_eq!(answered.expect("infallible").status(), StatusCode::OK);
    });
}

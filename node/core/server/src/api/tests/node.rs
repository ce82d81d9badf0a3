//! A node's status, and its behaviour when it is unhealthy.

use std::time::Duration;

use ed25519_dalek::SigningKey;
use ledger::Ledger;
use phrases::{Says as _, phrase};
use serde_json::json;

use super::tutorial::taught;
use super::{Client, NODE, key};
use crate::backend::{NodeStatus, RequestError};
use crate::runtime::admin_command::AdminTask;

#[test]
fn every_answer_carries_the_ledgers_time() {
    let (client, _) = taught();
    let now = client.solo.ledger.read().now().get();
    for path in [
        "/",
        "/healthz",
        "/readyz",
        "/metrics",
        "/api/openapi.json",
        "/api/cluster/status",
        "/api/asset/get?assetId=seller1",
        "/api/asset/get?assetId=nobody",
        "/api/asset/get",
        "/api/nothing",
        "/nothing",
    ] {
        let got = client.get(path);
        assert_eq!(
            got.headers["gridseal-now"].to_str().ok(),
            Some(now.to_string().as_str()),
            "{path}"
        );
        if got.body.get("error").is_some() {
            assert_eq!(got.body["now"], json!(now), "{path}");
        }
    }
    // A refusal by the ledger carries the time of its own entry.
    let got = client.post("balancing.seal", &json!({ "assetId": "seller1", "epoch": 1337 }));
    assert_eq!(got.body["now"], json!(client.solo.ledger.read().now().get()));
    assert!(got.body["now"].as_u64() > Some(now));
    assert_eq!(
        (got.status.as_u16(), &got.body["err"]),
        (409, &json!("balance already sealed"))
    );
    assert_eq!(got.body["error"]["seal"]["version"], json!(0));
}

#[test]
fn ready_says_what_is_missing() {
    let client = Client::new();
    assert_eq!(client.get("/readyz").status, 200);
    let check = |part: &str| {
        let got = client.get("/readyz");
        assert_eq!((got.status.as_u16(), &got.body["ready"]), (503, &json!(false)));
        let missing = got.body["missing"].to_string();
        assert!(missing.says(part), "{missing}");
        assert_eq!(client.get("/healthz").status, 200);
    };
    client.solo.state.lock().status.leader = None;
    check(phrase!("no leader"));
    client.solo.state.lock().status.leader = Some(NODE);
    client.solo.state.lock().status.ready_at = Some(1000);
    check("1000");
    client.solo.state.lock().status.ready_at = None;
    check(phrase!("isn't known yet"));
    client.solo.state.lock().status.ready_at = Some(1);
    client.solo.state.lock().status.alarms = vec!["the block at 7 differs".to_owned()];
    check(phrase!("the block at 7 differs"));
    client.solo.state.lock().status.alarms.clear();
    *client.solo.ledger.write() = ledger::Ledger::new();
    check(phrase!("the genesis"));
}

#[test]
fn a_hung_disk_shows_in_readiness_status_and_metrics() {
    let client = Client::new();
    for (seconds, is_hung) in [(4, false), (7, true)] {
        client.solo.state.lock().health.disk_wait = Duration::from_secs(seconds);
        let ready = client.get("/readyz");
        assert_eq!(ready.status, if is_hung { 503 } else { 200 });
        assert_eq!(
            ready.body["missing"].to_string().says(phrase!("for 7 s")),
            is_hung
        );
        let status = client.get("/api/cluster/status").body;
        assert_eq!(status["disk_wait_ms"], seconds * 1_000);
        assert_eq!(status["disk_hung"], is_hung);
        let line = format!("gridseal_disk_wait_seconds {seconds}.0");
        assert!(client.get("/metrics").body.to_string().contains(&line), "{line}");
    }
}

#[test]
fn an_alarm_refuses_sealed_reads_and_nothing_else() {
    let (client, _) = taught();
    client.solo.state.lock().status.alarms = vec!["the block at 7 differs".to_owned()];
    for read in [
        "balance",
        "sealedBalance",
        "unsealedBalance",
        "isSealed",
        "journal",
        "proof",
        "statements",
    ] {
        for consistency in ["", "&consistency=local"] {
            let got = client.get(&format!(
                "/api/balancing/{read}?assetId=seller1&epoch=1337{consistency}"
            ));
            assert_eq!(
                (got.status.as_u16(), &got.body["error"]["code"]),
                (503, &json!("alarm")),
                "{read}"
            );
            assert!(got.headers.contains_key("retry-after"));
        }
    }
    for read in [
        "/api/cluster/status",
        "/api/cluster/blocks",
        "/api/asset/get?assetId=seller1",
    ] {
        assert_eq!(client.get(read).status, 200, "{read}");
    }
    assert_eq!(
        client.get("/api/cluster/status").body["alarms"],
        json!(["the block at 7 differs"])
    );
}

#[test]
fn reads_use_the_read_barrier_unless_they_are_local() {
    let (client, _) = taught();
    let barriers = || client.solo.state.lock().barriers;
    let before = barriers();
    client.get("/api/asset/get?assetId=seller1");
    client.post(
        "balancing.isSealed",
        &json!({ "assetId": "seller1", "epoch": 1337 }),
    );
    client.get("/api/asset/get?assetId=seller1&consistency=linearizable");
    assert_eq!(barriers(), before + 3);
    client.get("/api/asset/get?assetId=seller1&consistency=local");
    client.get("/api/cluster/status");
    assert_eq!(barriers(), before + 3);
    let got = client.get("/api/asset/get?assetId=seller1&consistency=eventual");
    assert_eq!(
        (got.status.as_u16(), &got.body["error"]["field"]),
        (422, &json!("consistency"))
    );
}

#[test]
fn cluster_failures_are_reported_with_their_own_error_codes() {
    let client = Client::new();
    let settle = json!({ "meterId": "m", "epoch": 1, "consumption": 5, "label": "x" });
    for (fault, status, code, retry) in [
        (RequestError::NoLeader, 503, "no_leader", Some("1")),
        (RequestError::Stopping, 503, "stopping", Some("1")),
        (
            RequestError::Alarmed {
                reason: "x".to_owned(),
            },
            503,
            "alarm",
            Some("1"),
        ),
        (
            RequestError::Busy {
                retry_after: Duration::from_millis(2500),
            },
            429,
            "busy",
            Some("3"),
        ),
        (RequestError::Unknown, 504, "outcome_unknown", None),
        (RequestError::UnsignedRefused, 403, "unsigned_refused", None),
        (RequestError::TooLarge, 413, "action_too_large", None),
        (
            RequestError::TooManyArchived { needed: 65, most: 64 },
            413,
            "too_many_archived",
            None,
        ),
        (
            RequestError::ArchiveBusy {
                retry_after: Duration::from_secs(5),
            },
            429,
            "archive_busy",
            Some("5"),
        ),
    ] {
        client.solo.state.lock().faults.push_back(fault);
        let got = client.post("balancing.addSettlement", &settle);
        assert_eq!(
            (got.status.as_u16(), &got.body["error"]["code"]),
            (status, &json!(code))
        );
        assert_eq!(
            got.headers
                .get("retry-after")
                .and_then(|value| value.to_str().ok()),
            retry,
            "{code}"
        );
    }
    // A read that finds no leader says so, and a local one answers.
    client.solo.state.lock().faults.push_back(RequestError::NoLeader);
    assert_eq!(client.get("/api/contract/list").status, 503);
    assert_eq!(client.get("/api/contract/list?consistency=local").status, 200);
}

#[test]
fn a_node_that_has_no_ledger_yet_does_not_blame_the_request() {
    let client = Client::new();
    *client.solo.ledger.write() = Ledger::new();
    client.solo.state.lock().faults.push_back(RequestError::NoLeader);
    let got = client.post("audit.setRule", &json!({ "assetId": "m", "approvals": 1 }));
    assert_eq!(
        (got.status.as_u16(), &got.body["error"]["code"]),
        (503, &json!("no_leader")),
        "whose approvals it takes depends on the cluster"
    );
}

#[test]
fn blocks_are_paged_from_either_end_and_listed_oldest_first() {
    let (client, _) = taught();
    let indices = |query: &str| -> Vec<u64> {
        let blocks = client.get(&format!("/api/cluster/blocks?{query}")).body;
        let blocks = blocks.as_array().expect("a list").iter();
        blocks
            .map(|block| block["index"].as_u64().expect("an index"))
            .collect()
    };
    let all = indices("");
    let [first, .., last] = all[..] else {
        panic!("{all:?}")
    };
    assert!(first < last);
    assert_eq!(indices("limit=1"), [first]);
    assert_eq!(indices("limit=1&newest=true"), [last]);
    assert_eq!(indices("newest=true"), all);
    assert_eq!(indices(&format!("newest=true&from={last}")), [last]);
}

/// Asserts that the metrics contain these lines.
pub(super) fn assert_metrics(client: &Client, lines: &[&str]) {
    let text = client.get("/metrics").body;
    let text = text.as_str().expect("text");
    for line in lines {
        assert!(
            text.lines().any(|there| there == *line),
            "{line} is not in\n{text}"
        );
    }
}

#[test]
fn metrics_count_requests_and_show_the_node() {
    let (client, _) = taught();
    client.get("/api/nothing/here");
    let lines = [
        r#"gridseal_requests_total{action="balancing.seal",status="200"} 2"#,
        r#"gridseal_requests_total{action="unknown",status="404"} 1"#,
        r#"gridseal_latency_seconds_count{action="balancing.seal"} 2"#,
        "gridseal_seals 2",
        "gridseal_blocks 2",
        "gridseal_uncertified_blocks 0",
        "gridseal_is_leader 1",
        "gridseal_alarms 0",
        "gridseal_ready 1",
    ];
    assert_metrics(&client, &lines);
    // A second scrape doesn't count the seals again.
    assert_metrics(&client, &["gridseal_seals 2"]);
}

#[test]
fn counts_are_counters_in_both_formats_and_keep_their_old_names() {
    let client = Client::new();
    client.solo.state.lock().status.disk.syncs = 23;
    for (accept, media, family) in [
        ("*/*", "text/plain; version=0.0.4", "_total"),
        (
            "application/openmetrics-text;version=1.0.0,text/plain;q=0.5",
            "application/openmetrics-text",
            "",
        ),
    ] {
        let got = client.raw("GET", "/metrics", &[("accept", accept)], "");
        assert!(
            got.headers["content-type"]
                .as_bytes()
                .starts_with(media.as_bytes())
        );
        let text = got.body.as_str().expect("text");
        for name in [
            "disk_fsyncs",
            "disk_write_bytes",
            "archive_epoch_loads",
            "archive_epoch_thaws",
            "archive_batch_waits",
            "archive_repaired_files",
        ] {
            for line in [
                format!("# HELP gridseal_{name}{family} "),
                format!("# TYPE gridseal_{name}{family} counter\n"),
            ] {
                assert!(text.contains(&line), "{line} is not in\n{text}");
            }
        }
        let line = "\ngridseal_disk_fsyncs_total 23\n";
        assert!(text.contains(line), "{line} is not in\n{text}");
    }
}

#[test]
fn metrics_of_a_follower_show_its_progress() {
    let client = Client::new();
    {
        let mut state = client.solo.state.lock();
        state.status = NodeStatus {
            node: NODE,
            leader: Some(2),
            term: 7,
            committed: 11,
            backlog: 13,
            pending: 17,
            ..NodeStatus::default()
        };
        state.archive.bytes = 19;
    }
    let lines = [
        "gridseal_node 1",
        "gridseal_leader 2",
        "gridseal_is_leader 0",
        "gridseal_term 7",
        "gridseal_committed_index 11",
        "gridseal_actor_backlog 13",
        "gridseal_pending_requests 17",
        "gridseal_archived_bytes 19",
    ];
    assert_metrics(&client, &lines);
}

#[test]
fn the_served_genesis_parses_as_a_genesis_file() {
    let client = Client::new();
    let got = client.get("/api/cluster/genesis").body;
    let folder = tempfile::tempdir().expect("a directory");
    let path = folder.path().join("genesis.json");
    std::fs::write(&path, got.to_string()).expect("writable");
    let genesis = config::identity::read_genesis(&path).expect("a genesis");
    assert_eq!(genesis.cluster(), client.solo.ledger.read().cluster());
}

#[test]
fn the_web_page_and_the_openapi_document_are_served() {
    let client = Client::new();
    let page = client.get("/");
    assert!(
        page.headers["content-type"]
            .to_str()
            .is_ok_and(|kind| kind.starts_with("text/html"))
    );
    assert!(
        page.body
            .as_str()
            .is_some_and(|page| page.contains("/api/openapi.json"))
    );
    let document = client.get("/api/openapi.json").body;
    assert!(document == crate::api::openapi::document());
    assert_eq!(document["openapi"], "3.1.0");
    assert!(document["paths"]["/api/balancing/seal"]["get"].is_object());
}

#[test]
fn an_admin_command_runs_once_and_other_signers_are_refused() {
    let client = Client::new();
    let signed = |task: AdminTask, by: &SigningKey| client.solo.signed_order(task, by);
    let give = |token: &str| {
        let got = client.post("cluster.order", &json!({ "order": token }));
        (got.status.as_u16(), got.body)
    };
    let snapshot = signed(AdminTask::Snapshot {}, &key(2));
    assert_eq!(give(&snapshot), (200, json!({ "snapshot": 7 })));
    let refused = |token: &str| {
        let (status, body) = give(token);
        (status, body["error"]["code"].as_str().map(str::to_owned))
    };
    let says = |status, code: &str| (status, Some(code.to_owned()));
    assert_eq!(refused(&snapshot), says(409, "order_repeated"));
    assert_eq!(
        refused(&signed(AdminTask::Snapshot {}, &key(4))),
        says(403, "unknown_signer")
    );
    assert_eq!(refused("no order"), says(422, "invalid_parameter"));

    let transfer = AdminTask::Transfer { to: 2 };
    client.solo.state.lock().status.leader = Some(2);
    assert_eq!(refused(&signed(transfer, &key(2))), says(409, "not_leader"));
}

#[test]
fn the_public_key_is_served_as_standard_pem() {
    let client = Client::new();
    let answer = client.get("/api/access/publicKey").body;
    let pem = answer["publicKey"].as_str().expect("a text");
    let inner = pem
        .strip_prefix("-----BEGIN PUBLIC KEY-----\n")
        .and_then(|rest| rest.strip_suffix("\n-----END PUBLIC KEY-----\n"))
        .expect("RFC 7468");
    let der = base64::Engine::decode(&base64::engine::general_purpose::STANDARD, inner)
        .expect("RFC 4648, section 4");
    // RFC 8410: an algorithm without parameters, then the key.
    assert_eq!(der.len(), 44);
    assert_eq!(answer["jwk"]["x"], ledger::crypto::jws::base64url(&der[12..]));
}

//! Tests that bad input gets a 4xx that names the field, and changes nothing.

use ledger::state::rules_version::NEWEST;
use phrases::{Says as _, phrase};
use protocol::schema;
use serde_json::{Value, json};

use super::{Client, Got};
use crate::api::error_codes::ERROR_CODES;
use crate::api::http::spec::{Access, Body};
use crate::api::http::{ApiError, InputError};
use crate::api::routes;
use crate::backend::RequestError;

/// A well-formed input for each action, which the ledger may still refuse.
pub(super) fn good(action: &str) -> Value {
    match action {
        "asset.query" => json!({ "q": { "type": "x" } }),
        "contract.add" => {
            json!({
                "assetId": "a", "partnerId": "b", "direction": "to", "energy": 1, "contractId": "c9",
                "valid_from": 7, "valid_until": 7,
            })
        }
        "contract.get" | "contract.confirm" | "contract.suspend" | "contract.activate"
        | "contract.cancel" => {
            json!({ "contractId": "c" })
        }
        "contract.propose" => json!({ "assetId": "a", "partnerId": "b", "direction": "to", "energy": 1 }),
        "access.grant" | "access.revoke" => json!({ "key": "11".repeat(32), "role": "reader", "scope": "a" }),
        "access.setAdmins" => json!({ "admins": ["11".repeat(32)] }),
        "access.replaceKey" => json!({ "old": "11".repeat(32) }),
        "access.setLimits" => json!({ "memory_bytes": 9 }),
        "access.limits" => json!({}),
        "access.setSealPolicy" => json!({ "auto": true, "grace_epochs": 1, "correction_epochs": 9 }),
        "access.withdraw" => json!({ "digest": "11".repeat(32) }),
        "access.list" | "access.pending" => json!({}),
        "contract.replace" => json!({ "contractId": "c", "newId": "c@2", "price": 1, "energy": 1 }),
        "meritorder.set" => json!({ "assetId": "a", "mol": ["c"] }),
        "balancing.addSettlement" => json!({ "meterId": "a", "epoch": 1, "consumption": 1, "label": "x" }),
        "metering.setDirection" => json!({ "meterId": "a", "direction": "drawn" }),
        "metering.updateReading" | "metering.exchange" => json!({ "meterId": "a", "reading": 1 }),
        "metering.lastReading" => json!({ "meterId": "a" }),
        "metering.assets" => json!({}),
        "balancing.setSettlement" => json!({ "meterId": "a", "epoch": 1, "drawn": 1, "label": "x" }),
        "balancing.addRoster" => json!({ "meters": ["a"] }),
        "balancing.sealEpoch" => json!({ "epoch": 1 }),
        "balancing.metered" => json!({ "assets": ["a"], "epochs": [1] }),
        "balancing.sealEpochs" => json!({ "epochs": [1] }),
        "cluster.order" => json!({ "order": "e30.e30.e30" }),
        "cluster.adoptRules" => json!({ "rules": NEWEST }),
        "balancing.decodeSeal" => json!({ "seal": "e30.e30.e30" }),
        "balancing.late"
        | "balancing.assets"
        | "balancing.epochs"
        | "balancing.dueForCaps"
        | "asset.find"
        | "contract.list"
        | "contract.history"
        | "audit.requestApproval"
        | "cluster.status"
        | "cluster.blocks"
        | "cluster.nodes"
        | "cluster.dialOuts"
        | "cluster.certifiedEpochs"
        | "cluster.genesis"
        | "cluster.voters"
        | "access.settings"
        | "access.publicKey" => json!({}),
        "asset.upsert"
        | "asset.get"
        | "meritorder.get"
        | "balancing.latestBalances"
        | "balancing.course"
        | "balancing.statements"
        | "balancing.peers"
        | "balancing.getUpstream" => json!({ "assetId": "a" }),
        "balancing.bill" | "balancing.diagnosis" => json!({ "assetId": "a", "from": 1, "to": 1 }),
        "market.open" => super::market::terms("m"),
        "market.list" => json!({}),
        "market.close" | "market.get" | "market.members" | "market.clearings" => json!({ "marketId": "m" }),
        "market.admit" | "market.suspend" => json!({ "marketId": "m", "assets": ["a"] }),
        "market.book" | "market.clearing" => json!({ "marketId": "m", "epoch": 1 }),
        "market.fills" => json!({ "marketId": "m", "assetId": "a" }),
        "market.orders" => json!({ "marketId": "m", "assetId": "a", "epoch": 1 }),
        "market.setOrders" => {
            json!({ "marketId": "m", "assetId": "a", "epoch": 1, "revision": 1, "orders": [] })
        }
        "community.list" => json!({}),
        "community.record" => {
            json!({ "community": "a", "record": "AAAAAARub3RlAAAAAAAAAAEAAAAAAAAABwAAAAPA_-4" })
        }
        "community.layout" | "community.records" | "community.runs" => json!({ "community": "a/community" }),
        "community.completeness" | "community.run" | "community.proofs" => {
            json!({ "community": "a/community", "month": "2023-10" })
        }
        "community.invoice" => json!({ "community": "a/community", "month": "2023-10", "member": "m" }),
        "cluster.unlinked" => json!({}),
        "audit.log" => json!({ "chunk": 0 }),
        "audit.setRule" => json!({ "assetId": "a", "approvals": 0 }),
        "demometer.populate24h" => json!({ "meterId": "d" }),
        "settlement.retrieve" => json!({ "consumption": 1000, "startTime": 0, "endTime": 1 }),
        _ => json!({ "assetId": "a", "epoch": 1 }),
    }
}

pub(super) fn prepared() -> Client {
    with_contract(Client::new())
}

/// Adds the contract `c` from `a` to `b`.
pub(super) fn with_contract(client: Client) -> Client {
    client.done("asset.upsert", json!({ "assetId": "a" }));
    client.done(
        "contract.add",
        json!({ "assetId": "a", "partnerId": "b", "direction": "to", "energy": 1, "contractId": "c" }),
    );
    client
}

pub(super) fn is_error(got: &Got, status: u16, code: &str, field: Option<&str>) {
    let error = &got.body["error"];
    assert_eq!(
        (got.status.as_u16(), error["code"].as_str()),
        (status, Some(code)),
        "{}",
        got.body
    );
    assert_eq!(error["field"].as_str(), field, "{}", got.body);
    assert!(!got.message().is_empty());
    assert!(got.body["now"].is_u64());
}

#[test]
fn each_action_refuses_each_bad_parameter_and_names_it() {
    let client = prepared();
    let state = client.solo.ledger.read().state();
    let mut tried = 0;
    for route in routes::all().filter(|route| matches!(route.body, Body::Fields | Body::OpenFields)) {
        for param in route.params {
            let schema: Value = serde_json::from_str(param.schema).expect("JSON");
            if param.schema == schema::ANY {
                continue;
            }
            let mut bad = vec![json!([[]]), json!({ "nonsense": 1 })];
            if schema["type"] != "boolean" {
                bad.push(json!(true));
            }
            match schema["type"].as_str() {
                // Ids may be whole numbers.
                Some("string") => bad.extend([json!(7.5), json!("a\u{0}b")]),
                _ if param.schema == schema::DATED => {
                    bad.extend([json!("x"), json!(1.5), json!(-1), json!(""), json!("2026-13-01")]);
                }
                // A day, a time or an epoch.
                None if matches!(route.name, "balancing.bill" | "balancing.diagnosis") => {
                    bad.extend([json!("x"), json!(1.5), json!(-1)])
                }
                Some("integer") => bad.extend([json!("x"), json!(1.5), json!(-1), json!("")]),
                Some("number") => bad.extend([json!("x"), json!("NaN"), json!(1e300), json!("1e999")]),
                Some("array") => bad.extend([json!("x"), json!([7.5])]),
                None if param.name == "priority" => bad.extend([json!("x"), json!("NaN"), json!(1e300)]),
                _ => bad.extend([json!("x"), json!(7)]),
            }
            if schema["maxLength"] == 128 {
                bad.extend([json!(""), json!("x".repeat(129))]);
            }
            for value in bad {
                // These values are valid: `q` accepts any object or string, and a queried `type` any string.
                let any = (param.name == "q" && (value.is_object() || value.is_string()))
                    || (param.name == "type" && value == json!("a\u{0}b") && route.name == "asset.query");
                if any {
                    continue;
                }
                let mut body = good(route.name);
                body[param.name] = value.clone();
                let got = client.post(route.name, &body);
                let error = &got.body["error"];
                assert_eq!(
                    got.status, 422,
                    "{} {}={value}: {}",
                    route.name, param.name, got.body
                );
                let field = error["field"].as_str().unwrap_or_default();
                assert!(
                    field.starts_with(param.name),
                    "{} {}={value}: {}",
                    route.name,
                    param.name,
                    got.body
                );
                assert!(
                    error["expected"]
                        .as_str()
                        .is_some_and(|expected| !expected.is_empty()),
                    "{error}"
                );
                assert!(got.message().contains(param.name), "{error}");
                tried += 1;
            }
            if param.required {
                for missing in [None, Some(Value::Null)] {
                    let mut body = good(route.name);
                    match missing {
                        None => drop(body.as_object_mut().and_then(|body| body.remove(param.name))),
                        Some(null) => body[param.name] = null,
                    }
                    is_error(
                        &client.post(route.name, &body),
                        422,
                        "missing_parameter",
                        Some(param.name),
                    );
                }
            }
        }
    }
    assert!(tried > 300, "{tried}");
    assert_eq!(client.solo.ledger.read().state(), state, "something was done");
}

#[test]
fn unknown_parameters_are_named_except_where_they_are_kept() {
    let client = prepared();
    for route in routes::all().filter(|route| matches!(route.body, Body::Fields | Body::OpenFields)) {
        let mut body = good(route.name);
        body["nonsense"] = json!(1);
        let got = client.post(route.name, &body);
        match route.body {
            Body::OpenFields => assert_eq!(got.status, 200, "{}", got.body),
            _ => {
                is_error(&got, 422, "unknown_parameter", Some("nonsense"));
                let declared: Vec<_> = route.params.iter().map(|param| param.name).collect();
                assert_eq!(got.body["error"]["known"], json!(declared));
            }
        }
    }
    assert_eq!(client.get("/api/asset/get?assetId=a").body["nonsense"], json!(1));
}

#[test]
fn invalid_json_is_refused_with_its_position() {
    let client = prepared();
    for route in routes::all() {
        let path = format!("/api/{}/{}", route.service(), route.action());
        let got = client.raw(
            "POST",
            &path,
            &[("content-type", "application/json")],
            "{\"a\":\n!}",
        );
        is_error(&got, 400, "malformed_json", None);
        assert!(got.message().says(phrase!("line 2 column 1")));
        let deep = format!("{}1{}", "[".repeat(5000), "]".repeat(5000));
        is_error(&client.raw("POST", &path, &[], deep), 400, "malformed_json", None);
        let wrong = if route.body.is_list() { "{}" } else { "[]" };
        let got = client.raw("POST", &path, &[("content-type", "application/json")], wrong);
        is_error(&got, 422, "invalid_parameter", Some("body"));
    }
}

#[test]
fn unsupported_content_types_are_refused() {
    let client = prepared();
    for route in routes::all() {
        let path = format!("/api/{}/{}", route.service(), route.action());
        for kind in ["text/xml", "multipart/form-data; boundary=x", "nonsense"] {
            let got = client.raw("POST", &path, &[("content-type", kind)], "<a/>");
            is_error(&got, 415, "unsupported_media_type", None);
        }
        if route.body != Body::Bytes {
            let got = client.raw(
                "POST",
                &path,
                &[("content-type", "application/octet-stream")],
                "x",
            );
            is_error(&got, 415, "unsupported_media_type", None);
        }
        if !route.body.is_list() {
            let got = client.raw("POST", &path, &[("content-type", "application/x-ndjson")], "{}");
            is_error(&got, 415, "unsupported_media_type", None);
        }
    }
}

#[test]
fn an_unknown_action_gets_a_suggestion() {
    let client = Client::new();
    for (path, hint) in [
        ("/api/balancing/addsettlement", json!("balancing.addSettlement")),
        ("/api/asset/gett", json!("asset.get")),
        ("/api/what/ever", Value::Null),
        ("/api/asset/get/more", json!("asset.get")),
        ("/api/", Value::Null),
        ("/api", Value::Null),
        ("/somewhere", Value::Null),
        ("/api/%ff/%00", Value::Null),
    ] {
        let got = client.get(path);
        is_error(&got, 404, "unknown_action", None);
        assert_eq!(got.body["error"]["hint"], hint, "{path}");
    }
}

#[test]
fn sizes_are_bounded() {
    let client = prepared();
    let large = format!("[{}]", " ".repeat(70_000));
    let got = client.raw("POST", "/api/balancing/addSettlements", &[], large);
    is_error(&got, 413, "body_too_large", None);
    assert_eq!(got.body["error"]["limit"], json!(64 << 10));
    // The size limit also applies to a chunked body without a Content-Length.
    let chunks = futures::stream::iter((0..100).map(|_| Ok::<_, std::io::Error>(vec![b' '; 1000])));
    let got = client.raw(
        "POST",
        "/api/asset/get",
        &[],
        axum::body::Body::from_stream(chunks),
    );
    is_error(&got, 413, "body_too_large", None);
    let item = json!({ "meterId": "m", "epoch": 1, "consumption": 1, "label": "x" });
    let got = client.post("balancing.addSettlements", &Value::from(vec![item; 101]));
    is_error(&got, 413, "batch_too_large", None);
    assert_eq!(got.body["error"]["limit"], json!(100));
}

#[test]
fn an_endless_body_times_out() {
    let client = prepared();
    let stream = futures::stream::pending::<Result<Vec<u8>, std::io::Error>>();
    let got = client.raw(
        "POST",
        "/api/asset/get",
        &[],
        axum::body::Body::from_stream(stream),
    );
    is_error(&got, 408, "body_lost", None);
}

#[test]
fn batches_are_taken_whole_or_not_at_all() {
    let client = Client::new();
    let item =
        |consumption: Value| json!({ "meterId": "m", "epoch": 1, "consumption": consumption, "label": "x" });
    for (body, status, code, field) in [
        (json!([]), 422, "missing_parameter", Some("body")),
        (json!([item(json!(1)), 7]), 422, "invalid_parameter", Some("[1]")),
        (
            json!([item(json!(1)), item(json!("x"))]),
            422,
            "invalid_parameter",
            Some("[1].consumption"),
        ),
        (
            json!([item(json!(1)), { "meterId": "m" }]),
            422,
            "missing_parameter",
            Some("[1].epoch"),
        ),
        (
            json!([{ "meterId": "m", "epoch": 1, "consumption": 1, "label": "x", "y": 1 }]),
            422,
            "unknown_parameter",
            Some("[0].y"),
        ),
        (
            json!([item(json!(1)), item(json!((1i64 << 40) + 1))]),
            409,
            "out_of_range",
            Some("[1].consumption"),
        ),
        (
            json!([item(json!(1)), { "meterId": "eaf_generic_balancegroup", "epoch": 1, "consumption": 1, "label": "x" }]),
            409,
            "root_is_no_meter",
            Some("[1].meterId"),
        ),
    ] {
        is_error(
            &client.post("balancing.addSettlements", &body),
            status,
            code,
            field,
        );
    }
    assert_eq!(client.solo.ledger.read().epochs().count(), 0);
    let lines = "\n{\"meterId\":\"m\",\"epoch\":1,\"consumption\":1,\"label\":\"x\"}\r\n\n{\"meterId\":\"m\",\"epoch\":\"1\",\"consumption\":\"-2.5\",\"label\":\"x\"}";
    let ndjson = [("content-type", "application/x-ndjson")];
    let got = client.raw("POST", "/api/balancing/addSettlements", &ndjson, lines);
    assert_eq!((got.status.as_u16(), &got.body["accepted"]), (200, &json!(2)));
    let got = client.raw(
        "POST",
        "/api/balancing/addSettlements",
        &ndjson,
        format!("{lines}\n{{\"meterId\""),
    );
    is_error(&got, 400, "malformed_json", None);
    assert!(got.message().says(phrase!("line 5")), "{}", got.body);
    let got = client.raw("POST", "/api/balancing/addSettlements?meterId=x", &ndjson, lines);
    is_error(&got, 422, "unknown_parameter", Some("meterId"));
}

#[test]
fn queries_and_forms_are_parameters_and_the_body_wins() {
    let client = Client::new();
    let got = client.get("/api/asset/upsert?assetId=q1&type=balance&balancerule[to]=g&place=here");
    assert_eq!(got.status, 200, "{}", got.body);
    let form = [("content-type", "application/x-www-form-urlencoded")];
    let got = client.raw(
        "POST",
        "/api/asset/upsert?assetId=nobody",
        &form,
        "assetId=q2&balancerule[from]=g",
    );
    assert_eq!(got.status, 200, "{}", got.body);
    let asset = client.get("/api/asset/get?assetId=q1").body;
    assert_eq!(
        asset,
        json!({ "assetId": "q1", "type": "balance", "balancerule": { "to": "g" }, "place": "here" })
    );
    assert_eq!(client.get("/api/asset/get?assetId=nobody").status, 404);
    let found = client
        .get("/api/asset/query?q[$or][0][balancerule.to]=g&q[$or][1][balancerule.from]=g")
        .body;
    assert_eq!(found.as_array().map(Vec::len), Some(2));
    for (query, field) in [
        ("assetId=%zz", "assetId"),
        ("assetId=a&assetId=b", "assetId"),
        ("a[=1", "a["),
    ] {
        is_error(
            &client.get(&format!("/api/asset/get?{query}")),
            400,
            "malformed_query",
            Some(field),
        );
    }
    let got = client.get("/api/balancing/addSettlement?meterId=m&epoch=13.37&consumption=1&label=x");
    is_error(&got, 422, "invalid_parameter", Some("epoch"));
    let got = client.get("/api/balancing/addSettlement?meterId=m&epoch=1&consumption=2.5&label=x&co2eq=-1");
    assert_eq!(got.body["statement"]["energy"], json!(3));
}

#[test]
fn the_documented_error_codes_equal_the_returned_ones() {
    let refused = |refusal: ledger::Refusal| ApiError::from(refusal);
    let name = || "x".to_owned();
    let expected = name();
    let faults = [
        InputError::Json(crate::api::http::json::Malformed(name())).into(),
        InputError::Query(crate::api::http::query::Malformed {
            name: name(),
            message: "x",
        })
        .into(),
        ApiError::NoSuchAction {
            name: name(),
            hint: None,
        },
        ApiError::Method {
            action: name(),
            allowed: &[],
            method: name(),
        },
        ApiError::ForeignPage,
        ApiError::Prefetch,
        ApiError::Gzip(name()),
        ApiError::ContentCoding(name()),
        ApiError::BodyLost,
        ApiError::BodyTooLarge { limit: 1 },
        InputError::BatchTooLarge { count: 2, limit: 1 }.into(),
        InputError::MediaType {
            got: name(),
            expected: "y",
        }
        .into(),
        ApiError::missing(name(), expected.clone()),
        ApiError::invalid(name(), name(), expected.clone()),
        InputError::OutOfRange {
            field: name(),
            got: name(),
            expected,
        }
        .into(),
        InputError::Unknown {
            field: name(),
            known: vec![],
        }
        .into(),
        ApiError::Alarm { reason: name() },
        RequestError::UnsignedRefused.into(),
        RequestError::TooLarge.into(),
        RequestError::TooManyArchived { needed: 2, most: 1 }.into(),
        RequestError::ArchiveBusy {
            retry_after: std::time::Duration::ZERO,
        }
        .into(),
        RequestError::Busy {
            retry_after: std::time::Duration::ZERO,
        }
        .into(),
        RequestError::NoLeader.into(),
        RequestError::MemberTooOld { nodes: vec![2] }.into(),
        RequestError::MemberVersionUnknown { nodes: vec![2] }.into(),
        RequestError::Stopping.into(),
        RequestError::Unknown.into(),
        refused(ledger::Refusal::NonceReused {}),
        refused(ledger::Refusal::BadSignature {}),
        refused(ledger::Refusal::UnknownSigner {}),
        refused(ledger::Refusal::NotAdmin {}),
        refused(ledger::Refusal::OutOfRange { figure: name() }),
    ];
    for fault in faults {
        let (status, code) = fault.status();
        let known = ERROR_CODES
            .iter()
            .any(|(known, name, _)| (*known, *name) == (status.as_u16(), code));
        assert!(known, "{status} {code} is not in the table");
        assert!(status.is_client_error() || [503, 504].contains(&status.as_u16()));
        assert!(!fault.to_string().is_empty());
    }
    assert!(
        routes::all()
            .filter(|route| route.access == Access::Write)
            .count()
            > 15
    );
}

//! Batches of settlements, assets and contracts. Refusals name the row, field and value and what was
//! expected, in every encoding.

use ledger::base::canonical::Canonical;
use ledger::model::roster::{Row, roster_id};
use ledger::{Action, AssetId, AssetUpsert, Epoch, GramsCo2, RosterBatch, Settlement, Wh};
use phrases::{Says as _, phrase};
use serde_json::{Value, json};

use super::errors::is_error;
use super::retries::keyed;
use super::{Client, Got, key};

const SECONDS: u64 = 1_766_563_200;
const BOUND: &str = "a number from -1099511627776 to 1099511627776";

fn settlement(meter: &str, epoch: u64, consumption: i64, co2eq: i64) -> Settlement {
    Settlement {
        meter: AssetId::try_from(meter).expect("an id"),
        epoch: Epoch::new(epoch).expect("an epoch"),
        consumption: Wh::new(consumption).expect("a figure"),
        label: "x".parse().expect("a label"),
        co2eq: GramsCo2::new(co2eq).expect("a figure"),
        autoseal: None,
    }
}

fn as_json(settlement: &Settlement) -> Value {
    json!({
        "meterId": settlement.meter, "epoch": settlement.epoch, "consumption": settlement.consumption,
        "label": settlement.label, "co2eq": settlement.co2eq,
    })
}

/// Sends the same batch in every HTTP encoding that identifies meters by name.
fn sent(client: &Client, settlements: &[Settlement], nonce: u8) -> [Got; 3] {
    let rows: Vec<Value> = settlements.iter().map(as_json).collect();
    let lines: Vec<String> = rows.iter().map(Value::to_string).collect();
    let path = "/api/balancing/addSettlements";
    let ndjson = [("content-type", "application/x-ndjson")];
    let action = Action::Settle {
        settlements: settlements.to_vec(),
    };
    let envelope = client.solo.envelope(&key(3), [nonce; 16], action).to_bytes();
    let bytes = [("content-type", "application/octet-stream")];
    [
        client.post("balancing.addSettlements", &json!(rows)),
        client.raw("POST", path, &ndjson, lines.join("\n")),
        client.raw("POST", "/api/envelope/submit", &bytes, envelope),
    ]
}

fn said(got: &Got) -> (&str, &str) {
    let error = &got.body["error"];
    let text = |name: &str| error[name].as_str().unwrap_or_default();
    (text("got"), text("expected"))
}

#[test]
fn a_refused_batch_says_which_row_and_why() {
    let client = Client::new();
    let good = settlement("a", 1, 1, 0);
    let far = (1 << 40) + 1;
    let cases = [
        (
            settlement("a", 1, far, 0),
            409,
            "out_of_range",
            "[1].consumption",
            "1099511627777",
            BOUND,
        ),
        (
            settlement("a", 1, 1, -far),
            409,
            "out_of_range",
            "[1].co2eq",
            "-1099511627777",
            BOUND,
        ),
        (
            settlement("eaf_generic_balancegroup", 1, 1, 0),
            409,
            "root_is_no_meter",
            "[1].meterId",
            "\"eaf_generic_balancegroup\"",
            phrase!("a meter"),
        ),
        (
            settlement("a", SECONDS, 1, 0),
            422,
            "out_of_range",
            "[1].epoch",
            "1766563200",
            phrase!("epoch 1962848"),
        ),
    ];
    for (nonce, (bad, status, code, field, value, right)) in (0..).zip(cases) {
        for got in sent(&client, &[good.clone(), bad], nonce) {
            is_error(&got, status, code, Some(field));
            let (got, expected) = said(&got);
            assert!(got == value && expected.says(right), "{got}: {expected}");
        }
    }
    let json = [("content-type", "application/json")];
    let body = r#"[{"meterId":"a","epoch":1,"consumption":1e300,"label":"x"}]"#;
    let got = client.raw("POST", "/api/balancing/addSettlements", &json, body);
    is_error(&got, 422, "out_of_range", Some("[0].consumption"));
    let (got, expected) = said(&got);
    assert!(got == "1e300" && expected.starts_with(BOUND), "{got}: {expected}");
    assert!(
        client.solo.ledger.read().epochs().next().is_none(),
        "nothing was booked"
    );
}

#[test]
fn a_refused_packed_batch_says_which_row_and_why() {
    let client = Client::new();
    let meters: Vec<AssetId> = ["a", "b"].map(|id| id.parse().expect("an id")).to_vec();
    client.done("balancing.addRoster", json!({ "meters": meters }));
    let good = Row {
        place: 0,
        consumption: 1,
        co2eq: 0,
    };
    let far = (1 << 40) + 1;
    for (epoch, bad, field, value, right) in [
        (1, Row { place: 2, ..good }, "[1].place", "2", phrase!("2 meters")),
        (
            1,
            Row {
                consumption: far,
                ..good
            },
            "[1].consumption",
            "1099511627777",
            BOUND,
        ),
        (1, Row { co2eq: far, ..good }, "[1].co2eq", "1099511627777", BOUND),
        (SECONDS, good, "epoch", "1766563200", phrase!("epoch 1962848")),
    ] {
        let batch = RosterBatch {
            roster: roster_id(&meters),
            epoch: Epoch::new(epoch).expect("an epoch"),
            label: "x".parse().expect("a label"),
            rows: [good, bad].into_iter().collect(),
        };
        let packed = [("content-type", "application/vnd.gridseal.batch")];
        let got = client.raw("POST", "/api/balancing/addSettlements", &packed, batch.to_bytes());
        let status = if field == "epoch" { 422 } else { 409 };
        is_error(&got, status, "out_of_range", Some(field));
        let (got, expected) = said(&got);
        assert!(got == value && expected.says(right), "{got}: {expected}");
    }
    assert!(
        client.solo.ledger.read().epochs().next().is_none(),
        "nothing was booked"
    );
}

#[test]
fn the_refusal_of_a_single_settlement_names_its_field() {
    let client = Client::new();
    let post = |settlement: &Settlement| client.post("balancing.addSettlement", &as_json(settlement));
    let got = post(&settlement("a", 1, (1 << 40) + 1, 0));
    is_error(&got, 409, "out_of_range", Some("consumption"));
    let got = post(&settlement("a", SECONDS, 1, 0));
    is_error(&got, 422, "out_of_range", Some("epoch"));
    // An implausible epoch that is already in the ledger can still be read, sealed and corrected.
    let action = Action::Settle {
        settlements: vec![settlement("a", SECONDS, 1, 0)],
    };
    client
        .solo
        .order(client.solo.envelope(&key(3), [1; 16], action))
        .expect("applied");
    let at = json!({ "assetId": "a", "epoch": SECONDS });
    assert_eq!(client.done("balancing.seal", at.clone())["epoch"], json!(SECONDS));
    assert_eq!(client.done("balancing.journal", at)["watermark"], json!(1));
    client.done(
        "balancing.latestBalances",
        json!({ "assetId": "a", "before": SECONDS }),
    );
}

/// A contract of `a` with `b`, with these fields added or replaced.
fn contract(fields: Value) -> Value {
    let mut contract = json!({ "assetId": "a", "partnerId": "b", "direction": "to", "energy": 5 });
    for (name, value) in fields.as_object().expect("an object") {
        contract[name] = value.clone();
    }
    contract
}

#[test]
fn assets_come_as_lines_with_metadata_dates_and_normalized_ids() {
    let client = Client::new();
    let lines = concat!(
        r#"{"assetId": "pv ", "type": "meter", "balancerule": {"to": " old"}, "kwp": 9.5}"#,
        "\n",
        r#"{"assetId": "pv", "balancerule": {"to": "new"}, "valid_from": 7, "roof": "south"}"#,
    );
    let ndjson = [("content-type", "application/x-ndjson")];
    let got = client.raw("POST", "/api/asset/upsertMany", &ndjson, lines);
    assert_eq!(got.body["accepted"], 2, "{}", got.body);
    for (epoch, upstream) in [(6, "old"), (7, "new")] {
        let pv = client.done("asset.get", json!({ "assetId": "pv", "epoch": epoch }));
        let fields = json!([pv["balancerule"]["to"], pv["type"], pv["kwp"], pv["roof"]]);
        assert_eq!(fields, json!([upstream, "meter", 9.5, "south"]));
    }
}

#[test]
fn a_retried_contract_batch_is_applied_once_with_the_same_generated_ids() {
    let client = Client::new();
    let body = json!([
        contract(json!({})),
        contract(json!({ "contractId": "k" })),
        contract(json!({ "energy": 6 }))
    ]);
    let [first, again] = [(); 2].map(|()| keyed(&client, "contract.addMany", "key", &body).body);
    assert_eq!(first, again);
    assert_eq!(
        (&first["accepted"], &first["contractIds"][1]),
        (&json!(3), &json!("k"))
    );
    for (position, energy) in [5, 5, 6].into_iter().enumerate() {
        let id = json!({ "contractId": first["contractIds"][position] });
        assert_eq!(client.done("contract.get", id)["energy"], energy);
    }
    assert_eq!(
        client.done("contract.list", json!({})).as_array().map(Vec::len),
        Some(3)
    );
}

#[test]
fn a_refused_batch_of_assets_or_contracts_names_the_item_and_changes_nothing() {
    let client = Client::new();
    let refused = |action: &str, items: Value, status, code: &str, field: &str| {
        let got = client.post(action, &items);
        is_error(&got, status, code, Some(field));
        let item = field.split('.').next().unwrap_or_default();
        assert!(got.message().contains(item), "{}", got.body);
    };
    let first = json!({ "assetId": "a", "balancerule": { "to": "b" }, "x": "x".repeat(3_000) });
    for (second, status, code, field) in [
        (
            json!({ "assetId": "b", "balancerule": { "from": "a" } }),
            409,
            "rule_cycle",
            "[1].balancerule",
        ),
        (
            json!({ "assetId": "a", "y": "y".repeat(3_000) }),
            409,
            "metadata_too_large",
            "[1]",
        ),
        (
            json!({ "assetId": "c", "balancerul": {} }),
            422,
            "unknown_parameter",
            "[1].balancerul",
        ),
        (
            json!({ "type": "meter" }),
            422,
            "missing_parameter",
            "[1].assetId",
        ),
    ] {
        refused("asset.upsertMany", json!([first, second]), status, code, field);
    }
    let first = contract(json!({ "contractId": "k" }));
    for (second, status, code, field) in [
        (
            json!({ "contractId": "k " }),
            409,
            "contract_exists",
            "[1].contractId",
        ),
        (json!({ "partnerId": "a" }), 409, "same_party", "[1].partnerId"),
        (json!({ "energy": -1 }), 422, "out_of_range", "[1].energy"),
        (json!({ "colour": 1 }), 422, "unknown_parameter", "[1].colour"),
    ] {
        refused(
            "contract.addMany",
            json!([first, contract(second)]),
            status,
            code,
            field,
        );
    }
    for (action, item) in [
        ("asset.upsertMany", json!({ "assetId": "a" })),
        ("contract.addMany", first),
    ] {
        refused(action, json!([]), 422, "missing_parameter", "body");
        is_error(
            &client.post(action, &json!(vec![item; 101])),
            413,
            "batch_too_large",
            None,
        );
    }
    assert_eq!(client.solo.ledger.read().bounds(), ledger::Ledger::new().bounds());
}

#[test]
fn under_rules_1_a_batch_is_refused_for_the_item_that_needs_newer_ones() {
    let client = Client::under(1);
    let assets = json!([{ "assetId": "a" }, { "assetId": "c", "valid_from": 3 }]);
    let contracts = json!([
        contract(json!({ "contractId": "k" })),
        contract(json!({ "delivery": "shared" }))
    ]);
    for (action, items, field) in [
        ("asset.upsertMany", assets, "[1].valid_from"),
        ("contract.addMany", contracts, "[1].delivery"),
    ] {
        let got = client.post(action, &items);
        is_error(&got, 409, "rules_too_old", Some(field));
        assert!(got.message().contains("[1]"), "{}", got.body);
    }
    assert_eq!(client.solo.ledger.read().bounds(), ledger::Ledger::new().bounds());
}

#[test]
fn a_signed_batch_is_refused_for_an_unnormalized_id() {
    let client = Client::new();
    let submit = |ids: [&str; 2], nonce| {
        let item = |id: &str| AssetUpsert {
            asset: id.parse().expect("an id"),
            kind: None,
            rule: None,
            metadata: Default::default(),
            valid_from: None,
        };
        let assets = ids.map(item).into();
        let envelope = client
            .solo
            .envelope(&key(3), [nonce; 16], Action::UpsertAssets { assets });
        let bytes = [("content-type", "application/octet-stream")];
        client.raw("POST", "/api/envelope/submit", &bytes, envelope.to_bytes())
    };
    is_error(
        &submit(["a", "b "], 1),
        422,
        "invalid_parameter",
        Some("[1].assetId"),
    );
    assert_eq!(submit(["a", "b"], 2).body["accepted"], 2);
}

/// A body with a byte order mark always takes the general parser, and any other the fast one where it can.
#[test]
fn both_parsers_agree_on_random_batches() {
    const ODD: &[&str] = &[
        "null",
        "0",
        "-0",
        "-7",
        "1.5",
        "1e2",
        "1099511627776",
        "1099511627777",
        "-1099511627777",
        "-9223372036854775808",
        "99999999999",
        "18446744073709551616",
        "true",
        "[]",
        "{}",
        r#""""#,
        r#""5""#,
        r#"" a""#,
        r#"".a""#,
        r#""a[""#,
        r#""\u0061""#,
        "\"a\u{308}\"",
        "\"ä\"",
        r#""undefined""#,
        r#""eaf_generic_balancegroup""#,
    ];
    const NAMES: [&str; 8] = [
        "meterId",
        "epoch",
        "label",
        "co2eq",
        "drawn",
        "consumption",
        "autoseal",
        "other",
    ];
    let (array, lines, general) = (Client::new(), Client::new(), Client::new());
    let mut state = ledger::Digest([1; 32]);
    let mut below = |bound: usize| {
        state = ledger::crypto::digest::digest("test", &state.0);
        usize::from(state.0[0]) % bound
    };
    let mut accepted = 0;
    for round in 0..1_000 {
        let (path, energy) = [("setSettlements", "drawn"), ("addSettlements", "consumption")][round % 2];
        let mut fields = vec![
            ("meterId", r#""m""#),
            ("epoch", "3"),
            ("label", r#""x""#),
            (energy, ["4", "-9"][below(2)]),
        ];
        let (name, value) = (NAMES[below(NAMES.len())], ODD[below(ODD.len())]);
        match below(8) {
            0 => {}
            1 => drop(fields.remove(below(4))),
            2 => fields.push((name, value)),
            _ => {
                fields.retain(|(other, _)| *other != name);
                fields.push((name, value));
            }
        }
        let fields: Vec<String> = fields
            .iter()
            .map(|(name, value)| format!("{name:?}:{value}"))
            .collect();
        let row = match round {
            0 => r#"["m",3,"x",4]"#.to_owned(),
            _ => format!("{{{}}}", fields.join(",")),
        };
        let send = |client: &Client, media: &str, body: String| {
            let got = client.raw(
                "POST",
                &format!("/api/balancing/{path}"),
                &[("content-type", media)],
                body,
            );
            let ledger = client.solo.ledger.read();
            let booked: Vec<_> = ledger
                .epochs()
                .flat_map(|epoch| ledger.statements(epoch))
                .collect();
            (got.status, got.body["error"]["code"].clone(), booked)
        };
        let fast = send(&array, "application/json", format!("[{row}]"));
        accepted += usize::from(fast.0.is_success());
        assert_eq!(fast, send(&lines, "application/x-ndjson", row.clone()), "{row}");
        assert_eq!(
            fast,
            send(&general, "application/x-ndjson", format!("\u{feff}{row}")),
            "{row}"
        );
    }
    assert!(accepted > 150, "{accepted}");
}

#[test]
fn ndjson_needs_exactly_one_settlement_on_each_line_that_is_not_blank() {
    let (client, row) = (
        Client::new(),
        r#"{"meterId":"m","epoch":3,"label":"x","consumption":4}"#,
    );
    for (body, accepted) in [
        (format!("\n{row}\r\n \n{row}"), Some(2)),
        (format!("{row}{row}"), None),
        (format!("{row}\n{{"), None),
        (row.replace(',', ",\n"), None),
        ("\n".to_owned(), None),
    ] {
        let ndjson = [("content-type", "application/x-ndjson")];
        let got = client.raw("POST", "/api/balancing/addSettlements", &ndjson, body.clone());
        assert_eq!(got.status.is_success(), accepted.is_some(), "{body}");
        assert_eq!(got.body["accepted"].as_u64(), accepted, "{body}");
    }
}

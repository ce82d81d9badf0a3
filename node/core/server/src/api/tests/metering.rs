//! Register readings, as EAF's clients send and show them.

use serde_json::{Value, json};

use super::errors::is_error;
use super::{BEGUN, Client};

const DAY: u64 = 86_400_000;

fn read(client: &Client, reading: u64, time: Value) -> Value {
    client.done(
        "metering.updateReading",
        json!({ "meterId": "flat", "reading": reading, "time": time }),
    )
}

fn booked(client: &Client) -> i128 {
    let ledger = client.solo.ledger.read();
    let statements = ledger
        .epochs()
        .flat_map(|epoch| ledger.statements(epoch).collect::<Vec<_>>());
    statements.map(|statement| statement.energy.wide()).sum()
}

#[test]
fn a_new_meter_books_energy_from_its_second_reading() {
    let client = Client::new();
    let none = client.get("/api/metering/lastReading?meterId=flat");
    assert_eq!((none.status.as_u16(), none.body), (200, Value::Null));
    let first = read(&client, 5_000, json!(BEGUN - 30 * DAY));
    assert_eq!([&first["consumption"], &first["virtual_0"]], [0, 0]);
    // Values of forms arrive as strings.
    let second = read(&client, 250_000, json!((BEGUN - DAY).to_string()));
    assert_eq!(
        [&second["consumption"], &second["virtual_0"], &second["reading"]],
        [245_000, 245_000, 250_000]
    );
    assert_eq!(second["processed"], true);
    assert_eq!(booked(&client), 245_000);

    let again = read(&client, 250_000, json!(BEGUN - DAY));
    assert_eq!(
        (&again["processed"], &again["consumption"]),
        (&json!(false), &json!(0))
    );
    let last = client.get("/api/metering/lastReading?meterId=flat").body;
    assert_eq!(
        last["virtual_1"]
            .as_i64()
            .zip(last["virtual_2"].as_i64())
            .map(|(day, night)| day + night),
        Some(245_000)
    );
    let found = |query: &str| {
        client
            .get(&format!("/api/metering/assets{query}"))
            .body
            .as_array()
            .map(Vec::len)
    };
    assert_eq!(
        [found(""), found("?q=flat"), found("?q=%5Ef"), found("?q=x")],
        [Some(1), Some(1), Some(1), Some(0)]
    );
}

#[test]
fn years_between_two_readings_are_taken_in_stages() {
    let client = Client::new();
    read(&client, 0, json!("2022-01-01"));
    let applied = client.solo.ledger.read().applied();
    let second = read(&client, 3_000_001, json!("2023-11-01T00:00+01:00"));
    assert_eq!(
        (&second["consumption"], &second["virtual_0"]),
        (&json!(3_000_001), &json!(3_000_001))
    );
    assert_eq!(booked(&client), 3_000_001);
    let stages = client
        .solo
        .ledger
        .read()
        .applied()
        .zip(applied)
        .map(|(now, then)| now - then);
    assert_eq!(stages, Some(7), "64,000 epochs, 10,000 at a time");
    assert_eq!(
        client.get("/api/metering/lastReading?meterId=flat").body["processed"],
        true
    );
}

#[test]
fn a_reading_years_ahead_is_refused_before_anything_is_booked() {
    let client = Client::new();
    let early = json!({ "meterId": "flat", "reading": 0, "time": "1999-12-31" });
    let got = client.post("metering.updateReading", &early);
    assert_eq!(got.status.as_u16(), 422, "{}", got.body);
    read(&client, 0, json!("2010-01-01"));
    let ahead = json!({ "meterId": "flat", "reading": 5_000, "time": "2150-01-01" });
    is_error(
        &client.post("metering.updateReading", &ahead),
        409,
        "out_of_range",
        Some("time"),
    );
    assert_eq!(booked(&client), 0);
}

#[test]
fn an_implausible_reading_is_refused_with_the_expected_form() {
    let client = Client::new();
    let far = json!({ "meterId": "flat", "reading": 5, "time": BEGUN + 3 * DAY });
    is_error(
        &client.post("metering.updateReading", &far),
        409,
        "out_of_range",
        Some("time"),
    );
    let seconds = json!({ "meterId": "flat", "reading": 5, "time": BEGUN / 1000 });
    let got = client.post("metering.updateReading", &seconds);
    is_error(&got, 422, "out_of_range", Some("time"));
    assert!(got.message().contains(&BEGUN.to_string()));
    let root = json!({ "meterId": "eaf_generic_balancegroup", "reading": 5 });
    is_error(
        &client.post("metering.updateReading", &root),
        409,
        "root_is_no_meter",
        Some("meterId"),
    );
    assert_eq!(client.get("/api/metering/assets").body, json!([]));
}

#[test]
fn an_ignored_reading_says_why() {
    let client = Client::new();
    assert_eq!(read(&client, 50, json!(BEGUN)).get("reason"), None);
    for (value, time, reason) in [
        (50, BEGUN, "repeated"),
        (60, BEGUN, "not_newer"),
        (40, BEGUN - 1, "not_newer"),
        (40, BEGUN + 1, "lower"),
    ] {
        assert_eq!(read(&client, value, json!(time))["reason"], reason);
    }
}

#[test]
fn no_stage_is_booked_if_a_later_one_meets_marked_totals() {
    let client = Client::new();
    read(&client, 0, json!("2022-01-01"));
    let epoch = (BEGUN - DAY) / super::EPOCH_MS;
    let totals =
        |flow| json!([{ "meterId": "flat", "epoch": epoch, "drawn": 7, "label": "file", "flow": flow }]);
    for (flow, field) in [("fed_in", "[0].drawn"), ("in", "[0].flow")] {
        let got = client.post("balancing.setSettlements", &totals(flow));
        is_error(&got, 422, "invalid_parameter", Some(field));
    }
    client.done("balancing.setSettlements", totals("drawn"));
    let got = client.post(
        "metering.updateReading",
        &json!({ "meterId": "flat", "reading": 900 }),
    );
    is_error(&got, 409, "covered_by_totals", None);
    assert_eq!(booked(&client), 7);
}

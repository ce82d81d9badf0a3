//! `GET /api/events`, as a client reads it.

use ledger::base::canonical::Canonical;
use serde_json::{Value, json};

use super::Client;
use super::tutorial::taught;
use crate::runtime::events::NodeEvent;

/// The event names and data, and the last position, that a subscriber gets when resuming from entry `after`.
/// Stops the node.
fn heard(client: &Client, query: &str, after: u64) -> (Vec<(String, Value)>, u64) {
    client.solo.events.end();
    let after = after.to_string();
    let got = client.raw(
        "GET",
        &format!("/api/events?{query}"),
        &[("last-event-id", &after)],
        "",
    );
    assert_eq!(
        (got.status.as_u16(), &got.headers["content-type"]),
        (200, &"text/event-stream".parse().expect("a value")),
        "{}",
        got.body
    );
    let (mut events, mut last) = (Vec::new(), 0);
    for event in got.body.as_str().expect("text").split_terminator("\n\n") {
        let (mut name, mut data) = (None, None);
        for line in event.lines() {
            match line.split_once(": ").expect("a field") {
                ("event", text) => name = Some(text.to_owned()),
                ("data", text) => data = Some(serde_json::from_str(text).expect("JSON")),
                ("id", text) => last = text.parse().expect("an index"),
                other => panic!("{other:?}"),
            }
        }
        events.extend(name.zip(data));
    }
    (events, last)
}

fn names(events: &[(String, Value)]) -> Vec<&str> {
    events.iter().map(|(name, _)| name.as_str()).collect()
}

#[test]
fn a_subscriber_gets_statements_seals_and_certificates_in_order() {
    let client = Client::new();
    let begun = client.solo.ledger.read().applied().expect("the genesis");
    client.done(
        "balancing.addSettlement",
        json!({ "meterId": "m", "epoch": 7, "consumption": 500, "label": "virtual_1" }),
    );
    client.done("balancing.seal", json!({ "assetId": "m", "epoch": 7 }));
    let (events, last) = heard(&client, "", begun);
    assert_eq!(names(&events), ["leader", "statement", "seal", "certificate"]);
    assert_eq!(last, client.solo.ledger.read().applied().expect("entries"));
    let [leader, statement, seal, certificate] = [0, 1, 2, 3].map(|place| &events[place].1);
    assert_eq!(leader["leader"], 1);
    let journal = client.get("/api/balancing/journal?assetId=m&epoch=7").body;
    assert_eq!(statement, &journal["statements"][0], "as everywhere else");
    assert_eq!(
        (&seal["assetId"], &seal["epoch"], &seal["version"]),
        (&json!("m"), &json!(7), &json!(0))
    );
    assert_eq!(certificate["block"], seal["block"]);
}

#[test]
fn a_resumed_subscription_gets_the_missed_events_or_a_notice_of_the_gap() {
    let (client, _) = taught();
    let (all, last) = heard(&client, "", 0);
    let (some, _) = heard(&client, "", last - 2);
    assert!(some.len() < all.len() && all.ends_with(&some[1..]), "{some:?}");
    assert_eq!(names(&heard(&client, "", last).0), ["leader"]);
    client.solo.events.skip_to(last + 1, ledger::Digest::ZERO);
    assert_eq!(names(&heard(&client, "", last).0), ["leader", "gap"]);
    assert_eq!(
        names(&heard(&client, "kinds=alarm", last).0),
        ["gap"],
        "everybody is told"
    );
}

/// The blocks of the stream since entry `after`, as an `EventSource` requests it.
fn blocks(client: &Client, query: &str, after: u64) -> Vec<String> {
    client.solo.events.end();
    let after = after.to_string();
    let headers = [("last-event-id", after.as_str()), ("accept", "text/event-stream")];
    let got = client.raw("GET", &format!("/api/events?{query}"), &headers, "");
    let text = got.body.as_str().expect("text");
    text.split_terminator("\n\n").map(str::to_owned).collect()
}

#[test]
fn the_last_event_of_an_entry_carries_the_event_id() {
    // A statement names its meter twice, so about 55 of these fill a piece: some entries end exactly there.
    let meter = "🔌".repeat(128);
    for count in [1, 2].into_iter().chain(50..62) {
        let client = Client::new();
        let begun = client.solo.ledger.read().applied().expect("the genesis");
        let row = json!({ "meterId": meter, "epoch": 7, "consumption": 5, "label": "virtual_1" });
        let index = client.done("balancing.addSettlements", json!(vec![row; count]))["index"].clone();
        let blocks = blocks(&client, "kinds=statement", begun);
        let (start, statements) = blocks.split_first().expect("events");
        assert_eq!(
            *start,
            format!("event: position\ndata: {{\"applied\":{begun}}}\nid: {begun}")
        );
        assert_eq!(statements.len(), count);
        let (last, others) = statements.split_last().expect("statements");
        assert!(others.iter().all(|block| !block.contains("\nid: ")));
        assert!(
            last.starts_with("event: statement\ndata: ") && last.ends_with(&format!("}}\nid: {index}")),
            "{last}"
        );
    }
}

#[test]
fn a_subscription_delivers_only_events_that_match_its_filter() {
    let (client, _) = taught();
    client.done("balancing.addRoster", json!({ "meters": ["r1", "r2"] }));
    let packed = [("content-type", "application/vnd.gridseal.batch")];
    let rows = super::packed::batch(&["r1", "r2"], &[(0, 500), (1, -20)]).to_bytes();
    assert_eq!(
        client
            .raw("POST", "/api/balancing/addSettlements", &packed, rows)
            .status,
        200
    );
    let (events, _) = heard(&client, "assetId=r2&epoch=9&kinds=statement,seal", 0);
    assert_eq!(names(&events), ["statement"]);
    assert_eq!(
        (&events[0].1["energy"], &events[0].1["from"]),
        (&json!(20), &json!("r2"))
    );
    let (events, _) = heard(&client, "assetId=seller1&kinds=seal", 0);
    assert!(!events.is_empty() && events.iter().all(|(_, seal)| seal["assetId"] == "seller1"));
}

#[test]
fn a_node_with_an_alarm_sends_no_ledger_events() {
    let (client, _) = taught();
    client.solo.events.put(NodeEvent::Alarm("it is wrong".to_owned()));
    client.done("asset.upsert", json!({ "assetId": "later" }));
    client.settle("later", 7, 5);
    let (events, _) = heard(&client, "", 0);
    assert_eq!(
        events.last(),
        Some(&("alarm".to_owned(), json!({ "message": "it is wrong" })))
    );
    client.solo.state.lock().status.alarms = vec!["it is wrong".to_owned()];
    assert_eq!(names(&heard(&client, "", 0).0), ["leader", "alarm", "alarm"]);
}

#[test]
fn an_invalid_subscription_is_refused() {
    let client = Client::new();
    for (query, field) in [
        ("kinds=seals", "kinds"),
        ("epoch=noon", "epoch"),
        ("asset=m", "asset"),
    ] {
        let got = client.get(&format!("/api/events?{query}"));
        assert_eq!(
            (got.status.as_u16(), &got.body["error"]["field"]),
            (422, &json!(field)),
            "{}",
            got.body
        );
    }
}

#[test]
fn the_stream_of_a_node_that_is_cut_off_or_gets_no_entries_ends() {
    let (cut_off, stuck) = (Client::new(), Client::new());
    cut_off.solo.state.lock().status.silent_for = Some(std::time::Duration::from_secs(4));
    stuck
        .solo
        .state
        .lock()
        .faults
        .push_back(crate::backend::RequestError::NoLeader);
    for client in [cut_off, stuck] {
        let got = client.get("/api/events?kinds=seal");
        assert_eq!(got.headers["x-accel-buffering"], "no");
        let text = got.body.as_str().expect("text");
        assert!(
            text.contains("event: unavailable") && text.contains("no_leader") && text.ends_with("id: 1\n\n"),
            "{text}"
        );
    }
}

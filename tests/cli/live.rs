//! `gridseal up --live` and `/api/live`: resuming, faults, the size limit and refusals. Also
//! `gridseal up --market`.

use phrases::{Says as _, phrase};
use serde_json::{Value, json};

use super::up::{UpDirectory, UpProcess};
use crate::common::cluster::SOON;
use crate::common::http::Request;
use crate::common::{Output, Response, eventually};

/// The first epoch after a demonstration of four.
const FIRST: u64 = 1_627_964;

fn start(place: &UpDirectory, more: &[&str]) -> UpProcess {
    let mut up = place.start(&[&["--demo-epochs", "4"], more].concat());
    up.until(phrase!("Ctrl-C stops the nodes"));
    up
}

fn call(place: &UpDirectory, node: usize, action: &str, body: &Value) -> Value {
    Request::post(&place.api(node), action, body).outcome().ok()
}

fn post(place: &UpDirectory, path: &str, body: &Value) -> Response {
    let request = Request {
        method: "POST",
        body: body.to_string().into_bytes(),
        ..Request::get(&place.api(1), path)
    };
    request.send().expect("an answer")
}

fn switch(place: &UpDirectory, on: bool) -> Response {
    post(place, "/api/live", &json!({"on": on}))
}

fn harm(place: &UpDirectory, harm: &str, node: u64) {
    post(place, "/api/break", &json!({"node": node, "harm": harm})).ok();
}

fn until(place: &UpDirectory, what: &str, holds: impl Fn(&Value) -> bool) -> Value {
    eventually(what, SOON, || {
        let status = Request::get(&place.api(1), "/api/live").send()?.body;
        holds(&status).then_some(status)
    })
}

fn traded(status: &Value) -> u64 {
    status["traded"].as_u64().expect("a count")
}

#[track_caller]
fn assert_refused(place: &UpDirectory, reason: &str) {
    let refusal = switch(place, true);
    let message = refusal.body["error"]["message"].as_str().unwrap_or_default();
    assert!(refusal.status == 403 && message.says(reason), "{refusal:?}");
}

/// Asserts that the first meter has the data's value, once, in each of so many live epochs.
fn assert_booked_once(place: &UpDirectory, epochs: u64) {
    let rows = include_str!("../../node/support/data/simbench-lv3.101-2016w23.csv").lines();
    for (epoch, row) in (FIRST..FIRST + epochs).zip(rows.skip(5)) {
        let wh: i64 = row
            .split(',')
            .nth(1)
            .and_then(|cell| cell.parse().ok())
            .expect("a value");
        let meter = json!({"assetId": "LV3.101_Load_1", "epoch": epoch});
        let journal = call(place, 1, "balancing.journal", &meter);
        let statements = journal["statements"].as_array().expect("statements");
        let metered = statements
            .iter()
            .filter(|statement| statement["kind"] == "metered");
        let metered: Vec<_> = metered.map(|statement| statement["energy"].as_i64()).collect();
        assert_eq!(metered, [Some(wh)], "epoch {epoch}");
    }
}

#[test]
fn it_resumes_beside_automatic_sealing_and_stops_at_its_limit() {
    let place = UpDirectory::new();
    let file = std::fs::read_to_string(place.path("cluster.toml")).expect("the cluster file");
    std::fs::write(place.path("cluster.toml"), file + "\n[seal]\nauto = true\n").expect("writable");
    let up = start(&place, &["--live", "--live-epochs", "4"]);
    until(&place, "an epoch is traded", |status| traded(status) >= 1);
    // As in the README's example; the street's contracts have ended by then.
    let own = json!({"meterId": "roof", "epoch": 1_900_000, "consumption": 5, "label": "sun"});
    call(&place, 1, "balancing.addSettlement", &own);
    call(
        &place,
        1,
        "balancing.sealEpoch",
        &json!({"epoch": 1_900_000, "brief": true}),
    );
    let sealed = call(&place, 1, "balancing.epoch", &json!({"epoch": 1_900_000}));
    assert_eq!(sealed["seals"], 1);
    place.kill(up);

    // With --once it is an error if the demonstration's totals don't fit the contracts' any more.
    let Output { code, stdout, stderr } =
        place.up(&["--demo-epochs", "4", "--live", "--live-epochs", "4", "--once"]);
    assert_eq!(code, 0, "{stdout}{stderr}");
    assert!((stdout + &stderr).says(phrase!("stopped at its limit of 4 epochs")));

    let _up = start(&place, &["--no-demo", "--live-epochs", "4"]);
    assert_refused(&place, phrase!("limit of 4 epochs"));
    assert_booked_once(&place, 4);
    let newest = call(
        &place,
        1,
        "balancing.epochs",
        &json!({"before": 1_900_000, "limit": 1}),
    );
    assert_eq!(newest[0]["epoch"], FIRST + 3);
    assert_eq!(
        (&newest[0]["open"], &newest[0]["corrections"]),
        (&json!(0), &json!(0))
    );
}

#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn it_follows_the_majority_and_waits_without_one() {
    let place = UpDirectory::new();
    let _up = start(&place, &[]);
    assert_eq!(post(&place, "/api/live", &json!({"on": "yes"})).status, 422);
    assert_eq!(switch(&place, true).ok()["state"], "trading");

    let leader = eventually("there is a leader", SOON, || {
        call(&place, 1, "cluster.status", &json!({}))["leader"].as_u64()
    });
    harm(&place, "cut", leader);
    let before = traded(&until(&place, "it answers", |_| true));
    until(&place, "the other two trade", |status| {
        traded(status) >= before + 2
    });

    let second = leader % 3 + 1;
    harm(&place, "cut", second);
    let waiting = until(&place, "it waits", |status| status["state"] == "waiting");
    assert!(
        waiting["message"]
            .as_str()
            .is_some_and(|said| said.says(phrase!("no node has a majority")))
    );
    harm(&place, "mend", leader);
    harm(&place, "mend", second);
    let resumed = until(&place, "it trades again", |status| {
        status["state"] == "trading" && traded(status) > traded(&waiting)
    });

    // It stops at values that aren't its own, and leaves them open.
    let taken = FIRST + traded(&resumed) + 3;
    let own = json!({"meterId": "roof", "epoch": taken, "consumption": 5, "label": "sun"});
    call(&place, 1, "balancing.addSettlement", &own);
    let stopped = until(&place, "it stops", |status| status["state"] == "unavailable");
    assert_eq!(traded(&stopped), taken - FIRST);
    assert_refused(&place, phrase!("data of its own in epoch {taken}", taken));
    assert_eq!(
        call(&place, 1, "balancing.epoch", &json!({"epoch": taken}))["seals"],
        0
    );
    let epochs = call(
        &place,
        1,
        "balancing.course",
        &json!({"assetId": "LV3.101_Load_1"}),
    );
    assert_eq!(epochs[0]["epoch"], taken - 1);
    assert_booked_once(&place, taken - FIRST);
}

#[test]
fn a_cluster_with_its_own_data_is_refused_and_left_alone() {
    let place = UpDirectory::new();
    let up = start(&place, &["--no-demo"]);
    assert_refused(&place, phrase!("continues the demonstration"));
    call(&place, 1, "asset.upsert", &json!({"assetId": "roof"}));
    place.kill(up);

    let Output { code, stdout, stderr } = place.up(&["--demo-epochs", "4", "--live"]);
    assert!(
        code == 2 && stderr.says(phrase!("data of its own, such as the asset \"roof\"")),
        "{code} {stderr}"
    );
    assert!(!stdout.contains("tutorial"), "the demonstration ran: {stdout}");

    let Output { code, stderr, .. } = UpDirectory::in_production().up(&["--no-demo", "--live"]);
    assert!(
        code == 2 && stderr.says(phrase!("only a development cluster")),
        "{code} {stderr}"
    );
}

#[test]
fn the_market_demonstration_settles_an_interrupted_run_and_leaves_an_agents_orders_alone() {
    let place = UpDirectory::new();
    let text = std::fs::read_to_string(place.path("cluster.toml")).expect("the cluster file");
    std::fs::write(place.path("cluster.toml"), text.replace("900000", "2000")).expect("written");
    let arguments = ["--market", "--agent", "House_07"];
    // When a clearing is printed, its epoch hasn't been metered yet.
    let mut interrupted = place.start(&arguments);
    interrupted.until(phrase!("19 members ordered"));
    place.kill(interrupted);
    let mut up = place.start(&[&arguments[..], &["--live-epochs", "1"]].concat());
    up.until(phrase!("has stopped trading at its limit"));

    let fills = |house: &str| {
        let fills = call(
            &place,
            1,
            "market.fills",
            &json!({"marketId": "street", "assetId": house}),
        );
        fills.as_array().expect("a list").clone()
    };
    // It has the highest bid.
    let buyer = fills("House_18");
    assert!(
        buyer.iter().any(|fill| fill["bought"].as_u64() > Some(0)),
        "{buyer:?}"
    );
    assert!(
        buyer.iter().all(|fill| fill["backed"] == fill["bought"]),
        "{buyer:?}"
    );
    let agent = fills("House_07");
    assert!(
        agent
            .iter()
            .all(|fill| fill["revision"] == 0 && fill["sealed"] == true),
        "{agent:?}"
    );
}

#[test]
fn the_market_demonstration_refuses_an_unknown_house_and_a_cluster_with_long_epochs() {
    let place = UpDirectory::new();
    assert_eq!(place.up(&["--no-demo", "--once"]).code, 0);
    for (more, reason) in [
        ("--agent=House_21", phrase!("expected House_01 to House_20")),
        ("--rules=3", phrase!("rules 4 or later")),
        ("--once", phrase!("has 900 s; choose a new directory with --data")),
    ] {
        let Output { code, stderr, .. } = place.up(&["--market", more]);
        assert!(code == 2 && stderr.says(reason), "{stderr}");
    }
}

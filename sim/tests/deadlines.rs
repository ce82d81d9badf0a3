//! Every expectation with a time limit can be met, and can be missed.

use serde_json::Value;

use crate::folder::Folder;

const TRADE: &str = "title = 't'\nnodes = 3\nduration = '7s'\nnetwork = 'lan'
    meter = [{ name = 'weir', node = 1, wh = -700 }, { name = 'pottery', node = 3, wh = 500 }]
    ppa = [{ id = 'kiln', seller = 'weir', buyer = 'pottery', energy = '1kWh', price = '12ct' }]\n";

/// Asserts that each sentence is violated with a limit of 20 ms, and met with one of 5 s.
fn assert_limits_decide(faults: &str, sentences: &[&str]) {
    let with_limit = |limit| {
        sentences
            .iter()
            .map(move |sentence| sentence.replace("TIME", limit))
    };
    let expect = Vec::from_iter(with_limit("20ms").chain(with_limit("5s")));
    let scenario = format!(
        "{TRADE}expect = {expect:?}
        fault = [{{ at = '700ms', do = 'transfer', node = 1 }}, {{ at = '1s', do = 'round-trip', by = '20ms' }}, {faults}]"
    );

    let result = Folder::with(&[("s.toml", &scenario)]).json("scenario s.toml", 1);
    let verdicts: &[Value] = &result["expectations"].as_array().expect("a list")[1..];
    assert_eq!(verdicts.len(), expect.len());
    for (position, verdict) in verdicts.iter().enumerate() {
        let expected = if position < sentences.len() {
            "violated"
        } else {
            "met"
        };
        assert_eq!(verdict["status"], expected, "{verdict}");
    }
}

#[test]
fn a_lasting_round_trip_postpones_no_deadline() {
    assert_limits_decide(
        "{ at = '2s', do = 'kill', node = 2, for = '3s' }",
        &[
            "node 2 catches up within TIME",
            "node 3 answers within TIME",
            "certificates within TIME",
        ],
    );
}

#[test]
fn without_a_heal_the_wait_for_a_leader_counts_from_the_last_restart() {
    assert_limits_decide(
        "{ at = '2s', do = 'kill', nodes = [1, 2], for = '1s' }",
        &["leader within TIME of heal", "writes resume within TIME"],
    );
}

/// Runs the trade with these further keys, and returns the result and the verdict on the first expectation.
fn first_verdict(keys: &str, code: i32) -> (Value, Value) {
    let result = Folder::with(&[("s.toml", &format!("{TRADE}{keys}"))]).json("scenario s.toml", code);
    let verdict = result["expectations"][1].clone();
    (result, verdict)
}

#[test]
fn certificates_of_0_wh_are_no_final_seals() {
    let keys = "expect = ['final seals within 2s', 'certificates within 1s']
        fault = [{ at = '700ms', do = 'transfer', node = 2 }, { at = '1800ms', do = 'partition', node = 1, for = '4s' }]";
    let (result, verdict) = first_verdict(keys, 1);
    assert_eq!(result["expectations"][2]["status"], "met");
    assert_eq!(verdict["status"], "violated");

    // Epoch 2 is the first without the seller's value, which can't arrive before 5.8 s.
    assert_eq!(verdict["wait"]["from_ms"], 2_500);
    assert!(verdict["wait"]["ms"].as_u64() > Some(3_300), "{verdict}");
}

#[test]
fn the_wait_for_a_later_change_begins_with_that_change() {
    let change = "expect = ['final seals within 200ms']
        change = [{ at = '4200ms', node = 2, from_epoch = 1, ppa = 'kiln', price = '13ct' }]";
    let (result, _) = first_verdict(change, 0);
    assert_eq!(result["trade"]["corrections"].as_array().map(Vec::len), Some(3));

    let fault = "fault = [{ at = '700ms', do = 'transfer', node = 1 }, { at = '4s', do = 'pause', node = 2, for = '1s' }]";
    let (_, verdict) = first_verdict(&format!("{change}\n{fault}"), 1);
    assert_eq!(verdict["wait"]["from_ms"], 4_200);
    assert!(verdict["wait"]["ms"].as_u64() > Some(800), "{verdict}");
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_wait_that_never_ends_misses_every_limit_and_counts_in_the_percentiles() {
    let keys =
        "expect = ['final seals within 1h']\nfault = [{ at = '2200ms', do = 'wrong', nodes = [2, 3] }]";
    let (result, verdict) = first_verdict(keys, 1);
    assert_eq!([&verdict["status"], &verdict["cause"]], ["violated", "missing"]);

    let latency = &result["latency"]["certificate"];
    assert!(latency["unended"].as_u64() >= Some(5), "{latency}");
    assert!(
        latency["median_ms"].is_null() && latency["p95_ms"].is_null(),
        "{latency}"
    );
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_exhaust_fails_on_a_miss_only_where_progress_is_promised() {
    let folder = Folder::with(&[("s.toml", &format!("{TRADE}expect = ['final seals within 2s']"))]);

    // Node 2 has no meter, and node 3 has the buyer's.
    let only = "cut12-cut23,cut13-cut23-leader2,cut12-cut13-cut23";
    let result = folder.json(&format!("exhaust s.toml --only {only}"), 1);
    let runs = result["topologies"].as_array().expect("a list");
    assert_eq!(
        Vec::from_iter(runs.iter().map(|run| &run["deadlines"][0])),
        ["met", "missed", "missed_without_promise"]
    );
    assert_eq!(
        Vec::from_iter(runs.iter().map(|run| &run["ok"])),
        [true, false, true]
    );

    let saved = folder.json("scenario failed-topologies/3-voters-cut13-cut23-leader2.toml", 1);
    assert_eq!(saved["expectations"][1]["status"], "met", "node 2 led at first");
    assert_eq!(saved["expectations"][2]["status"], "violated");
}

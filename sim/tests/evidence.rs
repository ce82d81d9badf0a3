//! A run reports what it checked, what it left unchecked, and how the nodes agreed.

use phrases::{Says as _, phrase};
use serde_json::Value;

use crate::folder::{Folder, assert_contains};

/// A folder with one scenario.
fn folder_with(text: &str) -> Folder {
    Folder::with(&[("s.toml", &format!("title = 't'\nclients = 1\n{text}"))])
}

#[test]
fn an_expectation_that_was_not_checked_fails_the_scenario() {
    let scenario = folder_with(
        "nodes = 3\nseed = 77000005\nduration = '4s'\nlying_disks = true\n\
         expect = ['breaks state machine safety', 'no acknowledged write is lost', 'node 1 leads at 3900ms']\n\
         fault = [{ at = '2s', do = 'power-cut', nodes = [1, 2, 3], loses = 'everything', for = '100ms' },\n\
                  { at = '3900ms', do = 'kill', node = 2 }]",
    );
    let text = scenario.run("scenario s.toml", 1);
    assert_contains(
        &text,
        &[
            phrase!("? no acknowledged write is lost: not checked: the run ended early"),
            phrase!("? node 1 leads at 3900ms: not checked: the run ended early"),
            phrase!("kill of n2 at 3.900 s: the run ended before it"),
        ],
    );
    assert!(
        text.lines()
            .last()
            .is_some_and(|last| last.says_first(phrase!("FAILED: "))),
        "{text}"
    );
}

#[test]
fn missed_faults_are_reported_and_one_node_agrees_with_nobody() {
    let scenario = folder_with(
        "nodes = 1\nduration = '1s'\nexpect = ['every node shows the same', 'no acknowledged write is lost']\n\
         fault = [{ at = '1ms', do = 'isolate-leader' }, { at = '500ms', do = 'crash-at-change' },\n\
                  { at = '600ms', do = 'transfer', node = 1 }]",
    );
    assert_contains(
        &scenario.run("scenario s.toml", 1),
        &[
            phrase!("isolate-leader at 0.001 s: there was no leader"),
            phrase!("crash-at-change at 0.500 s: no change of voters followed"),
            phrase!("transfer of n1 at 0.600 s: the node was already the leader"),
            phrase!("? every node shows the same: not checked: there was nothing to check"),
            phrase!(" acknowledged writes found on 1 node\n"),
            phrase!("FAILED: 2 of 3 expectations met, 1 not checked; "),
            phrase!("; agreement not checked; 3 faults never struck\n"),
        ],
    );
}

/// Asserts that nothing green is drawn in node 1's lane while it is cut off, and that the final checks claim
/// no faults.
fn assert_timeline_agrees(page: &str) {
    let number = |shape: &str, name: &str| -> f64 {
        let (_, rest) = shape.split_once(&format!(" {name}=\"")).expect(name);
        rest.split('"')
            .next()
            .and_then(|text| text.parse().ok())
            .expect(name)
    };
    let shapes = || {
        page.split("<rect")
            .filter_map(|rest| Some(rest.split_once('>')?.0))
    };
    let cut = shapes()
        .find(|shape| shape.contains("url(#cut-off)"))
        .expect("a hatched node");
    let (left, top) = (number(cut, "x"), number(cut, "y"));
    // A write that was committed just before the partition is acknowledged just after its start.
    let (during, lane) = (left + 3.0..left + number(cut, "width") - 0.2, top..top + 54.0);
    let green = shapes().filter(|shape| shape.contains("#009e73") && lane.contains(&number(shape, "y")));
    let green = Vec::from_iter(green.map(|shape| number(shape, "x")));
    assert!(
        !green.is_empty() && !green.iter().any(|x| during.contains(x)),
        "{during:?} {green:?}"
    );
    assert!(page.omits(phrase!("own faults")));
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_seals_that_a_fault_keeps_uncertified_are_explained() {
    let scenario = folder_with(
        "duration = '3s'\nsettings = 'drawn'\nworkload = { settle = 1, seal_epoch = 1 }\n\
         fault = [{ at = '1s', do = 'kill', nodes = [1, 2] }]",
    );
    let why =
        phrase!("a certificate needs the signatures of 4 of the 5 voters, but only 3 could work together");
    let text = scenario.run("scenario s.toml --html run.html", 0);
    assert_contains(
        &text,
        &[phrase!("seals stayed uncertified until the fault had ended"), why],
    );
    assert_contains(
        &scenario.read("run.html"),
        &[phrase!("seals without a certificate"), why],
    );
}

#[test]
fn a_random_run_fits_on_a_screen_and_lists_its_counters_on_request() {
    let scenario = folder_with("");
    let brief = scenario.run("raft --seed 7 --nodes 3 --virtual-s 1", 0);
    assert!(brief.lines().count() <= 24 && !brief.contains("syncs"), "{brief}");
    let full = scenario.run("raft --seed 7 --nodes 3 --virtual-s 1 --counters --guarantees", 0);
    assert_contains(&full, &["\nCounters\n", phrase!("  syncs\n"), "✓ durability"]);
}

#[test]
fn a_cut_off_node_falls_behind_and_then_has_the_same_digest() {
    let scenario = folder_with(
        "nodes = 3\nseed = 2\nduration = '6s'\nsettings = 'drawn'\nworkload = { settle = 2, seal_epoch = 1 }\n\
         expect = ['node 1 catches up within 1s']\n\
         fault = [{ at = '1500ms', do = 'partition', nodes = [1], for = '4s' }]",
    );
    let json = scenario.run("scenario s.toml --json --html run.html", 0);
    let result: Value = serde_json::from_str(&json).expect("one JSON object");
    let (agreement, fault) = (&result["agreement"], &result["agreement"]["faults"][0]);
    assert!(fault["seals_made"].as_u64() > Some(0), "{agreement}");
    assert_eq!(agreement["seals_compared"], agreement["seals_made"]);
    assert!(fault["during"]["1"]["block"].as_u64() < fault["during"]["2"]["block"].as_u64());
    assert_eq!(fault["after"]["1"], fault["after"]["2"]);
    assert_eq!(
        fault["uncertified"],
        Value::Null,
        "two of three voters can certify"
    );
    assert_contains(
        &result["expectations"][1]["evidence"].to_string(),
        &[phrase!("from 5500ms")],
    );
    assert_timeline_agrees(&scenario.read("run.html"));
    let digest = fault["after"]["1"]["digest"].as_str().expect("a digest");
    assert_contains(
        &scenario.read("run.html"),
        &[
            &digest[..12],
            phrase!("n1 is cut off from the majority, 1.500 s to 5.500 s"),
            phrase!("<details><summary>the final checks, from 6.000 s to "),
            phrase!("Steps of the final checks"),
            phrase!(" acknowledged writes found on 3 nodes"),
        ],
    );
}

#[test]
fn the_history_has_a_line_for_each_request_and_changes_no_trace() {
    let scenario = folder_with(
        "nodes = 1\nduration = '2s'\nsettings = 'drawn'\nworkload = { settle = 1 }\nfault = [{ at = '1500ms', do = 'kill', node = 1 }]",
    );
    let [with, without] = ["replay s.toml --json --history h.jsonl", "replay s.toml --json"]
        .map(|args| serde_json::from_str::<Value>(&scenario.run(args, 0)).expect("one JSON object"));
    assert_eq!(with["trace"], without["trace"]);
    let history = scenario.read("h.jsonl");
    let lines = Vec::from_iter(
        history
            .lines()
            .map(|line| serde_json::from_str::<Value>(line).expect(line)),
    );
    for line in &lines {
        let client = line["client"].as_str().expect("a client");
        assert!(client == "c1" || line["key"] != "c1-1", "{line}");
    }
    assert!(lines.is_sorted_by_key(|line| line["ended_ms"].as_u64()));
    let with_outcome = |outcome: &str| {
        let mut writes = lines.iter().filter(|line| line["key"].is_string());
        writes.rfind(|line| line["outcome"] == outcome).expect(outcome)
    };
    let (done, unsent) = (with_outcome("done"), with_outcome("not sent"));
    assert!(done["status"] == 200 && done["response"].is_object(), "{done}");
    assert!(
        unsent["sent_ms"].as_u64() >= Some(1_500) && unsent["status"].is_null(),
        "{unsent}"
    );

    assert_contains(
        &scenario.run("replay s.toml --history no/h", 2),
        &[phrase!("can't write no/h")],
    );
    assert_contains(
        &scenario.run("scenario s.toml s.toml --history h", 2),
        &[phrase!("exactly one scenario")],
    );
}

#[test]
fn guarantees_are_listed_only_on_request() {
    let scenario = folder_with("nodes = 1\nduration = '1s'\nsettings = 'drawn'\nworkload = { settle = 1 }");
    let brief = scenario.run("scenario s.toml", 0);
    assert_contains(
        &brief,
        &[phrase!(
            "--guarantees lists them\n\nPASSED: no guarantee violated; agreement not checked\n"
        )],
    );
    assert!(!brief.contains("✓ oracle"), "{brief}");
    assert_contains(
        &scenario.run("scenario s.toml --guarantees", 0),
        &[phrase!("✓ oracle")],
    );
}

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

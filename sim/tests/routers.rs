//! Nodes that accept no connections: call-backs link them, but get round no cut.

use serde_json::{Value, json};

use crate::folder::Folder;

/// Runs a trade between node 1, which leads, and node 3, which refuses the others' connections from 2 s on.
#[track_caller]
fn run(seconds: u64, faults: &str, expect: &[&str], code: i32) -> Value {
    let scenario = format!(
        "title = 't'\nnodes = 3\nsettings = 'default'\nduration = '{seconds}s'\nexpect = {expect:?}
        meter = [{{ name = 'pv', node = 1, wh = -900 }}, {{ name = 'ann', node = 3, wh = 500 }}]
        ppa = [{{ id = 'sun', seller = 'pv', buyer = 'ann', energy = '1kWh', price = '20ct' }}]
        fault = [
            {{ at = '1s', do = 'transfer', node = 1 }},
            {{ at = '2s', do = 'refuse', from = 1, to = 3 }},
            {{ at = '2s', do = 'refuse', from = 2, to = 3 }},
            {faults}
        ]"
    );
    Folder::with(&[("s.toml", &scenario)]).json("scenario s.toml", code)
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_call_back_gets_round_no_cut() {
    for faults in [
        "{ at = '5s', do = 'partition', nodes = [3] }",
        "{ at = '5s', do = 'one-way', from = 1, to = 3 }",
        "{ at = '5s', do = 'one-way', from = 3, to = 1 }",
        "{ at = '5s', do = 'refuse', from = 3, to = 1 }",
    ] {
        let expect = [
            "node 3 acknowledges writes between 2500ms and 5s",
            "node 3 acknowledges no writes between 5500ms and 10s",
        ];
        run(10, faults, &expect, 0);
    }
}

#[test]
fn a_late_certificate_fails_the_expectation() {
    let faults = "{ at = '2s', do = 'refuse', from = 2, to = 1 }";
    run(8, faults, &["certificates within 3s"], 0);

    // Three of five nodes still commit, but a certificate needs four.
    let scenario = "title = 't'\nnodes = 5\nclients = 1\nduration = '6s'\nexpect = ['certificates within 3s']
        workload = { settle = 1, seal_epoch = 1 }
        fault = [{ at = '1s', do = 'transfer', node = 1 }, { at = '2s', do = 'kill', nodes = [4, 5] }]";
    let result = Folder::with(&[("s.toml", scenario)]).json("scenario s.toml", 1);
    assert_eq!(result["report"]["violations"], json!([]));
    assert_eq!(result["expectations"][1]["status"], "violated", "{result}");
}

#[test]
fn progress_is_demanded_of_a_majority_with_an_undiallable_node() {
    let scenario = "title = 't'\nnodes = 3\nclients = 0\nsettings = 'drawn'\nprobes_from = '0s'\nduration = '25s'
        workload = { settle = 1 }
        fault = [
            { at = '1s', do = 'transfer', node = 1 },
            { at = '3s', do = 'undiallable', node = 3 },
            { at = '3s', do = 'kill', node = 1 },
        ]
        expect = ['node 2 acknowledges writes between 4s and 18s', 'node 3 acknowledges no writes between 4s and 25s']";
    let result = Folder::with(&[("s.toml", scenario)]).json("scenario s.toml", 0);

    let period = &result["report"]["lasting"][0];
    let kept = json!({"promised": true, "went_on": true});
    assert_eq!(
        [&period["writes"], &period["certificates"]],
        [&kept; 2],
        "{period}"
    );
}

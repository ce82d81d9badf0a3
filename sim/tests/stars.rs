//! One server and homes that only dial out: the cluster comes back after every crash of the server.

use serde_json::{Value, json};

use crate::folder::Folder;

/// Runs a trade at node 1. From `homes_ms` on, no other node can be dialled.
#[track_caller]
fn run(nodes: u64, homes_ms: u64, seconds: u64, faults: &str, expect: &[&str]) -> Value {
    let homes = Vec::from_iter(2..=nodes);
    let scenario = format!(
        "nodes = {nodes}\nsettings = 'default'\nduration = '{seconds}s'\nexpect = {expect:?}
        meter = [{{ name = 'pv', node = 1, wh = -900 }}, {{ name = 'ann', node = 1, wh = 500 }}]
        ppa = [{{ id = 'sun', seller = 'pv', buyer = 'ann', energy = '1kWh', price = '20ct' }}]
        fault = [{{ at = '{homes_ms}ms', do = 'undiallable', nodes = {homes:?} }}, {faults}]"
    );
    Folder::with(&[("s.toml", &scenario)]).json("scenario s.toml", 0)
}

#[test]
fn writes_are_demanded_of_a_star_after_its_server_has_lost_unsynced_entries() {
    let faults = "{ at = '4500ms', do = 'hang-disk', node = 1, for = '1s' },
        { at = '5400ms', do = 'power-cut', node = 1, loses = 'everything', for = '1s' }";
    let result = run(
        4,
        0,
        28,
        faults,
        &["node 1 acknowledges writes between 7s and 12s"],
    );

    let period = &result["report"]["lasting"][0];
    assert_eq!(
        period["writes"],
        json!({"promised": true, "went_on": true}),
        "{period}"
    );
}

#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn a_star_survives_a_power_cut_of_its_server_at_each_millisecond_of_a_write() {
    for nodes in [4, 5, 7] {
        // The meters report at 6 s.
        for at_ms in 5_998..=6_015 {
            let faults = format!(
                "{{ at = '1500ms', do = 'transfer', node = 1 }},
                {{ at = '{at_ms}ms', do = 'power-cut', node = 1, loses = 'everything', for = '1s' }}"
            );
            let expect = [
                "node 1 leads at 5900ms",
                "node 1 acknowledges writes between 7100ms and 12s",
            ];
            run(nodes, 2_200, 12, &faults, &expect);
        }
    }
}

//! Each word of a scenario takes effect on real processes. Times have only lower bounds, which a busy machine
//! keeps too.

use std::process::Command;

use phrases::{Says as _, phrase};
use serde_json::Value;
use tempfile::TempDir;

use super::{chaos, folder_with, simulator, wrap_node};

/// A trade whose two nodes both have to confirm each write.
fn trade(keys: &str) -> TempDir {
    folder_with(&format!(
        "title = 't'\nnodes = 2\nduration = '5s'\nnetwork = 'lan'
        meter = [{{ name = 'pv', node = 1, wh = -500 }}, {{ name = 'ann', node = 2, wh = 600 }}]
        ppa = [{{ id = 'sun', seller = 'pv', buyer = 'ann', energy = '1kWh', price = '10ct' }}]
        expect = ['bill of ann is 0.20']\n{keys}"
    ))
}

fn run(keys: &str) -> Value {
    chaos(trade(keys).path(), "s.toml", 0)
}

#[track_caller]
fn assert_outage(faults: &[&str], least_ms: u64) {
    let steps = String::from_iter(faults.iter().map(|fault| format!("{{ at = '1s', {fault} }},")));
    let result = run(&format!("test_writes = true\nfault = [{steps}]"));

    let outage = &result["availability"]["longest_outage"];
    assert!(outage["ms"].as_u64() >= Some(least_ms), "{steps}: {outage}");
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_each_fault_of_the_proxy_holds_writes_up() {
    assert_outage(&["do = 'round-trip', by = '2s'"], 2_000);
    assert_outage(&["do = 'slow-link', from = 1, to = 2, by = '2s'"], 2_000);
    assert_outage(&["do = 'slow-link', from = 1, to = 2"], 175);
    assert_outage(&["do = 'bandwidth', by = '1kbit/s'"], 2_000);
    assert_outage(
        &[
            "do = 'refuse', from = 1, to = 2",
            "do = 'refuse', from = 2, to = 1",
        ],
        2_000,
    );
}

#[test]
#[ignore = "needs strace: run by `.ci/release sim` as root"]
fn root_a_slow_disk_holds_writes_up() {
    assert_outage(&["do = 'slow-disk', node = 2, by = '2s'"], 2_000);
    assert_outage(&["do = 'slow-disk', node = 2"], 110);
}

#[test]
#[ignore = "needs strace: run by `.ci/release sim` as root"]
fn root_a_failed_sync_stops_its_node() {
    let result = run("fault = [{ at = '1s', do = 'fail-sync', node = 2 }]");
    assert_eq!(result["report"]["counts"]["failed syncs"], 1);

    let fault_log = result["report"]["story"].to_string();
    assert!(
        fault_log.says(phrase!("n2 stopped after a failed sync")),
        "{fault_log}"
    );
}

#[test]
#[ignore = "needs faketime: run by `.ci/run`"]
fn external_clock_jumps_add_up() {
    let folder = trade(
        "fault = [{ at = '0s', do = 'clock-jump', node = 2, by = '24h' }, { at = '0s', do = 'clock-jump', node = 2, by = '48h' },
            { at = '0s', do = 'clock-jump', node = 2, by = '96h', for = '5s' }, { at = '0s', do = 'kill', node = 2 }]",
    );
    wrap_node(folder.path(), "date +%s >> started");
    chaos(folder.path(), "s.toml --gridseal 2=wrapper", 0);

    let started = std::fs::read_to_string(folder.path().join("started")).expect("the times");
    let seconds = Vec::from_iter(started.lines().map(|line| line.parse::<u64>().expect(line)));
    assert_eq!((seconds[1] - seconds[0]) / 3_600, 72);
}

#[test]
#[ignore = "needs root: run by `.ci/release sim`"]
fn root_packet_loss_costs_retransmissions() {
    assert_outage(&["do = 'packet-loss', node = 2, by = '50%'"], 400);
}

#[test]
#[ignore = "needs root: run by `.ci/release sim`"]
fn root_a_full_disk_makes_the_cluster_refuse_values() {
    let folder = trade("fault = [{ at = '0s', do = 'full-disk', node = 2 }]");
    chaos(folder.path(), "s.toml --history h.jsonl", 0);

    let history = std::fs::read_to_string(folder.path().join("h.jsonl")).expect("the history");
    assert!(history.contains(r#""code":"low_resources""#), "{history}");
}

#[test]
#[ignore = "needs root: run by `.ci/release sim`"]
fn root_a_power_cut_loses_the_unsynced_data_that_a_kill_keeps() {
    let folder = trade(
        "fault = [{ at = '0s', do = 'kill', node = 2, for = '1s' }, { at = '3s', do = 'power-cut', node = 2 }]",
    );
    wrap_node(
        folder.path(),
        "echo >> data/node-2/disk/starts; wc -l < data/node-2/disk/starts >> remembered",
    );
    chaos(folder.path(), "s.toml --gridseal 2=wrapper", 0);

    let remembered = std::fs::read_to_string(folder.path().join("remembered"));
    assert_eq!(remembered.expect("the counts"), "1\n2\n1\n");
}

#[test]
#[ignore = "needs root: run by `.ci/release sim`"]
fn root_a_trade_under_faults_of_every_layer_gives_the_simulators_bills() {
    let folder = folder_with(include_str!("../../../sim/scenarios/ppa-bad-day.toml"));
    let real = chaos(folder.path(), "s.toml", 0);
    let simulated = super::report(
        super::simulator(folder.path()).args(["scenario", "s.toml", "--json"]),
        0,
    );

    assert_eq!(real["trade"]["bills"]["laundry"], 1_000_000);
    assert_eq!(real["trade"]["bills"], simulated["trade"]["bills"]);
    assert_eq!(real["never_struck"], serde_json::json!([]));
}

#[test]
#[ignore = "needs strace: run by `.ci/release sim` as root"]
fn root_a_process_that_ignores_a_failed_sync_or_exits_without_one_is_reported() {
    // In both, the shell is the process under test, and the node is its child.
    let start = "exec 3<&0; \"$WRAPPED\" \"$@\" <&3 & ";
    for (script, expected) in [
        (
            "while sleep 0.1; do sync s.toml; done",
            phrase!("n2 keeps running after a failed sync"),
        ),
        (
            "until [ -e data/node-2.strace ]; do sleep 0.1; done; exit 3",
            phrase!("n2 exited unexpectedly"),
        ),
    ] {
        let folder = trade("fault = [{ at = '1s', do = 'fail-sync', node = 2 }]");
        wrap_node(folder.path(), &format!("{start}{script}"));
        let result = chaos(folder.path(), "s.toml --gridseal 2=wrapper", 1);

        let violation = &result["report"]["violations"][0];
        assert_eq!(violation["checker"], "fail-stop");
        assert!(violation["what"].to_string().says(expected), "{violation}");
    }
}

#[test]
#[ignore = "needs root: run by `.ci/release sim`"]
fn root_a_disk_that_stays_shut_down_is_no_fault_of_its_node() {
    // A second mount keeps the file system in place, as its copy in a container would.
    let folder = trade("fault = [{ at = '1s', do = 'power-cut', node = 2, for = '1s' }]");
    wrap_node(folder.path(), "mkdir held && mount --bind data/node-2/disk held");

    let arguments = "chaos s.toml --data data --gridseal 2=wrapper --gridseal";
    let output = simulator(folder.path())
        .args(arguments.split(' '))
        .arg(env!("CARGO_BIN_EXE_gridseal"))
        .output();
    let unmounted = Command::new("umount").arg(folder.path().join("held")).status();

    let output = output.expect("the simulator starts");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{errors}");
    assert!(
        errors.says(phrase!("can't bring the disk of n2 back")),
        "{errors}"
    );
    assert!(unmounted.expect("umount starts").success());
}

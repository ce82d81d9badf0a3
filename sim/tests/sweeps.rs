//! A trade's latencies obey their laws, and a sweep has the figures of its single runs.

use std::collections::BTreeMap;

use phrases::phrase;
use serde_json::Value;

use crate::folder::{Folder, SMALL_TRADE, assert_contains};

fn table(folder: &Folder, name: &str) -> Vec<BTreeMap<String, String>> {
    let mut reader = csv::Reader::from_path(folder.path(name)).expect(name);
    reader.deserialize().map(Result::unwrap).collect()
}

fn number(value: &Value) -> u64 {
    value.as_u64().unwrap_or_else(|| panic!("{value} is no number"))
}

fn check_long_lines(round_trip_ms: u64, seed: u64) {
    let folder = Folder::with(&[]);
    let result = folder.json(
        &format!("scenario long-lines --seed {seed} --parameter line={round_trip_ms}ms --history history"),
        0,
    );

    let mut expected_ms = Vec::new();
    for line in folder.read("history").lines() {
        let write: Value = serde_json::from_str(line).expect(line);
        if write["action"] != "balancing.addSettlements" {
            continue;
        }

        // Each site has one meter.
        let epoch = number(&write["request"][0]["epoch"]);
        let waited_ms = number(&write["ended_ms"]) - (3_000 + 1_000 * epoch);
        assert!(waited_ms >= round_trip_ms, "{write}");
        if epoch > 1 {
            expected_ms.push(waited_ms);
        }
    }
    expected_ms.sort_unstable();

    let latency = &result["latency"];
    assert_eq!(latency["write"]["samples_ms"], Value::from(expected_ms));
    for kind in ["write", "certificate"] {
        let median_ms = number(&latency[kind]["median_ms"]);
        assert!(
            (round_trip_ms..=2 * round_trip_ms + 15).contains(&median_ms),
            "{latency}"
        );
    }
}

#[test]
fn writes_and_certificates_take_one_to_two_round_trips() {
    check_long_lines(100, 0);
}

#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn the_latencies_keep_their_bounds_over_lines_of_up_to_200_ms() {
    for round_trip_ms in [0, 50, 200] {
        for seed in 1..4 {
            check_long_lines(round_trip_ms, seed);
        }
    }
}

#[test]
fn a_held_up_value_counts_from_when_it_was_due() {
    let trade = SMALL_TRADE.replace("[-900]", "[-900, -900, -900, -900]");
    let keys = "duration = '5s'\nfault = [{ at = '1900ms', do = 'kill', node = 1 }]";
    let result = Folder::with(&[("s.toml", &format!("{trade}{keys}"))]).json("scenario s.toml --nodes 1", 0);

    // The node returns at 5 s, and then confirms the two values of each of the epochs 2, 3 and 4.
    let samples = result["latency"]["write"]["samples_ms"]
        .as_array()
        .expect("a list");
    let seconds = Vec::from_iter(samples.iter().map(|ms| number(ms) / 1_000));
    assert_eq!(seconds, [1, 1, 2, 2, 3, 3], "{samples:?}");
}

const CRASH: &str = "duration = '3s'\ntest_writes = true\nexpect = ['bill of ann is 9']
    parameters = { crash = '1s', timeout = 350 }
    timing = { election_max_ms = '{timeout}' }
    fault = [{ at = '{crash}', do = 'kill', node = 1, for = '900ms' }]";

#[test]
fn a_point_with_one_seed_equals_its_scenario_and_unmet_expectations_are_counted() {
    let trade = SMALL_TRADE.replace("[-900]", "[-900, -900]");
    let folder = Folder::with(&[("s.toml", &format!("{trade}{CRASH}"))]);
    let options = "s.toml --nodes 1 --parameter timeout=400 --parameter crash=";
    for jobs in [1, 2] {
        let text = folder.run(&format!("sweep {options}1450ms,1s --jobs {jobs} --out {jobs}"), 0);
        assert_contains(&text, &[phrase!("not met in 2 runs"), "election_max_ms = 400"]);
    }
    assert_eq!(folder.read("1/sweep.csv"), folder.read("2/sweep.csv"));
    assert_contains(
        &folder.read("1/sweep.svg"),
        &[">crash<", ">1450ms<", phrase!("Outage, ms")],
    );

    let single = folder.json(&format!("scenario {options}1450ms"), 1);
    let point = &table(&folder, "2/summary.csv")[0];
    for (column, expected) in [
        ("parameter_crash_ms", &Value::from(1_450)),
        ("passed", &Value::from(0)),
        ("writes", &single["latency"]["write"]["count"]),
        ("write_median_ms", &single["latency"]["write"]["median_ms"]),
        ("write_p95_ms", &single["latency"]["write"]["p95_ms"]),
        ("outage_mean_ms", &single["availability"]["longest_outage"]["ms"]),
        (
            "final_seal_max_ms",
            &single["availability"]["longest_final_seal_wait"]["ms"],
        ),
        (
            "new_leader_max_ms",
            &single["availability"]["longest_new_leader_wait"]["ms"],
        ),
        ("elections_mean", &single["availability"]["elections"]),
        // The clients' traffic doesn't count.
        ("peer_bytes_mean", &Value::from(0)),
    ] {
        assert_eq!(point[column].parse(), Ok(number(expected) as f64), "{column}");
    }

    // The values that are due at 2 s wait until the node is back.
    assert!(number(&single["latency"]["write"]["p95_ms"]) >= 250);
}

#[test]
fn a_sweep_has_what_the_corrections_changed() {
    let trade = SMALL_TRADE.replace("node = 1, wh = 500", "node = 2, wh = 500");
    let keys = "duration = '3s'
        fault = [{ at = '700ms', do = 'transfer', node = 1 }, { at = '950ms', do = 'pause', node = 2, for = '1s' }]";
    let folder = Folder::with(&[("s.toml", &format!("{trade}{keys}"))]);
    assert_contains(
        &folder.run("sweep s.toml", 0),
        &[phrase!("final seal, ms"), "corrected"],
    );

    // The first seal lacks the buyer's 500 Wh, which cost 10 ct.
    let run = &table(&folder, "s-sweep/sweep.csv")[0];
    assert_eq!(
        [run["corrected_wh"].parse(), run["corrected"].parse()],
        [Ok(500.0), Ok(0.1)]
    );
    let wait_ms: u64 = run["final_seal_ms"].parse().expect("a number");
    assert!((450..1_000).contains(&wait_ms), "{run:?}");
}

#[test]
fn a_violation_fails_the_sweep_and_removes_earlier_results() {
    let keys = "duration = '2s'\nlying_disks = true\nfault = [{ at = '1700ms', do = 'power-cut', node = 1, loses = 'everything' }]";
    let folder = Folder::with(&[
        ("s.toml", &format!("{SMALL_TRADE}{keys}")),
        ("sound.toml", &format!("{SMALL_TRADE}duration = '2s'")),
    ]);
    folder.run("sweep sound.toml --nodes 1 --out s-sweep", 0);
    assert!(folder.path("s-sweep/summary.csv").exists());

    assert_contains(
        &folder.run("sweep s.toml --nodes 1", 1),
        &[phrase!("FAILED: "), " replay s.toml "],
    );
    assert!(!folder.path("s-sweep/summary.csv").exists());
}

#[test]
fn mistakes_are_refused_before_the_first_run() {
    let folder = Folder::with(&[
        ("s.toml", &format!("{SMALL_TRADE}{CRASH}")),
        ("busy.toml", "title = 't'\ntest_writes = true"),
    ]);
    for (args, message) in [
        ("sweep s.toml --parameter crash=1s,9s", phrase!("after the end")),
        (
            "sweep s.toml --parameter timeout=400,20000",
            phrase!("at most 10000"),
        ),
        ("sweep s.toml --grace 15m", phrase!("has no [community]")),
        (
            "sweep long-lines --nodes 2,3",
            phrase!("expected one from 1 to 2"),
        ),
        ("sweep isolated-leader", phrase!("has no trade")),
        (
            "scenario busy.toml",
            phrase!("busy.toml:2: `test_writes` needs a trade"),
        ),
        (
            "chaos s.toml --nodes 5 --parameter line=1",
            phrase!("unknown parameter"),
        ),
        (
            "explore s.toml --seeds 0..1 --parameter line=1",
            phrase!("unknown parameter"),
        ),
        ("exhaust s.toml --parameter line=1", phrase!("unknown parameter")),
    ] {
        assert_contains(&folder.run(args, 2), &[message]);
    }
    assert!(!folder.path("s-sweep").exists());
}

//! The outage that test writes measure agrees with the faults, the elections and the commits.

use std::collections::BTreeMap;

use phrases::{Says as _, phrase};
use serde_json::json;

use crate::folder::{Folder, SMALL_TRADE, assert_contains};

const DURATION_MS: u64 = 2_900;
const TICK_MS: u64 = 100;
const FAULTS: [&str; 3] = ["partition", "pause", "kill"];

/// Parses the first word of a text as seconds with three decimals.
fn ms(text: &str) -> u64 {
    let seconds = text.split_whitespace().next().expect("a time");
    seconds.replace('.', "").parse().expect(text)
}

fn longest_gap_between_commits(log: &str) -> u64 {
    let mut first_applied_ms = BTreeMap::new();
    for line in log.lines() {
        if let Some((_, rest)) = line.split_once("state_machine: applied index=") {
            first_applied_ms.entry(rest.split(' ').next()).or_insert(ms(line));
        }
    }

    let mut times = Vec::from_iter(
        first_applied_ms
            .into_values()
            .filter(|at_ms| *at_ms < DURATION_MS),
    );
    times.sort_unstable();
    times
        .windows(2)
        .map(|pair| pair[1] - pair[0])
        .max()
        .expect("commits")
}

struct Run {
    fault_ms: u64,
    outage_ms: u64,
    report: String,
}

/// Runs a fault between two ticks while node 1 leads, and checks the outage against the commits.
fn run(seed: u64, fault: &str) -> Run {
    let fault_ms = 1_130 + 20 * (seed % 4);
    let scenario = format!(
        "{SMALL_TRADE}seed = {seed}\nduration = '{DURATION_MS}ms'\ntest_writes = true\nexpect = ['node 1 leads at 1100ms']
        fault = [{{ at = '815ms', do = 'transfer', node = 1 }}, {{ at = '{fault_ms}ms', {fault} }}]"
    );
    let folder = Folder::with(&[("s.toml", &scenario)]);
    let report = folder.run("replay s.toml --log log", 0);

    let label = phrase!("longest wait for the cluster to confirm any write:");
    assert!(report.says(label), "{report}");
    let (_, outage) = report.split_once(label).expect(&report);
    let outage_ms = ms(outage);
    let gap_ms = longest_gap_between_commits(&folder.read("log"));
    assert!(
        outage_ms.abs_diff(gap_ms) <= TICK_MS,
        "a gap of {gap_ms} ms in {report}"
    );

    Run {
        fault_ms,
        outage_ms,
        report,
    }
}

fn check_no_outage(seed: u64, fault: &str) {
    let run = run(seed, fault);
    assert!(run.outage_ms < 50, "{}", run.report);
}

fn check_failover(seed: u64, fault: &str) {
    let run = run(seed, &format!("do = '{fault}', nodes = [1], for = '1700ms'"));

    let mut elected_ms = run
        .report
        .lines()
        .filter(|line| line.says(phrase!(" leads in term ")))
        .map(ms);
    let next_ms = elected_ms.find(|at_ms| *at_ms > run.fault_ms).expect(&run.report);
    assert!(
        run.outage_ms.abs_diff(next_ms - run.fault_ms) <= TICK_MS,
        "{}",
        run.report
    );
}

fn check_lost_majority(seed: u64, fault: &str) {
    let run = run(seed, &format!("{fault}, for = '600ms'"));
    assert!(run.outage_ms >= 600 - TICK_MS, "{}", run.report);
}

#[test]
fn a_restarted_follower_is_no_outage() {
    check_no_outage(0, "do = 'kill', node = 3, for = '600ms'");
}

#[test]
fn a_paused_leader_is_an_outage_until_the_next_leads() {
    check_failover(1, "pause");
}

#[test]
fn the_time_without_a_majority_is_an_outage() {
    check_lost_majority(2, "do = 'shatter'");
}

#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn the_laws_hold_for_each_fault_with_several_seeds() {
    for seed in 0..4 {
        check_no_outage(seed, "do = 'heal'");
        check_no_outage(seed, "do = 'restart', node = 3");
        for fault in FAULTS {
            check_no_outage(seed, &format!("do = '{fault}', nodes = [3], for = '600ms'"));
            check_failover(seed, fault);
        }
        check_lost_majority(seed, "do = 'shatter'");
        check_lost_majority(seed, "do = 'kill', nodes = [2, 3]");
    }
}

#[test]
fn an_outage_after_a_calm_time_is_measured_at_once_and_judged_beyond_the_duration() {
    let keys = "duration = '7s'\nexpect = ['writes resume within 500ms']\nfault = [{ at = '6450ms', do = 'kill', node = 1 }]";
    let folder = Folder::with(&[("s.toml", &format!("{SMALL_TRADE}{keys}"))]);
    let result = folder.json("scenario s.toml --nodes 1 --history history", 1);

    let outage = &result["availability"]["longest_outage"];
    assert_eq!(
        [&outage["from_ms"], &outage["ongoing"]],
        [&json!(6_500), &json!(false)]
    );
    assert!(outage["ms"].as_u64() > Some(500), "{outage}");
    assert_eq!(&result["expectations"][1]["wait"], outage);
    assert_contains(
        &result["expectations"][1]["why"].to_string(),
        &[
            phrase!("the longest wait of the test writes"),
            phrase!("the step at 6450ms"),
        ],
    );

    let history = folder.read("history");
    assert!(history.contains(r#""request":{"epoch":1}"#) && !history.contains(r#""request":{"epoch":0}"#));
}

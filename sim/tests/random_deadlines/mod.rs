//! In generated scenarios, each deadline's wait agrees with the history and the nodes' logs, and decides the
//! verdict to the millisecond.

mod records;
mod scenario;
mod shrinking;
mod waits;

use std::collections::BTreeMap;
use std::ops::Range;
use std::process::{Command, Output};

use serde_json::Value;

use self::records::Records;
use self::scenario::{Deadline, Load, Scenario};
use self::waits::Expected;
use crate::folder::Folder;

/// No limit changes a run, so the first one can have any.
const ANY_LIMIT_MS: u64 = 60_000;

fn simulator(folder: &Folder, args: &str) -> Output {
    let binary = std::env::var_os("GRIDSEAL_SIM_BINARY").unwrap_or(env!("CARGO_BIN_EXE_sim").into());
    let mut command = Command::new(binary);
    let output = command
        .args(args.split(' '))
        .current_dir(folder.path(""))
        .output();
    output.expect("the simulator runs")
}

/// Runs a scenario with these limits, and returns its result, and the verdicts on them.
fn run(folder: &Folder, scenario: &Scenario, limits: &[(Deadline, u64)]) -> (Value, Vec<Value>) {
    let text = scenario.to_toml(limits);
    folder.write("s.toml", &text);

    let output = simulator(folder, "scenario s.toml --json --log log --history history");
    let errors = String::from_utf8_lossy(&output.stderr);
    let result: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{errors}\n{text}"));

    let verdicts = result["expectations"].as_array().expect("a list");
    assert_eq!(verdicts[0]["status"], "met", "{}\n{text}", verdicts[0]);
    assert_eq!(verdicts.len(), 1 + limits.len());
    let verdicts = verdicts[1..].to_vec();
    (result, verdicts)
}

/// Whether a verdict's text gives this wait, or has it as the upper bound.
fn states_wait(verdict: &Value, ms: u64) -> bool {
    let length = if ms.is_multiple_of(1_000) {
        format!("{}s", ms / 1_000)
    } else {
        format!("{ms}ms")
    };

    let text = verdict["evidence"].as_str().unwrap_or_default();
    ["was", "and", "up to"]
        .iter()
        .any(|word| text.contains(&format!("{word} {length}")))
}

/// Checks one scenario, and returns the deadlines that had a finished wait above zero.
fn check(scenario: &Scenario) -> Vec<Deadline> {
    let folder = Folder::with(&[]);
    let any_limits = Vec::from_iter(scenario.deadlines().map(|deadline| (deadline, ANY_LIMIT_MS)));
    let (result, verdicts) = run(&folder, scenario, &any_limits);
    let records = Records::read(&folder.read("log"), &folder.read("history"));
    let text = scenario.to_toml(&any_limits);

    // The first keeps the test writes, which are part of the run.
    let mut limits = vec![(Deadline::Writes, ANY_LIMIT_MS)];
    for (deadline, verdict) in scenario.deadlines().zip(&verdicts) {
        let wait = &verdict["wait"];
        let expected = waits::expected(deadline, scenario, &records);
        let context = format!("expected {expected:?}, but got {verdict}\n{text}");
        match expected {
            Expected::Nothing => assert!(wait.is_null() && verdict["status"] == "not checked", "{context}"),
            Expected::Unfinished => {
                // A longer wait than the unfinished one may have ended.
                let is_open = wait["ongoing"] == true || verdict["status"] == "not checked";
                assert!(is_open && verdict["met"] == false, "{context}");
            }
            Expected::BeforeFault(ms) => assert!(
                wait["ms"] == ms && verdict["status"] == "not checked",
                "{context}"
            ),
            Expected::Finished(allowed_ms) => {
                let ms = wait["ms"].as_u64().expect(&context);
                assert!(wait["ongoing"] == false && allowed_ms.contains(&ms), "{context}");
                if ms > 0 {
                    assert_eq!(verdict["status"], "met", "{context}");
                    assert!(states_wait(verdict, ms), "{context}");
                    limits.extend([(deadline, ms - 1), (deadline, ms)]);
                }
            }
        }

        match deadline {
            Deadline::Writes => assert_eq!(&result["availability"]["longest_outage"], wait),
            Deadline::Certificates => assert_eq!(&result["availability"]["longest_certificate_wait"], wait),
            Deadline::FinalSeals => assert_eq!(&result["availability"]["longest_final_seal_wait"], wait),
            _ => {}
        }
    }

    let (_, verdicts) = run(&folder, scenario, &limits);
    let measured = Vec::from_iter(limits[1..].iter().step_by(2).map(|(deadline, _)| *deadline));
    for (deadline, pair) in measured.iter().zip(verdicts[1..].chunks(2)) {
        let [below, at] = pair else { unreachable!() };
        assert!(
            below["met"] == false && at["met"] == true,
            "{below}\n{at}\n{text}"
        );

        // Where a client gave up, only the bounds of its wait are known.
        let is_exact = match deadline {
            Deadline::Answers(_) => false,
            Deadline::Writes => scenario.load != Load::Clients,
            _ => true,
        };
        if is_exact {
            assert_eq!(below["status"], "violated", "{below}\n{text}");
        }
    }
    measured
}

/// Every kind of deadline must have had a wait in at least `min_count` cases.
fn check_all(load: Load, seeds: Range<u64>, min_count: u64) {
    let mut counts: BTreeMap<&str, u64> = BTreeMap::new();
    for seed in seeds {
        for deadline in check(&Scenario::draw(seed, load)) {
            *counts.entry(deadline.kind()).or_default() += 1;
        }
    }

    counts.retain(|_, count| *count >= min_count);
    assert_eq!(counts.len(), Deadline::kinds(load), "{counts:?}");
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_the_waits_of_trades_are_right() {
    check_all(Load::Trade, 0..3, 1);
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_the_waits_of_built_in_clients_are_right() {
    check_all(Load::Clients, 12..14, 1);
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_the_waits_of_a_day_are_right() {
    let measured = check(&Scenario::draw(0, Load::Day));
    assert!(measured.contains(&Deadline::Certificates) && measured.contains(&Deadline::FinalSeals));
}

#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn the_waits_of_many_trades_are_right() {
    check_all(Load::Trade, 3..140, 20);
}

#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn the_waits_of_many_built_in_clients_are_right() {
    check_all(Load::Clients, 14..150, 20);
}

#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn the_waits_of_many_days_are_right() {
    check_all(Load::Day, 1..25, 3);
}

//! A few seeds pass all checks, and disks that skip syncs are detected, which shows that the checks can fail.

use sim::testing::{self, Detail, OutputArgs, Plan, Report, RunSpec};

use crate::folder::OPERATIONS_ONLY;

fn run_raft_only(seed: u64, duration_ms: u64, lying_disks: bool) -> Report {
    let mut case = RunSpec::of_seed(seed, 5, duration_ms);
    case.lying_disks = lying_disks;

    let _guard = crate::SIMULATING.lock();
    let run = OutputArgs::default().run(seed, || testing::run_raft_only(&case));
    run.expect("a run")
}

/// Runs the whole product while all machines lose power at once.
fn blackout(seed: u64, lying_disks: bool) -> Report {
    let text = format!(
        "title = 'A blackout'\nseed = {seed}\nnodes = 3\nduration = '8s'\nsettings = 'drawn'\n{OPERATIONS_ONLY}\
         thorough = true\nrough = true\nlying_disks = {lying_disks}"
    );
    let mut case = RunSpec::parse("blackout.toml", &text).expect("a scenario");
    case.steps = Plan::blackout(3, 5_000, 8_000).steps;

    let _guard = crate::SIMULATING.lock();
    let run = OutputArgs::default().run(seed, || testing::run(&case, &[]));
    run.expect("a run")
}

fn fired_checkers(report: &Report) -> Vec<&'static str> {
    report
        .violations
        .iter()
        .map(|violation| violation.checker.name())
        .collect()
}

#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn raft_only_runs_pass_all_checks() {
    for seed in 1..=4 {
        let report = run_raft_only(seed, 20_000, false);
        assert!(report.ok, "{}", report.to_text(Detail::Full, true));
        assert!(report.counts["acknowledged"] > 500, "{:?}", report.counts);
    }
}

#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn raft_only_runs_detect_lying_disks() {
    for seed in 1..=4 {
        let report = run_raft_only(seed, 15_000, true);
        let checkers = fired_checkers(&report);
        assert!(
            checkers.contains(&"durability") || checkers.contains(&"agreement"),
            "seed {seed}: {checkers:?}"
        );
    }
}

#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn the_product_survives_a_blackout_and_lying_disks_are_detected() {
    let honest = blackout(1, false);
    assert!(honest.ok, "{}", honest.to_text(Detail::Full, true));
    assert!(honest.counts["done"] > 100, "{:?}", honest.counts);
    let lying = blackout(1, true);
    assert!(!lying.ok, "no checker detected the skipped syncs");
}

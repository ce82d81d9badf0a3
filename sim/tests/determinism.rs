//! Two runs of a seed give byte-identical traces, in one process and in two, so every failure can be
//! reproduced.

use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;

use sim::testing::{OutputArgs, RunSpec, run, run_raft_only};

/// The simulator that was built with the tests.
const SIM: &str = env!("CARGO_BIN_EXE_sim");

/// The virtual seconds of a quick run, and of one that is long enough to end with a steady phase.
const QUICK: &str = "4";
const WITH_STEADY_PHASE: &str = "10";

/// Runs a seed with the simulator binary `sim` and returns the digest of its trace.
fn trace(sim: &str, command: &str, seed: u64, virtual_s: &str) -> String {
    let seed = seed.to_string();
    let args = command
        .split(' ')
        .chain(["--seed", &seed, "--virtual-s", virtual_s, "--json"]);
    let out = Command::new(sim).args(args).output().expect("sim runs");
    let report: serde_json::Value = serde_json::from_slice(&out.stdout).expect("one JSON object");
    report["trace"].as_str().expect("a trace").to_owned()
}

#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn a_seed_gives_the_same_trace_twice_in_one_process() {
    let _guard = crate::SIMULATING.lock();
    let output = OutputArgs::default();
    for seed in [1, 2] {
        let case = RunSpec::of_seed(seed, 5, 12_000);
        let [first, second] = [(); 2].map(|()| output.run(seed, || run_raft_only(&case)).expect("a run"));
        assert!(first.events > 1_000, "only {} events", first.events);
        assert_eq!(first.trace, second.trace, "replicas, seed {seed}");
    }
    let case = RunSpec::of_seed(3, 5, 6_000);
    let [first, second] = [(); 2].map(|()| output.run(3, || run(&case, &[])).expect("a run"));
    assert!(first.events > 1_000, "only {} events", first.events);
    assert_eq!(
        (first.events, first.trace),
        (second.events, second.trace),
        "the product"
    );
}

#[test]
fn a_seed_gives_the_replicas_the_same_trace_in_two_processes() {
    compare([SIM, SIM], 2, 0, QUICK);
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_seed_gives_the_same_trace_in_two_processes_and_other_seeds_differ() {
    compare([SIM, SIM], 2, 1, QUICK);
}

#[test]
#[ignore = "needs the simulator that `.ci/release sim` builds"]
fn the_optimised_simulator_matches_this_build_and_repeats_many_seeds() {
    let optimised =
        &*std::env::var("GRIDSEAL_SIM_BINARY").expect("GRIDSEAL_SIM_BINARY names the optimised simulator");
    compare([SIM, optimised], 1, 1, QUICK);
    compare([optimised, optimised], 24, 12, QUICK);
    compare([optimised, optimised], 0, 3, WITH_STEADY_PHASE);
}

#[test]
#[ignore = "needs the simulator that `.ci/release planted` builds"]
fn planted_bugs_change_no_trace_while_disabled() {
    let with_bugs = concat!(env!("CARGO_MANIFEST_DIR"), "/../target/mutants/debug/sim");
    compare([SIM, with_bugs], 1, 2, QUICK);
}

/// Asserts that both simulators give the same trace for each seed, and that no two seeds share a trace. It
/// runs `replicas` seeds with Raft only, and `product` seeds with the whole product, once with one party and
/// once with three.
fn compare(sims: [&str; 2], replicas: u64, product: u64, virtual_s: &str) {
    let seeds = (0..replicas).map(|seed| ("raft", seed));
    let seeds = seeds.chain((0..product).map(|seed| ("run", seed)));
    // TLS session keys don't come from the seed, so this checks that they don't affect the trace.
    let seeds = seeds.chain((0..product).map(|seed| ("run --parties", seed)));
    let run = |sim, (command, seed)| ((command, seed), trace(sim, command, seed, virtual_s));
    // Each simulator has a core. They take the seeds in opposite orders, because runs that start together
    // could hide a use of the real clock.
    let (first, second) = std::thread::scope(|scope| {
        let first = scope.spawn(|| BTreeMap::from_iter(seeds.clone().map(|seed| run(sims[0], seed))));
        let second = BTreeMap::from_iter(seeds.clone().rev().map(|seed| run(sims[1], seed)));
        (first.join().expect("the first simulator's traces"), second)
    });
    for key @ (command, seed) in seeds {
        assert_eq!(first[&key], second[&key], "{command} --seed {seed}");
    }
    let traces = BTreeSet::from_iter(first.values());
    assert_eq!(
        traces.len() as u64,
        replicas + 2 * product,
        "two seeds gave the same trace"
    );
}

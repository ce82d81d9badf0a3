//! Every single fault of the scenario language, at both ends of its allowed range, keeps every guarantee on
//! three nodes.

use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};

use phrases::{Only, phrase};
use serde_json::Value;
use sim::testing::{RunSpec, fault_names};

/// The longest time that can be written. A fault with a built-in duration accepts it, and ends with the
/// scenario.
const FOREVER: &str = "18446744073709551615ms";
/// A long fault begins at 1 s. It then outlasts the deadlines for progress and for a hung disk.
const LONG_S: u64 = 17;
/// The deadlines for progress are 10 s longer between sites.
const LONG_BETWEEN_SITES_S: u64 = 27;

/// The faults that need `for`, and end by themselves.
pub(crate) const WITH_DURATION: &str = "pause blink-leader hang-leader stall-followers restart-follower strand-leader corner-leader undiallable-leader";

/// The fields of a fault besides `at` and `for`: one set, or those with the lowest and with the highest
/// value. Faults hit the leader where they can.
pub(crate) fn fields(name: &str) -> Vec<String> {
    let on_leader = |field: &str, values: &[&str]| {
        let values = values.iter();
        values
            .map(|value| format!("node = 'leader'\n{field} = '{value}'"))
            .collect()
    };
    let only = |fields: &str| vec![fields.to_owned()];
    match name {
        "ring" | "shatter" | "heal" | "smooth" | "crash-at-change" | "stall-followers"
        | "restart-follower" => only(""),
        _ if name.ends_with("-leader") => only(""),
        "good-link" => only("from = 1\nto = 2"),
        "slow-link" => ["", "by = '1ms'", "by = '10s'"]
            .map(|by| format!("from = 'leader'\nto = 2\n{by}"))
            .into(),
        "one-way" | "refuse" | "lossy-link" | "breaking-link" => only("from = 'leader'\nto = 2"),
        "cut" | "reset" | "lose-connections" | "wrong-disk" => only("node = 'leader'\nother = 2"),
        "start" | "quick-node" | "quick-disk" | "free-disk" | "current-build" | "promote" | "transfer" => {
            only("node = 2")
        }
        "partition" => only("nodes = ['leader']"),
        "wrong" => only("node = 1"),
        "join" => only("node = 4"),
        "crash" | "power-cut" => on_leader("loses", &["nothing", "everything"]),
        "slow-disk" => on_leader("by", &["1ms", "10s"]),
        "clock-jump" => on_leader("by", &["-9223372036854775807ms", "9223372036854775807ms"]),
        "round-trip" => on_leader("by", &["1ms", "10s"]),
        "packet-loss" => on_leader("by", &["0.0001%", "50%"]),
        "bandwidth" => on_leader("by", &["18446744073Gbit/s", "1kbit/s"]),
        "mtu" => on_leader("by", &["1499 bytes", "256 bytes"]),
        "tunnel-mtu" => [1499, 256]
            .map(|bytes| format!("nodes = ['leader']\nby = '{bytes} bytes'"))
            .into(),
        _ => only("node = 'leader'"),
    }
}

fn scenario(name: &str, fields: &str, duration_s: u64) -> String {
    // Reads keep the long runs cheap, and the first transfer keeps the leader from being the other node of a
    // pair.
    format!(
        "title = '{name}'\nseed = 1\nnodes = 3\nclients = 1\nsettings = 'drawn'\nduration = '{duration_s}s'\n\
         workload = {{ settle = 3, seal = 1, read = 8 }}\n\
         [[fault]]\nat = '700ms'\ndo = 'transfer'\nnode = 1\n\
         [[fault]]\nat = '1s'\ndo = '{name}'\n{fields}\n"
    )
}

/// The scenarios for a fault: each of its values for no time at all, if it takes `for`, and for as long as
/// the scenario lasts.
fn scenarios(name: &str) -> Vec<String> {
    let mut all = Vec::new();
    for fields in fields(name) {
        let shortest = scenario(name, &format!("{fields}\nfor = '0ms'"), 2);
        let takes_for = RunSpec::parse("shortest.toml", &shortest).is_ok();
        all.extend(takes_for.then_some(shortest));
        all.push(match name {
            _ if WITH_DURATION.split(' ').any(|known| known == name) => {
                scenario(name, &format!("{fields}\nfor = '{FOREVER}'"), LONG_S)
            }
            "round-trip" | "packet-loss" | "bandwidth" => scenario(name, &fields, LONG_BETWEEN_SITES_S),
            _ => scenario(name, &fields, if takes_for { LONG_S } else { 3 }),
        });
    }
    all
}

/// Runs a scenario, and returns its result if it passes.
fn run(scenario: &str) -> Result<Value, String> {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let file = dir.path().join("single.toml");
    std::fs::write(&file, scenario).expect("a file");
    let binary = std::env::var_os("GRIDSEAL_SIM_BINARY").unwrap_or(env!("CARGO_BIN_EXE_sim").into());
    let output = Command::new(binary)
        .args(["scenario", "--json"])
        .arg(file)
        .output();
    let output = output.expect("the simulator starts");
    let result: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
    let errors = String::from_utf8_lossy(&output.stderr);
    match output.status.success() {
        true => Ok(result),
        false => Err(format!("{scenario}{}{errors}\n", result["report"]["violations"])),
    }
}

#[test]
fn every_fault_has_valid_scenarios() {
    for scenario in fault_names().flat_map(scenarios) {
        RunSpec::parse("single.toml", &scenario).unwrap_or_else(|error| panic!("{error}\n{scenario}"));
    }
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_fault_that_is_longer_than_the_scenario_ends_with_it() {
    for (name, fields) in [
        ("slow-disk", "nodes = [1, 2, 3]\nby = '10s'".to_owned()),
        ("pause", format!("node = 'leader'\nfor = '{FOREVER}'")),
    ] {
        run(&scenario(name, &fields, 2)).unwrap_or_else(|failure| panic!("{failure}"));
    }
}

#[test]
fn beyond_the_supported_network_progress_is_not_checked() {
    let result = run(&scenario("round-trip", "by = '10s'", 2)).unwrap_or_else(|failure| panic!("{failure}"));
    for checker in ["majority progress", "certificate progress"] {
        let mut guarantees = result["guarantees"].as_array().expect("a list").iter();
        let progress = guarantees.find(|guarantee| guarantee["what"] == checker);
        assert_eq!(
            progress.expect(checker)["why"].as_str().expect("a reason"),
            Only(phrase!(
                "not checked: the network was worse than GridSeal supports"
            ))
        );
    }
}

/// `GRIDSEAL_FAULTS` selects some of the faults by name.
#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn every_single_fault_passes_at_both_ends_of_its_range() {
    let selected = std::env::var("GRIDSEAL_FAULTS").ok();
    let is_selected = |name: &&str| {
        selected
            .as_ref()
            .is_none_or(|all| all.split(' ').any(|one| one == *name))
    };
    let all = Vec::from_iter(fault_names().filter(is_selected).flat_map(scenarios));
    assert!(!all.is_empty(), "no fault is among {selected:?}");
    let (next, failures) = (AtomicUsize::new(0), parking_lot::Mutex::new(Vec::new()));
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(|| {
                while let Some(scenario) = all.get(next.fetch_add(1, Ordering::Relaxed)) {
                    let failure = run(scenario).err();
                    failures.lock().extend(failure);
                }
            });
        }
    });
    let failures = failures.into_inner();
    assert!(
        failures.is_empty(),
        "{} of {} failed:\n{}",
        failures.len(),
        all.len(),
        failures.join("\n")
    );
}

//! Finds what a scenario asks for that real processes can't do, or can't show.

use std::collections::BTreeSet;

use ledger::state::rules_version::NEWEST;

use crate::case::{Expect, RunSpec};
use crate::faults::Fault;

/// The faults for which [`is_supported`] holds, as an error lists them.
pub(super) const FAULTS: &str = "partition, cut, one-way, ring, bridge, shatter, isolate-leader, heal, reset, kill, start, pause, restart and transfer";

/// Names everything in the scenario that needs the simulator.
pub(super) fn unsupported(case: &RunSpec) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    for (key, is_set) in [
        ("rough", case.rough),
        ("drawn", case.drawn),
        ("corrupt", !case.corrupt.is_empty()),
        ("thorough", case.mix.thorough),
        ("generated_logs", case.mix.generated_logs),
        ("lying_disks", case.lying_disks),
        ("parties", case.parties),
        ("[[program]]", case.has_programs()),
    ] {
        if is_set {
            found.insert(format!("`{key}`"));
        }
    }
    if case.rules != Some(NEWEST) {
        found.insert(format!("older rules (write `rules = {NEWEST}`)"));
    }

    // The other services rely on the simulated clock, keys or genesis.
    let services = case
        .mix
        .services()
        .filter(|service| !matches!(*service, "bills" | "events"));
    found.extend(services.map(|service| format!("the service `{service}`")));

    let faults = Vec::from_iter(
        case.steps
            .iter()
            .map(|(_, fault)| fault)
            .filter(|fault| !is_supported(fault)),
    );
    // The step that `for` adds is not in the user's file.
    let is_implied = |step: &Fault| {
        step.is_ending()
            && faults
                .iter()
                .any(|fault| !fault.is_ending() && fault.undone_by().as_ref() == Some(step))
    };
    let written = faults.iter().filter(|fault| !is_implied(fault));
    found.extend(written.map(|fault| format!("the fault `{}`", fault.name())));

    for expect in &case.expect {
        if matches!(
            expect,
            Expect::Refuses(..) | Expect::AtLeast(..) | Expect::AtMost(..)
        ) || expect.broken() == Some("forgery")
        {
            found.insert(format!("the expectation `{expect}`"));
        }
    }
    found
}

fn is_supported(fault: &Fault) -> bool {
    matches!(
        fault.effect(),
        Fault::Partition(_)
            | Fault::Cut(..)
            | Fault::OneWay(..)
            | Fault::Ring
            | Fault::Bridge(_)
            | Fault::Shatter
            | Fault::IsolateLeader
            | Fault::Ends(_)
            | Fault::Heal
            | Fault::Reset(..)
            | Fault::Crash {
                silent: false,
                loss: None,
                ..
            }
            | Fault::Start(_)
            | Fault::Pause(..)
            | Fault::Restart(_)
            | Fault::Transfer(_)
    )
}

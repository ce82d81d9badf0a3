//! Finds what a scenario asks for that real processes can't do, or can't show.

use std::collections::BTreeSet;

use checkers::Checker;
use checkers::wording::list;

use crate::faults::duration::duration;
use crate::faults::{Fault, LineProperty, Loss, Mechanism, Step, Target};
use crate::scenario::mix::Service;
use crate::scenario::{Expect, RunSpec};
use crate::support::program;

/// The faults that real processes support, as an error lists them.
const FAULTS: &str = "partition, cut, one-way, ring, bridge, shatter, isolate-leader, reset, refuse, slow-link, round-trip, bandwidth, \
    packet-loss, kill, pause, restart, power-cut, clock-jump, slow-disk, fail-sync, full-disk and transfer";

/// Ten years. A real clock can't be set to every date.
const MAX_JUMP_MS: u64 = 87_600 * 3_600_000;

/// Says that real processes can't run `what`.
pub(super) fn refusal(what: &str) -> String {
    format!(
        "only `{} scenario` can run {what}. Real processes support the faults {FAULTS}",
        program::name()
    )
}

/// Refuses a scenario unless real processes can inject all of it.
pub(in crate::chaos) fn check(case: &RunSpec) -> Result<(), String> {
    let unsupported = unsupported(case);
    if !unsupported.is_empty() {
        return Err(refusal(&list(unsupported)));
    }
    check_overlaps(&case.steps)
}

/// Whether this is a fault of a node's disk.
pub(super) fn is_of_disk(fault: &Step) -> bool {
    matches!(fault.mechanism(), Mechanism::Sync | Mechanism::FullDisk)
}

/// Whether two faults can't be in force together. strace needs a running process, and an exit must have one
/// known cause.
pub(super) fn conflict(a: &Step, b: &Step) -> bool {
    let is_of_node = |fault: &Step| {
        is_of_disk(fault) || matches!(fault.mechanism(), Mechanism::Signal | Mechanism::PowerCut)
    };
    let have_same_end = a.undone_by().is_some() && a.undone_by() == b.undone_by();

    (is_of_disk(a) || is_of_disk(b))
        && is_of_node(a)
        && is_of_node(b)
        && a.nodes() == b.nodes()
        && !have_same_end
}

/// Finds the conflicts that are certain. Those that depend on who leads, or on how long a restart takes, show
/// during the run.
fn check_overlaps(steps: &[(u64, Step)]) -> Result<(), String> {
    let mut in_force: Vec<(u64, &Step)> = Vec::new();
    for (at_ms, step) in steps {
        in_force.retain(|(since_ms, fault)| match (fault, fault.undone_by()) {
            (Step::Inject(Fault::Pause { lasts_ms, .. }), _) => *at_ms <= since_ms.saturating_add(*lasts_ms),
            (_, Some(end)) => end != *step,
            (_, None) => since_ms == at_ms,
        });

        if let Some((since_ms, earlier)) = in_force.iter().find(|(_, earlier)| conflict(earlier, step)) {
            return Err(format!(
                "`{}` at {} overlaps `{}` from {} on node {}. On real processes, a fault of a disk can't overlap another fault of that node's \
                 process or disk, so let one begin later than the other ends",
                step.name(),
                duration(*at_ms),
                earlier.name(),
                duration(*since_ms),
                step.nodes()[0]
            ));
        }
        in_force.push((*at_ms, step));
    }
    Ok(())
}

/// The oldest rules that a run on real processes supports.
const MIN_RULES: u32 = 5;

/// Names everything in the scenario that needs the simulator.
fn unsupported(case: &RunSpec) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    for (key, is_set) in [
        ("rough", case.rough),
        ("drawn", case.drawn.is_on()),
        ("corrupt", case.corrupt.len() > case.wrong_from_ms().len()),
        ("generated_logs", case.mix.generated_logs),
        ("lying_disks", case.lying_disks),
        ("parties", case.parties),
        ("[[program]]", case.has_programs()),
    ] {
        if is_set {
            found.insert(format!("`{key}`"));
        }
    }
    if case.rules < MIN_RULES {
        found.insert("older rules (remove `rules`)".to_owned());
    }

    // The other services rely on the simulated clock, keys or genesis.
    let services = case
        .mix
        .services()
        .filter(|service| !matches!(service, Service::Bills | Service::Events));
    found.extend(services.map(|service| format!("the service `{}`", service.name())));

    let steps = case.steps.iter().map(|(_, step)| step.effect());
    found.extend(steps.filter_map(unsupported_step));

    for expect in &case.expect {
        if matches!(expect, Expect::Refuses(..)) || expect.broken() == Some(Checker::Forgery) {
            found.insert(format!("the expectation `{expect}`"));
        }
    }
    found
}

fn unsupported_step(step: Step<Target>) -> Option<String> {
    match step {
        Step::Inject(Fault::Line {
            property: LineProperty::PacketLoss,
            value: per_million,
            ..
        }) if per_million % 10_000 != 0 => Some("a `packet-loss` that isn't a whole percentage".to_owned()),
        Step::Inject(Fault::Crash {
            silent: true, loss, ..
        }) if loss != Some(Loss::Everything) => {
            Some("a `power-cut` that doesn't lose `everything`".to_owned())
        }
        Step::Inject(Fault::Clock { by_ms, .. }) if by_ms.unsigned_abs() > MAX_JUMP_MS => {
            Some("a `clock-jump` by over ten years".to_owned())
        }
        _ if step.mechanism() == Mechanism::Unsupported => Some(format!("the fault `{}`", step.name())),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::syntax::tests::examples;

    #[test]
    fn the_error_lists_exactly_the_faults_that_have_a_mechanism() {
        let mut supported = BTreeSet::new();
        for (name, fault) in examples() {
            if !matches!(fault.mechanism(), Mechanism::Unsupported | Mechanism::Ending) {
                supported.insert(name);
            }
        }

        let listed = FAULTS.replace(" and ", ", ");
        assert_eq!(
            BTreeSet::from_iter(listed.split(", ")),
            supported,
            "update `FAULTS`"
        );
    }

    #[test]
    fn a_disk_fault_may_overlap_only_its_own_kind_on_its_node() {
        let of_disk = ["slow-disk", "full-disk", "fail-sync"];
        let lasting = ["slow-disk", "full-disk", "kill", "power-cut", "pause"];
        for first in lasting {
            for second in lasting.into_iter().chain(["fail-sync", "restart"]) {
                let lasts = if lasting.contains(&second) {
                    ", for = '1s'"
                } else {
                    ""
                };
                let is_refused = |at: &str, node: u64| {
                    let text = format!(
                        "title = 't'\nfault = [{{ at = '1s', do = '{first}', node = 1, for = '2s' }}, \
                         {{ at = '{at}', do = '{second}', node = {node}{lasts} }}]"
                    );
                    check(&RunSpec::parse("s.toml", &text).unwrap()).is_err()
                };

                let conflicts = first != second && (of_disk.contains(&first) || of_disk.contains(&second));
                assert_eq!(is_refused("2s", 1), conflicts, "{first}, {second}");
                assert!(
                    !is_refused("2s", 2) && !is_refused("3001ms", 1),
                    "{first}, {second}"
                );
            }
        }
    }
}

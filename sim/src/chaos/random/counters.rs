//! The counters of a random run's faults.

use crate::faults::timeline::EventKind;
use crate::faults::{Fault, LineProperty, Step};
use crate::outcome::Report;

/// Counts the faults that were injected or found no target, and adds the states that were reached.
pub(super) fn add_to(report: &mut Report) {
    let injected = report.timeline.spans().into_iter().flat_map(|span| span.faults);
    let mut names = Vec::from_iter(injected.filter_map(|fault| of_node(&fault).or(of_link(&fault.into()))));

    // A `fail-sync` that was injected but found no sync has a counter of its own.
    let was_injected = |due_ms: u64, step: &Step| {
        let injection = EventKind::Step(step.clone());
        report
            .timeline
            .events
            .iter()
            .any(|event| event.at_ms == due_ms && event.what == injection)
    };
    for (due_ms, step, _) in report.timeline.missed() {
        if of_link(step).is_some() {
            names.push("faults that found no link");
        } else if !was_injected(due_ms, step) {
            names.push("faults that found their node down");
        }
    }

    for name in names {
        report.count(name, 1);
    }
    report.counts.extend(&report.reached);
}

fn of_link(step: &Step) -> Option<&'static str> {
    let Step::Inject(fault) = step.effect() else {
        return None;
    };
    match fault {
        Fault::Link { .. } => Some("delayed links"),
        Fault::Line {
            property: LineProperty::Bandwidth,
            ..
        } => Some("slow links"),
        Fault::Line {
            property: LineProperty::PacketLoss,
            ..
        } => Some("lossy links"),
        Fault::Refuse { .. } => Some("refusals"),
        Fault::Reset { .. } => Some("resets"),
        _ => step.effect().cuts().then_some("cuts"),
    }
}

/// Failing syncs are counted where their outcome is seen.
fn of_node(fault: &Fault) -> Option<&'static str> {
    match fault {
        Fault::Crash { loss: None, .. } => Some("kills"),
        Fault::Crash { .. } => Some("power cuts"),
        Fault::Pause { .. } => Some("stops"),
        Fault::LateDisk { .. } => Some("slow disks"),
        Fault::FullDisk { .. } => Some("full disks"),
        Fault::Clock { .. } => Some("clocks that jumped"),
        _ => None,
    }
}

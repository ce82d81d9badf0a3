//! What a reader must know about a run in order not to misread its figures.

use super::waits::outage::has_fault_before;
use crate::faults::moments::Moments;
use crate::faults::shortage::Shortage;
use crate::faults::timeline::{EventKind, Role};
use crate::outcome::Report;
use crate::scenario::RunSpec;
use crate::scenario::settings::{self, NodeSettings};

const FOUNDING: &str = "A fault hit the founding of the cluster, before it had its first leader. To test a running cluster, let the fault begin later.";
const FORGED_LOG: &str =
    "A dishonest node was set to forge the log, so the run had no final checks, in which the bills are read.";

impl RunSpec {
    pub(crate) fn notes(&self, report: &Report) -> Vec<String> {
        let of_meters = self.trade.iter().flat_map(|trade| trade.sources.notes.clone());
        let mut notes = Vec::from_iter(of_meters.chain(self.timing_notes()));
        let of_faults = self.brief_fault_warnings();
        notes.extend(of_faults.iter().map(|warning| format!("Warning: {warning}")));

        notes.extend(shortage_note(report));
        if has_disturbed_founding(report) {
            notes.push(FOUNDING.to_owned());
        }
        if self.trade.is_some() && self.has_log_forger() {
            notes.push(FORGED_LOG.to_owned());
        }
        notes
    }

    /// Those of the [`Self::notes`] that warn of the scenario's input, without their label.
    pub(crate) fn warnings(&self) -> Vec<String> {
        let of_meters = self.trade.iter().flat_map(|trade| trade.sources.warnings.clone());
        of_meters.chain(self.brief_fault_warnings()).collect()
    }

    /// How to make the nodes of a scenario file more like real ones. A random run has no file to edit.
    pub(crate) fn advice(&self) -> Option<String> {
        (self.settings == NodeSettings::Drawn).then(|| settings::ADVICE.to_owned())
    }

    /// A user who writes `for = "6s"` with a time of day may well mean virtual seconds.
    fn brief_fault_warnings(&self) -> Vec<String> {
        let heartbeat_ms = self.heartbeat_ms();
        let faults = self.trade.iter().flat_map(|trade| &trade.sources.faults_on_clock);
        let brief = faults.filter(|fault| fault.virtual_ms < heartbeat_ms);
        let warnings = brief.map(|fault| {
            format!(
                "the `{}` at {} lasts only {} ms of virtual time, which is less than a heartbeat of {heartbeat_ms} ms, so the nodes \
                 may not notice it. Its length is on the day's clock, where `15m` is one virtual second.",
                fault.name, fault.at, fault.virtual_ms
            )
        });
        warnings.collect()
    }
}

fn shortage_note(report: &Report) -> Option<String> {
    let events = &report.timeline.events;
    let shortage = Shortage::of(events)?;
    Some(format!(
        "At {}, {}. With so few, {}, and the guarantees that need them were not checked.",
        Moments::of(events).at(shortage.from_ms),
        shortage.describe(),
        shortage.consequence()
    ))
}

fn has_disturbed_founding(report: &Report) -> bool {
    // The time of real processes counts from when they have a leader.
    if report.is_real() {
        return false;
    }

    let events = &report.timeline.events;
    let first_leader = events.iter().find(|event| {
        matches!(
            event.what,
            EventKind::Role {
                role: Role::Leads,
                ..
            }
        )
    });
    has_fault_before(events, first_leader.map_or(u64::MAX, |event| event.at_ms))
}

//! Measures a run's [`Availability`] and [`Latency`] from its timeline. Only what began before the final
//! checks counts.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::waits;
use super::waits::outage::{self, Step, endings, outages};
use super::waits::sidelined::{self, Sidelined, Write, overlap};
use crate::faults::timeline::{Event, EventKind};
use crate::outcome::run_report::RunReport;
use crate::report::availability::{Availability, Wait, WaitAtNode, Warning};
use crate::report::latency::{Distribution, Latency};
use crate::scenario::trade::Trade;

impl RunReport {
    pub(crate) fn availability(&self, trade: Option<&Trade>) -> Availability {
        let report = &self.report;
        let events = &self.report.timeline.events;
        let end_ms = report.faults_end_ms();
        let terms = events.iter().filter_map(|event| match event.what {
            EventKind::Role { term: term @ 1.., .. } if event.at_ms < end_ms => Some(term),
            _ => None,
        });
        let warnings = self.warnings.iter().map(|(message, times_ms)| Warning {
            message: message.clone(),
            count: times_ms.iter().filter(|at_ms| **at_ms < end_ms).count() as u64,
        });

        let all_writes = sidelined::writes(events);
        let sidelined = Sidelined::of(events);
        let writes = sidelined.leave_out(&all_writes);
        let longest_outage = waits::writes(events, end_ms).ok();
        let longest_outage = longest_outage.map(|outage| outage.wait.figure());

        let failed = endings(&writes).filter(|(attempt, ended_ms, ending)| {
            let overlaps = |wait: Wait| attempt.asked_ms < wait.from_ms + wait.ms && *ended_ms > wait.from_ms;
            *ending == Step::Failed && longest_outage.is_some_and(overlaps)
        });
        let certificates = waits::certificates(events, trade, end_ms).ok();
        let longest_certificate_wait =
            certificates.map(|longest| longest.polled_if(report.is_real()).wait.figure());

        Availability {
            longest_outage,
            test_writes: outage::has_test_writes(events),
            is_of_trade: trade.is_some(),
            longest_cut_off_wait: longest_sidelined(&sidelined, &all_writes, end_ms),
            is_real: report.is_real(),
            outage_nodes: failed.map(|(attempt, ..)| attempt.node).collect(),
            longest_certificate_wait,
            elections: BTreeSet::from_iter(terms).len() as u64,
            commonest_warning: warnings
                .filter(|warning| warning.count > 0)
                .min_by_key(|warning| Reverse(warning.count)),
        }
    }

    /// The latencies of a trade's meter values and blocks that began before `until_ms`, however late they
    /// ended.
    pub(crate) fn latency(&self, until_ms: u64) -> Latency {
        let events = &self.report.timeline.events;
        let distribution = |waits: Vec<Wait>| {
            let counted = waits
                .into_iter()
                .filter(|wait| wait.from_ms < until_ms && !wait.ongoing);
            Distribution::from_iter(counted.map(|wait| wait.ms))
        };

        let mut certificate = distribution(waits::block_waits(events));
        if self.report.is_real() {
            certificate = certificate.polled();
        }
        Latency {
            write: distribution(value_waits(events)),
            certificate,
        }
    }
}

/// For each confirmed meter value of a trade: the time from when it was due, which includes its wait behind
/// earlier requests.
fn value_waits(events: &[Event]) -> Vec<Wait> {
    let mut waits = Vec::new();
    for event in events {
        // The first epoch's values also wait for the connections from their client to the leader.
        if let EventKind::ValuesConfirmed {
            epoch: 2..,
            due_ms,
            count,
        } = event.what
        {
            let wait = Wait::between(due_ms, event.at_ms.max(due_ms), false);
            waits.extend(std::iter::repeat_n(wait, count));
        }
    }
    waits
}

/// The longest time in which a sidelined node acknowledged none of its own clients' writes.
fn longest_sidelined(sidelined: &Sidelined, writes: &[Write], end_ms: u64) -> Option<WaitAtNode> {
    let mut waits = Vec::new();
    for (&node, periods) in &sidelined.periods {
        let own = Vec::from_iter(writes.iter().filter(|(_, attempt)| attempt.node == node).cloned());
        for wait in outages(&own, end_ms) {
            if periods
                .iter()
                .any(|period| overlap(period, &(wait.from_ms..wait.from_ms + wait.ms)))
            {
                waits.push(WaitAtNode { node, wait });
            }
        }
    }
    waits.into_iter().min_by_key(|at_node| Reverse(at_node.wait.ms))
}

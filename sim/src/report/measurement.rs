//! Measures a run's [`Availability`] and [`Latency`] from its timeline. Only what began before the final
//! checks counts.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::client_write::Write;
use super::waits;
use super::waits::outage::{self, outages};
use super::waits::sidelined::{Sidelined, overlap};
use crate::faults::timeline::{Event, EventKind};
use crate::outcome::Report;
use crate::report::availability::{Availability, Wait, WaitAtNode, Warning};
use crate::report::latency::{Distribution, Latency};
use crate::scenario::trade::Trade;

impl Report {
    pub(crate) fn availability(&self, trade: Option<&Trade>) -> Availability {
        let events = &self.timeline.events;
        let end_ms = self.faults_end_ms();

        let sidelined = Sidelined::of(events);
        let longest_outage = waits::writes(events, end_ms).ok();
        let longest_outage = longest_outage.map(|outage| outage.wait.figure());
        let mut outage_nodes = BTreeSet::new();
        if let Some(outage) = longest_outage {
            for write in sidelined.leave_out(Write::all(events)) {
                if write.has_failed() && write.asked_ms < outage.until_ms() && write.ended_ms > outage.from_ms
                {
                    outage_nodes.insert(write.node);
                }
            }
        }

        let certificates = waits::certificates(events, trade, end_ms).ok();
        let certificates = certificates.map(|longest| longest.polled_if(self.is_real()));

        Availability {
            longest_outage,
            test_writes: outage::has_test_writes(events),
            is_of_trade: trade.is_some(),
            longest_cut_off_wait: longest_sidelined(&sidelined, events, end_ms),
            is_real: self.is_real(),
            outage_nodes,
            longest_certificate_wait: certificates.map(|longest| longest.wait.figure()),
            longest_final_seal_wait: self.final_seal_wait(trade),
            longest_new_leader_wait: waits::longest_without_leader(events, end_ms),
            elections: elections(events, end_ms),
            commonest_warning: self.commonest_warning(end_ms),
        }
    }

    pub(crate) fn final_seal_wait(&self, trade: Option<&Trade>) -> Option<Wait> {
        let longest = waits::final_seals(&self.timeline.events, &self.awaited_seals, trade).ok()?;
        Some(longest.polled_if(self.is_real()).wait.figure())
    }

    fn commonest_warning(&self, end_ms: u64) -> Option<Warning> {
        let warnings = self.warnings.iter().map(|(message, times_ms)| Warning {
            message: message.clone(),
            count: times_ms.iter().filter(|at_ms| **at_ms < end_ms).count() as u64,
        });
        let logged = warnings.filter(|warning| warning.count > 0);
        logged.min_by_key(|warning| Reverse(warning.count))
    }

    /// The latencies of a trade's meter values and blocks that began before `until_ms`, however late they
    /// ended.
    pub(crate) fn latency(&self, trade: &Trade, until_ms: u64) -> Latency {
        let events = &self.timeline.events;
        let distribution = |mut waits: Vec<Wait>| {
            waits.retain(|wait| wait.from_ms < until_ms);
            let unended = waits.extract_if(.., |wait| wait.ongoing).count();
            Distribution::new(waits.iter().map(|wait| wait.ms), unended)
        };

        let mut certificate = distribution(waits::block_waits(events));
        if self.is_real() {
            certificate = certificate.polled();
        }
        Latency {
            write: distribution(waits::value_waits(events, trade)),
            certificate,
        }
    }
}

/// Every term begins with an election.
fn elections(events: &[Event], end_ms: u64) -> u64 {
    let terms = events.iter().filter_map(|event| match event.what {
        EventKind::Role { term: term @ 1.., .. } if event.at_ms < end_ms => Some(term),
        _ => None,
    });
    BTreeSet::from_iter(terms).len() as u64
}

/// The longest time in which a sidelined node acknowledged none of its own clients' writes.
fn longest_sidelined(sidelined: &Sidelined, events: &[Event], end_ms: u64) -> Option<WaitAtNode> {
    let mut waits = Vec::new();
    for (&node, periods) in &sidelined.periods {
        let own = Vec::from_iter(Write::sent_to(node, events));
        for wait in outages(&own, end_ms) {
            let waited = wait.from_ms..wait.until_ms();
            if periods.iter().any(|period| overlap(period, &waited)) {
                waits.push(WaitAtNode { node, wait });
            }
        }
    }
    waits.into_iter().min_by_key(|at_node| Reverse(at_node.wait.ms))
}

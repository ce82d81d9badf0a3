//! Measures a run's [`Availability`] and [`Latency`] from its timeline, up to the start of the final checks.

pub(super) mod outage;
pub(super) mod sidelined;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use self::sidelined::{Sidelined, Write, overlap};
use super::run_report::RunReport;
use crate::faults::timeline::{Attempt, AttemptResult, Event, EventKind};
use crate::support::availability::{Availability, Wait, WaitAtNode, Warning, longest};
use crate::support::latency::{Distribution, Latency, polled_bound_ms};

/// After a failed write, clients count as still trying if one of them sends another within this time.
const RETRY_MS: u64 = 5_000;

impl RunReport {
    pub(crate) fn availability(&self) -> Availability {
        let report = &self.report;
        let events = &self.report.timeline.events;
        let end_ms = report.timeline.quiet_ms().unwrap_or(report.end_ms());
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
        let test_writes = outage::has_test_writes(events);
        let longest_outage = if test_writes {
            longest(&outage::tick_waits(events, end_ms))
        } else {
            longest(&outages(&writes, end_ms))
        };

        let failed = endings(&writes).filter(|(attempt, ended_ms, ending)| {
            let overlaps = |wait: Wait| attempt.asked_ms < wait.from_ms + wait.ms && *ended_ms > wait.from_ms;
            *ending == Step::Failed && longest_outage.is_some_and(overlaps)
        });
        let mut longest_certificate_wait = longest(&certificate_waits(events, end_ms));
        if report.is_real()
            && let Some(wait) = &mut longest_certificate_wait
        {
            wait.ms = polled_bound_ms(wait.ms);
        }

        Availability {
            longest_outage,
            test_writes,
            is_of_trade: false,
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

        let mut certificate = distribution(certificate_waits(events, u64::MAX));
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

/// What happens to a write. Of simultaneous steps, the earlier variant comes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Step {
    Sent,
    Failed,
    Acknowledged,
}

/// The clients' writes, each with the time and the kind of its end.
fn endings(writes: &[Write]) -> impl Iterator<Item = (&Attempt, u64, Step)> {
    writes.iter().filter_map(|(ended_ms, attempt)| {
        let ending = match attempt.heard {
            AttemptResult::Done => Step::Acknowledged,
            AttemptResult::Refused(429 | 500.., _) | AttemptResult::Unsure(_) | AttemptResult::NoResponse => {
                Step::Failed
            }
            // The request itself was wrong.
            AttemptResult::Refused(..) => return None,
        };
        Some((attempt, *ended_ms, ending))
    })
}

/// The periods before `end_ms` in which clients tried to write and no write was acknowledged.
fn outages(writes: &[Write], end_ms: u64) -> Vec<Wait> {
    let steps = endings(writes)
        .flat_map(|(attempt, ended_ms, ending)| [(attempt.asked_ms, Step::Sent), (ended_ms, ending)]);
    let mut steps = Vec::from_iter(steps);
    steps.retain(|(at_ms, _)| *at_ms < end_ms);
    steps.sort_unstable();
    let mut outages = Vec::new();
    let mut since_ms = None;
    let mut open = 0_u64;
    let mut previous_ms = 0;
    for (at_ms, step) in steps {
        if open == 0 && at_ms > previous_ms + RETRY_MS {
            outages.extend(
                since_ms
                    .take()
                    .map(|since_ms| Wait::between(since_ms, previous_ms, false)),
            );
        }
        let began_ms = *since_ms.get_or_insert(at_ms);
        open = if step == Step::Sent {
            open + 1
        } else {
            open.saturating_sub(1)
        };
        if step == Step::Acknowledged {
            outages.push(Wait::between(began_ms, at_ms, false));
            since_ms = (open > 0).then_some(at_ms);
        }
        previous_ms = at_ms;
    }
    let ongoing = open > 0 || end_ms <= previous_ms + RETRY_MS;
    let until_ms = if ongoing { end_ms } else { previous_ms };
    outages.extend(since_ms.map(|since_ms| Wait::between(since_ms, until_ms, ongoing)));
    outages
}

/// For each block with seals: the time from when a node first had it until a node had its certificate, or
/// until `end_ms`.
pub(super) fn certificate_waits(events: &[Event], end_ms: u64) -> Vec<Wait> {
    let mut waits = Vec::new();
    let mut made_ms = BTreeMap::new();
    let mut certified = 0;
    for event in events.iter().filter(|event| event.at_ms < end_ms) {
        match event.what {
            EventKind::NewestBlock {
                index,
                new_seals: 1..,
                ..
            } => {
                made_ms.insert(index, event.at_ms);
            }
            EventKind::Certified(index, _) | EventKind::FirstCertified(index) => {
                certified = certified.max(index)
            }
            _ => continue,
        }
        let done = made_ms.extract_if(..=certified, |_, _| true);
        waits.extend(done.map(|(_, from_ms)| Wait::between(from_ms, event.at_ms, false)));
    }
    waits.extend(
        made_ms
            .into_values()
            .map(|from_ms| Wait::between(from_ms, end_ms, true)),
    );
    waits
}

#[cfg(test)]
mod tests {
    use super::AttemptResult::{Done, NoResponse, Refused};
    use super::*;
    use crate::support::trace::Origin;

    fn event(at_ms: u64, what: EventKind) -> Event {
        let who = Origin::World;
        Event { at_ms, who, what }
    }

    /// The longest outage of writes with these starts, ends and results, in a run whose final checks begin at
    /// 60 s.
    fn outage(writes: &[(u64, u64, AttemptResult)]) -> Option<Wait> {
        let write = |(asked_ms, at_ms, heard): &(u64, u64, AttemptResult)| {
            let attempt = Attempt {
                key: String::new(),
                node: 1,
                action: "balancing.addSettlement".into(),
                asked_ms: *asked_ms,
                heard: heard.clone(),
            };
            (*at_ms, attempt)
        };
        longest(&outages(&Vec::from_iter(writes.iter().map(write)), 60_000))
    }

    #[test]
    fn an_outage_lasts_while_clients_try_and_ends_with_any_acknowledgement() {
        for (writes, expected) in [
            (vec![], None),
            (vec![(10, 900, Refused(409, String::new()))], None),
            // Idle clients are no outage, even after a failure.
            (
                vec![(0, 5, Done), (30_000, 30_008, Done)],
                Some(Wait::between(30_000, 30_008, false)),
            ),
            (
                vec![(100, 300, NoResponse), (30_000, 30_008, Done)],
                Some(Wait::between(100, 300, false)),
            ),
            (vec![(100, 300, NoResponse)], Some(Wait::between(100, 300, false))),
            // The pauses between retries count.
            (
                vec![
                    (100, 101, NoResponse),
                    (3_000, 3_001, NoResponse),
                    (6_000, 6_010, Done),
                ],
                Some(Wait::between(100, 6_010, false)),
            ),
            (
                vec![(1_000, 1_005, Done), (0, 4_000, NoResponse), (3_990, 4_000, Done)],
                Some(Wait::between(1_005, 4_000, false)),
            ),
            // The final checks don't.
            (
                vec![(7_000, 61_000, Done), (61_000, 200_000, Done)],
                Some(Wait::between(7_000, 60_000, true)),
            ),
        ] {
            assert_eq!(outage(&writes), expected, "{writes:?}");
        }
    }

    #[test]
    fn a_block_waits_until_any_node_has_its_certificate_or_a_later_one() {
        let block = |index, new_seals| EventKind::NewestBlock {
            index,
            digest: String::new(),
            new_seals,
        };
        let events = [
            event(100, block(3, 1)),
            event(150, block(3, 0)),
            event(200, block(5, 2)),
            event(900, EventKind::Certified(5, 5)),
            event(950, EventKind::Certified(3, 5)),
            event(1_000, block(8, 1)),
            event(5_000, EventKind::Certified(8, 8)),
        ];
        assert_eq!(
            certificate_waits(&events, 1_200),
            [
                Wait::between(100, 900, false),
                Wait::between(200, 900, false),
                Wait::between(1_000, 1_200, true)
            ]
        );
    }
}

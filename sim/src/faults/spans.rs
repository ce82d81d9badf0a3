//! Derives from a timeline when each fault was in force.

use std::collections::BTreeSet;
use std::ops::Range;

use checkers::wording::{list, nodes};

use super::description::End;
use super::timeline::{Event, EventKind, Timeline};
use super::{Ending, Fault, Partition, Step};
use crate::support::trace::Origin;

/// Faults that began and ended together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Span {
    /// In virtual milliseconds. It is empty for a fault without a duration, such as a reset.
    pub(crate) lasts: Range<u64>,
    pub(crate) faults: Vec<Fault>,
}

impl Span {
    /// Its faults in words, for headings.
    pub(crate) fn describe(&self) -> String {
        list(self.faults.iter().map(|fault| match fault {
            Fault::Partition(Partition::Split { side }) if side.len() == 1 => {
                format!("{} is cut off from the other nodes", nodes(side))
            }
            Fault::Partition(Partition::Split { side }) => {
                format!("{} are cut off from the other nodes", nodes(side))
            }
            fault => fault.to_string(),
        }))
    }
}

impl Step {
    /// Whether this has no further effect while an equal fault is in force.
    fn is_idempotent(&self) -> bool {
        self.undone_by().is_some()
            && !matches!(self, Step::Inject(Fault::Clock { .. } | Fault::IsolateLeader))
    }
}

impl Timeline {
    /// When the planned faults ended and the final checks began, if the run got that far.
    pub(crate) fn quiet_ms(&self) -> Option<u64> {
        let quiet = self.events.iter().find(|event| event.what == EventKind::Quiet);
        quiet.map(|event| event.at_ms)
    }

    /// The faults that had no effect, each with the time at which it was due and the reason.
    pub(crate) fn missed(&self) -> impl Iterator<Item = (u64, &Step, &'static str)> {
        self.events.iter().filter_map(|event| match &event.what {
            EventKind::Missed { due_ms, step, why } => Some((*due_ms, step, *why)),
            _ => None,
        })
    }

    /// The planned faults that took effect, in the order in which they began. Admin commands and the final
    /// checks' faults are left out.
    pub(crate) fn spans(&self) -> Vec<Span> {
        let mut spans: Vec<Span> = Vec::new();
        for (lasts, fault) in self.periods() {
            match spans.iter_mut().find(|span| span.lasts == lasts) {
                Some(span) => span.faults.push(fault.clone()),
                None => spans.push(Span {
                    lasts,
                    faults: vec![fault.clone()],
                }),
            }
        }
        spans
    }

    /// Like [`Timeline::spans`], for each fault by itself. Equal faults that overlap have one period.
    fn periods(&self) -> Vec<(Range<u64>, &Fault)> {
        let last_ms = self.events.last().map_or(0, |event| event.at_ms);
        let quiet_ms = self.quiet_ms();
        let is_relevant = |event: &&Event| {
            matches!(event.what, EventKind::Step(_) | EventKind::Up)
                && quiet_ms.is_none_or(|quiet_ms| event.at_ms < quiet_ms)
        };
        let events: Vec<&Event> = self.events.iter().filter(is_relevant).collect();

        // These two kill the node even if it has no such file.
        let missed = self.missed().filter(|(_, step, _)| {
            !matches!(
                step,
                Step::Inject(Fault::LoseFile { .. } | Fault::ShortenFile { .. })
            )
        });
        let missed: Vec<_> = missed.map(|(due_ms, step, _)| (due_ms, step)).collect();

        let mut periods: Vec<(Range<u64>, &Fault)> = Vec::new();
        // The steps that end only one fault, and have ended theirs. The jump that ends a clock jump is not a
        // fault of its own.
        let mut used = BTreeSet::new();
        for (position, event) in events.iter().enumerate() {
            let EventKind::Step(injection @ Step::Inject(fault)) = &event.what else {
                continue;
            };
            if used.contains(&position) || missed.contains(&(event.at_ms, injection)) {
                continue;
            }

            // A fault lasts until the end of the fault phase, of its own duration, or its ending step,
            // whichever comes first.
            let mut until_ms = quiet_ms.unwrap_or(last_ms);
            if let Some(ms) = injection.lasts_in_all() {
                until_ms = until_ms.min(event.at_ms.saturating_add(ms));
            }
            let mut later = position + 1..events.len();
            if let Some(ending) = later.find(|later| !used.contains(later) && ends(events[*later], injection))
            {
                until_ms = until_ms.min(events[ending].at_ms);
                if matches!(&events[ending].what, EventKind::Step(step) if !step.ends_overlapping()) {
                    used.insert(ending);
                }
            }

            let continued = periods.iter_mut().find(|(lasts, earlier)| {
                *earlier == fault && lasts.end >= event.at_ms && injection.is_idempotent()
            });
            match continued {
                Some((lasts, _)) => lasts.end = lasts.end.max(until_ms),
                None => periods.push((event.at_ms..until_ms, fault)),
            }
        }
        periods
    }

    /// When the last fault ended that could keep a node from following the others, apart from its being down.
    /// 0 if there was none.
    pub(crate) fn hindered_until_ms(&self, node: u64) -> u64 {
        let periods = self.periods();
        let named = periods.iter().filter(|(_, fault)| fault.hinders(node));

        // These also cover the faults that name other nodes, or none.
        let observed = self.of(node).filter_map(|event| match event.what {
            EventKind::Paused(until_ms) => Some(until_ms),
            EventKind::CutOff(false) => Some(event.at_ms),
            _ => None,
        });

        let last_ms = named
            .map(|(lasts, _)| lasts.end)
            .chain(observed)
            .chain(mutual_refusals_until_ms(&periods, node))
            .max();
        last_ms.unwrap_or(0).min(self.quiet_ms().unwrap_or(u64::MAX))
    }
}

/// When a node and a peer last refused each other's connections, which leaves them without a link.
fn mutual_refusals_until_ms(periods: &[(Range<u64>, &Fault)], node: u64) -> Option<u64> {
    let mut until_ms = None;
    for (outbound, fault) in periods {
        let Fault::Refuse { from, to: peer } = **fault else {
            continue;
        };
        for (inbound, other) in periods {
            let end_ms = outbound.end.min(inbound.end);
            if from == node
                && **other == (Fault::Refuse { from: peer, to: node })
                && outbound.start.max(inbound.start) < end_ms
            {
                until_ms = until_ms.max(Some(end_ms));
            }
        }
    }
    until_ms
}

/// Whether an event ends an earlier fault.
fn ends(event: &Event, fault: &Step) -> bool {
    match (fault.how_it_ends(), &event.what) {
        (End::NextStart(node), what) => *what == EventKind::Up && event.who == Origin::Node(node),
        (End::HealedOrAfter { .. }, what) => matches!(what, EventKind::Step(Step::End(Ending::Heal))),
        (_, EventKind::Step(step)) => step.undoes(fault) || step.replaces(fault),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::{LineProperty, LinkKind};

    #[test]
    fn only_a_fault_that_keeps_a_node_from_following_postpones_its_deadline() {
        let line = |property| {
            vec![Step::Inject(Fault::Line {
                node: 2,
                property,
                value: 300,
            })]
        };
        for (faults, until_ms) in [
            (line(LineProperty::RoundTrip), 0),
            (line(LineProperty::PacketLoss), 0),
            (line(LineProperty::Bandwidth), 0),
            (
                vec![Step::Inject(Fault::Link {
                    from: 1,
                    to: 2,
                    kind: LinkKind::Delayed(20),
                })],
                0,
            ),
            (
                vec![
                    Step::Inject(Fault::Refuse { from: 1, to: 2 }),
                    Step::Inject(Fault::Refuse { from: 2, to: 3 }),
                ],
                0,
            ),
            (
                vec![
                    Step::Inject(Fault::Refuse { from: 1, to: 3 }),
                    Step::Inject(Fault::Refuse { from: 3, to: 1 }),
                ],
                0,
            ),
            (
                vec![
                    Step::Inject(Fault::Refuse { from: 1, to: 2 }),
                    Step::Inject(Fault::Refuse { from: 2, to: 1 }),
                ],
                100,
            ),
            (line(LineProperty::Mtu), 100),
            (vec![Step::from(Partition::Cut { node: 1, other: 2 })], 100),
        ] {
            let begun = faults.iter().map(|fault| (10, EventKind::Step(fault.clone())));
            let events = begun.chain([(100, EventKind::Quiet)]);
            let who = Origin::World;
            let timeline = Timeline {
                events: events.map(|(at_ms, what)| Event { at_ms, who, what }).collect(),
                begun: Vec::new(),
            };
            assert_eq!(timeline.hindered_until_ms(2), until_ms, "{faults:?}");
        }
    }

    #[test]
    fn a_fault_lasts_until_its_ending_or_the_final_checks() {
        let missed = EventKind::Missed {
            due_ms: 70,
            step: Step::Inject(Fault::CrashAtChange),
            why: "",
        };
        let events = [
            (10, EventKind::Step(Step::from(Partition::Ring))),
            (20, EventKind::Step(Step::Inject(Fault::crash(1, None)))),
            (20, EventKind::Step(Step::Inject(Fault::crash(2, None)))),
            (
                30,
                EventKind::Step(Step::Inject(Fault::Clock { node: 3, by_ms: 5 })),
            ),
            (40, EventKind::Step(Step::End(Ending::Heal))),
            (
                50,
                EventKind::Step(Step::Inject(Fault::Clock { node: 3, by_ms: -5 })),
            ),
            (
                60,
                EventKind::Step(Step::Inject(Fault::Pause { node: 3, lasts_ms: 7 })),
            ),
            (70, EventKind::Step(Step::Inject(Fault::CrashAtChange))),
            (100, EventKind::Quiet),
            (100, missed),
            (110, EventKind::Step(Step::Inject(Fault::crash(3, None)))),
        ];
        let who = Origin::World;
        let timeline = Timeline {
            events: events.map(|(at_ms, what)| Event { at_ms, who, what }).into(),
            begun: Vec::new(),
        };
        let spans = timeline.spans().into_iter();
        assert_eq!(
            Vec::from_iter(spans.map(|span| (span.lasts, span.faults.len()))),
            [(10..40, 1), (20..100, 2), (30..50, 1), (60..67, 1)]
        );
    }
}

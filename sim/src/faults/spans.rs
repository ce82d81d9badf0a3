//! Derives from a timeline when each fault was in force.

use std::collections::BTreeSet;
use std::ops::Range;

use super::timeline::{Event, EventKind, Timeline};
use super::{Fault, LinkKind};
use crate::support::trace::Origin;

/// Faults that began and ended together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Span {
    /// In virtual milliseconds. It is empty for a fault without a duration, such as a reset.
    pub(crate) lasts: Range<u64>,
    pub(crate) faults: Vec<Fault>,
}

impl Fault {
    /// Whether this step only ends an earlier fault.
    pub(crate) fn is_ending(&self) -> bool {
        matches!(
            self,
            Fault::Heal
                | Fault::Ends(_)
                | Fault::Start(_)
                | Fault::SlowDisk(_, false)
                | Fault::FullDisk(_, false)
                | Fault::SlowNode(_, false)
                | Fault::NewerBuild(_, false)
                | Fault::Link(.., LinkKind::Good)
                | Fault::Line(.., 0)
        )
    }
}

impl Timeline {
    /// When the planned faults ended and the final checks began, if the run got that far.
    pub(crate) fn quiet_ms(&self) -> Option<u64> {
        let quiet = self.events.iter().find(|event| event.what == EventKind::Quiet);
        quiet.map(|event| event.at_ms)
    }

    /// The faults that had no effect, each with the time at which it was due and the reason.
    pub(crate) fn missed(&self) -> impl Iterator<Item = (u64, &Fault, &'static str)> {
        self.events.iter().filter_map(|event| match &event.what {
            EventKind::Missed { due_ms, fault, why } => Some((*due_ms, fault, *why)),
            _ => None,
        })
    }

    /// The planned faults that struck, in the order in which they began. Admin commands and the final checks' faults are left out.
    pub(crate) fn spans(&self) -> Vec<Span> {
        let last_ms = self.events.last().map_or(0, |event| event.at_ms);
        let quiet_ms = self.quiet_ms();
        let is_relevant = |event: &&Event| {
            matches!(event.what, EventKind::Fault(_) | EventKind::Up)
                && quiet_ms.is_none_or(|quiet_ms| event.at_ms < quiet_ms)
        };
        let events: Vec<&Event> = self.events.iter().filter(is_relevant).collect();
        let missed: Vec<_> = self.missed().map(|(due_ms, fault, _)| (due_ms, fault)).collect();
        let (mut spans, mut endings): (Vec<Span>, BTreeSet<usize>) = Default::default();
        for (position, event) in events.iter().enumerate() {
            let EventKind::Fault(fault) = &event.what else {
                continue;
            };
            let is_skipped = fault.is_ending() || fault.is_order() || endings.contains(&position);
            if is_skipped || missed.contains(&(event.at_ms, fault)) {
                continue;
            }
            let ending = (position + 1..events.len()).find(|later| ends(events[*later], fault));
            // A clock jump is ended by the opposite jump, which is not a fault of its own.
            endings.extend(ending);
            let until_ms = match (fault, fault.lasts(), ending) {
                (Fault::Reset(..) | Fault::Lose(..), ..) => event.at_ms,
                (_, Some(ms), _) => event.at_ms + ms,
                (_, _, Some(ending)) => events[ending].at_ms,
                _ => u64::MAX,
            };
            let lasts = event.at_ms..until_ms.min(quiet_ms.unwrap_or(last_ms));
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
}

/// Whether an event ends an earlier fault.
fn ends(event: &Event, fault: &Fault) -> bool {
    match (fault, &event.what) {
        (
            Fault::Restart(node)
            | Fault::FailSync(node)
            | Fault::FailFileSync(node)
            | Fault::FailDirSync(node, _)
            | Fault::ZeroLogEnd(node)
            | Fault::CrashAtFile(node)
            | Fault::CrashAtFileKind(node, _),
            what,
        ) => *what == EventKind::Up && event.who == Origin::Node(*node),
        (_, EventKind::Fault(Fault::Heal)) => matches!(fault.undone_by(), Some(Fault::Ends(_))),
        (_, EventKind::Fault(step)) => fault.undone_by().as_ref() == Some(step),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fault_lasts_until_its_ending_or_the_final_checks() {
        let missed = EventKind::Missed {
            due_ms: 70,
            fault: Fault::CrashAtChange,
            why: "",
        };
        let events = [
            (10, EventKind::Fault(Fault::Ring)),
            (20, EventKind::Fault(Fault::crash(1, None))),
            (20, EventKind::Fault(Fault::crash(2, None))),
            (30, EventKind::Fault(Fault::Clock(3, 5))),
            (40, EventKind::Fault(Fault::Heal)),
            (50, EventKind::Fault(Fault::Clock(3, -5))),
            (60, EventKind::Fault(Fault::Pause(3, 7))),
            (70, EventKind::Fault(Fault::CrashAtChange)),
            (100, EventKind::Quiet),
            (100, missed),
            (110, EventKind::Fault(Fault::crash(3, None))),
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

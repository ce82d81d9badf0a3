//! Computes the waits of a run's test writes. A tick waits until a test write of that or a later tick is
//! confirmed.

use std::collections::BTreeSet;

use crate::faults::timeline::{Event, EventKind};
use crate::support::availability::Wait;

pub(in crate::case) fn has_test_writes(events: &[Event]) -> bool {
    events
        .iter()
        .any(|event| matches!(event.what, EventKind::TickSent(_)))
}

/// The wait of each tick, in their order, as far as it was known at `end_ms`.
pub(in crate::case) fn tick_waits(events: &[Event], end_ms: u64) -> Vec<Wait> {
    let mut waits = Vec::new();
    let mut waiting = BTreeSet::new();
    let mut is_starting = true;
    for event in events.iter().take_while(|event| event.at_ms <= end_ms) {
        match event.what {
            EventKind::TickSent(tick_ms) => {
                waiting.insert(tick_ms);
            }
            EventKind::TickConfirmed(tick_ms) => {
                let ended = waiting.extract_if(..=tick_ms, |_| true);
                waits.extend(ended.map(|from_ms| Wait::between(from_ms, event.at_ms, false)));

                // An undisturbed first election is no outage.
                if is_starting && !has_fault_before(events, event.at_ms) {
                    waits.clear();
                    waiting.clear();
                }
                is_starting = false;
            }
            _ => {}
        }
    }

    waits.extend(
        waiting
            .into_iter()
            .map(|from_ms| Wait::between(from_ms, end_ms, true)),
    );
    waits
}

pub(in crate::case) fn has_fault_before(events: &[Event], until_ms: u64) -> bool {
    steps_that_struck(events, until_ms)
        .iter()
        .any(|(.., is_fault)| *is_fault)
}

/// The fault steps and process exits before `until_ms` that had an effect: each one's time, description, and
/// whether it begins a fault.
pub(in crate::case) fn steps_that_struck(events: &[Event], until_ms: u64) -> Vec<(u64, String, bool)> {
    let missed = Vec::from_iter(events.iter().filter_map(|event| match &event.what {
        EventKind::Missed { due_ms, fault, .. } => Some((*due_ms, fault)),
        _ => None,
    }));
    let early = events.iter().take_while(|event| event.at_ms < until_ms);
    let steps = early.filter_map(|event| match &event.what {
        EventKind::Fault(fault) if !missed.contains(&(event.at_ms, fault)) => {
            Some((event.at_ms, fault.to_string(), !fault.is_ending()))
        }
        EventKind::Stopped(_) => Some((event.at_ms, format!("{} exits", event.who), true)),
        _ => None,
    });
    steps.collect()
}

#[cfg(test)]
mod tests {
    use super::EventKind::{TickConfirmed, TickSent};
    use super::*;
    use crate::faults::Fault;
    use crate::support::trace::Origin;

    fn waits(fault_ms: u64) -> Vec<(u64, u64, bool)> {
        let mut events = [
            (fault_ms, EventKind::Fault(Fault::Shatter)),
            (10, TickSent(10)),
            (90, TickConfirmed(10)),
            (100, TickSent(100)),
            (200, TickSent(200)),
            (300, TickSent(300)),
            (320, TickConfirmed(200)),
            (900, TickConfirmed(800)),
        ];
        events.sort_by_key(|(at_ms, _)| *at_ms);

        let who = Origin::World;
        let waits = tick_waits(&events.map(|(at_ms, what)| Event { at_ms, who, what }), 400);
        waits
            .iter()
            .map(|wait| (wait.from_ms, wait.ms, wait.ongoing))
            .collect()
    }

    #[test]
    fn a_confirmation_ends_the_waits_of_its_own_and_earlier_ticks() {
        assert_eq!(
            waits(95),
            [(100, 220, false), (200, 120, false), (300, 100, true)]
        );
    }

    #[test]
    fn the_start_counts_if_a_fault_struck_during_it() {
        assert_eq!(waits(89)[0], (10, 80, false));
    }
}

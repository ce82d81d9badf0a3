//! Finds the periods in which writes waited for the cluster. A tick waits until a test write of that or a
//! later tick is confirmed, and a run's own clients wait until any of their writes is.

use std::collections::BTreeSet;

use crate::faults::timeline::{Event, EventKind};
use crate::report::availability::Wait;
use crate::report::client_write::Write;

/// After a failed write, clients count as still trying if one of them sends another within this time.
const RETRY_MS: u64 = 5_000;

pub(in crate::report) fn has_test_writes(events: &[Event]) -> bool {
    events
        .iter()
        .any(|event| matches!(event.what, EventKind::TickSent(_)))
}

/// The wait of each tick, in their order, as far as it was known at `end_ms`.
pub(in crate::report) fn tick_waits(events: &[Event], end_ms: u64) -> Vec<Wait> {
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

    for from_ms in waiting {
        waits.push(Wait::between(from_ms, end_ms, true));
    }
    waits
}

/// What happens to a write. Of simultaneous steps, the earlier variant comes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Step {
    Sent,
    Failed,
    Acknowledged,
}

/// The steps of the writes before `end_ms`, each with its time, in chronological order.
fn steps(writes: &[Write], end_ms: u64) -> Vec<(u64, Step)> {
    let mut steps = Vec::new();
    for write in writes {
        if write.is_acknowledged() {
            steps.extend([(write.asked_ms, Step::Sent), (write.ended_ms, Step::Acknowledged)]);
        } else if write.has_failed() {
            steps.extend([(write.asked_ms, Step::Sent), (write.ended_ms, Step::Failed)]);
        }
    }

    steps.retain(|(at_ms, _)| *at_ms < end_ms);
    steps.sort_unstable();
    steps
}

/// The periods before `end_ms` in which clients tried to write and no write was acknowledged.
pub(in crate::report) fn outages(writes: &[Write], end_ms: u64) -> Vec<Wait> {
    let mut outages = Vec::new();
    let mut since_ms = None;
    let mut waiting = 0_u64;
    let mut previous_ms = 0;
    for (at_ms, step) in steps(writes, end_ms) {
        // Idle clients are no outage, so it ends with their last failure.
        let have_given_up = waiting == 0 && at_ms > previous_ms + RETRY_MS;
        if have_given_up && let Some(began_ms) = since_ms.take() {
            outages.push(Wait::between(began_ms, previous_ms, false));
        }

        let began_ms = *since_ms.get_or_insert(at_ms);
        match step {
            Step::Sent => waiting += 1,
            Step::Failed | Step::Acknowledged => waiting = waiting.saturating_sub(1),
        }
        if step == Step::Acknowledged {
            outages.push(Wait::between(began_ms, at_ms, false));
            since_ms = (waiting > 0).then_some(at_ms);
        }
        previous_ms = at_ms;
    }

    if let Some(began_ms) = since_ms {
        let ongoing = waiting > 0 || end_ms <= previous_ms + RETRY_MS;
        let until_ms = if ongoing { end_ms } else { previous_ms };
        outages.push(Wait::between(began_ms, until_ms, ongoing));
    }
    outages
}

pub(in crate::report) fn has_fault_before(events: &[Event], until_ms: u64) -> bool {
    injected_steps(events, until_ms)
        .iter()
        .any(|step| step.begins_fault)
}

/// A fault step that had an effect, or the exit of a process.
pub(super) struct InjectedStep {
    pub(super) at_ms: u64,
    pub(super) description: String,
    pub(super) begins_fault: bool,
}

pub(super) fn injected_steps(events: &[Event], until_ms: u64) -> Vec<InjectedStep> {
    let missed = Vec::from_iter(events.iter().filter_map(|event| match &event.what {
        EventKind::Missed { due_ms, step, .. } => Some((*due_ms, step)),
        _ => None,
    }));

    let early = events.iter().take_while(|event| event.at_ms < until_ms);
    let steps = early.filter_map(|event| match &event.what {
        EventKind::Step(step) if !missed.contains(&(event.at_ms, step)) => Some(InjectedStep {
            at_ms: event.at_ms,
            description: step.to_string(),
            begins_fault: !step.is_ending(),
        }),
        EventKind::Stopped(_) => Some(InjectedStep {
            at_ms: event.at_ms,
            description: format!("{} exits", event.who),
            begins_fault: true,
        }),
        _ => None,
    });
    steps.collect()
}

#[cfg(test)]
mod tests {
    use super::EventKind::{TickConfirmed, TickSent};
    use super::*;
    use crate::faults::timeline::AttemptResult::{self, Done, NoResponse, Refused};
    use crate::faults::{Fault, Partition};
    use crate::support::trace::Origin;

    /// The longest outage of writes with these starts, ends and results, as far as it was known at 60 s.
    fn outage(writes: &[(u64, u64, AttemptResult)]) -> Option<Wait> {
        let writes = writes.iter().map(|(asked_ms, ended_ms, heard)| Write {
            key: "",
            node: 1,
            asked_ms: *asked_ms,
            ended_ms: *ended_ms,
            heard,
        });
        let outages = outages(&Vec::from_iter(writes), 60_000);
        outages.into_iter().max_by_key(|wait| wait.ms)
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
            (
                vec![(7_000, 61_000, Done), (61_000, 200_000, Done)],
                Some(Wait::between(7_000, 60_000, true)),
            ),
        ] {
            assert_eq!(outage(&writes), expected, "{writes:?}");
        }
    }

    #[test]
    fn a_missed_fault_is_no_step() {
        let injected = EventKind::Step(Fault::CrashAtChange.into());
        let missed = EventKind::Missed {
            due_ms: 1_000,
            step: Fault::CrashAtChange.into(),
            why: "",
        };
        let who = Origin::World;
        let events = [(1_000, injected), (9_000, missed)];
        let events = events.map(|(at_ms, what)| Event { at_ms, who, what });
        assert_eq!(injected_steps(&events[..1], 9_000).len(), 1);
        assert!(injected_steps(&events, 9_000).is_empty());
    }

    fn waits(fault_ms: u64) -> Vec<(u64, u64, bool)> {
        let mut events = [
            (fault_ms, EventKind::Step(Partition::Shatter.into())),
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
    fn the_start_counts_if_a_fault_was_injected_during_it() {
        assert_eq!(waits(89)[0], (10, 80, false));
    }
}

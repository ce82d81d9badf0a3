//! The waits for a leader: after the last heal, and after the loss of one.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use checkers::wording::counted;

use super::{Measurement, last_ms};
use crate::faults::timeline::{Event, EventKind, Topology};
use crate::faults::{Ending, Step};
use crate::report::availability::Wait;
use crate::report::roles::{Leader, Roles};

/// Measures from the scenario's last heal until a majority follows one leader. Without a heal, the time
/// counts from the last restart, and without that from `duration_ms`.
pub(in crate::report) fn leader(events: &[Event], duration_ms: u64) -> Measurement {
    let from_ms = last_heal_ms(events, duration_ms)
        .or(last_restart_ms(events, duration_ms))
        .unwrap_or(duration_ms);
    let measurement = |until_ms: u64, ongoing: bool, detail: String| Measurement {
        wait: Wait::between(from_ms, until_ms, ongoing).into(),
        name: "the wait for a leader".to_owned(),
        detail,
        inconclusive: None,
    };

    let mut roles = Roles::default();
    let mut topology = &Topology::default();
    let mut rest = events.iter().peekable();
    let mut now_ms = from_ms;
    loop {
        while let Some(event) = rest.next_if(|event| event.at_ms <= now_ms) {
            roles.note(event);
            if let EventKind::Topology(new) = &event.what {
                topology = new;
            }
        }

        if let Some(Leader { node, followers }) = roles.leader(topology) {
            let detail = format!("n{node} leads {}", counted(followers, "follower(s)"));
            return measurement(now_ms, false, detail);
        }
        let Some(next) = rest.peek() else {
            let detail = "no leader reached a majority of the voters".to_owned();
            return measurement(last_ms(events).max(from_ms), true, detail);
        };
        now_ms = next.at_ms;
    }
}

/// The longest time from when a leader lost its majority, before `faults_end_ms`, until a majority followed
/// one again. Returns `None` if no leader was lost.
pub(in crate::report) fn longest_without_leader(events: &[Event], faults_end_ms: u64) -> Option<Wait> {
    let mut waits = Vec::new();
    let mut roles = Roles::default();
    let mut topology = &Topology::default();
    let mut had_leader = false;
    let mut lost_ms = None;

    for event in events {
        if let EventKind::Topology(new) = &event.what {
            topology = new;
        } else if !roles.note(event) {
            continue;
        }

        let has_leader = roles.leader(topology).is_some();
        if has_leader && let Some(from_ms) = lost_ms.take() {
            waits.push(Wait::between(from_ms, event.at_ms, false));
        }
        if had_leader && !has_leader && event.at_ms < faults_end_ms {
            lost_ms = Some(event.at_ms);
        }
        had_leader = has_leader;
    }

    waits.extend(lost_ms.map(|from_ms| Wait::between(from_ms, last_ms(events), true)));
    waits.into_iter().min_by_key(|wait| Reverse(wait.ms))
}

/// The automatic heal at the end doesn't count as one of the scenario's heals.
fn last_heal_ms(events: &[Event], duration_ms: u64) -> Option<u64> {
    let before_end = events.iter().take_while(|event| event.at_ms < duration_ms);
    let heals = before_end.filter(|event| {
        matches!(
            event.what,
            EventKind::Step(Step::End(Ending::Heal | Ending::HealOne(_)))
        )
    });
    heals.map(|event| event.at_ms).last()
}

/// Later restarts don't count, because the final checks cut power again.
fn last_restart_ms(events: &[Event], duration_ms: u64) -> Option<u64> {
    let mut started = BTreeSet::new();
    let mut last_ms = None;
    for event in events.iter().take_while(|event| event.at_ms <= duration_ms) {
        if event.what != EventKind::Up {
            continue;
        }
        let is_first_start = started.insert(event.who);
        if !is_first_start {
            last_ms = Some(event.at_ms);
        }
    }
    last_ms
}

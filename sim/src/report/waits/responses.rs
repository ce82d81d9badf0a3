//! The longest wait for one node's response to a write.

use checkers::wording::counted;

use super::sidelined;
use super::{Bounds, End, Measured, Measurement, last_ms, unfinished};
use crate::faults::timeline::{Attempt, AttemptResult, Event, EventKind};
use crate::report::availability::Wait;
use crate::support::trace::Origin;

/// Measures the writes that were sent to `node` before `faults_end_ms`.
///
/// Clients give some writes up early. Such a write has waited at least until then, and counts as answered
/// once the node has responded to another one.
pub(in crate::report) fn responses(events: &[Event], node: u64, faults_end_ms: u64) -> Measured {
    let mut writes = sidelined::writes(events);
    writes.retain(|(_, write)| write.node == node);
    let answered = writes.iter().filter(|(_, write)| has_response(write));
    let responses_ms = Vec::from_iter(answered.map(|(at_ms, _)| *at_ms));
    writes.retain(|(_, write)| write.asked_ms < faults_end_ms);

    let bounds_of = |ended_ms: u64, write: &Attempt| {
        let from_ms = write.asked_ms;
        if has_response(write) {
            return Wait::between(from_ms, ended_ms.max(from_ms), false).into();
        }

        // The final checks take nodes down on purpose.
        if is_down(events, node, from_ms) || is_down(events, node, ended_ms.min(faults_end_ms)) {
            return Bounds {
                from_ms,
                min_ms: last_ms(events) - from_ms,
                end: End::Never,
            };
        }

        // A response in the client's last millisecond would still have reached it.
        let min_ms = ended_ms.saturating_sub(from_ms) + 1;
        let next_ms = responses_ms.get(responses_ms.partition_point(|at_ms| *at_ms <= from_ms));
        let end = next_ms.map_or(End::Unseen, |at_ms| End::Within(min_ms.max(at_ms - from_ms)));
        Bounds { from_ms, min_ms, end }
    };
    let waits = Vec::from_iter(writes.iter().map(|(ended_ms, write)| bounds_of(*ended_ms, write)));
    let Some(wait) = Bounds::longest(&waits) else {
        return Err("no client waited for the node's response to a write".to_owned());
    };

    let unanswered = writes.iter().filter(|(_, write)| !has_response(write)).count();
    let mut detail = counted(writes.len() as u64, "write(s)");
    if wait.end == End::Never {
        detail = "a write got no response, because the node was down".to_owned();
    } else if unanswered > 0 {
        detail += &format!(", of which the clients gave up {unanswered}");
    }
    Ok(Measurement {
        wait,
        name: "the longest wait for a response".to_owned(),
        detail,
        inconclusive: unfinished(&waits),
    })
}

fn has_response(write: &Attempt) -> bool {
    write.heard != AttemptResult::NoResponse
}

/// Whether the node's process had ended by `at_ms`, and had not been restarted.
fn is_down(events: &[Event], node: u64, at_ms: u64) -> bool {
    let earlier = &events[..events.partition_point(|event| event.at_ms <= at_ms)];
    let last_change = earlier.iter().rfind(|event| {
        event.who == Origin::Node(node)
            && matches!(
                event.what,
                EventKind::Up | EventKind::Down | EventKind::Stopped(_)
            )
    });
    last_change.is_some_and(|event| event.what != EventKind::Up)
}

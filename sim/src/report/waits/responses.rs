//! The longest wait for one node's response to a write.

use checkers::wording::counted;

use super::{Bounds, End, Measured, Measurement, last_ms, unfinished};
use crate::faults::timeline::{Event, EventKind};
use crate::report::availability::Wait;
use crate::report::client_write::Write;
use crate::support::trace::Origin;

/// Measures the writes that were sent to `node` before `faults_end_ms`.
///
/// Clients give some writes up early. Such a write has waited at least until then, and counts as answered
/// once the node has responded to another one.
pub(in crate::report) fn responses(events: &[Event], node: u64, faults_end_ms: u64) -> Measured {
    let mut writes = Vec::from_iter(Write::sent_to(node, events));
    let answered = writes.iter().filter(|write| write.has_response());
    let responses_ms = Vec::from_iter(answered.map(|write| write.ended_ms));
    writes.retain(|write| write.asked_ms < faults_end_ms);

    let bounds_of = |write: &Write| {
        let from_ms = write.asked_ms;
        let ended_ms = write.ended_ms;
        if write.has_response() {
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
    let waits = Vec::from_iter(writes.iter().map(bounds_of));
    let Some(wait) = Bounds::longest(&waits) else {
        return Err("no client waited for the node's response to a write".to_owned());
    };

    let unanswered = writes.iter().filter(|write| !write.has_response()).count();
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

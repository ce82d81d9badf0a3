//! The clients' writes in a timeline, from which waits are measured and expectations are judged.

use crate::faults::timeline::{AttemptResult, Event, EventKind};

/// One attempt to write, or a part of its wait.
#[derive(Clone, Copy)]
pub(super) struct Write<'a> {
    pub(super) key: &'a str,
    pub(super) node: u64,
    pub(super) asked_ms: u64,
    /// When its client stopped waiting.
    pub(super) ended_ms: u64,
    pub(super) heard: &'a AttemptResult,
}

impl<'a> Write<'a> {
    /// All writes, in the order in which they ended.
    pub(super) fn all(events: &'a [Event]) -> impl Iterator<Item = Self> {
        events.iter().filter_map(|event| match &event.what {
            EventKind::Attempt(attempt) if attempt.is_write() => Some(Write {
                key: &attempt.key,
                node: attempt.node,
                asked_ms: attempt.asked_ms,
                ended_ms: event.at_ms,
                heard: &attempt.heard,
            }),
            _ => None,
        })
    }

    pub(super) fn sent_to(node: u64, events: &'a [Event]) -> impl Iterator<Item = Self> {
        Write::all(events).filter(move |write| write.node == node)
    }

    pub(super) fn is_acknowledged(&self) -> bool {
        *self.heard == AttemptResult::Done
    }

    pub(super) fn has_response(&self) -> bool {
        *self.heard != AttemptResult::NoResponse
    }

    /// Whether the cluster failed it. Any other refusal means that the request itself was wrong.
    pub(super) fn has_failed(&self) -> bool {
        matches!(
            self.heard,
            AttemptResult::Refused(429 | 500.., _) | AttemptResult::Unsure(_) | AttemptResult::NoResponse
        )
    }
}

//! Waiters: a request waiting on a node is answered as soon as that node's ledger has the outcome, however it
//! got there.
//!
//! Clients can't detect a missed notification, because a retry hides it.

use std::collections::BTreeMap;

/// The deadline for answering a request once its outcome is known, in milliseconds.
pub(crate) const ANSWERED_WITHIN_MS: u64 = 1_000;

/// Tracks waiting requests by node, process incarnation and request number.
#[derive(Clone, Debug, Default)]
pub struct Waiters {
    waiting: BTreeMap<RequestId, Since>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct RequestId {
    node: u64,
    incarnation: u64,
    number: u64,
}

/// Since when a request's outcome has been available.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Since {
    /// The outcome is not available yet.
    NotYet,
    /// The outcome was already available at the first observation. Such a request is a retry, which is
    /// answered only when it is in the log again.
    Always,
    /// The outcome became available at this time, in milliseconds, while the request was waiting.
    At(u64),
    /// The deadline has passed, and the violation was reported.
    Reported,
}

impl Waiters {
    /// Checks the requests waiting on a node, each given as its number and whether the ledger has its
    /// outcome. Pass an empty list unless the node has been running for the last [`ANSWERED_WITHIN_MS`].
    pub fn look(
        &mut self,
        at_ms: u64,
        node: u64,
        incarnation: u64,
        waiting: &[(u64, bool)],
    ) -> Option<String> {
        let mut before = std::mem::take(&mut self.waiting);
        let mut violation = None;
        for &(number, has_outcome) in waiting {
            let id = RequestId {
                node,
                incarnation,
                number,
            };
            let since = match (before.remove(&id), has_outcome) {
                (None, true) => Since::Always,
                (None | Some(Since::NotYet), false) => Since::NotYet,
                (Some(Since::NotYet), true) => Since::At(at_ms),
                (Some(Since::At(since)), true) if since + ANSWERED_WITHIN_MS < at_ms => {
                    let message = format!(
                        "n{node} has had the outcome of request {number} since {since} ms, but has not answered it"
                    );
                    violation = violation.or(Some(message));
                    Since::Reported
                }
                (Some(since), _) => since,
            };
            self.waiting.insert(id, since);
        }

        // This node's other requests have ended. Those of the other nodes stay as they were.
        before.retain(|id, _| id.node != node);
        self.waiting.append(&mut before);
        violation
    }
}

#[cfg(test)]
mod tests {
    use phrases::{Says as _, phrase};

    use super::*;

    #[test]
    fn a_waiting_request_must_be_answered_soon_after_its_outcome_is_known() {
        let mut waiters = Waiters::default();
        let mut look =
            |at_ms, node, incarnation, known| waiters.look(at_ms, node, incarnation, &[(7, known)]);
        assert_eq!(look(0, 1, 1, false), None);
        assert_eq!(look(10, 1, 1, true), None);
        assert_eq!(look(1_000, 2, 1, false), None, "another node");
        assert_eq!(look(1_010, 1, 1, true), None);
        assert!(
            look(1_011, 1, 1, true).is_some_and(|message| message.says(phrase!("request 7 since 10 ms")))
        );
        assert_eq!(look(1_012, 1, 1, true), None, "reported only once");
        assert_eq!(look(2_000, 1, 2, true), None, "a retry at a restarted process");
        assert_eq!(look(9_000, 1, 2, true), None);
        assert_eq!(look(9_000, 2, 1, true), None);
        assert!(look(10_001, 2, 1, true).is_some());
        // A request that is abandoned before the deadline, and comes back as a retry.
        for (at_ms, waiting) in [
            (0, &[(8, false)][..]),
            (10, &[(8, true)]),
            (20, &[]),
            (5_000, &[(8, true)]),
        ] {
            assert_eq!(waiters.look(at_ms, 3, 1, waiting), None, "at {at_ms}");
        }
    }
}

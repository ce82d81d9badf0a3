//! Lets a linearizable read pass entries that are committed, but that no member has applied yet, such as a
//! large seal.
//!
//! A client learns of an entry only from a node that has applied it. A read that reflects the highest index
//! applied by any member, asked after the read began, is therefore linearizable. This needs an answer from
//! every member, learners included, and no other node may have the entries in question. Otherwise the read
//! waits for its read index as usual.

use std::time::Duration;

use futures::future::try_join_all;
use ledger::NodeId;
use tokio::time::sleep;

use super::Gateway;
use super::peer_protocol::{self, Progress, Request, Response};

/// The polling interval, and the delay before members are queried. Most entries are applied sooner and cause
/// no request.
const POLL: Duration = Duration::from_millis(10);
/// How long a member may take to answer.
const TIMEOUT: Duration = Duration::from_secs(1);

impl Gateway {
    /// Waits until this node has applied all that clients may have seen of the entries up to `read_index`.
    pub(super) async fn wait_visible(&self, read_index: u64) {
        sleep(POLL).await;
        while self.replica().status().committed < Some(read_index) {
            sleep(POLL).await;
        }

        let index = self.visible_index().await.unwrap_or(read_index).min(read_index);
        // Raft reports whole batches only, and the batch may hold a large seal after `index`.
        while self.inner.status_cell.get().applied < index {
            sleep(POLL).await;
        }
    }

    /// The progress that this node reports to members; `None` until it has heard from a leader since its
    /// start.
    pub(super) fn progress(&self) -> Option<Progress> {
        // Before a restart, this node may have applied entries up to the commit index that it learned at
        // startup.
        let before_start = (*self.inner.ready_at.borrow())?;
        let status = self.replica().status();
        Some(Progress {
            term: status.term,
            membership_at: status.membership_at,
            applied: self.inner.status_cell.get().applied.max(before_start),
        })
    }

    /// Asks a member how far it has applied the log.
    pub(crate) async fn ask_applied(&self, node: NodeId) -> Option<u64> {
        Some(self.ask_progress(node).await?.applied)
    }

    /// The highest index that any member has applied, if that can be found out.
    async fn visible_index(&self) -> Option<u64> {
        // If the term and the membership are stable, all unapplied entries come from the current leader, and
        // only these members have them.
        let status = self.replica().status();
        let is_stable = status.addrs.contains_key(&status.leader?)
            && status.membership_at <= status.applied
            && self.inner.status_cell.applied_term() == status.term;
        if !is_stable {
            return None;
        }

        let others = status.addrs.keys().filter(|node| **node != status.id);
        let asked = others.map(|node| async { self.ask_progress(*node).await.ok_or(()) });
        let mut members = try_join_all(asked).await.ok()?;
        members.push(self.progress()?);
        highest_applied(status.term, status.membership_at, &members)
    }

    async fn ask_progress(&self, node: NodeId) -> Option<Progress> {
        let request = peer_protocol::encode(&Request::Progress);
        match peer_protocol::decode(&self.replica().call(node, request, TIMEOUT).await.ok()?)? {
            Response::Progress(progress) => Some(progress),
            _ => None,
        }
    }
}

/// The highest index that any member has applied; `None` unless all are in this term and membership.
fn highest_applied(term: u64, membership_at: Option<u64>, members: &[Progress]) -> Option<u64> {
    let mut highest = 0;
    for member in members {
        if member.term != term || member.membership_at != membership_at {
            return None;
        }
        highest = highest.max(member.applied);
    }
    Some(highest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_term_or_membership_leaves_the_index_unknown() {
        let member = |term, membership_at, applied| Progress {
            term,
            membership_at: Some(membership_at),
            applied,
        };
        let with = |other| highest_applied(2, Some(5), &[member(2, 5, 8), other, member(2, 5, 7)]);
        assert_eq!(with(member(2, 5, 9)), Some(9));
        assert_eq!(with(member(3, 5, 9)), None);
        assert_eq!(with(member(2, 10, 9)), None);
    }
}

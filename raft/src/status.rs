//! A replica's current view of itself and its group.

use std::collections::{BTreeMap, BTreeSet};

use crate::types::PeerAddr;

/// A node's Raft role.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Role {
    /// The node receives the log but doesn't vote.
    #[default]
    Learner,
    /// The node is a voter that follows a leader or waits for one.
    Follower,
    /// The node is campaigning to become the leader.
    Candidate,
    /// The node is the leader. It may have been deposed without knowing; only
    /// [`crate::Replica::read_barrier`] confirms it.
    Leader,
    /// The node has shut down or stopped after a fatal error.
    Stopped,
}

/// A point-in-time view of a replica's state. Indexes are `None` before the first entry.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Status {
    /// This node's id.
    pub id: u64,
    /// The current leader, which may be this node.
    pub leader: Option<u64>,
    /// The highest term that this node has seen.
    pub term: u64,
    /// This node's role.
    pub role: Role,
    /// The index of the last log entry, whether or not it is synced.
    pub last_log: Option<u64>,
    /// The index of the last entry known to be committed.
    pub committed: Option<u64>,
    /// The index of the last entry applied to the state machine.
    pub applied: Option<u64>,
    /// The index of the last entry included in the newest durable snapshot.
    pub snapshot: Option<u64>,
    /// The index of the last entry purged from the log.
    pub purged: Option<u64>,
    /// The index of the effective membership, which takes effect when it is appended, not when it is
    /// committed.
    pub membership_at: Option<u64>,
    /// The voters: one set, or two in a joint configuration. Empty before initialization.
    pub voters: Vec<BTreeSet<u64>>,
    /// The non-voting members.
    pub learners: BTreeSet<u64>,
    /// Addresses of all members.
    pub addrs: BTreeMap<u64, PeerAddr>,
    /// On the leader: the last entry known to be synced on each member. Empty elsewhere.
    pub matched: BTreeMap<u64, Option<u64>>,
}

impl Status {
    /// On the leader: the most up-to-date other voter. Ties rotate by term, because the previous choice may
    /// be able to reach only this node.
    pub(crate) fn likely_successor(&self) -> Option<u64> {
        let others = self.voters.iter().flatten().filter(|voter| **voter != self.id);
        // The other voters, sorted by their matched log index.
        let others: BTreeSet<(Option<u64>, u64)> = others
            .map(|voter| (self.matched.get(voter).copied().flatten(), *voter))
            .collect();
        let (furthest, _) = others.last()?;
        let equals = others.iter().filter(|(matched, _)| matched == furthest);
        let equals: Vec<u64> = equals.map(|(_, voter)| *voter).collect();
        let turn = usize::try_from(self.term).unwrap_or(0) % equals.len();
        Some(equals[turn])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_successor_is_the_most_up_to_date_voter_and_ties_rotate_by_term() {
        let likely_successor = |term, matched: &[(u64, Option<u64>)]| {
            let status = Status {
                id: 4,
                term,
                role: Role::Leader,
                voters: vec![BTreeSet::from([2, 3, 4]), BTreeSet::from([3, 4, 5])],
                matched: matched.iter().copied().collect(),
                ..Status::default()
            };
            status.likely_successor()
        };
        assert_eq!(
            likely_successor(1, &[(2, Some(7)), (3, Some(8)), (4, Some(9)), (5, None)]),
            Some(3)
        );
        // Node 6 has the longest log, but is only a learner.
        let equals = [(2, Some(7)), (3, Some(8)), (5, Some(8)), (6, Some(9))];
        assert_eq!(
            [6, 7, 8].map(|term| likely_successor(term, &equals)),
            [Some(3), Some(5), Some(3)]
        );
        assert_eq!(likely_successor(1, &[(3, None), (4, Some(9))]), Some(3));
        let alone = Status {
            id: 4,
            voters: vec![BTreeSet::from([4])],
            ..Status::default()
        };
        assert_eq!(alone.likely_successor(), None);
    }
}

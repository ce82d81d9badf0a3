//! Finds broken links between the leader and the other members.

use futures::future::BoxFuture;

use super::{Replica, successor};
use crate::transport::{Query, Survey};

/// The state of the link between a node and a working leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaderLink {
    /// The leader's id.
    pub leader: u64,
    /// The leader's term.
    pub term: u64,
    /// Whether the node can dial the leader.
    pub outbound: bool,
    /// Whether the leader's heartbeats arrive.
    pub inbound: bool,
}

impl Replica {
    pub(super) fn survey(&self) -> Survey<'_> {
        Survey {
            context: &self.0.context,
            raft: &self.0.raft,
        }
    }

    /// The leader that this node has heard from within twice `election_max`; itself, if it leads and a
    /// majority has responded in that time. Unlike [`Status::leader`](crate::Status::leader), it expires.
    pub fn live_leader(&self) -> Option<u64> {
        self.survey().live_leader().map(|leader| leader.node)
    }

    /// Whether this node can't dial the peer, but is linked to it by the connections that the peer opens.
    pub fn only_dials_out(&self, peer: u64) -> bool {
        self.0.context.call_backs.only_dials_out(peer)
    }

    /// Asks all members for the leader, and tests the link to it. `None` if none that responds knows of a
    /// working leader other than this node.
    pub fn leader_link(&self) -> BoxFuture<'_, Option<LeaderLink>> {
        Box::pin(async move {
            let reports = self.survey().ask_all(&Query::State).await;
            let heard = self.survey().live_leader();
            let leader = reports
                .values()
                .flatten()
                .filter_map(|report| report.leader)
                .chain(heard)
                .max()?;

            // If the supposed leader reports that it doesn't lead, believe it: only it knows whether a
            // majority still responds.
            let denies =
                matches!(reports.get(&leader.node), Some(Some(report)) if report.leader != Some(leader));
            if leader.node == self.0.config.node_id || denies {
                return None;
            }

            Some(LeaderLink {
                leader: leader.node,
                term: leader.term,
                outbound: reports.contains_key(&leader.node),
                inbound: heard == Some(leader),
            })
        })
    }

    /// A neighbour that has two-way links with more voters than this node, or that is a step towards such a
    /// voter. Leadership that only moves to such a node can't move in a cycle.
    pub fn better_connected_voter(&self) -> BoxFuture<'_, Option<u64>> {
        Box::pin(async move {
            let known = self.survey().nearby_links().await?;
            let status = self.status();

            // Among equally good successors, the one with the longest log can take over soonest.
            let best = successor::best(status.id, &status.voters, &known).into_iter();
            let chosen = best.max_by_key(|node| status.matched.get(node).copied())?;

            // A member that has started or stopped during the survey would make the others look better
            // connected.
            let own = self.survey().own_links().await;
            (known.get(&status.id) == Some(&own)).then_some(chosen)
        })
    }
}

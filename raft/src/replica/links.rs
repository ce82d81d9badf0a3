//! Finds broken links between the leader and the other members.

use futures::future::BoxFuture;

use super::Replica;
use crate::transport::{Query, Survey};

/// The state of the link between a node and a working leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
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

    /// The leader that this node has heard from within twice `election_max`; itself, if it leads and a majority has responded in that
    /// time. Unlike [`Status::leader`](crate::Status::leader), it expires.
    pub fn live_leader(&self) -> Option<u64> {
        self.survey().live_leader().map(|leader| leader.node)
    }

    /// Asks all members for the leader, and tests the link to it. `None` if none that responds knows of a working leader other than
    /// this node.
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
            // If the supposed leader reports that it doesn't lead, believe it: only it knows whether a majority still responds.
            let denies =
                matches!(reports.get(&leader.node), Some(Some(report)) if report.leader != Some(leader));
            (leader.node != self.0.config.node_id && !denies).then_some(LeaderLink {
                leader: leader.node,
                term: leader.term,
                outbound: reports.contains_key(&leader.node),
                inbound: heard == Some(leader),
            })
        })
    }

    /// A voter that has two-way links with all members that this node has, and with more. Leadership that only moves to such a voter
    /// can't move in a cycle. Members of older builds don't report their links, so there is none while such a member responds.
    pub fn better_connected_voter(&self) -> BoxFuture<'_, Option<u64>> {
        Box::pin(async move {
            let (survey, status, query) = (self.survey(), self.status(), Query::TwoWayLinks);
            let reports = survey.ask_all(&query).await;
            // Test this node's links last. Otherwise a member that has just restarted would make the others look better connected.
            let own = survey.answer(status.id, query).await.reached;
            let mut best = None;
            for (node, report) in reports {
                let report = report?;
                let is_better = report.reached.is_superset(&own) && report.reached != own;
                if is_better && report.can_lead && status.voters.iter().all(|set| set.contains(&node)) {
                    best = best.max(Some((report.reached.len(), status.matched.get(&node), node)));
                }
            }
            best.map(|(.., node)| node)
        })
    }
}

//! Handles a broken link between the leader and a member, in either direction.
//!
//! The member can't serve its clients, so it reports itself unready and names the link. Nodes don't relay. Instead, if the fault lasts,
//! the leader hands over to a voter that has links to both.

use std::collections::BTreeSet;
use std::time::Duration;

use ledger::NodeId;
use raft::Role;
use tokio::time::{Instant, sleep};

use super::{Gateway, admin_commands, cadence};

/// The interval between checks, which cause no traffic while all links work.
const INTERVAL: Duration = Duration::from_millis(250);
/// How long a leader lacks a link before it looks for a successor. Restarts and short outages cause no election.
const FIRST_SEARCH: Duration = Duration::from_secs(10);
/// The longest interval between searches. Each one tests all links, and the member may simply be down.
const MAX_SEARCH_INTERVAL: Duration = Duration::from_secs(60);

impl Gateway {
    /// Keeps [`Health::broken_link`](crate::backend::Health::broken_link) up to date. Runs until it is dropped.
    pub(crate) async fn watch_leader_link(self) {
        loop {
            sleep(INTERVAL).await;
            if !self.has_leader_link() {
                tokio::select! {
                    biased;
                    () = async { while !self.has_leader_link() { sleep(INTERVAL).await } } => {}
                    () = self.diagnose_leader_link() => {}
                }
                self.inner.majority.set_broken_link(None);
            }
        }
    }

    fn has_leader_link(&self) -> bool {
        // A hung disk makes the node lose track of the leader, which is not the network's fault.
        if self.inner.disk_watchdog.is_hung() {
            return true;
        }
        let leader = self.replica().live_leader();
        leader.is_some_and(|leader| !self.prober().is_unreachable(leader))
    }

    /// Repeatedly asks the peers whether there is a leader that this node lacks a link with.
    async fn diagnose_leader_link(&self) {
        let (since, timing) = (Instant::now(), self.replica().timing());
        let term = self.replica().status().term;
        // Wait until the peers would have noticed that the leader is dead.
        sleep(2 * timing.election_max).await;
        let mut previous = None;
        while !self.prober().is_removed() {
            let link = self.replica().leader_link().await;
            let broken = link.filter(|link| !(link.inbound && link.outbound));
            // A single result may be due to an election or a reconnect, unless the same leader as before can't be dialled.
            let is_certain = broken.is_some_and(|link| !link.outbound && link.term == term);
            if is_certain || broken == previous {
                self.inner
                    .majority
                    .set_broken_link(broken.map(|link| (link, since.elapsed())));
            }
            previous = broken;
            sleep(cadence::probe(timing)).await;
        }
    }

    /// Transfers leadership whenever another voter could serve more members. Runs until it is dropped.
    pub(crate) async fn resign_for_better_links(self) {
        let (mut unlinked, mut since, mut wait) = (BTreeSet::new(), Instant::now(), FIRST_SEARCH);
        loop {
            sleep(INTERVAL).await;
            let now = self.unlinked_members();
            if now != unlinked {
                // Another link that comes and goes must not postpone the search.
                if now.is_disjoint(&unlinked) {
                    since = Instant::now();
                }
                (unlinked, wait) = (now, FIRST_SEARCH);
            }
            if unlinked.is_empty() || since.elapsed() < wait {
                continue;
            }
            if let Some(successor) = self.replica().better_connected_voter().await {
                tracing::warn!(
                    successor,
                    ?unlinked,
                    "links to some members are broken: handing leadership to a better connected node"
                );
                if let Err(error) = admin_commands::transfer(self.replica(), successor).await {
                    tracing::warn!(%error, "can't hand leadership over");
                }
            }
            (since, wait) = (Instant::now(), MAX_SEARCH_INTERVAL.min(2 * wait));
        }
    }

    /// On the leader: the members that it can't call, or that don't call it. Empty on other nodes.
    fn unlinked_members(&self) -> BTreeSet<NodeId> {
        let (status, callers) = (self.replica().status(), self.recent_callers());
        let is_linked = |node: &NodeId| {
            *node == status.id || (callers.contains(node) && !self.prober().is_unreachable(*node))
        };
        let members = status.addrs.keys().copied();
        members
            .filter(|node| status.role == Role::Leader && !is_linked(node))
            .collect()
    }
}

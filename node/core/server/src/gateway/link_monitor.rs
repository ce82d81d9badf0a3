//! Handles a broken link between the leader and a member, in either direction.
//!
//! The member can't serve its clients, so it reports itself unready and names the link. Nodes don't relay. Instead, if the fault lasts,
//! the leader hands over to a better connected voter.

use std::collections::BTreeSet;
use std::time::Duration;

use ledger::NodeId;
use raft::{Role, Status};
use tokio::time::{Instant, sleep};

use super::{Gateway, admin_commands, cadence};

/// The interval between checks, which cause no traffic while all links work.
const INTERVAL: Duration = Duration::from_millis(250);
/// How long a node lacks a link before it looks for a successor, if it leads. Restarts and short outages cause no election.
const FIRST_SEARCH: Duration = Duration::from_secs(10);
/// The shortest interval between searches. A member that gets entries again after a handover needs that long to notice a hung disk.
const MIN_SEARCH_INTERVAL: Duration = Duration::from_secs(6);
/// The longest interval between searches. Each one tests all links, and the member may simply be down.
const MAX_SEARCH_INTERVAL: Duration = Duration::from_secs(60);

/// Decides when a leader searches for a better connected voter.
///
/// Followers keep track of their links too. A leader that was only a step towards a better one therefore hands over without delay.
struct SearchSchedule {
    unlinked: BTreeSet<NodeId>,
    unlinked_since: Instant,
    term: u64,
    last_search: Option<Instant>,
    /// The number of searches since the links or the term changed.
    searches: u32,
}

impl SearchSchedule {
    fn new(now: Instant) -> Self {
        SearchSchedule {
            unlinked: BTreeSet::new(),
            unlinked_since: now,
            term: 0,
            last_search: None,
            searches: 0,
        }
    }

    fn observe(&mut self, unlinked: BTreeSet<NodeId>, term: u64, now: Instant) {
        // Another link that comes and goes must not postpone the search.
        if unlinked.is_disjoint(&self.unlinked) {
            self.unlinked_since = now;
        }
        if unlinked != self.unlinked || term != self.term {
            (self.unlinked, self.term, self.searches) = (unlinked, term, 0);
        }
    }

    fn is_due(&self, now: Instant) -> bool {
        let factor = 2u32.saturating_pow(self.searches.saturating_sub(1));
        let interval = MAX_SEARCH_INTERVAL.min(MIN_SEARCH_INTERVAL.saturating_mul(factor));
        now >= self.unlinked_since + FIRST_SEARCH
            && self.last_search.is_none_or(|last| now >= last + interval)
    }

    fn searched(&mut self, now: Instant) {
        (self.last_search, self.searches) = (Some(now), self.searches.saturating_add(1));
    }
}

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
        let mut schedule = SearchSchedule::new(Instant::now());
        loop {
            sleep(INTERVAL).await;
            let status = self.replica().status();
            schedule.observe(self.unlinked_members(&status), status.term, Instant::now());
            if status.role != Role::Leader || !schedule.is_due(Instant::now()) {
                continue;
            }
            if let Some(successor) = self.replica().better_connected_voter().await {
                tracing::warn!(
                    successor,
                    unlinked = ?schedule.unlinked,
                    "links to some members are broken: handing leadership to a better connected node"
                );
                if let Err(error) = admin_commands::transfer(self.replica(), successor).await {
                    tracing::warn!(%error, "can't hand leadership over");
                }
            }
            schedule.searched(Instant::now());
        }
    }

    /// The members that this node can't call, or that don't call it.
    fn unlinked_members(&self, status: &Status) -> BTreeSet<NodeId> {
        let callers = self.recent_callers();
        let is_linked = |node: &NodeId| {
            *node == status.id || (callers.contains(node) && !self.prober().is_unreachable(*node))
        };
        let members = status.addrs.keys().copied();
        members.filter(|node| !is_linked(node)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The seconds at which a search is due, given the unlinked members and the term in each second.
    fn searches(state: impl Fn(u64) -> (Vec<NodeId>, u64)) -> Vec<u64> {
        let start = Instant::now();
        let mut schedule = SearchSchedule::new(start);
        let is_due = |second: &u64| {
            let (now, (unlinked, term)) = (start + Duration::from_secs(*second), state(*second));
            schedule.observe(unlinked.into_iter().collect(), term, now);
            let is_due = schedule.is_due(now);
            if is_due {
                schedule.searched(now);
            }
            is_due
        };
        (0..170).filter(is_due).collect()
    }

    #[test]
    fn searches_begin_after_ten_seconds_and_back_off_until_the_term_changes() {
        assert_eq!(searches(|_| (vec![], 1)), [0; 0]);
        assert_eq!(searches(|_| (vec![2], 1)), [10, 16, 28, 52, 100, 160]);
        let new_term = searches(|second| (vec![2], second / 90));
        assert_eq!(new_term, [10, 16, 28, 52, 90, 96, 108, 132]);
    }

    #[test]
    fn short_outages_neither_cause_a_search_nor_postpone_one() {
        assert_eq!(searches(|second| (vec![2 + second / 9 % 2], 1)), [0; 0]);
        let flapping = searches(|second| (vec![2, 3 + second % 2], 1));
        assert_eq!(flapping[..3], [10, 16, 22]);
    }
}

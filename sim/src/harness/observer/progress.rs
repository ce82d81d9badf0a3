//! Checks the cluster as a whole: that a majority makes progress when it can, and that all members recover
//! after the faults.
//!
//! The *stable* majority is the largest one whose nodes are able to elect a leader and commit. The *serving*
//! majority is chosen in the same way from the nodes that are also healthy and have started. Each counts only
//! once it has been the same for the run's grace period.

use checkers::Checker;
use checkers::wording;
use server::backend::{Monitoring as _, NodeStatus, Reads as _};
use server::node_backend::NodeBackend;

use super::connectivity::{Connectivity, largest_majority, linked};
use super::{Observer, membership_converged, view};
use crate::env::host::{self, Host};
use crate::env::world::World;
use crate::harness::cluster::ClusterView;

/// How long Raft's membership may take to match the ledger's once all faults and admin orders have ended.
const MEMBERSHIP_DEADLINE_MS: u64 = 15_000;
/// The slowest disk sync with which a node still counts towards a majority that must make progress.
const MAX_SYNC_MS: u64 = 1_000;

impl Observer {
    /// Checks progress, isolation and recovery of the whole cluster, given the status of every running node.
    pub(super) fn check_cluster(
        &mut self,
        world: &World,
        cluster_view: &ClusterView,
        statuses: &[(&NodeBackend, NodeStatus)],
    ) {
        let now = world.now_ms();

        // Take the membership from the most up-to-date node, because a removed node gets no more updates.
        let newest = statuses
            .iter()
            .max_by_key(|(_, status)| (status.term, status.leader == Some(status.node), status.applied));
        let unknown = NodeStatus::default();
        let status = newest.map_or(&unknown, |(_, status)| status);
        self.note_voters(now, status);
        self.count_sound_voters();

        let has_majority = self.check_majorities(world, cluster_view);
        self.count_stale_voters(world, cluster_view, status);
        self.check_incompatible_nodes(world, cluster_view);

        // The final checks cut power again, and without a majority there is no leader to follow.
        let is_quiet = has_majority && self.have_faults_ended(world, cluster_view);
        let is_quiet = self.quiet.after(self.grace_ms, now, is_quiet);
        let is_converged = newest.is_some_and(|(backend, status)| membership_converged(backend, status));

        // Only members must recover, because other nodes follow no leader.
        let views = (is_quiet && is_converged).then(|| {
            let is_member = |node| status.voters.contains(node) || status.learners.contains(node);
            let members = statuses.iter().filter(|(_, own)| is_member(&own.node));
            members
                .map(|(backend, own)| (own.node, view(backend, own)))
                .collect()
        });
        self.watch.look_at_all(now, views.as_ref());

        if is_quiet && !is_converged {
            self.check_membership_deadline(now, status);
        } else {
            self.unconverged_since_ms = None;
        }
    }

    /// Starts the progress and isolation checks again if the voters, and therefore the quorums, have changed.
    fn note_voters(&mut self, now: u64, status: &NodeStatus) {
        if status.configs == self.configs {
            return;
        }

        self.watch.stability.end(now);
        self.watch.serving.end(now);
        self.watch.isolation.forget();
        self.connectivity = Connectivity::default();
        self.configs.clone_from(&status.configs);
    }

    /// Tells the checkers of progress which nodes form the stable and the serving majority. Returns whether
    /// there is a stable one.
    fn check_majorities(&mut self, world: &World, cluster_view: &ClusterView) -> bool {
        let now = world.now_ms();

        // The clients' waits prove nothing at a node that they can't reach, so it counts towards a majority
        // but isn't listed.
        let undiallable = world.undiallable_nodes();
        let majority = |nodes: &[u64]| {
            let mut majority = largest_majority(nodes, linked(world), &self.configs)?;
            majority.retain(|node| !undiallable.contains(node));
            (!majority.is_empty()).then_some(majority)
        };

        let mut nodes = self.able_nodes(world, cluster_view);
        let stable = self.stable.after(self.grace_ms, now, majority(&nodes));

        // A node that is still starting receives no messages yet.
        let healthy = self.healthy_members();
        nodes.retain(|node| healthy.contains(node) && cluster_view.backend(*node).is_some());
        let serving = self.serving.after(self.grace_ms, now, majority(&nodes));

        self.watch.stability.look(now, stable.as_deref());
        self.watch.serving.look(now, serving.as_deref());
        let has_slow_voter = self.has_slow_voter(world);
        self.watch.serving.look_at_disks(now, has_slow_voter);
        stable.is_some()
    }

    /// The nodes that are able to take part in elections and commits. There are none where no writes are
    /// promised.
    pub(super) fn able_nodes(&self, world: &World, cluster_view: &ClusterView) -> Vec<u64> {
        // A leader behind an unsupported line can stall even the nodes whose own lines are good. One that
        // loses large packets does so until it gives way, for which the checker of lasting situations has a
        // time limit.
        let has_small_mtu = |node| world.net().loses_large_packets(host::ip(node));
        if !self.has_sound_majority()
            || !world.net().has_supported_lines()
            || !self.lines_suit_timing(world)
            || cluster_view.leader().is_some_and(has_small_mtu)
        {
            return Vec::new();
        }

        // Peers reject a node that lost its disk or runs a newer build, and can't commit with one whose syncs
        // take seconds.
        let is_rejected = |host: &Host| host.is_newer() || self.excused.contains(&host.id());
        let is_slow =
            |host: &Host| *host.disk().faults().slow_sync_ms.end() > MAX_SYNC_MS || host.disk().is_hung();

        let awake = world.nodes().iter().filter(|host| host.is_awake(world.now_ms()));
        awake
            .filter(|host| !is_rejected(host) && !is_slow(host))
            .map(Host::id)
            .filter(|node| !self.forgers.contains(node) && !has_small_mtu(*node))
            .collect()
    }

    /// Counts removed nodes that don't know of their removal and keep requesting votes.
    fn count_stale_voters(&mut self, world: &World, cluster_view: &ClusterView, status: &NodeStatus) {
        let left = self.roster.lock().left.clone();
        let running = world
            .nodes()
            .iter()
            .filter(|host| host.is_running())
            .map(Host::id);
        for node in running.filter(|node| left.contains(node) && !status.voters.contains(node)) {
            let own_status = cluster_view.backend(node).map(|backend| backend.status());
            if own_status.is_some_and(|own_status| own_status.voters.contains(&node)) {
                self.watch.count("a removed node which thinks that it votes", 1);
            }
        }
    }

    /// Checks that nodes which run a newer, incompatible build get no entries.
    fn check_incompatible_nodes(&mut self, world: &World, cluster_view: &ClusterView) {
        // A sole voter commits without peers, even with an incompatible build.
        let sole_voter = self.configs.iter().any(|config| config.len() == 1);
        let running = world.nodes().iter().filter(|host| host.is_running());
        let newer =
            running.filter(|host| host.is_newer() && !sole_voter && !self.excused.contains(&host.id()));
        let applied = newer.filter_map(|host| {
            let applied = cluster_view.backend(host.id())?.ledger().read().applied();
            Some((host.id(), applied.unwrap_or(0)))
        });

        let (missed, violation) = self.incompatible.look(
            &applied.collect(),
            self.watch.written_to().unwrap_or(0),
            self.watch.committed_to().unwrap_or(0),
        );

        self.watch
            .count("a newer build that gets nothing of the log", missed);
        self.watch.checked(
            Checker::Isolation,
            missed,
            "sample(s) of an incompatible node that got no entries",
        );
        self.watch.complain(world.now_ms(), Checker::Isolation, violation);
    }

    /// Whether the planned faults and the admin's orders are over, and every node that can come back has
    /// started.
    pub(super) fn have_faults_ended(&self, world: &World, cluster_view: &ClusterView) -> bool {
        if world.now_ms() < world.quiet_from_ms() {
            return false;
        }

        let roster = self.roster.lock();
        let is_lost = |node| self.excused.contains(&node) || roster.halted.contains(&node);
        let mut nodes = world.nodes().iter().map(Host::id);
        roster.open == 0 && nodes.all(|node| is_lost(node) || cluster_view.backend(node).is_some())
    }

    /// Reports a membership that has differed from the ledger's for too long.
    fn check_membership_deadline(&mut self, now: u64, status: &NodeStatus) {
        let since_ms = *self.unconverged_since_ms.get_or_insert(now);
        if now <= since_ms + MEMBERSHIP_DEADLINE_MS {
            return;
        }

        // Move the deadline out of reach, so that this is reported only once.
        self.unconverged_since_ms = Some(u64::MAX - MEMBERSHIP_DEADLINE_MS);

        let what = format!(
            "{MEMBERSHIP_DEADLINE_MS} ms after the last fault and admin order, with a majority up, the \
             membership has not converged: the voters are {}; the learners are {}",
            wording::voters(&status.configs),
            wording::nodes(&status.learners)
        );
        self.watch.complain(now, Checker::Recovery, Some(what));
    }
}

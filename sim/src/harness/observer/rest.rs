//! Recognises that the cluster has come to rest in the final checks, and checks what its nodes keep then.

use std::collections::BTreeMap;

use checkers::Checker;
use checkers::consensus::agreement;
use checkers::oracle::digest::Hash;
use checkers::storage::{archive, retention};
use ledger::Ledger;
use ledger::state::archive::{ArchiveTask, ArchivedEpoch};
use server::base::config::{self, Cluster};
use server::gateway::{Backend as _, Gateway};

use super::{CorrectableEpochs, Observer, membership_converged, view};
use crate::clients::workload::rest::Goal;
use crate::env::host::Host;
use crate::env::world::World;

/// How long nothing must have changed. A node's background tasks look for work at least twice a second.
const QUIET_MS: u64 = 600;
/// The same if the leader seals automatically, which it does every two seconds.
const QUIET_WITH_AUTO_SEAL_MS: u64 = 2_600;
/// Data that arrives later than this is being retransmitted, and may be a request.
const IN_FLIGHT_MS: u64 = 10;

impl Observer {
    /// Whether the final checks can stop waiting for `goal`.
    pub(crate) fn has_reached(&self, goal: Goal, world: &World, cluster: &Cluster) -> bool {
        let quiet_ms = self.changes.quiet_ms(world.now_ms());
        if quiet_ms < QUIET_MS {
            return false;
        }

        match goal {
            Goal::Drained if cluster.seal.auto && quiet_ms < QUIET_WITH_AUTO_SEAL_MS => false,
            Goal::Drained => {
                self.is_drained(world) && self.overdue_compactions(world, &cluster.log).is_empty()
            }
            Goal::Compacted => self.is_compacted(world, cluster),
        }
    }

    /// Whether the healthy members keep nothing that an ordered snapshot should have removed.
    fn is_compacted(&self, world: &World, cluster: &Cluster) -> bool {
        // The node that is kept down is meant to need a snapshot, so wait until the leader has purged
        // everything too.
        let away = self.roster.lock().away;
        let keep = if away.is_some() {
            0
        } else {
            cluster.log.keep_entries
        };

        self.healthy_nodes(world).iter().all(|(host, gateway)| {
            away == Some(host.id()) || leftovers(host, gateway, cluster, &self.correctable, keep).is_empty()
        })
    }

    /// Whether no request can take effect any more, and no checker has a deadline running.
    fn is_drained(&self, world: &World) -> bool {
        // A damaged disk is watched for as long as possible, because its node may misbehave at any restart.
        self.excused.is_empty()
            && !world.net().has_data_after(world.now_ms() + IN_FLIGHT_MS)
            && world
                .nodes()
                .iter()
                .all(|host| self.is_idle(host, world.now_ms()))
            && self.has_recovered(world)
    }

    /// Whether a node runs on a working disk and has no pending request.
    fn is_idle(&self, host: &Host, now_ms: u64) -> bool {
        let cluster_view = self.cluster_view.lock();
        let pending = cluster_view
            .gateway(host.id())
            .map(|gateway| gateway.status().pending);
        host.is_awake(now_ms) && !host.disk().sync_failed() && pending == Some(0)
    }

    /// Whether the healthy members agree on their leader and their state, and have nothing left to certify,
    /// change, clear or write again.
    fn has_recovered(&self, world: &World) -> bool {
        let mut views = Vec::new();
        for (_, gateway) in &self.healthy_nodes(world) {
            let status = gateway.status();
            let view = view(gateway, &status);
            let is_settled = view.leader.is_some()
                && view.certified == view.newest_block
                && membership_converged(gateway, &status)
                && gateway.ledger().read().next_gate().is_none()
                && gateway.ledger().read().stale_groups().next().is_none();
            if !is_settled {
                return false;
            }
            views.push(view);
        }
        agreement::all_equal(views)
    }

    /// The healthy members that have started.
    fn healthy_nodes<'a>(&self, world: &'a World) -> Vec<(&'a Host, Gateway)> {
        let healthy = self.healthy_members();
        let cluster_view = self.cluster_view.lock();
        let hosts = world.nodes().iter().filter(|host| healthy.contains(&host.id()));
        hosts
            .filter_map(|host| Some((host, cluster_view.gateway(host.id())?.clone())))
            .collect()
    }

    /// Checks that healthy members take snapshots and purge their logs on their own. Call it before the
    /// admin's final snapshot orders.
    pub(crate) fn look_left_alone(&mut self, world: &World, log: &config::Log) {
        let violations = self.overdue_compactions(world, log);
        self.watch.complain(world.now_ms(), Checker::Upkeep, violations);
    }

    /// Describes the healthy members that are late with a snapshot or with purging their log.
    fn overdue_compactions(&self, world: &World, log: &config::Log) -> Vec<String> {
        let every = log.snapshot_after_entries;
        let keep = log.keep_entries;
        let check = |(host, gateway): &(&Host, Gateway)| {
            let applied = gateway.ledger().read().applied().unwrap_or(0);
            retention::left_alone(host.id(), host.disk(), applied, every, keep)
        };
        self.healthy_nodes(world).iter().filter_map(check).collect()
    }

    /// Checks the disks and memory of healthy members that were ordered to take a snapshot and have been idle
    /// since.
    pub(crate) fn look_at_rest(&mut self, world: &World, cluster: &Cluster) {
        let now = world.now_ms();
        for (host, gateway) in self.healthy_nodes(world) {
            let violations = leftovers(
                host,
                &gateway,
                cluster,
                &self.correctable,
                cluster.log.keep_entries,
            );
            self.watch.complain(now, Checker::Upkeep, violations);

            let ledger = gateway.ledger().read();
            let digests: BTreeMap<String, Hash> = ledger
                .files()
                .map(|file| (file.name.clone(), file.digest.0))
                .collect();
            self.watch.complain(
                now,
                Checker::Archive,
                archive::at_rest(host.id(), host.disk(), &digests),
            );
            self.count_archived_groups(&ledger);
        }
    }

    /// Counts the epochs that share their archive files with others.
    fn count_archived_groups(&mut self, ledger: &Ledger) {
        for (epoch, _) in ledger.archived_epochs() {
            let Some((shared, part)) = ledger.group_of(epoch) else {
                continue;
            };

            self.watch.count("an epoch archived in a group", 1);
            if part.is_compact(shared) {
                self.watch.count("an epoch archived in a compact table", 1);
            }
        }
    }
}

/// Describes what an idle node wrongly keeps in memory or on its disk after an ordered snapshot. A leader may
/// keep `leader_keeps` entries, because it purges its last ones only when the next entry arrives.
fn leftovers(
    host: &Host,
    gateway: &Gateway,
    cluster: &Cluster,
    correctable: &CorrectableEpochs,
    leader_keeps: u64,
) -> Vec<String> {
    let node = host.id();
    let status = gateway.status();
    let pending = status.pending;
    let permits = gateway.archive_shares_taken();
    let ledger = gateway.ledger().read();

    let unarchived = match ledger.next_archive_task() {
        Some(ArchiveTask::Epoch(epoch)) => Some(epoch),
        Some(ArchiveTask::Group(epochs)) => epochs.first().map(ArchivedEpoch::epoch),
        None => {
            let may_keep = correctable.may_keep(&ledger);
            let old_enough = ledger.due_for_archive(&cluster.archive.policy().into()).concat();
            old_enough.into_iter().find(|epoch| !may_keep.contains(epoch))
        }
    };
    let stale = ledger.stale_groups().next();
    let in_memory = [
        (pending > 0).then(|| format!("{pending} pending requests that no client waits for")),
        (permits > 0).then(|| format!("{permits} unused permits for archived epochs")),
        unarchived.map(|epoch| format!("epoch {epoch} in memory, which should have been archived")),
        stale.map(|group| {
            format!(
                "corrections of the group of epoch {}, which should have been written again",
                group.first
            )
        }),
    ];

    let needed = ledger.files().map(|file| file.name.clone()).collect();
    let paths: Vec<String> = host.disk().files().into_iter().map(|(path, _)| path).collect();
    let keep = if status.leader == Some(node) {
        leader_keeps
    } else {
        0
    };

    in_memory
        .into_iter()
        .flatten()
        .map(|what| format!("n{node} still holds {what}"))
        .chain(retention::at_rest(node, host.disk(), keep, &paths, &needed))
        .collect()
}

//! Recognises that the cluster has come to rest in the final checks, and checks what its nodes keep then.

use std::collections::BTreeMap;

use checkers::oracle::digest::Hash;
use checkers::storage::{archive, retention};
use ledger::state::archive::{ArchiveTask, ArchivedEpoch};
use server::base::config::{self, Cluster};
use server::gateway::{Backend as _, Gateway};

use super::{Observer, membership_converged, view};
use crate::env::host::Host;
use crate::env::world::World;
use crate::workload::rest::Goal;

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
        match goal {
            _ if quiet_ms < QUIET_MS => false,
            Goal::Drained if cluster.seal.auto && quiet_ms < QUIET_WITH_AUTO_SEAL_MS => false,
            Goal::Drained => {
                self.is_drained(world) && self.overdue_compactions(world, &cluster.log).is_empty()
            }
            Goal::Compacted => {
                let away = self.roster.lock().away;
                // The node that is kept down is meant to need a snapshot, so wait until the leader has purged everything too.
                let keep = if away.is_some() {
                    0
                } else {
                    cluster.log.keep_entries
                };
                self.healthy_nodes(world).iter().all(|(host, gateway)| {
                    away == Some(host.id()) || leftovers(host, gateway, cluster, keep).is_empty()
                })
            }
        }
    }

    /// Whether no request can take effect any more, and no checker has a deadline running.
    fn is_drained(&self, world: &World) -> bool {
        let is_idle = |host: &Host| {
            let pending = self
                .cluster_view
                .lock()
                .gateway(host.id())
                .map(|gateway| gateway.status().pending);
            host.is_awake(world.now_ms()) && !host.disk().sync_failed() && pending == Some(0)
        };
        let mut first = None;
        let has_recovered = |(_, gateway): &(&Host, Gateway)| {
            let status = gateway.status();
            let view = view(gateway, &status);
            view.leader.is_some()
                && view.certified == view.newest_block
                && membership_converged(gateway, &status)
                && gateway.ledger().read().next_gate().is_none()
                && *first.get_or_insert_with(|| view.clone()) == view
        };
        // A damaged disk is watched for as long as possible, because its node may misbehave at any restart.
        self.excused.is_empty()
            && !world.net().has_data_after(world.now_ms() + IN_FLIGHT_MS)
            && world.nodes().iter().all(is_idle)
            && self.healthy_nodes(world).iter().all(has_recovered)
    }

    /// The healthy members that have started.
    fn healthy_nodes<'a>(&self, world: &'a World) -> Vec<(&'a Host, Gateway)> {
        let (healthy, cluster_view) = (self.healthy_members(), self.cluster_view.lock());
        let hosts = world.nodes().iter().filter(|host| healthy.contains(&host.id()));
        hosts
            .filter_map(|host| Some((host, cluster_view.gateway(host.id())?.clone())))
            .collect()
    }

    /// Checks that healthy members take snapshots and purge their logs on their own. Call it before the admin's final snapshot orders.
    pub fn look_left_alone(&mut self, world: &World, log: &config::Log) {
        let violations = self.overdue_compactions(world, log);
        self.watch.complain(world.now_ms(), "upkeep", violations);
    }

    fn overdue_compactions(&self, world: &World, log: &config::Log) -> Vec<String> {
        let (every, keep) = (log.snapshot_after_entries, log.keep_entries);
        let check = |(host, gateway): &(&Host, Gateway)| {
            let applied = gateway.ledger().read().applied().unwrap_or(0);
            retention::left_alone(host.id(), host.disk(), applied, every, keep)
        };
        self.healthy_nodes(world).iter().filter_map(check).collect()
    }

    /// Checks the disks and memory of healthy members that were ordered to take a snapshot and have been idle since.
    pub fn look_at_rest(&mut self, world: &World, cluster: &Cluster) {
        let now = world.now_ms();
        for (host, gateway) in self.healthy_nodes(world) {
            let violations = leftovers(host, &gateway, cluster, cluster.log.keep_entries);
            self.watch.complain(now, "upkeep", violations);
            let ledger = gateway.ledger().read();
            let digests: BTreeMap<String, Hash> = ledger
                .files()
                .map(|file| (file.name.clone(), file.digest.0))
                .collect();
            self.watch
                .complain(now, "archive", archive::at_rest(host.id(), host.disk(), &digests));
            for (epoch, files) in ledger.archived_epochs() {
                if let Some((shared, part)) = ledger.group_of(epoch) {
                    self.watch.count("an epoch archived in a group", 1);
                    let supplement = u64::from(files.len() > shared.len());
                    self.watch.count("an epoch of a group archived again", supplement);
                    if part.is_compact(shared) {
                        self.watch.count("an epoch archived in a compact table", 1);
                        self.watch
                            .count("an epoch of a compact table archived again", supplement);
                    }
                }
            }
        }
    }
}

/// Describes what an idle node wrongly keeps in memory or on its disk after an ordered snapshot. A leader may keep `leader_keeps`
/// entries, because it purges its last ones only when the next entry arrives.
fn leftovers(host: &Host, gateway: &Gateway, cluster: &Cluster, leader_keeps: u64) -> Vec<String> {
    let (node, status) = (host.id(), gateway.status());
    let (pending, permits) = (status.pending, gateway.archive_shares_taken());
    let ledger = gateway.ledger().read();
    let unarchived = match ledger.next_archive_task() {
        Some(ArchiveTask::Epoch(epoch)) => Some(epoch),
        Some(ArchiveTask::Group(epochs)) => epochs.first().map(ArchivedEpoch::epoch),
        None => ledger
            .due_for_archive(&cluster.archive.policy())
            .concat()
            .first()
            .copied(),
    };
    let in_memory = [
        (pending > 0).then(|| format!("{pending} pending requests that no client waits for")),
        (permits > 0).then(|| format!("{permits} unused permits for archived epochs")),
        unarchived.map(|epoch| format!("epoch {epoch} in memory, which should have been archived")),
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

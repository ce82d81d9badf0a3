//! Tells the checker of [repairs](checkers::storage::repair) which corrupt archive files their nodes could
//! fetch, and the final checks whether to wait for any.

use bytes::Bytes;
use checkers::Checker;
use checkers::storage::repair::{File, REPAIR_MS, Repairs};
use checkers::storage::retention;

use super::Observer;
use super::connectivity::linked;
use crate::env::world::{Corruption, World};
use crate::harness::cluster::ClusterView;

/// The checker, and the files that it may yet have to judge.
#[derive(Default)]
pub(super) struct RepairWatch {
    checker: Repairs,
    open: Vec<CorruptFile>,
    /// How many of the world's corruptions have been seen.
    seen: usize,
}

struct CorruptFile {
    file: File,
    intact: Bytes,
    /// The boot number of the node's newest process at the time. That one may have checked its files already.
    boot: Option<u64>,
}

impl CorruptFile {
    fn is_intact_on(&self, world: &World, node: u64) -> bool {
        let host = world.nodes().iter().find(|host| host.id() == node);
        let content = host.and_then(|host| host.disk().settled(&format!("archive/{}", self.file.name)));
        content.as_ref() == Some(&self.intact)
    }

    /// A start deletes the other files, and writes them again.
    fn is_in_snapshot(&self, world: &World) -> bool {
        let host = world.nodes().iter().find(|host| host.id() == self.file.node);
        host.is_some_and(|host| retention::of_newest_snapshot(host.disk()).contains(&self.file.name))
    }
}

fn boot(view: &ClusterView, node: u64) -> Option<u64> {
    view.gateway(node).map(|_| view.life(node))
}

impl Observer {
    /// Checks that corrupt files are repaired once the faults have ended. The plan restarts their nodes.
    pub(super) fn check_repairs(&mut self, world: &World, view: &ClusterView) {
        for Corruption { node, name, content } in &world.corruptions()[self.repairs.seen..] {
            self.repairs.open.push(CorruptFile {
                file: File {
                    node: *node,
                    name: name.clone(),
                },
                intact: content.clone(),
                boot: boot(view, *node),
            });
        }
        self.repairs.seen = world.corruptions().len();

        if !self.repairs.open.is_empty() && self.have_faults_ended(world, view) {
            self.close_settled_files(world);
            self.judge_open_files(world, view);
        }

        let mut roster = self.roster.lock();
        let is_awaited = |corrupt: &CorruptFile| roster.away != Some(corrupt.file.node);
        roster.awaits_repairs = self.repairs.open.iter().any(is_awaited);
    }

    /// Forgets the files that are repaired, that aren't needed, or that can't be repaired.
    fn close_settled_files(&mut self, world: &World) {
        let healthy = self.healthy_members();
        for corrupt in std::mem::take(&mut self.repairs.open) {
            let node = corrupt.file.node;
            if !healthy.contains(&node) {
                continue;
            }
            if corrupt.is_intact_on(world, node) {
                self.watch
                    .checked(Checker::Archive, 1, "corrupt file(s) repaired");
                continue;
            }
            if !corrupt.is_in_snapshot(world) {
                continue;
            }

            // Such a node refuses the requests that need the file, and may wait at those that others accept.
            if self.is_irreparable(world, node, &corrupt.file.name) {
                self.roster.lock().halted.insert(node);
                self.watch.halted(node);
                continue;
            }
            self.repairs.open.push(corrupt);
        }
    }

    fn judge_open_files(&mut self, world: &World, view: &ClusterView) {
        let mut able = self.able_nodes(world, view);
        let healthy = self.healthy_members();
        able.retain(|node| healthy.contains(node) && boot(view, *node).is_some());
        let linked = linked(world);

        let mut repairable = Vec::new();
        for corrupt in &self.repairs.open {
            let node = corrupt.file.node;
            let has_restarted = boot(view, node) != corrupt.boot;
            let is_source = |other: &u64| linked(node, *other) && corrupt.is_intact_on(world, *other);
            if has_restarted && able.contains(&node) && able.iter().any(is_source) {
                repairable.push(corrupt.file.clone());
            }
        }

        let now = world.now_ms();
        for (file, what) in self
            .repairs
            .checker
            .look(now, repairable, REPAIR_MS + self.grace_ms)
        {
            self.repairs.open.retain(|corrupt| corrupt.file != file);
            self.watch.complain(now, Checker::Archive, Some(what));
        }
    }
}

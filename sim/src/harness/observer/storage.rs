//! Checks the nodes' disks, and that a node stops if and only if its disk gives it a reason.

use checkers::Checker;
use checkers::storage::failstop;
use checkers::wal::DiskView;
use server::gateway::Gateway;

use super::Observer;
use crate::env::world::World;
use crate::harness::cluster::ClusterView;

impl Observer {
    /// Passes newly corrupted archive files and the durable contents of all disks to the monitor.
    pub(super) fn check_disks(&mut self, world: &World, full_check: bool) {
        let now = world.now_ms();
        for corruption in &world.corruptions()[self.corruptions..] {
            let node = corruption.node;
            let name = corruption.name.as_str();
            self.watch.was_durable(node, name, corruption.content.clone());
            // A damaged node may run on a copy of this disk, which lacks the file too.
            for affected in self.excused.union(&self.soundness.to_be_damaged).chain([&node]) {
                self.retention.taken(*affected, name);
            }
        }
        self.corruptions = world.corruptions().len();

        // Reading the disks is expensive, so between full checks it waits until durable data has changed.
        let versions = || world.nodes().iter().map(|host| host.disk().durable_version());
        if !versions().eq(self.disk_versions.iter().copied()) {
            self.disk_versions = versions().collect();
            self.changes.note(now);
        } else if !full_check {
            return;
        }

        let disks = world.nodes().iter().map(|host| {
            (
                host.id(),
                host.disk().durable_version(),
                host.disk() as &dyn DiskView,
            )
        });
        self.watch.look_at_disks(now, disks);
    }

    /// Checks that each process that stopped by itself since the last call had a valid reason.
    pub(super) fn check_stops(&mut self, world: &World) {
        for stop in &world.stops()[self.stops_checked..] {
            let node = stop.node;
            if stop.livelocked {
                let what = format!("n{node} {}", stop.why);
                self.watch.complain(stop.at_ms, Checker::Liveness, Some(what));
            } else if !self.excused.contains(&node) {
                let violation = failstop::stopped(node, stop.disk_fault, &stop.why);
                self.watch.complain(stop.at_ms, Checker::FailStop, violation);
                self.watch
                    .checked(Checker::FailStop, 1, "exit(s) with a valid reason");
            }
        }
        self.stops_checked = world.stops().len();
    }

    /// Counts a node as halted if it waits for a file of which no intact copy exists. It goes on only if a
    /// majority has applied its entry.
    pub(super) fn excuse_waiting_nodes(&mut self, world: &World, view: &ClusterView) {
        if world.corruptions().is_empty() {
            return;
        }

        for node in world.nodes().iter().map(|host| host.id()) {
            if let Some(file) = view.gateway(node).and_then(Gateway::awaited_file)
                && self.is_irreparable(world, node, &file)
            {
                self.roster.lock().halted.insert(node);
                self.watch.halted(node);
            }
        }
    }

    /// Checks that no node keeps running on a failed or damaged disk.
    pub(super) fn check_fail_stop(&mut self, world: &World) {
        let now = world.now_ms();
        // A node that joined later has never met the nodes that lost their disks before then.
        let all_have_met = {
            let roster = self.roster.lock();
            let mut members = roster.members.iter().chain(&roster.left);
            members.all(|node| *node <= self.founders)
        };

        for host in world.nodes().iter().filter(|host| host.is_running()) {
            let can_exit = host.is_awake(now) && !host.disk().is_hung();
            let violation = self
                .fail_stop
                .look(now, host.id(), host.disk().sync_failed(), can_exit);
            self.watch.complain(now, Checker::FailStop, violation);

            // A node that lost a file may continue with a shorter log. The Raft checkers detect it if the
            // node votes too early. A disk is watched before its fault too, because only its earlier content
            // shows that it was replaced.
            let is_watched =
                self.excused.contains(&host.id()) || self.soundness.to_be_damaged.contains(&host.id());
            if is_watched && !world.has_lost_file(host.id()) {
                let violation = self.damaged.look(host.id(), host.disk(), all_have_met);
                self.watch.complain(now, Checker::FailStop, violation);
            }
        }
    }

    /// Checks the disks for files that should have been deleted.
    pub(super) fn check_retention(&mut self, world: &World) {
        let now = world.now_ms();
        for host in world
            .nodes()
            .iter()
            .filter(|host| !world.has_lost_file(host.id()))
        {
            let violation = self.retention.look(host.id(), host.disk());
            self.watch.checked(Checker::Upkeep, 1, "disk inspection(s)");
            self.watch.complain(now, Checker::Upkeep, violation);
        }
    }

    /// Whether a node's archive file was corrupted and no other node has an intact copy to repair it from.
    pub(super) fn is_irreparable(&self, world: &World, node: u64, name: &str) -> bool {
        let damage = world
            .corruptions()
            .iter()
            .find(|corruption| (corruption.node, &*corruption.name) == (node, name));
        let Some(damage) = damage else { return false };

        let path = format!("archive/{name}");
        let left = self.roster.lock().left.clone();
        let is_source = |id: u64| id != node && !self.excused.contains(&id) && !left.contains(&id);
        let mut others = world.nodes().iter().filter(|host| is_source(host.id()));
        !others.any(|host| host.disk().settled(&path).as_ref() == Some(&damage.content))
    }
}

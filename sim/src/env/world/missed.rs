//! Detects faults that have no effect, so that a report doesn't suggest that the cluster survived them.

use super::World;
use crate::env::host::Host;
use crate::faults::timeline::{self, EventKind};
use crate::faults::{Fault, LineProperty};

/// A fault that takes effect only when a node does something.
pub(super) struct Armed {
    due_ms: u64,
    fault: Fault,
    /// [`World::trigger_count`] when it was armed.
    trigger_count: u64,
}

impl World {
    /// Records that a fault which is due now has no effect.
    pub(super) fn miss(&self, fault: &Fault, why: &'static str) {
        // The steps from the end of the fault phase on are the simulator's own.
        if self.now_ms() < self.quiet_from_ms {
            note(self.now_ms(), fault, why);
        }
    }

    /// Records a fault that was skipped because it had no target.
    pub(super) fn miss_skipped(&self, fault: &Fault) {
        match fault {
            Fault::DamageArchive(_) => self.miss(fault, "no archive file was also on two other nodes"),
            Fault::NewerBuild(_, true) => self.miss(fault, "the node already ran that build"),
            _ if fault.is_ending() => {}
            _ => self.miss(fault, "the node was not running"),
        }
    }

    /// Call this just before a fault is applied. Records it if it has no target, and tracks it if it takes
    /// effect only later.
    pub(super) fn track(&mut self, fault: &Fault) {
        let running = self.nodes.iter().filter(|host| host.is_running()).count();
        let has_data = |host: &Host| {
            let files = host.disk().files();
            files.iter().any(|(path, len)| path.contains('/') && *len > 0)
        };
        match fault {
            _ if fault.needs_leader() && (self.leader)().is_none() => self.miss(fault, "there was no leader"),
            Fault::CornerLeader(_) if running < 4 => self.miss(fault, "it needs four running nodes"),
            Fault::Ring if self.nodes.len() < 4 => {
                self.miss(fault, "a ring of fewer than four nodes has all links")
            }
            Fault::Bridge(_) if self.nodes.len() < 3 => self.miss(fault, "it needs three nodes"),
            Fault::RestartFollower(_) | Fault::StallFollowers(_) if running < 2 => {
                self.miss(fault, "no follower was running");
            }
            Fault::Rot(_) | Fault::Latent(_) if !self.target(fault).is_some_and(has_data) => {
                self.miss(fault, "the disk held no data");
            }
            _ => {
                let armed = self.trigger_count(fault).map(|(trigger_count, _)| Armed {
                    due_ms: self.now_ms(),
                    fault: fault.clone(),
                    trigger_count,
                });
                self.armed.extend(armed);
            }
        }
    }

    /// Records the armed faults that have not been triggered. Call it when the fault phase or the run ends.
    pub(crate) fn miss_armed(&mut self) {
        for armed in std::mem::take(&mut self.armed) {
            if let Some((trigger_count, why)) = self.trigger_count(&armed.fault)
                && trigger_count == armed.trigger_count
            {
                note(armed.due_ms, &armed.fault, why);
            }
        }
    }

    /// For a fault that waits for a trigger: how often faults of its kind were triggered on its target, and
    /// what it means if none has.
    fn trigger_count(&self, fault: &Fault) -> Option<(u64, &'static str)> {
        if *fault == Fault::CrashAtChange {
            let crashes = self
                .cut_short
                .iter()
                .filter(|what| ***what == *super::AMID_CHANGE);
            return Some((crashes.count() as u64, "no change of voters followed"));
        }
        if let Fault::Line(_, LineProperty::Mtu, bytes @ 1..) | Fault::TunnelMtu(_, bytes) = fault {
            let nodes = fault.nodes();
            let drops = self.net.mtu_drops(self.ips(|id| nodes.contains(&id)), *bytes);
            return Some((drops, "no packet was too large"));
        }

        let disk = self.target(fault)?.disk();
        let stats = disk.fault_stats();
        Some(match fault {
            Fault::FailSync(_) => (stats.unsynced.len() as u64, "no sync followed"),
            Fault::FailFileSync(_) => {
                let outside_log = stats.unsynced.iter().filter(|path| !path.starts_with("log"));
                (outside_log.count() as u64, "no such file was synced")
            }
            Fault::CrashAtFile(node) | Fault::CrashAtFileKind(node, _) => {
                let crashes = self.trapped.iter().filter(|trapped| *trapped == node);
                (crashes.count() as u64, "no such file operation followed")
            }
            Fault::FailDirSync(_, file) => {
                let failed = stats.unsynced.iter().filter(|path| ***path == *file.dir());
                (failed.count() as u64, "that directory was not changed")
            }
            Fault::HangDisk(_) => (disk.hung_polls(), "no sync followed"),
            Fault::ZeroLogEnd(node) => (
                self.zeroed_logs.iter().filter(|zeroed| *zeroed == node).count() as u64,
                "the node did not shut down in time",
            ),
            Fault::FullDisk(_, true) => (stats.full, "the node needed no more space"),
            Fault::Misdirect(_) => (stats.astray, "no write was misdirected before the faults ended"),
            _ => return None,
        })
    }

    /// The first node that a fault names.
    fn target(&self, fault: &Fault) -> Option<&Host> {
        let node = *fault.nodes().first()?;
        self.nodes.iter().find(|host| host.id() == node)
    }
}

fn note(due_ms: u64, fault: &Fault, why: &'static str) {
    let fault = fault.clone();
    timeline::note(EventKind::Missed { due_ms, fault, why });
}

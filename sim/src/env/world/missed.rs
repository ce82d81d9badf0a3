//! Detects faults that have no effect, so that a report doesn't suggest that the cluster survived them.

use super::World;
use crate::env::host::Host;
use crate::faults::timeline::{self, EventKind};
use crate::faults::{Fault, LineProperty, Step};

/// A fault that takes effect only when a node does something.
pub(super) struct Armed {
    due_ms: u64,
    fault: Fault,
    /// [`World::trigger_count`] when it was armed.
    trigger_count: u64,
}

impl World {
    /// Records that a step which is due now has no effect.
    pub(super) fn miss(&self, step: &Step, why: &'static str) {
        // The steps from the end of the fault phase on are the simulator's own.
        if self.now_ms() < self.quiet_from_ms {
            note(self.now_ms(), step.clone(), why);
        }
    }

    pub(super) fn miss_fault(&self, fault: &Fault, why: &'static str) {
        self.miss(&Step::Inject(fault.clone()), why);
    }

    /// Records a fault that was skipped because it had no target.
    pub(super) fn miss_skipped(&self, step: &Step) {
        let Step::Inject(fault) = step else { return };
        let why = match fault {
            Fault::DamageArchive { .. } => "no archive file was also on two other nodes",
            Fault::NewerBuild { .. } => "the node already ran that build",
            _ => "the node was not running",
        };
        self.miss(step, why);
    }

    /// Call this just before a fault is injected. Records it if it has no target, and tracks it if it takes
    /// effect only later.
    pub(super) fn track(&mut self, fault: &Fault) {
        let running = self.nodes.iter().filter(|host| host.is_running()).count();
        let has_data = |host: &Host| {
            let files = host.disk().files();
            files.iter().any(|(path, len)| path.contains('/') && *len > 0)
        };
        match fault {
            _ if fault.needs_leader() && (self.leader)().is_none() => {
                self.miss_fault(fault, "there was no leader")
            }
            Fault::CornerLeader { .. } if running < 4 => {
                self.miss_fault(fault, "it needs four running nodes")
            }
            Fault::Partition(partition) => {
                if let Some(why) = partition.why_it_misses(&self.ids()) {
                    self.miss_fault(fault, why);
                }
            }
            Fault::RestartFollower { .. } | Fault::StallFollowers { .. } if running < 2 => {
                self.miss_fault(fault, "no follower was running");
            }
            Fault::Rot { .. } | Fault::Latent { .. } if !self.target(fault).is_some_and(has_data) => {
                self.miss_fault(fault, "the disk held no data");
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
                note(armed.due_ms, armed.fault.into(), why);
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
        if let Fault::Line {
            property: LineProperty::Mtu,
            value: bytes,
            ..
        }
        | Fault::TunnelMtu { bytes, .. } = fault
        {
            let nodes = fault.nodes();
            let drops = self.net.mtu_drops(self.ips(|id| nodes.contains(&id)), *bytes);
            return Some((drops, "no packet was too large"));
        }

        let disk = self.target(fault)?.disk();
        let stats = disk.fault_stats();
        Some(match fault {
            Fault::FailSync { .. } => (stats.unsynced.len() as u64, "no sync followed"),
            Fault::FailFileSync { .. } => {
                let outside_log = stats.unsynced.iter().filter(|path| !path.starts_with("log"));
                (outside_log.count() as u64, "no such file was synced")
            }
            Fault::CrashAtFile { node } | Fault::CrashAtFileKind { node, .. } => {
                let crashes = self.trapped.iter().filter(|trapped| *trapped == node);
                (crashes.count() as u64, "no such file operation followed")
            }
            Fault::FailDirSync { file, .. } => {
                let failed = stats.unsynced.iter().filter(|path| ***path == *file.dir());
                (failed.count() as u64, "that directory was not changed")
            }
            Fault::HangDisk { .. } => (disk.hung_polls(), "no sync followed"),
            Fault::ZeroLogEnd { node } => (
                self.zeroed_logs.iter().filter(|zeroed| *zeroed == node).count() as u64,
                "the node did not shut down in time",
            ),
            Fault::FullDisk { .. } => (stats.full, "the node needed no more space"),
            Fault::Misdirect { .. } => (stats.astray, "no write was misdirected before the faults ended"),
            _ => return None,
        })
    }

    /// The first node that a fault names.
    fn target(&self, fault: &Fault) -> Option<&Host> {
        let node = *fault.nodes().first()?;
        self.nodes.iter().find(|host| host.id() == node)
    }
}

fn note(due_ms: u64, step: Step, why: &'static str) {
    timeline::note(EventKind::Missed { due_ms, step, why });
}

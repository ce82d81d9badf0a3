//! Injects the faults of real nodes' disks, and judges whether a node had to exit because of one.

use std::collections::BTreeMap;
use std::io;

use rustix::process::Pid;

use super::effect::Effect;
use super::supported::conflict;
use crate::chaos::disks;
use crate::chaos::fsync_faults::Strace;
use crate::chaos::layout::Layout;
use crate::faults::timeline::{self, EventKind};
use crate::faults::{Ending, Fault, Step};

/// How long `fail-sync` waits for a sync.
const SYNC_WAIT_MS: u64 = 5_000;
/// How long after that a node whose sync has failed may take to exit.
const FAIL_STOP_TIMEOUT_MS: u64 = 15_000;
/// How long a node may take to exit after a write failed because its disk was full.
const DISK_FULL_EXIT_MS: u64 = 1_000;
/// The error number (ENOSPC) that a node logs when its disk is full. Such a node may exit, and can't start
/// until there is free space.
const NO_SPACE_CODE: &str = "(os error 28)";
/// Without `by`, a simulated `slow-disk` delays one in five syncs, by this much on average.
const SLOW_SYNC_MS: u64 = 110;

struct Active {
    fault: Step,
    since_ms: u64,
    /// A `fail-sync` without it has taken effect, and its node must exit.
    strace: Option<Strace>,
}

pub(super) struct DiskFaults {
    layout: Layout,
    active: BTreeMap<u64, Active>,
    /// Until when each node may exit because of a full disk.
    lacks_space_until_ms: BTreeMap<u64, u64>,
    pub(super) counts: BTreeMap<&'static str, u64>,
}

impl DiskFaults {
    pub(super) fn new(layout: Layout) -> Self {
        DiskFaults {
            layout,
            active: BTreeMap::new(),
            lacks_space_until_ms: BTreeMap::new(),
            counts: BTreeMap::new(),
        }
    }

    pub(super) fn conflicts_with(&self, step: &Step) -> bool {
        self.active.values().any(|active| conflict(&active.fault, step))
    }

    pub(super) fn has_fault(&self, node: u64) -> bool {
        self.active.contains_key(&node)
    }

    pub(super) async fn begin(&mut self, fault: &Step, node: u64, pid: Pid, now_ms: u64) -> io::Result<()> {
        // A process can have only one tracer.
        self.active.remove(&node);

        let strace = match *fault {
            Step::Inject(Fault::LateDisk { sync_ms, .. }) => {
                Some(Strace::slow(&self.layout, node, pid, sync_ms, 1).await?)
            }
            Step::Inject(Fault::SlowDisk { .. }) => {
                Some(Strace::slow(&self.layout, node, pid, SLOW_SYNC_MS, 5).await?)
            }
            Step::Inject(Fault::FailSync { .. }) => {
                self.count("syncs that should fail", 1);
                Some(Strace::fail(&self.layout, node, pid).await?)
            }
            Step::Inject(Fault::FullDisk { .. }) => {
                disks::fill(&self.layout, node)?;
                self.lacks_space_until_ms.insert(node, u64::MAX);
                None
            }
            _ => unreachable!("`{}` has a disk's mechanism, but no arm here", fault.name()),
        };

        self.active.insert(
            node,
            Active {
                fault: fault.clone(),
                since_ms: now_ms,
                strace,
            },
        );
        Ok(())
    }

    /// Performs `quick-disk` or `free-disk`.
    pub(super) fn end(&mut self, step: &Step, node: u64, now_ms: u64) -> io::Result<Effect> {
        let end = self.active.get(&node).and_then(|active| active.fault.undone_by());
        if end.as_ref() != Some(step) {
            return Ok(Effect::Needless);
        }

        self.active.remove(&node);
        if let Step::End(Ending::FreeDisk { .. }) = step {
            disks::free(&self.layout, node)?;
            self.lacks_space_until_ms.insert(node, now_ms + DISK_FULL_EXIT_MS);
        }
        Ok(Effect::Injected)
    }

    /// A node whose sync has failed still gets its full time to exit.
    pub(super) fn end_all(&mut self, now_ms: u64) -> io::Result<()> {
        for node in self.layout.ids() {
            self.end(&Step::End(Ending::QuickDisk { node }), node, now_ms)?;
            self.end(&Step::End(Ending::FreeDisk { node }), node, now_ms)?;
            self.conclude_sync_failure(node);
        }
        Ok(())
    }

    /// Ends a node's wait for a sync that should fail. Returns whether one has failed in its current process.
    pub(super) fn conclude_sync_failure(&mut self, node: u64) -> bool {
        let Some(active) = self
            .active
            .get_mut(&node)
            .filter(|active| active.fault == Step::Inject(Fault::FailSync { node }))
        else {
            return false;
        };
        let Some(strace) = active.strace.take() else {
            return true;
        };

        let has_failed = strace.finish();
        if has_failed {
            timeline::note_of(node, EventKind::Sync { ms: 0, failed: true });
        } else {
            timeline::note_of_cluster(EventKind::Missed {
                due_ms: active.since_ms,
                step: Fault::FailSync { node }.into(),
                why: "no sync followed",
            });
            self.active.remove(&node);
            self.count("faults that found nothing to fail", 1);
        }

        self.count("failed syncs", has_failed.into());
        has_failed
    }

    /// Whether a running node should have exited by now, because of a failed sync.
    pub(super) fn is_overdue(&mut self, node: u64, now_ms: u64) -> io::Result<bool> {
        let Some(active) = self.active.get_mut(&node) else {
            return Ok(false);
        };
        if active.strace.as_mut().is_some_and(Strace::has_failed) {
            return Err(io::Error::other(format!(
                "`{}` had no effect: strace can't attach to n{node}; run as root",
                active.fault.name()
            )));
        }

        let waited_ms = now_ms.saturating_sub(active.since_ms);
        let has_failed = waited_ms >= SYNC_WAIT_MS && self.conclude_sync_failure(node);
        Ok(has_failed && waited_ms >= SYNC_WAIT_MS + FAIL_STOP_TIMEOUT_MS)
    }

    /// Takes note of a node's exit, and returns the fault that justifies it, in words.
    pub(super) fn explain_exit(&mut self, node: u64, last_line: &str, now_ms: u64) -> Option<&'static str> {
        if self.conclude_sync_failure(node) {
            self.active.remove(&node);
            return Some("after a failed sync, as required");
        }
        if self.lacks_space_until_ms.get(&node) >= Some(&now_ms) && last_line.contains(NO_SPACE_CODE) {
            self.count("nodes that stopped for want of room", 1);
            return Some("because its disk is full");
        }
        None
    }

    fn count(&mut self, what: &'static str, n: u64) {
        *self.counts.entry(what).or_default() += n;
    }
}

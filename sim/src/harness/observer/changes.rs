//! Notices when the cluster may have changed, so that the expensive checks can skip the time in between.
//!
//! A node syncs its disk before its term, leader, membership or log changes, and the world records every
//! fault and exit.

use crate::env::world::World;

/// The interval of the expensive checks while the cluster changes.
const BUSY_INTERVAL_MS: u64 = 10;
/// Their interval otherwise, which is the resolution of the checkers' deadlines.
const IDLE_INTERVAL_MS: u64 = 100;

#[derive(Default)]
pub(super) struct Changes {
    /// By position in [`World::nodes`]: the number of syncs that its disk has begun.
    syncs: Vec<u64>,
    /// The number of faults and exits in [`World::story`].
    fault_log_len: usize,
    /// When the last change was seen.
    changed_ms: u64,
    /// When the expensive checks last ran.
    checked_ms: u64,
}

impl Changes {
    /// Looks for faults and syncs in the last step. Returns whether there was a fault, or a node ran a task.
    pub(super) fn look(&mut self, world: &World) -> bool {
        let fault_log_len = world.story().len();
        let mut has_changed = fault_log_len != self.fault_log_len;
        self.fault_log_len = fault_log_len;

        let mut has_worked = false;
        self.syncs.resize(world.nodes().len(), 0);
        for (host, known) in world.nodes().iter().zip(&mut self.syncs) {
            if host.has_worked() {
                has_worked = true;
                has_changed |= *known != host.syncs();
                *known = host.syncs();
            }
        }

        if has_changed {
            self.note(world.now_ms());
        }
        has_changed || has_worked
    }

    /// Records a change that the caller has found.
    pub(super) fn note(&mut self, now_ms: u64) {
        self.changed_ms = now_ms;
    }

    /// How long ago the last change was.
    pub(super) fn quiet_ms(&self, now_ms: u64) -> u64 {
        now_ms - self.changed_ms
    }

    /// Whether the expensive checks are due. If so, the caller must run them. While nothing changes, they
    /// wait for a step that `has_news`; see [`Changes::look`].
    pub(super) fn take_due(&mut self, now_ms: u64, has_news: bool) -> bool {
        let interval_ms = if self.changed_ms >= self.checked_ms {
            BUSY_INTERVAL_MS
        } else if has_news {
            IDLE_INTERVAL_MS
        } else {
            return false;
        };

        let is_due = now_ms >= self.checked_ms + interval_ms;
        if is_due {
            self.checked_ms = now_ms;
        }
        is_due
    }
}

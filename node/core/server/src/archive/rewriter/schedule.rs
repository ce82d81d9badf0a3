//! Decides when a corrected group is written again. Its files don't depend on that, so the node's own clock
//! will do.

use std::collections::BTreeMap;
use std::time::Duration;

use ledger::Epoch;
use ledger::state::ledger::StaleGroup;
use tokio::time::Instant;

/// A group that may get more corrections waits until it has had none for this long. Automatic sealing pauses
/// for less between its rounds.
const QUIET: Duration = Duration::from_secs(3);
/// The pause after a group's files couldn't be read.
const RETRY_PAUSE: Duration = Duration::from_secs(5);

pub(in crate::archive) struct RewriteSchedule {
    quiet: Duration,
    /// When each waiting group was first seen in its present state.
    seen_at: BTreeMap<StaleGroup, Instant>,
    /// When a failed rewrite is tried again, by the group's first epoch.
    retry_at: BTreeMap<Epoch, Instant>,
}

impl Default for RewriteSchedule {
    fn default() -> Self {
        RewriteSchedule::waiting(QUIET)
    }
}

impl RewriteSchedule {
    pub(in crate::archive) fn waiting(quiet: Duration) -> RewriteSchedule {
        RewriteSchedule {
            quiet,
            seen_at: BTreeMap::new(),
            retry_at: BTreeMap::new(),
        }
    }

    /// The first epoch of the first of these groups that is due.
    pub(in crate::archive) fn next(
        &mut self,
        stale: impl Iterator<Item = StaleGroup>,
        now: Instant,
    ) -> Option<Epoch> {
        let mut waiting = BTreeMap::new();
        for group in stale {
            let seen_at = *self.seen_at.entry(group).or_insert(now);
            if self.due_at(&group, seen_at) <= now {
                self.seen_at.remove(&group);
                return Some(group.first);
            }
            waiting.insert(group, seen_at);
        }

        self.retry_at
            .retain(|first, _| waiting.keys().any(|group| group.first == *first));
        self.seen_at = waiting;
        None
    }

    /// When the first of the groups that [`RewriteSchedule::next`] has left waiting is due.
    pub(in crate::archive) fn deadline(&self) -> Option<Instant> {
        let waiting = self.seen_at.iter();
        waiting.map(|(group, seen_at)| self.due_at(group, *seen_at)).min()
    }

    /// Lets a group wait after a failure. Returns whether that was its first.
    pub(super) fn postpone(&mut self, first: Epoch, now: Instant) -> bool {
        self.retry_at.insert(first, now + RETRY_PAUSE).is_none()
    }

    fn due_at(&self, group: &StaleGroup, seen_at: Instant) -> Instant {
        let quiet_at = if group.is_being_sealed {
            seen_at + self.quiet
        } else {
            seen_at
        };
        let retry_at = self.retry_at.get(&group.first);
        retry_at.map_or(quiet_at, |retry_at| quiet_at.max(*retry_at))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn group(first: u64, newest_block: u64, is_being_sealed: bool) -> StaleGroup {
        StaleGroup {
            first: Epoch::new(first).expect("an epoch"),
            newest_block,
            is_being_sealed,
        }
    }

    #[test]
    fn a_group_waits_while_it_gets_blocks_and_holds_up_no_other() {
        let start = Instant::now();
        let mut schedule = RewriteSchedule::default();
        let mut next = |groups: &[StaleGroup], seconds| {
            let now = start + Duration::from_secs(seconds);
            schedule.next(groups.iter().copied(), now).map(Epoch::get)
        };

        assert_eq!(next(&[group(0, 7, true), group(96, 5, false)], 0), Some(96));
        assert_eq!(next(&[group(0, 8, true)], 2), None);
        assert_eq!(next(&[group(0, 8, true)], 4), None);
        assert_eq!(next(&[group(0, 8, true)], 5), Some(0));
        assert_eq!(next(&[], 5), None);
        assert_eq!(schedule.deadline(), None);
    }

    #[test]
    fn a_failed_group_is_tried_again_after_a_pause() {
        let start = Instant::now();
        let failed = group(0, 7, false);
        let mut schedule = RewriteSchedule::default();

        assert!(schedule.postpone(failed.first, start));
        assert_eq!(schedule.next([failed].into_iter(), start), None);
        let retry_at = start + RETRY_PAUSE;
        assert_eq!(schedule.deadline(), Some(retry_at));
        assert_eq!(schedule.next([failed].into_iter(), retry_at), Some(failed.first));
        assert!(!schedule.postpone(failed.first, retry_at));
    }
}

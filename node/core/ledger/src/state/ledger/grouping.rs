//! Decides which epochs are archived together.
//!
//! Nodes repair their files from each other, so they must write the same ones. The plan therefore depends
//! only on the log and the policy, never on how far a node's archiver has got: it is made after an entry,
//! considers only epochs that no earlier plan included, and keeps their books as they are at that entry.
//!
//! Epochs are divided into aligned *windows* of `after_epochs` epochs, 96 at most. The evictable epochs of a
//! window form one group, or several if they exceed the size bound. A group is due when its last epoch is old
//! enough, or when too much is in memory, counting the seals that a large unsealed epoch will get.
//!
//! Correcting an archived epoch costs loading and writing it again. So the policy may keep a small window until it
//! has left the sealing policy's correction window, or until another correction could make it too large for a
//! compact table.

use crate::base::units::Epoch;
use crate::state::archive::{
    ArchiveFile, ArchivePolicy, ArchiveTask, ArchivedEpoch, Correctable, EvictionPolicy, GroupPart,
    MemoryUsage, PlanInputs,
};
use crate::state::journal::Book;
use crate::state::ledger::Ledger;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The maximum number of epochs in a group: a day of quarter-hours.
const GROUP_EPOCHS: u64 = 96;
/// The maximum number of seals and statements in a group. Its files then have about 20 MB.
const GROUP_SEALS: usize = 50_000;
const GROUP_STATEMENTS: usize = 250_000;
/// The granularity of the estimated number of seals that an unsealed epoch will get.
const EXPECTED_STEP: usize = 10_000;
/// The number of newest epochs considered when estimating upcoming seals.
const EXPECTED_EPOCHS: usize = 4;

/// The number of epochs in a window.
pub(super) fn window_epochs(policy: &EvictionPolicy) -> u64 {
    policy.after_epochs.clamp(1, GROUP_EPOCHS)
}

/// Consecutive evictable epochs within the size bound, or one epoch beyond it.
#[derive(Default)]
struct Run {
    epochs: Vec<Epoch>,
    size: MemoryUsage,
    /// Whether this run and the newer epochs exceed the policy's memory limits.
    over_limit: bool,
    /// Whether the size bound leaves no room for another epoch.
    full: bool,
}

impl Run {
    fn has_room_for(&self, more: MemoryUsage) -> bool {
        !self.size.plus(more).exceeds(GROUP_SEALS, GROUP_STATEMENTS)
    }
}

/// Splits a window's evictable epochs into runs. `held` is the size of this and all newer windows; this
/// window's is subtracted.
fn runs(window: &[Waiting], held: &mut MemoryUsage, policy: &EvictionPolicy) -> Vec<Run> {
    let mut runs: Vec<Run> = Vec::new();
    for waiting in window {
        if waiting.evictable {
            if let Some(run) = runs.last_mut() {
                run.full |= !run.has_room_for(waiting.size);
            }
            let mut run = runs.pop_if(|run| !run.full).unwrap_or_else(|| Run {
                over_limit: held.exceeds(policy.keep_seals, policy.keep_statements),
                ..Run::default()
            });
            run.epochs.push(waiting.epoch);
            run.size = run.size.plus(waiting.size);
            // Close the group now if another epoch of this size wouldn't fit.
            run.full = !run.has_room_for(waiting.size);
            runs.push(run);
        }
        *held = held.minus(waiting.size);
    }
    runs
}

/// An epoch with seals, or with only clearings, that no plan has included yet.
struct Waiting {
    epoch: Epoch,
    size: MemoryUsage,
    evictable: bool,
    newest_block: u64,
}

/// Divides ascending epochs into windows of `span` epochs, each with its number.
fn windows(waiting: &[Waiting], span: u64) -> impl DoubleEndedIterator<Item = (u64, &[Waiting])> {
    let number = move |waiting: &Waiting| waiting.epoch.get() / span;
    let windows = waiting.chunk_by(move |one, next| number(one) == number(next));
    windows.map(move |window| (number(&window[0]), window))
}

impl Ledger {
    /// Plans the archiving tasks that are due, and returns whether there were any. Call it after every entry
    /// and after restoring; it returns at once unless a block was made or certified, an epoch has begun, a
    /// large one has grown, or other windows may await corrections.
    pub fn plan_archive(&mut self, policy: &ArchivePolicy) -> bool {
        let Some(reference_epoch) = self.reference_epoch() else {
            return false;
        };
        let inputs = PlanInputs {
            reference_epoch,
            newest_block: self.head_index(),
            certified_block: self.chain.certified,
            expected_seals: self.expected_seals(),
            correctable: self
                .first_correctable_window(policy)
                .map(|first_window| Correctable {
                    first_window,
                    terms_index: self.seal_progress.terms_index,
                }),
        };
        if self.archive.groups.planned_at.replace(inputs) == Some(inputs) {
            return false;
        }

        let due = self.due_for_archive(policy);
        for epoch in due.iter().flatten() {
            self.epochs.mark_planned(*epoch);
        }

        for epochs in &due {
            if let [alone] = epochs[..] {
                self.archive.groups.released.insert(alone);
            } else {
                let book = |epoch: &Epoch| Some((*epoch, Arc::clone(self.epochs.get(epoch)?)));
                let books = epochs.iter().filter_map(book).collect();
                self.archive.groups.planned.push_back(books);
            }
        }
        !due.is_empty()
    }

    /// The groups and single epochs that are due and not planned yet.
    pub fn due_for_archive(&self, policy: &ArchivePolicy) -> Vec<Vec<Epoch>> {
        let Some(reference) = self.reference_epoch() else {
            return Vec::new();
        };
        let span = window_epochs(&policy.eviction);
        let aged = |epoch: u64| epoch.saturating_add(policy.eviction.after_epochs) < reference;

        let waiting = self.waiting();
        let correctable = self.windows_awaiting_corrections(&waiting, policy);
        let mut held = waiting
            .iter()
            .fold(MemoryUsage::default(), |sum, one| sum.plus(one.size));
        held.seals += self.expected_seals();

        let mut due = Vec::new();
        for (number, window) in windows(&waiting, span) {
            let first = number * span;
            let finished = aged(first + span - 1)
                && !correctable.contains(&number)
                && !self.is_being_sealed(window, first..first + span);
            for run in runs(window, &mut held, &policy.eviction) {
                let full_and_aged = run.full && run.epochs.last().is_some_and(|last| aged(last.get()));
                if run.over_limit || full_and_aged || finished {
                    due.push(run.epochs);
                }
            }
        }
        due
    }

    /// The numbers of the small windows that stay in memory because their values may be corrected. The newest
    /// have precedence.
    fn windows_awaiting_corrections(&self, waiting: &[Waiting], policy: &ArchivePolicy) -> BTreeSet<u64> {
        let mut kept = BTreeSet::new();
        let Some(first_correctable) = self.first_correctable_window(policy) else {
            return kept;
        };

        let span = window_epochs(&policy.eviction);
        let newest_first = windows(waiting, span).rev();
        let mut seals = 0;
        for (number, window) in newest_first.take_while(|(number, _)| *number >= first_correctable) {
            if !self.has_room_for_correction(window, span) {
                continue;
            }

            seals += window.iter().map(|waiting| waiting.size.seals).sum::<usize>();
            if seals > policy.correctable_seals {
                break;
            }
            kept.insert(number);
        }
        kept
    }

    /// Whether a window would still fit a compact table if all its assets were corrected. One that outgrew it
    /// while waiting would take more space than if it had never waited.
    fn has_room_for_correction(&self, window: &[Waiting], span: u64) -> bool {
        // Late values prompt no new plan, but a restart does. If they counted before they are sealed, a node
        // that restarts in between could write other files than its peers.
        let evictable = window.iter().filter(|waiting| waiting.evictable);
        let largest = evictable.max_by_key(|waiting| (waiting.size.seals, waiting.size.statements));
        largest.is_none_or(|largest| self.forecast(largest.epoch, span).is_some())
    }

    /// The number of the oldest window with an epoch whose values may be corrected without consent; `None` if
    /// no window waits for that.
    fn first_correctable_window(&self, policy: &ArchivePolicy) -> Option<u64> {
        if policy.correctable_seals == 0 {
            return None;
        }

        let correction_epochs = self.access.policy?.correction_epochs;
        let first_epoch = self.epoch_now().get().saturating_sub(correction_epochs);
        Some(first_epoch / window_epochs(&policy.eviction))
    }

    /// The seals that the largest of the newest unsealed epochs is going to get, rounded down. Making room
    /// for them beforehand lowers the peak of memory, and keeps archiving out of the way of sealing.
    fn expected_seals(&self) -> usize {
        // The result must not depend on whether this node has already archived a newer epoch.
        let archived = self.archive.epochs.last_epoch();
        let newest = self.epochs.iter().rev().take(EXPECTED_EPOCHS);
        let unsealed = newest.take_while(|(epoch, book)| book.newest_block == 0 && Some(**epoch) > archived);
        let open = unsealed.map(|(_, book)| book.open.len()).max();
        open.unwrap_or(0) / EXPECTED_STEP * EXPECTED_STEP
    }

    /// Whether more of a window is likely to become evictable soon. History that is imported is old from the
    /// start, so age alone would archive its epochs one by one.
    fn is_being_sealed(&self, window: &[Waiting], mut epochs: std::ops::Range<u64>) -> bool {
        let newest_block = window.iter().map(|waiting| waiting.newest_block).max();
        if newest_block > self.chain.certified {
            return true;
        }
        if newest_block != self.head_index() {
            return false;
        }

        // The window was the last to get a block, so more may follow unless all its epochs are done.
        let has_seals = |epoch: Epoch| {
            self.archive.contains(epoch) || self.epochs.get(&epoch).is_some_and(|book| book.newest_block > 0)
        };
        let is_complete = window.iter().all(|waiting| waiting.evictable)
            && epochs.all(|epoch| Epoch::new(epoch).is_ok_and(has_seals));
        !is_complete
    }

    fn waiting(&self) -> Vec<Waiting> {
        let waits = |(_, book): &(&Epoch, &Arc<Book>)| book.sealed > 0 || book.has_only_clearings();
        let describe = |(epoch, book): (&Epoch, &Arc<Book>)| Waiting {
            epoch: *epoch,
            size: MemoryUsage::of(book),
            evictable: self.can_evict(*epoch, book),
            newest_block: book.newest_block,
        };
        self.epochs.unplanned().filter(waits).map(describe).collect()
    }

    /// The epoch from which age is counted: the newest with a booking, but none after the ledger's time.
    fn reference_epoch(&self) -> Option<u64> {
        let newest = self.newest_epoch().max(self.archive.epochs.last_epoch())?;
        Some(newest.get().min(self.now.get().checked_div(self.epoch_ms()?)?))
    }

    pub(super) fn head_index(&self) -> Option<u64> {
        self.chain.blocks.last_key_value().map(|(index, _)| *index)
    }

    /// The next planned task that can be done now. It is returned again until it is done.
    pub fn next_archive_task(&self) -> Option<ArchiveTask> {
        if let Some((epoch, _)) = self.evictable_alone().next() {
            return Some(ArchiveTask::Epoch(epoch));
        }

        let share = |(epoch, book): &(Epoch, Arc<Book>)| ArchivedEpoch::new(*epoch, Arc::clone(book));
        let epochs = self.archive.groups.planned.front()?.iter().map(share);
        Some(ArchiveTask::Group(epochs.collect()))
    }

    /// The epochs that join no further group and can be evicted now, ascending.
    pub(super) fn evictable_released(&self) -> impl Iterator<Item = (Epoch, &Arc<Book>)> {
        let released = &self.archive.groups.released;
        self.epochs
            .closed()
            .flat_map(|epochs| released.range(epochs))
            .filter_map(|epoch| Some((*epoch, self.epochs.get(epoch)?)))
            .filter(|(epoch, book)| self.can_evict(*epoch, book))
    }

    /// Those of them that don't wait for a rewrite of their group.
    fn evictable_alone(&self) -> impl Iterator<Item = (Epoch, &Arc<Book>)> {
        let rewrites_groups = self.rewrites_groups();
        self.evictable_released()
            .filter(move |(epoch, _)| !(rewrites_groups && self.has_outdated_small_group(*epoch)))
    }

    /// Shares the data of all epochs that [`ArchiveTask::Epoch`] would name in turn. They are not scanned
    /// yet.
    pub fn released_epochs(&self) -> impl Iterator<Item = ArchivedEpoch> {
        self.evictable_alone()
            .map(|(epoch, book)| ArchivedEpoch::new(epoch, Arc::clone(book)))
    }

    /// Whether more than one group's worth is waiting for the archive.
    pub fn has_archive_backlog(&self) -> bool {
        let mut size = MemoryUsage::default();
        for (_, book) in self.evictable_released() {
            size = size.plus(MemoryUsage::of(book));
            if size.exceeds(GROUP_SEALS, GROUP_STATEMENTS) {
                return true;
            }
        }

        self.archive.groups.planned.len() > 1
    }

    /// Whether these epochs are the next planned group. They aren't if the ledger was replaced by a snapshot
    /// since.
    pub fn is_next_group(&self, epochs: &[ArchivedEpoch]) -> bool {
        self.archive.groups.planned.front().is_some_and(|planned| {
            let planned = planned.iter().map(|(_, book)| Arc::as_ptr(book));
            planned.eq(epochs.iter().map(|archived| Arc::as_ptr(&archived.book)))
        })
    }

    /// Records that the next planned group is in these durable files, with one part for each epoch; `false`
    /// if it isn't the next. Its epochs can then be evicted with these files, unless they have changed.
    pub fn add_group(
        &mut self,
        epochs: &[ArchivedEpoch],
        files: Vec<ArchiveFile>,
        parts: Vec<GroupPart>,
    ) -> bool {
        if !self.is_next_group(epochs) || parts.len() != epochs.len() {
            return false;
        }

        let groups = &mut self.archive.groups;
        groups.planned.pop_front();
        let numbers = epochs.iter().map(ArchivedEpoch::epoch);
        groups.released.extend(numbers.clone());
        groups.add(files.into(), numbers.zip(parts));
        true
    }

    /// The files of an epoch's group and its part of them. An archived epoch's files start with these; any
    /// others are its supplement.
    pub fn group_of(&self, epoch: Epoch) -> Option<(&[ArchiveFile], GroupPart)> {
        self.archive.groups.of(epoch)
    }

    /// Forgets all files if no epoch is archived, so that the snapshot equals that of a ledger that never
    /// archived.
    pub fn forget_archive_files(&mut self) {
        if self.archive.epochs.is_empty() {
            *self.archive = crate::state::archive::Archive::default();
            self.epochs.forget_plans();
        }
    }
}

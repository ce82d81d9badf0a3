//! A simulated file: cached contents, durable contents and unsynced writes.

use std::collections::BTreeSet;

use bytes::Bytes;

use super::Loss;
use super::pages::{PAGE, Pages};
use crate::support::rng::{PerMillion, Rng};

/// The sector size. Drives write whole sectors, so a torn write persists only some of them.
const SECTOR: usize = 512;

/// A write or truncation that is not yet synced.
#[derive(Clone, Debug)]
enum FileChange {
    Write { offset: u64, data: Bytes },
    Length(u64),
}

impl FileChange {
    fn apply(&self, to: &mut Pages) {
        match self {
            FileChange::Write { offset, data } => to.write(*offset, data),
            FileChange::Length(len) => to.set_len(*len),
        }
    }

    /// Applies part of the change: a prefix of any length, or a random subset of its sectors.
    fn apply_torn(&self, to: &mut Pages, rng: &mut Rng) {
        let FileChange::Write { offset, data } = self else {
            // The length is a single field of the inode, so it changes atomically.
            return self.apply(to);
        };
        let end = offset + data.len() as u64;
        if rng.chance(PerMillion::percent(50)) {
            to.write(*offset, &data[..rng.index(data.len() + 1)]);
        } else {
            let mut at = 0;
            while at < data.len() {
                // Sectors are aligned in the file, so the first piece may be shorter.
                let into = usize::try_from((offset + at as u64) % SECTOR as u64).unwrap_or(0);
                let n = (SECTOR - into).min(data.len() - at);
                if rng.chance(PerMillion::percent(50)) {
                    to.write(offset + at as u64, &data[at..at + n]);
                }
                at += n;
            }
        }
        // The length may have reached the inode although the bytes did not reach the sectors.
        if to.len() < end && rng.chance(PerMillion::percent(50)) {
            to.set_len(end);
        }
    }
}

/// A file.
#[derive(Clone, Debug, Default)]
pub(super) struct File {
    /// The contents that a reader sees: the page cache.
    live: Pages,
    /// The contents on stable storage.
    durable: Pages,
    /// The unsynced changes in order, each with its sequence number.
    pending: Vec<(u64, FileChange)>,
    next: u64,
    /// Pages whose sectors can't be read.
    unreadable: BTreeSet<u64>,
    /// The number of open handles.
    pub(super) handles: usize,
    /// Whether an injected fault damaged the file. A process that reads it counts as having hit a fault.
    pub(super) damaged: bool,
}

impl File {
    pub(super) fn len(&self) -> u64 {
        self.live.len()
    }

    /// `None` if a sector of the range is unreadable.
    pub(super) fn read(&self, offset: u64, len: usize) -> Option<Vec<u8>> {
        let last = (offset + len as u64).saturating_sub(1) / PAGE;
        if self.unreadable.range(offset / PAGE..=last).next().is_some() {
            return None;
        }
        Some(self.live.read(offset, len))
    }

    /// The contents that survive a power cut that loses all unsynced changes.
    pub(super) fn durable(&self) -> &Pages {
        &self.durable
    }

    pub(super) fn write(&mut self, offset: u64, data: Bytes) {
        self.unreadable.retain(|page| {
            // Overwriting a whole page remaps it to a good sector.
            !(offset <= page * PAGE && (page + 1) * PAGE <= offset + data.len() as u64)
        });
        self.change(FileChange::Write { offset, data });
    }

    pub(super) fn set_len(&mut self, len: u64) {
        self.change(FileChange::Length(len));
    }

    fn change(&mut self, change: FileChange) {
        change.apply(&mut self.live);
        self.pending.push((self.next, change));
        self.next += 1;
    }

    /// The sequence number of the next change. A sync that starts now covers all changes below it.
    pub(super) fn mark(&self) -> u64 {
        self.next
    }

    /// The number of bytes in unsynced writes below `mark`.
    pub(super) fn dirty_bytes(&self, mark: u64) -> u64 {
        let size = |change: &FileChange| match change {
            FileChange::Write { data, .. } => data.len() as u64,
            FileChange::Length(_) => 0,
        };
        self.pending
            .iter()
            .filter(|(n, _)| *n < mark)
            .map(|(_, change)| size(change))
            .sum()
    }

    /// Makes the changes below the mark durable.
    pub(super) fn sync(&mut self, mark: u64) {
        for (_, change) in self.pending.extract_if(.., |(n, _)| *n < mark) {
            change.apply(&mut self.durable);
        }
    }

    /// Behaves like Linux after a failed write-back: some changes may be durable, the pages count as clean,
    /// readers still see the new bytes, and no later sync writes them.
    pub(super) fn fail_sync(&mut self, mark: u64, rng: &mut Rng) {
        for (_, change) in self.pending.extract_if(.., |(n, _)| *n < mark) {
            apply_with_loss(&change, Loss::Some, &mut self.durable, rng);
        }
    }

    /// Simulates a power cut.
    pub(super) fn crash(&mut self, loss: Loss, rng: &mut Rng) {
        for (_, change) in self.pending.drain(..) {
            apply_with_loss(&change, loss, &mut self.durable, rng);
        }
        self.live = self.durable.clone();
        self.handles = 0;
    }

    /// Flips a bit in both the durable and the cached contents.
    pub(super) fn rot(&mut self, offset: u64, bit: u8) {
        self.durable.flip(offset, bit);
        self.live.flip(offset, bit);
    }

    /// Truncates both the durable and the cached contents.
    pub(super) fn truncate_durably(&mut self, len: u64) {
        self.durable.set_len(len);
        self.live.set_len(len);
    }

    /// Whether no change is waiting for a sync.
    pub(super) fn is_synced(&self) -> bool {
        self.pending.is_empty()
    }

    /// Makes the page that contains this byte unreadable until it is overwritten.
    pub(super) fn spoil(&mut self, offset: u64) {
        self.unreadable.insert(offset / PAGE);
    }
}

fn apply_with_loss(change: &FileChange, loss: Loss, durable: &mut Pages, rng: &mut Rng) {
    match loss {
        Loss::Nothing => change.apply(durable),
        Loss::Everything => {}
        Loss::Some => match rng.below(3) {
            0 => change.apply(durable),
            1 => change.apply_torn(durable, rng),
            _ => {}
        },
    }
}

//! The books that are in memory, with indexes that spare the work after each block a scan of them. During an
//! import or a correction, a whole year of epochs may be waiting here, and small days stay for as long as
//! their values may be corrected.
//!
//! Every change goes through [`ResidentBooks::entry`]. Callers change one book many times in a row, so it is
//! indexed only when they turn to another, or call [`ResidentBooks::update_indexes`]. The indexes are current
//! between log entries.

use crate::base::epoch_map::EpochMap;
use crate::base::epoch_set::{EpochSet, only};
use crate::base::units::Epoch;
use crate::state::archive::MemoryUsage;
use crate::state::journal::Book;
use std::ops::{Deref, Range, RangeInclusive};
use std::sync::Arc;

/// The books in memory, by epoch.
#[derive(Clone, Debug, Default)]
pub(crate) struct ResidentBooks {
    books: EpochMap<Arc<Book>>,
    indexes: Indexes,
    /// The book that is being changed, as the indexes know it.
    changing: Option<(Epoch, Summary)>,
}

#[derive(Clone, Debug, Default)]
struct Indexes {
    usage: MemoryUsage,
    sealed: EpochSet,
    closed: EpochSet,
    unsealed: EpochSet,
    unplanned: EpochSet,
}

/// What the indexes record of one book. The default is that of an absent book.
#[derive(Clone, Copy, Debug, Default)]
struct Summary {
    usage: MemoryUsage,
    is_sealed: bool,
    is_closed: bool,
    has_unsealed: bool,
    has_block: bool,
}

impl Summary {
    fn of(book: &Book) -> Summary {
        Summary {
            usage: MemoryUsage::of(book),
            is_sealed: book.sealed > 0,
            is_closed: book.is_closed(),
            has_unsealed: book.has_unsealed(),
            has_block: book.sealed > 0 || !book.clearings.is_empty(),
        }
    }
}

impl Indexes {
    fn update(&mut self, epoch: Epoch, old: Summary, new: Summary) {
        self.usage = self.usage.plus(new.usage).minus(old.usage);

        for (set, was_member, is_member) in [
            (&mut self.sealed, old.is_sealed, new.is_sealed),
            (&mut self.closed, old.is_closed, new.is_closed),
            (&mut self.unsealed, old.has_unsealed, new.has_unsealed),
            (&mut self.unplanned, old.has_block, new.has_block),
        ] {
            if is_member && !was_member {
                set.insert(only(epoch));
            } else if was_member && !is_member {
                set.remove(only(epoch));
            }
        }
    }
}

impl Deref for ResidentBooks {
    type Target = EpochMap<Arc<Book>>;

    fn deref(&self) -> &Self::Target {
        &self.books
    }
}

impl ResidentBooks {
    /// The epoch's book, which is created if there is none.
    #[inline]
    pub(crate) fn entry(&mut self, epoch: Epoch) -> &mut Arc<Book> {
        if self.changing.is_none_or(|(changing, _)| changing != epoch) {
            self.begin_change(epoch);
        }
        self.books.entry(epoch)
    }

    pub(crate) fn remove(&mut self, epoch: Epoch) {
        self.begin_change(epoch);
        self.books.remove(&epoch);
        self.update_indexes();
    }

    /// Ends a series of changes.
    pub(crate) fn update_indexes(&mut self) {
        if let Some((epoch, old)) = self.changing.take() {
            let new = self.summary(epoch);
            self.indexes.update(epoch, old, new);
        }
    }

    /// Records that a plan for the archive has included the epoch.
    pub(crate) fn mark_planned(&mut self, epoch: Epoch) {
        self.update_indexes();
        self.indexes.unplanned.remove(only(epoch));
    }

    /// Whether the epoch has seals or clearings, and no plan has included it.
    pub(crate) fn is_unplanned(&self, epoch: Epoch) -> bool {
        self.indexes().unplanned.contains(epoch)
    }

    /// Undoes [`ResidentBooks::mark_planned`] for all epochs.
    pub(crate) fn forget_plans(&mut self) {
        for (epoch, book) in self.books.iter() {
            if Summary::of(book).has_block {
                self.indexes.unplanned.insert(only(*epoch));
            }
        }
    }

    pub(crate) fn usage(&self) -> MemoryUsage {
        self.indexes().usage
    }

    pub(crate) fn newest_sealed(&self) -> Option<Epoch> {
        self.indexes().sealed.within(0..u64::MAX).next()
    }

    /// The ranges of epochs whose books are [closed](Book::is_closed), ascending.
    pub(crate) fn closed(&self) -> impl Iterator<Item = RangeInclusive<Epoch>> {
        ranges(&self.indexes().closed)
    }

    /// The epochs of a range whose books [have unsealed statements](Book::has_unsealed).
    pub(crate) fn unsealed(&self, epochs: Range<u64>) -> EpochSet {
        self.indexes().unsealed.part(epochs)
    }

    /// The books with seals or clearings that no plan has included, ascending.
    pub(crate) fn unplanned(&self) -> impl Iterator<Item = (&Epoch, &Arc<Book>)> {
        ranges(&self.indexes().unplanned).flat_map(|epochs| self.books.range(epochs))
    }

    fn indexes(&self) -> &Indexes {
        debug_assert!(self.changing.is_none(), "a changed book is not indexed yet");
        &self.indexes
    }

    fn begin_change(&mut self, epoch: Epoch) {
        self.update_indexes();
        self.changing = Some((epoch, self.summary(epoch)));
    }

    fn summary(&self, epoch: Epoch) -> Summary {
        let book = self.books.get(&epoch);
        book.map(|book| Summary::of(book)).unwrap_or_default()
    }
}

fn ranges(set: &EpochSet) -> impl Iterator<Item = RangeInclusive<Epoch>> {
    set.ranges().filter_map(|range| {
        let first = Epoch::new(range.start).ok()?;
        let last = Epoch::new(range.end - 1).ok()?;
        Some(first..=last)
    })
}

//! The linear pieces of a convex cost, in a double-ended priority queue.

use std::collections::BTreeSet;

/// Beyond this many pieces, a tree is faster than a sorted list. Only storage for many days of different
/// prices gets there.
const MAX_LISTED: usize = 512;

/// An option to raise the state by up to `length` Wh in one step, by charging more or by discharging less.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Piece {
    /// From the high bits down: the slope, whether it charges (1 bit), the step (23 bits), and a rank within
    /// the step (8 bits). At equal slopes, not discharging thus comes before charging, so the battery never
    /// cycles for nothing.
    key: i128,
    pub(super) length: i64,
}

impl Piece {
    #[inline]
    pub(super) fn new(slope: i128, charges: bool, step: usize, rank: usize, length: i64) -> Self {
        let tag = u32::from(charges) << 31 | (step as u32) << 8 | rank as u32;
        Self {
            key: slope << 32 | i128::from(tag),
            length,
        }
    }

    pub(super) fn slope(&self) -> i128 {
        self.key >> 32
    }

    pub(super) fn charges(&self) -> bool {
        self.key >> 31 & 1 == 1
    }

    pub(super) fn step(&self) -> usize {
        usize::try_from(self.key >> 8 & 0x7f_ffff).expect("23 bits fit")
    }
}

/// Pieces in order of slope. At most one of the list and the tree is in use at a time.
pub(super) struct Pieces {
    /// A ring buffer with `listed` pieces from position `first`. With a fixed size, indexing is a single
    /// mask.
    list: [Piece; MAX_LISTED],
    first: usize,
    listed: usize,
    tree: BTreeSet<Piece>,
}

impl Pieces {
    pub(super) fn new() -> Self {
        Self {
            list: [Piece { key: 0, length: 0 }; MAX_LISTED],
            first: 0,
            listed: 0,
            tree: BTreeSet::new(),
        }
    }

    #[inline(always)]
    fn at(&mut self, index: usize) -> &mut Piece {
        &mut self.list[(self.first + index) % MAX_LISTED]
    }

    #[inline(always)]
    pub(super) fn insert(&mut self, piece: Piece) {
        if !self.tree.is_empty() || self.listed == MAX_LISTED {
            return self.insert_in_tree(piece);
        }
        let mut index = self.listed;
        if index == 0 || piece.key < self.at(0).key {
            self.first = (self.first + MAX_LISTED - 1) % MAX_LISTED;
            index = 0;
        } else {
            while self.at(index - 1).key > piece.key {
                *self.at(index) = *self.at(index - 1);
                index -= 1;
            }
        }
        *self.at(index) = piece;
        self.listed += 1;
    }

    #[cold]
    fn insert_in_tree(&mut self, piece: Piece) {
        if self.listed == MAX_LISTED {
            self.tree.extend(self.list);
            self.listed = 0;
        }
        self.tree.insert(piece);
    }

    /// Removes up to `max_wh` Wh of the cheapest piece, and returns the part removed.
    #[inline(always)]
    pub(super) fn take_cheapest(&mut self, max_wh: i64) -> Option<Piece> {
        if self.listed == 0 {
            return self
                .tree
                .pop_first()
                .map(|piece| self.return_excess(piece, max_wh));
        }
        let piece = *self.at(0);
        if piece.length > max_wh {
            return Some(split(self.at(0), max_wh));
        }
        self.first = (self.first + 1) % MAX_LISTED;
        self.listed -= 1;
        Some(piece)
    }

    /// Removes up to `max_wh` Wh of the dearest piece, and returns the part removed.
    #[inline(always)]
    pub(super) fn take_dearest(&mut self, max_wh: i64) -> Option<Piece> {
        let Some(last) = self.listed.checked_sub(1) else {
            return self
                .tree
                .pop_last()
                .map(|piece| self.return_excess(piece, max_wh));
        };
        if self.at(last).length > max_wh {
            return Some(split(self.at(last), max_wh));
        }
        self.listed = last;
        Some(*self.at(last))
    }

    #[cold]
    fn return_excess(&mut self, mut piece: Piece, max_wh: i64) -> Piece {
        if piece.length <= max_wh {
            return piece;
        }
        let part = split(&mut piece, max_wh);
        self.tree.insert(piece);
        part
    }
}

fn split(piece: &mut Piece, length: i64) -> Piece {
    piece.length -= length;
    Piece { length, ..*piece }
}

//! The linear pieces of a convex cost, in a double-ended priority queue.

use std::collections::{BTreeSet, VecDeque};

/// Beyond this many pieces, a tree is faster than a sorted list. Only storage for many days of different prices gets there.
const MAX_LISTED: usize = 512;

/// An option to raise the state by up to `length` Wh in one step, by charging more or by discharging less.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Piece {
    /// From the high bits down: the slope, whether it charges (1 bit), the step (23 bits), and a rank within the step (8 bits).
    /// At equal slopes, not discharging thus comes before charging, so the battery never cycles for nothing.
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

/// Pieces in order of slope. At most one of the two collections is in use at a time.
#[derive(Default)]
pub(super) struct Pieces {
    list: VecDeque<Piece>,
    tree: BTreeSet<Piece>,
}

impl Pieces {
    #[inline]
    pub(super) fn insert(&mut self, piece: Piece) {
        if !self.tree.is_empty() || self.list.len() == MAX_LISTED {
            self.insert_in_tree(piece);
        } else if self.list.front().is_none_or(|first| piece.key < first.key) {
            self.list.push_front(piece);
        } else {
            let mut at = self.list.len();
            self.list.push_back(piece);
            while self.list[at - 1].key > piece.key {
                self.list[at] = self.list[at - 1];
                at -= 1;
            }
            self.list[at] = piece;
        }
    }

    #[cold]
    fn insert_in_tree(&mut self, piece: Piece) {
        self.tree.extend(self.list.drain(..).chain([piece]));
    }

    /// Removes up to `most` Wh of the cheapest piece, and returns the part removed.
    #[inline]
    pub(super) fn take_cheapest(&mut self, most: i64) -> Option<Piece> {
        match self.list.front_mut() {
            Some(piece) if piece.length > most => Some(split(piece, most)),
            Some(_) => self.list.pop_front(),
            None => self.tree.pop_first().map(|piece| self.return_excess(piece, most)),
        }
    }

    /// Removes up to `most` Wh of the dearest piece, and returns the part removed.
    #[inline]
    pub(super) fn take_dearest(&mut self, most: i64) -> Option<Piece> {
        match self.list.back_mut() {
            Some(piece) if piece.length > most => Some(split(piece, most)),
            Some(_) => self.list.pop_back(),
            None => self.tree.pop_last().map(|piece| self.return_excess(piece, most)),
        }
    }

    #[cold]
    fn return_excess(&mut self, mut piece: Piece, most: i64) -> Piece {
        if piece.length <= most {
            return piece;
        }
        let part = split(&mut piece, most);
        self.tree.insert(piece);
        part
    }
}

fn split(piece: &mut Piece, length: i64) -> Piece {
    piece.length -= length;
    Piece { length, ..*piece }
}

//! A segment tree that finds the first key in a range that is at most a bound.

use std::ops::Range;

/// The key of an empty position.
pub(super) const ABSENT: i128 = i128::MAX;

pub(super) struct MinTree {
    /// Node `n` holds the minimum of nodes `2n` and `2n + 1`. The keys start at `leaves`.
    nodes: Vec<i128>,
    leaves: usize,
}

impl MinTree {
    pub(super) fn new(length: usize) -> MinTree {
        let leaves = length.next_power_of_two();
        MinTree {
            nodes: vec![ABSENT; 2 * leaves],
            leaves,
        }
    }

    /// Sets a key, and updates the minimums above it as far as they change.
    pub(super) fn set(&mut self, position: usize, mut key: i128) {
        let mut node = self.leaves + position;
        while node > 0 && self.nodes[node] != key {
            self.nodes[node] = key;
            // `node ^ 1` is the node's sibling.
            key = key.min(self.nodes[node ^ 1]);
            node /= 2;
        }
    }

    pub(super) fn first_at_most(&self, range: Range<usize>, bound: i128) -> Option<usize> {
        let mut node = self.cover(range).find(|node| self.nodes[*node] <= bound)?;
        // Descend to the left child if it has such a key, and otherwise to the right one.
        while node < self.leaves {
            node = 2 * node + usize::from(self.nodes[2 * node] > bound);
        }
        Some(node - self.leaves)
    }

    pub(super) fn min(&self, range: Range<usize>) -> i128 {
        self.cover(range)
            .map(|node| self.nodes[node])
            .fold(ABSENT, i128::min)
    }

    /// Returns the nodes that cover exactly this range, from left to right.
    fn cover(&self, mut range: Range<usize>) -> impl Iterator<Item = usize> {
        std::iter::from_fn(move || {
            let leaf = self.leaves + range.start;
            // Take the highest node that starts at this leaf and ends within the range.
            let height = range.len().checked_ilog2()?.min(leaf.trailing_zeros());
            range.start += 1 << height;
            Some(leaf >> height)
        })
    }
}

//! A set of epochs, stored as ranges.

use crate::base::canonical::{Canonical, DecodeError, Decoder, Encoder};
use crate::base::units::{EPOCHS, Epoch};
use std::collections::BTreeMap;
use std::ops::Range;

/// The start and the end of each half-open range. No two ranges touch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct EpochSet(BTreeMap<u64, u64>);

/// The range of one epoch.
pub(crate) fn only(epoch: Epoch) -> Range<u64> {
    epoch.get()..epoch.get() + 1
}

impl EpochSet {
    pub(crate) fn contains(&self, epoch: Epoch) -> bool {
        let before = self.0.range(..=epoch.get()).next_back();
        before.is_some_and(|(_, end)| epoch.get() < *end)
    }

    pub(crate) fn insert(&mut self, range: Range<u64>) {
        let Range { mut start, mut end } = range;
        if start >= end {
            return;
        }
        // Epochs mostly come in ascending order, and then only extend the last range.
        if let Some(mut last) = self.0.last_entry().filter(|last| *last.get() == start) {
            last.insert(end);
            return;
        }
        while let Some((&from, &to)) = self.0.range(..=end).next_back().filter(|(_, to)| **to >= start) {
            self.0.remove(&from);
            start = start.min(from);
            end = end.max(to);
        }
        self.0.insert(start, end);
    }

    pub(crate) fn remove(&mut self, range: Range<u64>) {
        let Range { start, end } = range;
        if start >= end {
            return;
        }
        while let Some((&from, &to)) = self.0.range(..end).next_back().filter(|(_, to)| **to > start) {
            self.0.remove(&from);
            let rests = [(from, start), (end, to)];
            self.0.extend(rests.into_iter().filter(|(from, to)| from < to));
        }
    }

    pub(crate) fn add(&mut self, other: &EpochSet) {
        other.ranges().for_each(|range| self.insert(range));
    }

    /// The part of the set that lies within a range.
    pub(crate) fn part(&self, range: Range<u64>) -> EpochSet {
        let Range { start, end } = range;
        let ranges = self.0.range(..end).rev().take_while(|(_, to)| **to > start);
        let ranges = ranges.map(|(from, to)| (start.max(*from), end.min(*to)));
        EpochSet(ranges.filter(|(from, to)| from < to).collect())
    }

    /// The range from its first epoch to its last.
    pub(crate) fn span(&self) -> Range<u64> {
        match (self.0.first_key_value(), self.0.last_key_value()) {
            (Some((start, _)), Some((_, end))) => *start..*end,
            _ => 0..0,
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn subtract(&mut self, other: &EpochSet) {
        other.ranges().for_each(|range| self.remove(range));
    }

    /// The set's ranges, ascending.
    pub(crate) fn ranges(&self) -> impl Iterator<Item = Range<u64>> {
        self.0.iter().map(|(start, end)| *start..*end)
    }

    /// The set's epochs within a range, descending.
    pub(crate) fn within(&self, range: Range<u64>) -> impl Iterator<Item = Epoch> {
        let Range { start, end } = range;
        let ranges = self.0.range(..end).rev().take_while(move |(_, to)| **to > start);
        ranges
            .flat_map(move |(from, to)| (start.max(*from)..end.min(*to)).rev())
            .flat_map(Epoch::new)
    }

    /// The set's epochs, ascending.
    pub(crate) fn into_epochs(self) -> impl Iterator<Item = Epoch> {
        let numbers = self.0.into_iter().flat_map(|(start, end)| start..end);
        numbers.filter_map(|number| Epoch::new(number).ok())
    }
}

impl From<Range<u64>> for EpochSet {
    fn from(range: Range<u64>) -> EpochSet {
        let mut set = EpochSet::default();
        set.insert(range);
        set
    }
}

impl Canonical for EpochSet {
    fn encode(&self, out: &mut Encoder) {
        self.0.encode(out);
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let ranges = BTreeMap::<u64, u64>::decode(from)?;
        let edges = ranges.iter().flat_map(|(start, end)| [*start, *end]);
        if edges.chain([EPOCHS + 1]).is_sorted_by(|a, b| a < b) {
            Ok(EpochSet(ranges))
        } else {
            Err(DecodeError::Invalid {
                what: "ranges of epochs",
            })
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::BTreeSet;

    proptest! {
        #[test]
        fn it_behaves_like_a_btree_set(steps in prop::collection::vec((any::<bool>(), 0..16u64, 0..16u64), 0..30)) {
            let (mut set, mut model) = (EpochSet::default(), BTreeSet::new());
            for (inserts, start, end) in steps {
                if inserts {
                    set.insert(start..end);
                    model.extend(start..end);
                } else {
                    set.remove(start..end);
                    model.retain(|number| !(start..end).contains(number));
                }
                prop_assert!(set.ranges().flatten().eq(model.iter().copied()));
                prop_assert_eq!(set.contains(Epoch::new(end).expect("small")), model.contains(&end));
                prop_assert!(set.within(4..11).map(Epoch::get).eq(model.range(4..11).rev().copied()));
                prop_assert!(set.part(4..11).ranges().flatten().eq(model.range(4..11).copied()));
                prop_assert_eq!(EpochSet::from_bytes(&set.to_bytes()), Ok(set.clone()));
            }
        }
    }
}

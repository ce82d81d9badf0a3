//! Sets of epochs, stored as ranges, so that a year without gaps costs no more than one epoch.

use std::ops::Range;

/// Its ranges are ascending, and neither empty nor adjacent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct EpochSet(Vec<Range<u64>>);

impl EpochSet {
    pub(crate) fn ranges(&self) -> &[Range<u64>] {
        &self.0
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn len(&self) -> u64 {
        self.0.iter().map(|range| range.end - range.start).sum()
    }

    /// From its first epoch to its last.
    pub(crate) fn span(&self) -> Range<u64> {
        match (self.0.first(), self.0.last()) {
            (Some(first), Some(last)) => first.start..last.end,
            _ => 0..0,
        }
    }

    pub(crate) fn epochs(&self) -> impl Iterator<Item = u64> {
        self.0.iter().cloned().flatten()
    }

    pub(crate) fn contains(&self, epoch: u64) -> bool {
        self.parts_within(epoch..epoch + 1).next().is_some()
    }

    /// Adds an epoch that isn't before the last one.
    pub(crate) fn push(&mut self, epoch: u64) {
        self.push_range(epoch..epoch + 1);
    }

    pub(crate) fn within(&self, bounds: Range<u64>) -> EpochSet {
        self.parts_within(bounds).collect()
    }

    pub(crate) fn intersection(&self, other: &EpochSet) -> EpochSet {
        let own = self.0.iter().cloned();
        own.flat_map(|range| other.parts_within(range)).collect()
    }

    pub(crate) fn union<'a>(sets: impl IntoIterator<Item = &'a EpochSet>) -> EpochSet {
        sets.into_iter().flat_map(|set| &set.0).cloned().collect()
    }

    pub(crate) fn include(&mut self, other: &EpochSet) {
        *self = EpochSet::union([&*self, other]);
    }

    pub(crate) fn without(&self, other: &EpochSet) -> EpochSet {
        let mut rest = EpochSet::default();
        for range in &self.0 {
            let mut start = range.start;
            for hole in other.parts_within(range.clone()) {
                rest.push_range(start..hole.start);
                start = hole.end;
            }
            rest.push_range(start..range.end);
        }
        rest
    }

    fn parts_within(&self, bounds: Range<u64>) -> impl Iterator<Item = Range<u64>> {
        let first = self.0.partition_point(|range| range.end <= bounds.start);
        self.0[first..]
            .iter()
            .map(move |range| range.start.max(bounds.start)..range.end.min(bounds.end))
            .take_while(|part| !part.is_empty())
    }

    fn push_range(&mut self, range: Range<u64>) {
        if range.is_empty() {
            return;
        }

        match self.0.last_mut() {
            Some(last) if range.start <= last.end => {
                debug_assert!(last.start <= range.start, "ranges are added in ascending order");
                last.end = last.end.max(range.end);
            }
            _ => self.0.push(range),
        }
    }
}

impl From<Range<u64>> for EpochSet {
    fn from(range: Range<u64>) -> EpochSet {
        std::iter::once(range).collect()
    }
}

impl FromIterator<Range<u64>> for EpochSet {
    fn from_iter<I: IntoIterator<Item = Range<u64>>>(ranges: I) -> EpochSet {
        let mut ranges = Vec::from_iter(ranges);
        ranges.sort_by_key(|range| range.start);

        let mut set = EpochSet::default();
        for range in ranges {
            set.push_range(range);
        }
        set
    }
}

impl FromIterator<u64> for EpochSet {
    fn from_iter<I: IntoIterator<Item = u64>>(epochs: I) -> EpochSet {
        epochs.into_iter().map(|epoch| epoch..epoch + 1).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(bits: u8) -> EpochSet {
        (0..6_u64).filter(|epoch| bits & (1 << epoch) != 0).collect()
    }

    #[test]
    fn all_small_sets_behave_like_bits() {
        for one in 0..64 {
            assert_eq!(set(one).len(), u64::from(one.count_ones()));
            assert_eq!(set(one).contains(2), one & 0b100 != 0);
            assert_eq!(set(one).within(1..4), set(one & 0b1110));
            for other in 0..64 {
                assert_eq!(set(one).intersection(&set(other)), set(one & other));
                assert_eq!(set(one).without(&set(other)), set(one & !other));
                assert_eq!(EpochSet::union([&set(one), &set(other)]), set(one | other));
            }
        }
    }
}

//! An ordered map from epochs, with constant-time lookup among the newest consecutive ones.
//!
//! Booking and sealing look up their epoch a dozen times per value, and a B-tree is slowest for its greatest
//! keys. Inserting or removing far from both ends moves entries, so values should be pointers.

use crate::base::units::Epoch;
use std::collections::VecDeque;
use std::ops::{Bound, RangeBounds};

/// Values by epoch.
#[derive(Clone, Debug, Default)]
pub struct EpochMap<T>(VecDeque<(Epoch, T)>);

impl<T> EpochMap<T> {
    /// The epoch's position, or where it would be inserted.
    #[inline]
    fn find(&self, epoch: Epoch) -> Result<usize, usize> {
        let guess = self.0.back().and_then(|(newest, _)| {
            let age = usize::try_from(newest.get().checked_sub(epoch.get())?).ok()?;
            (self.0.len() - 1).checked_sub(age)
        });
        match guess {
            Some(position) if self.0[position].0 == epoch => Ok(position),
            _ => self.search(epoch),
        }
    }

    #[inline(never)]
    fn search(&self, epoch: Epoch) -> Result<usize, usize> {
        self.0.binary_search_by_key(&epoch, |(known, _)| *known)
    }

    /// The epoch's value.
    pub fn get(&self, epoch: &Epoch) -> Option<&T> {
        Some(&self.0[self.find(*epoch).ok()?].1)
    }

    /// A mutable reference to the epoch's value.
    pub fn get_mut(&mut self, epoch: &Epoch) -> Option<&mut T> {
        let position = self.find(*epoch).ok()?;
        Some(&mut self.0[position].1)
    }

    /// The epoch's value, which is created if there is none.
    pub fn entry(&mut self, epoch: Epoch) -> &mut T
    where
        T: Default,
    {
        let position = self.find(epoch).unwrap_or_else(|position| {
            self.0.insert(position, (epoch, T::default()));
            position
        });
        &mut self.0[position].1
    }

    /// Removes and returns the epoch's value.
    pub fn remove(&mut self, epoch: &Epoch) -> Option<T> {
        Some(self.0.remove(self.find(*epoch).ok()?)?.1)
    }

    /// The entries in a range of epochs, ascending.
    pub fn range(&self, range: impl RangeBounds<Epoch>) -> impl DoubleEndedIterator<Item = (&Epoch, &T)> {
        let from = (range.start_bound(), Bound::Unbounded);
        let until = (Bound::Unbounded, range.end_bound());
        let start = self
            .0
            .partition_point(|(epoch, _)| !RangeBounds::<Epoch>::contains(&from, epoch));
        let end = self
            .0
            .partition_point(|(epoch, _)| RangeBounds::<Epoch>::contains(&until, epoch));
        self.0
            .range(start..end.max(start))
            .map(|(epoch, value)| (epoch, value))
    }

    /// All entries, ascending.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (&Epoch, &T)> + ExactSizeIterator {
        self.0.iter().map(|(epoch, value)| (epoch, value))
    }

    /// All epochs, ascending.
    pub fn keys(&self) -> impl DoubleEndedIterator<Item = &Epoch> {
        self.0.iter().map(|(epoch, _)| epoch)
    }

    /// All values, by ascending epoch.
    pub fn values(&self) -> impl Iterator<Item = &T> {
        self.0.iter().map(|(_, value)| value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::BTreeMap;

    proptest! {
        #[test]
        fn it_behaves_like_a_btree_map(steps in prop::collection::vec((0..12u64, 0..4u64), 0..60)) {
            let epoch = |number| Epoch::new(number).expect("small");
            let (mut map, mut model) = (EpochMap::<u64>::default(), BTreeMap::<Epoch, u64>::new());
            for (number, amount) in steps {
                let (key, later) = (epoch(number), epoch(number + amount));
                if amount == 0 {
                    prop_assert_eq!(map.remove(&key), model.remove(&key));
                } else {
                    *map.entry(key) += amount;
                    *model.entry(key).or_default() += amount;
                }
                for key in (0..13).map(epoch) {
                    prop_assert_eq!(map.get(&key), model.get(&key));
                }
                let after = (Bound::Excluded(key), Bound::Included(later));
                prop_assert!(map.range(after).eq(model.range(after)));
                prop_assert!(map.range(key..later).eq(model.range(key..later)));
                prop_assert!(map.range(..).eq(model.iter()));
            }
        }
    }
}

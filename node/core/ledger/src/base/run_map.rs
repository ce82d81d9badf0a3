//! An ordered map from epochs, in which consecutive epochs share the larger part of their values.

use crate::base::units::{EPOCHS, Epoch};
use std::collections::BTreeMap;
use std::ops::{Bound, RangeBounds};

/// Gives each epoch an `S` and a `T`. A *run* of consecutive epochs with equal `S` stores it once.
#[derive(Clone, Debug)]
pub(crate) struct RunMap<S, T> {
    /// By the number of their first epoch. None is empty, and neighbours that touch differ in `S`.
    runs: BTreeMap<u64, Run<S, T>>,
    len: usize,
}

#[derive(Clone, Debug)]
struct Run<S, T> {
    shared: S,
    own: Vec<T>,
}

impl<S, T> Default for RunMap<S, T> {
    fn default() -> Self {
        RunMap {
            runs: BTreeMap::new(),
            len: 0,
        }
    }
}

impl<S, T> RunMap<S, T> {
    /// The number of epochs.
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub(crate) fn last_epoch(&self) -> Option<Epoch> {
        let (first, run) = self.runs.last_key_value()?;
        Epoch::new(first + run.own.len() as u64 - 1).ok()
    }

    pub(crate) fn get(&self, epoch: Epoch) -> Option<(&S, &T)> {
        let (first, run) = self.runs.range(..=epoch.get()).next_back()?;
        Some((&run.shared, run.own.get(offset(*first, epoch.get()))?))
    }

    pub(crate) fn get_mut(&mut self, epoch: Epoch) -> Option<(&S, &mut T)> {
        let (first, run) = self.runs.range_mut(..=epoch.get()).next_back()?;
        Some((&run.shared, run.own.get_mut(offset(*first, epoch.get()))?))
    }

    /// The entries in a range of epochs, ascending.
    pub(crate) fn range(
        &self,
        range: impl RangeBounds<Epoch>,
    ) -> impl DoubleEndedIterator<Item = (Epoch, &S, &T)> {
        let start = match range.start_bound() {
            Bound::Included(epoch) => epoch.get(),
            Bound::Excluded(epoch) => epoch.get() + 1,
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(epoch) => epoch.get() + 1,
            Bound::Excluded(epoch) => epoch.get(),
            Bound::Unbounded => EPOCHS,
        };

        let first_run = self.runs.range(..=start).next_back();
        let first_run = first_run.map_or(start, |(first, _)| *first);
        let runs = self.runs.range(first_run..end.max(first_run));
        runs.flat_map(move |(first, run)| {
            let numbers = start.max(*first)..end.min(first + run.own.len() as u64);
            let entry = move |epoch: Epoch| (epoch, &run.shared, &run.own[offset(*first, epoch.get())]);
            numbers.flat_map(Epoch::new).map(entry)
        })
    }

    /// All entries, ascending.
    pub(crate) fn iter(&self) -> impl DoubleEndedIterator<Item = (Epoch, &S, &T)> {
        self.range(..)
    }

    /// Each run with its first epoch, ascending.
    pub(crate) fn runs(&self) -> impl Iterator<Item = (Epoch, &S, &[T])> {
        let runs = self.runs.iter();
        runs.filter_map(|(first, run)| Some((Epoch::new(*first).ok()?, &run.shared, &run.own[..])))
    }

    /// Each epoch's own value, ascending.
    pub(crate) fn own_values_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.runs.values_mut().flat_map(|run| &mut run.own)
    }

    /// Frees spare capacity. Ascending insertions leave a B-tree's nodes half empty, and rebuilding fills
    /// them.
    pub(crate) fn shrink(&mut self) {
        self.runs = std::mem::take(&mut self.runs).into_iter().collect();
        self.runs.values_mut().for_each(|run| run.own.shrink_to_fit());
    }
}

impl<S: Clone + PartialEq, T> RunMap<S, T> {
    /// Sets an epoch's values, and joins it to the neighbours that have the same `shared`.
    pub(crate) fn insert(&mut self, epoch: Epoch, shared: S, own: T) {
        self.remove(epoch);
        self.len += 1;

        let number = epoch.get();
        let mut own = vec![own];
        let joins_next = self
            .runs
            .get(&(number + 1))
            .is_some_and(|next| next.shared == shared);
        if joins_next && let Some(mut next) = self.runs.remove(&(number + 1)) {
            own.append(&mut next.own);
        }

        if let Some((first, previous)) = self.runs.range_mut(..number).next_back()
            && offset(*first, number) == previous.own.len()
            && previous.shared == shared
        {
            previous.own.append(&mut own);
        } else {
            self.runs.insert(number, Run { shared, own });
        }
    }

    pub(crate) fn remove(&mut self, epoch: Epoch) -> Option<(S, T)> {
        let (&first, run) = self.runs.range_mut(..=epoch.get()).next_back()?;
        let position = offset(first, epoch.get());
        if position >= run.own.len() {
            return None;
        }

        let later = Run {
            shared: run.shared.clone(),
            own: run.own.split_off(position + 1),
        };
        let removed = (run.shared.clone(), run.own.pop()?);
        self.len -= 1;

        if position == 0 {
            self.runs.remove(&first);
        }
        if !later.own.is_empty() {
            self.runs.insert(epoch.get() + 1, later);
        }
        Some(removed)
    }
}

/// The position that an epoch has in a run that begins at or before it, if the run is long enough.
fn offset(first: u64, epoch: u64) -> usize {
    usize::try_from(epoch - first).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn it_behaves_like_a_btree_map(steps in prop::collection::vec((0..12u64, 0..3u64, any::<u8>()), 0..60)) {
            let epoch = |number| Epoch::new(number).expect("small");
            let mut map = RunMap::<u64, u8>::default();
            let mut model = BTreeMap::<Epoch, (u64, u8)>::new();
            for (number, shared, own) in steps {
                let key = epoch(number);
                if shared == 0 {
                    prop_assert_eq!(map.remove(key), model.remove(&key));
                } else {
                    map.insert(key, shared, own);
                    model.insert(key, (shared, own));
                }

                prop_assert_eq!(map.len(), model.len());
                prop_assert_eq!(map.last_epoch(), model.keys().next_back().copied());
                for key in (0..13).map(epoch) {
                    prop_assert_eq!(map.get(key), model.get(&key).map(|(shared, own)| (shared, own)));
                }
                let after = (Bound::Excluded(key), Bound::Included(epoch(number + u64::from(own % 5))));
                let expected = model.range(after).map(|(key, (shared, own))| (*key, shared, own));
                prop_assert!(map.range(after).rev().eq(expected.rev()));

                let entries = Vec::from_iter(&model);
                let runs = entries.chunk_by(|(one, (a, _)), (next, (b, _))| one.get() + 1 == next.get() && a == b);
                prop_assert_eq!(map.runs().count(), runs.count());
            }
        }
    }
}

//! Deprecated: use the standard `sort_by`, `sort_by_key` and `collect`. The crate remains for programs that
//! use its released items.

#![allow(deprecated, reason = "the crate implements and tests its deprecated traits")]

use std::cmp::Ordering;

/// Other names for the stable sorts.
#[deprecated(note = "use `sort_by` or `sort_by_key`")]
pub trait SharedSort<T> {
    /// Like [`slice::sort_by`].
    fn shared_sort_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    /// Like [`slice::sort_by_key`].
    fn shared_sort_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        self.shared_sort_by(|one, other| key(one).cmp(&key(other)));
    }
}

impl<T> SharedSort<T> for [T] {
    fn shared_sort_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering) {
        self.sort_by(compare);
    }
}

/// Collects into an ordered map without sorting.
#[deprecated(note = "use `collect`")]
pub trait CollectMap<K, V>: Iterator<Item = (K, V)> + Sized {
    /// Like [`Iterator::collect`], but inserts the entries one by one. Of several values with equal keys, the
    /// last is kept.
    ///
    /// The bound `FromIterator` only lets the compiler infer the map's types as it does for `collect`.
    fn collect_map<M: Default + Extend<(K, V)> + FromIterator<(K, V)>>(self) -> M {
        let mut map = M::default();
        map.extend(self);
        map
    }
}

impl<K, V, I: Iterator<Item = (K, V)>> CollectMap<K, V> for I {}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    /// Every list of up to five keys from 0 to 4, which includes all permutations and ties, and a long one.
    /// The values are the positions.
    fn lists() -> impl Iterator<Item = Vec<(u32, u32)>> {
        let short = (0..=5).flat_map(|length| {
            let list = move |code: u32| (0..length).map(|at| (code / 5u32.pow(at) % 5, at)).collect();
            (0..5u32.pow(length)).map(list)
        });
        short.chain([(0..2_000).map(|at| (at * at % 251, at)).collect()])
    }

    #[test]
    fn sorting_keeps_equal_items_in_order_like_the_standard_sort() {
        for mut list in lists() {
            let mut expected = list.clone();
            expected.sort_by_key(|(key, _)| *key);
            list.shared_sort_by_key(|(key, _)| *key);
            assert_eq!(list, expected);
        }
    }

    #[test]
    fn a_map_keeps_the_last_value_of_a_key_like_the_standard_one() {
        for list in lists() {
            let map: BTreeMap<_, _> = list.iter().copied().collect_map();
            assert_eq!(map, BTreeMap::from_iter(list));
        }
    }
}

//! A map from handles to lists of numbers. Most lists have one element and take four bytes; longer lists, and
//! those with extra data, are stored out of line.

use crate::base::radix_map::RadixMap;

/// The bit that marks a slot as an index into [`MultiMap::full`]. Without it, the slot is the list's only
/// number.
const FULL: u32 = 1 << 31;

/// A map from handles to lists of type `T`.
#[derive(Clone, Debug)]
pub struct MultiMap<T> {
    slots: RadixMap<u32>,
    full: Vec<T>,
}

/// A borrowed list from the map.
#[derive(Debug)]
pub enum List<'a, T> {
    /// A list of a single number, stored inline.
    One(&'a u32),
    /// A full list, used for anything more than a single number.
    Full(&'a T),
}

impl<T> Clone for List<'_, T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T> Copy for List<'_, T> {}

impl<T> Default for MultiMap<T> {
    fn default() -> Self {
        MultiMap {
            slots: RadixMap::default(),
            full: Vec::new(),
        }
    }
}

impl<T> MultiMap<T> {
    /// Whether `handle` has a list.
    pub fn contains(&self, handle: u32) -> bool {
        self.slots.contains(handle)
    }

    /// The list of `handle`.
    #[inline]
    pub fn get(&self, handle: u32) -> Option<List<'_, T>> {
        Some(self.list(self.slots.get(handle)?))
    }

    fn list<'a>(&'a self, slot: &'a u32) -> List<'a, T> {
        match slot & FULL {
            0 => List::One(slot),
            _ => List::Full(&self.full[(slot & !FULL) as usize]),
        }
    }

    /// All lists, by ascending handle.
    pub fn iter(&self) -> impl Iterator<Item = (u32, List<'_, T>)> {
        self.slots.iter().map(|(handle, slot)| (handle, self.list(slot)))
    }

    /// A mutable reference to the list of `handle`, if it is a full list.
    pub fn full_mut(&mut self, handle: u32) -> Option<&mut T> {
        let slot = *self.slots.get(handle)?;
        (slot & FULL != 0).then(|| &mut self.full[(slot & !FULL) as usize])
    }

    /// Returns the full list of `handle`. If necessary, `make` creates it from the inline number, if any.
    ///
    /// # Panics
    /// Panics at 2^31 full lists, which would not fit in memory.
    pub fn filled(&mut self, handle: u32, make: impl FnOnce(Option<u32>) -> T) -> &mut T {
        let known = self.slots.get(handle).copied();
        let place = match known {
            Some(slot) if slot & FULL != 0 => slot & !FULL,
            one => {
                let place = u32::try_from(self.full.len()).unwrap_or(FULL);
                assert!(place < FULL, "less than 2^31 full lists");
                self.full.push(make(one));
                *self.slots.entry(handle) = FULL | place;
                place
            }
        };
        &mut self.full[place as usize]
    }

    /// Stores `number` inline if `handle` has no list. Otherwise returns the full list, for the caller to
    /// append to.
    ///
    /// # Panics
    /// Panics if `number` is 2^31 or more.
    pub fn first(&mut self, handle: u32, number: u32, make: impl FnOnce(Option<u32>) -> T) -> Option<&mut T> {
        assert!(number < FULL, "less than 2^31 statements in an epoch");
        match self.slots.get(handle).copied() {
            Some(slot) if slot & FULL != 0 => Some(&mut self.full[(slot & !FULL) as usize]),
            Some(_) => Some(self.filled(handle, make)),
            None => {
                *self.slots.entry(handle) = number;
                None
            }
        }
    }
}

impl<T: Default> MultiMap<T> {
    /// Removes the list of `handle` and returns it as a full list.
    pub fn remove(&mut self, handle: u32, make: impl FnOnce(Option<u32>) -> T) -> Option<T> {
        let slot = self.slots.remove(handle)?;
        Some(match slot & FULL {
            0 => make(Some(slot)),
            // The slot isn't reused, because lists are rarely removed.
            _ => std::mem::take(&mut self.full[(slot & !FULL) as usize]),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::BTreeMap;

    fn make(one: Option<u32>) -> Vec<u32> {
        one.into_iter().collect()
    }

    fn numbers(list: List<'_, Vec<u32>>) -> Vec<u32> {
        match list {
            List::One(one) => vec![*one],
            List::Full(full) => full.clone(),
        }
    }

    proptest! {
        #[test]
        fn it_behaves_like_a_map_of_lists(steps in prop::collection::vec((0u32..200, 0u32..1000, 0u8..10), 0..300)) {
            let (mut lists, mut map) = (MultiMap::default(), BTreeMap::<u32, Vec<u32>>::new());
            for (handle, number, what) in steps {
                match what {
                    0 => prop_assert_eq!(lists.remove(handle, make), map.remove(&handle)),
                    1 => {
                        prop_assert_eq!(&*lists.filled(handle, make), &*map.entry(handle).or_default());
                    }
                    _ => {
                        if let Some(list) = lists.first(handle, number, make) {
                            list.push(number);
                        }
                        map.entry(handle).or_default().push(number);
                    }
                }
                prop_assert_eq!(lists.get(handle).map(numbers), map.get(&handle).cloned());
                prop_assert_eq!(lists.contains(handle), map.contains_key(&handle));
                if let Some(full) = lists.full_mut(handle) {
                    prop_assert_eq!(&*full, &map[&handle]);
                }
            }
            let all: Vec<_> = lists.iter().map(|(handle, list)| (handle, numbers(list))).collect();
            prop_assert_eq!(all, Vec::from_iter(map));
        }
    }
}

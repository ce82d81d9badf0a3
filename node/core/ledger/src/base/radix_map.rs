//! A map from handles (densely assigned integers) to small values, iterated in key order.
//!
//! It is a radix tree of fixed depth: a lookup is three loads with no comparison, and neighbouring keys are
//! adjacent in memory. A tree costs kilobytes even for one value, and every epoch has several maps, so a
//! small map is a sorted list instead.

use crate::base::chunks::push_sparingly;

/// The fan-out of one level: its number of values, inner nodes or bits.
const FAN: usize = 64;
/// The maximum number of values in a list.
const FEW: usize = 16;

/// A map keyed by handle.
#[derive(Clone, Debug)]
pub struct RadixMap<T>(Layout<T>);

#[derive(Clone, Debug)]
enum Layout<T> {
    /// Sorted by handle.
    List(Vec<(u32, T)>),
    Tree(Tree<T>),
}

#[derive(Clone, Debug, Default)]
struct Tree<T> {
    top: Vec<Option<Box<Middle<T>>>>,
    len: usize,
}

type Middle<T> = [Option<Box<Page<T>>>; FAN];

/// The values of 64 consecutive handles.
#[derive(Clone, Debug)]
struct Page<T> {
    /// A bitmap of the occupied slots.
    present: u64,
    values: [T; FAN],
}

/// The indices of a handle on the three levels.
#[inline]
fn places(handle: u32) -> (usize, usize, usize) {
    let handle = handle as usize;
    (handle / (FAN * FAN), handle / FAN % FAN, handle % FAN)
}

impl<T: Default> Page<T> {
    /// Allocates an empty page. Not inlined, because every caller would reserve and probe a page's worth of
    /// stack.
    #[inline(never)]
    fn empty() -> Box<Page<T>> {
        Box::new(Page {
            present: 0,
            values: std::array::from_fn(|_| T::default()),
        })
    }
}

impl<T: Default> Tree<T> {
    #[cold]
    fn from_list(list: Vec<(u32, T)>) -> Tree<T> {
        let mut tree = Tree::default();
        for (handle, value) in list {
            *tree.entry(handle) = value;
        }
        tree
    }

    fn page_mut(&mut self, handle: u32) -> Option<&mut Page<T>> {
        let (top, middle, _) = places(handle);
        self.top.get_mut(top)?.as_mut()?[middle].as_deref_mut()
    }

    fn get(&self, handle: u32) -> Option<&T> {
        let (top, middle, place) = places(handle);
        let page = self.top.get(top)?.as_ref()?[middle].as_deref()?;
        (page.present >> place & 1 == 1).then(|| &page.values[place])
    }

    fn get_mut(&mut self, handle: u32) -> Option<&mut T> {
        let page = self.page_mut(handle)?;
        let place = places(handle).2;
        (page.present >> place & 1 == 1).then(|| &mut page.values[place])
    }

    fn entry(&mut self, handle: u32) -> &mut T {
        let (top, middle, place) = places(handle);
        if self.top.len() <= top {
            self.top.resize_with(top + 1, || None);
        }
        let middles = self.top[top].get_or_insert_with(|| Box::new(std::array::from_fn(|_| None)));
        let page = middles[middle].get_or_insert_with(Page::empty);
        let bit = 1 << place;
        self.len += usize::from(page.present & bit == 0);
        page.present |= bit;
        &mut page.values[place]
    }

    fn remove(&mut self, handle: u32) -> Option<T> {
        let page = self.page_mut(handle)?;
        let place = places(handle).2;
        if page.present >> place & 1 == 0 {
            return None;
        }
        page.present &= !(1 << place);
        let value = std::mem::take(&mut page.values[place]);
        self.len -= 1;
        Some(value)
    }
}

/// A handle's position in a list, or where it would be inserted. Not inlined, so that lookups in a tree still
/// are.
#[inline(never)]
fn search<T>(list: &[(u32, T)], handle: u32) -> Result<usize, usize> {
    list.binary_search_by_key(&handle, |(known, _)| *known)
}

#[inline(never)]
fn list_entry<T: Default>(list: &mut Vec<(u32, T)>, handle: u32) -> &mut T {
    let position = search(list, handle).unwrap_or_else(|position| {
        push_sparingly(list, (handle, T::default()));
        list[position..].rotate_right(1);
        position
    });
    &mut list[position].1
}

impl<T> Default for RadixMap<T> {
    fn default() -> Self {
        RadixMap(Layout::List(Vec::new()))
    }
}

impl<T: Default> RadixMap<T> {
    /// The number of values.
    pub fn len(&self) -> usize {
        match &self.0 {
            Layout::List(list) => list.len(),
            Layout::Tree(tree) => tree.len,
        }
    }

    /// Whether the map is empty.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Whether `handle` has a value.
    pub fn contains(&self, handle: u32) -> bool {
        self.get(handle).is_some()
    }

    /// The value of `handle`.
    pub fn get(&self, handle: u32) -> Option<&T> {
        match &self.0 {
            Layout::List(list) => search(list, handle).ok().map(|position| &list[position].1),
            Layout::Tree(tree) => tree.get(handle),
        }
    }

    /// A mutable reference to the value of `handle`.
    pub fn get_mut(&mut self, handle: u32) -> Option<&mut T> {
        match &mut self.0 {
            Layout::List(list) => search(list, handle).ok().map(|position| &mut list[position].1),
            Layout::Tree(tree) => tree.get_mut(handle),
        }
    }

    /// Returns the value of `handle`, inserting the default if it is missing.
    pub fn entry(&mut self, handle: u32) -> &mut T {
        if let Layout::List(list) = &mut self.0
            && list.len() == FEW
        {
            self.0 = Layout::Tree(Tree::from_list(std::mem::take(list)));
        }
        match &mut self.0 {
            Layout::List(list) => list_entry(list, handle),
            Layout::Tree(tree) => tree.entry(handle),
        }
    }

    /// Removes and returns the value of `handle`.
    pub fn remove(&mut self, handle: u32) -> Option<T> {
        match &mut self.0 {
            Layout::List(list) => search(list, handle).ok().map(|position| list.remove(position).1),
            Layout::Tree(tree) => tree.remove(handle),
        }
    }

    /// All values, by ascending handle.
    pub fn iter(&self) -> impl Iterator<Item = (u32, &T)> {
        let (list, top): (&[_], &[_]) = match &self.0 {
            Layout::List(list) => (list, &[]),
            Layout::Tree(tree) => (&[], &tree.top),
        };
        let pages = (0u32..).zip(top).flat_map(|(top, middle)| {
            let pages = middle.as_deref().map_or(&[] as &[_], |pages| pages.as_slice());
            (top * 64..)
                .zip(pages)
                .filter_map(|(number, page)| Some((number, page.as_deref()?)))
        });
        let in_tree = pages.flat_map(|(number, page)| {
            (number * 64..)
                .zip(&page.values)
                .zip(0..)
                .filter(|(_, place)| page.present >> place & 1 == 1)
                .map(|(value, _)| value)
        });
        list.iter().map(|(handle, value)| (*handle, value)).chain(in_tree)
    }

    /// All handles that have a value, ascending.
    pub fn handles(&self) -> impl Iterator<Item = u32> {
        self.iter().map(|(handle, _)| handle)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::BTreeMap;

    proptest! {
        #[test]
        fn it_behaves_like_a_standard_map(handles in prop::sample::select(&[12, 24, 20_000][..]), steps in prop::collection::vec((prop::bool::weighted(0.7), 0u32..20_000, any::<u16>()), 0..300)) {
            let (mut paged, mut map) = (RadixMap::default(), BTreeMap::new());
            for (put, handle, value) in steps {
                let handle = handle % handles;
                if put {
                    *paged.entry(handle) = value;
                    map.insert(handle, value);
                } else {
                    prop_assert_eq!(paged.remove(handle), map.remove(&handle));
                }
                prop_assert_eq!(paged.get(handle), map.get(&handle));
                prop_assert_eq!(paged.get_mut(handle), map.get_mut(&handle));
                prop_assert_eq!(paged.contains(handle), map.contains_key(&handle));
                prop_assert_eq!(paged.len(), map.len());
            }
            prop_assert!(paged.iter().eq(map.iter().map(|(handle, value)| (*handle, value))));
        }
    }

    #[test]
    fn a_removed_key_starts_again_with_the_default_value() {
        let mut paged = RadixMap::default();
        *paged.entry(7) = 1;
        assert_eq!(paged.remove(7), Some(1));
        assert_eq!(*paged.entry(7), 0);
    }
}

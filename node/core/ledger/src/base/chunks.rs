//! A vector of fixed-size chunks. It never moves its elements, and clones share the chunks that neither has
//! modified.

use std::sync::Arc;

/// The number of elements per chunk.
const PIECE: usize = 1024;

/// Like [`Vec::push`], but the first allocation is for one element instead of four. Many lists of a sparse
/// epoch never get a second.
#[inline]
pub(crate) fn push_sparingly<T>(list: &mut Vec<T>, element: T) {
    if list.capacity() == 0 {
        list.reserve_exact(1);
    }
    list.push(element);
}

/// An append-only list, stored in copy-on-write chunks that its clones share.
#[derive(Clone, Debug)]
pub struct Chunks<T> {
    pieces: Vec<Arc<Vec<T>>>,
    len: usize,
}

impl<T> Default for Chunks<T> {
    fn default() -> Self {
        Chunks {
            pieces: Vec::new(),
            len: 0,
        }
    }
}

impl<T: Clone> Chunks<T> {
    /// The number of elements.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether the list is empty.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Appends an element.
    pub fn push(&mut self, element: T) {
        if self.len.is_multiple_of(PIECE) {
            // The first chunk grows on demand, because most lists are short.
            let room = if self.len == 0 { 1 } else { PIECE };
            push_sparingly(&mut self.pieces, Arc::new(Vec::with_capacity(room)));
        }
        if let Some(last) = self.pieces.last_mut() {
            Arc::make_mut(last).push(element);
            self.len += 1;
        }
    }

    /// The element at index `place`.
    ///
    /// # Panics
    /// Panics if `place` is out of bounds.
    pub fn at(&self, place: usize) -> &T {
        &self.pieces[place / PIECE][place % PIECE]
    }

    /// A mutable reference to the element at index `place`.
    ///
    /// # Panics
    /// Panics if `place` is out of bounds.
    pub(crate) fn at_mut(&mut self, place: usize) -> &mut T {
        &mut Arc::make_mut(&mut self.pieces[place / PIECE])[place % PIECE]
    }

    /// The element with this key, in a list that is sorted by it.
    pub(crate) fn search<K: Ord>(&self, key: &K, key_of: impl Fn(&T) -> K) -> Option<&T> {
        let is_before = |piece: &Arc<Vec<T>>| piece.last().is_some_and(|last| key_of(last) < *key);
        let piece = self.pieces.get(self.pieces.partition_point(is_before))?;
        let place = piece.binary_search_by_key(key, &key_of).ok()?;
        piece.get(place)
    }

    /// All elements, in order.
    pub fn iter(&self) -> impl Iterator<Item = &T> {
        self.pieces.iter().flat_map(|piece| piece.iter())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_chunked_list_and_its_clone_keep_their_elements() {
        let mut chunks = Chunks::default();
        let mut clones = Vec::new();
        for n in 0..3 * PIECE + 1 {
            if n % 700 == 0 {
                clones.push(chunks.clone());
            }
            assert_eq!(chunks.len(), n);
            chunks.push(n);
        }
        assert!(chunks.iter().copied().eq(0..3 * PIECE + 1));
        for (clone, turn) in clones.iter_mut().zip(0..) {
            assert_eq!(clone.len(), turn * 700);
            clone.push(usize::MAX);
            assert!((0..turn * 700).all(|n| *clone.at(n) == n));
            assert_eq!(*clone.at(turn * 700), usize::MAX);
            *clone.at_mut(0) = 7;
            assert_eq!(*clone.at(0), 7);
        }
        assert!((0..chunks.len()).all(|n| *chunks.at(n) == n));
    }
}

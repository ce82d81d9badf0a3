//! A list of numbers in 32 bytes, which spills to the heap and caches a tally once it is long.
//!
//! Most journals hold a few statements. A few hold thousands, and their sums must not be recomputed on every
//! read.

/// The inline capacity: enough for a meter with a contract or two.
const FEW: usize = 7;
/// The length from which a list keeps a tally, which takes as much memory as a few statements.
pub(crate) const LONG: usize = 16;

/// A list of numbers. A long list also maintains a tally of type `T`.
#[derive(Clone, Debug)]
pub enum SmallList<T> {
    /// Stored inline, without a tally.
    Few {
        /// The number of elements.
        len: u8,
        /// The inline storage; the first `len` elements are in use.
        numbers: [u32; FEW],
    },
    /// Stored on the heap.
    Many(Box<Spilled<T>>),
}

/// A list that is too long to store inline.
#[derive(Clone, Debug)]
pub struct Spilled<T> {
    numbers: Vec<u32>,
    /// The tally of a long list.
    tally: Option<Box<T>>,
}

impl<T> Default for SmallList<T> {
    fn default() -> Self {
        SmallList::Few {
            len: 0,
            numbers: [0; FEW],
        }
    }
}

impl<T> SmallList<T> {
    /// All numbers, in order.
    pub fn as_slice(&self) -> &[u32] {
        match self {
            SmallList::Few { len, numbers } => &numbers[..usize::from(*len)],
            SmallList::Many(many) => &many.numbers,
        }
    }

    /// Whether the list is empty.
    pub fn is_empty(&self) -> bool {
        self.as_slice().is_empty()
    }

    /// Appends a number. `add` updates a long list's tally; `tally` computes it when the list becomes long.
    pub fn push(&mut self, number: u32, add: impl FnOnce(&mut T), tally: impl FnOnce(&[u32]) -> T) {
        match self {
            SmallList::Few { len, numbers } if usize::from(*len) < FEW => {
                numbers[usize::from(*len)] = number;
                *len += 1;
            }
            SmallList::Few { numbers, .. } => {
                let mut many = Vec::with_capacity(2 * FEW);
                many.extend_from_slice(numbers);
                many.push(number);
                *self = SmallList::Many(Box::new(Spilled {
                    numbers: many,
                    tally: None,
                }));
            }
            SmallList::Many(many) => {
                many.numbers.push(number);
                match &mut many.tally {
                    Some(tally) => add(tally),
                    none if many.numbers.len() >= LONG => *none = Some(Box::new(tally(&many.numbers))),
                    _ => {}
                }
            }
        }
    }

    /// The tally of a long list.
    pub fn tally(&self) -> Option<&T> {
        match self {
            SmallList::Few { .. } => None,
            SmallList::Many(many) => many.tally.as_deref(),
        }
    }

    /// The numbers of a long list and a mutable reference to its tally.
    pub fn tally_mut(&mut self) -> Option<(&[u32], &mut T)> {
        match self {
            SmallList::Few { .. } => None,
            SmallList::Many(many) => Some((&many.numbers, many.tally.as_deref_mut()?)),
        }
    }

    /// Replaces the tally of a long list.
    pub(crate) fn set_tally(&mut self, tally: impl FnOnce(&[u32]) -> T) {
        if let Some((numbers, known)) = self.tally_mut() {
            *known = tally(numbers);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_spill_from_inline_storage_to_the_heap_and_keep_their_tally() {
        let mut list: SmallList<u64> = SmallList::default();
        let sum = |numbers: &[u32]| numbers.iter().map(|n| u64::from(*n)).sum::<u64>();
        for number in (0..).take(2 * LONG) {
            assert_eq!(list.as_slice(), Vec::from_iter(0..number));
            list.push(number, |tally| *tally += u64::from(number), sum);
            assert_eq!(
                list.tally().copied(),
                (list.as_slice().len() >= LONG).then(|| sum(list.as_slice()))
            );
        }
        list.set_tally(|_| 0);
        list.push(7, |tally| *tally += 7, sum);
        assert_eq!(list.tally(), Some(&7));
        assert_eq!(size_of::<SmallList<[i128; 8]>>(), 32);
    }
}

//! Values that vary by epoch: an asset's rule, and a contract's status and priority.

use crate::base::canonical::{Canonical, DecodeError, Decoder, Encoder};
use crate::base::units::{EPOCHS, Epoch};
use smallvec::SmallVec;

/// A value for every epoch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ByEpoch<T> {
    /// The values, each valid from its epoch on. The first starts at epoch 0.
    values: SmallVec<(Epoch, T), 1>,
}

impl<T> ByEpoch<T> {
    /// The same value for all epochs.
    pub fn always(value: T) -> ByEpoch<T> {
        ByEpoch {
            values: SmallVec::from([(Epoch::default(), value)]),
        }
    }

    /// The value of an epoch.
    pub fn at(&self, epoch: Epoch) -> &T {
        let after = self.values.partition_point(|(from, _)| *from <= epoch);
        &self.values[after.max(1) - 1].1
    }

    /// The values that apply within a half-open range of epochs, each with the range in which it applies.
    pub(crate) fn within(&self, epochs: (u64, u64)) -> impl Iterator<Item = (&T, (u64, u64))> {
        let ends = self
            .values
            .iter()
            .skip(1)
            .map(|(from, _)| from.get())
            .chain([EPOCHS]);
        self.values
            .iter()
            .zip(ends)
            .filter_map(move |((from, value), end)| {
                let own = (from.get().max(epochs.0), end.min(epochs.1));
                (own.0 < own.1).then_some((value, own))
            })
    }

    /// All values, oldest first, each with the first epoch to which it applies.
    pub fn iter(&self) -> impl Iterator<Item = (Epoch, &T)> {
        self.values.iter().map(|(from, value)| (*from, value))
    }

    /// Whether the value is the same in all epochs.
    pub fn is_constant(&self) -> bool {
        self.values.len() == 1
    }

    /// All values, the oldest first.
    pub(crate) fn values(&self) -> impl Iterator<Item = &T> {
        self.values.iter().map(|(_, value)| value)
    }
}

impl<T: PartialEq> ByEpoch<T> {
    /// Sets the value from an epoch on, replacing the values of later epochs.
    pub fn set(&mut self, from: Epoch, value: T) {
        self.values.retain(|(known, _)| *known < from);
        // Clients often set an unchanged value, which needs no new entry.
        if self.values.last().is_none_or(|(_, last)| *last != value) {
            self.values.push((from, value));
        }
    }
}

impl<T: Canonical + PartialEq> Canonical for ByEpoch<T> {
    fn encode(&self, out: &mut Encoder) {
        out.count(self.values.len());
        self.values.iter().for_each(|value| value.encode(out));
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let mut values = Vec::<(Epoch, T)>::decode(from)?;
        values.dedup_by(|(_, next), (_, last)| next == last);
        let begins = values.first().is_some_and(|(from, _)| *from == Epoch::default());
        if begins && values.is_sorted_by(|(a, _), (b, _)| a < b) {
            Ok(ByEpoch {
                values: values.into(),
            })
        } else {
            Err(DecodeError::Invalid {
                what: "terms by epoch",
            })
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_applies_until_it_changes_and_repeats_are_not_stored() {
        let epoch = |n| Epoch::new(n).expect("small");
        let mut terms = ByEpoch::always('a');
        for (from, value) in [(3, 'b'), (5, 'b'), (4, 'b'), (9, 'c'), (7, 'a'), (7, 'a')] {
            terms.set(epoch(from), value);
        }
        let said: Vec<(u64, char)> = terms.iter().map(|(from, value)| (from.get(), *value)).collect();
        assert_eq!(said, [(0, 'a'), (3, 'b'), (7, 'a')]);
        assert_eq!(
            [2, 3, 6, 7, 99].map(|at| *terms.at(epoch(at))),
            ['a', 'b', 'b', 'a', 'a']
        );
        terms.set(epoch(0), 'a');
        assert!(terms.is_constant());
    }
}

//! Consecutive epochs that one action seals. Small epochs cost less to seal than a signature costs to verify,
//! so they share one.

use crate::base::canonical::canonical_struct;
use crate::base::units::Epoch;

/// The epochs from `first` to `last`, both included.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EpochRange {
    /// The first epoch of the range.
    pub first: Epoch,
    /// The last epoch of the range.
    pub last: Epoch,
}

canonical_struct!(EpochRange { first, last });

impl EpochRange {
    /// The maximum number of epochs in a valid range.
    pub const MAX_EPOCHS: u64 = 64;

    /// Sealing stops once it has made this many seals, which bounds the size of its block.
    pub const MAX_SEALS: usize = 256;

    /// The range of one epoch.
    pub fn of(epoch: Epoch) -> EpochRange {
        EpochRange {
            first: epoch,
            last: epoch,
        }
    }

    /// Whether it has between one and [`Self::MAX_EPOCHS`] epochs.
    pub fn is_valid(self) -> bool {
        let further = self.last.get().checked_sub(self.first.get());
        further.is_some_and(|further| further < Self::MAX_EPOCHS)
    }

    /// Its epochs, ascending. An invalid range has none.
    pub fn epochs(self) -> impl Iterator<Item = Epoch> {
        let numbers = (self.first.get()..=self.last.get()).take_while(move |_| self.is_valid());
        numbers.filter_map(|number| Epoch::new(number).ok())
    }
}

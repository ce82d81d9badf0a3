//! Allowances: the counterparties' consent to many old values at once, given for their sums.

use crate::base::canonical::canonical_struct;
use crate::base::units::Epoch;
use crate::model::asset::AssetId;

/// The sums of a meter's values, in watt-hours.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Sums {
    /// The sum of the drawn values, in watt-hours.
    pub drawn: u64,
    /// The sum of the fed-in values, in watt-hours.
    pub fed_in: u64,
}

canonical_struct!(Sums { drawn, fed_in });

impl Sums {
    fn side(&mut self, drawn: i64) -> &mut u64 {
        if drawn < 0 {
            &mut self.fed_in
        } else {
            &mut self.drawn
        }
    }

    fn include(&mut self, drawn: i64) {
        let sum = self.side(drawn);
        *sum = sum
            .saturating_add(drawn.unsigned_abs())
            .min(i64::MAX.unsigned_abs());
    }
}

/// The totals that may be set for one meter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Allowance {
    /// The meter.
    pub meter: AssetId,
    /// The first epoch covered.
    pub first: Epoch,
    /// The last epoch covered, inclusive.
    pub last: Epoch,
    /// The maximum number of totals.
    pub count: u64,
    /// The replaced sums, as stated by the metering party. The ledger doesn't check them, because the epochs
    /// may be archived.
    pub old: Sums,
    /// The maximum sums of the new totals.
    pub new: Sums,
}

canonical_struct!(Allowance {
    meter,
    first,
    last,
    count,
    old,
    new
});

impl Allowance {
    /// Creates an allowance that covers no totals yet.
    pub fn empty(meter: AssetId, epoch: Epoch) -> Allowance {
        Allowance {
            meter,
            first: epoch,
            last: epoch,
            count: 0,
            old: Sums::default(),
            new: Sums::default(),
        }
    }

    /// Extends the allowance by a total that changes from `old` to `new` watt-hours. Negative values are
    /// feed-in.
    pub fn include(&mut self, epoch: Epoch, old: i64, new: i64) {
        self.first = self.first.min(epoch);
        self.last = self.last.max(epoch);
        self.count += 1;
        self.old.include(old);
        self.new.include(new);
    }

    /// Deducts a total of `drawn` watt-hours. Returns `None` if it exceeds the remaining allowance.
    pub(crate) fn spend(&mut self, drawn: i64) -> Option<()> {
        self.count = self.count.checked_sub(1)?;
        let left = self.new.side(drawn);
        *left = left.checked_sub(drawn.unsigned_abs())?;
        Some(())
    }
}

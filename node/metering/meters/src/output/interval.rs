//! The place of a quarter-hour in a longer reading, such as an hour's.

use std::ops::Range;

use crate::base::energy::{EPOCH_SECONDS, epoch_of};

/// How many quarter-hours before and after a value have an even share of the same reading. By default there
/// are none. An import holds millions of values, so both numbers are packed into one byte.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Interval(u8);

impl Interval {
    /// No two quarter-hours of one interval are further apart than this.
    pub const MAX_REACH: u64 = 4;

    /// The place of an epoch in a reading between these Unix seconds. An epoch belongs to the reading that
    /// covers its middle. `None` if that is another reading, or if this one is too long to be measured.
    pub(crate) fn within(epoch: i64, (start, end): (i64, i64)) -> Option<Self> {
        let nearest_boundary = |seconds: i64| epoch_of(seconds + EPOCH_SECONDS / 2);
        let before = u8::try_from(epoch - nearest_boundary(start)).ok()?;
        let after = u8::try_from(nearest_boundary(end) - 1 - epoch).ok()?;

        let reach = u64::from(before) + u64::from(after);
        (reach <= Self::MAX_REACH).then_some(Self(before << 4 | after))
    }

    /// The epochs of the reading, given the value's own.
    pub fn epochs(self, own: u64) -> Range<u64> {
        let before = u64::from(self.0 >> 4);
        let after = u64::from(self.0 & 0xf);
        own.saturating_sub(before)..own + after + 1
    }

    /// Whether the value is only a share of its reading.
    pub fn is_shared(self) -> bool {
        self != Self::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quarter_hour_belongs_to_the_reading_that_covers_its_middle() {
        let epochs = |epoch: u64, span| Some(Interval::within(epoch.cast_signed(), span)?.epochs(epoch));

        assert_eq!(epochs(6, (3_600, 7_200)), Some(4..8));
        assert_eq!(epochs(5, (3_600, 5_400)), Some(4..6));
        assert_eq!(epochs(4, (3_603, 7_203)), Some(4..8));
        assert_eq!(epochs(8, (3_603, 7_203)), None);
        assert_eq!(epochs(4, (3_900, 4_200)), Some(4..5));
        assert_eq!(epochs(4, (0, 86_400)), None);
    }
}

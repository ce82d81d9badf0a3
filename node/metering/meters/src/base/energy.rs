//! Exact energy amounts, and their split into quarter-hours.

use crate::base::number::{Decimal, Simple, divide, divide_rounded, to_f64};
pub use crate::base::unit::Unit;

/// Length of an epoch in seconds: the market's quarter-hour.
pub const EPOCH_SECONDS: i64 = 900;

/// Billionths of a watt-second: fine enough for any power times any time, and for every decimal that meters
/// give.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Energy(pub(crate) i128);

const WATT_SECOND: i128 = 1_000_000_000;
const WATT_HOUR: i128 = 3_600 * WATT_SECOND;
/// 10 TWh: more than any meter counts, and little enough that no later product overflows.
const MAX_AMOUNT: i128 = 10_000_000_000_000 * WATT_HOUR;
/// The energy of 1 MWh, 0.1 MWh and so on, as far as it is exact.
const DIGITS: [i64; 18] = {
    let mut digits = [(1_000_000 * WATT_HOUR) as i64; 18];
    let mut place = 1;
    while place < digits.len() {
        digits[place] = digits[place - 1] / 10;
        place += 1;
    }
    digits
};

impl Energy {
    pub(crate) fn watt_hours(number: i64) -> Self {
        Self(i128::from(number) * WATT_HOUR)
    }

    /// Whole watt-hours, halves away from zero.
    pub(crate) fn rounded(self) -> i64 {
        i64::try_from(divide_rounded(self.0, WATT_HOUR)).unwrap_or(i64::MAX)
    }

    /// Whole watt-hours, halves upwards: what is left is never more than half of one, and adding it changes
    /// no direction.
    pub(crate) fn nearest(self) -> i64 {
        // Without the factors of 2, even a counter's reading fits into 64 bits, which divide much faster.
        const TWOS: u32 = WATT_HOUR.trailing_zeros();
        let (quotient, rest) = divide((self.0 + WATT_HOUR / 2) >> TWOS, WATT_HOUR >> TWOS);
        i64::try_from(quotient - i128::from(rest < 0)).unwrap_or(i64::MAX)
    }

    /// The watt-hours, if they are a whole number.
    #[inline]
    pub(crate) fn whole(self) -> Option<i64> {
        let (quotient, rest) = divide(self.0, WATT_HOUR);
        (rest == 0).then(|| i64::try_from(quotient).unwrap_or(i64::MAX))
    }

    /// In watt-hours, for sums that people read.
    #[inline]
    pub(crate) fn lossy(self) -> f64 {
        to_f64(self.0) / WATT_HOUR as f64
    }

    /// The watt-hours to which a file has rounded these amounts.
    pub(crate) fn last_digit(amounts: impl Iterator<Item = Self> + Clone) -> f64 {
        let divides_all = |digit: &i64| amounts.clone().all(|one| one.0 % Self::watt_hours(*digit).0 == 0);
        [1_000, 100, 10].into_iter().find(divides_all).unwrap_or(1) as f64
    }

    pub(crate) fn part(self, of: i64, total: i64) -> Self {
        if of == total {
            return self;
        }
        Self(divide_rounded(self.0 * i128::from(of), i128::from(total)))
    }
}

impl Unit {
    /// Whether it is a power, whose energy depends on time.
    pub fn is_power(self) -> bool {
        matches!(self, Self::W | Self::KW | Self::MW)
    }

    /// What `number` of this unit come to; for a power, over this many seconds.
    #[inline]
    pub(crate) fn energy(self, number: Decimal, seconds: i64) -> Option<Energy> {
        let unit = match self {
            Self::Ws => WATT_SECOND,
            Self::Wh => WATT_HOUR,
            Self::KWh => 1_000 * WATT_HOUR,
            Self::MWh => 1_000_000 * WATT_HOUR,
            Self::W => WATT_SECOND * i128::from(seconds),
            Self::KW => 1_000 * WATT_SECOND * i128::from(seconds),
            Self::MW => 1_000_000 * WATT_SECOND * i128::from(seconds),
        };
        let amount = number.times(unit)?;
        (-MAX_AMOUNT..=MAX_AMOUNT)
            .contains(&amount)
            .then_some(Energy(amount))
    }

    /// [`Self::energy`] for a quarter-hour, of a number that it [accepts](Self::accepts). Usual numbers need
    /// only one multiplication.
    #[inline]
    pub(crate) fn accepted_energy(self, number: Simple) -> Option<Energy> {
        let Simple::Some { mantissa, scale } = number else {
            return None;
        };
        let digits: &[i64] = match self {
            Self::MWh => &DIGITS,
            Self::KWh => &DIGITS[3..],
            Self::Wh => &DIGITS[6..],
            Self::Ws | Self::W | Self::KW | Self::MW => &[],
        };
        match digits.get(usize::from(scale)) {
            Some(digit) => Some(Energy(i128::from(mantissa) * i128::from(*digit))),
            None => self.unusual_energy(number),
        }
    }

    #[cold]
    #[inline(never)]
    fn unusual_energy(self, number: Simple) -> Option<Energy> {
        self.energy(number.decimal()?, EPOCH_SECONDS)
    }

    /// Whether it is a number, and [`Self::energy`] accepts it for a quarter-hour.
    #[inline]
    pub(crate) fn accepts(self, number: Simple) -> bool {
        // This many of the largest unit are `MAX_AMOUNT`.
        matches!(
            number,
            Simple::Some {
                mantissa: -10_000_000..=10_000_000,
                ..
            }
        ) || (number.decimal()).is_some_and(|number| self.energy(number, EPOCH_SECONDS).is_some())
    }
}

/// The epoch that a moment lies in.
pub(crate) fn epoch_of(seconds: i64) -> i64 {
    seconds.div_euclid(EPOCH_SECONDS)
}

/// The start and the end of an epoch.
pub(crate) fn span_of(epoch: i64) -> (i64, i64) {
    (epoch * EPOCH_SECONDS, (epoch + 1) * EPOCH_SECONDS)
}

/// What an amount from `start` to `end` gives to each epoch. If it took longer than an epoch, each part is
/// whole watt-hours; the parts add up to the amount, rounded once. Else they stay exact: others add to them.
pub(crate) fn spread(start: i64, end: i64, amount: Energy) -> impl Iterator<Item = (i64, Energy)> {
    let first = epoch_of(start);
    let last = epoch_of(end - 1).max(epoch_of(start));
    let is_long = end - start > EPOCH_SECONDS;
    let mut given = Energy(0);
    (first..=last).map(move |epoch| {
        let until = ((epoch + 1) * EPOCH_SECONDS).min(end);
        let sum = amount.part(until - start, end - start);
        let sum = if is_long {
            Energy::watt_hours(sum.rounded())
        } else {
            sum
        };
        let part = Energy(sum.0 - given.0);
        given = sum;
        (epoch, part)
    })
}

/// Which way energy flowed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Deserialize, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Flow {
    /// From the grid
    Drawn,
    /// Into the grid
    FedIn,
}

impl Flow {
    /// Drawn counts up, fed in down, whatever sign the file gives it.
    pub(crate) fn direct(self, amount: Energy) -> Energy {
        match self {
            Self::Drawn => amount,
            Self::FedIn => Energy(-amount.0.abs()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::number::DecimalMark;

    fn parts(text: &str, unit: Unit, start: i64, end: i64) -> Vec<i64> {
        let number = Decimal::parse(text, DecimalMark::Point).expect("a number");
        let amount = unit.energy(number, end - start).expect("in range");
        spread(start, end, amount)
            .map(|(_, part)| part.rounded())
            .collect()
    }

    #[test]
    fn accepted_numbers_have_the_same_energy_at_every_scale() {
        for unit in [Unit::Ws, Unit::Wh, Unit::KWh, Unit::MWh, Unit::KW] {
            for scale in 0..=18 {
                for mantissa in [0, 7, -9_999_999] {
                    let number = Simple::Some { mantissa, scale };
                    let exact = unit.energy(number.decimal().expect("a number"), EPOCH_SECONDS);
                    assert_eq!(
                        unit.accepted_energy(number),
                        exact,
                        "{mantissa}e-{scale} {unit:?}"
                    );
                }
            }
        }
    }

    #[test]
    fn a_half_is_rounded_upwards_at_every_size() {
        for whole in (0..13).flat_map(|power| [10_i64.pow(power) - 1, -(10_i64.pow(power))]) {
            let half = Energy::watt_hours(whole).0 + WATT_HOUR / 2;
            let rounded = [half - 1, half, half + 1].map(|amount| Energy(amount).nearest());
            assert_eq!(rounded, [whole, whole + 1, whole + 1]);
        }
    }

    #[test]
    fn the_quarters_of_an_hour_add_up_to_it() {
        assert_eq!(parts("0.150", Unit::KWh, 0, 3_600), [38, 37, 38, 37]);
        assert_eq!(parts("-812.5", Unit::W, 0, 3_600), [-203, -203, -203, -204]);
        assert_eq!(parts("120", Unit::W, 0, 1_800), [30, 30]);
        assert_eq!(parts("0.0004", Unit::KWh, 0, 900), [0]);
    }

    #[test]
    fn what_is_not_aligned_goes_by_time() {
        // An hour from ten past: fifty minutes' worth up to the next hour.
        assert_eq!(parts("0.600", Unit::KWh, 600, 4_200), [50, 150, 150, 150, 100]);
    }
}

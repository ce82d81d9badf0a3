//! Reads and formats the energies, prices and amounts of money in scenarios and their expectations.

use std::ops::RangeInclusive;

use formatting::short_decimal;
use server::base::quantity;

use crate::faults::scaled;

/// Reads a number with a unit and perhaps a minus sign, and multiplies it by ten to the power of `digits`.
pub(crate) fn read_signed(text: &str, unit: &str, digits: usize) -> Option<i64> {
    let magnitude = |text| i64::try_from(scaled(text, unit, digits)?).ok();
    match text.strip_prefix('-') {
        Some(rest) => Some(-magnitude(rest)?),
        None => magnitude(text),
    }
}

/// Reads an energy as watt-hours.
pub(crate) fn read_energy(text: &str) -> Result<i64, String> {
    quantity::energy(text).map_err(|_| {
        format!("invalid energy `{text}`; expected whole watt-hours, such as `600 Wh` or `4.8 kWh`")
    })
}

/// Reads money. Returns its millionths, and the decimals to which a bill is rounded before it is compared.
pub(crate) fn read_money(text: &str) -> Option<(i64, u32)> {
    let millionths = read_signed(text, "", 6)?;
    let decimals = text
        .split_once('.')
        .map_or(0, |(_, decimals)| decimals.trim_end().len());
    Some((millionths, u32::try_from(decimals.max(2)).ok()?))
}

/// Splits `at least` or `at most` off an amount. Returns the rest, and a function from its value to the
/// allowed values.
pub(crate) fn read_relation(text: &str) -> (&str, fn(i64) -> RangeInclusive<i64>) {
    match (text.strip_prefix("at least "), text.strip_prefix("at most ")) {
        (Some(amount), _) => (amount, |min| min..=i64::MAX),
        (_, Some(amount)) => (amount, |max| i64::MIN..=max),
        _ => (text, |value| value..=value),
    }
}

/// Rounds millionths to at most six decimals, and a half away from zero.
pub(crate) fn rounded(millionths: i64, places: u32) -> i64 {
    let unit = 10_i64.pow(6 - places);
    millionths.signum() * ((millionths.abs() + unit / 2) / unit * unit)
}

/// Formats millionths of the currency.
pub(crate) fn money(millionths: i64) -> String {
    short_decimal(millionths, 6, 2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn money_is_shown_exactly_and_read_with_its_precision() {
        for (millionths, text, places) in [
            (0, "0.00", 2),
            (-500_000, "-0.50", 2),
            (10_000_125, "10.000125", 6),
        ] {
            assert_eq!(money(millionths), text);
            assert_eq!(read_money(text), Some((millionths, places)));
        }
        assert_eq!(
            [4_999, 5_000, -5_000].map(|amount| rounded(amount, 2)),
            [0, 10_000, -10_000]
        );
    }
}

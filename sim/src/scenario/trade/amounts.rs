//! Reads and formats the energies, prices and amounts of money in scenarios and their expectations.

use std::ops::RangeInclusive;

use formatting::quantity::{self, Figure, Quantity};
use formatting::{currency, short_decimal};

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
pub(super) fn read_energy(text: &str) -> Result<i64, String> {
    quantity::energy(text).map_err(|_| {
        format!("invalid energy `{text}`; expected whole watt-hours, such as `600 Wh` or `4.8 kWh`")
    })
}

/// What an expectation allows a bill to be.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct AllowedBill {
    pub(crate) millionths: RangeInclusive<i64>,
    /// The decimals to which the bill is rounded before it is compared.
    pub(crate) places: u32,
}

/// Reads the `AMOUNT` of an expectation. It may end with the scenario's currency, if that has one.
pub(crate) fn read_allowed_bill(text: &str, currency: Option<&str>) -> Result<AllowedBill, String> {
    let (amount, allowed) = read_relation(text);
    let Some((millionths, places)) = read_money(amount, currency) else {
        let example = match currency {
            Some(currency) => format!("such as `0.96` or `-1.50 {currency}`"),
            None => "without a currency, such as `0.96` or `-1.50`".to_owned(),
        };
        return Err(format!("invalid amount `{amount}`; expected one {example}"));
    };

    Ok(AllowedBill {
        millionths: allowed(millionths),
        places: places.clamp(2, 6) as u32,
    })
}

/// Reads an amount as millionths, and returns the decimals to which it was written too.
fn read_money(text: &str, own_currency: Option<&str>) -> Option<(i64, usize)> {
    // A community's currency may have a name that no table knows.
    let figure = Figure::read(
        own_currency
            .and_then(|own| text.strip_suffix(own))
            .unwrap_or(text),
    )?;
    if let Some(named) = figure.currency()
        && !currency::is_same(named, own_currency?)
    {
        return None;
    }
    Some((figure.exact(Quantity::Money).ok()?, figure.money_places()))
}

/// Reads the `ENERGY` of an expectation as the allowed watt-hours.
pub(crate) fn read_allowed_energy(text: &str) -> Result<RangeInclusive<i64>, String> {
    let (energy, allowed) = read_relation(text);
    read_energy(energy).map(allowed)
}

/// Splits `at least` or `at most` off an amount. Returns the rest, and a function from its value to the
/// allowed values.
fn read_relation(text: &str) -> (&str, fn(i64) -> RangeInclusive<i64>) {
    if let Some(amount) = text.strip_prefix("at least ") {
        (amount, |min| min..=i64::MAX)
    } else if let Some(amount) = text.strip_prefix("at most ") {
        (amount, |max| i64::MIN..=max)
    } else {
        (text, |value| value..=value)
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
            let millionths = millionths..=millionths;
            assert_eq!(
                read_allowed_bill(text, None),
                Ok(AllowedBill { millionths, places })
            );
        }
        assert_eq!(
            [4_999, 5_000, -5_000].map(|amount| rounded(amount, 2)),
            [0, 10_000, -10_000]
        );
    }
}

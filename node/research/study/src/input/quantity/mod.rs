//! The prices, energies, shares and CO2 intensities of a community file: `24.5 ct`, `2 kWh`, `30 %`.
//!
//! They follow the grammar of [`formatting::quantity`], and are rounded, because programs write computed
//! figures. `spelling` refuses misleading ones separately, so that the terms of certified results stay
//! readable.

pub(super) mod currency;
pub(crate) mod spelling;

use formatting::quantity::{Figure, Quantity};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};

/// Millionths of the currency for a kWh.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Price(pub i64);

/// Whole watt-hours.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct WattHours(pub i64);

/// Millionths of a whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Share(pub u32);

/// Grams of CO2 for a kWh.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Intensity(pub i64);

/// 100 %, in millionths.
pub(crate) const WHOLE: i64 = 1_000_000;

/// A price between members of more than this many times the supplier's probably has the wrong unit.
pub(crate) const SUSPECT_PRICE_RATIO: i64 = 5;

/// Millionths of the currency for a month.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct MonthlyFee(pub(crate) i64);

/// A multiplier in millionths, from 0 to 1 000 times.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Factor(pub(crate) i64);

impl Default for Factor {
    fn default() -> Self {
        Self(WHOLE)
    }
}

impl Factor {
    fn parse(text: &str) -> Option<Self> {
        let figure = Figure::read(text)?;
        // A larger bare number is more likely a percentage without its sign.
        let millionths = if figure.has_no_unit() && figure.number() <= 10.0 {
            (figure.number() * 1e6).round() as i64
        } else {
            figure.rounded(Quantity::Percentage)?
        };
        (0..=1_000 * WHOLE)
            .contains(&millionths)
            .then_some(Self(millionths))
    }

    /// Multiplies an amount, rounding halves away from zero. Saturates.
    pub(crate) fn of(self, amount: i64) -> i64 {
        community::money::scale(amount, self.0)
    }
}

/// Reads a figure that has a unit.
pub(crate) fn read(quantity: Quantity, text: &str) -> Option<i64> {
    let figure = Figure::read(text)?;
    if figure.has_no_unit() {
        return None;
    }
    figure.rounded(quantity)
}

impl MonthlyFee {
    fn parse(text: &str) -> Option<Self> {
        read(Quantity::MonthlyFee, text).map(Self)
    }
}

impl Price {
    fn parse(text: &str) -> Option<Self> {
        read(Quantity::Price, text).map(Self)
    }
}

impl WattHours {
    fn parse(text: &str) -> Option<Self> {
        read(Quantity::Energy, text).filter(|wh| *wh >= 0).map(Self)
    }
}

impl Share {
    fn parse(text: &str) -> Option<Self> {
        let share = match text.split_once('/') {
            Some((part, whole)) => part.trim().parse::<f64>().ok()? / whole.trim().parse::<f64>().ok()?,
            None => Self::as_fraction(&Figure::read(text)?)?,
        };

        // Rounded down, so that thirds don't come to more than all.
        let millionths = (share * 1e6 + 1e-6).floor();
        (0.0..=1e6)
            .contains(&millionths)
            .then_some(Self((millionths as i32).unsigned_abs()))
    }

    fn as_fraction(figure: &Figure) -> Option<f64> {
        if figure.has_no_unit() {
            return Some(figure.number());
        }
        figure.rounded(Quantity::Percentage)?;
        Some(figure.number() / 100.0)
    }
}

impl Intensity {
    fn parse(text: &str) -> Option<Self> {
        read(Quantity::Intensity, text).map(Self)
    }
}

/// A TOML value; a bare number is accepted here so that the error can suggest a unit.
#[derive(Deserialize)]
#[serde(
    untagged,
    expecting = "expected a string such as \"24.5 ct\", \"2 kWh\" or \"30 %\""
)]
pub(crate) enum TextOrNumber {
    Text(String),
    Number(f64),
}

fn missing_unit(number: f64, unit: &str) -> String {
    if unit == "ct" && number != 0.0 && number.abs() < 1.0 {
        let cents = (number * 1e6).round() / 1e4;
        return format!("{number} has no unit: for {number} of the currency per kWh, write \"{cents} ct\"");
    }
    let other = match unit {
        "ct" => " for hundredths of the currency, or its ISO 4217 code for whole units",
        "EUR" => ", with the ISO 4217 code of your `currency`",
        _ => "",
    };
    format!("{number} has no unit: write \"{number} {unit}\"{other}")
}

macro_rules! impl_deserialize {
    ($type:ty, $unit:literal, $example:literal) => {
        impl<'de> Deserialize<'de> for $type {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let text = match TextOrNumber::deserialize(deserializer)? {
                    TextOrNumber::Text(text) => text,
                    TextOrNumber::Number(number) if Self::parse(&number.to_string()).is_none() => {
                        return Err(D::Error::custom(missing_unit(number, $unit)));
                    }
                    TextOrNumber::Number(number) => number.to_string(),
                };
                Self::parse(&text).ok_or_else(|| {
                    D::Error::custom(format!(
                        "{text:?} is invalid; expected a value such as {}",
                        $example
                    ))
                })
            }
        }
    };
}

impl_deserialize!(
    Price,
    "ct",
    "\"24.5 ct\" or \"245 EUR/MWh\", with the ISO 4217 code of your `currency`"
);
impl_deserialize!(WattHours, "kWh", "\"500 Wh\" or \"2 kWh\"");
impl_deserialize!(Share, "%", "\"30 %\", \"1/3\" or 0.3");
impl_deserialize!(
    MonthlyFee,
    "EUR",
    "\"300 ct\" or \"3 EUR\", with the ISO 4217 code of your `currency`"
);
impl_deserialize!(Factor, "%", "\"150 %\" or 1.5, up to \"100000 %\"");
impl_deserialize!(Intensity, "g/kWh", "\"220 g/kWh\"");

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantities_are_read_as_people_write_them() {
        for (text, millionths) in [
            ("24.5 ct", 245_000),
            ("24,5 ct/kWh", 245_000),
            ("0.245 €", 245_000),
            ("245 EUR/MWh", 245_000),
            ("-3ct", -30_000),
            ("25\u{a0}ct", 250_000),
            ("33.333333333333336 ct", 333_333),
        ] {
            assert_eq!(Price::parse(text), Some(Price(millionths)), "{text}");
        }
        assert_eq!(WattHours::parse("1,5 kWh"), Some(WattHours(1_500)));
        assert_eq!(
            [Share::parse("30 %"), Share::parse("0.3")],
            [Some(Share(300_000)); 2]
        );
        assert_eq!(Share::parse("1/3"), Some(Share(333_333)));
        assert_eq!(Intensity::parse("220 g/kWh"), Some(Intensity(220)));
        for text in ["24.5", "ct", "1.2.3 ct", "3 apples"] {
            assert_eq!(Price::parse(text), None, "{text}");
        }
        assert_eq!(
            [Share::parse("130 %"), Share::parse("-1 %"), Share::parse("1/0")],
            [None; 3]
        );
    }
}

//! Parses prices, energy amounts, shares and CO2 intensities with units: `24.5 ct`, `2 kWh`, `30 %`.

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
        let millionths = match split_unit(text)? {
            (number, unit) if unit == "%" => number * 1e4,
            // A larger number is more likely a percentage without its sign.
            (number, unit) if unit.is_empty() && number <= 10.0 => number * 1e6,
            _ => return None,
        };
        whole(millionths)
            .filter(|factor| (0..=1_000 * WHOLE).contains(factor))
            .map(Self)
    }

    /// Multiplies an amount, rounding halves away from zero. Saturates.
    pub(crate) fn of(self, amount: i64) -> i64 {
        billing::money::scale(amount, self.0)
    }
}

impl MonthlyFee {
    fn parse(text: &str) -> Option<Self> {
        let (number, unit) = split_unit(text)?;
        let money = unit.strip_suffix("/month").unwrap_or(&unit);
        whole(number * millionths_in_any(money)?).map(Self)
    }
}

/// Millionths of the currency in a unit of money, which is given in lower case.
pub(crate) fn millionths_in(money: &str) -> Option<f64> {
    match money {
        "ct" | "c" | "cent" | "cents" | "p" | "rp" => Some(10_000.0),
        "€" | "eur" | "euro" | "chf" | "£" | "gbp" | "$" | "usd" => Some(1_000_000.0),
        _ => None,
    }
}

/// Like [`millionths_in`], and accepts any ISO 4217 code. `currency::check` compares it with the community's.
fn millionths_in_any(money: &str) -> Option<f64> {
    millionths_in(money).or_else(|| billing::currency::code(money).map(|_| 1_000_000.0))
}

/// `24,5 ct/kWh` is 24.5 and `ct/kwh`.
fn split_unit(text: &str) -> Option<(f64, String)> {
    let text = text.trim();
    let end = text
        .find(|c: char| !matches!(c, '0'..='9' | '.' | ',' | '-' | '+'))
        .unwrap_or(text.len());
    let (number, unit) = text.split_at(end);
    if number.matches(['.', ',']).count() > 1 {
        return None;
    }
    let number = number.replace(',', ".").parse().ok()?;
    Some((number, unit.to_lowercase().replace(' ', "")))
}

/// The money in the unit of a price: `eur` in `245 EUR/MWh`.
pub(crate) fn money_unit(price: &str) -> Option<String> {
    let (_, unit) = split_unit(price)?;
    unit.split('/').next().map(str::to_owned)
}

impl Price {
    fn parse(text: &str) -> Option<Self> {
        let (number, unit) = split_unit(text)?;
        let (money, energy) = unit.split_once('/').unwrap_or((&unit, "kwh"));
        let millionths = millionths_in_any(money)?;
        let per_kwh = match energy {
            "kwh" => 1.0,
            "mwh" => 0.001,
            _ => return None,
        };
        whole(number * millionths * per_kwh).map(Self)
    }
}

impl WattHours {
    fn parse(text: &str) -> Option<Self> {
        let (number, unit) = split_unit(text)?;
        let watt_hours = match unit.as_str() {
            "wh" => 1.0,
            "kwh" => 1_000.0,
            "mwh" => 1_000_000.0,
            _ => return None,
        };
        whole(number * watt_hours).filter(|amount| *amount >= 0).map(Self)
    }
}

impl Share {
    fn parse(text: &str) -> Option<Self> {
        let share = match text.split_once('/') {
            Some((part, whole)) => part.trim().parse::<f64>().ok()? / whole.trim().parse::<f64>().ok()?,
            None => match split_unit(text)? {
                (number, unit) if unit == "%" => number / 100.0,
                (number, unit) if unit.is_empty() => number,
                _ => return None,
            },
        };
        // Rounded down, so that thirds don't come to more than all.
        let millionths = whole((share * 1_000_000.0 + 1e-6).floor())?;
        let millionths = u32::try_from(millionths).ok()?;
        (millionths <= 1_000_000).then_some(Self(millionths))
    }
}

impl Intensity {
    fn parse(text: &str) -> Option<Self> {
        match split_unit(text)? {
            (number, unit) if matches!(unit.as_str(), "g" | "g/kwh" | "kg/mwh") => whole(number).map(Self),
            _ => None,
        }
    }
}

fn whole(number: f64) -> Option<i64> {
    (number.abs() < 1e15).then(|| number.round() as i64)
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

//! The grammar of quantities and money, such as `1.5kWh`, `24,5 ct` and `200 EUR/MWh`, for commands,
//! communities, scenarios and letterheads.
//!
//! A figure is a decimal number with a point or a comma, and a unit. A currency may also come first. Any
//! Unicode space counts as a space, and case doesn't matter, except that the `m` of `mWh` isn't mega.

use crate::currency;

/// 100 %, in millionths.
const WHOLE_SHARE: u32 = 1_000_000;
/// A unit of a currency, in millionths.
const WHOLE_UNIT: u64 = 1_000_000;

/// A kind of figure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Quantity {
    /// Read as watt-hours.
    Energy,
    /// Read as kilowatt-hours.
    AnnualEnergy,
    /// Read as watts.
    Power,
    /// Read as millionths of the currency per kWh.
    Price,
    /// Read as millionths of the currency.
    Money,
    /// Like money, and may end with `/month`.
    MonthlyFee,
    /// Read as millionths of a whole.
    Percentage,
    /// Read as grams of CO2 per kWh.
    Intensity,
}

/// Why a text isn't the expected figure.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum QuantityError {
    /// It isn't a number with one of the quantity's units.
    #[error("expected {}", .0.form())]
    Malformed(Quantity),
    /// It has more decimals than can be stored.
    #[error("expected a whole number of {}", .0.base_unit())]
    Fractional(Quantity),
    /// It must not be negative.
    #[error("expected an energy without a minus sign")]
    NegativeEnergy,
    /// Its mark may separate thousands or decimals.
    #[error("it could be thousands or a fraction: write {:?} or {:?}", .0.thousands, .0.fraction)]
    Ambiguous(Readings),
    /// Its unit begins with the prefix for a thousandth.
    #[error("a small m means a thousandth; expected an energy in MWh, or a power in MW")]
    Milli,
    /// No market or supplier states prices so, so one of the two units is a slip.
    #[error("expected a price in cents per kWh, or in whole units of a currency per MWh")]
    CentsPerMwh,
}

/// What a number such as `1,500` may mean, each in a spelling that can't be mistaken.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Readings {
    /// If its mark separates thousands.
    pub thousands: String,
    /// If its mark separates decimals.
    pub fraction: String,
}

/// A number and its unit, as they were written.
#[derive(Clone, Debug)]
pub struct Figure {
    is_negative: bool,
    /// The digits before the mark, and those after it.
    whole: String,
    decimals: String,
    has_comma: bool,
    /// Without spaces.
    written_unit: String,
    /// The unit in lower case, before and after its `/`.
    unit: String,
    per: Option<String>,
}

/// The powers of ten by which a number is multiplied, and then divided, to get the base unit.
struct Scale {
    up: usize,
    down: usize,
}

impl Quantity {
    /// How users write it.
    pub fn form(self) -> &'static str {
        match self {
            Self::Energy => "an energy in Wh, kWh or MWh, such as 1.5kWh",
            Self::AnnualEnergy => "a year's energy in kWh or MWh, such as 3500kWh",
            Self::Power => "a power such as 10kW",
            Self::Price => "a price in cents per kWh, such as 20ct, or with a currency, such as 200EUR/MWh",
            Self::Money | Self::MonthlyFee => "an amount of money, such as 10.50 EUR",
            Self::Percentage => "a percentage such as 60%",
            Self::Intensity => "emissions such as 220 g/kWh",
        }
    }

    /// The unit of the result of [`Quantity::parse`].
    pub fn base_unit(self) -> &'static str {
        match self {
            Self::Energy => "watt-hours",
            Self::AnnualEnergy => "kilowatt-hours",
            Self::Power => "watts",
            Self::Price => "millionths of the currency per kWh",
            Self::Money | Self::MonthlyFee => "millionths of the currency",
            Self::Percentage => "millionths",
            Self::Intensity => "grams per kWh",
        }
    }

    /// Reads a figure exactly. Any currency stands for the parties' own, because the ledger names none.
    pub fn parse(self, text: &str) -> Result<i64, QuantityError> {
        Figure::read(text)
            .ok_or(QuantityError::Malformed(self))?
            .exact(self)
    }
}

impl Figure {
    /// Splits a text into its number and its unit, which may be empty or unknown.
    pub fn read(text: &str) -> Option<Figure> {
        let text = text.trim().replace('\u{2212}', "-");
        let is_numeric = |c: char| matches!(c, '0'..='9' | '.' | ',' | '-' | '+');
        let (before, rest) = text.split_at(text.find(is_numeric)?);
        let (number, after) = rest.split_at(rest.find(|c| !is_numeric(c)).unwrap_or(rest.len()));

        let unsigned = number.strip_prefix(['-', '+']).unwrap_or(number);
        let (whole, decimals) = unsigned.split_once(['.', ',']).unwrap_or((unsigned, ""));
        let digits = [whole, decimals].concat();
        if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }

        let written_unit = [before, after].concat().replace(char::is_whitespace, "");
        let lower = written_unit.to_lowercase();
        let (unit, per) = match lower.split_once('/') {
            Some((unit, per)) => (unit, Some(per.to_owned())),
            None => (lower.as_str(), None),
        };
        let before = before.trim_end().to_lowercase();
        if !before.is_empty() && (before != unit || currency::named(unit).is_none()) {
            return None;
        }

        Some(Figure {
            is_negative: number.starts_with('-'),
            whole: whole.to_owned(),
            decimals: decimals.to_owned(),
            has_comma: number.contains(','),
            unit: unit.to_owned(),
            per,
            written_unit,
        })
    }

    /// Whether it is a bare number.
    pub fn has_no_unit(&self) -> bool {
        self.written_unit.is_empty()
    }

    /// Whether its unit is that of some quantity.
    pub fn has_known_unit(&self) -> bool {
        use Quantity::{Energy, Intensity, MonthlyFee, Percentage, Power, Price};

        let quantities = [Energy, Power, Price, MonthlyFee, Percentage, Intensity];
        !self.has_no_unit() && quantities.iter().any(|quantity| self.scale(*quantity).is_some())
    }

    /// The currency that its unit names. `ct` names none, because it is a hundredth of any.
    pub fn currency(&self) -> Option<&'static str> {
        currency::named(&self.unit)
    }

    /// The decimals of the currency to which an amount of money was written: 2 for `1.50 EUR` and `150 ct`.
    pub fn money_places(&self) -> usize {
        self.decimals.len() + if currency::is_cent(&self.unit) { 2 } else { 0 }
    }

    /// Its value in the quantity's base unit. Nothing is rounded.
    pub fn exact(&self, quantity: Quantity) -> Result<i64, QuantityError> {
        let malformed = || QuantityError::Malformed(quantity);
        let Scale { up, down } = self.scale(quantity).ok_or_else(malformed)?;
        self.check(quantity == Quantity::Price)?;

        let places = up - down;
        let decimals = self.decimals.trim_end_matches('0');
        if decimals.len() > places {
            return Err(QuantityError::Fractional(quantity));
        }

        let sign = if self.is_negative { "-" } else { "" };
        let digits = format!("{sign}0{}{decimals:0<places$}", self.whole);
        digits.parse().map_err(|_| malformed())
    }

    /// Its value in the quantity's base unit, for files in which programs write computed figures. It is
    /// exact wherever [`Self::exact`] has a value, and leaves it to the caller to [check](Self::check) it.
    pub fn rounded(&self, quantity: Quantity) -> Option<i64> {
        let Scale { up, down } = self.scale(quantity)?;
        let power_of_ten = |exponent: usize| 10_u32.pow(exponent as u32) as f64;

        // Certified studies are verified with their terms, so a half must keep rounding as it does here.
        let value = self.number() * power_of_ten(up) * power_of_ten(down).recip();
        (value.abs() < 1e15).then(|| value.round() as i64)
    }

    /// The number without its unit.
    pub fn number(&self) -> f64 {
        let sign = if self.is_negative { "-" } else { "" };
        let text = format!("{sign}0{}.{}0", self.whole, self.decimals);
        text.parse().unwrap_or(f64::NAN)
    }

    /// Refuses a spelling that its author has probably meant otherwise. Money without a `/` is per kWh if
    /// it `is_price`.
    pub fn check(&self, is_price: bool) -> Result<(), QuantityError> {
        if self.written_unit.contains("mW") {
            return Err(QuantityError::Milli);
        }
        if currency::is_cent(&self.unit) && self.per.as_deref() == Some("mwh") {
            return Err(QuantityError::CentsPerMwh);
        }

        // A point is the usual mark of decimals, but watts and watt-hours have none.
        let is_base_unit = matches!(self.unit.as_str(), "w" | "wh");
        match self.readings(is_price) {
            Some(readings) if self.has_comma || is_base_unit => Err(QuantityError::Ambiguous(readings)),
            _ => Ok(()),
        }
    }

    /// Both readings of its mark, if both are plausible.
    pub fn readings(&self, is_price: bool) -> Option<Readings> {
        let Self { whole, decimals, .. } = self;
        if decimals.len() != 3 || !(1..1_000).contains(&whole.parse::<u16>().ok()?) {
            return None;
        }

        // `1.125 kWh` is how TOML and programs write a fraction, but they add no zeros to it.
        let may_group = self.has_comma || decimals.ends_with('0') && currency::decimals(&self.unit) < 3;
        let is_per_kwh = self.per.as_deref().map_or(is_price, |per| per == "kwh");
        let is_plausible = match self.unit.as_str() {
            "wh" | "w" => true,
            "" | "kwh" | "mwh" | "kw" | "mw" | "g" | "kg" => may_group,
            // No kilowatt-hour costs a thousand of these.
            unit if currency::is_cent(unit) || currency::is_major(unit) => may_group && !is_per_kwh,
            unit => may_group && currency::code(unit).is_some(),
        };
        if !is_plausible {
            return None;
        }

        let sign = if self.is_negative { "-" } else { "" };
        let spelled = |number: String| {
            format!("{sign}{number} {}", self.written_unit)
                .trim_end()
                .to_owned()
        };
        let fraction = decimals
            .strip_suffix('0')
            .map_or(format!("{decimals}0"), str::to_owned);
        Some(Readings {
            thousands: spelled(format!("{whole}{decimals}")),
            fraction: spelled(format!("{whole}.{fraction}")),
        })
    }

    fn scale(&self, quantity: Quantity) -> Option<Scale> {
        use Quantity::{AnnualEnergy, Energy, Intensity, Money, MonthlyFee, Percentage, Power, Price};

        let per = self.per.as_deref();
        let up = match (quantity, self.unit.as_str(), per) {
            (Energy, "wh", None) | (AnnualEnergy, "kwh", None) | (Power, "w", None) => 0,
            (Energy, "kwh", None) | (AnnualEnergy, "mwh", None) | (Power, "kw", None) => 3,
            (Energy, "mwh", None) | (Power, "mw", None) => 6,
            (Percentage, "%", None) => 4,
            (Intensity, "g", None | Some("kwh")) | (Intensity, "kg", Some("mwh")) => 0,
            (Money | MonthlyFee, "", None) => 6,
            (Price, money, None | Some("kwh" | "mwh"))
            | (Money, money, None)
            | (MonthlyFee, money, None | Some("month")) => currency::millionths_exponent(money)?,
            _ => return None,
        };
        let down = if quantity == Price && per == Some("mwh") {
            3
        } else {
            0
        };
        Some(Scale { up, down })
    }
}

/// Reads an energy that can't be negative, as watt-hours.
pub fn energy(text: &str) -> Result<i64, QuantityError> {
    match Quantity::Energy.parse(text)? {
        ..0 => Err(QuantityError::NegativeEnergy),
        energy => Ok(energy),
    }
}

/// Reads the price of a contract, as millionths of the currency per kWh.
pub fn price(text: &str) -> Result<i64, QuantityError> {
    let malformed = || QuantityError::Malformed(Quantity::Price);
    let figure = Figure::read(text).ok_or_else(malformed)?;
    let price = figure.exact(Quantity::Price)?;

    // Without knowing the currency's worth, `120EUR` may as well be the price of a megawatt-hour.
    let names_no_energy = figure.per.is_none() && !currency::is_cent(&figure.unit);
    if names_no_energy && price.unsigned_abs() >= WHOLE_UNIT {
        return Err(malformed());
    }
    Ok(price)
}

/// A text isn't a share.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected a percentage above 0 and up to 100, with at most four decimals, such as 60%")]
pub struct ShareError;

/// Reads a PPA's share, such as `60%`, as millionths.
pub fn share(text: &str) -> Result<u32, ShareError> {
    let millionths = Quantity::Percentage.parse(text).map_err(|_| ShareError)?;
    match u32::try_from(millionths) {
        Ok(share @ 1..=WHOLE_SHARE) => Ok(share),
        _ => Err(ShareError),
    }
}

#[cfg(test)]
mod tests {
    use super::Quantity::{Energy, Money, MonthlyFee, Percentage, Power, Price};
    use super::*;

    #[test]
    fn figures_are_read_as_people_type_them() {
        for (quantity, text, value) in [
            (Energy, "1,5 kWh", 1_500),
            (Energy, " .5KWH ", 500),
            (Energy, "2 mwh", 2_000_000),
            (Energy, "0,125 kWh", 125),
            (Energy, "1.125 kWh", 1_125),
            (Power, "4,6\u{202f}kW", 4_600),
            (Price, "25\u{a0}ct", 250_000),
            (Price, "\u{2212}3 Cent / kWh", -30_000),
            (Price, "12,125 ct", 121_250),
            (Price, "£0.245/kWh", 245_000),
            (Price, "245 €/MWh", 245_000),
            (Money, "5,00 €", 5_000_000),
            (Money, "CHF 5", 5_000_000),
            (MonthlyFee, "300 ct/month", 3_000_000),
            (Percentage, "33,333 %", 333_330),
        ] {
            assert_eq!(quantity.parse(text), Ok(value), "{text}");
            let rounded = Figure::read(text).and_then(|figure| figure.rounded(quantity));
            assert_eq!(rounded, Some(value), "{text}");
        }
    }

    #[test]
    fn what_may_mean_something_else_is_refused() {
        let ambiguous = |thousands: &str, fraction: &str| {
            QuantityError::Ambiguous(Readings {
                thousands: thousands.to_owned(),
                fraction: fraction.to_owned(),
            })
        };
        for (quantity, text, error) in [
            (Energy, "2 mWh", QuantityError::Milli),
            (Power, "2mW", QuantityError::Milli),
            (Price, "120 EUR/mWh", QuantityError::Milli),
            (Price, "120 ct/MWh", QuantityError::CentsPerMwh),
            (Energy, "1,500kWh", ambiguous("1500 kWh", "1.50 kWh")),
            (Energy, "2.000 Wh", ambiguous("2000 Wh", "2.00 Wh")),
            (Money, "1,125 €", ambiguous("1125 €", "1.1250 €")),
            (Energy, "0.0004 kWh", QuantityError::Fractional(Energy)),
        ] {
            assert_eq!(quantity.parse(text), Err(error), "{text}");
        }
        for text in [
            "",
            "kWh",
            "kWh 5",
            "1 500 kWh",
            "1.500,5 kWh",
            "1e3 kWh",
            "1-2 kWh",
            "5 kW",
            "5",
        ] {
            assert_eq!(
                Energy.parse(text),
                Err(QuantityError::Malformed(Energy)),
                "{text}"
            );
        }
    }

    #[test]
    fn a_contracts_price_in_whole_units_names_its_energy() {
        assert_eq!(["0,20 €", "0.2EUR/kWh"].map(price), [Ok(200_000), Ok(200_000)]);
        assert_eq!(price("120EUR"), Err(QuantityError::Malformed(Price)));
    }
}

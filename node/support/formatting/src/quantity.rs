//! Reads figures with a unit, such as `1.5kWh` and `200EUR/MWh`, for all commands and for scenarios. Nothing
//! is rounded.

use billing::currency;
use ledger::base::units::round_decimal;
use ledger::model::contract::WHOLE_SHARE;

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
}

/// Why a text isn't the expected figure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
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
}

impl Quantity {
    /// How users write it.
    pub fn form(self) -> &'static str {
        match self {
            Self::Energy => "an energy in Wh, kWh or MWh, such as 1.5kWh",
            Self::AnnualEnergy => "a year's energy in kWh or MWh, such as 3500kWh",
            Self::Power => "a power such as 10kW",
            Self::Price => "a price in cents per kWh, such as 20ct, or with a currency, such as 200EUR/MWh",
        }
    }

    /// The unit of the result of [`Quantity::parse`].
    pub fn base_unit(self) -> &'static str {
        match self {
            Self::Energy => "watt-hours",
            Self::AnnualEnergy => "kilowatt-hours",
            Self::Power => "watts",
            Self::Price => "millionths of the currency per kWh",
        }
    }

    /// Reads a decimal number, which may have a sign, and its unit.
    pub fn parse(self, text: &str) -> Result<i64, QuantityError> {
        let malformed = QuantityError::Malformed(self);
        let (number, unit) = text.split_at(text.find(char::is_alphabetic).ok_or(malformed)?);
        let exponent = self.exponent(unit.trim()).ok_or(malformed)?;
        let number = self.with_point(number.trim(), unit.trim());
        let value = round_decimal(&format!("{number}e{exponent}")).map_err(|_| malformed)?;

        let decimals = number.split_once('.').map_or("", |(_, decimals)| decimals);
        if decimals.trim_end_matches('0').len() > exponent {
            return Err(QuantityError::Fractional(self));
        }
        Ok(value)
    }

    /// Replaces a price's decimal comma. One that may separate thousands, as in `1,200EUR/MWh`, stays and is
    /// refused.
    fn with_point(self, number: &str, unit: &str) -> String {
        let may_group = |(whole, decimals): (&str, &str)| {
            decimals.len() == 3 && whole.contains(|c| matches!(c, '1'..='9')) && !is_cents(unit)
        };
        if self != Self::Price || number.split_once(',').is_some_and(may_group) {
            return number.to_owned();
        }
        number.replace(',', ".")
    }

    /// The power of ten that converts a unit to the base unit. Case matters, because `mWh` isn't `MWh`.
    fn exponent(self, unit: &str) -> Option<usize> {
        match (self, unit) {
            (Self::Energy, "Wh" | "wh") | (Self::AnnualEnergy, "kWh" | "kwh") | (Self::Power, "W") => Some(0),
            (Self::Energy, "kWh" | "kwh") | (Self::AnnualEnergy, "MWh") | (Self::Power, "kW" | "kw") => {
                Some(3)
            }
            (Self::Energy, "MWh") | (Self::Power, "MW") => Some(6),
            (Self::Price, _) if is_cents(unit) => Some(4),
            (Self::Price, _) => {
                // The ledger names no currency, so any code stands for the parties' own.
                let (code, energy) = unit.split_once('/')?;
                currency::code(code)?;
                match energy {
                    "MWh" => Some(3),
                    "kWh" | "kwh" => Some(6),
                    _ => None,
                }
            }
            _ => None,
        }
    }
}

fn is_cents(unit: &str) -> bool {
    unit.eq_ignore_ascii_case("ct") || unit.eq_ignore_ascii_case("ct/kWh")
}

/// Reads an energy that can't be negative, as watt-hours.
pub fn energy(text: &str) -> Result<i64, QuantityError> {
    match Quantity::Energy.parse(text)? {
        ..0 => Err(QuantityError::NegativeEnergy),
        energy => Ok(energy),
    }
}

/// Reads a price as millionths of the currency per kWh.
pub fn price(text: &str) -> Result<i64, QuantityError> {
    Quantity::Price.parse(text)
}

/// A text isn't a share.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected a percentage above 0 and up to 100, with at most four decimals, such as 60%")]
pub struct ShareError;

/// Reads a PPA's share, such as `60%`, as millionths.
pub fn share(text: &str) -> Result<u32, ShareError> {
    let number = text.trim().strip_suffix('%').ok_or(ShareError)?;
    let number = number.trim_end().replace(',', ".");
    let decimals = number.split_once('.').map_or("", |(_, decimals)| decimals);
    if decimals.trim_end_matches('0').len() > 4 {
        return Err(ShareError);
    }

    let millionths = round_decimal(&format!("{number}e4")).map_err(|_| ShareError)?;
    match u32::try_from(millionths) {
        Ok(share @ 1..=WHOLE_SHARE) => Ok(share),
        _ => Err(ShareError),
    }
}

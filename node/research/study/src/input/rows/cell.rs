//! A cell of a CSV or Parquet file, and its meaning as a time, an amount or a price.

use std::fmt;

use jiff::Timestamp;
use meters::EPOCH_SECONDS;

/// Below this, a float holds every whole number exactly.
const EXACT: f64 = (1_u64 << 53) as f64;

#[derive(Clone, Copy, Debug)]
pub(crate) enum Cell<'a> {
    Missing,
    Text(&'a str),
    Whole(i64),
    Real(f64),
    Time(Timestamp),
}

impl Cell<'_> {
    fn real(self) -> Option<f64> {
        match self {
            Self::Text(text) => text.parse().ok(),
            Self::Whole(number) => Some(number as f64),
            Self::Real(number) => Some(number),
            Self::Missing | Self::Time(_) => None,
        }
    }

    /// Data frames often hold whole numbers as floats, such as `500.0`.
    fn whole(self) -> Option<i64> {
        let number = self.real()?;
        (number.fract() == 0.0 && number.abs() < EXACT).then_some(number as i64)
    }

    pub(crate) fn watt_hours(self, min: i64, max: i64) -> Result<i64, String> {
        self.whole()
            .filter(|number| (min..=max).contains(number))
            .ok_or_else(|| format!("{self} is invalid; expected whole watt-hours from {min} to {max}"))
    }

    /// Returns millionths of the currency per kWh.
    pub(crate) fn price(self) -> Result<i64, String> {
        let number = self.real().filter(|number| number.abs() <= 1e6);
        number.map(|number| (number * 1e6).round() as i64).ok_or_else(|| {
            format!("{self} is invalid; expected a price in the currency per kWh, such as 0.18, of at most a million")
        })
    }

    /// Reads a cell of the column `rounding_wh`, and returns milliwatt-hours.
    pub(crate) fn rounding(self) -> Result<Option<i16>, String> {
        match (self, self.real()) {
            (Self::Missing, _) => Ok(None),
            (_, Some(number @ -1.0..=1.0)) => Ok(Some((number * 1e3).round() as i16)),
            _ => Err(format!("`rounding_wh` is {self}; expected -1 to 1")),
        }
    }

    /// Reads a cell of the column `epoch`.
    pub(super) fn epoch(self) -> Result<u64, String> {
        let epoch = self.whole().and_then(|number| u64::try_from(number).ok());
        epoch.ok_or_else(|| format!("{self} is no epoch; expected the Unix time in seconds divided by 900"))
    }

    /// Reads a cell of the column `time`, and returns its epoch.
    pub(super) fn time(self) -> Result<u64, String> {
        let time = match self {
            Self::Text(text) => text.parse().ok(),
            Self::Time(time) => Some(time),
            _ => None,
        };
        time.filter(|time| time.subsec_nanosecond() == 0 && time.as_second() % EPOCH_SECONDS == 0)
            .and_then(|time| u64::try_from(time.as_second() / EPOCH_SECONDS).ok())
            .ok_or_else(|| {
                format!("{self} is invalid; expected the start of a quarter-hour with an offset, such as 2026-06-01T10:15+02:00")
            })
    }
}

impl fmt::Display for Cell<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Missing => f.write_str("an empty cell"),
            Self::Text(text) => write!(f, "{text:?}"),
            Self::Whole(number) => number.fmt(f),
            Self::Real(number) => number.fmt(f),
            Self::Time(time) => time.fmt(f),
        }
    }
}

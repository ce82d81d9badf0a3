//! A file's figures, and its one-line summary.

use std::fmt;

use formatting::{counted, grouped, plural};
use jiff::Timestamp;
use jiff::tz::TimeZone;

use crate::base::energy::{EPOCH_SECONDS, Unit};
use crate::base::error::Problem;
use crate::output::coverage::Coverage;

/// What a file was, read whole.
#[derive(Clone, Debug, Default)]
pub struct Summary {
    /// The kind of file.
    pub layout: String,
    /// Whose clock its stamps were read by.
    pub zone: String,
    /// What its numbers are.
    pub unit: Option<Unit>,
    /// Seconds that one of its values covers.
    pub step: i64,
    /// What was taken of a table that shows several quantities of a house.
    pub pair: &'static str,
    /// Meters with values.
    pub meters: u64,
    /// What a meter is called that the file has no id of: as the file.
    pub called: Option<String>,
    /// Values, one a quarter-hour and label.
    pub values: u64,
    /// How many of them were not measured so.
    pub estimated: u64,
    /// Whether energy was drawn.
    pub drawn: bool,
    /// Whether energy was fed in.
    pub fed_in: bool,
    /// The first epoch.
    pub first: Option<i64>,
    /// The last epoch.
    pub last: Option<i64>,
    /// Which quarter-hours have values.
    pub covered: Coverage,
    /// What rounding to watt-hours added, in watt-hours.
    pub rounding: f64,
    /// Lines of text among the values.
    pub skipped_lines: u64,
    /// Names of the columns, registers, sheets and channels that were not taken.
    pub ignored: Vec<String>,
    /// Times that a counter began anew: what flowed then isn't known.
    pub began_anew: u64,
    /// Rows that can't be read, the first [`Summary::MOST_PROBLEMS`] of them.
    pub problems: Vec<Problem>,
    /// How many rows can't be read.
    pub bad_rows: u64,
}

impl Summary {
    /// More rows than this are counted, not named.
    pub const MOST_PROBLEMS: usize = 20;
}

/// `quarter-hours of Europe/Vienna, kWh drawn, 1 meter, 1 Oct to 31 Oct 2026, 2,980 values`
impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.values == 0 {
            return f.write_str("no values of electric energy");
        }
        match self.step {
            900 => f.write_str("quarter-hours")?,
            1_800 => f.write_str("half-hours")?,
            3_600 => f.write_str("hours")?,
            86_400 => f.write_str("days")?,
            step if step % 86_400 == 0 => write!(f, "steps of {} days", step / 86_400)?,
            step if step % 60 == 0 => write!(f, "steps of {} minutes", step / 60)?,
            step => write!(f, "steps of {step} s")?,
        }
        if !self.zone.is_empty() {
            write!(f, " of {}", self.zone)?;
        }
        if let Some(unit) = self.unit {
            let flow = match (self.drawn, self.fed_in) {
                (true, true) => " drawn and fed in",
                (false, true) => " fed in",
                _ => " drawn",
            };
            write!(f, ", {unit}{flow}")?;
        }
        if !self.pair.is_empty() {
            write!(f, " ({})", self.pair)?;
        }
        write!(f, ", {}", counted(self.meters, "meter"))?;
        if let Some(name) = &self.called {
            write!(f, " ({name}, after the file)")?;
        }
        if let (Some(first), Some(last)) = (self.first, self.last) {
            let zone = crate::base::zone::named(&self.zone).unwrap_or(TimeZone::UTC);
            let day =
                |epoch: i64| Timestamp::from_second(epoch * EPOCH_SECONDS).map(|at| zone.to_datetime(at));
            if let (Ok(first), Ok(last)) = (day(first), day(last)) {
                let from = if first.year() == last.year() {
                    "%-d %b"
                } else {
                    "%-d %b %Y"
                };
                let from = first.strftime(from);
                let to = last.strftime("%-d %b %Y");
                if first.date() == last.date() {
                    write!(f, ", {to}")?;
                } else {
                    write!(f, ", {from} to {to}")?;
                }
            }
        }
        write!(
            f,
            ", {} value{}",
            grouped(self.values.into(), ','),
            plural(self.values)
        )?;
        if self.estimated > 0 {
            write!(f, " ({} estimated)", grouped(self.estimated.into(), ','))?;
        }
        Ok(())
    }
}

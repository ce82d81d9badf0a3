//! The cells of a CSV file or workbook, for tables that have no meter values.

use std::io::Read;

use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::detect::{File, open};
use crate::base::error::Error;
use crate::base::number::{Decimal, DecimalMark, is_number};
use crate::base::timestamp::{Moment, ParsedTime};
use crate::base::zone::Stated;
use crate::input::csv::{Row, Rows};
use crate::options::Options;

/// Reads rows with the separators, encodings and limits of meter files.
pub struct Records<'a> {
    rows: Rows<'a>,
    row: Row,
}

impl<'a> Records<'a> {
    /// Detects the format.
    pub fn open(input: &'a mut dyn Read) -> Result<Self, Error> {
        match open(input, &Options::default())? {
            File::Table(rows) => Ok(Self {
                rows,
                row: Row::default(),
            }),
            _ => Err(Error::Unreadable("expected a CSV file or a workbook".to_owned())),
        }
    }

    /// Whether commas separate the cells.
    pub fn has_commas(&self) -> bool {
        self.rows.has_commas()
    }

    /// The line and the cells of the next row that is not empty.
    pub fn next_row(&mut self) -> Result<Option<(u64, &[String])>, Error> {
        while self.rows.read(&mut self.row)? {
            if !self.row.is_empty() {
                return Ok(Some((self.row.line, &self.row.cells)));
            }
        }
        Ok(None)
    }

    /// The decimal mark that a cell proves: `0,21` does, `1,500` doesn't.
    pub fn decimal_mark(cell: &str) -> Option<DecimalMark> {
        DecimalMark::proved_by(cell).filter(|_| is_number(cell))
    }

    /// The number in a cell, which may have thousands separators.
    pub fn number(cell: &str, mark: DecimalMark) -> Option<f64> {
        Decimal::parse(cell, mark).map(Decimal::lossy)
    }

    /// The zone that a row of the `title` states for the times, or else `usual`. `None` also for an offset,
    /// which may change in summer.
    pub fn zone(title: &[String], usual: Option<&str>) -> Option<TimeZone> {
        let is_about_times = |row: &&String| {
            let row = row.to_lowercase();
            ["times", "zone", "zeiten", "zeitangaben"]
                .iter()
                .any(|word| row.contains(word))
        };
        match title
            .iter()
            .filter(is_about_times)
            .find_map(|row| Stated::of(row))
        {
            Some(Stated::Zone(name)) => TimeZone::get(name).ok(),
            Some(Stated::Offset(_)) => None,
            None => TimeZone::get(usual?).ok(),
        }
    }

    /// The time in a cell, which is in `zone` unless it has an offset. `None` also if the date or the hour is
    /// ambiguous.
    pub fn time(cell: &str, zone: Option<&TimeZone>) -> Option<Timestamp> {
        match ParsedTime::parse(cell, None)
            .filter(|time| !time.either_way && !time.is_span)?
            .moment(None)?
        {
            Moment::Exact(seconds) => Timestamp::from_second(seconds).ok(),
            Moment::Local(local) => zone?.to_ambiguous_timestamp(local).unambiguous().ok(),
        }
    }
}

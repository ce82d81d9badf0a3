//! Limits on the size of a file, far above real use. `docs/reference/meter-files.md` lists them.

use crate::base::error::Error;

const MIB: u64 = 1 << 20;
const DAY: i64 = 86_400;

/// The largest permitted amount of something.
#[derive(Clone, Copy)]
pub(crate) struct Limit {
    pub(crate) max: u64,
    what: &'static str,
}

const fn limit(max: u64, what: &'static str) -> Limit {
    Limit { max, what }
}

pub(crate) const COLUMNS: Limit = limit(16_384, "columns");
pub(crate) const ROWS: Limit = limit(100_000_000, "rows");
pub(crate) const TEXT_ROWS: Limit = limit(10_000, "consecutive rows without a number or a date");
pub(crate) const EMPTY_ROWS: Limit = limit(2_000_000, "consecutive empty rows");
pub(crate) const EMPTY_CELLS: Limit = limit(100_000_000, "cells in empty rows");
pub(crate) const STRAY_ROWS: Limit = limit(200_000, "rows outside tables of values");
pub(crate) const STRAY_CELLS: Limit = limit(5_000_000, "cells outside tables of values");
pub(crate) const LINE: Limit = limit(MIB, "bytes in one line or segment");
/// Lines in one quoted cell.
pub(crate) const CELL_LINES: usize = 100;
pub(crate) const PACKED: Limit = limit(256 * MIB, "bytes in a workbook or an archive");
pub(crate) const UNPACKED: Limit = limit(1_024 * MIB, "bytes when unpacked");
pub(crate) const MEMBERS: Limit = limit(50_000, "files in an archive");
pub(crate) const NESTING: Limit = limit(2, "levels of zip archives");
pub(crate) const ARCHIVE_VALUES: Limit = limit(10_000_000, "values in an archive of several files");
pub(crate) const SHEETS: Limit = limit(5_000, "sheets");
pub(crate) const CELLS: Limit = limit(20_000_000, "filled cells in a sheet");
pub(crate) const AREA: Limit = limit(100_000_000, "cells in the filled rows of a workbook");
pub(crate) const XLS_AREA: Limit = limit(20_000_000, "cells in the used ranges of an xls workbook");
pub(crate) const SHEET_TEXT: Limit = limit(200 * MIB, "bytes of text in a sheet");
pub(crate) const SHARED_STRINGS: Limit = limit(100 * MIB, "bytes of shared strings in a workbook");
pub(crate) const STYLES: Limit = limit(32 * MIB, "bytes of styles in a workbook");
pub(crate) const RATIO: Limit = limit(100, "unpacked bytes per packed byte in a large workbook");
pub(crate) const HTML: Limit = limit(100 * MIB, "bytes of HTML");
pub(crate) const XML_TEXT: Limit = limit(16 * MIB, "bytes in one XML tag or text");
pub(crate) const XML_DEPTH: Limit = limit(64, "levels of XML elements");
pub(crate) const CHANNELS: Limit = limit(500_000, "channels, entries or links");
pub(crate) const METER_CHANNELS: Limit = limit(256, "channels of one meter");
pub(crate) const READINGS: Limit = limit(5_000_000, "readings of one meter or in one XML document");
pub(crate) const SPREAD: Limit = limit(5_000_000, "quarter-hours from readings longer than a day");
pub(crate) const READING_DAYS: Limit = limit(3_700, "days in one reading");
pub(crate) const SPAN_YEARS: Limit = limit(100, "years between the first value and the last");

impl Limit {
    pub(crate) fn check(self, count: impl TryInto<u64>) -> Result<(), Error> {
        match count.try_into() {
            Ok(count) if count <= self.max => Ok(()),
            _ => Err(self.exceeded()),
        }
    }

    pub(crate) fn exceeded(self) -> Error {
        Error::TooLarge {
            limit: self.max,
            what: self.what,
        }
    }
}

/// Checks the time from the first value of a file to the last.
pub(crate) fn check_span(seconds: i64) -> Result<(), Error> {
    SPAN_YEARS.check(days(seconds).div_ceil(366))
}

/// Checks the time that one reading covers.
pub(crate) fn check_reading(seconds: i64) -> Result<(), Error> {
    READING_DAYS.check(days(seconds))
}

/// Counts the quarter-hours that long readings are spread over: a few lines could fill the memory with them.
#[derive(Default)]
pub(crate) struct Spread(i64);

impl Spread {
    pub(crate) fn add(&mut self, seconds: i64) -> Result<(), Error> {
        // A day has 25 hours when clocks go back.
        if seconds > DAY + 3_600 {
            check_reading(seconds)?;
            self.0 += seconds / crate::base::energy::EPOCH_SECONDS;
        }
        SPREAD.check(self.0)
    }
}

fn days(seconds: i64) -> u64 {
    seconds.unsigned_abs().div_ceil(DAY.unsigned_abs())
}

//! Files of metered energy, as grid operators, meters and research give them, read into watt-hours a quarter-hour.
//!
//! ```text
//! bytes ─ format ─┬─ CSV, spreadsheet ─ rows ─ layout (what the columns are) ─ register (when each value was) ─┐
//!    (or archive) └─ MSCONS, NEM12, Green Button, SDAT, ConsumptionRecord ─ channels (each energy once) ───────┴─ collect ─ values
//! ```
//!
//! What always holds: a file is read once, from its beginning, in bounded memory (`limits`);
//! amounts stay exact until all that falls into a quarter-hour is added up; where two readings are
//! possible, the answer is [`Error::Ask`] and never a guess.
//!
//! Absent on purpose: the ledger, HTTP, and any opinion on whose meter it is.

mod archive;
mod booking;
mod channels;
mod collect;
mod consumption_record;
mod covered;
mod edifact;
mod energy;
mod error;
mod file;
mod foreign;
mod format;
mod green_button;
mod heading;
mod known;
mod layout;
mod limits;
mod mscons;
mod nem12;
mod number;
mod obis;
mod options;
pub mod overlap;
mod profile;
mod quantity;
mod rank;
mod recent;
mod register;
mod report;
mod rounding;
mod row;
mod rows;
mod sdat;
mod sheet;
mod stamp;
mod summary;
mod table;
mod unit;
mod xml;
mod zipped;
mod zone;

use std::io::Read;
use std::sync::Arc;

pub use covered::{Clock, Covered};
pub use energy::{EPOCH_SECONDS, Unit};
pub use error::{Error, Problem};
pub use heading::{Flow, Names};
pub use number::Mark;
pub use options::{Column, Options, Role, Says, Values};
pub use report::{Assumption, Report, Skipped};
pub use stamp::DateOrder;
pub use summary::Summary;

/// What a meter counted in one quarter-hour.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Value {
    /// The meter's id, as the file has it.
    #[serde(rename = "meterId")]
    pub meter: Arc<str>,
    /// `floor(unix seconds / 900)`
    pub epoch: u64,
    /// Watt-hours drawn from the grid; negative if fed in.
    pub drawn: i64,
    /// What the file calls it.
    pub label: Arc<str>,
    /// Whether it was measured so, or worked out from a longer time or a substitute.
    pub estimated: bool,
    /// The line that it stands in; the first of several.
    #[serde(skip)]
    pub line: u64,
}

/// Reads a file. Each value is passed to `sink` as soon as its quarter-hour is complete; invalid rows are listed in the report.
/// `name` is the file's name: its stem is the meter's id unless the file or the options have one.
pub fn read_report(
    name: &str,
    mut input: impl Read,
    options: &Options,
    sink: &mut dyn FnMut(Value),
) -> Result<Report, Error> {
    file::read(name, &mut input, options, sink)
}

/// Like [`read_report`], but returns only the summary.
pub fn read(
    name: &str,
    input: impl Read,
    options: &Options,
    sink: &mut dyn FnMut(Value),
) -> Result<Summary, Error> {
    read_report(name, input, options, sink).map(|report| report.summary)
}

fn stem(name: &str) -> String {
    std::path::Path::new(name)
        .file_stem()
        .map_or_else(|| name.to_owned(), |stem| stem.to_string_lossy().into_owned())
}

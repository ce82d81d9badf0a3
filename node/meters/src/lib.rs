//! Files of metered energy, as grid operators, meters and research give them, read into watt-hours a quarter-hour.
//!
//! ```text
//! bytes ─┬─ CSV, spreadsheet ─ rows ─ layout (what the columns are) ─ register (when each value was) ─┐
//!        └─ MSCONS, NEM12, Green Button ──────────────────────────────────────────────────────────────┴─ collect ─ values
//! ```
//!
//! What always holds: a file is read once, from its beginning, in memory that doesn't grow with its length (spreadsheets and
//! Green Button aside); amounts stay exact until all that falls into a quarter-hour is added up; where two readings are
//! possible, the answer is [`Error::Ask`] and never a guess.
//!
//! Absent on purpose: the ledger, HTTP, and any opinion on whose meter it is.

mod collect;
mod covered;
mod energy;
mod error;
mod green_button;
mod heading;
mod known;
mod layout;
mod mscons;
mod nem12;
mod number;
mod obis;
mod options;
mod quantity;
mod recent;
mod register;
mod registers;
mod rounding;
mod row;
mod rows;
mod stamp;
mod summary;
mod table;
mod zone;

use std::io::{BufRead, BufReader, Read};
use std::sync::Arc;

use collect::Collector;
pub use covered::{Clock, Covered};
pub use energy::{EPOCH_SECONDS, Unit};
pub use error::{Error, Problem};
pub use heading::{Flow, Names};
pub use number::Mark;
pub use options::{Column, Options, Role, Says, Values};
pub use stamp::DateOrder;
pub use summary::{Assumption, Skipped, Summary};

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

/// Reads a file. Each value is given to `sink` as soon as nothing more can fall into its quarter-hour; rows that can't be read
/// are named in the summary. `name` is the file's: its stem is the meter where nothing else names one.
pub fn read(
    name: &str,
    mut input: impl Read,
    options: &Options,
    sink: &mut dyn FnMut(Value),
) -> Result<Summary, Error> {
    read_any(name, &mut input, options, sink)
}

/// Not generic: every crate that reads would compile all formats again, those of spreadsheets too.
fn read_any(
    name: &str,
    input: &mut dyn Read,
    options: &Options,
    sink: &mut dyn FnMut(Value),
) -> Result<Summary, Error> {
    let mut input = BufReader::with_capacity(rows::SNIFFED, input);
    let mut summary = Summary::default();
    let mut into = Collector::new(sink);
    let start = input.fill_buf()?;
    let start = start.strip_prefix(b"\xef\xbb\xbf").unwrap_or(start);
    let text = String::from_utf8_lossy(&start[..start.len().min(400)])
        .trim_start()
        .to_owned();
    if start.starts_with(b"PK\x03\x04") || start.starts_with(b"\xd0\xcf\x11\xe0") {
        table::read(rows::sheets(input)?, name, options, &mut into, &mut summary)?;
    } else if text.starts_with("UNA") || text.starts_with("UNB+") {
        mscons::read(input, options, &mut into, &mut summary)?;
    } else if text.starts_with("100,NEM12") || text.starts_with("200,") {
        nem12::read(input, &mut into, &mut summary)?;
    } else if text.starts_with('<') {
        let stem = options.meter.clone().unwrap_or_else(|| stem(name));
        green_button::read(input, &stem, &mut into, &mut summary)?;
    } else {
        table::read(rows::csv(input)?, name, options, &mut into, &mut summary)?;
    }
    into.finish(&mut summary);
    Ok(summary)
}

fn stem(name: &str) -> String {
    std::path::Path::new(name)
        .file_stem()
        .map_or_else(|| name.to_owned(), |stem| stem.to_string_lossy().into_owned())
}

//! Reads meter files of grid operators, devices and research into watt-hours per quarter-hour.
//!
//! The modules are layers, and each uses only those below it:
//!
//! | module | job |
//! | --- | --- |
//! | `community`, `fuse` | checks for an energy community's files; values that no meter can have measured |
//! | `draft` | collects a file's open points in one draft layout |
//! | `forecast` | predicts from their ends how files continue each other's counters |
//! | `file` | detects the format and opens archives |
//! | `table`, `formats` | read tables, and the standard formats |
//! | `layout` | detects what a table's columns mean |
//! | [`overlap`] | compares the values of several sources |
//! | `input`, `output` | parse CSV, workbooks, XML and EDIFACT; collect, round and report values |
//! | `layout_file` | the keys of a layout in TOML |
//! | `saved` | layouts that record how tables were read, for strict reading |
//! | `counters` | a layout's keys about counters, and how a counter continues in other files |
//! | `heading`, `options`, `base` | interpret headings; the user's options; numbers, times and errors |
//!
//! A file is read in one pass and in bounded memory. Amounts stay exact until a quarter-hour is complete. A
//! file that needs a guess gives [`Error::Ask`], unless [`Layout::allow_guesses`] was called.
//! The [`Report`] records the [`Reason`] for each decision.
//! `layout/interval/step.rs` explains how long a value lasts.

mod base;
mod community;
mod counters;
mod draft;
mod file;
mod forecast;
mod formats;
mod fuse;
mod heading;
mod input;
mod layout;
mod layout_file;
mod options;
mod output;
pub mod overlap;
mod saved;
mod table;

use std::io::Read;

pub use base::advice::Syntax;
pub use base::decision::{Assumption, Reason};
pub use base::energy::{EPOCH_SECONDS, Flow, Unit};
pub use base::error::{Error, Problem, with_own_advice};
pub use base::number::DecimalMark;
pub use base::timestamp::{DateOrder, IntervalLabel};
pub use base::zone::{iana_zone, named as named_zone};
pub use community::DailyProfile;
pub use counters::{CountAt, CounterOptions, InvalidMaxKw, MaxKw, ends::CounterEnds, seams::Seams};
pub use draft::Draft;
pub use file::records::Records;
pub use fuse::{Fuse, Spike};
pub use options::{Column, Options, RegisterKind, Role, Values};
pub use output::Value;
pub use output::coverage::{Clock, Coverage, Gaps};
pub use output::interval::Interval;
pub use output::report::{Report, Skipped};
pub use saved::Layout;

impl Layout {
    /// Reads a file. `sink` gets the values on the calling thread while the file is read, so it may have
    /// received some before a file is refused. Invalid rows are listed in the report. `name` is the file's
    /// name: its stem is the meter's id unless the file or the layout has one.
    pub fn read(
        &self,
        name: &str,
        mut input: impl Read,
        sink: &mut dyn FnMut(&Value),
    ) -> Result<Report, Error> {
        file::read(name, &mut input, self, sink).map_err(|error| error.published(self.syntax))
    }

    /// Like [`Self::read`], but a question comes with a draft layout that has all open points. Finding them
    /// opens the file again.
    pub fn read_or_draft<R: Read>(
        &self,
        name: &str,
        mut input: impl Read,
        reopen: impl Fn() -> std::io::Result<R>,
        sink: &mut dyn FnMut(&Value),
    ) -> Result<Report, Error> {
        match file::read(name, &mut input, self, sink) {
            Err(Error::Question(first)) => {
                let mut draft = Draft::new(self);
                draft.examine(name, reopen);
                Err(draft.question(*first))
            }
            result => result,
        }
    }
}

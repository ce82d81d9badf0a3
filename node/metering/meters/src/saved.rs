//! Layouts that record how tables were read, so that later files are read the same way or refused.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use causes::Command;
use serde::{Deserialize, Serialize};

use crate::base::advice::Syntax;
use crate::base::energy::{EPOCH_SECONDS, Flow, Unit};
use crate::base::error::Error;
use crate::counters::CounterOptions;
use crate::options::{Column, Options, Values};

/// The `heading_offset` of a draft: the headings move to the last columns, unless the times already stand
/// under their own.
pub(crate) const OPEN_OFFSET: u16 = u16::MAX;

/// The key in a column's entry that says which way its negative numbers flowed.
pub(crate) const NEGATIVE: &str = "negative";

/// How to read files: the user's options, and the tables that `--save-layout` has recorded.
#[derive(Clone, Debug, Default)]
pub struct Layout {
    /// The options for all tables.
    pub options: Options,
    /// Refuse tables that no layout describes. A layout with saved tables always does.
    pub strict: bool,
    /// How times are written, in the notation of `strptime`.
    pub time_format: Option<String>,
    /// Whether each power holds until the next row.
    pub hold: Option<bool>,
    /// Whether a period between two dates without times includes the second.
    pub inclusive_end: Option<bool>,
    /// How errors word their advice.
    pub syntax: Syntax,
    /// What is stated about counters.
    pub counters: CounterOptions,
    /// Whether to read what a house's meter counted, as a bill needs, and not its consumption and production,
    /// as a study does.
    pub prefers_grid: bool,
    /// Whether `options.meter` is from `--meter`, which replaces no id. A layout's key replaces one in a title
    /// or a heading.
    pub has_meter_flag: bool,
    /// The meters that the caller looks for. A heading that is one of them names that meter.
    pub expected_meters: BTreeSet<String>,
    pub(crate) guesses: Guesses,
    /// The number of columns before the first heading, where rows have more cells than headings.
    pub(crate) heading_offset: Option<u16>,
    /// The drawn columns whose negative numbers are drawn.
    pub(crate) inverted: BTreeSet<String>,
    pub(crate) bare_dates: BareDates,
    /// Whether the file is read only to find its open points for a draft.
    pub(crate) is_drafting: bool,
    /// Whether a draft has made up a unit, so that any number may be a power.
    pub(crate) has_open_unit: bool,
    /// Whether a draft has made up the direction.
    pub(crate) has_open_flow: bool,
    /// Whether a draft has made up the time zone.
    pub(crate) has_open_zone: bool,
    /// Whether a draft has made up the first day or the step, and so the period of a profile without times.
    pub(crate) has_open_period: bool,
    pub(crate) tables: Vec<SavedTable>,
    /// Assumptions that no option expresses, and that the user has seen.
    pub(crate) accepted: BTreeSet<String>,
    /// Such assumptions that the user has answered with `false`.
    pub(crate) denied: BTreeSet<String>,
    /// Whether reports describe their tables for [`Self::record`].
    pub(crate) is_recording: bool,
    /// For a series of prices or the like: the Unix seconds that are needed.
    pub(crate) series_period: Option<Range<i64>>,
}

/// What happens where the reader has to guess.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Guesses {
    #[default]
    Stop,
    /// The layout has `no_guess`, which holds even in a study that allows guesses.
    AlwaysStop,
    Pass,
}

/// How dates without times of day are read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum BareDates {
    /// Only by a `time_format`, because their table may sum up another one that is yet to come.
    #[default]
    Undecided,
    /// Not at all, because they may sum up the other files of an archive.
    Skipped,
    /// The file has no shorter intervals.
    Days,
    /// The same, and each date stands for the month that it begins.
    Months,
}

/// The shape of a table, and the options that reproduce how it was read.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct SavedTable {
    /// See [`distinct`].
    pub(crate) headings: Vec<String>,
    pub(crate) step_seconds: BTreeSet<i64>,
    /// Whether times lack an offset.
    pub(crate) local_times: bool,
    pub(crate) row_types: BTreeSet<String>,
    /// Whether rows of import and export are taken instead of those of consumption and production.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) takes_grid: bool,
    /// Columns that were skipped only because they were empty or zero.
    pub(crate) unused: BTreeSet<String>,
    /// Columns that are read only where another has no value, and that other column.
    pub(crate) fallbacks: BTreeMap<String, String>,
    #[serde(skip_serializing)]
    pub(crate) read: Options,
}

impl From<Options> for Layout {
    fn from(options: Options) -> Self {
        Self {
            options,
            ..Self::default()
        }
    }
}

impl Layout {
    /// Reads one column of prices or other rates: a value's `drawn` is its mean over the quarter-hour, in
    /// millionths. Invalid rows outside `epochs` are skipped.
    pub fn into_series(mut self, column: &str, epochs: &Range<u64>) -> Self {
        let options = &mut self.options;
        // Like a price, a power holds throughout its interval, and 4 MW for a quarter-hour are a million
        // watt-hours.
        options.peak_kw = Some("4".to_owned());
        let values = Values {
            unit: Some(Unit::MW),
            flow: Some(Flow::Drawn),
            counter: Some(false),
            ..Values::default()
        };
        options
            .columns
            .retain(|_, column| matches!(column, Column::Role(_)));
        options.columns.insert(column.to_owned(), Column::Values(values));
        let seconds = |epoch: u64| epoch.cast_signed().saturating_mul(EPOCH_SECONDS);
        Self {
            series_period: Some(seconds(epochs.start)..seconds(epochs.end)),
            ..self
        }
    }

    /// Lets guesses pass, unless the layout has `no_guess`. The caller must record [`crate::Report::guesses`].
    pub fn allow_guesses(&mut self) {
        if self.guesses == Guesses::Stop {
            self.guesses = Guesses::Pass;
        }
    }

    pub(crate) fn allows_guesses(&self) -> bool {
        self.guesses == Guesses::Pass
    }

    /// Whether it has saved tables.
    pub fn is_saved(&self) -> bool {
        !self.tables.is_empty()
    }

    /// Which way the negative numbers under a heading flowed, if its entry in `columns` says so.
    pub(crate) fn negative_flow(&self, heading: &str) -> Option<Flow> {
        match self.options.column(heading)? {
            Column::Values(values) => values.negative,
            Column::Role(_) | Column::Quality { .. } => None,
        }
    }

    /// The direction that the user has given for a whole file.
    pub(crate) fn given_flow(&self) -> Option<Flow> {
        if self.has_open_flow {
            None
        } else {
            self.options.flow
        }
    }

    pub(crate) fn is_strict(&self) -> bool {
        (self.strict || self.is_saved()) && !self.is_recording && !self.is_drafting
    }

    pub(crate) fn table(&self, headings: &[String]) -> Option<&SavedTable> {
        let headings = self.is_saved().then(|| distinct(headings))?;
        self.tables.iter().find(|table| table.headings == headings)
    }

    /// The refusal of a table that no layout describes.
    pub(crate) fn unknown_table(&self, line: u64, headings: &[String]) -> Error {
        let headings = distinct(headings);
        let found: BTreeSet<&String> = headings.iter().collect();
        let saved = self
            .tables
            .iter()
            .map(|table| table.headings.iter().collect::<BTreeSet<_>>());
        let Some(nearest) = saved.min_by_key(|saved| saved.symmetric_difference(&found).count()) else {
            return Error::Unreadable(format!(
                "line {line}: strict reading needs a layout for this table. Save one with `{}`, \
                 check it, and pass it with --layout, or as layout = \"layout.toml\" in a community's `files`",
                Command::new("import --save-layout layout.toml FILE")
            ));
        };
        let new = found
            .difference(&nearest)
            .take(3)
            .map(|name| format!("the column {name:?} is new"));
        let gone = nearest
            .difference(&found)
            .take(3)
            .map(|name| format!("the column {name:?} is missing"));
        let changes: Vec<String> = new.chain(gone).collect();
        if changes.is_empty() {
            changed(line, "the columns are in another order")
        } else {
            changed(line, &changes.join(", "))
        }
    }
}

/// The refusal of a table that differs from its layout.
pub(crate) fn changed(line: u64, how: &str) -> Error {
    Error::broken(
        line,
        format!(
            "the file has changed shape: {how}. If that is right, save a new layout with `{}`",
            Command::new("import --save-layout")
        ),
    )
}

/// The headings in order, each once and without empty ones at the end: a community's report repeats them for
/// each new member.
pub(crate) fn distinct(headings: &[String]) -> Vec<String> {
    let mut seen = BTreeSet::new();
    let width = headings
        .iter()
        .rposition(|name| !name.trim().is_empty())
        .map_or(0, |last| last + 1);
    let names = headings[..width].iter().map(|name| name.trim());
    names
        .filter(|name| seen.insert(*name))
        .map(str::to_owned)
        .collect()
}

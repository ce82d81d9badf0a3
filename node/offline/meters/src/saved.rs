//! Layouts that record how tables were read, so that later files are read the same way or refused.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use serde::de::Error as _;
use serde::{Deserialize, Serialize};

use crate::base::advice::Syntax;
use crate::base::energy::{EPOCH_SECONDS, Flow, Unit};
use crate::base::error::Error;
use crate::counters::CounterOptions;
use crate::options::{Column, OPEN, Options, Values, is_ignored};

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
    /// Refuse every guess.
    pub no_guess: bool,
    /// How times are written, in the notation of `strptime`.
    pub time_format: Option<String>,
    /// Whether each power holds until the next row.
    pub hold: Option<bool>,
    /// Whether a period between two dates without times includes the second.
    #[doc(hidden)]
    pub inclusive_end: Option<bool>,
    /// How errors word their advice.
    #[doc(hidden)]
    pub syntax: Syntax,
    /// What is stated about counters.
    #[doc(hidden)]
    pub counters: CounterOptions,
    /// Whether to read what a house's meter counted, as a bill needs, and not its consumption and production,
    /// as a study does.
    #[doc(hidden)]
    pub prefers_grid: bool,
    /// The number of columns before the first heading, where rows have more cells than headings.
    pub(crate) heading_offset: Option<u16>,
    /// The drawn columns whose negative numbers are drawn.
    pub(crate) inverted: BTreeSet<String>,
    /// Which way the negative numbers flowed, by the key in `columns`.
    pub(crate) negative: BTreeMap<String, Flow>,
    /// Whether tables without times of day are left out, because they may sum up the other files of an
    /// archive.
    pub(crate) skips_days: bool,
    /// Whether the file is read only to find its open points for a draft.
    pub(crate) is_drafting: bool,
    /// Whether a draft has made up a unit, so that any number may be a power.
    pub(crate) has_open_unit: bool,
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

/// The keys of a layout that [`Options`] lacks, because its fields are fixed.
#[derive(Default, Deserialize)]
#[serde(default)]
struct FurtherKeys {
    table: Vec<SavedTable>,
    accepted: Option<Accepted>,
    no_guess: bool,
    time_format: Option<String>,
    hold: Option<bool>,
    inclusive_end: Option<bool>,
    heading_offset: Option<u16>,
    inverted: BTreeSet<String>,
}

impl FurtherKeys {
    const NAMES: [&str; 11] = [
        "max_kw",
        "restarts",
        "count_at",
        "table",
        "accepted",
        "no_guess",
        "time_format",
        "hold",
        "inclusive_end",
        "heading_offset",
        "inverted",
    ];
}

#[derive(Deserialize)]
#[serde(
    untagged,
    expecting = "expected a list of sentences, or true or false for each"
)]
enum Accepted {
    List(BTreeSet<String>),
    Answers(BTreeMap<String, bool>),
}

/// The path of a value that a draft has left to the user.
fn first_open(table: &toml::Table) -> Option<String> {
    table.iter().find_map(|(key, value)| match value {
        toml::Value::Table(inner) if !is_ignored(value) => Some(format!("{key:?}.{}", first_open(inner)?)),
        _ => (value.as_str() == Some(OPEN)).then(|| format!("{key:?}")),
    })
}

/// Removes [`NEGATIVE`] from the entries of `columns`, because the fields of [`Values`] are fixed.
fn take_negative(layout: &mut toml::Table) -> Result<BTreeMap<String, Flow>, toml::de::Error> {
    let mut flows = BTreeMap::new();
    let columns = layout.get_mut("columns").and_then(toml::Value::as_table_mut);
    for (name, entry) in columns.into_iter().flatten() {
        if !is_ignored(entry)
            && let Some(flow) = entry.as_table_mut().and_then(|entry| entry.remove(NEGATIVE))
        {
            let wrong =
                |_| toml::de::Error::custom(format!(r#"{name:?}: `{NEGATIVE}` is "drawn" or "fed-in""#));
            flows.insert(name.clone(), flow.try_into().map_err(wrong)?);
        }
    }
    Ok(flows)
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
    /// Parses a layout, hand-written or saved.
    pub fn from_toml(text: &str) -> Result<Self, toml::de::Error> {
        let mut rest: toml::Table = toml::from_str(text)?;
        if let Some(path) = first_open(&rest) {
            return Err(toml::de::Error::custom(format!(
                "{path} is still {OPEN:?}: replace that with your answer"
            )));
        }
        let keys = rest.len();
        let negative = take_negative(&mut rest)?;
        rest.retain(|key, _| !FurtherKeys::NAMES.contains(&key));
        if rest.len() == keys && negative.is_empty() {
            // Parsing the text gives errors with their lines.
            return Options::from_toml(text).map(Self::from);
        }
        let further: FurtherKeys = toml::from_str(text)?;
        let tables = further.table;
        let mut accepted = BTreeSet::new();
        let mut denied = BTreeSet::new();
        match further.accepted {
            None => {}
            Some(Accepted::List(all)) => accepted = all,
            Some(Accepted::Answers(all)) => {
                for (what, is_right) in all {
                    let list = if is_right { &mut accepted } else { &mut denied };
                    list.insert(what);
                }
            }
        }
        for table in &tables {
            let mut names = table.read.columns.keys().chain(table.fallbacks.values());
            if let Some(name) = names.find(|name| !table.headings.contains(name)) {
                return Err(toml::de::Error::custom(format!(
                    "the column {name:?} is not among its table's `headings`"
                )));
            }
        }
        let counters = CounterOptions {
            accepted: accepted.clone(),
            ..toml::from_str(text)?
        };
        Ok(Self {
            options: rest.try_into()?,
            tables,
            accepted,
            denied,
            negative,
            no_guess: further.no_guess,
            time_format: further.time_format,
            hold: further.hold,
            inclusive_end: further.inclusive_end,
            counters,
            heading_offset: further.heading_offset,
            inverted: further.inverted,
            ..Self::default()
        })
    }

    /// Reads one column of prices or other rates: a value's `drawn` is its mean over the quarter-hour, in
    /// millionths. Invalid rows outside `epochs` are skipped.
    pub fn of_series(mut options: Options, column: &str, epochs: &Range<u64>) -> Self {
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
            ..options.into()
        }
    }

    /// Whether it has saved tables.
    pub fn is_saved(&self) -> bool {
        !self.tables.is_empty()
    }

    /// Which way the negative numbers under a heading flowed, if its entry in `columns` says so.
    pub(crate) fn negative_flow(&self, heading: &str) -> Option<Flow> {
        self.negative.first_key_value()?;
        let key = if self.options.columns.contains_key(heading) {
            heading
        } else {
            self.options.pattern(heading)?
        };
        self.negative.get(key).copied()
    }

    /// Whether the options or a saved table give the direction of the column under a heading.
    pub(crate) fn states_flow(&self, heading: &str) -> bool {
        let saved = self.tables.iter().map(|table| &table.read);
        saved.chain([&self.options]).any(|options| {
            options.flow.is_some()
                || matches!(options.column(heading), Some(Column::Values(values)) if values.flow.is_some())
        })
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
                "line {line}: strict reading needs a layout for this table. Save one with `gridseal import --save-layout layout.toml FILE`, \
check it, and pass it with --layout, or as layout = \"layout.toml\" in a community's `files`"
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
            "the file has changed shape: {how}. If that is right, save a new layout with `gridseal import --save-layout`"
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

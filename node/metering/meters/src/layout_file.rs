//! The format of a layout file, which users write and `--save-layout` saves.

use std::collections::{BTreeMap, BTreeSet};

use serde::de::Error as _;
use serde::{Deserialize, Serialize};
use toml::de::{DeTable, DeValue, Deserializer, Error};

use crate::base::energy::{Flow, Unit};
use crate::base::number::DecimalMark;
use crate::base::timestamp::{DateOrder, IntervalLabel};
use crate::counters::{CountAt, CounterOptions, MaxKw};
use crate::options::{Column, IGNORE, OPEN, Options, RegisterKind, entries};
use crate::saved::{Guesses, Layout, NEGATIVE, SavedTable};

/// All keys of a layout. The fields of [`Layout`] and [`Options`] explain them.
///
/// It doesn't flatten [`Options`], because errors in a flattened struct lose their line and the list of valid
/// keys.
#[derive(Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
struct LayoutFile {
    time_zone: Option<String>,
    stamp: Option<IntervalLabel>,
    step_minutes: Option<u16>,
    dates: Option<DateOrder>,
    decimal: Option<DecimalMark>,
    unit: Option<Unit>,
    flow: Option<Flow>,
    counter: Option<bool>,
    meter: Option<String>,
    #[serde(deserialize_with = "new_ids")]
    meters: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    sheets: Vec<String>,
    intervals: Option<[String; 2]>,
    peak_kw: Option<String>,
    first_day: Option<String>,
    #[serde(deserialize_with = "entries")]
    columns: BTreeMap<String, Column>,
    #[serde(deserialize_with = "entries")]
    registers: BTreeMap<String, RegisterKind>,
    max_kw: Option<MaxKw>,
    restarts: Option<bool>,
    count_at: Option<CountAt>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    no_guess: bool,
    time_format: Option<String>,
    hold: Option<bool>,
    inclusive_end: Option<bool>,
    heading_offset: Option<u16>,
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    inverted: BTreeSet<String>,
    #[serde(skip_serializing)]
    accepted: Option<Accepted>,
    #[serde(skip_serializing)]
    table: Vec<SavedTable>,
}

fn new_ids<'de, D: serde::Deserializer<'de>>(input: D) -> Result<BTreeMap<String, String>, D::Error> {
    let ids = BTreeMap::<String, String>::deserialize(input)?;
    match ids.iter().find(|(_, new)| new.trim().is_empty()) {
        Some((old, _)) => Err(D::Error::custom(format!("the new id of {old:?} is empty"))),
        None => Ok(ids),
    }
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

impl LayoutFile {
    /// The guesses that it answers with `true`, or those with `false`.
    fn guesses(&self, answer: bool) -> BTreeSet<String> {
        match &self.accepted {
            Some(Accepted::List(all)) if answer => all.clone(),
            Some(Accepted::Answers(all)) => all
                .iter()
                .filter(|(_, is_right)| **is_right == answer)
                .map(|(what, _)| what.clone())
                .collect(),
            Some(Accepted::List(_)) | None => BTreeSet::new(),
        }
    }

    fn into_layout(self) -> Layout {
        let accepted = self.guesses(true);
        let denied = self.guesses(false);
        Layout {
            options: Options {
                time_zone: self.time_zone,
                usual_zone: None,
                stamp: self.stamp,
                step_minutes: self.step_minutes,
                dates: self.dates,
                decimal: self.decimal,
                unit: self.unit,
                flow: self.flow,
                counter: self.counter,
                meter: self.meter,
                meters: self.meters,
                sheets: self.sheets,
                intervals: self.intervals,
                peak_kw: self.peak_kw,
                first_day: self.first_day,
                columns: self.columns,
                registers: self.registers,
            },
            counters: CounterOptions {
                max_kw: self.max_kw,
                restarts: self.restarts,
                count_at: self.count_at,
                accepted: accepted.clone(),
                ..CounterOptions::default()
            },
            guesses: if self.no_guess {
                Guesses::AlwaysStop
            } else {
                Guesses::Stop
            },
            time_format: self.time_format,
            hold: self.hold,
            inclusive_end: self.inclusive_end,
            heading_offset: self.heading_offset,
            inverted: self.inverted,
            accepted,
            denied,
            tables: self.table,
            ..Layout::default()
        }
    }
}

impl Layout {
    /// Parses a layout, hand-written or saved.
    pub fn from_toml(text: &str) -> Result<Self, Error> {
        let document = DeTable::parse(text)?;
        if let Some(path) = first_open(document.get_ref()) {
            return Err(Error::custom(format!(
                "{path} is still {OPEN:?}: replace that with your answer"
            )));
        }

        let file = LayoutFile::deserialize(Deserializer::from(document)).map_err(|mut error| {
            // With the text, the error shows its line.
            error.set_input(Some(text));
            error
        })?;
        file.table.iter().try_for_each(check_columns)?;
        Ok(file.into_layout())
    }

    /// All that it states, except `accepted` and its saved tables.
    pub(crate) fn keys(&self) -> toml::Table {
        let options = self.options.clone();
        let file = LayoutFile {
            time_zone: options.time_zone,
            stamp: options.stamp,
            step_minutes: options.step_minutes,
            dates: options.dates,
            decimal: options.decimal,
            unit: options.unit,
            flow: options.flow,
            counter: options.counter,
            meter: options.meter,
            meters: options.meters,
            sheets: options.sheets,
            intervals: options.intervals,
            peak_kw: options.peak_kw,
            first_day: options.first_day,
            columns: options.columns,
            registers: options.registers,
            max_kw: self.counters.max_kw,
            restarts: self.counters.restarts,
            count_at: self.counters.count_at,
            no_guess: self.guesses == Guesses::AlwaysStop,
            time_format: self.time_format.clone(),
            hold: self.hold,
            inclusive_end: self.inclusive_end,
            heading_offset: self.heading_offset,
            inverted: self.inverted.clone(),
            accepted: None,
            table: Vec::new(),
        };
        toml::Table::try_from(file).expect("layouts have only TOML's types")
    }
}

/// The path of a value that a draft has left to the user. An ignored column needs no further answers.
fn first_open(table: &DeTable<'_>) -> Option<String> {
    let is_ignored =
        |entry: &DeValue<'_>| entry.get("flow").and_then(|flow| flow.get_ref().as_str()) == Some(IGNORE);
    table.iter().find_map(|(key, value)| {
        let key = key.get_ref();
        match value.get_ref() {
            entry @ DeValue::Table(inner) if !is_ignored(entry) => {
                Some(format!("{key:?}.{}", first_open(inner)?))
            }
            other => (other.as_str() == Some(OPEN)).then(|| format!("{key:?}")),
        }
    })
}

/// Refuses the entries of a saved table that would have no effect.
fn check_columns(table: &SavedTable) -> Result<(), Error> {
    let mut names = table.read.columns.keys().chain(table.fallbacks.values());
    if let Some(name) = names.find(|name| !table.headings.contains(name)) {
        return Err(Error::custom(format!(
            "the column {name:?} is not among its table's `headings`"
        )));
    }

    for (name, column) in &table.read.columns {
        if matches!(column, Column::Values(values) if values.negative.is_some()) {
            return Err(Error::custom(format!(
                "{name:?}: `{NEGATIVE}` belongs in the layout's own `columns`, above its tables"
            )));
        }
    }
    Ok(())
}

//! The options for reading a table.

use std::collections::BTreeMap;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};

use crate::base::energy::{Flow, Unit};
use crate::base::number::DecimalMark;
use crate::base::text::as_typed;
use crate::base::timestamp::{DateOrder, IntervalLabel};

/// What decides where a table can be read in two ways: the keys that a layout shares with a saved table, a
/// known layout and a price series.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct Options {
    /// The clock of stamps without an offset: `Europe/Vienna`, `UTC`, `UTC-6`.
    pub time_zone: Option<String>,
    /// The clock of stamps that nothing in the file tells, where `time_zone` is not given.
    #[serde(skip)]
    pub usual_zone: Option<String>,
    /// What a stamp names: where its time starts, or where it ends.
    pub stamp: Option<IntervalLabel>,
    /// Minutes that one value covers, unless the headings, a format of months or the row itself give its
    /// length.
    pub step_minutes: Option<u16>,
    /// Which part of `03/04/2026` is the day.
    pub dates: Option<DateOrder>,
    /// The mark before fractions.
    pub decimal: Option<DecimalMark>,
    /// What the numbers are.
    pub unit: Option<Unit>,
    /// Which way energy flowed where nothing says so.
    pub flow: Option<Flow>,
    /// Whether the numbers are a counter's readings.
    pub counter: Option<bool>,
    /// The meter's id where the file has none.
    pub meter: Option<String>,
    /// The id to book a meter under, by its id in the file.
    pub meters: BTreeMap<String, String>,
    /// The sheets of a workbook to read, by name or by pattern. Without any, all are read.
    pub sheets: Vec<String>,
    /// In a table with a row for each day: the headings of the first and the last interval.
    pub intervals: Option<[String; 2]>,
    /// Kilowatts that shares of a peak are of.
    pub peak_kw: Option<String>,
    /// The first day of a profile that has no dates or no years: `2026-05-12`.
    pub first_day: Option<String>,
    /// Columns by their heading. A key with `*` is a pattern: `*` stands for any text, and case is ignored.
    #[serde(deserialize_with = "entries")]
    pub columns: BTreeMap<String, Column>,
    /// What rows count, by their register, their type or their meter.
    #[serde(deserialize_with = "entries")]
    pub registers: BTreeMap<String, RegisterKind>,
}

/// An entry of a suggested layout that the user has to choose.
pub(crate) const OPEN: &str = "?";

/// As a column's `flow`, it makes the column's other settings irrelevant.
pub(crate) const IGNORE: &str = "ignore";

/// Reads `columns` or `registers`, and names the entry that is invalid or still open.
pub(crate) fn entries<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    input: D,
) -> Result<BTreeMap<String, T>, D::Error> {
    let mut entries = BTreeMap::new();
    for (name, value) in BTreeMap::<String, toml::Value>::deserialize(input)? {
        if value.as_str() == Some(OPEN) {
            return Err(D::Error::custom(format!(
                "{name:?} is still {OPEN:?}: replace that with its direction or \"ignore\""
            )));
        }
        let is_ignored = value.get("flow").and_then(toml::Value::as_str) == Some(IGNORE);
        let value = if is_ignored { IGNORE.into() } else { value };
        let value = T::deserialize(value)
            .map_err(|error| D::Error::custom(format!("{name:?}: {}", error.message())))?;
        entries.insert(name, value);
    }
    Ok(entries)
}

/// The direction of a register.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum RegisterKind {
    /// Energy from the grid
    Drawn,
    /// Energy into the grid
    FedIn,
    /// Nothing of interest
    Ignore,
}

/// What a column is.
#[derive(Clone, Debug, Serialize)]
#[serde(untagged)]
pub enum Column {
    /// `"ignore"`, `"start"`, `"end"`, `"date"`, `"meter"`, …
    Role(Role),
    /// Values.
    Values(Values),
    /// Quality flags: `{ estimated = ["S", "7"] }`.
    Quality {
        /// The flags of estimates. All others are those of measured values.
        estimated: Vec<String>,
    },
}

/// The entry's shape chooses the variant, so that an error says what is wrong within it.
impl<'de> Deserialize<'de> for Column {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        struct Flags {
            estimated: Vec<String>,
        }

        let entry = toml::Value::deserialize(input)?;
        let column = if entry.is_str() {
            entry.try_into().map(Self::Role)
        } else if entry.get("estimated").is_some() {
            entry
                .try_into()
                .map(|Flags { estimated }| Self::Quality { estimated })
        } else {
            entry.try_into().map(Self::Values)
        };
        column.map_err(|error| D::Error::custom(error.message()))
    }
}

/// What stands in a column that has no values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// Nothing of interest.
    Ignore,
    /// Where a value's time starts, or its time of day.
    Start,
    /// Where it ends.
    End,
    /// The day.
    Date,
    /// The number of the interval within its day.
    Period,
    /// The meter's id.
    Meter,
    /// What the meter counts there: day, night, drawn, fed in.
    Register,
    /// The unit of the value.
    Unit,
    /// Whether it was measured.
    Quality,
}

/// A column of values.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(
    default,
    deny_unknown_fields,
    expecting = "a role such as \"start\", or a table such as { flow = \"drawn\" }"
)]
pub struct Values {
    /// Whose they are.
    pub meter: Option<String>,
    /// The label to book them under.
    pub label: Option<String>,
    /// What they are.
    pub unit: Option<Unit>,
    /// Which way the energy flowed.
    pub flow: Option<Flow>,
    /// Whether they are a counter's readings.
    pub counter: Option<bool>,
    /// Which way the negative numbers flowed.
    #[serde(deserialize_with = "negative_flow")]
    pub negative: Option<Flow>,
}

/// Words the error itself, because the key's name invites `true`.
fn negative_flow<'de, D: Deserializer<'de>>(input: D) -> Result<Option<Flow>, D::Error> {
    Option::deserialize(input).map_err(|_| D::Error::custom(r#"`negative` is "drawn" or "fed-in""#))
}

impl Options {
    /// The layout's entry for the column with this heading: under the heading itself, or else under the
    /// longest pattern that matches.
    pub(crate) fn column(&self, heading: &str) -> Option<&Column> {
        let heading = heading.trim();
        self.columns
            .get(heading)
            .or_else(|| self.columns.get(&*as_typed(heading)))
            .or_else(|| self.columns.get(self.pattern(heading)?))
    }

    /// The longest pattern in `columns` that matches a heading.
    pub(crate) fn pattern(&self, heading: &str) -> Option<&str> {
        let keys = self.columns.keys().map(String::as_str);
        keys.filter(|key| key.contains('*') && matches(key, heading))
            .max_by_key(|key| key.len())
    }

    /// Whether `columns` describes a table with these headings. Patterns for values and for ignored columns
    /// are optional, but if values are listed, one of them must be there.
    pub(crate) fn fits(&self, headings: &[String]) -> bool {
        let is_there = |key: &String| headings.iter().any(|heading| matches(key, heading.trim()));
        let is_optional = |key: &String, column: &Column| {
            key.contains('*') && matches!(column, Column::Values(_) | Column::Role(Role::Ignore))
        };
        let mut values = self
            .columns
            .iter()
            .filter(|(_, column)| matches!(column, Column::Values(_)))
            .peekable();
        self.columns
            .iter()
            .all(|(key, column)| is_optional(key, column) || is_there(key))
            && match values.peek() {
                Some(_) => values.any(|(key, _)| is_there(key)),
                None => self.columns.keys().any(is_there),
            }
    }

    /// Whether `columns` lists values, which are then the only ones that are read.
    pub(crate) fn lists_values(&self) -> bool {
        self.columns
            .values()
            .any(|column| matches!(column, Column::Values(_)))
    }

    /// These, completed by a known or a saved layout. What the user says of all columns overrides what that
    /// says of one.
    pub(crate) fn completed_by(&self, layout: &Self) -> Self {
        let mut layout = layout.clone();
        for column in layout.columns.values_mut() {
            if let Column::Values(values) = column {
                values.unit = values.unit.filter(|_| self.unit.is_none());
                values.counter = values.counter.filter(|_| self.counter.is_none());
            }
        }
        self.clone().or(layout)
    }

    /// Whether they say of any column whether it is a counter.
    pub(crate) fn mention_counters(&self) -> bool {
        let mentions = |column: &Column| matches!(column, Column::Values(values) if values.counter.is_some());
        self.counter.is_some() || self.columns.values().any(mentions)
    }

    /// These, and what `other` says beside them.
    #[must_use]
    pub fn or(mut self, other: Self) -> Self {
        for (heading, column) in other.columns {
            self.columns.entry(heading).or_insert(column);
        }
        Self {
            time_zone: self.time_zone.or(other.time_zone),
            usual_zone: self.usual_zone.or(other.usual_zone),
            stamp: self.stamp.or(other.stamp),
            step_minutes: self.step_minutes.or(other.step_minutes),
            dates: self.dates.or(other.dates),
            decimal: self.decimal.or(other.decimal),
            unit: self.unit.or(other.unit),
            flow: self.flow.or(other.flow),
            counter: self.counter.or(other.counter),
            meter: self.meter.or(other.meter),
            meters: other.meters.into_iter().chain(self.meters).collect(),
            sheets: if self.sheets.is_empty() {
                other.sheets
            } else {
                self.sheets
            },
            intervals: self.intervals.or(other.intervals),
            peak_kw: self.peak_kw.or(other.peak_kw),
            first_day: self.first_day.or(other.first_day),
            columns: self.columns,
            registers: other.registers.into_iter().chain(self.registers).collect(),
        }
    }
}

/// Whether a key of `columns` names a heading.
pub(crate) fn matches(key: &str, heading: &str) -> bool {
    if !key.contains('*') {
        return key == heading || !heading.is_ascii() && key == as_typed(heading);
    }
    let key = as_typed(key).to_lowercase();
    let heading = as_typed(heading).to_lowercase();
    let mut parts = key.split('*');
    let first = parts.next().unwrap_or_default();
    let last = parts.next_back().unwrap_or_default();
    let middle = heading
        .strip_prefix(first)
        .and_then(|rest| rest.strip_suffix(last));
    middle.is_some_and(|middle| {
        parts
            .try_fold(middle, |rest, part| Some(rest.split_once(part)?.1))
            .is_some()
    })
}

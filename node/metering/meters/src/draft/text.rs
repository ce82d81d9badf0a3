//! Writes a draft as TOML, with one line for each point.

use std::collections::BTreeMap;

use toml::{Table, Value};

use super::{Draft, settled};
use crate::base::advice::Advice;
use crate::base::decision::{Key, kilowatt_hours};
use crate::base::error::{Error, Question};
use crate::options::{Column, OPEN};
use crate::output::outline::Outline;
use crate::output::saved_layout::{comment, head, quoted_key};
use crate::saved::{Layout, NEGATIVE};

/// Limit on each list of comments.
const MAX_FINDINGS: usize = 10;
/// Limit on the names of the columns that measure something else.
const MAX_MEASUREMENTS: usize = 300;
const SUMS: &str = r#"# A direction is "drawn", "fed-in" or "ignore". A meter's values add up, so ignore whatever another line contains."#;
const COLUMNS: &str = r#"# For a separate meter, add meter = "NAME". A unit is "kWh", "Wh", "Ws", "kW" or "W"; `counter` is true or false."#;
const SIGNS: &str = r#"# A column with `negative` is nearly always below 0. Say whether these numbers were "drawn" or "fed-in"."#;

impl Draft {
    /// The first question about a file, with this draft as the advice. Flags are advised only if they answer
    /// every point.
    pub(crate) fn question(&self, first: Question) -> Error {
        if self.open_points() == 0 {
            return Error::Question(Box::new(first)).published(self.given.syntax);
        }
        let lines = self.lines(&self.given).join("\n");
        let mut advice = Advice::layout(format!("these lines:\n{lines}"));
        let keys = self.keys.keys().copied().filter(|key| key.has_flag_with_value());
        if keys.clone().count() == self.open_points()
            && self.findings.is_empty()
            && let Some(flags) = keys
                .map(Advice::choices)
                .reduce(|all, next| all.then("; and ", next))
        {
            advice = flags.then("; or ", advice);
        }
        Error::Ask {
            question: first.finding,
            flag: advice.render(self.given.syntax),
        }
    }

    /// Like [`Layout::to_toml`], but what the saved layout has only guessed is left open.
    pub fn to_toml(&self, saved: &Layout, comments: &[String]) -> String {
        let saved = Layout {
            guesses: self.given.guesses,
            ..saved.clone()
        };
        [head(comments), self.lines(&saved)].concat().join("\n") + "\n"
    }

    /// All that a layout states, with the open points in place of what it says about them.
    fn lines(&self, layout: &Layout) -> Vec<String> {
        let layout = self.without_guesses(layout);
        let points = self.points();
        let mut stated = BTreeMap::new();
        for (key, value) in layout.keys() {
            match value {
                Value::Table(map) => {
                    stated.extend(map.into_iter().map(|(name, value)| (path(&key, &name), value)))
                }
                value => _ = stated.insert(key, value),
            }
        }
        stated.extend(
            layout
                .answers()
                .map(|(what, is_right)| (path("accepted", what), is_right.into())),
        );
        points.iter().for_each(|(path, ..)| _ = stated.remove(path));
        let mut lines: Vec<String> = stated
            .iter()
            .map(|(path, value)| format!("{path} = {value}"))
            .collect();
        if !points.is_empty() {
            lines.push("# Replace each question mark with your answer.".to_owned());
        }
        lines.extend(
            self.findings
                .iter()
                .take(MAX_FINDINGS)
                .map(|finding| comment(finding)),
        );
        if !points.is_empty() {
            lines.extend(self.hints.iter().take(MAX_FINDINGS).map(|hint| comment(hint)));
        }
        if !(self.open_columns.is_empty() && self.registers.is_empty()) {
            lines.push(SUMS.to_owned());
        }
        lines.extend((!self.open_columns.is_empty()).then(|| COLUMNS.to_owned()));
        lines.extend((!self.signs.is_empty()).then(|| SIGNS.to_owned()));
        lines.extend(self.measurements().filter(|_| !points.is_empty()));
        if !self.lists_columns() && !points.is_empty() {
            let total = |one: &Outline| comment(&format!("{}: {}", one.name, self.total(one)));
            lines.extend(self.columns.iter().take(MAX_FINDINGS).map(total));
        }
        lines.extend(
            points
                .iter()
                .map(|(path, value, remark)| format!("{path} = {value}  {}", comment(remark))),
        );
        lines.extend(layout.table_lines());
        lines
    }

    /// A column's plain sum differs from its energy where rows repeat, are of gas, or restart a counter.
    fn total(&self, column: &Outline) -> String {
        let Some(energy) = self.likely_energy.get(&column.name) else {
            return column.total.describe();
        };
        let likely = kilowatt_hours(*energy);
        if column.total.watt_hours().map(kilowatt_hours).as_ref() == Some(&likely) {
            return column.total.describe();
        }

        match column.total.range {
            Some((min, max)) if min < 0.0 => {
                format!("{likely} without signs, in numbers from {min} to {max}")
            }
            _ => likely,
        }
    }

    /// The comment that names the columns that measure something else.
    fn measurements(&self) -> Option<String> {
        let (named, others) = self
            .measurements
            .split_at(self.measurements.len().min(MAX_MEASUREMENTS));
        named.first()?;
        let more = match others.len() {
            0 => String::new(),
            count => format!(" and {count} more"),
        };
        Some(comment(&format!(
            "Ignored, since they measure something else: {}{more}",
            named.join(", ")
        )))
    }

    /// The path, the value and a remark for each line that the draft adds.
    fn points(&self) -> Vec<(String, Value, String)> {
        let lists_columns = self.lists_columns();
        let mut points = Vec::new();
        for one in self.columns.iter().filter(|_| lists_columns) {
            points.push((path("columns", &one.name), self.entry(one), self.total(one)));
        }
        for (name, remark) in &self.roles {
            points.retain(|(known, ..)| *known != path("columns", name));
            points.push((path("columns", name), OPEN.into(), remark.clone()));
        }
        for (name, finding) in &self.flags {
            let entry = Table::from_iter([("estimated".to_owned(), OPEN.into())]);
            points.push((
                path("columns", name),
                entry.into(),
                format!(r#"the flags of estimates, such as ["E"]: {finding}"#),
            ));
        }
        for (name, energy) in &self.registers {
            points.push((
                path("registers", name),
                OPEN.into(),
                energy.map_or_else(|| "its direction".to_owned(), kilowatt_hours),
            ));
        }
        for (what, option) in &self.confirmations {
            points.push((
                path("accepted", what),
                OPEN.into(),
                format!("true if that is right; otherwise false, and use {option}"),
            ));
        }
        for (key, finding) in self
            .keys
            .iter()
            .filter(|(key, _)| !(lists_columns && **key == Key::Flow))
        {
            let (name, values) = key.syntax();

            points.push((name.to_owned(), OPEN.into(), format!("{values}: {finding}")));
        }
        points
    }

    fn entry(&self, column: &Outline) -> Value {
        let is_open = self.open_columns.contains(&column.name);
        let has_open_sign = self.signs.contains(&column.name);
        if !is_open && column.is_taken == Some(false) {
            return Value::try_from(settled(column)).expect("layouts have only TOML's types");
        }
        let mut entry = Table::try_from(&column.entry).expect("layouts have only TOML's types");
        if let Some(flow) = self.given.negative_flow(&column.name) {
            let flow = Value::try_from(flow).expect("layouts have only TOML's types");
            entry.insert(NEGATIVE.to_owned(), flow);
        }
        for (key, is_open) in [
            (Key::Flow.name(), is_open),
            (Key::Unit.name(), is_open && !column.has_unit),
            (Key::Counter.name(), is_open && !column.has_form),
            (NEGATIVE, has_open_sign),
        ] {
            if is_open {
                entry.insert(key.to_owned(), OPEN.into());
            }
        }
        entry.into()
    }

    /// Removes what would confirm an open point, or override its answer.
    fn without_guesses(&self, layout: &Layout) -> Layout {
        let mut layout = layout.clone();
        let is_open = |key| self.keys.contains_key(&key);
        layout.accepted.retain(|what| !self.guesses.contains(what));
        layout.options.flow.take_if(|_| self.lists_columns());
        if layout.series_period.is_some() {
            // `Layout::into_series` has added these, and adds them again.
            layout.options.peak_kw = None;
            layout
                .options
                .columns
                .retain(|_, column| matches!(column, Column::Role(_)));
        }
        for table in &mut layout.tables {
            let read = &mut table.read;
            read.time_zone.take_if(|_| is_open(Key::Zone));
            read.stamp.take_if(|_| is_open(Key::Stamp));
            read.dates.take_if(|_| is_open(Key::Dates));
            read.decimal.take_if(|_| is_open(Key::Decimal));
            read.columns.retain(|name, _| !self.open_columns.contains(name));
            table
                .fallbacks
                .retain(|name, of| !self.open_columns.contains(name) && !self.open_columns.contains(of));
            for column in read.columns.values_mut() {
                if let Column::Values(values) = column {
                    values.flow.take_if(|_| is_open(Key::Flow));
                    values.counter.take_if(|_| is_open(Key::Counter));
                }
            }
        }
        layout
    }
}

fn path(key: &str, name: &str) -> String {
    format!("{key}.{}", quoted_key(name))
}

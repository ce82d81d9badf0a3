//! Writes a draft as TOML, with one line for each point.

use std::collections::BTreeMap;

use toml::{Table, Value};

use super::{Draft, settled};
use crate::base::decision::{Key, kilowatt_hours};
use crate::base::error::{Error, Question};
use crate::options::{Column, OPEN};
use crate::output::outline::Outline;
use crate::output::saved_layout::{comment, head, quoted_key};
use crate::saved::Layout;

/// Limit on each list of comments.
const MOST_FINDINGS: usize = 10;
const SUMS: &str = r#"# A direction is "drawn", "fed-in" or "ignore". A meter's values add up, so ignore whatever another line contains."#;
const COLUMNS: &str = r#"# For a separate meter, add meter = "NAME". A unit is "kWh", "Wh", "kW" or "W"; `counter` is true or false."#;

impl Draft {
    /// The first question about a file, with this draft as the advice. Flags are advised only if they answer every point.
    pub(crate) fn question(&self, first: Question) -> Error {
        if self.open_points() == 0 {
            return Error::Question(Box::new(first)).published();
        }
        let flag = |key: &Key| key.syntax().2.map(|flag| format!("{flag}; "));
        let flags: Vec<String> = self.keys.keys().filter_map(flag).collect();
        let flags = if flags.len() == self.open_points() && self.findings.is_empty() {
            flags.join("and ") + "or "
        } else {
            String::new()
        };
        let lines = self.lines(&self.given).join("\n");
        Error::Ask {
            question: first.finding,
            flag: format!("{flags}--layout FILE with these lines:\n{lines}"),
        }
    }

    /// Like [`Layout::to_toml`], but what the saved layout has only guessed is left open.
    pub fn to_toml(&self, saved: &Layout, comments: &[String]) -> String {
        let saved = Layout {
            no_guess: self.given.no_guess,
            ..saved.clone()
        };
        [head(comments), self.lines(&saved)].concat().join("\n") + "\n"
    }

    /// All that a layout states, with the open points in place of what it says about them.
    fn lines(&self, layout: &Layout) -> Vec<String> {
        let (layout, points) = (self.without_guesses(layout), self.points());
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
                .accepted
                .iter()
                .map(|what| (path("accepted", what), true.into())),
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
                .take(MOST_FINDINGS)
                .map(|finding| comment(finding)),
        );
        if !(self.open_columns.is_empty() && self.registers.is_empty()) {
            lines.push(SUMS.to_owned());
        }
        if !self.open_columns.is_empty() {
            lines.push(COLUMNS.to_owned());
        } else if !points.is_empty() {
            let total = |one: &Outline| comment(&format!("{}: {}", one.name, one.total.describe()));
            lines.extend(self.columns.iter().take(MOST_FINDINGS).map(total));
        }
        lines.extend(
            points
                .iter()
                .map(|(path, value, remark)| format!("{path} = {value}  {}", comment(remark))),
        );
        lines.extend(layout.table_lines());
        lines
    }

    /// The path, the value and a remark for each line that the draft adds.
    fn points(&self) -> Vec<(String, Value, String)> {
        let lists_columns = !self.open_columns.is_empty();
        let mut points = Vec::new();
        for one in self.columns.iter().filter(|_| lists_columns) {
            points.push((path("columns", &one.name), self.entry(one), one.total.describe()));
        }
        for (name, finding) in &self.roles {
            points.retain(|(known, ..)| *known != path("columns", name));
            points.push((
                path("columns", name),
                OPEN.into(),
                format!(r#""meter", "register" or "ignore": {finding}"#),
            ));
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
            let (name, values, _) = key.syntax();

            points.push((name.to_owned(), OPEN.into(), format!("{values}: {finding}")));
        }
        points
    }

    fn entry(&self, column: &Outline) -> Value {
        if !self.open_columns.contains(&column.name) {
            return Value::try_from(settled(column)).expect("layouts have only TOML's types");
        }
        let mut entry = Table::try_from(&column.entry).expect("layouts have only TOML's types");
        for (key, is_open) in [
            (Key::Flow, true),
            (Key::Unit, !column.has_unit),
            (Key::Counter, !column.has_form),
        ] {
            if is_open {
                entry.insert(key.syntax().0.to_owned(), OPEN.into());
            }
        }
        entry.into()
    }

    /// Removes what would confirm an open point, or override its answer.
    fn without_guesses(&self, layout: &Layout) -> Layout {
        let mut layout = layout.clone();
        let is_open = |key| self.keys.contains_key(&key);
        layout.accepted.retain(|what| !self.guesses.contains(what));
        layout.options.flow.take_if(|_| !self.open_columns.is_empty());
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

//! Builds a layout from reports, and writes it as TOML.

use serde::Serialize;
use toml::{Table, Value};
use toml_writer::{ToTomlKey as _, TomlKeyBuilder};

use crate::output::report::Report;
use crate::saved::{Guesses, Layout, SavedTable};

impl Layout {
    /// The first line of a saved layout.
    pub const FIRST_LINE: &str =
        "# Saved by `gridseal import --save-layout`. Files of another shape are refused.";

    /// This layout, so that its reports can be passed to [`Self::record`]. It is never strict, and allows
    /// guesses.
    pub fn to_recording(&self) -> Self {
        Self {
            is_recording: true,
            guesses: Guesses::Pass,
            ..self.clone()
        }
    }

    /// Saves the tables of a file with their guesses, which [`crate::Draft::to_toml`] opens again.
    pub fn record(&mut self, report: &Report) {
        for table in &report.tables {
            table.clone().merge_into(&mut self.tables);
        }
    }

    /// Accepts the assumptions that remain when a file is read by the saved tables.
    pub fn accept(&mut self, report: &Report) {
        let made = report.assumed.iter().map(|one| one.what.clone());
        self.accepted
            .extend(made.filter(|what| !self.denied.contains(what)));
    }

    /// The layout as a file, with `comments` at its top.
    pub fn to_toml(&self, comments: &[String]) -> String {
        let mut lines = head(comments);
        if !self.denied.is_empty() {
            lines.push(String::new());
            let line = |(what, is_right)| format!("accepted.{} = {is_right}", quoted_key(what));
            lines.extend(self.answers().map(line));
        } else if !self.accepted.is_empty() {
            lines.push("\naccepted = [".to_owned());
            lines.extend(
                self.accepted
                    .iter()
                    .map(|what| format!("    {},", Value::from(what.as_str()))),
            );
            lines.push("]".to_owned());
        }
        section("", &self.keys(), &mut lines);
        lines.extend(self.table_lines());
        lines.join("\n") + "\n"
    }

    /// The guesses that it answers, and whether they are right.
    pub(crate) fn answers(&self) -> impl Iterator<Item = (&str, bool)> {
        let accepted = self.accepted.iter().map(|what| (what.as_str(), true));
        accepted.chain(self.denied.iter().map(|what| (what.as_str(), false)))
    }

    pub(crate) fn table_lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for table in &self.tables {
            lines.push("\n[[table]]".to_owned());
            section("table.", table, &mut lines);
            lines.push("\n[table.read]".to_owned());
            section("table.read.", &table.read, &mut lines);
        }
        lines
    }
}

/// The first lines of a saved layout.
pub(crate) fn head(comments: &[String]) -> Vec<String> {
    std::iter::once(Layout::FIRST_LINE.to_owned())
        .chain(comments.iter().map(|line| comment(line)))
        .collect()
}

pub(crate) fn comment(text: &str) -> String {
    format!("# {}", text.replace(char::is_control, " "))
}

/// Appends the fields that are not empty, with a line for each entry of a map.
fn section(prefix: &str, fields: &impl Serialize, lines: &mut Vec<String>) {
    let mut maps = Vec::new();
    for (key, value) in Table::try_from(fields).expect("layouts have only TOML's types") {
        match value {
            Value::Array(list) if list.is_empty() => {}
            Value::Table(map) if map.is_empty() => {}
            Value::Table(map) => {
                maps.push(format!("\n[{prefix}{key}]"));
                maps.extend(
                    map.iter()
                        .map(|(name, value)| format!("{} = {value}", quoted_key(name))),
                );
            }
            value => lines.push(format!("{key} = {value}")),
        }
    }
    lines.append(&mut maps);
}

/// A key in double quotes, even if it needs none, so that all headings look alike.
pub(crate) fn quoted_key(name: &str) -> String {
    TomlKeyBuilder::new(name).as_basic().to_toml_key()
}

impl SavedTable {
    /// Adds it to a list, or completes the table there that has its headings.
    pub(crate) fn merge_into(self, tables: &mut Vec<Self>) {
        let Some(known) = tables.iter_mut().find(|known| known.headings == self.headings) else {
            return tables.push(self);
        };
        known.step_seconds.extend(self.step_seconds);
        known.row_types.extend(self.row_types);
        known.takes_grid |= self.takes_grid;
        known.fallbacks.extend(self.fallbacks);
        known.unused.retain(|name| self.unused.contains(name));
        known.read = std::mem::take(&mut known.read).or(self.read);
    }
}

//! Layouts that answer a question.
//!
//! An entry is filled in only if the file shows its role. The others are `"?"`, and such a template is
//! refused until it is edited.

use std::collections::{BTreeMap, BTreeSet};

use super::candidate::Candidate;
use super::series::Series;
use crate::base::advice::Advice;
use crate::base::energy::Flow;
use crate::options::OPEN;

pub(super) fn quoted(text: &str) -> String {
    toml::Value::from(text).to_string()
}

pub(super) fn flow_name(flow: Flow) -> &'static str {
    match flow {
        Flow::Drawn => "drawn",
        Flow::FedIn => "fed-in",
    }
}

/// `--layout FILE with columns = { … }`: the `settled` columns, and an open choice for each other column in
/// `open`.
pub(super) fn layout(table: &Candidate<'_>, settled: &[Series], open: &[usize]) -> Advice {
    with(table, settled, open, |_| "")
}

/// The same, with `more` settings for each settled column.
pub(super) fn with<T: std::fmt::Display>(
    table: &Candidate<'_>,
    settled: &[Series],
    open: &[usize],
    more: impl Fn(&Series) -> T,
) -> Advice {
    Template::new(table, settled, more).option(open)
}

/// A table's headings, and the entries of its settled columns.
#[derive(Clone, Default)]
pub(super) struct Template {
    names: Vec<String>,
    roles: BTreeMap<usize, String>,
}

impl Template {
    pub(super) fn new<T: std::fmt::Display>(
        table: &Candidate<'_>,
        settled: &[Series],
        more: impl Fn(&Series) -> T,
    ) -> Self {
        let mut counts = BTreeMap::<&String, usize>::new();
        for name in &table.names {
            *counts.entry(name).or_default() += 1;
        }

        let mut roles = BTreeMap::new();
        for one in settled {
            // An entry applies to all columns with its heading, so it can't name the meter of only one.
            let is_repeated = counts[&table.names[one.column]] > 1;
            let meter = one
                .meter
                .as_deref()
                .filter(|meter| !is_repeated && Some(*meter) != table.headings[one.column].meter.as_deref());
            let meter = meter
                .map(|meter| format!("meter = {}, ", quoted(meter)))
                .unwrap_or_default();
            let flow = flow_name(one.flow.unwrap_or(Flow::Drawn));
            roles.insert(one.column, format!("{{ {meter}flow = \"{flow}\"{} }}", more(one)));
        }
        Self {
            names: table.names.clone(),
            roles,
        }
    }

    pub(super) fn unsettle(&mut self, columns: &[usize]) {
        self.roles.retain(|column, _| !columns.contains(column));
    }

    /// The option, with an open choice for each column in `open` that is not settled.
    pub(super) fn option(self, open: &[usize]) -> Advice {
        let mut roles: BTreeMap<usize, String> = open.iter().map(|column| (*column, quoted(OPEN))).collect();
        roles.extend(self.roles);

        // A heading can be a key only once.
        let mut names = BTreeSet::new();
        roles.retain(|column, _| names.insert(&self.names[*column]));

        let entries = roles
            .iter()
            .map(|(column, role)| (self.names[*column].as_str(), role.as_str()));
        let help = "{ flow = \"drawn\" }, { flow = \"fed-in\" } or \"ignore\". Columns add up, so ignore parts of another column; \
        for a separate meter, add meter = \"NAME\"";
        option("columns", entries, help)
    }
}

/// `--layout FILE with registers = { … }`; `None` is an open choice.
pub(super) fn registers(meanings: &BTreeMap<String, Option<&str>>) -> Advice {
    let roles: Vec<String> = meanings
        .values()
        .map(|meaning| quoted(meaning.unwrap_or(OPEN)))
        .collect();
    let entries = meanings
        .keys()
        .map(String::as_str)
        .zip(roles.iter().map(String::as_str));
    let help = "\"drawn\", \"fed-in\" or \"ignore\". Registers add up, so ignore parts of another register";
    option("registers", entries, help)
}

fn option<'a>(key: &str, entries: impl Iterator<Item = (&'a str, &'a str)> + Clone, help: &str) -> Advice {
    let open = quoted(OPEN);
    let comment = if entries.clone().any(|(_, role)| role == open) {
        format!(" # replace each {open} with {help}")
    } else {
        String::new()
    };
    let entries: Vec<String> = entries
        .map(|(name, role)| format!("{} = {role}", quoted(name)))
        .collect();
    Advice::layout(format!("{key} = {{ {} }}{comment}", entries.join(", ")))
}

//! Layouts that a question suggests as its answer. Followed as they are, they never count energy twice.

use std::collections::{BTreeMap, BTreeSet};

use super::candidate::Candidate;
use super::series::Series;
use crate::energy::Flow;

pub(super) fn quoted(text: &str) -> String {
    toml::Value::from(text).to_string()
}

pub(super) fn flow_name(flow: Flow) -> &'static str {
    match flow {
        Flow::Drawn => "drawn",
        Flow::FedIn => "fed-in",
    }
}

/// `--layout FILE with columns = { … }`, listing exactly these columns.
pub(super) fn layout(table: &Candidate<'_>, series: &[Series]) -> String {
    with(table, series, |_| "")
}

/// The same, with `more` settings for each column.
pub(super) fn with(
    table: &Candidate<'_>,
    series: &[Series],
    more: impl Fn(&Series) -> &'static str,
) -> String {
    let mut names = BTreeSet::new();
    let mut counts = BTreeMap::<&String, usize>::new();
    for name in &table.names {
        *counts.entry(name).or_default() += 1;
    }
    let column = |one: &Series| {
        let name = &table.names[one.column];
        let is_repeated = counts[name] > 1;
        let meter = one
            .meter
            .as_deref()
            .filter(|meter| !is_repeated && Some(*meter) != table.headings[one.column].meter.as_deref());
        let meter = meter
            .map(|meter| format!("meter = {}, ", quoted(meter)))
            .unwrap_or_default();
        let flow = flow_name(one.flow.unwrap_or(Flow::Drawn));
        format!("{} = {{ {meter}flow = \"{flow}\"{} }}", quoted(name), more(one))
    };
    let distinct = series.iter().filter(|one| names.insert(&table.names[one.column]));
    format!(
        "--layout FILE with columns = {{ {} }}",
        distinct.map(column).collect::<Vec<_>>().join(", ")
    )
}

/// Gives a column a meter of its own, named after its heading.
pub(super) fn own_meter(table: &Candidate<'_>, one: &Series) -> Series {
    let label = &table.headings[one.column].label;
    let name = if label.is_empty() {
        table.name(one.column)
    } else {
        label.clone()
    };
    Series {
        meter: Some(name),
        ..one.clone()
    }
}

/// The likeliest reading of a column whose direction is unknown, beside columns whose direction is known.
pub(super) fn guess(table: &Candidate<'_>, one: &Series, known: &[Series]) -> Series {
    let has = |flow: Flow| {
        known
            .iter()
            .any(|other| other.meter == one.meter && other.flow == Some(flow))
    };
    let is_fed_in = table.is_diurnal(one.column) || alternates(table, one, known);
    let flow = one
        .flow
        .unwrap_or(if is_fed_in { Flow::FedIn } else { Flow::Drawn });
    let one = Series {
        flow: Some(flow),
        ..one.clone()
    };
    if has(flow) || known.is_empty() && one.meter.is_none() {
        own_meter(table, &one)
    } else {
        one
    }
}

/// Whether a column mostly has values while a drawn column has none. A connection rarely draws and feeds in at the same time.
pub(super) fn alternates(table: &Candidate<'_>, one: &Series, known: &[Series]) -> bool {
    let mut drawn = known
        .iter()
        .filter(|other| other.flow == Some(Flow::Drawn))
        .take(8);
    drawn.any(|other| {
        let pairs = table
            .numbers(one.column)
            .into_iter()
            .zip(table.numbers(other.column));
        let pairs: Vec<_> = pairs
            .filter_map(|(own, other)| own.filter(|own| *own != 0.0).zip(other))
            .collect();
        pairs.iter().filter(|(_, other)| *other == 0.0).count() * 2 > pairs.len()
    })
}

//! Columns of quality flags: finds them by heading or content, and asks about flags that are not understood.

use std::collections::{BTreeMap, BTreeSet};

use super::candidate::Candidate;
use super::suggest::quoted;
use super::{Descriptors, Notes, TimeColumns};
use crate::base::advice::Advice;
use crate::base::decision::{Point, Reason};
use crate::base::error::Error;
use crate::heading::exclusions::Exclusion;
use crate::heading::{Heading, flag};
use crate::options::Column;

/// How a column marks estimates.
#[derive(Clone, Debug)]
pub(crate) enum Flags {
    /// `Actual`, `Estimated`
    Words,
    /// By this answer to its heading: true under `Estimated`, false under `Measured`.
    Boolean(bool),
    /// By the flags that the layout lists.
    Listed(Vec<String>),
    /// Also by a placeholder such as `N/A`, since measured values are marked in another way.
    OrPlaceholder(Box<Self>),
}

impl Flags {
    fn of(table: &Candidate<'_>, column: usize) -> Self {
        let heading = &table.headings[column];
        let is_estimated = heading.is("estimated")
            || heading.is("estimate")
            || heading.is("isestimated")
            || flag::mentions(&table.names[column]).0 && !heading.is("e") && !heading.is_part();
        let is_measured = ["actual", "measured", "isactual", "ismeasured", "real", "gemessen"]
            .iter()
            .any(|word| heading.is(word));
        match table.role(column) {
            Some(Column::Quality { estimated }) => Self::Listed(estimated.clone()),
            _ if is_estimated != is_measured => Self::Boolean(is_estimated),
            _ => Self::Words,
        }
    }

    /// Makes placeholders count as estimates, unless they are what the column has for ordinary values.
    fn with_placeholders(self, table: &Candidate<'_>, column: usize) -> Self {
        let is_measured = |cell: &str| cell.is_empty() || self.is_estimate(cell) == Some(false);
        if !matches!(self, Self::Listed(_)) && raw_cells(table, column).any(is_measured) {
            Self::OrPlaceholder(Box::new(self))
        } else {
            self
        }
    }

    /// Whether a flag counts as an estimate only because it gives no grade.
    pub(crate) fn is_ungraded(&self, text: &str) -> bool {
        matches!(self, Self::OrPlaceholder(_)) && flag::is_placeholder(text)
    }

    /// `None` if the flag is unknown.
    pub(crate) fn is_estimate(&self, text: &str) -> Option<bool> {
        match self {
            Self::OrPlaceholder(_) if flag::is_placeholder(text) => Some(true),
            Self::OrPlaceholder(flags) => flags.is_estimate(text),
            Self::Words => flag::is_estimate(text),
            Self::Boolean(marks) => flag::boolean(text)
                .map(|is| is == *marks)
                .or_else(|| flag::is_estimate(text)),
            Self::Listed(flags) => Some(flags.iter().any(|flag| flag == text.trim())),
        }
    }
}

/// The sampled cells of a column, with empty ones and placeholders.
fn raw_cells<'a>(table: &'a Candidate<'_>, column: usize) -> impl Iterator<Item = &'a str> {
    table
        .sample
        .rows
        .iter()
        .filter_map(move |row| Some(row.get(column)?.trim()))
}

/// Whether a heading says that its column grades the values. A `Status` may be that of a device.
fn is_grading(heading: &Heading) -> bool {
    let has = |words: &[&str]| words.iter().any(|word| heading.is(word));
    has(&[
        "quality",
        "qualityflag",
        "qualitat",
        "qualite",
        "kwaliteit",
        "kvalitet",
        "calidad",
        "laatu",
        "estimated",
        "readtype",
    ]) || has(&["read", "reading"]) && has(&["type", "flag"])
}

/// Adds the columns whose cells show that they are flags.
pub(super) fn find(table: &Candidate<'_>, when: &TimeColumns, descriptors: &mut Descriptors) {
    let meanings = |column: usize| {
        let flags = Flags::of(table, column);
        table
            .texts(column)
            .into_iter()
            .map(move |text| (text, flags.is_estimate(text)))
    };
    let has_estimates = |column: &usize| meanings(*column).any(|(_, meaning)| meaning == Some(true));
    let times = when.columns();
    let is_free = |column: &usize| {
        let heading = &table.headings[*column];
        let is_code = || {
            !heading.may_be_energy()
                && (is_grading(heading) || matches!(Flags::of(table, *column), Flags::Boolean(_)))
                && table.cells(*column).all(|cell| cell.trim().len() == 1)
        };
        let is_amount = |cell: &str| {
            cell.trim_start()
                .trim_start_matches(['$', '£', '€', ' '])
                .starts_with(|c: char| c.is_ascii_digit() || c == '-')
        };
        table.role(*column).is_none()
            && !times.contains(column)
            && !descriptors.has(*column)
            && !heading.is_time_zone()
            && heading.foreign != Some(Exclusion::Price)
            && (!table.cells(*column).next().is_some_and(is_amount) || is_code())
    };
    let free: Vec<usize> = (0..table.names.len()).filter(is_free).collect();
    let is_flags = |column: &usize| {
        let all: Vec<_> = meanings(*column).collect();
        let is_named =
            is_grading(&table.headings[*column]) || matches!(Flags::of(table, *column), Flags::Boolean(_));
        let has = |meaning| all.iter().any(|(_, own)| *own == meaning);
        let is_spelled_out = all
            .iter()
            .any(|(text, meaning)| meaning.is_some() && flag::is_spelled_out(text));
        // `E` and `W` are German flags, but also east and west.
        let may_be_compass = all.iter().any(|(text, _)| text.eq_ignore_ascii_case("w"))
            && !["flag", "kennzeichen", "wertart"]
                .iter()
                .any(|word| table.headings[*column].is(word));
        let has_ungraded = has(Some(false)) && raw_cells(table, *column).any(flag::is_placeholder);
        let are_letters = has(Some(false))
            && !may_be_compass
            && !has(None)
            && all
                .iter()
                .all(|(text, _)| text.len() <= 5 && !text.starts_with('L'));
        let may_change = !table.sample.is_complete && !has(None) && (is_named || is_spelled_out);
        has(Some(true)) && (is_named || is_spelled_out || are_letters)
            || is_named && all.len() > 1
            || has_ungraded && (is_named || is_spelled_out)
            || may_change
    };
    if let TimeColumns::Day { times, .. } = when {
        let is_known = |column: &usize| meanings(*column).any(|(_, meaning)| meaning.is_some());
        let mut each: Vec<usize> = free
            .iter()
            .copied()
            .filter(is_known)
            .chain(descriptors.qualities.clone())
            .collect();
        each.sort_unstable();
        if each.len() == times.columns.len() {
            descriptors.day_flags = times.columns.keys().copied().zip(each.clone()).collect();
            descriptors.qualities = each;
            return;
        } else if each.len() > 2 {
            return;
        }
    }
    let named = &descriptors.qualities;
    if table.is_series || named.iter().any(|column| table.role(*column).is_some()) {
        return;
    }
    let found: Vec<usize> = free.iter().copied().filter(is_flags).collect();
    if named.is_empty() || found.iter().any(has_estimates) && !named.iter().any(has_estimates) {
        // A flag that never changes keeps its place beside its own column of values.
        let is_sibling = |column: &usize| {
            !found.is_empty()
                && meanings(*column).all(|(_, meaning)| meaning == Some(false))
                && found.iter().any(|other| {
                    table
                        .cells(*column)
                        .next()
                        .is_some_and(|text| table.texts(*other).contains(text))
                })
        };
        descriptors.qualities = free
            .iter()
            .copied()
            .filter(|column| found.contains(column) || is_sibling(column))
            .collect();
    }
}

/// How to read each of these columns. Unknown flags that vary are listed, or a question if the column is known to grade values.
pub(super) fn flags(
    table: &Candidate<'_>,
    columns: &[usize],
    notes: &mut Notes,
) -> Result<BTreeMap<usize, Flags>, Error> {
    let all: BTreeMap<_, _> = columns
        .iter()
        .map(|column| {
            (
                *column,
                Flags::of(table, *column).with_placeholders(table, *column),
            )
        })
        .collect();
    for (column, flags) in all.iter().filter(|_| !table.is_series) {
        let texts = table.texts(*column);
        let names_column = |text: &str| {
            table
                .names
                .iter()
                .any(|name| name.len() > 2 && text.contains(name))
        };
        let with = |meaning| {
            let texts = texts
                .iter()
                .filter(|text| flags.is_estimate(text) == meaning && !names_column(text));
            texts.take(12).map(|text| quoted(text)).collect::<Vec<_>>()
        };
        let unknown = with(None);
        if unknown.is_empty()
            || texts.len() == 1 && table.cells(*column).count() * 2 > table.sample.rows.len()
        {
            continue;
        }
        let name = table.name(*column);
        if is_grading(&table.headings[*column])
            && table.role(*column).is_none()
            && table.saved.is_none()
            && table.known.is_none()
        {
            let ungraded: BTreeSet<String> = raw_cells(table, *column)
                .filter(|cell| flags.is_ungraded(cell))
                .map(quoted)
                .collect();
            return Err(Error::ask(
                Point::Flags(name.clone()),
                format!(
                    "line {}: {} in {name} could mark measured or estimated values",
                    table.line,
                    unknown.join(", ")
                ),
                Advice::layout(format!(
                    "columns = {{ {} = {{ estimated = [{}] }} }} # remove the flags of measured values",
                    quoted(&name),
                    [with(Some(true)), Vec::from_iter(ungraded), unknown]
                        .concat()
                        .join(", ")
                )),
            ));
        }
        notes.skip(
            Reason::Known,
            format!("the flags {} in {name}", unknown.join(", ")),
            "not understood; their values count as measured",
        );
    }
    Ok(all)
}

//! Columns of quality flags: finds them by heading or content, and asks about flags that are not understood.

use std::collections::{BTreeMap, BTreeSet};

use super::candidate::Candidate;
use super::suggest::quoted;
use super::{Descriptors, Notes, Series, TimeColumns};
use crate::base::advice::Advice;
use crate::base::decision::{Point, Reason};
use crate::base::error::Error;
use crate::base::number::is_present;
use crate::heading::exclusions::Exclusion;
use crate::heading::{Heading, flag};
use crate::options::Column;

/// A longer text is no abbreviation of a flag.
const MAX_ABBREVIATION_BYTES: usize = 5;
/// A question or a note lists this many flags of each meaning.
const MAX_LISTED_FLAGS: usize = 12;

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
        let (mentions_estimates, _) = flag::mentions(&table.names[column]);
        let is_estimated = table.has_word(column, &["estimated", "estimate", "isestimated"])
            || mentions_estimates && !heading.is("e") && !heading.is_part();
        let is_measured = table.has_word(
            column,
            &["actual", "measured", "isactual", "ismeasured", "real", "gemessen"],
        );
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
                .map(|answer| answer == *marks)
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

/// Whether a heading announces flags, or asks whether the values are estimated or measured.
fn is_named_for_flags(table: &Candidate<'_>, column: usize) -> bool {
    is_grading(&table.headings[column]) || matches!(Flags::of(table, column), Flags::Boolean(_))
}

/// A column's texts, each with whether it marks an estimate, if that is known.
fn meanings<'a>(table: &'a Candidate<'_>, column: usize) -> impl Iterator<Item = (&'a str, Option<bool>)> {
    let flags = Flags::of(table, column);
    table
        .texts(column)
        .into_iter()
        .map(move |text| (text, flags.is_estimate(text)))
}

/// Whether nothing rules flags out. Numbers do, except for single digits under a fitting heading.
fn may_have_flags(table: &Candidate<'_>, column: usize) -> bool {
    let heading = &table.headings[column];
    if table.role(column).is_some() || heading.is_time_zone() || heading.foreign == Some(Exclusion::Price) {
        return false;
    }

    let is_amount = |cell: &str| {
        cell.trim_start()
            .trim_start_matches(['$', '£', '€', ' '])
            .starts_with(|c: char| c.is_ascii_digit() || c == '-')
    };
    let has_codes = || {
        !heading.may_be_energy()
            && is_named_for_flags(table, column)
            && table.cells(column).all(|cell| cell.trim().len() == 1)
    };
    !table.cells(column).next().is_some_and(is_amount) || has_codes()
}

/// Whether a column's texts show that they are flags.
fn has_flags(table: &Candidate<'_>, column: usize) -> bool {
    let all: Vec<_> = meanings(table, column).collect();
    let has = |meaning| all.iter().any(|(_, own)| *own == meaning);
    let has_estimates = has(Some(true));
    let has_measured = has(Some(false));
    let are_all_known = !has(None);

    let is_named = is_named_for_flags(table, column);
    let is_spelled_out = all
        .iter()
        .any(|(text, meaning)| meaning.is_some() && flag::is_spelled_out(text));
    if is_named || is_spelled_out {
        let has_ungraded = has_measured && raw_cells(table, column).any(flag::is_placeholder);
        let may_change = !table.sample.is_complete && are_all_known;
        return has_estimates || is_named && all.len() > 1 || has_ungraded || may_change;
    }

    // Bare abbreviations need more evidence. `E` and `W` are German flags, but also east and west.
    let may_be_compass = all.iter().any(|(text, _)| text.eq_ignore_ascii_case("w"))
        && !table.has_word(column, &["flag", "kennzeichen", "wertart"]);
    let are_abbreviations = all
        .iter()
        .all(|(text, _)| text.len() <= MAX_ABBREVIATION_BYTES && !text.starts_with('L'));
    has_estimates && has_measured && are_all_known && are_abbreviations && !may_be_compass
}

/// Adds the columns whose cells show that they are flags.
pub(super) fn find(table: &Candidate<'_>, when: &TimeColumns, descriptors: &mut Descriptors) {
    let times = when.columns();
    let is_free = |column: &usize| {
        !times.contains(column) && !descriptors.has(*column) && may_have_flags(table, *column)
    };
    let free: Vec<usize> = table.columns().filter(is_free).collect();

    // A row for each day may have a flag for each of its values.
    if let TimeColumns::Day { times, .. } = when {
        let is_known = |column: &usize| meanings(table, *column).any(|(_, meaning)| meaning.is_some());
        let mut flags: Vec<usize> = free.iter().copied().filter(is_known).collect();
        flags.extend(&descriptors.qualities);
        flags.sort_unstable();
        if flags.len() == times.columns.len() {
            descriptors.day_flags = times.columns.keys().copied().zip(flags.clone()).collect();
            descriptors.qualities = flags;
            return;
        } else if flags.len() > 2 {
            return;
        }
    }

    let named = &descriptors.qualities;
    if table.is_series || named.iter().any(|column| table.role(*column).is_some()) {
        return;
    }

    // Columns that are found by their cells replace named ones only if they alone mark estimates.
    let mut found = free.clone();
    found.retain(|column| has_flags(table, *column));
    let has_estimates = |column: &usize| meanings(table, *column).any(|(_, meaning)| meaning == Some(true));
    if named.is_empty() || found.iter().any(has_estimates) && !named.iter().any(has_estimates) {
        // A flag that never changes keeps its place beside its own column of values.
        let is_found_flag = |text: &str| found.iter().any(|other| table.texts(*other).contains(text));
        let is_sibling = |column: usize| {
            !found.is_empty()
                && meanings(table, column).all(|(_, meaning)| meaning == Some(false))
                && table.cells(column).next().is_some_and(is_found_flag)
        };
        descriptors.qualities = free;
        descriptors
            .qualities
            .retain(|column| found.contains(column) || is_sibling(*column));
    }
}

/// How to read each column of flags. Only those that describe one of the `series` have to be understood.
pub(super) fn flags(
    table: &Candidate<'_>,
    descriptors: &Descriptors,
    series: &[Series],
    notes: &mut Notes,
) -> Result<BTreeMap<usize, Flags>, Error> {
    let read = |column: usize| (column, Flags::of(table, column).with_placeholders(table, column));
    let mut all: BTreeMap<_, _> = descriptors.qualities.iter().copied().map(read).collect();
    if table.is_series {
        return Ok(all);
    }

    let taken = series.iter().filter(|one| !is_idle_spare(table, one));
    let of_series = taken.filter_map(|one| one.quality_column);
    let used = BTreeSet::from_iter(of_series.chain(descriptors.day_flags.values().copied()));
    for (column, flags) in &mut all {
        if used.contains(column) {
            review_unknown(table, *column, flags, notes)?;
        } else if table.varies(*column) {
            notes.skip(
                Reason::Known,
                table.name(*column),
                "flags of values that are not taken",
            );
            doubt_unknown(table, *column, flags);
        }
    }
    Ok(all)
}

/// Whether it is a spare that has no gap to fill in the sampled rows.
fn is_idle_spare(table: &Candidate<'_>, one: &Series) -> bool {
    let Some(main) = one.spare_for else {
        return false;
    };
    let has = |row: &[String], column: usize| row.get(column).is_some_and(|cell| is_present(cell));
    !table
        .sample
        .rows
        .iter()
        .any(|row| has(row, one.column) && !has(row, main))
}

/// A spare may still fill a gap beyond the sample. Nobody was asked about its flags, so only those that are
/// understood make such a value a measured one.
fn doubt_unknown(table: &Candidate<'_>, column: usize, flags: &mut Flags) {
    let is_described = table.role(column).is_some() || table.saved.is_some() || table.known.is_some();
    let texts = table.texts(column);
    if is_described
        || !is_grading(&table.headings[column])
        || texts.iter().all(|text| flags.is_estimate(text).is_some())
    {
        return;
    }
    let doubtful = texts
        .into_iter()
        .filter(|text| flags.is_estimate(text) != Some(false));
    *flags = Flags::Listed(doubtful.map(str::to_owned).collect());
}

/// Lists unknown flags that vary, or asks about them if the column is known to grade values.
fn review_unknown(
    table: &Candidate<'_>,
    column: usize,
    flags: &Flags,
    notes: &mut Notes,
) -> Result<(), Error> {
    let texts = table.texts(column);
    let names_column = |text: &str| {
        table
            .names
            .iter()
            .any(|name| name.len() > 2 && text.contains(name))
    };
    let quoted_with = |meaning| {
        let texts = texts
            .iter()
            .filter(|text| flags.is_estimate(text) == meaning && !names_column(text));
        texts
            .take(MAX_LISTED_FLAGS)
            .map(|text| quoted(text))
            .collect::<Vec<_>>()
    };
    let unknown = quoted_with(None);
    let is_constant = texts.len() == 1 && table.cells(column).count() * 2 > table.sample.rows.len();
    if unknown.is_empty() || is_constant {
        return Ok(());
    }

    let name = table.name(column);
    let is_described = table.role(column).is_some() || table.saved.is_some() || table.known.is_some();
    if is_described || !is_grading(&table.headings[column]) {
        let what = format!("the flags {} in {name}", unknown.join(", "));
        let why = "not understood; their values count as measured";
        notes.skip(Reason::Known, what, why);
        return Ok(());
    }

    let finding = format!(
        "{} in {name} could mark measured or estimated values",
        unknown.join(", ")
    );
    let ungraded: BTreeSet<String> = raw_cells(table, column)
        .filter(|cell| flags.is_ungraded(cell))
        .map(quoted)
        .collect();
    let estimated = [quoted_with(Some(true)), Vec::from_iter(ungraded), unknown].concat();
    let advice = Advice::layout(format!(
        "columns = {{ {} = {{ estimated = [{}] }} }} # remove the flags of measured values",
        quoted(&name),
        estimated.join(", ")
    ));
    Err(table.ask(Point::Flags(name), finding, advice))
}

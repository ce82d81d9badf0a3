//! Unread columns that tell rows apart, such as a meter's id or a price area under an unknown heading.

use std::collections::{BTreeMap, BTreeSet};

use crate::base::advice::Advice;
use crate::base::decision::Point;
use crate::base::error::Error;
use crate::layout::candidate::Candidate;
use crate::layout::registers::{Registers, RowType};
use crate::layout::suggest::quoted;
use crate::layout::{Descriptors, Series, TimeColumns, Title, clean};

/// At most this many unread columns are examined.
const MAX_COLUMNS: usize = 32;
/// A text with this many digits and no colon may be a meter's id.
const MIN_ID_DIGITS: usize = 6;
/// A question lists at most this many of a column's entries.
const MAX_LISTED_ENTRIES: usize = 100;

/// The columns of names or codes that vary, and that nothing explains.
pub(in crate::layout) fn unread(
    table: &Candidate<'_>,
    when: &TimeColumns,
    descriptors: &Descriptors,
    series: &[Series],
) -> Vec<usize> {
    let mut read = when.columns();
    match when {
        TimeColumns::Day { times, .. } => read.extend(times.columns.keys()),
        _ => read.extend(series.iter().map(|one| one.column)),
    }

    let is_unread = |column: &usize| {
        let heading = &table.headings[*column];
        // A price file's areas may be numbers under a heading such as `Price zone`.
        let is_named_as_figure =
            !table.is_series && (heading.may_be_energy() || heading.is_derived() || heading.is_counter());
        let is_figure = || table.is_numeric(*column) && (is_named_as_figure || table.has_fractions(*column));
        // They may also be in any describing column, of which a layout may have left several.
        let is_free = if descriptors.has(*column) {
            table.is_series
        } else {
            table.role(*column).is_none()
        };
        !read.contains(column)
            && is_free
            && table.varies(*column)
            && !is_figure()
            && table.written(*column).is_none()
    };
    table.columns().filter(is_unread).take(MAX_COLUMNS).collect()
}

/// Asks if the rows would be booked as one meter, although a column seems to name several.
pub(in crate::layout) fn ask_about_ids(
    table: &Candidate<'_>,
    unread: &[usize],
    descriptors: &Descriptors,
    series: &[Series],
    title: &Title,
) -> Result<(), Error> {
    let is_named = descriptors.meter.is_some()
        || table.options.meter.is_some()
        || title.meter.is_some()
        || series.iter().all(|one| one.meter.is_some());
    if is_named || table.is_series || table.known.is_some() {
        return Ok(());
    }

    let is_id =
        |text: &&str| !text.contains(':') && text.bytes().filter(u8::is_ascii_digit).count() >= MIN_ID_DIGITS;
    for column in unread {
        let texts = table.texts(*column);
        let heading = &table.headings[*column];
        let is_repeated = texts.len() * 2 <= table.cells(*column).count();
        if is_repeated && !heading.is_calendar() && (heading.may_name_meter() || texts.iter().all(is_id)) {
            return Err(question(table, *column, &texts));
        }
    }
    Ok(())
}

/// If sampled rows have the same time and type, the question about the column in which they all differ. It
/// waits for two values that conflict, unless it is about a series' meters, which never do.
pub(in crate::layout) fn conflict_question(
    table: &Candidate<'_>,
    unread: &[usize],
    when: &TimeColumns,
    descriptors: &Descriptors,
    registers: &Registers,
) -> Result<Option<Error>, Error> {
    let Some(column) = separating_column(table, unread, when, descriptors, registers) else {
        return Ok(None);
    };
    let question = question(table, column, &table.texts(column));
    if descriptors.meter == Some(column) || descriptors.register == Some(column) {
        return Err(question);
    }
    Ok(Some(question))
}

fn separating_column(
    table: &Candidate<'_>,
    unread: &[usize],
    when: &TimeColumns,
    descriptors: &Descriptors,
    registers: &Registers,
) -> Option<usize> {
    if unread.is_empty() {
        return None;
    }

    let mut key = when.columns();
    key.extend(table.columns().filter(|column| {
        descriptors.has(*column) && !descriptors.qualities.contains(column) && !unread.contains(column)
    }));
    let mut is_taken = BTreeMap::new();
    let mut groups = BTreeMap::<Vec<_>, Vec<&Vec<String>>>::new();
    for row in &table.sample.rows {
        let counts = |kind: &RowType| registers.is_energy(kind);
        if *is_taken
            .entry(RowType::of(descriptors, row))
            .or_insert_with_key(counts)
        {
            groups
                .entry(key.iter().map(|column| row.get(*column)).collect())
                .or_default()
                .push(row);
        }
    }
    groups.retain(|_, rows| rows.len() > 1);
    if groups.is_empty() {
        return None;
    }

    // Only a column whose entries repeat is a key. Of several, the coarsest is asked about.
    let separates = |column: &&usize| {
        table.texts(**column).len() * 2 <= table.sample.rows.len()
            && groups
                .values()
                .all(|rows| rows.iter().any(|row| row.get(**column) != rows[0].get(**column)))
    };
    let columns = unread.iter().filter(separates).copied();
    columns.min_by_key(|column| table.texts(*column).len())
}

fn question(table: &Candidate<'_>, column: usize, texts: &BTreeSet<&str>) -> Error {
    let texts: Vec<String> = texts
        .iter()
        .take(MAX_LISTED_ENTRIES)
        .map(|text| quoted(&clean(text)))
        .collect();
    let found = format!(
        "line {}: {} has different entries, such as {}",
        table.line,
        table.name(column),
        texts[..2].join(" and ")
    );
    let columns = format!("columns = {{ {} = \"meter\" }}", quoted(&table.names[column]));
    if !table.is_series {
        return Error::ask(
            Point::Role(table.names[column].clone()),
            format!("{found}, which may be different meters"),
            Advice::layout(format!(
                "{columns} # or \"register\" if they add up to one meter, or \"ignore\""
            )),
        );
    }

    // Only a column of text is found by its entries.
    let columns = if table.is_numeric(column) {
        columns + ", "
    } else {
        String::new()
    };
    let ignored: Vec<String> = texts.iter().map(|text| format!("{text} = \"ignore\"")).collect();
    Error::ask(
        Point::Other,
        format!("{found}, but a series has one value at a time"),
        Advice::layout(format!(
            "{columns}registers = {{ {} }} # remove the one that you want to read",
            ignored.join(", ")
        )),
    )
}

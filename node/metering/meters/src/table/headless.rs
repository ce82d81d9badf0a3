//! Makes up a heading for a table that has none. Its columns are called `column 1` and so on.

use super::header::cell;
use crate::base::advice::Advice;
use crate::base::decision::Point;
use crate::base::error::Error;
use crate::base::key::Key;
use crate::base::number::is_number;
use crate::base::timestamp::ParsedTime;
use crate::input::csv::Row;
use crate::saved::Layout;

/// A whole number of this many characters is more likely an id than a value.
const MIN_ID_LENGTH: usize = 8;
/// Columns whose first number the question shows.
const MAX_EXAMPLES: usize = 8;

/// If two rows are values, a heading for them and the column of their dates, or the question that stands in
/// for a heading.
pub(super) fn substitute(row: &Row, next: &Row, given: &Layout) -> Option<Result<(Row, usize), Error>> {
    let options = &given.options;
    let columns = || 0..row.cells.len();
    let has_date = |column: &usize| {
        [row, next]
            .iter()
            .all(|row| ParsedTime::parse(cell(row, *column), None).is_some_and(|time| time.date.is_some()))
    };
    // A long number may be an id, so a written date is preferred.
    let stamp_column = columns()
        .filter(has_date)
        .min_by_key(|column| is_number(cell(row, *column)))?;
    let has_number = |column: &usize| {
        *column != stamp_column && (is_number(cell(row, *column)) || is_number(cell(next, *column)))
    };
    let numeric: Vec<usize> = columns().filter(has_number).collect();
    let likeliest = likeliest_values(row, next, &numeric)?;

    let mut names: Vec<String> = columns().map(|column| format!("column {}", column + 1)).collect();
    let is_listed = options.lists_values() && options.fits(&names);
    let flags_suffice = numeric.len() == 1 && options.unit.is_some() && options.flow.is_some();
    if !is_listed && !flags_suffice {
        return Some(Err(question(row, &names, &numeric, likeliest, given)));
    }

    // One row ends where the next begins.
    let is_start = |column: &usize| {
        let end = cell(row, column + 1);
        end.contains(':') && end == cell(next, *column) && end != cell(row, *column)
    };
    let mut time_names = vec![(stamp_column, "time")];
    if let Some(start) = columns().find(is_start) {
        time_names.extend([(start, "start"), (start + 1, "end")]);
    }
    for (column, name) in time_names {
        if options.column(&names[column]).is_none() {
            name.clone_into(&mut names[column]);
        }
    }
    Some(Ok((
        Row {
            cells: names,
            ..row.clone()
        },
        stamp_column,
    )))
}

/// The numeric column that looks most like values; of equals, the first. Ids are long, flags are short, and
/// neither changes often.
fn likeliest_values(row: &Row, next: &Row, numeric: &[usize]) -> Option<usize> {
    numeric.iter().copied().rev().max_by_key(|column| {
        let own = cell(row, *column);
        let below = cell(next, *column);
        let has_fraction = own.contains([',', '.']);
        let is_no_id = has_fraction || own.len() < MIN_ID_LENGTH;
        let is_no_flag = own.len().max(below.len()) > 1;
        (is_no_id, is_no_flag, own != below, has_fraction)
    })
}

/// Asks what the numeric columns are, and suggests the `likeliest` as that of the values.
fn question(row: &Row, names: &[String], numeric: &[usize], likeliest: usize, given: &Layout) -> Error {
    let examples: Vec<String> = (numeric.iter().take(MAX_EXAMPLES))
        .map(|column| format!("{} has {}", names[*column], cell(row, *column)))
        .collect();
    let finding = format!(
        "line {}: the table has no heading, so its columns are called \"column 1\" and so on ({})",
        row.line,
        examples.join(", ")
    );
    if given.series_period.is_some() {
        return Error::Unreadable(format!("{finding}; write such a name as `column`"));
    }

    let mut advice = Advice::layout(format!(
        "columns = {{ \"column {}\" = {{ unit = \"?\", flow = \"?\" }} }}",
        likeliest + 1
    ));
    if numeric.len() == 1 {
        let flags = Advice::set(Key::Unit, "kWh").then(" and ", Advice::set(Key::Flow, "drawn"));
        advice = flags.then(" or the like, or ", advice);
    }
    let point = Point::Columns(numeric.iter().map(|column| names[*column].clone()).collect());
    Error::ask(point, finding, advice)
}

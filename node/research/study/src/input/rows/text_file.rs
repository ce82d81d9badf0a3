//! Reads rows from CSV, in the dialects of meter files, or from a workbook.

use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use jiff::Timestamp;
use jiff::tz::TimeZone;
use meters::{DecimalMark, Records};

use super::{Cell, Layout, MAX_BYTES, Record, invalid};
use crate::Error;

/// Rows that may stand above the heading.
const TITLE_ROWS: usize = 30;

/// A spreadsheet's times without an offset are in `zone`, unless its title states one.
pub(super) fn read(
    path: &Path,
    file: File,
    zone: Option<&str>,
    columns: &[&str],
    record: &mut Record,
) -> Result<(), Error> {
    let failed = |error| Error::File(path.to_owned(), error);
    let mut input = file.take(MAX_BYTES);
    let mut records = Records::open(&mut input).map_err(failed)?;
    let mut title = Vec::new();
    let (line, headings) = heading(&mut records, columns[0], &mut title).map_err(failed)?;
    let names: Vec<&str> = headings.iter().map(String::as_str).collect();
    let layout = Layout::find(&names, columns).map_err(|reason| invalid(path, line, reason))?;
    let is_numeric =
        |place: &usize| names[*place].ends_with("_wh") || ["price", "fee", "epoch"].contains(&names[*place]);
    let numeric: Vec<usize> = layout.places.iter().copied().filter(is_numeric).collect();
    let has_commas = records.has_commas();
    let zone = Records::zone(&title, zone);
    let mut mark = None;
    let mut last_time = (String::new(), None);
    // The cells that `Cell::Text` can't interpret.
    let mut parsed: Vec<Option<Cell<'static>>> = Vec::new();
    while let Some((line, cells)) = records.next_row().map_err(failed)? {
        if has_commas && cells.len() != names.len()
            || cells.iter().skip(names.len()).any(|cell| !cell.trim().is_empty())
        {
            let reason = format!(
                "{} cells, but the heading has {}; write a point in numbers, or `;` between the cells",
                cells.len(),
                names.len()
            );
            return Err(invalid(path, line, reason));
        }
        let text = |index: usize| cells.get(layout.places[index]).map_or("", |cell| cell.trim());
        parsed.clear();
        for (index, place) in layout.places.iter().enumerate() {
            let text = text(index);
            let is_plain = || {
                text.bytes()
                    .all(|byte| byte.is_ascii_digit() || byte == b'-' || byte == b'.' && has_commas)
            };
            parsed.push(if text.is_empty() {
                Some(Cell::Missing)
            } else if index == 0 && !layout.has_epochs {
                if last_time.0 != text {
                    last_time = (text.to_owned(), time(text, zone.as_ref(), has_commas));
                }
                last_time.1.map(Cell::Time)
            } else if numeric.contains(place) && !is_plain() {
                number(text, &mut mark, || first_mark(path, &numeric))
                    .map_err(|reason| invalid(path, line, reason))?
            } else {
                None
            });
        }
        let cell = |index: usize| parsed[index].unwrap_or_else(|| Cell::Text(text(index)));
        record(line, &layout, &cell).map_err(|reason| invalid(path, line, reason))?;
    }
    Ok(())
}

/// Returns the first row that names the time and the column `key`, or else the first row, in lower case. Rows
/// above it go to `title`.
fn heading(
    records: &mut Records,
    key: &str,
    title: &mut Vec<String>,
) -> Result<(u64, Vec<String>), meters::Error> {
    let mut first = None;
    for _ in 0..=TITLE_ROWS {
        let Some((line, cells)) = records.next_row()? else {
            break;
        };
        let names: Vec<String> = cells
            .iter()
            .map(|cell| cell.trim().to_lowercase().replace(' ', "_"))
            .collect();
        let has = |wanted: &str| names.iter().any(|name| name == wanted);
        if has(key) && (has("time") || has("epoch")) {
            return Ok((line, names));
        }
        title.push(cells.join(" "));
        first.get_or_insert((line, names));
    }
    Ok(first.unwrap_or((1, Vec::new())))
}

/// Reads the start of a quarter-hour. Other texts are left to [`Cell::time`], whose error quotes them.
fn time(text: &str, zone: Option<&TimeZone>, has_commas: bool) -> Option<Timestamp> {
    let of_spreadsheet = || {
        // Programs write commas and ISO times, and often mean UTC when they give no offset.
        let is_from_program = has_commas && text.parse::<jiff::civil::DateTime>().is_ok();
        Records::time(text, zone.filter(|_| !is_from_program))
    };
    text.parse()
        .ok()
        .or_else(of_spreadsheet)
        .filter(|time| Cell::Time(*time).time().is_ok())
}

/// Reads a number with the file's decimal `mark`, which the first unambiguous number settles.
fn number(
    text: &str,
    mark: &mut Option<DecimalMark>,
    search: impl FnOnce() -> Option<DecimalMark>,
) -> Result<Option<Cell<'static>>, String> {
    let read = |mark| Records::number(text, mark);
    let number = match (read(DecimalMark::Point), read(DecimalMark::Comma)) {
        (Some(one), Some(other)) if one != other => {
            *mark = mark.or(Records::decimal_mark(text)).or_else(search);
            read(mark.ok_or_else(|| {
                format!(
                    "{text:?} could be a fraction or thousands; remove the separator, or add a decimal place"
                )
            })?)
        }
        (one, other) => one.or(other),
    };
    Ok(number.map(Cell::Real))
}

/// Reads the file again, up to the first number in these columns that proves a decimal mark.
fn first_mark(path: &Path, columns: &[usize]) -> Option<DecimalMark> {
    let mut file = path.is_file().then(|| File::open(path).ok())??;
    let mut records = Records::open(&mut file).ok()?;
    loop {
        let (_, cells) = records.next_row().ok()??;
        if let Some(mark) = columns
            .iter()
            .find_map(|column| Records::decimal_mark(cells.get(*column)?))
        {
            return Some(mark);
        }
    }
}

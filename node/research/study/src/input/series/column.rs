//! Explains why a series' column was not found in its file.

use std::path::Path;

use meters::{DecimalMark, Records};

/// Rows that are searched for the heading.
const ROWS: usize = 60;
/// Headings that a message lists.
const LISTED: usize = 30;

fn is_number(cell: &str) -> bool {
    [DecimalMark::Point, DecimalMark::Comma]
        .into_iter()
        .any(|mark| Records::number(cell, mark).is_some())
}

fn first_rows(path: &Path) -> Result<Vec<(u64, Vec<String>)>, meters::Error> {
    let mut file = crate::digest::open(path)?;
    let mut records = Records::open(&mut file)?;
    let mut rows = Vec::new();
    while rows.len() < ROWS
        && let Some((line, cells)) = records.next_row()?
    {
        rows.push((
            line,
            cells
                .iter()
                .map(|cell| cell.trim().chars().take(200).collect())
                .collect(),
        ));
    }
    Ok(rows)
}

/// The cause and its remedy, to follow the file's name.
pub(super) fn explain(path: &Path, column: &str) -> String {
    let Ok(rows) = first_rows(path) else {
        return format!("has no table with times and a column {column:?}");
    };
    let mut places = rows.iter().enumerate();
    let place =
        places.find_map(|(row, (_, cells))| Some((row, cells.iter().position(|cell| cell == column)?)));
    let Some((row, index)) = place else {
        let is_name = |cell: &&String| cell.contains(char::is_alphabetic);
        let heading = rows
            .iter()
            .rev()
            .max_by_key(|(_, cells)| cells.iter().filter(is_name).count());
        let Some((line, names)) = heading else {
            return "is empty".to_owned();
        };
        let plain = |text: &str| text.to_lowercase().replace(|c: char| !c.is_alphanumeric(), "");
        return match rows
            .iter()
            .flat_map(|(_, cells)| cells)
            .find(|cell| plain(cell) == plain(column))
        {
            Some(similar) => {
                format!("has no column {column:?}: write column = {similar:?}, as the file does")
            }
            None => format!(
                "has no column {column:?}: line {line} has the headings {:?}",
                &names[..names.len().min(LISTED)]
            ),
        };
    };
    let (line, cells) = &rows[row];
    if cells.iter().filter(|cell| is_number(cell)).count() * 2 > cells.len() {
        return format!(
            "has the values of {column:?} across a row, in line {line}: transpose the table, so that each row has a date, a time and a value"
        );
    }
    let mut below = rows[row + 1..]
        .iter()
        .filter_map(|(line, cells)| Some((line, cells.get(index)?)));
    match below.find(|(_, cell)| cell.contains(|c: char| c.is_ascii_digit())) {
        None => format!("has no values below {column:?} in line {line}"),
        Some((line, cell)) if !is_number(cell) => format!(
            "has {cell:?} below {column:?} in line {line}: write plain numbers, without a currency or a unit"
        ),
        Some((line, _)) => format!("has no time like 2026-06-01 10:15 beside {column:?} in line {line}"),
    }
}

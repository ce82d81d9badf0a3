//! Compares the CSV tables with each other, and with figures computed from the seals.

use std::path::Path;

use super::bills::Bill;
use crate::digest;

/// The columns of a table of bills.
const BILL: [&str; 5] = [
    "from_community_wh",
    "to_community_wh",
    "from_grid_wh",
    "to_grid_wh",
    "bill",
];
const QUARTER: [&str; 3] = ["traded_wh", "from_grid_wh", "to_grid_wh"];

/// Shows `visit` the index and some cells of each row, and returns the number of rows.
fn rows<const N: usize>(
    folder: &Path,
    table: &str,
    columns: [&str; N],
    mut visit: impl FnMut(usize, [&str; N]) -> Result<(), String>,
) -> Result<usize, String> {
    let failed = |error: &dyn std::fmt::Display| format!("{table}.csv: {error}");
    let file = digest::open(&folder.join(format!("{table}.csv"))).map_err(|error| failed(&error))?;
    let mut reader = csv::Reader::from_reader(file);
    let mut places = [0; N];
    let headings = reader.headers().map_err(|error| failed(&error))?;
    for (place, name) in places.iter_mut().zip(columns) {
        let found = headings.iter().position(|heading| heading == name);
        *place = found.ok_or_else(|| failed(&format!("the column `{name}` is missing")))?;
    }
    let mut row = csv::StringRecord::new();
    let mut count = 0;
    while reader.read_record(&mut row).map_err(|error| failed(&error))? {
        let line = row.position().map_or(0, csv::Position::line);
        visit(count, places.map(|place| &row[place]))
            .map_err(|why| failed(&format!("line {line}: {why}")))?;
        count += 1;
    }
    Ok(count)
}

fn same<const N: usize>(columns: [&str; N], cells: [&str; N], computed: [String; N]) -> Result<(), String> {
    match (0..N).find(|index| cells[*index] != computed[*index]) {
        Some(index) => Err(format!(
            "`{}` is {}, but the seals and the terms give {}",
            columns[index], cells[index], computed[index]
        )),
        None => Ok(()),
    }
}

fn has_rows(table: &str, count: usize, expected: usize) -> Result<(), String> {
    if count == expected {
        Ok(())
    } else {
        Err(format!(
            "{table}.csv has {count} rows, but should have {expected}"
        ))
    }
}

/// Checks a table with a row for each variant and member.
pub(super) fn check_bills(folder: &Path, table: &str, bills: &[Bill]) -> Result<(), String> {
    let count = rows(folder, table, BILL, |index, cells| {
        let Some(bill) = bills.get(index) else {
            return Ok(());
        };
        let [a, b, c, d] = [bill.bought, bill.sold, bill.from_grid, bill.to_grid].map(|wh| wh.to_string());
        same(
            BILL,
            cells,
            [a, b, c, d, format!("{:.6}", bill.amount as f64 / 1e6)],
        )
    })?;
    has_rows(table, count, bills.len())
}

/// Checks `quarters`, which has `length` rows per variant. `sealed` has each variant's figures from row
/// `offset` on.
pub(super) fn check_quarters(
    folder: &Path,
    (length, offset): (usize, usize),
    sealed: &[Vec<[i128; 3]>],
) -> Result<(), String> {
    let count = rows(folder, "quarters", QUARTER, |index, cells| {
        let quarter = (index % length).checked_sub(offset);
        match sealed
            .get(index / length)
            .and_then(|variant| variant.get(quarter?))
        {
            Some(sums) => same(QUARTER, cells, sums.map(|sum| sum.to_string())),
            None => Ok(()),
        }
    })?;
    has_rows("quarters", count, length.saturating_mul(sealed.len()))
}

/// Checks that the rows of `members` and of `quarters` add up to those of `variants`.
pub(super) fn check_sums(folder: &Path) -> Result<(), String> {
    add_up(folder, "members", BILL, BILL)?;
    add_up(
        folder,
        "quarters",
        QUARTER,
        ["from_community_wh", "from_grid_wh", "to_grid_wh"],
    )
}

fn add_up<const N: usize>(
    folder: &Path,
    table: &str,
    parts: [&str; N],
    totals: [&str; N],
) -> Result<(), String> {
    let number = |cell: &str| {
        let number = cell.parse::<f64>().ok().filter(|number| number.is_finite());
        number.ok_or_else(|| format!("{cell:?} is no number"))
    };
    let variants = rows(folder, "variants", [], |_, _| Ok(()))?.max(1);
    let each = rows(folder, table, [], |_, _| Ok(()))?.div_ceil(variants).max(1);
    // The sums, and those of the absolute values, which bound the error of floating point.
    let mut sums = vec![[(0.0, 0.0); N]; variants];
    rows(folder, table, parts, |index, cells| {
        for ((sum, size), cell) in sums[(index / each).min(variants - 1)].iter_mut().zip(cells) {
            let part = number(cell)?;
            *sum += part;
            *size += part.abs();
        }
        Ok(())
    })?;
    let check = |index: usize, cells: [&str; N]| {
        for (((sum, size), cell), name) in sums[index.min(variants - 1)].into_iter().zip(cells).zip(totals) {
            if (number(cell)? - sum).abs() > 5e-7 + size * 1e-12 {
                return Err(format!(
                    "`{name}` is {cell}, but the rows of {table}.csv add up to {sum:.6}"
                ));
            }
        }
        Ok(())
    };
    rows(folder, "variants", totals, check).map(drop)
}

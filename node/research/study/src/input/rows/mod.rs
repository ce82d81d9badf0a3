//! Reads a CSV or Parquet file with rows for a quarter-hour and a member: schedules, bids, forecasts and
//! trades.

mod cell;
mod parquet_file;
mod text_file;

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::path::Path;

use formatting::name::comparable;
use meters::Problem;

use crate::Error;
use crate::input::community::Community;
use crate::table::guarded;
pub(crate) use cell::Cell;

/// The largest file.
const MAX_BYTES: u64 = 1 << 30;

/// A row's place in its file: the line of a CSV file, or the number of a Parquet row.
pub(crate) type Line = u64;

/// A row with the cells of the wanted columns.
pub(crate) struct Row<'a, const N: usize> {
    pub(crate) line: Line,
    pub(crate) epoch: u64,
    pub(crate) member: u32,
    pub(crate) cells: [Cell<'a>; N],
}

fn is_parquet(path: &Path) -> bool {
    path.extension()
        .is_some_and(|extension| extension.eq_ignore_ascii_case("parquet"))
}

/// Returns `line 7`, or `row 7` for a Parquet file.
pub(crate) fn place(path: &Path, line: Line) -> String {
    format!("{} {line}", if is_parquet(path) { "row" } else { "line" })
}

/// Returns an error about a row.
pub(crate) fn invalid(path: &Path, line: Line, reason: String) -> Error {
    if is_parquet(path) {
        unreadable(path, format!("{}: {reason}", place(path, line)))
    } else {
        Error::Rows {
            path: path.to_owned(),
            rows: 1,
            first: Problem { line, reason },
        }
    }
}

fn unreadable(path: &Path, reason: String) -> Error {
    Error::File(path.to_owned(), meters::Error::Unreadable(reason))
}

/// Finds members or variants by the name in a cell, which may have the apostrophe that the results' CSV files
/// add.
pub(crate) struct Names(BTreeMap<String, u32>);

impl Names {
    pub(crate) fn new<'a>(names: impl Iterator<Item = &'a String> + Clone) -> Self {
        let aliases = names.clone().map(|name| guarded(name)).zip(0..);
        let all = aliases.chain(names.cloned().zip(0..));
        Self(
            all.map(|(name, index)| (comparable(&name).into_owned(), index))
                .collect(),
        )
    }

    pub(crate) fn of_members(community: &Community) -> Self {
        Self::new(community.member.iter().map(|member| &member.name))
    }

    pub(crate) fn find(&self, cell: Cell) -> Option<u32> {
        match cell {
            Cell::Text(name) => self.0.get(&*comparable(name)).copied(),
            Cell::Whole(number) => self.0.get(&number.to_string()).copied(),
            _ => None,
        }
    }

    pub(crate) fn member(&self, cell: Cell) -> Result<u32, String> {
        self.find(cell)
            .ok_or_else(|| format!("unknown member {cell}; expected the name of a [[member]]"))
    }
}

/// Where a file has the time and the wanted columns.
struct Layout {
    has_epochs: bool,
    /// The columns to read.
    places: Vec<usize>,
    /// For the time and each wanted column: its index in `places`, if the file has it.
    indexes: Vec<Option<usize>>,
}

impl Layout {
    fn find(headings: &[&str], columns: &[&str]) -> Result<Self, String> {
        let has_epochs = headings.contains(&"epoch");
        let mut places = Vec::new();
        let mut indexes = Vec::new();
        for column in [if has_epochs { "epoch" } else { "time" }].iter().chain(columns) {
            let name = column.trim_end_matches('?');
            let mut found = (0..headings.len()).filter(|place| headings[*place] == name);
            let place = found.next();
            if found.next().is_some() {
                return Err(format!("two columns are called `{name}`; remove one"));
            }
            if place.is_none() && name == *column {
                let required: Vec<&str> = columns
                    .iter()
                    .copied()
                    .filter(|name| !name.ends_with('?'))
                    .collect();
                return Err(format!(
                    "no column `{name}`; expected time (or epoch),{}",
                    required.join(",")
                ));
            }
            // Ignoring `fee (EUR/kWh)` would change the bills unnoticed.
            let resembles = |heading: &&&str| {
                let mut words = heading.split(|c: char| !c.is_alphabetic());
                words.any(|word| word.to_lowercase().trim_end_matches('s') == name)
            };
            if let (None, Some(similar)) = (place, headings.iter().find(resembles)) {
                return Err(format!("is `{similar}` the column `{name}`? Rename or remove it"));
            }
            indexes.push(place.map(|_| places.len()));
            places.extend(place);
        }
        Ok(Self {
            has_epochs,
            places,
            indexes,
        })
    }
}

/// Takes a row, whose cells are fetched by their index in [`Layout::places`].
type Record<'r> = dyn for<'a> FnMut(Line, &Layout, &dyn Fn(usize) -> Cell<'a>) -> Result<(), String> + 'r;

/// Passes each row to `take`, which may refuse it with a reason. `columns` are those besides the time and
/// `member`; others are ignored.
pub(crate) fn read<const N: usize>(
    path: &Path,
    community: &Community,
    columns: [&str; N],
    take: impl FnMut(Row<N>) -> Result<(), String>,
) -> Result<(), Error> {
    read_by(
        path,
        community.time_zone.as_deref(),
        ("member", &Names::of_members(community)),
        columns,
        take,
    )
}

/// Like [`read`], with the member in the column `key`. A column whose name is followed by `?` may be absent.
pub(crate) fn read_by<const N: usize>(
    path: &Path,
    zone: Option<&str>,
    (key, members): (&str, &Names),
    columns: [&str; N],
    mut take: impl FnMut(Row<N>) -> Result<(), String>,
) -> Result<(), Error> {
    let columns = [&[key], &columns[..]].concat();
    let record: &mut Record = &mut |line, layout, cell| {
        take(Row {
            line,
            epoch: if layout.has_epochs {
                cell(0).epoch()?
            } else {
                cell(0).time()?
            },
            member: members.member(cell(1))?,
            cells: std::array::from_fn(|index| layout.indexes[index + 2].map_or(Cell::Missing, cell)),
        })
    };
    let failed = |error: io::Error| Error::File(path.to_owned(), error.into());
    let file = File::open(path).map_err(failed)?;
    if file.metadata().map_err(failed)?.len() > MAX_BYTES {
        let reason = "the file is larger than 1 GiB; use Parquet, or study a shorter period";
        return Err(unreadable(path, reason.to_owned()));
    }
    if is_parquet(path) {
        parquet_file::read(path, file, &columns, record)
    } else {
        text_file::read(path, file, zone, &columns, record)
    }
}

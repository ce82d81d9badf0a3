//! Writes tables of results as CSV for spreadsheets and as Parquet for notebooks.

use std::fs::File;
use std::io;
use std::path::Path;

use gridseal_table::{Group, Text, Writer};

use crate::Error;

/// A column's values.
#[derive(Clone, Debug)]
pub(crate) enum Column {
    Text(Vec<String>),
    /// One text, repeated in this many rows.
    Same(String, usize),
    Whole(Vec<i64>),
    /// Whole numbers that may not be known.
    Known(Vec<Option<i64>>),
    /// A figure that may not exist: the self-sufficiency of a member who consumed nothing.
    Real(Vec<Option<f64>>),
}

/// Some rows of a table: its columns, by name.
pub(crate) type Columns = Vec<(&'static str, Column)>;

/// Takes a table: its name, and its rows in parts.
pub(crate) type Sink<'a> = dyn FnMut(&str, &mut dyn Iterator<Item = Columns>) -> Result<(), Error> + 'a;

impl Column {
    /// Converts millionths of the currency to a column of money.
    pub(crate) fn money(millionths: impl IntoIterator<Item = i64>) -> Self {
        Self::Real(
            millionths
                .into_iter()
                .map(|amount| Some(amount as f64 / 1e6))
                .collect(),
        )
    }

    /// Returns a column of the same type with empty cells.
    pub(crate) fn blank(&self, rows: usize) -> Self {
        match self {
            Self::Text(_) | Self::Same(..) => Self::Text(vec![String::new(); rows]),
            Self::Whole(_) | Self::Known(_) => Self::Known(vec![None; rows]),
            Self::Real(_) => Self::Real(vec![None; rows]),
        }
    }

    /// Appends the rows of a column of the same type to one that [`Self::blank`] returned.
    pub(crate) fn append(&mut self, other: &Self) {
        match (self, other) {
            (Self::Text(own), Self::Text(other)) => own.extend_from_slice(other),
            (Self::Text(own), Self::Same(text, rows)) => own.extend(std::iter::repeat_n(text.clone(), *rows)),
            (Self::Known(own), Self::Whole(other)) => own.extend(other.iter().copied().map(Some)),
            (Self::Known(own), Self::Known(other)) => own.extend_from_slice(other),
            (Self::Real(own), Self::Real(other)) => own.extend_from_slice(other),
            _ => unreachable!("a column has the same type in every variant"),
        }
    }

    fn len(&self) -> usize {
        match self {
            Self::Text(values) => values.len(),
            Self::Same(_, rows) => *rows,
            Self::Whole(values) => values.len(),
            Self::Known(values) => values.len(),
            Self::Real(values) => values.len(),
        }
    }

    fn write(&self, group: &mut Group<'_, File>) -> io::Result<()> {
        match self {
            Self::Text(values) => group.texts(values.iter().map(|value| Text::from(value.as_str()))),
            Self::Same(value, rows) => group.texts(std::iter::repeat_n(Text::from(value.as_str()), *rows)),
            Self::Whole(values) => group.longs(values.iter().copied()),
            Self::Known(values) => group.optional_longs(values.iter().copied()),
            Self::Real(values) => group.optional_doubles(values.iter().copied()),
        }
    }

    fn cell(&self, row: usize) -> String {
        match self {
            Self::Text(values) => guarded(&values[row]),
            Self::Same(value, _) => guarded(value),
            Self::Whole(values) => values[row].to_string(),
            Self::Known(values) => values[row].map_or_else(String::new, |value| value.to_string()),
            Self::Real(values) => values[row].map_or_else(String::new, |value| format!("{value:.6}")),
        }
    }
}

/// Keeps a spreadsheet from evaluating a text as a formula, by a leading apostrophe.
pub fn guarded(text: &str) -> String {
    let is_formula = text.starts_with(['\t', '\r']) || text.trim_start().starts_with(['=', '+', '-', '@']);
    if is_formula {
        format!("'{text}")
    } else {
        text.to_owned()
    }
}

/// Writes `NAME.csv` and `NAME.parquet` into a folder. All parts have the same columns.
pub(crate) fn write(
    folder: &Path,
    name: &str,
    parts: &mut dyn Iterator<Item = Columns>,
) -> Result<(), Error> {
    let Some(first) = parts.next() else { return Ok(()) };
    let [csv_path, parquet_path] =
        ["csv", "parquet"].map(|extension| folder.join(name).with_extension(extension));
    let csv_failed = |error: csv::Error| Error::File(csv_path.clone(), io::Error::from(error).into());
    let parquet_failed = |error: io::Error| Error::File(parquet_path.clone(), error.into());
    let mut csv = csv::Writer::from_path(&csv_path).map_err(csv_failed)?;
    csv.write_record(first.iter().map(|(name, _)| name))
        .map_err(csv_failed)?;
    let mut parquet = create_parquet(&parquet_path, name, &first).map_err(parquet_failed)?;
    for columns in std::iter::once(first).chain(parts) {
        for row in 0..columns.first().map_or(0, |(_, column)| column.len()) {
            csv.write_record(columns.iter().map(|(_, column)| column.cell(row)))
                .map_err(csv_failed)?;
        }
        parquet
            .group(|group| columns.iter().try_for_each(|(_, column)| column.write(group)))
            .map_err(parquet_failed)?;
    }
    csv.flush().map_err(|error| csv_failed(error.into()))?;
    parquet.finish().map(drop).map_err(parquet_failed)
}

/// Writes one Parquet file, unless there are no parts.
pub(crate) fn write_parquet(path: &Path, parts: &mut dyn Iterator<Item = Columns>) -> Result<(), Error> {
    let Some(first) = parts.next() else { return Ok(()) };
    let failed = |error: io::Error| Error::File(path.to_owned(), error.into());
    let mut parquet = create_parquet(path, "table", &first).map_err(failed)?;
    for columns in std::iter::once(first).chain(parts) {
        parquet
            .group(|group| columns.iter().try_for_each(|(_, column)| column.write(group)))
            .map_err(failed)?;
    }
    parquet.finish().map(drop).map_err(failed)
}

/// Removes the files of a table, if they exist.
pub(crate) fn remove(folder: &Path, name: &str) -> Result<(), Error> {
    ["csv", "parquet"].into_iter().try_for_each(|extension| {
        let path = folder.join(name).with_extension(extension);
        match std::fs::remove_file(&path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(Error::File(path, error.into())),
            _ => Ok(()),
        }
    })
}

fn create_parquet(path: &Path, name: &str, columns: &Columns) -> io::Result<Writer<File>> {
    let fields: String = columns
        .iter()
        .map(|(name, column)| match column {
            Column::Text(_) | Column::Same(..) => format!("REQUIRED BYTE_ARRAY {name} (UTF8); "),
            Column::Whole(_) => format!("REQUIRED INT64 {name}; "),
            Column::Known(_) => format!("OPTIONAL INT64 {name}; "),
            Column::Real(_) => format!("OPTIONAL DOUBLE {name}; "),
        })
        .collect();
    let schema = format!("message {name} {{ {fields} }}");
    Writer::new(&schema, Vec::new(), &[], File::create(path)?)
}

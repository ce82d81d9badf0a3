//! Writes tables of results as CSV for spreadsheets and as Parquet for notebooks.

use std::fs::File;
use std::io;
use std::path::Path;

use gridseal_table::{Group, Text, Writer};

use crate::Error;

/// A column's values.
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

impl Column {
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
fn guarded(text: &str) -> String {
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

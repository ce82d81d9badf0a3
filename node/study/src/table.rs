//! Tables of results, as CSV for spreadsheets and as Parquet for notebooks.

use std::fs::File;
use std::path::Path;
use std::sync::Arc;

use parquet::basic::Compression;
use parquet::data_type::{ByteArray, ByteArrayType, DoubleType, Int64Type};
use parquet::errors::ParquetError;
use parquet::file::properties::WriterProperties;
use parquet::file::writer::SerializedFileWriter;
use parquet::schema::parser::parse_message_type;

use crate::Error;

/// A column's values.
pub(crate) enum Column {
    Text(Vec<String>),
    /// One text in so many rows.
    Same(String, usize),
    Whole(Vec<i64>),
    /// Whole numbers that may not be known.
    Known(Vec<Option<i64>>),
    /// A figure that may not exist: the self-sufficiency of who used nothing.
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
    let csv_failed = |error: csv::Error| Error::File(csv_path.clone(), std::io::Error::from(error).into());
    let parquet_failed =
        |error: ParquetError| Error::File(parquet_path.clone(), std::io::Error::other(error).into());
    let mut csv = csv::Writer::from_path(&csv_path).map_err(csv_failed)?;
    csv.write_record(first.iter().map(|(name, _)| name))
        .map_err(csv_failed)?;
    let mut parquet = create_parquet(&parquet_path, name, &first).map_err(parquet_failed)?;
    for columns in std::iter::once(first).chain(parts) {
        for row in 0..columns.first().map_or(0, |(_, column)| column.len()) {
            csv.write_record(columns.iter().map(|(_, column)| column.cell(row)))
                .map_err(csv_failed)?;
        }
        write_row_group(&mut parquet, &columns).map_err(parquet_failed)?;
    }
    csv.flush().map_err(|error| csv_failed(error.into()))?;
    parquet.close().map(drop).map_err(parquet_failed)
}

fn create_parquet(
    path: &Path,
    name: &str,
    columns: &Columns,
) -> Result<SerializedFileWriter<File>, ParquetError> {
    let fields: String = columns
        .iter()
        .map(|(name, column)| match column {
            Column::Text(_) | Column::Same(..) => format!("REQUIRED BYTE_ARRAY {name} (UTF8); "),
            Column::Whole(_) => format!("REQUIRED INT64 {name}; "),
            Column::Known(_) => format!("OPTIONAL INT64 {name}; "),
            Column::Real(_) => format!("OPTIONAL DOUBLE {name}; "),
        })
        .collect();
    let schema = Arc::new(parse_message_type(&format!("message {name} {{ {fields} }}"))?);
    let properties = WriterProperties::builder()
        .set_compression(Compression::SNAPPY)
        .build();
    SerializedFileWriter::new(File::create(path)?, schema, Arc::new(properties))
}

fn write_row_group(writer: &mut SerializedFileWriter<File>, columns: &Columns) -> Result<(), ParquetError> {
    let mut group = writer.next_row_group()?;
    for (_, column) in columns {
        let mut place = group.next_column()?.expect("the schema has each column");
        match column {
            Column::Text(values) => {
                let values: Vec<ByteArray> = values.iter().map(|value| value.as_str().into()).collect();
                place.typed::<ByteArrayType>().write_batch(&values, None, None)?;
            }
            Column::Same(value, rows) => {
                let values = vec![ByteArray::from(value.as_str()); *rows];
                place.typed::<ByteArrayType>().write_batch(&values, None, None)?;
            }
            Column::Whole(values) => {
                place.typed::<Int64Type>().write_batch(values, None, None)?;
            }
            Column::Known(values) => {
                let (there, values) = present(values);
                place
                    .typed::<Int64Type>()
                    .write_batch(&values, Some(&there), None)?;
            }
            Column::Real(values) => {
                let (there, values) = present(values);
                place
                    .typed::<DoubleType>()
                    .write_batch(&values, Some(&there), None)?;
            }
        }
        place.close()?;
    }
    group.close().map(drop)
}

/// Which rows have a value, and these values.
fn present<T: Copy>(values: &[Option<T>]) -> (Vec<i16>, Vec<T>) {
    let there = values.iter().map(|value| i16::from(value.is_some()));
    (there.collect(), values.iter().flatten().copied().collect())
}

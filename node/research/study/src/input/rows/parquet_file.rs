//! Reads the wanted columns of a Parquet file, a batch of rows at a time.

use std::fs::File;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;

use jiff::Timestamp;
use parquet::basic::{ConvertedType, LogicalType, TimeUnit, Type};
use parquet::column::reader::{ColumnReader, ColumnReaderImpl};
use parquet::data_type::{ByteArray, DataType};
use parquet::errors::{ParquetError, Result as ParquetResult};
use parquet::file::reader::{FileReader, SerializedFileReader};
use parquet::schema::types::ColumnDescriptor;

use super::{Cell, Layout, Line, Record, invalid, unreadable};
use crate::Error;

const BATCH: usize = 4_096;
/// Repeated values take almost no space, so the file's size doesn't limit its rows.
const MAX_ROWS: Line = 250_000_000;

/// What the integers of a column mean.
#[derive(Clone, Copy)]
enum Meaning {
    Plain,
    Unsigned,
    /// Since 1970, in units of this many nanoseconds.
    Time(i128),
}

enum Value {
    Plain(Cell<'static>),
    Bytes(ByteArray),
}

pub(super) fn read(path: &Path, file: File, columns: &[&str], record: &mut Record) -> Result<(), Error> {
    let reader = guarded(path, || SerializedFileReader::new(file))?;
    let fields = reader.metadata().file_metadata().schema_descr().columns();
    let headings: Vec<String> = fields.iter().map(|field| field.path().string()).collect();
    let headings: Vec<&str> = headings.iter().map(String::as_str).collect();
    let layout = Layout::find(&headings, columns).map_err(|reason| unreadable(path, reason))?;
    let meanings = layout.places.iter().map(|place| meaning(&fields[*place]));
    let meanings: Result<Vec<Meaning>, String> = meanings.collect();
    let meanings = meanings.map_err(|reason| unreadable(path, reason))?;
    let mut line: Line = 0;
    for (index, group) in reader.metadata().row_groups().iter().enumerate() {
        let mut left = group.num_rows().unsigned_abs();
        if left > MAX_ROWS - line {
            let reason = format!("the file has more than {MAX_ROWS} rows; study a shorter period");
            return Err(unreadable(path, reason));
        }
        let mut readers: Vec<ColumnReader> = guarded(path, || {
            let group = reader.get_row_group(index)?;
            layout
                .places
                .iter()
                .map(|place| group.get_column_reader(*place))
                .collect()
        })?;
        while left > 0 {
            let rows = usize::try_from(left).map_or(BATCH, |left| left.min(BATCH));
            let values: Vec<Vec<Value>> = guarded(path, || {
                let columns = readers.iter_mut().zip(&meanings);
                columns
                    .map(|(reader, meaning)| batch(reader, *meaning, rows))
                    .collect()
            })?;
            (0..rows).try_for_each(|row| {
                line += 1;
                let cell = |column: usize| match &values[column][row] {
                    Value::Plain(cell) => *cell,
                    Value::Bytes(bytes) => Cell::Text(bytes.as_utf8().unwrap_or("\u{fffd}")),
                };
                record(line, &layout, &cell).map_err(|reason| invalid(path, line, reason))
            })?;
            left -= rows as u64;
        }
    }
    Ok(())
}

/// Calls the Parquet library, which panics on some damaged files.
fn guarded<T>(path: &Path, call: impl FnOnce() -> ParquetResult<T>) -> Result<T, Error> {
    let result = catch_unwind(AssertUnwindSafe(call)).unwrap_or_else(|_| Err(damaged()));
    result.map_err(|error| {
        let reason = format!("{error}; expected a Parquet file, uncompressed or with Snappy");
        unreadable(path, reason)
    })
}

fn damaged() -> ParquetError {
    ParquetError::General("the file is damaged".to_owned())
}

fn meaning(column: &ColumnDescriptor) -> Result<Meaning, String> {
    use ConvertedType as C;
    let name = column.name();
    let unsupported =
        || format!("the column `{name}` has an unsupported type; write text, integers, floats or timestamps");
    let types = [
        Type::INT32,
        Type::INT64,
        Type::FLOAT,
        Type::DOUBLE,
        Type::BYTE_ARRAY,
    ];
    if column.max_rep_level() > 0 || !types.contains(&column.physical_type()) {
        return Err(unsupported());
    }
    Ok(match (column.logical_type_ref(), column.converted_type()) {
        (Some(LogicalType::Timestamp(time)), _) if !time.is_adjusted_to_u_t_c => {
            return Err(format!(
                "the timestamps in `{name}` have no time zone; give them one, in pandas with `tz_localize`"
            ));
        }
        (Some(LogicalType::Timestamp(time)), _) => Meaning::Time(match time.unit {
            TimeUnit::MILLIS => 1_000_000,
            TimeUnit::MICROS => 1_000,
            TimeUnit::NANOS => 1,
        }),
        (Some(LogicalType::Time(_)), _) => return Err(unsupported()),
        (_, C::TIMESTAMP_MILLIS) => Meaning::Time(1_000_000),
        (_, C::TIMESTAMP_MICROS) => Meaning::Time(1_000),
        (_, C::UINT_8 | C::UINT_16 | C::UINT_32 | C::UINT_64) => Meaning::Unsigned,
        (_, C::NONE | C::UTF8 | C::ENUM | C::INT_8 | C::INT_16 | C::INT_32 | C::INT_64) => Meaning::Plain,
        _ => return Err(unsupported()),
    })
}

/// Reads exactly `rows` values.
fn batch(reader: &mut ColumnReader, meaning: Meaning, rows: usize) -> ParquetResult<Vec<Value>> {
    let long = |number: i64| {
        Value::Plain(match meaning {
            Meaning::Unsigned if number < 0 => Cell::Real(number.cast_unsigned() as f64),
            Meaning::Plain | Meaning::Unsigned => Cell::Whole(number),
            Meaning::Time(unit) => {
                let nanoseconds = i128::from(number) * unit;
                let is_valid = (0..Timestamp::MAX.as_nanosecond()).contains(&nanoseconds);
                let time = is_valid.then(|| Timestamp::from_nanosecond(nanoseconds).ok());
                time.flatten().map_or(Cell::Whole(number), Cell::Time)
            }
        })
    };
    let real = |number: f64| Value::Plain(Cell::Real(number));
    match reader {
        ColumnReader::Int32ColumnReader(reader) => typed(reader, rows, |number| match meaning {
            Meaning::Unsigned => long(number.cast_unsigned().into()),
            _ => long(number.into()),
        }),
        ColumnReader::Int64ColumnReader(reader) => typed(reader, rows, long),
        // By its shortest decimal form, so that a 32-bit 24.1 is 24.1.
        ColumnReader::FloatColumnReader(reader) => typed(reader, rows, |number| {
            real(number.to_string().parse().unwrap_or(f64::NAN))
        }),
        ColumnReader::DoubleColumnReader(reader) => typed(reader, rows, real),
        ColumnReader::ByteArrayColumnReader(reader) => typed(reader, rows, Value::Bytes),
        _ => Err(damaged()),
    }
}

fn typed<T: DataType>(
    reader: &mut ColumnReaderImpl<T>,
    rows: usize,
    convert: impl Fn(T::T) -> Value,
) -> ParquetResult<Vec<Value>> {
    let mut levels = Vec::new();
    let mut values = Vec::new();
    let (read, ..) = reader.read_records(rows, Some(&mut levels), None, &mut values)?;
    if read != rows {
        return Err(damaged());
    }
    // A required column has no levels.
    levels.resize(rows, 1);
    let mut values = values.into_iter();
    let value = |level: i16| match level {
        0 => Ok(Value::Plain(Cell::Missing)),
        _ => values.next().map(&convert).ok_or_else(damaged),
    };
    levels.into_iter().map(value).collect()
}

//! Reads a CSV or Parquet file with a row for a quarter-hour and a member.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use meters::{EPOCH_SECONDS, Problem};
use parquet::basic::{ConvertedType, Repetition};
use parquet::file::reader::{FileReader, SerializedFileReader};
use parquet::record::Field;

use crate::Error;
use crate::input::community::Community;

/// The largest file, which also bounds the length of a line.
const MAX_BYTES: u64 = 1 << 30;

/// A row's place in its file: the line of a CSV file, or the number of a Parquet row.
pub(super) type Line = u64;

/// A row with the cells of the wanted columns.
pub(super) struct Row<'a, const N: usize> {
    pub(super) line: Line,
    pub(super) epoch: u64,
    pub(super) member: u32,
    pub(super) cells: [&'a str; N],
}

pub(super) fn invalid(path: &Path, line: Line, reason: String) -> Error {
    Error::Rows {
        path: path.to_owned(),
        rows: 1,
        first: Problem { line, reason },
    }
}

/// Passes each row to `take`, which may refuse it with a reason. `columns` are those besides the time and `member`.
pub(super) fn read<const N: usize>(
    path: &Path,
    community: &Community,
    columns: [&str; N],
    mut take: impl FnMut(Row<N>) -> Result<(), String>,
) -> Result<(), Error> {
    let members: BTreeMap<&str, u32> = community
        .member
        .iter()
        .map(|member| member.name.as_str())
        .zip(0..)
        .collect();
    // Whether times are epochs, and the places of the time, the member and the wanted columns.
    let mut layout: Option<(bool, Vec<usize>)> = None;
    let mut record = |line: Line, cells: &[&str]| {
        let Some((is_epoch, places)) = &layout else {
            let is_epoch = cells.contains(&"epoch");
            let names = [if is_epoch { "epoch" } else { "time" }, "member"]
                .into_iter()
                .chain(columns);
            let places = names.map(|name| {
                cells.iter().position(|cell| *cell == name).ok_or_else(|| {
                    format!(
                        "no column `{name}`; expected time (or epoch),member,{}",
                        columns.join(",")
                    )
                })
            });
            layout = Some((is_epoch, places.collect::<Result<_, _>>()?));
            return Ok(());
        };
        let cell = |index: usize| cells.get(places[index]).copied().unwrap_or_default();
        let unknown = || format!("unknown member {:?}; expected the name of a [[member]]", cell(1));
        take(Row {
            line,
            epoch: epoch(cell(0), *is_epoch)?,
            member: *members.get(cell(1)).ok_or_else(unknown)?,
            cells: std::array::from_fn(|index| cell(index + 2)),
        })
    };
    let mut record = |line, cells: &[&str]| record(line, cells).map_err(|reason| invalid(path, line, reason));
    let failed = |error: io::Error| Error::File(path.to_owned(), error.into());
    let file = File::open(path).map_err(failed)?;
    if file.metadata().map_err(failed)?.len() > MAX_BYTES {
        return Err(failed(io::Error::other(
            "the file is larger than 1 GiB; study a shorter period",
        )));
    }
    match path
        .extension()
        .is_some_and(|extension| extension.eq_ignore_ascii_case("parquet"))
    {
        true => read_parquet(path, file, &mut record),
        false => read_csv(path, file, &mut record),
    }
}

/// Takes the headings, and then each row.
type Record<'a> = dyn FnMut(Line, &[&str]) -> Result<(), Error> + 'a;

fn read_csv(path: &Path, file: File, record: &mut Record) -> Result<(), Error> {
    let mut reader = csv::ReaderBuilder::new()
        .has_headers(false)
        .trim(csv::Trim::All)
        .from_reader(file.take(MAX_BYTES));
    let line = |position: Option<&csv::Position>| position.map_or(1, csv::Position::line);
    let failed = |error: csv::Error| {
        let reason = format!("{error}; expected UTF-8 text with commas between cells and a point in numbers");
        invalid(path, line(error.position()), reason)
    };
    let mut cells = csv::StringRecord::new();
    while reader.read_record(&mut cells).map_err(failed)? {
        record(line(cells.position()), &cells.iter().collect::<Vec<_>>())?;
    }
    Ok(())
}

fn read_parquet(path: &Path, file: File, record: &mut Record) -> Result<(), Error> {
    use ConvertedType as C;
    let failed = |error: parquet::errors::ParquetError| {
        let message = format!("{error}; expected a Parquet file, uncompressed or with Snappy");
        Error::File(path.to_owned(), io::Error::other(message).into())
    };
    let reader = SerializedFileReader::new(file).map_err(failed)?;
    let fields = reader.metadata().file_metadata().schema().get_fields();
    for field in fields {
        let info = field.get_basic_info();
        let is_plain =
            [C::NONE, C::UTF8, C::INT_8, C::INT_16, C::INT_32, C::INT_64].contains(&info.converted_type());
        if !field.is_primitive() || info.repetition() == Repetition::REPEATED || !is_plain {
            let reason = format!(
                "the column `{}` has an unsupported type; write text, signed integers or floats",
                field.name()
            );
            return Err(invalid(path, 1, reason));
        }
    }
    record(1, &fields.iter().map(|field| field.name()).collect::<Vec<_>>())?;
    for (line, row) in (1..).zip(reader.get_row_iter(None).map_err(failed)?) {
        let cells = row
            .map_err(failed)?
            .into_columns()
            .into_iter()
            .map(|(_, field)| match field {
                Field::Str(text) => text,
                Field::Double(number) => number.to_string(),
                Field::Float(number) => number.to_string(),
                other => other.to_string(),
            });
        let cells: Vec<String> = cells.collect();
        record(line, &cells.iter().map(String::as_str).collect::<Vec<_>>())?;
    }
    Ok(())
}

fn epoch(text: &str, is_epoch: bool) -> Result<u64, String> {
    if is_epoch {
        return text
            .parse()
            .map_err(|_| format!("{text:?} is no epoch; expected the number of quarter-hours since 1970"));
    }
    let time = text
        .parse::<jiff::Timestamp>()
        .ok()
        .filter(|time| time.subsec_nanosecond() == 0);
    time.map(jiff::Timestamp::as_second)
        .filter(|second| second % EPOCH_SECONDS == 0)
        .and_then(|second| u64::try_from(second / EPOCH_SECONDS).ok())
        .ok_or_else(|| {
            format!("{text:?} is invalid; expected the start of a quarter-hour as text with an offset, such as 2026-06-01T10:15+02:00")
        })
}

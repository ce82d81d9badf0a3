//! Writes and reads `used_series.csv`: the price and CO2 series as the study used them.
//!
//! It has a row per quarter-hour, and after `epoch` a column per `[[series]]` block, in the order of the
//! community file. Values are millionths of the currency per kWh, or grams per kWh.

use std::io;
use std::ops::Range;
use std::path::Path;

use crate::input::series::Series;
use crate::{Error, Study, digest};

pub(crate) const FILE: &str = "used_series.csv";
/// Keeps the difference of two values within 64 bits.
const LARGEST: u64 = 1 << 61;

/// Writes the file, and returns whether there are any series.
pub(super) fn write(study: &Study, folder: &Path) -> Result<bool, Error> {
    let blocks = study.variants[0].0.community.series.iter();
    let all: Vec<Series> = blocks
        .map(|block| study.values.series(&block.name))
        .collect::<Result<_, _>>()?;
    if all.is_empty() {
        return Ok(false);
    }
    let path = folder.join(FILE);
    let write = || -> io::Result<()> {
        let mut file = csv::Writer::from_path(&path)?;
        file.write_field("epoch")?;
        file.write_record((1..=all.len()).map(|number| format!("series_{number}")))?;
        for epoch in study.values.epochs() {
            file.write_field(epoch.to_string())?;
            file.write_record(all.iter().map(|series| series.at(epoch).to_string()))?;
        }
        file.flush()
    };
    write().map_err(|error| Error::File(path.clone(), error.into()))?;
    Ok(true)
}

/// Reads the values of `count` series in `epochs`.
pub(crate) fn read(folder: &Path, count: usize, epochs: &Range<u64>) -> Result<Vec<Series>, String> {
    let file = digest::open(&folder.join(FILE)).map_err(|error| error.to_string())?;
    let mut columns = vec![Vec::new(); count];
    let mut next = epochs.start;
    for row in csv::Reader::from_reader(file).deserialize() {
        let (epoch, values): (u64, Vec<i64>) = row.map_err(|error| error.to_string())?;
        if values.len() != count || values.iter().any(|value| value.unsigned_abs() > LARGEST) {
            return Err(format!(
                "the row of epoch {epoch} does not fit the {count} series of the terms"
            ));
        }
        if epoch == next && next < epochs.end {
            next += 1;
            for (column, value) in columns.iter_mut().zip(values) {
                column.push(value);
            }
        }
    }
    if next < epochs.end {
        return Err(format!("there is no row for epoch {next}"));
    }
    let series = |values: Vec<i64>| Series::new(epochs.start, values.into());
    Ok(columns.into_iter().map(series).collect())
}

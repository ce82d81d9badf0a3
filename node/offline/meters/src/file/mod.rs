//! Reads one file, whatever its format.

mod archive;
mod detect;
#[cfg(test)]
mod fast_path_tests;
pub(crate) mod records;

use std::io::Read;

use crate::base::error::Error;
use crate::base::limits;
use crate::formats::channels::Channels;
use crate::output::Value;
use crate::output::collector::Collector;
use crate::output::report::Report;
use crate::saved::Layout;
use detect::{File, open, read_table};

/// Not generic: every crate that reads would compile all formats again.
pub(crate) fn read(
    name: &str,
    input: &mut dyn Read,
    layout: &Layout,
    sink: &mut dyn FnMut(&Value),
) -> Result<Report, Error> {
    let options = &layout.options;
    let mut report = Report {
        series_period: layout.series_period.clone(),
        ..Report::default()
    };
    match open(input, options)? {
        File::Archive(archive) => {
            archive::read(archive, name, layout, &mut |value| sink(&value), &mut report)?
        }
        File::Table(rows) => read_table(rows, name, layout, sink, &mut report)?,
        File::Standard(format, mut input) => {
            let mut channels = Channels::new(options, Collector::new(sink), &mut report);
            if !format.read(&mut input, name, &mut channels)? {
                return Err(Error::NoFeed);
            }
            channels.finish()?;
        }
    }
    if let Some((first, last)) = report.first.zip(report.last) {
        limits::check_span((last - first) * crate::base::energy::EPOCH_SECONDS)?;
    }
    Ok(report)
}

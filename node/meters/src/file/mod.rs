//! Reads one file, whatever its format.

mod archive;
mod detect;
#[cfg(test)]
mod fast_path_tests;

use std::io::Read;

use crate::base::error::Error;
use crate::base::limits;
use crate::formats::channels::Channels;
use crate::options::Options;
use crate::output::Value;
use crate::output::collector::Collector;
use crate::output::report::Report;
use detect::{File, open, read_table};

/// Not generic: every crate that reads would compile all formats again.
pub(crate) fn read(
    name: &str,
    input: &mut dyn Read,
    options: &Options,
    sink: &mut dyn FnMut(&Value),
) -> Result<Report, Error> {
    let mut report = Report::default();
    match open(input, options)? {
        File::Archive(archive) => {
            archive::read(archive, name, options, &mut |value| sink(&value), &mut report)?
        }
        File::Table(rows) => read_table(rows, name, options, sink, &mut report)?,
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

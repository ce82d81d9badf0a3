//! Reads one file, whatever its format.

use std::io::Read;

use crate::channels::Channels;
use crate::collect::Collector;
use crate::error::Error;
use crate::format::{File, open, read_table};
use crate::options::Options;
use crate::{Summary, Value, archive, limits};

/// Not generic: every crate that reads would compile all formats again.
pub(crate) fn read(
    name: &str,
    input: &mut dyn Read,
    options: &Options,
    sink: &mut dyn FnMut(Value),
) -> Result<Summary, Error> {
    let mut summary = Summary::default();
    match open(input, options)? {
        File::Archive(archive) => archive::read(archive, name, options, sink, &mut summary)?,
        File::Table(rows) => read_table(rows, name, options, sink, &mut summary)?,
        File::Standard(format, mut input) => {
            let mut channels = Channels::new(options, Collector::new(sink), &mut summary);
            if !format.read(&mut input, name, &mut channels)? {
                return Err(Error::NoFeed);
            }
            channels.finish()?;
        }
    }
    if let Some((first, last)) = summary.first.zip(summary.last) {
        limits::check_span((last - first) * crate::EPOCH_SECONDS)?;
    }
    Ok(summary)
}

//! Reads meter files, with a progress display for large ones.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use meters::{Draft, Layout, Report, Value};
use reporter::{Progress, Reporter};

use crate::Error;

const MEGABYTE: u64 = 1_000_000;
/// The total file size from which progress is shown.
const LARGE: u64 = 20 * MEGABYTE;

/// Tracks the progress of reading a set of files.
pub(crate) struct Reading(Option<Progress>);

impl Reading {
    pub(crate) fn of(files: &[PathBuf], reporter: &Reporter) -> Self {
        let sizes = files.iter().filter_map(|path| std::fs::metadata(path).ok());
        let bytes: u64 = sizes.map(|file| file.len()).sum();
        Self((bytes >= LARGE).then(|| reporter.progress("MB read", bytes / MEGABYTE)))
    }

    /// Reads a file.
    pub(crate) fn read(
        &self,
        path: &Path,
        layout: &Layout,
        sink: &mut dyn FnMut(Value),
    ) -> Result<Report, Error> {
        let failed = |error: meters::Error| Error::Unreadable {
            path: path.to_owned(),
            error,
        };
        let file = File::open(path).map_err(|error| failed(error.into()))?;
        let counted = Counted {
            file,
            progress: self.0.as_ref(),
            bytes: 0,
        };
        layout
            .read_or_draft(&name(path), counted, || Draft::reopen(path), &mut |value| {
                sink(value.clone())
            })
            .map_err(failed)
    }

    pub(crate) fn finish(&self) {
        self.0.iter().for_each(Progress::finish);
    }
}

/// Reads a file without a progress display.
pub fn read(path: &Path, layout: &Layout, sink: &mut dyn FnMut(Value)) -> Result<Report, Error> {
    Reading(None).read(path, layout, sink)
}

/// A file's name without its folder.
pub fn name(path: &Path) -> String {
    path.file_name()
        .unwrap_or_default()
        .to_string_lossy()
        .into_owned()
}

struct Counted<'a> {
    file: File,
    progress: Option<&'a Progress>,
    /// Read since the last whole megabyte.
    bytes: u64,
}

impl Read for Counted<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.file.read(buffer)?;
        if let Some(progress) = self.progress {
            self.bytes += read as u64;
            if self.bytes >= MEGABYTE {
                progress.add(self.bytes / MEGABYTE);
                self.bytes %= MEGABYTE;
            }
        }
        Ok(read)
    }
}

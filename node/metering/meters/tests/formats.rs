//! The standard formats, archives and spreadsheets against their specifications. All values are made up.

mod archives;
mod damage;
mod encodings;
mod green_button;
mod limits;
mod mscons;
mod national_xml;
mod nem12;
mod sheets;

use std::io::Write as _;

use meters::{Error, Report, Value};
use phrases::Says as _;

use crate::support::guessing;

/// 1 June 2026, 10:00 UTC.
const TEN: u64 = 1_978_120;
/// 1 June 2026, 00:00 in Berlin.
const JUNE: u64 = 1_978_072;

fn file(name: &str) -> Vec<u8> {
    let path = format!("{}/tests/formats/files/{name}", env!("CARGO_MANIFEST_DIR"));
    std::fs::read(&path).unwrap_or_else(|error| panic!("{path}: {error}"))
}

fn text(name: &str) -> String {
    String::from_utf8(file(name)).expect("it is text")
}

/// Replaces text that must be there.
#[track_caller]
fn edit(text: &str, from: &str, to: &str) -> String {
    assert!(text.contains(from), "{from:?} is not in {text}");
    text.replace(from, to)
}

fn zip(files: &[(&str, &[u8])]) -> Vec<u8> {
    let mut archive = zip::ZipWriter::new(std::io::Cursor::new(Vec::new()));
    let stored = zip::write::SimpleFileOptions::default().compression_method(zip::CompressionMethod::Stored);
    for (name, bytes) in files {
        archive.start_file(*name, stored).expect("a new name");
        archive.write_all(bytes).expect("it is in memory");
    }
    archive.finish().expect("it is in memory").into_inner()
}

#[derive(Debug)]
struct Read {
    values: Vec<Value>,
    summary: Report,
}

impl Read {
    /// Epoch and watt-hours, sorted.
    fn flows(&self) -> Vec<(u64, i64)> {
        let mut flows: Vec<_> = self
            .values
            .iter()
            .map(|value| (value.epoch, value.drawn))
            .collect();
        flows.sort_unstable();
        flows
    }

    fn sum(&self) -> i64 {
        self.values.iter().map(|value| value.drawn).sum()
    }

    fn meters(&self) -> Vec<&str> {
        self.summary.covered.meters().map(|meter| &**meter).collect()
    }

    #[track_caller]
    fn assert_note(&self, part: &str) {
        let notes = self.summary.notes();
        assert!(
            notes.iter().any(|note| note.says(part)),
            "{part:?} is not in {notes:?}"
        );
    }
}

fn try_read(bytes: impl AsRef<[u8]>, layout: &str) -> Result<Read, Error> {
    let layout = guessing(layout);
    let mut values = Vec::new();
    let summary = layout.read("home.dat", bytes.as_ref(), &mut |value| {
        values.push(value.clone())
    })?;
    assert_eq!(summary.values, values.len() as u64);
    Ok(Read { values, summary })
}

#[track_caller]
fn read(bytes: impl AsRef<[u8]>, layout: &str) -> Read {
    let read = try_read(bytes, layout).expect("it can be read");
    assert_eq!(read.summary.problems, []);
    read
}

/// The file is refused, as a whole or for a row, with a message that contains `part`.
#[track_caller]
fn assert_refused(bytes: impl AsRef<[u8]>, part: &str) {
    let message = match try_read(bytes, "") {
        Err(error) => error.to_string(),
        Ok(read) => format!("{:?}", read.summary.problems),
    };
    assert!(message.says(part), "{part:?} is not in {message}");
}

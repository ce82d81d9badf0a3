//! Forecasts the seams from the first and last lines of each file, which spares monthly text files a second
//! pass.
//!
//! A wrong forecast only costs time: [`Seams::between`] compares it with what the whole files show.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read as _, Seek as _, SeekFrom};
use std::path::Path;

use crate::counters::ends::{CounterEnds, MAX_CONTEXT};
use crate::counters::seams::Seams;
use crate::saved::{Guesses, Layout};

/// The lines at each end: the context, and some more for a heading and for a quarter-hour that two files
/// share.
const LINES: usize = MAX_CONTEXT + 25;
/// Bounds each end of a file that has no lines.
const MAX_BYTES: u64 = 1 << 18;

impl Seams {
    /// The likely seams of each file. It gives up unless the first two continue each other.
    pub fn forecast(files: &[(&Path, &Layout)]) -> Vec<Self> {
        let seams_of = |files: &[(&Path, &Layout)]| {
            let ends = files
                .iter()
                .map(|(path, layout)| ends_of(path, layout).unwrap_or_default());
            Vec::from_iter(
                Self::between(&Vec::from_iter(ends))
                    .into_iter()
                    .map(Option::unwrap_or_default),
            )
        };
        match files.get(..2).map(seams_of) {
            Some(first) if first[0] != Self::default() => seams_of(files),
            _ => vec![Self::default(); files.len()],
        }
    }
}

/// Errors are left to the pass over the whole file.
fn ends_of(path: &Path, layout: &Layout) -> Option<CounterEnds> {
    // A pipe can't be read twice.
    let text = path.is_file().then(|| without_middle(path))?.ok()?;
    let mut layout = layout.clone();
    layout.guesses = Guesses::Pass;
    layout.counters.begin_first_pass(Seams::default());
    let name = path.file_name()?.to_string_lossy();
    let mut report = crate::file::read(&name, &mut text.as_slice(), &layout, &mut |_| {}).ok()?;
    Some(report.take_counter_ends())
}

fn without_middle(path: &Path) -> io::Result<Vec<u8>> {
    let file = File::open(path)?;
    let length = file.metadata()?.len();
    let mut head = BufReader::new(file).take(MAX_BYTES);
    let mut text = Vec::new();
    for _ in 0..LINES {
        head.read_until(b'\n', &mut text)?;
    }
    // The later lines may be longer.
    let mut rest = head.into_inner();
    let taken = text.len() as u64;
    let mut tail = Vec::new();
    rest.seek(SeekFrom::Start(length.saturating_sub(2 * taken).max(taken)))?;
    rest.take(2 * taken).read_to_end(&mut tail)?;
    let start = memchr::memrchr_iter(b'\n', &tail)
        .nth(LINES)
        .map_or(0, |end| end + 1);
    text.extend_from_slice(&tail[start..]);
    Ok(text)
}

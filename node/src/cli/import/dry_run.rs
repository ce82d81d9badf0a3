//! `gridseal import --dry-run`: what the files would book in an empty cluster.

use std::ops::RangeInclusive;

use meters::Value;

use super::super::{Failure, text};
use super::figures::Preview;
use super::reading::read;
use super::window::{Files, Overruled};
use server::base::output;

/// Bytes that are printed at once.
const ENOUGH: usize = 64 * 1024;

/// Compares the files in the given ranges of epochs, if they may overlap. With `json`, prints a line for each
/// value. `preview` has all values of the files, and its average day is shown in `zone`.
pub(super) fn run(
    files: &Files,
    overlapping: Option<&[RangeInclusive<u64>]>,
    mut preview: Preview,
    zone: &str,
    json: bool,
) -> Result<(), Failure> {
    let mut lines = Lines::default();
    match overlapping {
        Some(ranges) => {
            // Energy that several files have counts once.
            preview = Preview::default();
            let mut overruled = Overruled::default();
            for epochs in ranges {
                let window = files.load(epochs, &mut overruled)?;
                window.into_values(&mut |value| {
                    preview.add(&value);
                    if json {
                        lines.push(&value);
                    }
                });
            }
            overruled.lines(files.paths).for_each(|line| text::note(&line));
        }
        None if json => {
            for (path, layout) in files.paths.iter().zip(files.layouts) {
                read(path, layout, &mut |value| lines.push(&value))?;
            }
        }
        None => {}
    }
    lines.flush();

    if !json {
        text::note("");
        preview.table(zone).lines().for_each(text::note);
    }
    text::note(&preview.energy.to_string());

    lines.failed.map_or(Ok(()), |error| {
        Err(Failure::Broken(format!("standard output: {error}")))
    })
}

/// Buffered standard output.
#[derive(Default)]
struct Lines {
    text: String,
    failed: Option<std::io::Error>,
}

impl Lines {
    fn push(&mut self, value: &Value) {
        self.text.push_str(&text::printable(
            &serde_json::to_string(value).unwrap_or_default(),
        ));
        self.text.push('\n');
        if self.text.len() > ENOUGH {
            self.flush();
        }
    }

    fn flush(&mut self) {
        if !self.text.is_empty()
            && let Err(error) = output::print_text(std::mem::take(&mut self.text))
        {
            self.failed.get_or_insert(error);
        }
    }
}

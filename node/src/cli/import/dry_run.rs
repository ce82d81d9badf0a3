//! `gridseal import --dry-run`: what the files would book in an empty cluster.

use std::path::PathBuf;

use causes::Failure;
use import::{Counts, Findings, Overruled};
use meters::{Draft, Layout, Value};
use terminal::{output, text};
use upload::consent::Consent;
use upload::reading::{name, read};
use upload::sources::Sources;
use upload::{Undone, wording};

use super::figures::Preview;
use crate::cli::printed_causes;
use crate::cli::support::import_options::outcome;

/// Bytes that are printed at once.
const ENOUGH: usize = 64 * 1024;

/// Looks for causes, if the files may have any. With `json`, prints a line for each value. `preview` has all
/// values of the files, and its average day is shown in `zone`.
pub(super) fn run(
    sources: &Sources<'_>,
    counts: &Counts,
    consent: &Consent,
    mut preview: Preview,
    zone: &str,
    json: bool,
) -> Result<(), Failure> {
    let mut lines = Lines::default();
    if sources.may_have_causes() {
        let ranges = import::ranges(counts);
        let mut findings = Findings::default();
        let mut overruled = Overruled::default();
        let mut only_window = None;
        for epochs in &ranges {
            let window = sources.load(epochs, &mut overruled)?;
            findings.add_files(&window, sources.files.conflicts);
            only_window = (ranges.len() == 1).then_some(window);
        }
        let accepted = consent
            .decide(findings, sources, Undone::Preview)
            .inspect_err(|error| outcome::print_causes(error, json))?;
        printed_causes::note_accepted(&accepted);

        // Energy that several files have counts once.
        preview = Preview::default();
        let mut show = |value| {
            preview.add(&value);
            if json {
                lines.push(&value);
            }
        };
        match only_window {
            Some(window) => window.into_values(&mut show),
            None => {
                for epochs in &ranges {
                    sources
                        .load(epochs, &mut Overruled::default())?
                        .into_values(&mut show);
                }
            }
        }
        for line in wording::overruled(&overruled, sources.files.paths) {
            text::note(&line);
        }
    } else if json {
        for (path, layout) in sources.files.paths.iter().zip(sources.layouts) {
            read(path, layout, &mut |value| lines.push(&value))?;
        }
    }
    lines.flush();

    if !json {
        text::note("");
        preview.table(zone).lines().for_each(text::note);
    }
    text::note(&preview.energy.to_string());

    lines.failed.map_or(Ok(()), |error| {
        Err(Failure::broken(format!("standard output: {error}")))
    })
}

/// Shows the first file that needs a guess as it would be read with its guesses, which helps to answer its
/// draft. Nothing goes to standard output, where a program might take it for the file's values.
pub(super) fn show_likely_reading(files: &[PathBuf], layouts: &[Layout]) {
    for (path, layout) in files.iter().zip(layouts) {
        let Ok(file) = Draft::reopen(path) else {
            return;
        };
        let mut preview = Preview::default();
        let Ok(report) = layout
            .to_recording()
            .read(&name(path), file, &mut |value| preview.add(value))
        else {
            return;
        };
        if report.guesses().next().is_none() {
            continue;
        }

        text::note(&format!(
            "{}, if the guesses below are right: {report}",
            name(path)
        ));
        for note in report.notes() {
            text::note(&format!("  {note}"));
        }
        text::note("");
        preview.table(&report.zone).lines().for_each(text::note);
        text::note("");
        return;
    }
}

/// Buffered standard output.
#[derive(Default)]
struct Lines {
    text: String,
    failed: Option<std::io::Error>,
}

impl Lines {
    fn push(&mut self, value: &Value) {
        self.text.push_str(&formatting::printable(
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

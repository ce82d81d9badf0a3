//! Reads all files before anything is booked, so that a mistake in the last one leaves nothing half done.

use std::collections::BTreeMap;
use std::path::PathBuf;

use import::Counts;
use meters::{CounterEnds, Fuse, Layout, Report, Seams, Value, with_own_advice};
use reporter::Reporter;

use crate::Error;
use crate::reading::{Reading, name};
use crate::review::Review;

/// What the files have.
pub struct Survey<T> {
    /// The number of wanted values in each epoch.
    pub counts: Counts,
    /// How many of them are estimates.
    pub estimated: u64,
    /// Their gaps and spikes.
    pub review: Review,
    /// What the caller has noted about the values.
    pub seen: T,
}

/// How strictly the files are read.
pub struct Surveyor {
    /// Whether invalid rows are skipped, instead of refusing their file.
    pub skip_bad: bool,
    /// The fuse in amperes, above whose capacity a value gets a warning.
    pub fuse: u32,
    /// Whether the notes say how everything was read, and not only what deserves a look.
    pub explains: bool,
    /// Where progress and notes go.
    pub reporter: Reporter,
}

impl Surveyor {
    /// Reads and describes each file, and counts the values that are wanted. Afterwards, the layouts know how
    /// each file's counters continue in the others. That may take a second pass, so the caller keeps its
    /// notes in a state that begins as `unseen`.
    pub fn survey<T>(
        &self,
        paths: &[PathBuf],
        layouts: &mut [Layout],
        unseen: impl Fn() -> T,
        is_wanted: impl Fn(&mut T, &Value) -> bool,
    ) -> Result<Survey<T>, Error> {
        let mut forecast = vec![Seams::default(); paths.len()];
        // A pipe can't be read twice.
        if paths.iter().all(|path| path.is_file()) {
            forecast = Seams::forecast(&Vec::from_iter(
                paths.iter().map(PathBuf::as_path).zip(layouts.iter()),
            ));
            for (layout, seams) in layouts.iter_mut().zip(&forecast) {
                layout.counters.begin_first_pass(seams.clone());
            }
        }
        let mut notes = Vec::new();
        let first = self.pass((paths, layouts), unseen(), &is_wanted, &mut notes);
        let survey = first.and_then(|(survey, ends)| {
            let seams = Seams::between(&ends);
            let is_final = seams.iter().all(Option::is_none);
            for ((layout, seams), forecast) in layouts.iter_mut().zip(seams).zip(forecast) {
                layout.counters.begin_second_pass(seams.unwrap_or(forecast));
            }
            if is_final {
                return Ok(survey);
            }
            notes.clear();
            Ok(self.pass((paths, layouts), unseen(), &is_wanted, &mut notes)?.0)
        });

        // The notes also explain a refusal, so they can't be a part of the result.
        for note in notes {
            self.reporter.note(with_own_advice(note));
        }
        survey
    }

    fn pass<T>(
        &self,
        (paths, layouts): (&[PathBuf], &[Layout]),
        mut seen: T,
        is_wanted: &impl Fn(&mut T, &Value) -> bool,
        notes: &mut Vec<String>,
    ) -> Result<(Survey<T>, Vec<CounterEnds>), Error> {
        let mut counts = Counts::new();
        let mut estimated = 0;
        let mut ends = Vec::new();
        let mut review = Review::new(Fuse { amperes: self.fuse });
        let reading = Reading::of(paths, &self.reporter);
        let mut names = BTreeMap::<String, usize>::new();
        for path in paths {
            *names.entry(name(path)).or_default() += 1;
        }
        for (path, layout) in paths.iter().zip(layouts) {
            let mut summary = reading.read(path, layout, &mut |value| {
                if is_wanted(&mut seen, &value) {
                    *counts.entry(value.epoch).or_default() += 1;
                    estimated += u64::from(value.estimated);
                    review.look(&value);
                }
            })?;
            match names[&name(path)] {
                1 => self.describe(&name(path), &summary, notes),
                _ => self.describe(&path.display().to_string(), &summary, notes),
            }
            if summary.bad_rows > 0 && !self.skip_bad {
                return Err(Error::InvalidRows {
                    path: path.clone(),
                    first: summary.problems[0].clone(),
                    rows: summary.bad_rows,
                    may_skip: may_skip(&summary),
                });
            }
            review.take(path, &summary);
            ends.push(summary.take_counter_ends());
        }
        reading.finish();
        Ok((
            Survey {
                counts,
                estimated,
                review,
                seen,
            },
            ends,
        ))
    }

    /// Lists a file's summary, notes and invalid rows.
    fn describe(&self, name: &str, summary: &Report, notes: &mut Vec<String>) {
        notes.push(format!("{name}: {summary}"));
        if self.explains && summary.rounding.abs() >= 1.0 {
            notes.push(format!(
                "  rounding to watt-hours changed the sum by {:+.0} Wh",
                summary.rounding
            ));
        }
        if summary.began_anew > 0 {
            notes.push(format!(
                "  a counter restarted or jumped {} times; the energy of those intervals is unknown",
                summary.began_anew
            ));
        }

        let lines = if self.explains {
            summary.notes()
        } else {
            summary.notable()
        };
        for line in lines {
            notes.push(format!("  {line}"));
        }
        for problem in &summary.problems {
            notes.push(format!("  {problem}"));
        }
    }
}

/// Skipping invalid rows is advised only if little would be lost.
fn may_skip(summary: &Report) -> bool {
    let is_few = summary.bad_rows == 1 || summary.bad_rows <= 5 && summary.bad_rows * 20 <= summary.values;

    // Without summer time, the other rows would be an hour off for half of the year.
    is_few && summary.values > 0 && !summary.may_lack_summer_time()
}

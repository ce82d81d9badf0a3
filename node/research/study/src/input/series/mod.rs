//! Reads a price or CO2 series from one or more files.
//!
//! The meter reader does the parsing, so times and numbers are read exactly as in meter files.

mod column;
mod unit;

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use meters::{Clock, Draft, Layout, Problem, Reason, Report};

use crate::input::community::Community;
use crate::input::community::terms::{Measure, SeriesBlock};
use crate::input::{layout_syntax, sources};
use crate::{CommunityError, Error};
use unit::Currency;

/// A value for each epoch of a study: millionths of the currency per kWh, or grams per kWh. Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct Series {
    first: u64,
    values: Arc<[i64]>,
    /// The largest absolute value.
    pub(crate) largest: i64,
}

impl Series {
    pub(crate) fn new(first: u64, values: Arc<[i64]>) -> Self {
        let largest = values.iter().map(|value| value.abs()).max().unwrap_or(0);
        Self {
            first,
            values,
            largest,
        }
    }

    /// Returns the value of an epoch; 0 outside the study.
    pub(crate) fn at(&self, epoch: u64) -> i64 {
        let index = usize::try_from(epoch.wrapping_sub(self.first)).unwrap_or(usize::MAX);
        self.values.get(index).copied().unwrap_or(0)
    }

    pub(crate) fn covers(&self, epochs: &Range<u64>) -> bool {
        self.first <= epochs.start && epochs.end <= self.first + self.values.len() as u64
    }

    /// Reads the values of `epochs`, and describes how the file was read and what was assumed.
    pub(crate) fn read(
        block: &SeriesBlock,
        community: &Community,
        folder: &Path,
        epochs: &Range<u64>,
    ) -> Result<(Self, SeriesNotes), Error> {
        let mut block = block.clone();
        if community.allows_guesses {
            block.layout.allow_guesses();
        }

        let files = SeriesFiles::read(&block, community, folder, epochs)?;
        let values = epochs
            .clone()
            .map(|epoch| files.at(epoch).ok_or_else(|| files.gap_error(epoch)));
        let series = Self::new(epochs.start, values.collect::<Result<_, _>>()?);
        Ok((series, files.notes))
    }
}

/// How the files of a series were read.
#[derive(Default)]
pub(crate) struct SeriesNotes {
    pub(crate) files: Vec<String>,
    /// What the files did not state.
    pub(crate) assumed: Vec<String>,
    /// The part of that which the reader has guessed.
    pub(crate) guesses: Vec<String>,
}

/// A value, with the index of its file and its line.
#[derive(Clone, Copy, Default)]
struct Row {
    value: i64,
    file: usize,
    line: u64,
}

/// What the files of a series have for some epochs. There may be gaps.
pub(crate) struct SeriesFiles<'a> {
    block: &'a SeriesBlock,
    community: &'a Community,
    epochs: &'a Range<u64>,
    paths: Vec<PathBuf>,
    /// By epoch. It includes each file's nearest rows outside `epochs`, to locate gaps by.
    rows: BTreeMap<u64, Row>,
    notes: SeriesNotes,
}

impl<'a> SeriesFiles<'a> {
    pub(crate) fn read(
        block: &'a SeriesBlock,
        community: &'a Community,
        folder: &Path,
        epochs: &'a Range<u64>,
    ) -> Result<Self, Error> {
        let paths = sources::series_paths(folder, &block.path)?;
        let mut files = Self {
            block,
            community,
            epochs,
            paths,
            rows: BTreeMap::new(),
            notes: SeriesNotes::default(),
        };
        for file in 0..files.paths.len() {
            files.read_file(file)?;
        }
        Ok(files)
    }

    pub(crate) fn at(&self, epoch: u64) -> Option<i64> {
        self.rows.get(&epoch).map(|row| row.value)
    }

    /// Returns the epochs from the first value to the last.
    pub(crate) fn extent(&self) -> Option<Range<u64>> {
        let rows = || self.rows.range(self.epochs.clone());
        Some(*rows().next()?.0..rows().next_back()?.0 + 1)
    }

    /// Describes the gap that begins at `start`, at the row after it, or else the one before.
    fn gap_error(&self, start: u64) -> Error {
        let next = self.rows.range(start..).next();
        let epochs = self.epochs;
        let until = next.map_or(epochs.end, |(epoch, _)| epochs.end.min(*epoch));
        let row = next
            .or(self.rows.last_key_value())
            .map(|(_, row)| *row)
            .unwrap_or_default();
        let clock = Clock::of(self.community.time_zone.as_deref());
        let [from, until, first, end] =
            [start, until, epochs.start, epochs.end].map(|epoch| clock.moment(epoch));
        let reason = format!(
            "{:?} has no value from {from} to {until}. Add the missing rows: a series must cover the meter values, {first} to {end}",
            self.block.column
        );
        Error::Rows {
            path: self.paths[row.file].clone(),
            rows: 1,
            first: Problem {
                line: row.line.max(1),
                reason,
            },
        }
    }

    fn read_file(&mut self, file: usize) -> Result<(), Error> {
        let Self {
            block,
            community,
            epochs,
            ..
        } = *self;
        let (measure, divisor) = block.measure(&community.currency).ok_or_else(|| {
            CommunityError::about(
                &block.unit,
                format!("{:?} is no unit of a price or of CO2", block.unit),
            )
        })?;
        let path = self.paths[file].clone();
        let invalid = |rows: u64, line: u64, reason: String| Error::Rows {
            path: path.clone(),
            rows,
            first: Problem { line, reason },
        };
        let clock = Clock::of(community.time_zone.as_deref());
        let mut layout = block.layout.clone().into_series(&block.column, epochs);
        layout.options.usual_zone.clone_from(&community.time_zone);
        layout.syntax = meters::Syntax::Layout;
        let read = Rows::read(&path, &layout, epochs);
        let about_column = |what: String| {
            Error::from(CommunityError::about(
                &block.column,
                format!("{}{what}", path.display()),
            ))
        };
        let not_found = || about_column(format!(" {}", column::explain(&path, &block.column)));
        let (rows, mut report) = read.map_err(|error| match error {
            meters::Error::NoTable => not_found(),
            meters::Error::NoColumn(name) if name == block.column => not_found(),

            error => Error::File(path.clone(), error),
        })?;
        let guess = unit::check(block, &report.captions, &community.currency)?;
        if let Some(problem) = report.problems.first() {
            return Err(invalid(report.bad_rows, problem.line, problem.reason.clone()));
        }
        if let Some((epoch, line)) = rows.repeated {
            let reason = format!(
                "a second value for {}; a series has one value at a time",
                clock.moment(epoch)
            );
            return Err(invalid(1, line, reason));
        }
        for (epoch, line) in rows.before.into_iter().chain(rows.after) {
            self.rows.insert(epoch, Row { value: 0, file, line });
        }
        for (epoch, (value, line)) in rows.values {
            if measure == Measure::Co2 && value < 0 {
                return Err(invalid(1, line, "a CO2 intensity can't be negative".to_owned()));
            }
            let value = (value.abs() + divisor / 2) / divisor * value.signum();
            if let Some(other) = self
                .rows
                .insert(epoch, Row { value, file, line })
                .filter(|other| other.value != value)
            {
                let reason = format!(
                    "the value for {} differs from that in line {} of {}; remove the wrong one",
                    clock.moment(epoch),
                    other.line,
                    self.paths[other.file].display()
                );
                return Err(invalid(1, line, reason));
            }
        }
        // The results must not depend on where the files are.
        let name = path
            .file_name()
            .filter(|_| block.path.is_absolute() || self.paths.len() > 1);
        let name = name.map_or(&*block.path, Path::new).display().to_string();
        let mut note = vec![format!(
            "{}: series {:?} in {}, a value every {} minutes, times in {}",
            name,
            block.name,
            block.unit,
            report.step / 60,
            report.zone
        )];

        let currency = &community.currency;
        if let Currency::Shared(sign) = &guess {
            note.push(format!(
                "assumed that {sign:?} means {currency}; otherwise convert the prices"
            ));
        }
        let unstated = report.assumed.iter().filter(|one| one.reason != Reason::Stated);
        self.notes
            .guesses
            .extend(layout_syntax::assumptions(&name, report.guesses()));
        self.notes
            .assumed
            .extend(layout_syntax::assumptions(&name, unstated));
        self.notes
            .assumed
            .extend(note[1..].iter().map(|what| format!("{name}: {what}")));
        if guess == Currency::Unstated && measure == Measure::Price {
            note.push(format!(
                "assumed: prices are in {currency} (the file names no currency)"
            ));
        }
        // The other columns are not meant to be read.
        report.skipped.retain(meters::Skipped::concerns_rows);
        note.extend(layout_syntax::notes(&report));
        self.notes.files.extend(note);
        Ok(())
    }
}

/// The values of a file that fall into the study.
struct Rows {
    epochs: Range<u64>,
    /// By epoch: the value and its line.
    values: BTreeMap<u64, (i64, u64)>,
    /// The epoch and line of the last value before the study, and of the first after it.
    before: Option<(u64, u64)>,
    after: Option<(u64, u64)>,
    repeated: Option<(u64, u64)>,
}

impl Rows {
    fn read(path: &Path, layout: &Layout, epochs: &Range<u64>) -> Result<(Self, Report), meters::Error> {
        let mut rows = Self {
            epochs: epochs.clone(),
            values: BTreeMap::new(),
            before: None,
            after: None,
            repeated: None,
        };
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let input = std::fs::File::open(path)?;
        let report =
            layout.read_or_draft(&name, input, || Draft::reopen(path), &mut |value| rows.add(value))?;
        Ok((rows, report))
    }

    fn add(&mut self, value: &meters::Value) {
        let place = (value.epoch, value.line);
        if value.epoch < self.epochs.start {
            self.before = self.before.max(Some(place));
        } else if value.epoch >= self.epochs.end {
            self.after = Some(self.after.map_or(place, |after| after.min(place)));
        } else if self
            .values
            .insert(value.epoch, (value.drawn, value.line))
            .is_some()
        {
            self.repeated.get_or_insert(place);
        }
    }
}

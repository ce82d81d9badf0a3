//! Reads a price or CO2 series from a file.
//!
//! The meter reader does the parsing, so times and numbers are read exactly as in meter files. It is told that the column is a
//! power: like a price, a power holds for each quarter-hour of its interval.

use std::io::Read as _;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use meters::{Clock, Column, Flow, IntervalLabel, Problem, Report, Unit};

use crate::input::community::Community;
use crate::input::community::terms::{Measure, SeriesBlock};
use crate::input::layout_syntax;
use crate::{CommunityError, Error};

/// This many values in a row, each an hour or half an hour after the last, are a longer interval and not gaps.
const SHORTEST_RUN: usize = 6;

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
    ) -> Result<(Self, String, Vec<String>), Error> {
        let (measure, divisor) = block.measure(&community.currency).ok_or_else(|| {
            CommunityError::about(
                &block.unit,
                format!("{:?} is no unit of a price or of CO2", block.unit),
            )
        })?;
        if let Some(stated) = block.other_unit_in_heading(&community.currency) {
            let message = format!(
                "the heading {:?} contradicts unit = {:?}; write unit = {stated:?}, or correct the heading",
                block.column, block.unit
            );
            return Err(CommunityError::about(&block.unit, message).into());
        }
        let path = folder.join(&block.path);
        let invalid = |rows: u64, line: u64, reason: String| Error::Rows {
            path: path.clone(),
            rows,
            first: Problem { line, reason },
        };
        let clock = Clock::of(community.time_zone.as_deref());
        let mut layout = layout(block, community);
        let mut read = Rows::read(&path, &layout, epochs);
        // Unlike meter values, prices are published by the start of their interval.
        let is_unclear = matches!(&read, Err(meters::Error::Ask { flag, .. }) if flag.starts_with("--stamp"));
        if is_unclear && layout.stamp.is_none() {
            layout.stamp = Some(IntervalLabel::Start);
            read = Rows::read(&path, &layout, epochs);
        }
        let is_complete = matches!(&read, Ok((rows, report)) if rows.is_complete(report));
        let mut step_changes = false;
        if !is_complete
            && layout.step_minutes.is_none()
            && path.is_file()
            && let Some(mixed) = Rows::read_mixed_steps(&path, &layout, epochs, &clock)
        {
            (read, step_changes) = (Ok(mixed), true);
        }
        let (rows, mut report) = read.map_err(|error| match error {
            meters::Error::NoTable | meters::Error::NoColumn(_) => {
                let message = format!(
                    "{} has no table with times and a column {:?}: copy the heading's full text from the file",
                    path.display(),
                    block.column
                );
                CommunityError::about(&block.column, message).into()
            }
            error => Error::File(path.clone(), error),
        })?;
        // Whole days of another time zone look like ends of intervals.
        if report.assumed.iter().any(|one| one.option == "--stamp start") && !has_hour_24(&path) {
            let message = format!(
                "{}: do the times mark the start or the end of each interval? Give the series layout = {{ stamp = \"start\" }} or {{ stamp = \"end\" }}",
                path.display()
            );
            return Err(CommunityError::about(&block.name, message).into());
        }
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
        if let Some((gap, line)) = rows.gap() {
            let [from, until, first, end] =
                [gap.start, gap.end, epochs.start, epochs.end].map(|epoch| clock.moment(epoch));
            let reason = format!(
                "{:?} has no value from {from} to {until}. Add the missing rows: a series must cover the meter values, {first} to {end}",
                block.column
            );
            return Err(invalid(1, line, reason));
        }
        let rows = rows.values.iter().flatten();
        if let Some((_, line)) = rows
            .clone()
            .find(|(value, _)| measure == Measure::Co2 && *value < 0)
        {
            return Err(invalid(1, *line, "a CO2 intensity can't be negative".to_owned()));
        }
        let values: Arc<[i64]> = rows
            .map(|(value, _)| (value.abs() + divisor / 2) / divisor * value.signum())
            .collect();
        // The results must not depend on where the files are.
        let name = block.path.file_name().filter(|_| block.path.is_absolute());
        let name = name.map_or(&*block.path, Path::new).display().to_string();
        let mut note = vec![format!(
            "{}: series {:?} in {}, a value every {} minutes, times in {}",
            name,
            block.name,
            block.unit,
            report.step / 60,
            report.zone
        )];
        if is_unclear {
            note.push(
                "times are taken as the start of each interval; `layout` with stamp = \"end\" changes that"
                    .to_owned(),
            );
        }
        if step_changes {
            note.push(
                "where the rows are regularly an hour or half an hour apart, each value holds that long"
                    .to_owned(),
            );
        }
        let mut assumed = layout_syntax::assumptions(&name, &report);
        assumed.extend(note[1..].iter().map(|what| format!("{name}: {what}")));
        // The other columns are not meant to be read.
        report.skipped.clear();
        note.extend(layout_syntax::notes(&report));
        Ok((Self::new(epochs.start, values), note.join("; "), assumed))
    }
}

/// Whether the beginning of a file has the time 24:00, which only ends an interval.
fn has_hour_24(path: &Path) -> bool {
    let mut head = Vec::new();
    let read = crate::digest::open(path).and_then(|file| file.take(1 << 16).read_to_end(&mut head));
    read.is_ok()
        && head
            .windows(6)
            .any(|text| text[0] != b':' && text.ends_with(b"24:00"))
}

/// Returns the layout under which the reader's watt-hours are millionths of the series' unit.
fn layout(block: &SeriesBlock, community: &Community) -> meters::Options {
    let mut layout = block.layout.clone();
    layout.usual_zone.clone_from(&community.time_zone);
    // 4 MW for a quarter of an hour are a million watt-hours.
    layout.peak_kw = Some("4".to_owned());
    let values = meters::Values {
        unit: Some(Unit::MW),
        flow: Some(Flow::Drawn),
        counter: Some(false),
        ..meters::Values::default()
    };
    layout
        .columns
        .retain(|_, column| matches!(column, Column::Role(_)));
    layout
        .columns
        .insert(block.column.clone(), Column::Values(values));
    layout
}

/// The values of a file that fall into the study.
struct Rows {
    epochs: Range<u64>,
    /// By epoch: the value and its line.
    values: Vec<Option<(i64, u64)>>,
    /// The epoch and line of the last value before the study, and of the first after it.
    before: Option<(u64, u64)>,
    after: Option<(u64, u64)>,
    repeated: Option<(u64, u64)>,
}

impl Rows {
    fn read(
        path: &Path,
        layout: &meters::Options,
        epochs: &Range<u64>,
    ) -> Result<(Self, Report), meters::Error> {
        let mut rows = Self {
            epochs: epochs.clone(),
            values: epochs.clone().map(|_| None).collect(),
            before: None,
            after: None,
            repeated: None,
        };
        let (name, input) = (
            path.file_name().unwrap_or_default().to_string_lossy(),
            std::fs::File::open(path)?,
        );
        let report = meters::read_report(&name, input, layout, &mut |value| rows.add(&value))?;
        Ok((rows, report))
    }

    fn is_complete(&self, report: &Report) -> bool {
        report.problems.is_empty() && self.repeated.is_none() && self.gap().is_none()
    }

    /// Reads a file whose interval changes, and returns it if that covers `epochs`.
    fn read_mixed_steps(
        path: &Path,
        layout: &meters::Options,
        epochs: &Range<u64>,
        clock: &Clock,
    ) -> Option<(Self, Report)> {
        let mut layout = layout.clone();
        layout.step_minutes = Some(15);
        let margin = 4 * SHORTEST_RUN as u64;
        let wider = epochs.start.saturating_sub(margin)..epochs.end + margin;
        let (mut rows, report) = Self::read(path, &layout, &wider).ok()?;
        rows.hold(4, clock);
        rows.hold(2, clock);
        rows.values.truncate((epochs.end - wider.start) as usize);
        rows.values.drain(..(epochs.start - wider.start) as usize);
        rows.epochs = epochs.clone();
        rows.is_complete(&report).then_some((rows, report))
    }

    /// Extends each value to `step` quarter-hours, where adjacent lines are regularly that far apart.
    fn hold(&mut self, step: usize, clock: &Clock) {
        let begins_interval = |index: usize| {
            usize::from(clock.at(self.epochs.start + index as u64).minute().unsigned_abs()) % (15 * step) == 0
        };
        let windows = self.values.windows(step).enumerate();
        let starts: Vec<(usize, u64)> = windows
            .filter(|(index, values)| values[1..].iter().all(Option::is_none) && begins_interval(*index))
            .filter_map(|(index, values)| Some((index, values[0]?.1)))
            .collect();
        let runs = starts.chunk_by(|one, next| next.0 == one.0 + step && next.1.abs_diff(one.1) == 1);
        for (start, _) in runs.filter(|run| run.len() >= SHORTEST_RUN).flatten() {
            let value = self.values[*start];
            self.values[*start..start + step].fill(value);
        }
    }

    fn add(&mut self, value: &meters::Value) {
        let place = (value.epoch, value.line);
        if value.epoch < self.epochs.start {
            self.before = self.before.max(Some(place));
        } else if value.epoch >= self.epochs.end {
            self.after = Some(self.after.map_or(place, |after| after.min(place)));
        } else {
            let index = usize::try_from(value.epoch - self.epochs.start).unwrap_or(usize::MAX);
            if self.values[index].replace((value.drawn, value.line)).is_some() {
                self.repeated.get_or_insert(place);
            }
        }
    }

    /// Returns the first gap, with the line of the value after it, or else of the one before.
    fn gap(&self) -> Option<(Range<u64>, u64)> {
        let start = self.values.iter().position(Option::is_none)?;
        let (earlier, later) = self.values.split_at(start);
        let length = later.iter().take_while(|value| value.is_none()).count();
        let next = later
            .iter()
            .flatten()
            .next()
            .map(|(_, line)| *line)
            .or(self.after.map(|(_, line)| line));
        let previous = earlier
            .iter()
            .flatten()
            .next_back()
            .map(|(_, line)| *line)
            .or(self.before.map(|(_, line)| line));
        let from = self.epochs.start + start as u64;
        Some((from..from + length as u64, next.or(previous).unwrap_or(1)))
    }
}

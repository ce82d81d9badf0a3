//! Reads one day of a meter file, in the way in which `gridseal import` reads it.

use std::collections::BTreeMap;
use std::fs::File;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use formatting::name::is_same;
use meters::{Draft, Layout, Report};
use toml::Value;

use super::Sources;
use super::day::Day;

/// A night lasts under twenty hours, as in a bill.
const MAX_NIGHT_QUARTERS: u64 = 79;
/// An hour of every night. A logger may still write a row at midnight.
const NIGHT_HOUR: i8 = 1;
const NOON_HOUR: i8 = 12;
/// The most series that an error lists.
const MAX_LISTED: usize = 10;

#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("can't read {}: {source}; the path is relative to the scenario", path.display())]
    Open { path: PathBuf, source: std::io::Error },
    #[error("`layout`: {0}")]
    Layout(String),
    #[error("{question}: set in the meter's `layout` {flag}")]
    Question { question: String, flag: String },
    #[error("{0}")]
    Unreadable(meters::Error),
    #[error("{first}; correct the file's invalid rows ({count} in all), or the meter's `layout`")]
    InvalidRows { first: meters::Problem, count: u64 },
    #[error("the file has no values of electric energy")]
    Empty,
    #[error("the file has several meters; choose one with `series`: {0}")]
    SeveralMeters(String),
    #[error("the file has no series {wanted:?}; expected a meter's id or a heading: {known}")]
    UnknownSeries { wanted: String, known: String },
    #[error("{gaps}; complete the file, or choose another `day`. It has {summary}")]
    Missing { gaps: String, summary: String },
    #[error(
        "rows are missing within the quarter-hour from {0}; complete the file, with 0 where there was no energy, or choose another `day`"
    )]
    Partial(String),
}

/// What a meter's entry says about its file.
pub(super) struct MeterFile<'a> {
    /// The scenario's folder.
    pub(super) folder: &'a Path,
    pub(super) path: &'a str,
    /// A meter's id, or the heading of a column.
    pub(super) series: Option<&'a str>,
    /// The path of a layout, or its keys.
    pub(super) layout: Option<&'a Value>,
}

/// What one meter has under one label.
#[derive(Default)]
struct Column {
    /// By quarter-hour of the day.
    wh: BTreeMap<u64, i64>,
    // These three are about the whole file.
    draws: bool,
    feeds_in: bool,
    reports_at_night: bool,
}

/// The chosen columns of a file, which all belong to one meter.
#[derive(Default)]
struct Selection {
    meter: Option<Arc<str>>,
    has_further_meters: bool,
    columns: BTreeMap<Arc<str>, Column>,
    /// The first labels that weren't chosen.
    other_labels: Vec<Arc<str>>,
    /// A quarter-hour of the day that lacks some of its rows.
    partial: Option<u64>,
}

impl MeterFile<'_> {
    /// Returns what the meter drew in each quarter-hour of the day, and records how the file was read.
    pub(super) fn read(&self, day: &Day, sources: &mut Sources) -> Result<Vec<i64>, Error> {
        let layout = self.read_layout(day, sources)?;
        let path = self.folder.join(self.path);
        let mut selection = Selection::default();
        let report = read_file(&path, &layout, &mut |value| {
            selection.add(value, self.series, day)
        })?;
        sources.files.push(path);

        let meter = selection.only_meter(self.series, &report)?;
        let gaps = match self.series {
            Some(label) if !is_same(label, meter) => vec![selection.gaps(day)],
            _ => report.covered.gaps(meter, &day.quarters),
        };

        let warnings = warnings(&report);
        let mut notes = describe(&report);
        notes.extend(warnings.iter().map(|warning| format!("warning: {warning}")));

        for mut gaps in gaps.into_iter().filter(|gaps| !gaps.is_empty()) {
            let nights = selection.take_nights(&mut gaps, day);
            if !gaps.is_empty() {
                return Err(Error::Missing {
                    gaps: day.local.missing(self.series.unwrap_or(meter), &gaps),
                    summary: report.to_string(),
                });
            }
            notes.push(format!(
                "{}, counted as a night without feed-in",
                day.local.missing(meter, &nights)
            ));
        }

        if let Some(quarter) = selection.partial {
            return Err(Error::Partial(day.local.moment(quarter)));
        }

        self.record(&notes, &mut sources.notes);
        self.record(&warnings, &mut sources.warnings);
        let quarters = day.quarters.clone();
        Ok(quarters.map(|quarter| selection.drawn(quarter)).collect())
    }

    /// Adds lines about the file, except those that another meter with the same file has added.
    fn record(&self, lines: &[String], recorded: &mut Vec<String>) {
        for line in lines {
            let line = format!("{}: {line}", self.path).replace(char::is_control, " ");
            if !recorded.contains(&line) {
                recorded.push(line);
            }
        }
    }

    fn read_layout(&self, day: &Day, sources: &mut Sources) -> Result<Layout, Error> {
        let text = match self.layout {
            None => String::new(),
            Some(Value::Table(keys)) => keys.to_string(),
            Some(Value::String(path)) => {
                let path = self.folder.join(path);
                sources.files.push(path.clone());
                gridseal_table::toml_file::read(&path).map_err(|source| Error::Open { path, source })?
            }
            Some(other) => {
                return Err(Error::Layout(format!(
                    "expected a table or the path of a file, not {other}"
                )));
            }
        };

        let mut layout =
            Layout::from_toml(&text).map_err(|error| Error::Layout(error.message().to_owned()))?;
        layout.options.usual_zone = Some(day.zone.clone());
        layout.syntax = meters::Syntax::Layout;
        layout.prefers_grid = true;
        Ok(layout)
    }
}

fn read_file(path: &Path, layout: &Layout, sink: &mut dyn FnMut(&meters::Value)) -> Result<Report, Error> {
    let file = File::open(path).map_err(|source| Error::Open {
        path: path.to_owned(),
        source,
    })?;
    let name = path.file_name().unwrap_or_default().to_string_lossy();

    let report = match layout.read_or_draft(&name, file, || Draft::reopen(path), sink) {
        Ok(report) => report,
        Err(meters::Error::Ask { question, flag }) => return Err(Error::Question { question, flag }),
        Err(error) => return Err(Error::Unreadable(error)),
    };
    match report.problems.first() {
        Some(first) => Err(Error::InvalidRows {
            first: first.clone(),
            count: report.bad_rows,
        }),
        None => Ok(report),
    }
}

/// The file's summary, and what was skipped.
fn describe(report: &Report) -> Vec<String> {
    let mut only_skipped = Report::default();
    only_skipped.skipped.clone_from(&report.skipped);

    let mut notes = vec![report.to_string()];
    notes.extend(only_skipped.notes());
    notes
}

/// What is missing.
fn warnings(report: &Report) -> Vec<String> {
    let mut warnings = Vec::new();
    if report.began_anew > 0 {
        warnings.push(format!(
            "a counter restarted or jumped {} times; the energy of those intervals is unknown",
            report.began_anew
        ));
    }
    warnings
}

impl Selection {
    fn add(&mut self, value: &meters::Value, series: Option<&str>, day: &Day) {
        if series.is_some_and(|series| !is_same(series, &value.meter) && !is_same(series, &value.label)) {
            if self.other_labels.len() < MAX_LISTED && !self.other_labels.contains(&value.label) {
                self.other_labels.push(Arc::clone(&value.label));
            }
            return;
        }
        if *self.meter.get_or_insert_with(|| Arc::clone(&value.meter)) != value.meter {
            self.has_further_meters = true;
            return;
        }

        let column = self.columns.entry(Arc::clone(&value.label)).or_default();
        column.draws |= value.drawn > 0;
        column.feeds_in |= value.drawn < 0;
        column.reports_at_night |= day.local.at(value.epoch).hour() == NIGHT_HOUR;
        if day.quarters.contains(&value.epoch) {
            let wh = column.wh.entry(value.epoch).or_default();
            *wh = wh.saturating_add(value.drawn);
            if value.is_partial {
                self.partial.get_or_insert(value.epoch);
            }
        }
    }

    fn only_meter(&self, series: Option<&str>, report: &Report) -> Result<&str, Error> {
        let listed = report.covered.meters().take(MAX_LISTED);
        let mut names = Vec::from_iter(listed.map(|id| format!("{id:?}")));
        if report.covered.meters().nth(MAX_LISTED).is_some() {
            names.push("…".to_owned());
        }

        match (&self.meter, series) {
            (Some(_), _) if self.has_further_meters => Err(Error::SeveralMeters(names.join(", "))),
            (Some(meter), _) => Ok(meter),
            (None, Some(wanted)) if !names.is_empty() => {
                names.extend(self.other_labels.iter().map(|label| format!("{label:?}")));
                Err(Error::UnknownSeries {
                    wanted: wanted.to_owned(),
                    known: names.join(", "),
                })
            }
            (None, _) => Err(Error::Empty),
        }
    }

    fn drawn(&self, quarter: u64) -> i64 {
        let values = self.columns.values().filter_map(|column| column.wh.get(&quarter));
        values.fold(0, |sum, wh| sum.saturating_add(*wh))
    }

    /// The parts of the day in which no column has a value.
    fn gaps(&self, day: &Day) -> Vec<Range<u64>> {
        let is_missing = |quarter: &u64| {
            self.columns
                .values()
                .all(|column| !column.wh.contains_key(quarter))
        };
        let missing = Vec::from_iter(day.quarters.clone().filter(is_missing));
        let runs = missing.chunk_by(|a, b| a + 1 == *b);
        runs.map(|run| run[0]..run[0] + run.len() as u64).collect()
    }

    /// Removes the gaps that are a plant's omitted night, and returns them.
    fn take_nights(&self, gaps: &mut Vec<Range<u64>>, day: &Day) -> Vec<Range<u64>> {
        // A plant that has ever reported at night omits nothing, so its gaps are outages.
        let is_plant = |column: &&Column| column.feeds_in && !column.draws;
        let plants = Vec::from_iter(self.columns.values().filter(is_plant));
        if plants.is_empty() || plants.iter().any(|plant| plant.reports_at_night) {
            return Vec::new();
        }

        let drawing = Vec::from_iter(self.columns.values().filter(|column| column.draws));
        let has_draw =
            |quarter| drawing.is_empty() || drawing.iter().any(|column| column.wh.contains_key(&quarter));
        let includes =
            |gap: &Range<u64>, hour| gap.clone().any(|quarter| day.local.at(quarter).hour() == hour);
        let is_night = |gap: &Range<u64>| {
            let is_dark = includes(gap, NIGHT_HOUR) || gap.end == day.quarters.end;
            is_dark && !includes(gap, NOON_HOUR) && gap.clone().all(has_draw)
        };

        let nights = gaps.iter().filter(|gap| is_night(gap));
        let quarters: u64 = nights.map(|gap| gap.end - gap.start).sum();
        if quarters > MAX_NIGHT_QUARTERS {
            return Vec::new();
        }
        gaps.extract_if(.., |gap| is_night(gap)).collect()
    }
}

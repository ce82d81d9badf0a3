//! The full result of reading a file: its summary, what was skipped and what was assumed.

use std::fmt;
use std::ops::{Deref, DerefMut, Range};

use crate::base::error::Problem;
use crate::output::issued::Issued;
use crate::output::summary::Summary;
use crate::saved::SavedTable;

/// The full result of reading a file. It dereferences to its [`Summary`], and is displayed as that.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Report {
    /// The figures.
    pub summary: Summary,
    /// Whether any value differs from the file's exact amount because it was rounded to whole watt-hours.
    pub rounded: bool,
    pub(crate) issued: Issued,
    /// Columns, registers, sheets and channels that were not taken, with the reason.
    pub skipped: Vec<Skipped>,
    /// What the reader inferred because the file does not state it.
    pub assumed: Vec<Assumption>,
    /// For a series: the texts around its column that may state its unit, the nearest first.
    pub captions: Vec<String>,
    /// The Unix seconds for which a series is needed.
    pub(crate) series_period: Option<Range<i64>>,
    /// The first line next to a gap that leaves a quarter-hour incomplete, and the number of such gaps.
    pub(crate) short_gaps: Option<(u64, u64)>,
    /// The question about the first inferred change of step in power, and the option that answers it.
    pub(crate) step_question: Option<(String, String)>,
    pub(crate) tables: Vec<SavedTable>,
}

/// Data in a file that was not taken.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Skipped {
    /// The column, register, sheet or channel, as the file names it.
    pub what: String,
    /// Why: `reactive energy`, `counted in 1.8.0`.
    pub reason: String,
}

impl Skipped {
    const OUTSIDE_PERIOD: &str = "outside the period";
    pub(crate) const IGNORED_REGISTER: &str = "ignored by the layout";
    pub(crate) const OTHER_ZONE: &str = "the file says";

    /// Whether it concerns rows or their times, and so matters even to a caller that reads only one column.
    #[doc(hidden)]
    pub fn concerns_rows(&self) -> bool {
        [Self::OUTSIDE_PERIOD, Self::IGNORED_REGISTER, Self::OTHER_ZONE]
            .iter()
            .any(|reason| self.reason.starts_with(reason))
    }
}

/// Something that the reader inferred.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Assumption {
    /// What was inferred: `times are the start of each interval`.
    pub what: String,
    /// The option of `gridseal import` that overrides it: `--stamp end`.
    pub option: String,
}

impl Assumption {
    pub(crate) const USUAL_ZONE: &str = ", the community's time zone";

    /// Whether it is that times are in the options' `usual_zone`. Strict reading accepts that.
    pub fn is_usual_zone(&self) -> bool {
        self.what.ends_with(Self::USUAL_ZONE)
    }
}

impl Report {
    /// Limit on the lists of skipped data and of assumptions.
    const MOST_NOTES: usize = 1_000;

    /// When a meter's value under a label was issued, in Unix seconds, if the file's format says so.
    pub fn issued(&self, meter: &str, label: &str, epoch: u64) -> Option<i64> {
        self.issued.of(meter, label, epoch)
    }

    pub(crate) fn problem(&mut self, problem: Problem) {
        self.bad_rows += 1;
        if self.problems.len() < Summary::MOST_PROBLEMS {
            self.problems.push(problem);
        }
    }

    /// Records a problem, unless its time is known and not needed.
    pub(crate) fn problem_at(&mut self, span: Option<(i64, i64)>, problem: Problem) {
        match (span, &self.series_period) {
            (Some((start, end)), Some(period)) if end <= period.start || start >= period.end => {
                self.skip("invalid rows", Skipped::OUTSIDE_PERIOD)
            }
            _ => self.problem(problem),
        }
    }

    /// Describes the gaps within quarter-hours, which [`Summary::covered`] doesn't show.
    pub fn incomplete(&self) -> Option<String> {
        let (line, count) = self.short_gaps?;
        Some(format!(
            "rows are missing within a quarter-hour at line {line} ({count} such gaps in all), counted as 0"
        ))
    }

    /// Lists data as not taken, once per name.
    pub(crate) fn skip(&mut self, what: impl Into<String>, reason: impl Into<String>) {
        let (mut what, mut reason) = (what.into(), reason.into());
        if self.ignored.len() >= Self::MOST_NOTES && !self.ignored.contains(&what) {
            (what, reason) = ("further data".to_owned(), "too much to list".to_owned());
        }
        if !self.ignored.contains(&what) {
            self.ignored.push(what.clone());
            self.skipped.push(Skipped { what, reason });
        }
    }

    /// Records an inference once, with the option that overrides it.
    pub(crate) fn assume(&mut self, what: impl Into<String>, option: impl Into<String>) {
        let (what, option) = (what.into(), option.into());
        let assumption = Assumption { what, option };
        if self.assumed.len() < Self::MOST_NOTES && !self.assumed.contains(&assumption) {
            self.assumed.push(assumption);
        }
    }

    /// Lines to print below the summary: what was skipped and why, and what was assumed. They contain text from the file.
    pub fn notes(&self) -> Vec<String> {
        let mut reasons: Vec<(&str, Vec<&str>)> = Vec::new();
        for Skipped { what, reason } in &self.skipped {
            match reasons.iter_mut().find(|(known, _)| known == reason) {
                Some((_, names)) => names.push(what),
                None => reasons.push((reason, vec![what])),
            }
        }
        let skipped = reasons
            .into_iter()
            .map(|(reason, names)| format!("not taken: {} ({reason})", names.join(", ")));
        let assumed = self
            .assumed
            .iter()
            .map(|Assumption { what, option }| format!("assumed: {what} (otherwise use {option})"));
        skipped.chain(assumed).chain(self.incomplete()).collect()
    }
}

impl Deref for Report {
    type Target = Summary;

    fn deref(&self) -> &Summary {
        &self.summary
    }
}

impl DerefMut for Report {
    fn deref_mut(&mut self) -> &mut Summary {
        &mut self.summary
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.summary.fmt(f)
    }
}

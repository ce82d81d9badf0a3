//! The result of reading a file: its figures, and the record of every decision with its reason.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use crate::base::decision::{Assumption, Point, Reason};
use crate::base::energy::Unit;
use crate::base::error::Problem;
use crate::counters::ends::CounterEnds;
use crate::output::coverage::Coverage;
use crate::output::issued::Issued;
use crate::output::outline::Outline;
use crate::output::summer_time::SummerTime;
use crate::saved::SavedTable;

/// The result of reading a file. It is displayed as a one-line summary.
#[derive(Clone, Debug, Default)]
pub struct Report {
    /// The kind of file.
    pub layout: String,
    /// Whose clock its stamps were read by.
    pub zone: String,
    /// What its numbers are.
    pub unit: Option<Unit>,
    /// Seconds that one of its values covers.
    pub step: i64,
    /// What was taken of a table that shows several quantities of a house.
    pub pair: &'static str,
    /// Meters with values.
    pub meters: u64,
    /// What a meter is called that the file has no id of: as the file.
    pub called: Option<String>,
    /// The meters that only an option or a layout names, and neither the file's content nor its name.
    pub assigned: BTreeSet<String>,
    /// Values, one a quarter-hour and label.
    pub values: u64,
    /// How many of them were not measured so.
    pub estimated: u64,
    /// Whether energy was drawn.
    pub drawn: bool,
    /// Whether energy was fed in.
    pub fed_in: bool,
    /// The first epoch.
    pub first: Option<i64>,
    /// The last epoch.
    pub last: Option<i64>,
    /// Which quarter-hours have values.
    pub covered: Coverage,
    /// What rounding to watt-hours added, in watt-hours.
    pub rounding: f64,
    /// Lines of text among the values.
    pub skipped_lines: u64,
    /// Times that a counter began anew: what flowed then isn't known.
    pub began_anew: u64,
    /// Rows that can't be read, the first 20 of them.
    pub problems: Vec<Problem>,
    /// How many rows can't be read.
    pub bad_rows: u64,
    /// Whether any value differs from the file's exact amount because it was rounded to whole watt-hours.
    pub rounded: bool,
    pub(crate) issued: Issued,
    /// Columns, registers, sheets and channels that were not taken, with the reason.
    pub skipped: Vec<Skipped>,
    /// Every guess, and the other decisions that a user may want to override.
    pub assumed: Vec<Assumption>,
    /// For a series: the texts around its column that may state its unit, the nearest first.
    pub captions: Vec<String>,
    /// The Unix seconds for which a series is needed.
    pub(crate) series_period: Option<Range<i64>>,
    /// The first line next to a gap that leaves a quarter-hour incomplete, and the number of such gaps.
    pub(crate) short_gaps: Option<(u64, u64)>,
    /// The first inferred change of step in power: its line, and the guess.
    pub(crate) step_question: Option<(u64, Assumption)>,
    pub(crate) summer_time: SummerTime,
    pub(crate) tables: Vec<SavedTable>,
    pub(crate) counter_ends: CounterEnds,
    /// The topics of the routine decisions, by their reason.
    pub(crate) settled: BTreeMap<Reason, BTreeSet<&'static str>>,
    /// The columns that may be energy, if a draft or a guess needs them.
    pub(crate) outlines: Vec<Outline>,
    /// What else a draft's user may want to write, a sentence each.
    pub(crate) hints: BTreeSet<String>,
    /// The watt-hours that were booked in either direction: in all, and by heading or type of row.
    pub(crate) energy: f64,
    pub(crate) energy_of: BTreeMap<String, f64>,
}

/// Data in a file that was not taken.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Skipped {
    /// The column, register, sheet or channel, as the file names it.
    pub what: String,
    /// Why: `reactive energy`, `counted in 1.8.0`.
    pub reason: String,
    /// How certain that is.
    pub basis: Reason,
    concerns_rows: bool,
}

impl Skipped {
    pub(crate) fn new(basis: Reason, what: impl Into<String>, reason: impl Into<String>) -> Self {
        Self {
            what: what.into(),
            reason: reason.into(),
            basis,
            concerns_rows: false,
        }
    }

    pub(crate) fn of_rows(self) -> Self {
        Self {
            concerns_rows: true,
            ..self
        }
    }

    /// Whether it concerns rows or their times, and so matters even to a caller that reads only one column.
    pub fn concerns_rows(&self) -> bool {
        self.concerns_rows
    }
}

impl Report {
    /// Limit on the lists of skipped data and of assumptions.
    const MAX_NOTES: usize = 1_000;
    /// Further invalid rows are only counted.
    const MAX_PROBLEMS: usize = 20;

    /// The names of the columns, registers, sheets and channels that were not taken.
    pub fn skipped_names(&self) -> Vec<&str> {
        self.skipped.iter().map(|one| one.what.as_str()).collect()
    }

    /// When a meter's value under a label was issued, in Unix seconds, if the file's format says so.
    pub fn issued(&self, meter: &str, label: &str, epoch: u64) -> Option<i64> {
        self.issued.of(meter, label, epoch)
    }

    /// Removes what a first pass has collected about the file's counters.
    pub fn take_counter_ends(&mut self) -> CounterEnds {
        std::mem::take(&mut self.counter_ends).trimmed()
    }

    /// Whether the file seems to keep standard time all year, unlike the zone in which it was read.
    pub fn may_lack_summer_time(&self) -> bool {
        self.summer_time.doubt().is_some()
    }

    pub(crate) fn problem(&mut self, problem: Problem) {
        self.bad_rows += 1;
        if self.problems.len() < Self::MAX_PROBLEMS {
            self.problems.push(problem);
        }
    }

    /// Records a problem, unless its time is known and not needed.
    pub(crate) fn problem_at(&mut self, span: Option<(i64, i64)>, problem: Problem) {
        match (span, &self.series_period) {
            (Some((start, end)), Some(period)) if end <= period.start || start >= period.end => {
                self.leave_out(Skipped::new(Reason::Stated, "invalid rows", "outside the period").of_rows())
            }
            _ => self.problem(problem),
        }
    }

    /// Describes the gaps within quarter-hours, which [`Self::covered`] doesn't show.
    pub fn incomplete(&self) -> Option<String> {
        let (line, count) = self.short_gaps?;
        Some(format!(
            "rows are missing within a quarter-hour at line {line} ({count} such gaps in all), counted as 0"
        ))
    }

    pub(crate) fn skip(&mut self, basis: Reason, what: impl Into<String>, reason: impl Into<String>) {
        self.leave_out(Skipped::new(basis, what, reason));
    }

    /// Lists data as not taken, once per name.
    pub(crate) fn leave_out(&mut self, mut skipped: Skipped) {
        let is_listed = |what: &str| self.skipped.iter().any(|one| one.what == what);
        if self.skipped.len() >= Self::MAX_NOTES && !is_listed(&skipped.what) {
            skipped = Skipped::new(skipped.basis, "further data", "too much to list");
        }
        if !is_listed(&skipped.what) {
            self.settle(skipped.basis, "what to leave out");
            self.skipped.push(skipped);
        }
    }

    /// Records a routine decision. A guess is never routine, and needs [`Self::decide`].
    pub(crate) fn settle(&mut self, reason: Reason, topic: &'static str) {
        if reason != Reason::Guessed {
            self.settled.entry(reason).or_default().insert(topic);
        }
    }

    /// Records a decision that is spelled out. If it is made again, it keeps the weaker reason and covers
    /// both cases.
    pub(crate) fn decide(&mut self, mut new: Assumption) {
        let place = |all: &[Assumption], new: &Assumption| all.iter().position(|one| one.what == new.what);
        if self.assumed.len() >= Self::MAX_NOTES && place(&self.assumed, &new).is_none() {
            new = Assumption::guess(new.point, "further decisions, too many to list, are right")
                .because(new.reason);
        }
        let Some(at) = place(&self.assumed, &new) else {
            return self.assumed.push(new);
        };
        let known = &mut self.assumed[at];
        known.reason = known.reason.max(new.reason);
        known.watt_hours = known
            .watt_hours
            .zip(new.watt_hours)
            .map(|(a, b)| a.saturating_add(b));
        known.point.extend(new.point);
    }

    /// The decisions that are only likely.
    pub fn guesses(&self) -> impl Iterator<Item = &Assumption> {
        self.assumed.iter().filter(|one| one.reason == Reason::Guessed)
    }

    /// Marks the `accepted` guesses as stated, and finds the energy at stake in the others.
    pub(crate) fn weigh_guesses(&mut self, accepted: &BTreeSet<String>) {
        let energy_of = |name: &String| {
            let columns = self.outlines.iter().filter(|one| one.name == *name);
            let unbooked = || {
                columns
                    .filter_map(|one| one.total.watt_hours())
                    .reduce(|a, b| a + b)
            };
            self.energy_of.get(name).copied().or_else(unbooked)
        };
        for one in self
            .assumed
            .iter_mut()
            .filter(|one| one.reason == Reason::Guessed)
        {
            if accepted.contains(&one.what) {
                one.reason = Reason::Stated;
            } else if self.series_period.is_none() {
                let energy = match &one.point {
                    Point::Columns(names) | Point::Registers(names) => BTreeSet::from_iter(names)
                        .into_iter()
                        .filter_map(energy_of)
                        .reduce(|a, b| a + b),
                    Point::Sign(name) => energy_of(name),
                    _ => Some(self.energy),
                };
                one.watt_hours = one.watt_hours.or(energy.map(|energy| energy.round() as i64));
            }
        }
    }

    /// Lines to print below the summary: what was skipped and why, and what was assumed. They contain text
    /// from the file.
    pub fn notes(&self) -> Vec<String> {
        let settled = self.settled.iter().map(|(reason, topics)| {
            format!(
                "{}: {}",
                reason.source(),
                Vec::from_iter(topics.clone()).join(", ")
            )
        });
        not_taken(self.skipped.iter())
            .chain(settled)
            .chain(self.assumed.iter().map(assumed))
            .chain(self.incomplete())
            .collect()
    }

    /// Those notes that deserve a look: what was left out unasked, guesses, and decisions that may lose energy.
    pub fn notable(&self) -> Vec<String> {
        let unasked = self.skipped.iter().filter(|one| one.basis != Reason::Stated);
        let is_risky = |one: &&Assumption| one.reason == Reason::Guessed || one.watt_hours.is_some();
        not_taken(unasked)
            .chain(self.assumed.iter().filter(is_risky).map(assumed))
            .chain(self.incomplete())
            .collect()
    }
}

/// A line for each reason.
fn not_taken<'a>(skipped: impl Iterator<Item = &'a Skipped>) -> impl Iterator<Item = String> {
    let mut reasons: Vec<(&str, Vec<&str>)> = Vec::new();
    for Skipped { what, reason, .. } in skipped {
        match reasons.iter_mut().find(|(known, _)| known == reason) {
            Some((_, names)) => names.push(what),
            None => reasons.push((reason, vec![what])),
        }
    }
    reasons
        .into_iter()
        .map(|(reason, names)| format!("not taken: {} ({reason})", names.join(", ")))
}

fn assumed(one: &Assumption) -> String {
    match one.reason {
        Reason::Guessed => format!(
            "warning: assumed that {} (otherwise use {})",
            one.with_stake(),
            one.option
        ),
        reason => format!("{}: {} (otherwise use {})", reason.source(), one.what, one.option),
    }
}

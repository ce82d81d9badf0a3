//! What a file was, in figures and in a line.

use std::fmt;

use jiff::Timestamp;
use jiff::tz::TimeZone;

use crate::covered::Covered;
use crate::energy::{EPOCH_SECONDS, Unit};
use crate::error::Problem;
use crate::layout::Layout;

/// What a file was, read whole.
#[derive(Clone, Debug, Default)]
pub struct Summary {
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
    pub covered: Covered,
    /// What rounding to watt-hours added, in watt-hours.
    pub rounding: f64,
    /// Lines of text among the values.
    pub skipped_lines: u64,
    /// Whether any value differs from the file's exact amount because it was rounded to whole watt-hours.
    pub rounded: bool,
    /// The names in [`Summary::skipped`].
    pub ignored: Vec<String>,
    /// Columns, registers, sheets and channels that were not taken, with the reason.
    pub skipped: Vec<Skipped>,
    /// What the reader inferred because the file does not state it.
    pub assumed: Vec<Assumption>,
    /// Times that a counter began anew: what flowed then isn't known.
    pub began_anew: u64,
    /// Rows that can't be read, the first [`Summary::MOST_PROBLEMS`] of them.
    pub problems: Vec<Problem>,
    /// How many rows can't be read.
    pub bad_rows: u64,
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

/// Something that the reader inferred.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Assumption {
    /// What was inferred: `times are the start of each interval`.
    pub what: String,
    /// The option of `gridseal import` that overrides it: `--stamp end`.
    pub option: String,
}

impl Summary {
    /// More rows than this are counted, not named.
    pub const MOST_PROBLEMS: usize = 20;
    /// Limit on the lists of skipped data and of assumptions.
    const MOST_NOTES: usize = 1_000;

    pub(crate) fn problem(&mut self, problem: Problem) {
        self.bad_rows += 1;
        if self.problems.len() < Self::MOST_PROBLEMS {
            self.problems.push(problem);
        }
    }

    /// Takes in what is known of a table. `is_further` if an earlier table has been described.
    pub(crate) fn describe(&mut self, layout: &Layout, is_further: bool) {
        "table".clone_into(&mut self.layout);
        self.zone.clone_from(&layout.zone);
        self.step = if is_further {
            self.step.min(layout.step)
        } else {
            layout.step
        };
        self.pair = layout.pair;
        self.unit = self.unit.or(layout.series.first().and_then(|series| series.unit));
        for (what, reason) in &layout.notes.skipped {
            self.skip(what, reason);
        }
        for (what, option) in &layout.notes.assumed {
            self.assume(what, option);
        }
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
            .map(|Assumption { what, option }| format!("assumed: {what} (otherwise say {option})"));
        skipped.chain(assumed).collect()
    }
}

/// `quarter-hours of Europe/Vienna, kWh drawn, 1 meter, 1 Oct to 31 Oct 2026, 2,980 values`
impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.values == 0 {
            return f.write_str("no values of electric energy");
        }
        match self.step {
            900 => f.write_str("quarter-hours")?,
            1_800 => f.write_str("half-hours")?,
            3_600 => f.write_str("hours")?,
            86_400 => f.write_str("days")?,
            step if step % 60 == 0 => write!(f, "steps of {} minutes", step / 60)?,
            step => write!(f, "steps of {step} s")?,
        }
        if !self.zone.is_empty() {
            write!(f, " of {}", self.zone)?;
        }
        if let Some(unit) = self.unit {
            let flow = match (self.drawn, self.fed_in) {
                (true, true) => " drawn and fed in",
                (false, true) => " fed in",
                _ => " drawn",
            };
            write!(f, ", {unit}{flow}")?;
        }
        if !self.pair.is_empty() {
            write!(f, " ({})", self.pair)?;
        }
        write!(
            f,
            ", {} meter{}",
            self.meters,
            if self.meters == 1 { "" } else { "s" }
        )?;
        if let Some(name) = &self.called {
            write!(f, " ({name}, after the file)")?;
        }
        if let (Some(first), Some(last)) = (self.first, self.last) {
            let zone = crate::zone::named(&self.zone).unwrap_or(TimeZone::UTC);
            let day =
                |epoch: i64| Timestamp::from_second(epoch * EPOCH_SECONDS).map(|at| zone.to_datetime(at));
            if let (Ok(first), Ok(last)) = (day(first), day(last)) {
                let from = if first.year() == last.year() {
                    "%-d %b"
                } else {
                    "%-d %b %Y"
                };
                let (from, to) = (first.strftime(from), last.strftime("%-d %b %Y"));
                if first.date() == last.date() {
                    write!(f, ", {to}")?;
                } else {
                    write!(f, ", {from} to {to}")?;
                }
            }
        }
        write!(f, ", {} values", grouped(self.values))?;
        if self.estimated > 0 {
            write!(f, " ({} estimated)", grouped(self.estimated))?;
        }
        Ok(())
    }
}

/// `2,980`
fn grouped(number: u64) -> String {
    let digits = number.to_string();
    let mut text = String::new();
    for (place, digit) in digits.chars().enumerate() {
        if place > 0 && (digits.len() - place).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

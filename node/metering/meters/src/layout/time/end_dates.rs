//! Decides whether periods between dates without times include their end dates, as a supplier's billing
//! periods do.

use std::collections::BTreeSet;

use jiff::ToSpan as _;
use jiff::civil::Date;

use super::time_columns::{DateUnit, TimeCell, TimeColumns};
use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Key, Reason, Strict};
use crate::base::timestamp::DateOrder;
use crate::layout::Notes;
use crate::layout::candidate::Candidate;

const INCLUDED: &str = "each period includes its end date";
const EXCLUDED: &str = "each period ends as its end date begins";

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Period {
    start: Date,
    end: Date,
}

impl Period {
    /// Whether it is a day, a week or whole months without its end date, as from 1 January to 1 February.
    fn is_whole_without_end(self) -> bool {
        let ends_after = |days: i64| self.start.saturating_add(days.days()) == self.end;
        self.start.day() == self.end.day() || ends_after(1) || ends_after(7)
    }
}

/// The number of periods that speak for either reading.
#[derive(Default, PartialEq, Eq)]
struct Evidence {
    included: usize,
    excluded: usize,
}

impl Evidence {
    /// Periods are compared as a set, so that neither their order nor several meters matter.
    fn of(periods: &[Period], unit: DateUnit) -> Self {
        let starts: BTreeSet<Date> = periods.iter().map(|period| period.start).collect();
        let mut evidence = Self::default();
        for period in BTreeSet::from_iter(periods) {
            if period.end != period.start && starts.contains(&period.end) {
                evidence.excluded += 1;
            } else if period.end == period.start || starts.contains(&unit.after(period.end)) {
                evidence.included += 1;
            }
        }
        evidence
    }
}

/// Decides once for a whole table, and so also for its last row.
pub(in crate::layout) fn decide(
    table: &Candidate<'_>,
    when: &mut TimeColumns,
    order: Option<DateOrder>,
    notes: &mut Notes,
) {
    let TimeColumns::Between(start, end) = when else {
        return;
    };
    let Some(periods) = periods(&table.sample.rows, *start, *end, order) else {
        return;
    };

    let unit = DateUnit::of(table);
    let is_included = table
        .given
        .inclusive_end
        .unwrap_or_else(|| infer(table, &periods, unit, notes));
    end.includes = is_included.then_some(unit);
}

/// The rows' periods; `None` if there are none, or any has a time of day.
fn periods(
    rows: &[Vec<String>],
    start: TimeCell,
    end: TimeCell,
    order: Option<DateOrder>,
) -> Option<Vec<Period>> {
    if start.time.or(end.time).is_some() {
        return None;
    }

    let mut periods = Vec::new();
    for row in rows {
        let Some(((start, _), (end, _))) = start.read(row, order).zip(end.read(row, order)) else {
            continue;
        };
        if start.seconds.or(end.seconds).is_some() {
            return None;
        }
        periods.extend(start.date.zip(end.date).map(|(start, end)| Period { start, end }));
    }
    (!periods.is_empty()).then_some(periods)
}

fn infer(table: &Candidate<'_>, periods: &[Period], unit: DateUnit, notes: &mut Notes) -> bool {
    // After its head, the sample skips rows, which can look like a day between two periods.
    let mut evidence = Evidence::of(&periods[..table.sample.head.min(periods.len())], unit);
    if evidence == Evidence::default() {
        evidence = Evidence::of(periods, unit);
    }

    let accepted = &table.given.accepted;
    let is_included = if evidence != Evidence::default() {
        evidence.included > evidence.excluded
    } else if accepted.contains(INCLUDED) != accepted.contains(EXCLUDED) {
        // A saved layout has seen more of this supplier's periods.
        accepted.contains(INCLUDED)
    } else {
        unit == DateUnit::Month || !periods.iter().all(|period| period.is_whole_without_end())
    };

    let what = if is_included { INCLUDED } else { EXCLUDED };
    let decision = Assumption::inferred(
        Key::InclusiveEnd,
        what,
        Advice::set(Key::InclusiveEnd, !is_included),
    );
    let is_unanimous = (evidence.included == 0) != (evidence.excluded == 0);
    notes.decide(if is_unanimous {
        decision.because(Reason::Proved).strict(Strict::Passes)
    } else if !is_included && !accepted.contains(INCLUDED) {
        // Layouts of 0.9.0 mean this reading without listing it.
        decision.strict(Strict::Passes)
    } else {
        decision
    });
    is_included
}

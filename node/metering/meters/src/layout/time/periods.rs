//! A column that numbers the intervals of each day: 1 to 24, 48, 96 or 288.

use std::collections::BTreeSet;

use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Key, Reason, Strict};
use crate::base::error::Error;
use crate::base::step::STEPS;
use crate::base::timestamp::IntervalLabel;
use crate::layout::candidate::Candidate;
use crate::layout::{DAY, HOUR, MINUTE, Notes, SHORTEST_DAY};

/// The hours of the day on which clocks go back.
const MAX_HOURS: i64 = 25;

fn numbers(table: &Candidate<'_>, column: usize) -> BTreeSet<i64> {
    table
        .cells(column)
        .filter_map(|cell| cell.trim().parse().ok())
        .collect()
}

/// The highest number that ends a run, and so is no typing error.
pub(super) fn highest(table: &Candidate<'_>, column: usize) -> i64 {
    let numbers = numbers(table, column);
    let ends_run =
        |number: &i64| *number > 1 && numbers.contains(&(number - 1)) && numbers.contains(&(number - 2));
    numbers.iter().copied().rfind(ends_run).unwrap_or(0)
}

/// The seconds of an interval; `None` if the numbers fit no whole day.
pub(in crate::layout) fn step(table: &Candidate<'_>, column: usize) -> Option<i64> {
    let highest = highest(table, column);
    if highest <= MAX_HOURS && table.headings[column].is_hour() {
        return Some(HOUR);
    }
    if let Some(minutes) = table.options.step_minutes {
        return STEPS
            .into_iter()
            .find(|step| *step == i64::from(minutes) * MINUTE);
    }

    // A day has 23 to 25 hours, and the numbers may begin with 0.
    let fills_day = |step: &i64| (SHORTEST_DAY / step - 1..=MAX_HOURS * HOUR / step).contains(&highest);
    STEPS.into_iter().find(fills_day)
}

/// Whether the numbers count from 0, and so name starts, or from 1. Also notes or asks for their step.
pub(in crate::layout) fn label(
    table: &Candidate<'_>,
    column: usize,
    notes: &mut Notes,
) -> Result<IntervalLabel, Error> {
    let name = table.name(column);
    let Some(step) = step(table, column) else {
        let finding = format!("{name} numbers intervals of unknown length");
        return Err(table.ask(Key::Step, finding, Advice::either(Key::Step, "15", "30")));
    };
    if table.options.step_minutes.is_none() {
        notes.decide(
            Assumption::inferred(
                Key::Step,
                format!("{name} numbers each day's intervals of {} minutes", step / MINUTE),
                Advice::key(Key::Step),
            )
            .because(Reason::Proved.only_if(highest(table, column) * step >= DAY - step))
            .strict(Strict::Refuses),
        );
    }

    match (table.options.stamp, numbers(table, column).first()) {
        (Some(given), _) => Ok(given),
        (None, Some(0)) => Ok(IntervalLabel::Start),
        (None, Some(1)) => Ok(IntervalLabel::End),
        _ => Err(table.ask(
            Key::Stamp,
            format!("{name} could count from 0 or from 1"),
            Advice::set(Key::Stamp, "start")
                .then(" for 0, or ", Advice::set(Key::Stamp, "end"))
                .remark(" for 1"),
        )),
    }
}

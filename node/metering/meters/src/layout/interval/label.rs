//! Decides whether a row's only time is the start or the end of its interval.

use jiff::Timestamp;
use jiff::tz::Offset;

use super::{Stamps, number_of_hour};
use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Key, Point, Reason};
use crate::base::error::Error;
use crate::base::timestamp::IntervalLabel;
use crate::layout::candidate::Candidate;
use crate::layout::time::time_columns::stated_label;
use crate::layout::{DAY, Notes, TimeCell, locale};

/// Which end the timestamps in `cell` name.
pub(in crate::layout) fn of_stamps(
    table: &Candidate<'_>,
    stamps: &Stamps,
    cell: TimeCell,
    notes: &mut Notes,
) -> Result<IntervalLabel, Error> {
    let columns = || [cell.time, Some(cell.date)].into_iter().flatten();
    if columns().any(|column| table.has_spans(column)) {
        return Ok(IntervalLabel::Start);
    }

    // Only a column's role overrides its heading, and the option doesn't (manual, "What a file states wins").
    let stated = columns().find_map(|column| stated_label(table, column));
    if let Some(given) = table.user.stamp
        && stated != Some(given)
        && let Some(column) = columns().find(|column| table.headings[*column].contradicts(given))
    {
        return Err(contradicted_option(table, column, given));
    }
    if let Some(label) = table.options.stamp.or(stated) {
        return Ok(label);
    }

    if begins_its_period(table, stamps, cell) {
        return Ok(IntervalLabel::Start);
    }

    let label = match infer(table, stamps) {
        // Prices are published by their start, and whole days of another time zone only look like ends.
        Some(IntervalLabel::End) if table.is_series && !stamps.has_hour_24 => None,
        None if table.is_series => Some(IntervalLabel::Start),
        inferred => inferred,
    };
    let Some(label) = label else {
        let finding = format!(
            "{} could be where a value's time starts, or where it ends",
            table.name(cell.date)
        );
        return Err(table.ask(Key::Stamp, finding, Advice::choices(Key::Stamp)));
    };

    // No interval starts at 24:00.
    let reason = Reason::Proved.only_if(stamps.has_hour_24 && label == IntervalLabel::End);
    assume(label, reason, notes);
    Ok(label)
}

/// A date without a time begins its day, and the first of a month begins that month. Other dates may as well
/// end a week or a month.
fn begins_its_period(table: &Candidate<'_>, stamps: &Stamps, cell: TimeCell) -> bool {
    let is_bare = cell.time.is_none()
        && table
            .written(cell.date)
            .is_some_and(|time| time.seconds.is_none());
    let is_first_of_month = |shown: &i64| {
        Timestamp::from_second(*shown).is_ok_and(|time| Offset::UTC.to_datetime(time).day() == 1)
    };
    is_bare && (stamps.step == DAY || stamps.shown.iter().flatten().all(is_first_of_month))
}

fn contradicted_option(table: &Candidate<'_>, column: usize, given: IntervalLabel) -> Error {
    let (given, stated) = match given {
        IntervalLabel::Start => ("start", "end"),
        IntervalLabel::End => ("end", "start"),
    };
    let name = table.name(column);
    table.ask(
        Point::Other,
        format!("the heading {name} states the {stated} of each interval, not the {given}"),
        Advice::set(Key::Stamp, stated).then(
            ", or if the heading is wrong, ",
            Advice::layout(format!("columns = {{ {name:?} = \"{given}\" }}")),
        ),
    )
}

/// A download covers whole days: its first stamp is midnight if it names starts, and a step later if it names
/// ends.
fn infer(table: &Candidate<'_>, stamps: &Stamps) -> Option<IntervalLabel> {
    let times = || stamps.shown.iter().flatten();
    let first = times().next()?.rem_euclid(DAY);
    let earliest = times().min()?.rem_euclid(DAY);
    let latest = times().max()?.rem_euclid(DAY);

    let is_profile = table
        .columns()
        .any(|column| table.has_word(column, &["pload", "interval"]));
    if is_profile {
        return Some(IntervalLabel::Start);
    }
    if stamps.has_hour_24 {
        // A file that also begins at midnight leaves it open, unless its values are whole days.
        return (earliest != 0 || stamps.step >= DAY).then_some(IntervalLabel::End);
    }

    let may_end_at_midnight = latest == 0 || !table.sample.is_complete;
    // Programs that write UTC mostly name starts, and their files begin at any time.
    let is_from_program = stamps.is_utc && !locale::is_european(table);
    if first == 0 && !stamps.descending {
        Some(IntervalLabel::Start)
    } else if first == stamps.step && !stamps.descending && (may_end_at_midnight || !is_from_program) {
        Some(IntervalLabel::End)
    } else if earliest == 0 && latest + stamps.step == DAY {
        Some(IntervalLabel::Start)
    } else if earliest == stamps.step && latest == 0 {
        Some(IntervalLabel::End)
    } else {
        None
    }
}

/// Whether the hours of a day are counted from 0, and so name starts, or from 1 to 24.
pub(in crate::layout) fn of_hours(
    table: &Candidate<'_>,
    date_column: usize,
    hour_column: usize,
    notes: &mut Notes,
) -> Result<IntervalLabel, Error> {
    struct DayHour<'a> {
        date: &'a str,
        hour: i64,
    }

    if let Some(label) = table.options.stamp {
        return Ok(label);
    }

    let rows = table.sample.rows.iter().filter_map(|row| {
        let date = row.get(date_column)?.trim();
        let hour = number_of_hour(row.get(hour_column)?)?;
        Some(DayHour { date, hour })
    });
    let rows: Vec<DayHour<'_>> = rows.collect();
    let are_neighbours = |one: i64, other: i64| {
        let mut of_one_date = rows.windows(2).filter(|pair| pair[0].date == pair[1].date);
        of_one_date.any(|pair| [(one, other), (other, one)].contains(&(pair[0].hour, pair[1].hour)))
    };

    // Some files write 0 for the 24th hour.
    let counts_to_24 = rows.iter().any(|row| row.hour > 23) || are_neighbours(23, 0);
    let is_spanish = table
        .headings
        .iter()
        .any(|heading| heading.zone() == Some("Europe/Madrid"));
    // A file begins with the first hour of a day.
    let first = rows.first().map(|row| row.hour);
    let (label, reason) = match stated_label(table, hour_column) {
        _ if counts_to_24 => (IntervalLabel::End, Reason::Proved),
        Some(stated) => (stated, Reason::Known),
        None if is_spanish => (IntervalLabel::End, Reason::Known),
        None if are_neighbours(0, 1) || first == Some(0) => (IntervalLabel::Start, Reason::Guessed),
        None if first == Some(1) && !table.is_series => (IntervalLabel::End, Reason::Guessed),
        None if first != Some(1) && table.is_series => (IntervalLabel::Start, Reason::Guessed),
        None => {
            let finding = format!("{} could count from 0 or from 1", table.names[hour_column].trim());
            let advice = Advice::set(Key::Stamp, "start")
                .then(" for 0 to 23, or ", Advice::set(Key::Stamp, "end"))
                .remark(" for 1 to 24");
            return Err(table.ask(Key::Stamp, finding, advice));
        }
    };
    assume(label, reason, notes);
    Ok(label)
}

fn assume(label: IntervalLabel, reason: Reason, notes: &mut Notes) {
    let (what, opposite) = match label {
        IntervalLabel::Start => ("times are the start of each interval", "end"),
        IntervalLabel::End => ("times are the end of each interval", "start"),
    };
    notes.decide(Assumption::inferred(Key::Stamp, what, Advice::set(Key::Stamp, opposite)).because(reason));
}

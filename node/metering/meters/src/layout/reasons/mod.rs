//! Reviews a detected layout: gives its decisions their reasons, and asks where the file contradicts a guess.

pub(super) mod battery;
pub(super) mod left_out;
pub(super) mod options;
pub(super) mod other_times;
mod outline;
pub(super) mod relations;
pub(super) mod signs;
pub(super) mod spacing;
mod sums;

use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Key, Point, Reason};
use crate::base::error::Error;
use crate::base::number::{is_filled, is_number};
use crate::layout::candidate::Candidate;
use crate::layout::{Notes, Series, TimeColumns};

pub(super) use outline::outlines;
pub(super) use sums::review_columns;

/// Asks if the rows have more cells than the heading, since R and pandas leave out the first heading and
/// others the last.
pub(super) fn check_width(table: &Candidate<'_>, when: &TimeColumns) -> Result<(), Error> {
    let named = table
        .names
        .iter()
        .rposition(|name| is_filled(name))
        .map_or(0, |last| last + 1);
    let is_used = |column: &usize| table.cells(*column).count() * 2 > table.sample.rows.len();
    let Some(last) = (named..table.names.len()).rfind(is_used) else {
        return Ok(());
    };

    let above_times = &table.headings[when.date()];
    let is_shifted = !above_times.is_time() && (above_times.may_be_energy() || above_times.is_derived());
    let has_numbers =
        (table.width..=last).any(|column| !table.is_zero(column) && table.cells(column).all(is_number));
    // A layout that lists the values has settled the other columns, if the times are under their own heading.
    let is_aligned =
        above_times.is_time() || above_times.word_count() == 0 || table.role(when.date()).is_some();
    let is_settled = is_aligned && table.user.lists_values();
    let is_doubtful = is_shifted || has_numbers && !is_settled;
    if named == 0 || table.known.is_some() || !is_doubtful {
        return Ok(());
    }

    let finding = format!(
        "line {}: the rows have more cells than the heading, {} instead of {named} (numbers with a decimal comma may need quotes)",
        table.line + 1,
        last + 1
    );
    let advice = Advice::layout(format!(
        "heading_offset = {} # or 0 if the last columns have none",
        last + 1 - named
    ));
    Err(Error::ask(Key::HeadingOffset, finding, advice).provided("If the first columns have no heading"))
}

/// Records the reasons for the decisions that every table needs, unless they have been spelled out.
pub(super) fn record_routine(
    table: &Candidate<'_>,
    when: &TimeColumns,
    series: &[Series],
    has_only_counters: bool,
    notes: &mut Notes,
) {
    let user = table.user;
    let is_time_stated = if has_only_counters && when.is_single() {
        table.given.counters.count_at.is_some()
    } else {
        user.stamp.is_some() || table.given.hold == Some(true)
    };
    let has_units = user.unit.is_some() || series.iter().all(|one| table.own_unit(one.column).is_some());
    let has_date_order = user.dates.is_some() || table.given.time_format.is_some();
    let has_step = user.step_minutes.is_some() || table.given.hold == Some(true);

    let stated_or = |is_stated: bool, otherwise| if is_stated { Reason::Stated } else { otherwise };
    let mut settle = |keys: &[Key], topic, reason| {
        let is_about_it = |one: &Assumption| matches!(one.point, Point::Key(key) if keys.contains(&key));
        if !notes.assumed.iter().any(is_about_it) {
            notes.settle(reason, topic);
        }
    };

    let of_zone = stated_or(user.time_zone.is_some(), Reason::Known);
    settle(&[Key::Zone], "the time zone", of_zone);
    let of_label = stated_or(is_time_stated, Reason::Known);
    let topic = "whether a time starts or ends its interval";
    settle(&[Key::Stamp, Key::CountAt], topic, of_label);
    let of_dates = stated_or(has_date_order, Reason::Proved);
    settle(&[Key::Dates], "the order of day and month", of_dates);
    let of_step = match when {
        TimeColumns::One(..) => stated_or(has_step, Reason::Proved),
        _ => stated_or(has_step, Reason::Known),
    };
    settle(&[Key::Step, Key::Hold], "the length of an interval", of_step);
    let of_mark = stated_or(user.decimal.is_some(), Reason::Proved);
    settle(&[Key::Decimal], "the decimal mark", of_mark);
    settle(&[Key::Unit], "the unit", stated_or(has_units, Reason::Known));
}

//! Finds the values in the hours that a clock change skips or repeats.
//!
//! They show whether a file has summer time ("Years without summer time" in
//! `docs/reference/layouts.md`).

use std::collections::BTreeSet;

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;

use crate::base::energy::EPOCH_SECONDS;
use crate::base::error::Error;
use crate::base::timestamp::{IntervalLabel, Moment, at};
use crate::layout::{Layout, SHORTEST_DAY};
use crate::output::coverage::Epochs;
use crate::output::report::Report;
use crate::output::summer_time::SkippedHour;
use crate::table::stamp::{Stamp, first_instant, second_before, start_by_new_clock};
use crate::table::time_span::{DAY, Day, HOUR, TimeSpan};

/// One register's times at the clock changes.
#[derive(Default)]
pub(super) struct ClockChanges {
    /// The last time at either end of a skipped hour.
    spring: Option<DateTime>,
    /// The times in repeated hours, and at their ends.
    autumn: BTreeSet<DateTime>,
}

impl ClockChanges {
    /// Looks at the time of a value that may be near a clock change.
    #[inline(never)]
    pub(super) fn observe(
        &mut self,
        line: u64,
        stamp: Stamp,
        is_counter: bool,
        layout: &Layout,
        report: &mut Report,
    ) {
        let (local, label) = match stamp {
            _ if layout.is_daily => return,
            Stamp::One(Moment::Local(local), label) => (local, label),
            Stamp::Between(from @ Moment::Local(local), until) => (
                start_by_new_clock(from, until, layout).unwrap_or(local),
                IntervalLabel::Start,
            ),
            _ => return,
        };
        let Some(just_before) = second_before(local) else {
            return;
        };

        let clock = &layout.clock;
        if clock.is_twice(just_before) || clock.is_twice(local) {
            report.summer_time.repeats_hour |= !self.autumn.insert(local);
            return;
        }

        let mut is_skipped = clock.is_skipped(local);
        if (is_counter || label == IntervalLabel::End) && is_skipped != clock.is_skipped(just_before) {
            // 02:00 and 03:00 are the same moment in that night, so a file may have either, but not both.
            let other = self.spring.replace(local);
            is_skipped = other.is_some_and(|other| other != local && other.year() == local.year());
        }
        if is_skipped && let Some(seconds) = first_instant(clock, local) {
            note_skipped(line, seconds - DAY, layout, report);
        }
    }
}

/// Looks at a value of a table that numbers the intervals of each day. It ends `elapsed` seconds after
/// midnight.
pub(super) fn observe_numbered(line: u64, day: Day, elapsed: i64, layout: &Layout, report: &mut Report) {
    if elapsed <= SHORTEST_DAY {
        return;
    }
    let Some(next_midnight) = at(day.date, DAY).and_then(|end| first_instant(&layout.clock, end)) else {
        return;
    };

    let length = next_midnight - day.midnight;
    report.summer_time.repeats_hour |= length > DAY && elapsed > DAY;
    if length < DAY && elapsed > length {
        note_skipped(line, day.midnight - DAY, layout, report);
    }
}

/// The error about a second value for `span`, if that is next to the hour that the clocks repeat, and this hour
/// has come only once. Skipping such a row would lose its energy.
pub(super) fn wrong_hour_repeated(
    line: u64,
    span: TimeSpan,
    zone: &TimeZone,
    booked: &Epochs,
) -> Option<Error> {
    let earlier = Timestamp::from_second(span.start - 2 * HOUR).ok()?;
    let change = zone.following(earlier).next()?;
    let changes_at = change.timestamp().as_second();

    let goes_back = change.offset() < zone.to_offset(earlier);
    let hours_after_change = (span.start - changes_at).div_euclid(HOUR);
    // The repeated hour comes just before the change, and again just after it.
    let is_next_to_it = matches!(hours_after_change, -2 | 1);
    if !goes_back || !is_next_to_it || booked.has(changes_at / EPOCH_SECONDS) {
        return None;
    }

    let by_clocks = zone.to_datetime(change.timestamp()).hour();
    let in_file = zone.to_datetime(Timestamp::from_second(span.start).ok()?).hour();
    let message = format!(
        "the clocks go back in this night and repeat the hour from {by_clocks:02}:00, but the file repeats the hour from \
         {in_file:02}:00. Correct the times of these rows, or state the time zone whose clocks the file follows"
    );
    Some(Error::broken(line, message))
}

/// `before_change` is any moment in standard time, in Unix seconds.
fn note_skipped(line: u64, before_change: i64, layout: &Layout, report: &mut Report) {
    report
        .summer_time
        .first_skipped
        .get_or_insert_with(|| SkippedHour {
            line,
            zone: layout.zone.clone(),
            standard_offset: layout.clock.offset(before_change),
        });
}

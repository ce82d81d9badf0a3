//! The times of MSCONS values: their own, or counted from a start in steps.

use jiff::tz::TimeZone;

use crate::base::timestamp::{LocalTime, Moment, ParsedTime};
use crate::input::edifact::Segment;

/// What the `DTM` segments of one group state.
#[derive(Clone, Copy, Default)]
pub(super) struct Times {
    pub(super) start: Option<Moment>,
    pub(super) end: Option<Moment>,
    /// Seconds per value.
    pub(super) step: Option<i64>,
    /// When a counter was read (`DTM+9`), unless only the day is given.
    pub(super) read_at: Option<Moment>,
    /// When that reading applies (`DTM+7`).
    pub(super) valid_at: Option<Moment>,
}

impl Times {
    pub(super) fn read(&mut self, segment: &Segment) -> Result<(), String> {
        let text = segment.part(1, 1);
        let format = segment.part(1, 2);
        let invalid = || format!("{text:?} is not a valid time");
        match segment.part(1, 0) {
            "163" => self.start = Some(moment(text).ok_or_else(invalid)?),
            "164" => self.end = Some(moment(text).ok_or_else(invalid)?),
            "324" => {
                let (start, end) = text.split_at_checked(text.len() / 2).ok_or_else(invalid)?;
                self.start = Some(moment(start).ok_or_else(invalid)?);
                self.end = Some(moment(end).ok_or_else(invalid)?);
            }
            "672" => {
                let unit = match format {
                    "805" => 3_600,
                    "806" => 60,
                    "807" => 1,
                    _ => {
                        return Err(format!(
                            "{format:?} is not a format for hours, minutes or seconds"
                        ));
                    }
                };
                let count = text.parse::<u16>().ok().filter(|count| *count > 0);
                self.step = Some(i64::from(count.ok_or_else(invalid)?) * unit);
            }
            "9" if format != "102" => self.read_at = moment(text),
            "7" if format != "102" => self.valid_at = moment(text),
            _ => {}
        }
        Ok(())
    }

    /// These times, completed by those of the enclosing group.
    pub(super) fn or(self, outer: Self) -> Self {
        Self {
            start: self.start.or(outer.start),
            end: self.end.or(outer.end),
            step: self.step.or(outer.step),
            read_at: self.read_at.or(outer.read_at),
            valid_at: self.valid_at.or(outer.valid_at),
        }
    }

    pub(super) fn instant(self) -> Option<Moment> {
        self.valid_at.or(self.read_at)
    }
}

pub(super) fn moment(text: &str) -> Option<Moment> {
    ParsedTime::parse(text, None)?.moment(None)
}

/// The offset that a message declares for all its times: `DTM+735:+0100:406`, or in hours `DTM+ZZZ:1:805`.
pub(super) fn declared_zone(segment: &Segment) -> Option<TimeZone> {
    let number: i32 = segment.part(1, 1).parse::<i16>().ok()?.into();
    let seconds = match (segment.part(1, 0), segment.part(1, 2)) {
        ("735", "406") => number / 100 * 3_600 + number % 100 * 60,
        ("735" | "ZZZ", "805") => number * 3_600,
        _ => return None,
    };
    jiff::tz::Offset::from_seconds(seconds).ok().map(TimeZone::fixed)
}

/// Unix seconds. Of a local time that occurs twice, this is the first that is not before `earliest`.
pub(super) fn seconds(moment: Moment, earliest: Option<i64>, clock: &LocalTime) -> Option<i64> {
    match moment {
        Moment::Exact(seconds) => Some(seconds),
        Moment::Local(local) => {
            let first = clock.seconds(local, false)?;
            clock.seconds(local, earliest.is_some_and(|earliest| first < earliest))
        }
    }
}

/// The end of an interval that starts at `start` Unix seconds.
pub(super) fn end(start: i64, from: Moment, until: Moment, clock: &LocalTime) -> Option<i64> {
    match (from, until) {
        // When clocks go back, the first 02:45 may be followed by 03:00 instead of 02:00.
        (Moment::Local(from), Moment::Local(until))
            if clock.is_twice(from) && (1..=3_600).contains(&from.duration_until(until).as_secs()) =>
        {
            Some(start + from.duration_until(until).as_secs())
        }
        _ => seconds(until, Some(start + 1), clock),
    }
}

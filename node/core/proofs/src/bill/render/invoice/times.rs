//! Puts a bill's times into words.

use jiff::civil::{DateTime, Time};

use crate::bill::render::words::day_range;

/// The time between two of a bill's moments: as days if it is whole days, and otherwise with the time of day.
pub(in crate::bill) fn range(from: &str, to: &str) -> String {
    let (Ok(start), Ok(end)) = (from.parse::<DateTime>(), to.parse::<DateTime>()) else {
        return format!("{from} to {to}");
    };
    let time = |at: DateTime| match (at.second(), at.millisecond()) {
        (0, 0) => at.strftime("%H:%M").to_string(),
        _ => at.time().to_string(),
    };
    let moment = |at: DateTime| format!("{}, {}", at.strftime("%-d %B %Y"), time(at));

    if end <= start {
        // The clocks went back in between, so only the offsets show the order.
        format!("{from} to {to}")
    } else if start.time() == Time::MIN
        && end.time() == Time::MIN
        && let Ok(last_day) = end.date().yesterday()
    {
        day_range(start.date(), last_day, "%B")
    } else if start.date() == end.date() {
        format!("{} to {}", moment(start), time(end))
    } else {
        format!("{} to {}", moment(start), moment(end))
    }
}

/// The name of a zone that is a fixed offset, such as `UTC+1` for `Etc/GMT-1`. Readers would misread the IANA
/// name, whose sign is the opposite of the offset's.
pub(in crate::bill) fn offset_name(zone: &str) -> Option<String> {
    let hours_behind: i8 = zone.strip_prefix("Etc/GMT")?.parse().ok()?;
    Some(format!("UTC{:+}", -i16::from(hours_behind)))
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_a_fixed_offset_gets_another_name() {
        for (zone, name) in [
            ("Etc/GMT-1", Some("UTC+1")),
            ("Etc/GMT+12", Some("UTC-12")),
            ("Etc/GMT", None),
            ("Africa/Lagos", None),
        ] {
            assert_eq!(super::offset_name(zone).as_deref(), name);
        }
    }

    #[test]
    fn whole_days_include_the_last_and_other_periods_have_times() {
        for (from, to, words) in [
            (
                "2026-10-01 00:00+02:00",
                "2026-11-01 00:00+01:00",
                "1 to 31 October 2026",
            ),
            (
                "2026-12-31 00:00-05:00",
                "2027-01-01 00:00-05:00",
                "31 December 2026",
            ),
            (
                "2026-12-31 14:00+00:00",
                "2026-12-31 15:00+00:00",
                "31 December 2026, 14:00 to 15:00",
            ),
            (
                "2026-12-31 23:45+00:00",
                "2027-01-01 00:00+00:00",
                "31 December 2026, 23:45 to 1 January 2027, 00:00",
            ),
            (
                "2026-05-04 00:00:00+00:00",
                "2026-05-04 00:00:02.5+00:00",
                "4 May 2026, 00:00 to 00:00:02.5",
            ),
            (
                "2026-10-25 02:45+02:00",
                "2026-10-25 02:00+01:00",
                "2026-10-25 02:45+02:00 to 2026-10-25 02:00+01:00",
            ),
        ] {
            assert_eq!(super::range(from, to), words);
        }
    }
}

//! Parses epochs. New settlements may not be later than the year 2200.
//!
//! A larger epoch is a timestamp sent by mistake: Unix seconds would be booked 51,000 years ahead and stay
//! the meter's latest balance forever. The ledger itself accepts any epoch, so old logs still apply.
//!
//! The epochs of terms may also be given as dates ([`dated`]).

use jiff::civil::{Date, DateTime};
use jiff::tz::Offset;
use ledger::{Action, Epoch, Timestamp};

use super::error::InputError;
use super::json::Json;
use super::parse::{self, ParseError, whole};

/// The start of the year 2201, in Unix milliseconds.
const END_MS: i64 = 7_289_654_400_000;
/// The start of the year 2000, in Unix milliseconds. Smaller numbers are not treated as times.
const BEGIN_MS: i64 = 946_684_800_000;

/// The last epoch of the year 2200.
pub(super) fn last(epoch_ms: i64) -> i64 {
    (END_MS - 1) / epoch_ms
}

/// Reads the epoch of a new settlement.
pub fn settled(epoch_ms: i64) -> impl Fn(&Json) -> Result<Epoch, ParseError> {
    move |json| {
        let epoch = whole(0, last(epoch_ms))(json)?;
        Epoch::new(epoch.unsigned_abs()).map_err(|error| ParseError::Range(error.to_string()))
    }
}

/// The epoch of a day to use for a date without a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DayEdge {
    /// The day's first epoch.
    First,
    /// The day's last epoch.
    Last,
}

/// Parses an epoch, or a date within it.
pub fn dated(epoch_ms: i64, of_day: DayEdge) -> impl Fn(&Json) -> Result<Epoch, ParseError> {
    move |json| {
        let date = json.as_text().and_then(|text| date(text, of_day));
        let form = ", or a date such as 2026-12-01T00:00+01:00 (without an offset UTC)";
        match date {
            None => parse::epoch(json).map_err(|invalid| invalid.and(form)),
            Some(ms) => u64::try_from(ms.div_euclid(epoch_ms))
                .ok()
                .and_then(|epoch| Epoch::new(epoch).ok())
                .ok_or_else(|| ParseError::Range(format!("an epoch{form}, not before 1970"))),
        }
    }
}

/// Parses a plausible timestamp: Unix milliseconds or a date.
pub fn moment(json: &Json) -> Result<Timestamp, ParseError> {
    let date = json.as_text().and_then(|text| date(text, DayEdge::First));
    let ms = date
        .filter(|ms| (BEGIN_MS..END_MS).contains(ms))
        .map_or_else(|| whole(BEGIN_MS, END_MS - 1)(json), Ok)
        .map_err(|invalid| {
            let meant = whole(0, i64::MAX)(json).ok().and_then(time);
            let meant = meant.map(|(unit, ms)| format!(". It looks like Unix {unit}, which are {ms}"));
            let form = ": milliseconds since 1970, or a date such as 2026-12-01T00:00+01:00";
            invalid.and(&(form.to_owned() + &meant.unwrap_or_default()))
        })?;
    let ms = u64::try_from(ms).map_err(|_| ParseError::Range("a time after 1970".to_owned()))?;
    Timestamp::new(ms).map_err(|error| ParseError::Range(error.to_string()))
}

/// The epoch that begins at exactly this time. A date without a time has none.
pub(crate) fn beginning_at(text: &str, epoch_ms: i64) -> Option<i64> {
    let ms = date(text, DayEdge::Last).filter(|_| text.parse::<u64>().is_err())?;
    (ms.checked_rem(epoch_ms)? == 0).then(|| ms / epoch_ms)
}

/// Parses a date into Unix milliseconds.
fn date(text: &str, of_day: DayEdge) -> Option<i64> {
    let text = text.trim();
    let utc = |time: DateTime| Some(Offset::UTC.to_timestamp(time).ok()?.as_millisecond());
    if let (Ok(day), 10) = (text.parse::<Date>(), text.len()) {
        return match of_day {
            DayEdge::First => utc(day.into()),
            DayEdge::Last => Some(utc(day.tomorrow().ok()?.into())? - 1),
        };
    }
    // In a query `+` is a space.
    let text = match text.rsplit_once(' ') {
        Some((time, offset)) if time.contains(':') => format!("{time}+{offset}"),
        _ => text.to_owned(),
    };
    match text.parse::<jiff::Timestamp>() {
        Ok(time) => Some(time.as_millisecond()),
        Err(_) => utc(text.parse().ok()?),
    }
}

/// Refuses an action that would book beyond the year 2200.
pub fn check(epoch_ms: i64, action: &Action) -> Result<(), InputError> {
    let last = last(epoch_ms);
    let is_late = |epoch: Epoch| epoch.get() > last.unsigned_abs();
    let (field, epoch) = match action {
        Action::SettleRoster { batch } | Action::SetRosterTotals { batch } if is_late(batch.epoch) => {
            ("epoch".to_owned(), batch.epoch)
        }
        Action::Settle { settlements }
        | Action::SetTotals { totals: settlements }
        | Action::SetMarkedTotals {
            totals: settlements, ..
        } => {
            let epochs = settlements.iter().map(|settlement| settlement.epoch);
            match epochs.enumerate().find(|(_, epoch)| is_late(*epoch)) {
                Some((row, epoch)) => (format!("[{row}].epoch"), epoch),
                None => return Ok(()),
            }
        }
        _ => return Ok(()),
    };
    let number = Json::Number(epoch.to_string());
    let invalid = settled(epoch_ms)(&number).map_err(|invalid| invalid.and(&help(epoch_ms, &number)));
    invalid
        .map(drop)
        .map_err(|invalid| invalid.into_input_error(field, &number))
}

/// Explains what an epoch is, and suggests one if the client sent a timestamp.
pub fn help(epoch_ms: i64, sent: &Json) -> String {
    let what = format!(": the milliseconds since 1970, divided by {epoch_ms}");
    match whole(0, i64::MAX)(sent).ok().and_then(time) {
        Some((unit, ms)) => format!(
            "{what}. It looks like Unix {unit}, which are in epoch {}",
            ms / epoch_ms
        ),
        None => what,
    }
}

/// The unit in which a number is a plausible timestamp, and that timestamp in milliseconds.
fn time(number: i64) -> Option<(&'static str, i64)> {
    let units = [
        ("seconds", number.saturating_mul(1000)),
        ("milliseconds", number),
        ("microseconds", number / 1000),
        ("nanoseconds", number / 1_000_000),
    ];
    units.into_iter().find(|(_, ms)| (BEGIN_MS..END_MS).contains(ms))
}

#[cfg(test)]
mod tests {
    use super::*;
    use phrases::{Says as _, phrase};
    use proofs::bill::Period;
    use proofs::epoch_text::{end, last_moment, start};
    use proptest::prelude::*;

    #[test]
    fn a_printed_time_names_exactly_its_epoch_in_any_zone() {
        // At these times, Berlin's clocks skip and repeat an hour.
        for ms in [0, 1_743_296_400_000_u64, 1_761_440_400_000] {
            for epoch_ms in [7, 1_000, 1_500, 420_000, 900_000, 86_400_000] {
                let epoch = ms / epoch_ms;
                let from = start(epoch, epoch_ms);
                let to = end(epoch, epoch_ms);
                assert!(from.ends_with('Z') && to.ends_with('Z'), "{from} {to}");

                for (field, text, expected) in [("from", &from, epoch), ("to", &to, epoch + 1)] {
                    let edge = Period::parse_edge(field, text, "Europe/Berlin", epoch_ms);
                    assert_eq!(edge, Ok(expected), "{text}");
                }
                for text in [from, last_moment(epoch, epoch_ms)] {
                    let parameter = dated(epoch_ms.cast_signed(), DayEdge::First)(&Json::Text(text));
                    assert_eq!(parameter.ok().map(ledger::Epoch::get), Some(epoch));
                }
            }
        }
    }

    #[test]
    fn a_date_parses_to_the_epoch_that_contains_it() {
        const HOUR: i64 = 3_600_000;
        let read = |text: &str, of_day| dated(HOUR, of_day)(&Json::Text(text.to_owned()));
        for (text, first) in [
            ("2026-12-01T00:00+01:00", 498_911),
            ("2026-12-01T00:00 01:00", 498_911),
            ("2026-12-01 00:59:59", 498_912),
            ("2026-12-01T00:00Z", 498_912),
            ("2026-12-01", 498_912),
            ("1970-01-01T00:30", 0),
            ("498912", 498_912),
        ] {
            assert_eq!(read(text, DayEdge::First).map(Epoch::get), Ok(first), "{text}");
        }
        assert_eq!(read("2026-12-01", DayEdge::Last).map(Epoch::get), Ok(498_935));
        assert_eq!(
            read("2026-12-01T00:00", DayEdge::Last).map(Epoch::get),
            Ok(498_912)
        );
        for text in [
            "2026-13-01",
            "2026-02-30T00:00",
            "1969-12-31T23:59",
            "tomorrow",
            "",
            "12:00",
            "-1",
        ] {
            let invalid = read(text, DayEdge::First).expect_err(text);
            assert!(
                format!("{invalid:?}").contains("2026-12-01T00:00+01:00"),
                "{text}: {invalid:?}"
            );
        }
    }

    proptest! {
        #[test]
        fn a_time_parses_to_the_same_instant_with_any_offset(minute in 0i64..130 * 365 * 1440, ahead in -14 * 60i32..=14 * 60) {
            let moment = jiff::Timestamp::from_second(minute * 60).expect("a moment");
            let offset = Offset::from_seconds(ahead * 60).expect("an offset");
            let local = offset.to_datetime(moment).strftime("%Y-%m-%dT%H:%M").to_string();
            let sign = if ahead < 0 { '-' } else { '+' };
            let text = format!("{local}{sign}{:02}:{:02}", ahead.abs() / 60, ahead.abs() % 60);
            prop_assert_eq!(date(&text, DayEdge::First), Some(minute * 60_000), "{}", text);
        }

        #[test]
        fn arbitrary_text_never_panics(text in "[-+:TZ 0-9.]{0,30}|\\PC{0,12}") {
            let sent = Json::Text(text);
            let _ = (dated(900_000, DayEdge::Last)(&sent), moment(&sent));
        }
    }

    #[test]
    fn a_timestamp_sent_as_an_epoch_gets_a_hint_with_its_epoch() {
        let sent = |text: &str| Json::Text(text.to_owned());
        for (text, part) in [
            ("8099616", phrase!("divided by 900000")),
            ("1766563200", phrase!("Unix seconds, which are in epoch 1962848")),
            (
                "1766563200000",
                phrase!("Unix milliseconds, which are in epoch 1962848"),
            ),
            (
                "1766563200000000",
                phrase!("Unix microseconds, which are in epoch 1962848"),
            ),
            (
                "1766563200000000000",
                phrase!("Unix nanoseconds, which are in epoch 1962848"),
            ),
            ("99999999999999999999999999", phrase!("divided by 900000")),
            ("2026-12-24T08:00:00Z", phrase!("divided by 900000")),
        ] {
            assert!(settled(900_000)(&sent(text)).is_err(), "{text} was taken");
            assert!(help(900_000, &sent(text)).says_last(part), "{text}");
        }
        for (epoch_ms, last) in [(900_000, "8099615"), (3_600_000, "2024903"), (1000, "7289654399")] {
            assert!(settled(epoch_ms)(&sent(last)).is_ok(), "{last}");
        }
    }
}

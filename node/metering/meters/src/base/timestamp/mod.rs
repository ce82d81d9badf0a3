//! Parses dates and times, and converts local times to Unix seconds.

use jiff::civil::{Date, DateTime, Time};
use jiff::tz::Offset;
use jiff::{Span, Timestamp};

use crate::base::fast_path;
use crate::base::text::plain_spaces;

mod fixed_width;
mod local_time;
mod verbose;
pub(crate) use local_time::LocalTime;
pub(crate) use verbose::month;

/// Which end of its interval a timestamp labels.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Deserialize, serde::Serialize)]
#[serde(rename_all = "lowercase")]
pub enum IntervalLabel {
    /// The start
    Start,
    /// The end
    End,
}

/// Which part of `03/04/2026` is the day.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Deserialize, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum DateOrder {
    /// 3 April
    DayFirst,
    /// 4 March
    MonthFirst,
}

/// The date, time and offset in one cell.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct ParsedTime {
    pub(crate) date: Option<Date>,
    /// Seconds since midnight: 86,400 for 24:00.
    pub(crate) seconds: Option<i64>,
    pub(crate) offset: Option<Offset>,
    /// The date's parts could be exchanged.
    pub(crate) either_way: bool,
    /// It is where a time begins whose end stands behind it.
    pub(crate) is_span: bool,
}

/// A moment as a file gives it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Moment {
    /// With its offset, or as seconds of UTC.
    Exact(i64),
    /// By a local clock, which may show it twice.
    Local(DateTime),
}

struct Scanner<'a> {
    rest: &'a str,
}

impl Scanner<'_> {
    fn digits(&mut self, max: usize) -> Option<(i64, usize)> {
        let length = self.rest.bytes().take(max).take_while(u8::is_ascii_digit).count();
        let number = self.rest.get(..length)?.parse().ok()?;
        self.rest = &self.rest[length..];
        Some((number, length))
    }

    fn one_of(&mut self, set: &[char]) -> Option<char> {
        let c = self.rest.chars().next().filter(|c| set.contains(c))?;
        self.rest = &self.rest[c.len_utf8()..];
        Some(c)
    }

    /// `Jun`, in English or as others write it.
    fn month(&mut self) -> Option<i64> {
        let length = self.rest.find(|c: char| !c.is_alphabetic())?;
        let month = month(&self.rest[..length])?;
        self.rest = &self.rest[length..];
        Some(month)
    }

    fn spaces(&mut self) {
        self.rest = self.rest.trim_start();
    }
}

impl ParsedTime {
    /// Reads a date, a time, or both; or where a span of time begins.
    pub(crate) fn parse(text: &str, order: Option<DateOrder>) -> Option<Self> {
        if fast_path::is_enabled()
            && let Some(time) = fixed_width::parse(text, order)
        {
            return Some(time);
        }
        let text = &*plain_spaces(text);
        Self::plain(text, order).or_else(|| Self::plain(&verbose::plain(text)?, order))
    }

    /// Reads where a span of time ends. An end without a date gets that of the start.
    pub(crate) fn parse_end(text: &str, order: Option<DateOrder>) -> Option<Self> {
        let end = |text: &str| {
            let (start, end) = ends(text.trim())?;
            let start = Self::moment_of(start, order)?;
            let end = Self::moment_of(end, order)?;
            // In `10:00 - 11:00 (CET)`, the label names the zone of both times.
            let is_local = start.offset.is_none() && text.trim_end().ends_with(')');
            Some(Self {
                date: end.date.or(start.date),
                offset: end.offset.or(start.offset).filter(|_| !is_local),
                ..end
            })
        };
        let text = &*plain_spaces(text);
        end(text).or_else(|| end(&verbose::plain(text)?))
    }

    fn plain(text: &str, order: Option<DateOrder>) -> Option<Self> {
        let Some((start, end)) = ends(text.trim()) else {
            return Self::moment_of(text, order);
        };
        Self::moment_of(end, order)?;
        let start = Self::moment_of(start, order)?;
        Some(Self {
            is_span: true,
            ..start
        })
    }

    fn moment_of(text: &str, order: Option<DateOrder>) -> Option<Self> {
        let mut scan = Scanner { rest: text.trim() };
        let mut written = Self::default();
        let whole = scan.rest;
        let (first, length) = scan.digits(19)?;
        match (scan.rest.chars().next(), length) {
            (None | Some('.' | ','), 10 | 13) | (None, 16 | 19)
                if scan.rest.bytes().skip(1).all(|byte| byte.is_ascii_digit()) =>
            {
                // Unix time of this century, in seconds down to nanoseconds.
                let seconds: i64 = whole[..10].parse().ok()?;
                if length > 13 && first % 1_000 != 0 {
                    return None;
                }
                let moment = Timestamp::from_second(seconds)
                    .ok()
                    .filter(|_| seconds > 946_684_800)?;
                let local = Offset::UTC.to_datetime(moment);
                return Some(Self {
                    date: Some(local.date()),
                    seconds: Some(seconds.rem_euclid(86_400)),
                    offset: Some(Offset::UTC),
                    ..Self::default()
                });
            }
            (None | Some('.' | ','), 5) => return counted(first, scan.rest),
            (Some('.' | '/' | '-'), 1 | 2 | 4) => {
                let mark = scan.one_of(&['.', '/', '-'])?;
                let named = scan.month();
                let second = match named {
                    Some(month) => month,
                    None => scan.digits(2)?.0,
                };
                scan.one_of(&[mark])?;
                let (third, third_length) = scan.digits(4)?;
                let (year, month, day) = if length == 4 {
                    (first, second, third)
                } else {
                    if !matches!(third_length, 2 | 4) {
                        return None;
                    }
                    let year = match (third_length, third) {
                        (2, ..70) => 2_000 + third,
                        (2, _) => 1_900 + third,
                        _ => third,
                    };
                    let is_plain = mark != '.' && named.is_none();
                    written.either_way = is_plain && first <= 12 && second <= 12 && first != second;
                    let month_first = match order.filter(|_| named.is_none()) {
                        Some(order) => order == DateOrder::MonthFirst,
                        None => second > 12,
                    };
                    if month_first {
                        (year, first, second)
                    } else {
                        (year, second, first)
                    }
                };
                written.date = Some(date(year, month, day)?);
                scan.one_of(&['.']);
            }
            (next, 8 | 12 | 14) if next.is_none_or(|c| matches!(c, ':' | 'T' | ' ' | '-' | '+')) => {
                let (head, tail) = whole.split_at(8);
                let number: i64 = head.parse().ok()?;
                written.date = Some(date(number / 10_000, number / 100 % 100, number % 100)?);
                scan.rest = tail;
            }
            (Some(':' | 'A' | 'B'), 1 | 2) => scan.rest = whole,
            _ => return None,
        }
        scan.one_of(&['T', ',', ':', '-']);
        scan.spaces();
        if !scan.rest.is_empty() {
            written.seconds = Some(time(&mut scan)?);
            written.offset = offset(&mut scan)?;
        }
        scan.rest.trim().is_empty().then_some(written)
    }

    /// The moment of a date and a time that stand in one cell or in two.
    pub(crate) fn moment(self, time: Option<Self>) -> Option<Moment> {
        let seconds = time.and_then(|time| time.seconds).or(self.seconds).unwrap_or(0);
        let local = at(self.date?, seconds)?;
        Some(match time.and_then(|time| time.offset).or(self.offset) {
            Some(offset) => Moment::Exact(offset.to_timestamp(local).ok()?.as_second()),
            None => Moment::Local(local),
        })
    }
}

/// Both ends of a span in one cell: `25.10.2026 02:15 - 25.10.2026 02:30`, `02:15-02:30`. An offset behind a
/// time without seconds is taken for its end: whoever writes offsets with a space before the time writes
/// seconds.
fn ends(text: &str) -> Option<(&str, &str)> {
    const BETWEEN: &[&str] = &[
        " - ",
        " \u{2013} ",
        " to ",
        " until ",
        " bis ",
        " tot ",
        " do ",
        " til ",
        " au ",
        " a ",
    ];
    if text.bytes().filter(|byte| *byte == b' ').count() > 1 {
        let both = BETWEEN.iter().find_map(|between| text.split_once(between));
        return both.filter(|(start, end)| start.contains(':') && end.contains(':'));
    }
    let is_clock =
        |text: &str| text.len() <= 5 && text.split_once(':').is_some_and(|(_, minute)| minute.len() == 2);
    let (start, end) = text.rsplit_once(['-', '\u{2013}'])?;
    let clock = start.rsplit(' ').next()?;
    (is_clock(end) && is_clock(clock)).then_some((start, end))
}

/// A spreadsheet's moment: days since 30 December 1899, here to the minute.
fn counted(days: i64, fraction: &str) -> Option<ParsedTime> {
    const MINUTES: i64 = 24 * 60;
    // From 1990 to 2100: other numbers of five digits are no days.
    let is_day = (32_874..73_051).contains(&days);
    let since = Date::constant(1899, 12, 30).checked_add(Span::new().days(days));
    let digits = fraction.get(1..).unwrap_or_default();
    let digits = &digits[..digits.len().min(12)];
    let minutes = match digits {
        "" => None,
        _ => {
            let whole = 10_i64.pow(u32::try_from(digits.len()).ok()?);
            Some((digits.parse::<i64>().ok()? * MINUTES + whole / 2) / whole)
        }
    };
    Some(ParsedTime {
        date: since.ok().filter(|_| is_day),
        seconds: minutes.map(|minutes| minutes * 60),
        ..ParsedTime::default()
    })
    .filter(|written| written.date.is_some())
}

fn date(year: i64, month: i64, day: i64) -> Option<Date> {
    Date::new(
        i16::try_from(year).ok()?,
        i8::try_from(month).ok()?,
        i8::try_from(day).ok()?,
    )
    .ok()
    .filter(|date| (1970..2200).contains(&date.year()))
}

/// `seconds` after midnight by the local clock.
pub(crate) fn at(date: Date, seconds: i64) -> Option<DateTime> {
    if (0..86_400).contains(&seconds) && fast_path::is_enabled() {
        let [hour, minute, second] =
            [seconds / 3_600, seconds / 60 % 60, seconds % 60].map(|part| part as i8);
        return Some(date.to_datetime(Time::new(hour, minute, second, 0).ok()?));
    }
    date.to_datetime(Time::midnight())
        .checked_add(Span::new().try_seconds(seconds).ok()?)
        .ok()
}

fn time(scan: &mut Scanner<'_>) -> Option<i64> {
    let (mut hour, length) = scan.digits(6)?;
    let (minute, second);
    match length {
        4 => {
            second = 0;
            minute = hour % 100;
            hour /= 100;
        }
        6 => {
            second = hour % 100;
            minute = hour / 100 % 100;
            hour /= 10_000;
        }
        1 | 2 => {
            // When clocks are put back, some call the hour that comes twice 2A and 2B.
            scan.one_of(&['A', 'B', 'a', 'b']);
            scan.one_of(&[':', '.', 'h'])?;
            minute = scan.digits(2)?.0;
            second = match scan.one_of(&[':', '.']) {
                Some(_) => scan.digits(2)?.0,
                None => 0,
            };
            // Fractions of a second.
            if scan.one_of(&['.', ',']).is_some() {
                scan.digits(9)?;
            }
        }
        _ => return None,
    }
    scan.spaces();
    let half = scan.rest.get(..2).map(str::to_ascii_lowercase);
    if let Some(half @ ("am" | "pm")) = half.as_deref() {
        hour = hour % 12 + if half == "pm" { 12 } else { 0 };
        scan.rest = &scan.rest[2..];
    }
    let is_time = hour <= 24 && minute < 60 && second < 60 && (hour < 24 || minute + second == 0);
    is_time.then_some((hour * 60 + minute) * 60 + second)
}

/// `Z`, `+01:00`, `+0100`, `+01`, or the name of a clock that means one offset.
#[expect(
    clippy::option_option,
    reason = "none is an offset that can't be read, Some(None) is that there is none"
)]
fn offset(scan: &mut Scanner<'_>) -> Option<Option<Offset>> {
    scan.spaces();
    let name = scan.rest.trim_end().trim_matches(['(', ')']);
    let minutes = match name.to_ascii_uppercase().as_str() {
        "" if scan.rest.is_empty() => return Some(None),
        // Several zones share these, or they name two offsets, so the time is a local one.
        "CST" | "IST" | "AST" | "ADT" | "WET/WEST" | "CET/CEST" | "EET/EEST" | "MEZ/MESZ" => {
            scan.rest = "";
            return Some(None);
        }
        "HST" => -600,
        "AKST" => -540,
        "PST" | "AKDT" => -480,
        "PDT" | "MST" => -420,
        "MDT" => -360,
        "CDT" | "EST" => -300,
        "EDT" => -240,
        "Z" | "UTC" | "GMT" | "WET" => 0,
        "CET" | "MEZ" | "BST" | "WEST" => 60,
        "CEST" | "MESZ" | "EET" | "SAST" => 120,
        "EEST" => 180,
        "AWST" => 480,
        "JST" | "KST" => 540,
        "ACST" => 570,
        "AEST" => 600,
        "ACDT" => 630,
        "AEDT" => 660,
        "NZST" => 720,
        "NZDT" => 780,
        _ => {
            let sign = if scan.one_of(&['+', '-', '\u{2212}'])? == '+' {
                1
            } else {
                -1
            };
            let (hours, length) = scan.digits(4)?;
            let minutes = match length {
                4 => (hours / 100) * 60 + hours % 100,
                _ => {
                    scan.one_of(&[':']);
                    hours * 60 + scan.digits(2).map_or(0, |(minutes, _)| minutes)
                }
            };
            let seconds = i32::try_from(sign * minutes * 60).ok()?;
            return Offset::from_seconds(seconds).ok().map(Some);
        }
    };
    scan.rest = "";
    Offset::from_seconds(minutes * 60).ok().map(Some)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Option<Moment> {
        ParsedTime::parse(text, None)?.moment(None)
    }

    #[test]
    fn stamps_are_read_as_portals_write_them() {
        let local = Some(Moment::Local(jiff::civil::date(2026, 10, 25).at(2, 15, 0, 0)));
        for text in [
            "25.10.2026 02:15",
            "25.10.2026 02:15:00",
            "25/10/2026 2:15",
            "2026-10-25T02:15:00.000",
            "2026/10/25 02:15",
            "20261025:0215",
            "202610250215",
            "10/25/2026 2:15 AM",
            "25.10.26, 02:15",
            "25.10.2026 02:15 - 25.10.2026 02:30",
            "2026-10-25 02:15:00 to 2026-10-25 02:30:00",
            "25.10.2026 02:15-02:30",
            "25.10.2026 02B:15",
            "25-Oct-2026 02:15",
            "sunnuntai 25.10.2026 02:15",
            "So., 25.10.2026, 02:15 Uhr",
            "25.10.2026 klo 2.15",
            "25. 10. 2026 02:15:00",
            "Sun, Oct 25, 2026 2:15 AM",
            "25 octobre 2026 02:15",
            "25. Oktober 2026 02:15",
            "02:15 25.10.2026",
            "25.10.2026 - 02:15",
            "So 25.10.2026 02:15 - So 25.10.2026 02:30",
            "=\"25.10.2026 02:15\"",
            "46320.09375",
            "46320,0938",
        ] {
            for space in [" ", "\u{a0}", "\u{2009}", "\u{202f}", "\u{3000}"] {
                assert_eq!(read(&text.replace(' ', space)), local, "{text} {space:?}");
            }
        }
        let exact = Some(Moment::Exact(1_792_887_300));
        for text in [
            "2026-10-25T02:15:00+02:00",
            "2026-10-25T02:15:00+0200",
            "2026-10-25 00:15:00Z",
            "2026-10-25 00:15 UTC",
            "25.10.2026 02:15 MESZ",
            "202610250015+00",
        ] {
            assert_eq!(read(text), exact, "{text}");
        }
        assert_eq!(read("24.10.2026 24:00"), read("25.10.2026 00:00"));
        for text in [
            "",
            "-",
            "0,172",
            "31.02.2026",
            "Summe",
            "Summe 25.10.2026",
            "25.10.2026 25:00",
            "1.5",
            "12345",
            "12345.5",
            "2026",
        ] {
            assert_eq!(read(text), None, "{text}");
        }
    }

    #[test]
    fn a_date_that_could_be_two_says_so() {
        assert!(ParsedTime::parse("03/04/2026", None).is_some_and(|w| w.either_way));
        assert!(ParsedTime::parse("13/04/2026", None).is_some_and(|w| !w.either_way));
        assert!(ParsedTime::parse("03.04.2026", None).is_some_and(|w| !w.either_way));
        let march = ParsedTime::parse("03/04/2026", Some(DateOrder::MonthFirst)).and_then(|w| w.date);
        assert_eq!(march, Some(jiff::civil::date(2026, 3, 4)));
    }
}

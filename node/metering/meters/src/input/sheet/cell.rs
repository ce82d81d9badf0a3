//! A spreadsheet's typed cells as text that has only one reading.

use jiff::civil::{Date, DateTime};
use jiff::{SignedDuration, Unit};

use crate::base::number::DecimalMark;

const DAY: i64 = 86_400;
/// Numbers that may be unformatted dates: days since 1900, from 1990 to 2100.
const SERIAL_DATES: std::ops::Range<f64> = 32_874.0..73_051.0;

/// A number that reads the same with either decimal mark: 1.234 becomes `1234e-3`.
pub(super) fn number(value: f64, mark: Option<DecimalMark>) -> String {
    let mut text = value.to_string();
    if text
        .split_once('.')
        .is_some_and(|(_, fraction)| fraction.len() > 15)
    {
        text = format!("{value:.15}")
            .trim_end_matches('0')
            .trim_end_matches('.')
            .to_owned();
    }
    let Some((whole, fraction)) = text.split_once('.') else {
        return text;
    };
    if SERIAL_DATES.contains(&value) {
        // Dates need the mark. With a fourth digit after it, it cannot separate thousands.
        let mark = if mark == Some(DecimalMark::Comma) {
            ','
        } else {
            '.'
        };
        return format!("{whole}{mark}{fraction:0<4}");
    }
    let digits = format!("{whole}{fraction}");
    let sign = if value < 0.0 { "-" } else { "" };
    format!(
        "{sign}{}e-{}",
        digits.trim_start_matches(['-', '0']),
        fraction.len()
    )
}

/// A time of day; a whole day is 24:00.
fn clock(seconds: i64) -> String {
    format!(
        "{:02}:{:02}:{:02}",
        seconds / 3_600,
        seconds / 60 % 60,
        seconds % 60
    )
}

/// An Excel date or time, to the second: it counts days as a binary fraction, which is rarely exact.
pub(super) fn excel_time(moment: &calamine::ExcelDateTime) -> String {
    let days = moment.as_f64();
    let seconds = (days * DAY as f64).round() as i64;
    if (0..=DAY).contains(&seconds) {
        return clock(seconds);
    }
    let (year, month, day, hour, minute, second, milli) = moment.to_ymd_hms_milli();
    let seconds =
        i64::from(hour) * 3_600 + i64::from(minute) * 60 + i64::from(second) + i64::from(milli >= 500);
    let date = i16::try_from(year)
        .ok()
        .and_then(|year| Date::new(year, i8::try_from(month).ok()?, i8::try_from(day).ok()?).ok());
    let time = date.and_then(|date| crate::base::timestamp::at(date, seconds));
    match time {
        Some(time) if days.fract() == 0.0 => time.strftime("%Y-%m-%d").to_string(),
        Some(time) => time.strftime("%Y-%m-%d %H:%M:%S").to_string(),
        None => days.to_string(),
    }
}

/// An ISO 8601 duration such as `PT00H15M00S`, which OpenDocument uses for a time of day.
pub(super) fn iso_duration(text: &str) -> String {
    let duration = text
        .parse::<SignedDuration>()
        .and_then(|duration| duration.round(Unit::Second));
    match duration.map(|duration| duration.as_secs()) {
        Ok(seconds @ 0..) => clock(seconds),
        _ => text.to_owned(),
    }
}

/// An ISO 8601 date and time, to the second. The days around 1900 mean a time without a date.
pub(super) fn iso_time(text: &str) -> String {
    let has_offset = text
        .split_once('T')
        .is_none_or(|(_, time)| time.contains(['Z', '+', '-']));
    let time = text.parse::<DateTime>().and_then(|time| time.round(Unit::Second));
    match time {
        Ok(time) if !has_offset => match time
            .duration_since(jiff::civil::date(1899, 12, 31).into())
            .as_secs()
        {
            seconds @ 0..=DAY => clock(seconds),
            _ => time.strftime("%Y-%m-%d %H:%M:%S").to_string(),
        },
        _ => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use calamine::{ExcelDateTime, ExcelDateTimeType};

    use super::*;
    use crate::base::number::Decimal;

    #[test]
    fn numbers_read_the_same_with_either_mark() {
        for (value, millionths) in [
            (1.234, 1_234_000),
            (-0.05, -50_000),
            (0.1 + 0.2, 300_000),
            (1.4e-17, 0),
            (-1.4e-17, 0),
            (1200.0, 1_200_000_000),
            (46_174.125, 46_174_125_000),
        ] {
            for mark in [DecimalMark::Point, DecimalMark::Comma] {
                let text = number(value, Some(mark));
                let read = Decimal::parse(&text, mark).and_then(|number| number.times(1_000_000));
                assert_eq!(read, Some(millionths), "{text}");
            }
        }
    }

    #[test]
    fn times_are_rounded_to_the_second() {
        for (days, text) in [
            (0.0, "00:00:00"),
            (0.010_416_666_666_666_67, "00:15:00"),
            (0.999_999_999_999_998_6, "24:00:00"),
            (1.000_000_000_000_002, "24:00:00"),
            (46_174.0, "2026-06-01"),
            (46_174.010_416_666, "2026-06-01 00:15:00"),
            (46_174.999_999_9, "2026-06-02 00:00:00"),
            (46_174.999_999_999_99, "2026-06-02 00:00:00"),
        ] {
            let moment = ExcelDateTime::new(days, ExcelDateTimeType::DateTime, false);
            assert_eq!(excel_time(&moment), text, "{days}");
        }
        assert_eq!(iso_duration("PT23H59M59.999999S"), "24:00:00");
        assert_eq!(iso_time("2026-06-01T00:14:59.9999"), "2026-06-01 00:15:00");
        assert_eq!(iso_time("2026-06-01T00:15:00Z"), "2026-06-01T00:15:00Z");
    }
}

//! The fast path for timestamps of fixed width: `2026-10-25T02:15:00+02:00`, `25.10.2026 02:15`, and their
//! dates or times alone.

use jiff::civil::Date;
use jiff::tz::Offset;

use super::{DateOrder, ParsedTime, date};

/// Returns `None` for anything else, which may still be a valid time.
pub(super) fn parse(text: &str, order: Option<DateOrder>) -> Option<ParsedTime> {
    let text = text.as_bytes();
    if text.get(2) == Some(&b':') {
        return time(text);
    }
    let (day, rest) = text.split_first_chunk()?;
    let (date, either_way) = calendar_date(*day, order)?;
    let time = match rest {
        [] => ParsedTime::default(),
        [b'T' | b' ', rest @ ..] => time(rest)?,
        _ => return None,
    };
    Some(ParsedTime {
        date: Some(date),
        either_way,
        ..time
    })
}

/// The date, and whether its day and month could be exchanged.
fn calendar_date(text: [u8; 10], order: Option<DateOrder>) -> Option<(Date, bool)> {
    match text {
        [a, b, c, d, b'-', e, f, b'-', g, h] => Some((
            date(number([a, b, c, d])?, number([e, f])?, number([g, h])?)?,
            false,
        )),
        [a, b, mark @ (b'.' | b'/'), c, d, again, e, f, g, h] if mark == again => {
            let first = number([a, b])?;
            let second = number([c, d])?;
            let (month, day) = match order {
                Some(DateOrder::MonthFirst) => (first, second),
                _ => (second, first),
            };
            let either_way = mark == b'/' && first <= 12 && second <= 12 && first != second;
            Some((date(number([e, f, g, h])?, month, day)?, either_way))
        }
        _ => None,
    }
}

fn time(text: &[u8]) -> Option<ParsedTime> {
    let (hour, minute, second, rest) = match *text {
        [a, b, b':', c, d, b':', e, f, ref rest @ ..] => {
            ([a, b], [c, d], [e, f], rest.strip_prefix(b".000").unwrap_or(rest))
        }
        // `02:15-02:30` is a span.
        [a, b, b':', c, d, ref rest @ ..] if !rest.starts_with(b"-") => ([a, b], [c, d], *b"00", rest),
        _ => return None,
    };
    let offset = match *rest {
        [] => None,
        [b'Z'] => Some(Offset::UTC),
        [sign @ (b'+' | b'-'), a, b, b':', c, d] => {
            let seconds = i32::try_from((number([a, b])? * 60 + number([c, d])?) * 60).ok()?;
            Some(Offset::from_seconds(if sign == b'+' { seconds } else { -seconds }).ok()?)
        }
        _ => return None,
    };
    let hour = number(hour)?;
    let minute = number(minute)?;
    let second = number(second)?;
    (hour < 24 && minute < 60 && second < 60).then(|| ParsedTime {
        seconds: Some((hour * 60 + minute) * 60 + second),
        offset,
        ..ParsedTime::default()
    })
}

fn number<const N: usize>(digits: [u8; N]) -> Option<i64> {
    digits.into_iter().try_fold(0, |number, digit| {
        digit
            .is_ascii_digit()
            .then(|| number * 10 + i64::from(digit - b'0'))
    })
}

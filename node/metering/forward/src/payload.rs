//! Finds a register's value and time in a message.

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use serde::Deserialize;
use serde_json::Value;

/// The size of the largest message that is parsed.
pub(crate) const MAX_BYTES: usize = 64 * 1024;
/// 1,000 TWh. A float holds every smaller number of watt-hours exactly.
const MAX_WH: f64 = 1e15;

#[derive(Clone, Copy, Debug, Deserialize)]
pub(crate) enum Unit {
    Wh,
    #[serde(rename = "kWh")]
    KWh,
    MWh,
    Wmin,
}

impl Unit {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Unit::Wh => "Wh",
            Unit::KWh => "kWh",
            Unit::MWh => "MWh",
            Unit::Wmin => "Wmin",
        }
    }
}

/// What is wrong with a part of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Invalid {
    #[error("is larger than 64 KiB")]
    TooLarge,
    #[error("is neither a number nor JSON")]
    Syntax,
    #[error("is missing")]
    Missing,
    #[error("is not a number; `path` must lead to one")]
    NotANumber,
    #[error("is negative or too large for a register")]
    OutOfRange,
    #[error("is neither Unix time nor a time such as 2026-03-04T10:15:07+01:00")]
    NotATime,
    #[error("has no offset from UTC; set the meter's `time_zone`")]
    NoZone,
    #[error("is in the future or before 2010; check the clocks and `time_zone`")]
    Impossible,
}

pub(crate) fn parse(payload: &[u8]) -> Result<Value, Invalid> {
    if payload.len() > MAX_BYTES {
        return Err(Invalid::TooLarge);
    }
    // Meters pad numbers with zeros, which JSON forbids.
    let padded = || {
        Some(Value::from(
            str::from_utf8(payload).ok()?.trim().parse::<f64>().ok()?,
        ))
    };
    serde_json::from_slice(payload)
        .ok()
        .or_else(padded)
        .ok_or(Invalid::Syntax)
}

/// Follows a path of keys and array positions that are joined by dots. A key may contain dots itself, as in
/// `SML.1.8.0`.
pub(crate) fn find<'a>(value: &'a Value, path: &str) -> Option<&'a Value> {
    let child = |key: &str| value.get(key).or_else(|| value.get(key.parse::<usize>().ok()?));
    child(path).or_else(|| {
        path.match_indices('.')
            .find_map(|(dot, _)| find(child(&path[..dot])?, &path[dot + 1..]))
    })
}

fn number(value: &Value) -> Option<f64> {
    value.as_f64().or_else(|| value.as_str()?.trim().parse().ok())
}

/// Rounds a register to watt-hours. It is cumulative, so the errors don't add up.
pub(crate) fn watt_hours(value: &Value, unit: Unit) -> Result<i64, Invalid> {
    let number = number(value).ok_or(Invalid::NotANumber)?;
    let wh = match unit {
        Unit::Wh => number,
        Unit::KWh => number * 1e3,
        Unit::MWh => number * 1e6,
        Unit::Wmin => number / 60.0,
    };
    (0.0..MAX_WH)
        .contains(&wh)
        .then_some(wh.round() as i64)
        .ok_or(Invalid::OutOfRange)
}

/// Converts a time to Unix milliseconds. A local time that occurs twice is the one that is nearer to any of
/// `near_ms`.
pub(crate) fn time_ms(value: &Value, zone: Option<&TimeZone>, near_ms: [i64; 2]) -> Result<i64, Invalid> {
    if let Some(unix) = number(value) {
        // 10^11 is the year 5138 in seconds, and 1973 in milliseconds.
        return Ok(if unix < 1e11 { unix * 1e3 } else { unix }.round() as i64);
    }
    let text = value
        .as_str()
        .filter(|text| text.contains(':'))
        .ok_or(Invalid::NotATime)?;
    if let Ok(exact) = text.parse::<Timestamp>() {
        return Ok(exact.as_millisecond());
    }
    let local: DateTime = text.parse().map_err(|_| Invalid::NotATime)?;
    let both = zone.ok_or(Invalid::NoZone)?.to_ambiguous_timestamp(local);
    let times = [both.earlier(), both.later()]
        .into_iter()
        .flatten()
        .map(Timestamp::as_millisecond);
    times
        .min_by_key(|time| near_ms.iter().map(|near| time.abs_diff(*near)).min())
        .ok_or(Invalid::NotATime)
}

/// The start of untrusted text, quoted for a log.
pub(crate) fn excerpt(bytes: &[u8]) -> String {
    const SHOWN: usize = 200;
    let text = String::from_utf8_lossy(&bytes[..bytes.len().min(SHOWN)]).replace(char::is_control, " ");
    format!("`{text}{}`", if bytes.len() > SHOWN { "…" } else { "" })
}

//! Reads the time zones that users name: `Europe/Vienna` in any case, or a fixed offset such as `UTC+10`.

use jiff::tz::{Offset, TimeZone};

const HOUR_SECONDS: i32 = 3_600;

/// The zone with this name or offset. An offset of whole hours becomes an IANA zone, such as `Etc/GMT-1`.
pub fn named(name: &str) -> Option<TimeZone> {
    let known = TimeZone::get(&iana_name(name)).ok();
    let known = known.filter(|zone| !zone.is_unknown());
    known.or_else(|| fixed_offset(name).map(TimeZone::fixed))
}

/// Translates an offset of whole hours to its IANA zone, whose sign is the opposite: `UTC-6` is `Etc/GMT+6`.
/// Other names only lose the spaces around them.
pub fn iana_name(name: &str) -> String {
    match fixed_offset(name).map(Offset::seconds) {
        Some(seconds) if seconds % HOUR_SECONDS == 0 => format!("Etc/GMT{:+}", -seconds / HOUR_SECONDS),
        _ => name.trim().to_owned(),
    }
}

/// The spelling of a zone that other libraries know too: `Europe/Berlin`, `Etc/GMT-1` or `UTC+05:30`.
pub fn standard_name(name: &str) -> Option<String> {
    if let Some(name) = named(name)?.iana_name() {
        return Some(name.to_owned());
    }

    let minutes = fixed_offset(name)?.seconds() / 60;
    let sign = if minutes < 0 { '-' } else { '+' };
    Some(format!(
        "UTC{sign}{:02}:{:02}",
        minutes.abs() / 60,
        minutes.abs() % 60
    ))
}

/// Parses `UTC-6`, `GMT+1`, `+01:00` or `-0330`.
fn fixed_offset(name: &str) -> Option<Offset> {
    let name = name.trim().to_ascii_uppercase();
    let number = name.strip_prefix("UTC").or(name.strip_prefix("GMT"));
    let number = number.unwrap_or(&name).trim_start();
    let digits = number.strip_prefix(['+', '-', '\u{2212}'])?;
    if !digits.bytes().all(|byte| byte.is_ascii_digit() || byte == b':') {
        return None;
    }

    let (hours, minutes) = match digits.split_once(':') {
        Some(parts) => parts,
        None if digits.len() == 4 => digits.split_at(2),
        None => (digits, "0"),
    };
    let hours: u8 = hours.parse().ok()?;
    let minutes: u8 = minutes.parse().ok()?;

    let sign = if number.starts_with('+') { 1 } else { -1 };
    let seconds = sign * (i32::from(hours) * HOUR_SECONDS + i32::from(minutes) * 60);
    let is_in_use = (-12 * HOUR_SECONDS..=14 * HOUR_SECONDS).contains(&seconds);
    if !is_in_use || ![0, 15, 30, 45].contains(&minutes) {
        return None;
    }
    Offset::from_seconds(seconds).ok()
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;

    use super::*;

    #[test]
    fn each_spelling_has_one_standard_name() {
        for (name, standard) in [
            ("europe/berlin", "Europe/Berlin"),
            ("Europe/Berlin\u{a0}", "Europe/Berlin"),
            ("utc", "UTC"),
            ("UTC+1", "Etc/GMT-1"),
            ("gmt \u{2212}06:00", "Etc/GMT+6"),
            ("+5:30", "UTC+05:30"),
            ("-0330", "UTC-03:30"),
        ] {
            assert_eq!(standard_name(name).as_deref(), Some(standard), "{name}");
            assert_eq!(standard_name(standard).as_deref(), Some(standard));
        }
        for name in [
            "",
            "Berlin",
            "Etc/Unknown",
            "UTC+15",
            "+1:10",
            "+130",
            "+-1",
            "+1:",
            "+é30",
        ] {
            assert_eq!(standard_name(name), None, "{name}");
        }
    }

    #[test]
    fn every_offset_in_use_keeps_its_sign() {
        for minutes in (-12 * 60..=14 * 60_i32).step_by(15) {
            let sign = if minutes < 0 { '-' } else { '+' };
            let name = format!("{sign}{:02}{:02}", minutes.abs() / 60, minutes.abs() % 60);

            let zone = named(&name).expect(&name);
            assert_eq!(zone.to_offset(Timestamp::UNIX_EPOCH).seconds(), minutes * 60);
        }
    }
}

//! Infers a file's time zone from its language and its meter ids.

use jiff::tz::{Offset, TimeZone};

/// The zone that a summary names: `Europe/Vienna`, or a fixed offset as `UTC+10`.
pub(crate) fn named(name: &str) -> Option<TimeZone> {
    let fixed = || Offset::from_hours(name.strip_prefix("UTC")?.parse().ok()?).ok();
    TimeZone::get(name).ok().or_else(|| fixed().map(TimeZone::fixed))
}

/// The zone in a heading like `Time Bucket (America/Chicago)`.
pub(crate) fn in_brackets(heading: &str) -> Option<&str> {
    let mut parts = heading.split(['(', ')', '[', ']']).skip(1).map(str::trim);
    parts.find(|part| part.contains('/') && TimeZone::get(part).is_ok())
}

/// Words of languages whose countries keep one time. All but Portugal's keep the same.
const ZONES: &[(&str, &str)] = &[
    ("alkuaika", "Europe/Helsinki"),
    ("malepunkts", "Europe/Copenhagen"),
    ("forbruk", "Europe/Oslo"),
    ("forbrukning", "Europe/Stockholm"),
    ("godzina", "Europe/Warsaw"),
    ("fogyasztas", "Europe/Budapest"),
    ("cest", "Europe/Berlin"),
    ("messlokation", "Europe/Berlin"),
    ("messzeitpunkt", "Europe/Vienna"),
    ("zahlpunkt", "Europe/Vienna"),
    ("zahlpunktbezeichnung", "Europe/Vienna"),
    ("verbrauch", "Europe/Berlin"),
    ("bezug", "Europe/Berlin"),
    ("einspeisung", "Europe/Berlin"),
    ("datum", "Europe/Berlin"),
    ("zeit", "Europe/Berlin"),
    ("uhrzeit", "Europe/Berlin"),
    ("zeitstempel", "Europe/Berlin"),
    ("pload", "Europe/Berlin"),
    ("ean", "Europe/Brussels"),
    ("afname", "Europe/Amsterdam"),
    ("verbruik", "Europe/Amsterdam"),
    ("horodate", "Europe/Paris"),
    ("cups", "Europe/Madrid"),
    ("pod", "Europe/Rome"),
    ("cas", "Europe/Prague"),
    ("registado", "Europe/Lisbon"),
    ("cpe", "Europe/Lisbon"),
];

/// The clock of the first language that one of these words belongs to.
pub(crate) fn of_words(words: &[String]) -> Option<&'static str> {
    let is_filled = |(word, _): &&(&str, &'static str)| words.iter().any(|own| own == word);
    ZONES.iter().find(is_filled).map(|(_, zone)| *zone)
}

/// A time zone named in the heading of a time column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ZoneHint {
    Utc,
    /// An offset that may hold all year: `MEZ`, `UTC+1`
    Offset,
}

impl ZoneHint {
    pub(crate) fn of(words: &[String]) -> Option<Self> {
        let has = |names: &[&str]| words.iter().position(|word| names.contains(&word.as_str()));
        if let Some(at) = has(&["utc", "gmt"]) {
            let is_offset = words
                .get(at + 1)
                .is_some_and(|next| next.starts_with(|c: char| c.is_ascii_digit()));
            return Some(if is_offset { Self::Offset } else { Self::Utc });
        }
        has(&["cet", "mez"])
            .filter(|_| has(&["cest", "mesz"]).is_none())
            .map(|_| Self::Offset)
    }
}

/// The time zone of a metering point, by how its country numbers them.
pub(crate) fn of_meter(meter: &str) -> Option<&'static str> {
    let digits = meter.bytes().all(|b| b.is_ascii_digit());
    Some(match meter.get(..2)? {
        "AT" if meter.len() == 33 => "Europe/Vienna",
        "DE" if meter.len() == 33 => "Europe/Berlin",
        "CH" if meter.len() == 33 => "Europe/Zurich",
        "LU" if meter.len() == 33 => "Europe/Luxembourg",
        "ES" if (20..=22).contains(&meter.len()) => "Europe/Madrid",
        "IT" if meter.len() >= 14 => "Europe/Rome",
        "PT" if meter.len() == 20 => "Europe/Lisbon",
        "RO" if meter.len() >= 14 => "Europe/Bucharest",
        "54" if digits && meter.len() == 18 => "Europe/Brussels",
        "87" if digits && meter.len() == 18 => "Europe/Amsterdam",
        "85" if digits && meter.len() == 18 => "Europe/Prague",
        "57" if digits && meter.len() == 18 => "Europe/Copenhagen",
        "64" if digits && meter.len() == 18 => "Europe/Helsinki",
        _ => return None,
    })
}

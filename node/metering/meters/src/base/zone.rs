//! Looks up time zones, and infers a file's zone from its language and its meter ids.

pub use formatting::zone::{iana_name as iana_zone, named};
use jiff::tz::TimeZone;

use crate::base::timestamp::ParsedTime;

/// The name of the zone that is always so many seconds ahead of UTC: `UTC-6`, `UTC+9:30`.
pub(crate) fn of_offset(seconds: i64) -> String {
    let hours = seconds / 3_600;
    match seconds.abs() / 60 % 60 {
        0 => format!("UTC{hours:+}"),
        minutes => format!("UTC{hours:+}:{minutes:02}"),
    }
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

/// What a text says of a time zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stated<'a> {
    /// `America/Chicago`, `CET/CEST`, `UTC`
    Zone(&'a str),
    /// Seconds ahead of UTC, all year or for a part of it: `MEZ`, `UTC+1`
    Offset(i32),
}

impl<'a> Stated<'a> {
    pub(crate) fn of(text: &'a str) -> Option<Self> {
        /// Abbreviations that imply a change of clocks.
        const CHANGING: &[(&[&str], &str)] = &[
            (&["CEST", "MESZ"], "Europe/Berlin"),
            (&["EEST", "OESZ"], "Europe/Helsinki"),
            (&["WEST"], "Europe/Lisbon"),
            (&["BST"], "Europe/London"),
            (&["EDT", "EPT"], "America/New_York"),
            (&["CDT", "CPT"], "America/Chicago"),
            (&["MDT"], "America/Denver"),
            (&["PDT"], "America/Los_Angeles"),
            (&["AEDT"], "Australia/Sydney"),
            (&["ACDT"], "Australia/Adelaide"),
            (&["NZDT"], "Pacific/Auckland"),
        ];
        let mut parts = text.split(['(', ')', '[', ']', ' ', ',']);
        if let Some(name) = parts.find(|part| part.contains('/') && TimeZone::get(part).is_ok()) {
            return Some(Self::Zone(name));
        }
        let is_abbreviation = |word: &&str| word.len() > 2 && !["est", "Est", "west", "West"].contains(word);
        let words = text.split(|c: char| !c.is_alphabetic()).filter(is_abbreviation);
        // `HourUTC`
        let capitals = text
            .split(|c: char| !c.is_ascii_uppercase())
            .filter(is_abbreviation);
        let words: Vec<String> = words.chain(capitals).map(str::to_ascii_uppercase).collect();
        let has = |names: &[&str]| words.iter().any(|word| names.contains(&word.as_str()));
        if let Some((_, zone)) = CHANGING.iter().find(|(names, _)| has(names)) {
            return Some(Self::Zone(zone));
        }
        let offset = |name: &str| {
            Some(
                ParsedTime::parse(&format!("00:00:00{name}"), None)?
                    .offset?
                    .seconds(),
            )
        };
        let upper = text.to_ascii_uppercase().replace(' ', "");
        let is_utc = has(&["UTC", "GMT"]) || text.contains("Utc") || text.contains("Gmt");
        let Some((_, rest)) = upper
            .split_once("UTC")
            .or(upper.split_once("GMT"))
            .filter(|_| is_utc)
        else {
            return words.iter().find_map(|word| offset(word)).map(Self::Offset);
        };
        let number = rest
            .trim_start_matches('_')
            .split(|c: char| !c.is_ascii_digit() && !"+-\u{2212}:".contains(c))
            .next()?;
        Some(
            offset(number)
                .or_else(|| offset(&format!("+{number}")))
                .map_or(Self::Zone("UTC"), Self::Offset),
        )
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

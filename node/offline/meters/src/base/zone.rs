//! Looks up time zones, and infers a file's zone from its language and its meter ids.

use jiff::tz::{Offset, TimeZone};

use crate::base::timestamp::ParsedTime;

/// The zone that a layout or a summary names: `Europe/Vienna`, or a fixed offset such as `UTC+10`.
pub fn named(name: &str) -> Option<TimeZone> {
    let known = TimeZone::get(&iana_zone(name)).ok();
    known.or_else(|| fixed_offset(name).map(TimeZone::fixed))
}

/// Translates an offset of whole hours to its IANA zone, whose sign is the opposite: `UTC-6` is `Etc/GMT+6`.
/// Other names stay.
pub fn iana_zone(name: &str) -> String {
    match fixed_offset(name).map(Offset::seconds) {
        Some(seconds) if seconds % 3_600 == 0 => format!("Etc/GMT{:+}", -seconds / 3_600),
        _ => name.to_owned(),
    }
}

/// Parses `UTC-6`, `GMT+1`, `+01:00` or `-0330`.
fn fixed_offset(name: &str) -> Option<Offset> {
    let name = name.to_ascii_uppercase();
    let number = name
        .strip_prefix("UTC")
        .or(name.strip_prefix("GMT"))
        .unwrap_or(&name)
        .trim();
    if !number.starts_with(['+', '-', '\u{2212}']) {
        return None;
    }

    let offset = ParsedTime::parse(&format!("00:00:00{number}"), None)?.offset?;
    let is_in_use = (-12 * 3_600..=14 * 3_600).contains(&offset.seconds()) && offset.seconds() % 900 == 0;
    is_in_use.then_some(offset)
}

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

#[cfg(test)]
mod tests {
    use jiff::Timestamp;
    use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};

    use super::{fixed_offset, iana_zone, named};

    #[test]
    fn random_text_is_left_alone_or_names_a_zone_with_its_offset() {
        const STARTS: [&str; 6] = ["", "UTC", "UTC+", "gmt -", "+", "\u{2212}"];
        const PARTS: [&str; 12] = [
            "0",
            "1",
            "08",
            "14",
            "30",
            ":45",
            ":",
            "-",
            " ",
            ".",
            "\u{e9}",
            "99999999999",
        ];
        let mut random = StdRng::seed_from_u64(1);
        let mut accepted = 0;

        for _ in 0..5_000 {
            let mut name = STARTS[random.random_range(0..STARTS.len())].to_owned();
            for _ in 0..random.random_range(0..5) {
                name.push_str(PARTS[random.random_range(0..PARTS.len())]);
            }

            let Some(offset) = fixed_offset(&name) else {
                assert_eq!(iana_zone(&name), name);
                continue;
            };
            let zone = named(&name).expect(&name);
            assert_eq!(zone.to_offset(Timestamp::UNIX_EPOCH), offset, "{name}");
            assert!(offset.seconds() <= 0 || name.contains('+'), "{name}");
            accepted += 1;
        }

        assert!(accepted > 100, "{accepted}");
    }
}

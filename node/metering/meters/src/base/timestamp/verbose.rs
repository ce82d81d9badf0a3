//! Parses dates that contain words: weekdays, month names, `Uhr`.

use crate::base::text::words;

/// Full names in many languages, without accents. A word matches if it is one of them, or its first three or
/// more letters.
const MONTHS: [&str; 12] = [
    "january januar janner janvier januari enero gennaio janeiro",
    "february februar fevrier februari febrero febbraio fevereiro",
    "march marz mars maart mrt mrz marzo marco",
    "april avril abril aprile",
    "may mai mei mayo maggio maio maj",
    "june juni juin junio giugno junho",
    "july juli juillet julio luglio julho",
    "august aout augustus agosto augusti",
    "september septembre septiembre settembre setembro",
    "october oktober octobre octubre ottobre outubro",
    "november novembre noviembre novembro",
    "december dezember decembre diciembre dicembre dezembro",
];
/// A word matches if it is one of these, or its first two or more letters.
const WEEKDAYS: &str = "monday tuesday wednesday thursday friday saturday sunday \
    montag dienstag mittwoch donnerstag freitag samstag sonntag \
    maandag dinsdag woensdag donderdag vrijdag zaterdag zondag \
    lundi mardi mercredi jeudi vendredi samedi dimanche \
    lunes martes miercoles jueves viernes sabado domingo \
    lunedi martedi mercoledi giovedi venerdi sabato domenica \
    segunda terca quarta quinta sexta \
    maanantai tiistai keskiviikko torstai perjantai lauantai sunnuntai \
    mandag tisdag tirsdag onsdag torsdag fredag lordag l\u{f8}rdag sondag s\u{f8}ndag \
    poniedzia\u{142}ek wtorek sroda czwartek piatek sobota niedziela \
    pondeli utery streda ctvrtek patek nedele";
/// Words around a time or between the parts of a date.
const FILLERS: &[&str] = &[
    "uhr", "uur", "klo", "kl", "h", "at", "um", "om", "de", "godz", "hod",
];

/// The number of a month by its name or an abbreviation.
pub(crate) fn month(name: &str) -> Option<i64> {
    let name = Some(name)
        .filter(|name| name.len() >= 3)
        .map(|name| words(name).concat())?;
    let is_named = |names: &&str| name.len() >= 3 && names.split(' ').any(|full| full.starts_with(&name));
    i64::try_from(MONTHS.iter().position(is_named)? + 1).ok()
}

fn is_weekday(token: &str) -> bool {
    let words = words(token);
    let is_day =
        |word: &String| word.len() >= 2 && WEEKDAYS.split(' ').any(|full| full.starts_with(word.as_str()));
    words.first().is_some_and(is_day) && !token.contains(|c: char| c.is_ascii_digit())
}

/// The same moment in digits: `Sun, Oct 25, 2026 2:15` becomes `2026-10-25 2:15`. `None` if there is nothing
/// to change.
pub(super) fn plain(text: &str) -> Option<String> {
    if let Some(clock) = twelve_hour_clock(text) {
        return plain(&clock).or(Some(clock));
    }
    if let Some(range) = hour_range(text) {
        return Some(range);
    }
    if text.len() > 100 || text.bytes().filter(u8::is_ascii_digit).count() < 3 {
        return None;
    }
    let bare = text.trim().trim_start_matches('=').trim_matches(['"', '\'']);
    let tokens = bare.split_whitespace().map(|token| token.trim_end_matches(','));
    let is_filler = |token: &&str| FILLERS.contains(&token.trim_end_matches('.').to_lowercase().as_str());
    let tokens: Vec<&str> = tokens.filter(|token| !is_filler(token)).collect();
    let mut plain: Vec<String> = Vec::new();
    let mut rest = &tokens[..];
    while let [token, after @ ..] = rest {
        if let Some(date) = rest.first_chunk().and_then(date) {
            plain.push(date);
            rest = &rest[3..];
            continue;
        }
        let follows_date = *token == "-" && matches!(&plain[..], [date] if !date.contains(':'));
        if !follows_date && !is_weekday(token) {
            plain.push((*token).to_owned());
        }
        rest = after;
    }
    if matches!(&plain[..], [time, date] if time.contains(':') && !date.contains(':') && date.len() >= 8) {
        plain.swap(0, 1);
    }
    Some(plain.join(" ")).filter(|plain| plain != text)
}

/// A date in three tokens: `25. 10. 2026`, `25 October 2026`, `Oct 25 2026`.
fn date(tokens: &[&str; 3]) -> Option<String> {
    let [a, b, c] = tokens.map(|token| token.trim_end_matches('.'));
    let is_digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    if [a, b, c].into_iter().all(is_digits) {
        return (tokens[0].ends_with('.') && tokens[1].ends_with('.')).then(|| format!("{a}.{b}.{c}"));
    }
    let (month, day) = if is_digits(a) { (b, a) } else { (a, b) };
    let month = self::month(month).filter(|_| is_digits(day) && is_digits(c) && c.len() == 4)?;
    Some(format!("{c}-{month}-{day}"))
}

/// `00 - 01` and `17.06.2025 23-00`, with minutes added.
fn hour_range(text: &str) -> Option<String> {
    let (before, end) = text.trim().rsplit_once(['-', '\u{2013}'])?;
    let (date, start) = before
        .trim_end()
        .rsplit_once(char::is_whitespace)
        .unwrap_or(("", before.trim_end()));
    let is_spaced = end.starts_with(char::is_whitespace);
    let hour = |text: &str| {
        text.parse::<u8>()
            .ok()
            .filter(|hour| *hour <= 24 && (is_spaced || text.len() == 2))
    };
    let start = hour(start)?;
    let end = hour(end.trim_start())?;
    ((start + 1) % 24 == end % 24).then(|| format!("{date} {start}:00 - {}:00", start + 1))
}

/// `1 p.m.`, `1pm` and `1:00 p. m.` as `1:00 pm`, anywhere in a text. `None` if there is nothing to change.
fn twelve_hour_clock(text: &str) -> Option<String> {
    if text.len() > 100 || !text.contains(['m', 'M']) {
        return None;
    }
    let mut clock = String::new();
    let mut rest = text;
    let mut has_changed = false;
    while let Some(start) = rest.find(|c: char| c.is_ascii_digit()) {
        let after = rest[start..].trim_start_matches(|c: char| c.is_ascii_digit() || c == ':' || c == '.');
        let end = rest.len() - after.len();
        clock.push_str(&rest[..end]);
        let is_hour = matches!(rest[start..end].parse::<u8>(), Ok(1..=12));
        rest = after;
        if let Some((half, tail)) = half_of_day(after.trim_start()) {
            has_changed |= is_hour || after.trim_start().len() - tail.len() > 2;
            clock.extend([if is_hour { ":00 " } else { " " }, half]);
            rest = tail;
        }
    }
    has_changed.then(|| clock + rest)
}

/// The `am` or `pm` that a text begins with in any spelling, and the rest.
fn half_of_day(text: &str) -> Option<(&'static str, &str)> {
    let rest = text.strip_prefix(['a', 'A', 'p', 'P'])?;
    let rest = rest
        .strip_prefix('.')
        .map_or(rest, str::trim_start)
        .strip_prefix(['m', 'M'])?;
    let half = if text.starts_with(['a', 'A']) { "am" } else { "pm" };
    (!rest.starts_with(char::is_alphanumeric)).then(|| (half, rest.trim_start_matches('.')))
}

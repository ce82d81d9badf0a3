//! Lists, plurals, decimals and shell words for messages and documents. The modules read what users type:
//! quantities, currencies, time zones and names.
//!
//! An invoice is verified by rendering it again, so the output of these functions must never change. The
//! simulator's checkers don't use them, because they share no code with what they check.
//!
//! This crate is internal to GridSeal, and its interface may change in any release.

pub mod currency;
mod escape;
pub mod name;
mod numbers;
pub mod quantity;
pub mod zone;

use std::fmt::Display;

pub use escape::printable;
pub use numbers::{cents, kwh, thousands, whole_kwh};

/// Joins items with commas: `a, b, c`.
pub fn list(items: impl IntoIterator<Item = impl Display>) -> String {
    let items: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
    items.join(", ")
}

/// Lists the first `max_named` items, and counts the rest: `a, b and 3 more`.
pub fn abridged_list(
    items: impl IntoIterator<Item = impl Display, IntoIter: ExactSizeIterator>,
    max_named: usize,
) -> String {
    let items = items.into_iter();
    let more = items.len().saturating_sub(max_named);
    let named = list(items.take(max_named));
    if more == 0 {
        return named;
    }
    format!("{named} and {more} more")
}

/// The ending of a regular noun after this count: `s`, or nothing for one.
pub fn plural<N: PartialEq + From<u8>>(count: N) -> &'static str {
    if count == N::from(1) { "" } else { "s" }
}

/// A count with its regular noun: `1 seal` or `2 seals`.
pub fn counted<N: PartialEq + From<u8> + Display + Copy>(count: N, noun: &str) -> String {
    format!("{count} {noun}{}", plural(count))
}

/// An integer with a separator after every third digit from the right: `1,234,567`.
pub fn grouped(number: i128, separator: char) -> String {
    let digits = number.unsigned_abs().to_string();
    let mut text = String::from(if number < 0 { "-" } else { "" });
    for (position, digit) in digits.chars().enumerate() {
        if position > 0 && (digits.len() - position).is_multiple_of(3) {
            text.push(separator);
        }
        text.push(digit);
    }
    text
}

/// Formats `units` × 10^-`places` exactly, with `places` decimals.
pub fn decimal(units: i128, places: u32) -> String {
    let sign = if units < 0 { "-" } else { "" };
    let places = places as usize;
    let mut text = format!("{sign}{:01$}", units.unsigned_abs(), places + 1);
    if places > 0 {
        text.insert(text.len() - places, '.');
    }
    text
}

/// Like [`decimal`], without the trailing zeros beyond `min_places`, which must not exceed `places`.
pub fn short_decimal(units: impl Into<i128>, places: u32, min_places: u32) -> String {
    let text = decimal(units.into(), places);
    let (kept, optional) = text.split_at(text.len() - (places - min_places) as usize);
    let short = format!("{kept}{}", optional.trim_end_matches('0'));
    short.trim_end_matches('.').to_owned()
}

/// Quotes a word for a shell, if necessary.
pub fn shell_word(word: &str) -> String {
    let is_plain = |c: char| c.is_alphanumeric() || "/._-+:,@%=".contains(c);
    if !word.is_empty() && word.chars().all(is_plain) {
        return word.to_owned();
    }
    format!("'{}'", word.replace('\'', r"'\''"))
}

/// Joins words to a line that a shell splits into the same ones.
pub fn shell_words(words: &[impl AsRef<str>]) -> String {
    let quoted: Vec<String> = words.iter().map(|word| shell_word(word.as_ref())).collect();
    quoted.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_list_counts_what_it_leaves_out() {
        assert_eq!(abridged_list(1..1, 2), "");
        assert_eq!(abridged_list(1..3, 2), "1, 2");
        assert_eq!(abridged_list(1..6, 2), "1, 2 and 3 more");
    }

    #[test]
    fn only_words_that_a_shell_would_change_are_quoted() {
        let words = ["data/Zähler.json", "id=a:1", "my data/it's", "$HOME", ""];
        assert_eq!(
            shell_words(&words),
            r"data/Zähler.json id=a:1 'my data/it'\''s' '$HOME' ''"
        );
    }

    #[test]
    fn only_one_is_singular() {
        let counts = [0_u64, 1, 2].map(|count| counted(count, "seal"));
        assert_eq!(counts, ["0 seals", "1 seal", "2 seals"]);
    }

    #[test]
    fn digits_are_grouped_from_the_right() {
        let numbers = [0, 999, -123_456, 1_234_567].map(|number| grouped(number, ','));
        assert_eq!(numbers, ["0", "999", "-123,456", "1,234,567"]);
    }

    #[test]
    fn decimals_keep_their_sign_and_zeros() {
        let cases = [(0, 2), (-5, 3), (1_200, 2), (-7, 0), (i64::MIN.into(), 6)];
        assert_eq!(
            cases.map(|(units, places)| decimal(units, places)),
            ["0.00", "-0.005", "12.00", "-7", "-9223372036854.775808"]
        );
    }

    #[test]
    fn a_short_decimal_drops_only_optional_zeros() {
        assert_eq!(short_decimal(200_000, 4, 0), "20");
        assert_eq!(short_decimal(100, 0, 0), "100");
        assert_eq!(short_decimal(0, 3, 0), "0");
        assert_eq!(short_decimal(-500_000, 6, 2), "-0.50");
        assert_eq!(short_decimal(10_000_125, 6, 2), "10.000125");
    }
}

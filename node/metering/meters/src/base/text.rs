//! Normalises text into words, and file names into stems.

use std::borrow::Cow;

use unicode_normalization::UnicodeNormalization as _;

/// Splits text at everything but letters and digits, into lower-case words without accents.
pub(crate) fn words(text: &str) -> Vec<String> {
    if text.is_ascii() {
        let words = text
            .split(|c: char| !c.is_ascii_alphanumeric())
            .filter(|word| !word.is_empty());
        return words.map(str::to_ascii_lowercase).collect();
    }
    let plain: String = text
        .nfkd()
        .filter(|c| !('\u{300}'..='\u{36f}').contains(c))
        .flat_map(char::to_lowercase)
        .map(|c| if c.is_alphanumeric() { c } else { ' ' })
        .collect();
    plain
        .replace('ß', "ss")
        .split_whitespace()
        .map(str::to_owned)
        .collect()
}

/// Replaces non-breaking, thin and other Unicode spaces with ordinary ones.
pub(crate) fn plain_spaces(text: &str) -> Cow<'_, str> {
    if text.is_ascii() {
        return text.into();
    }
    text.replace(char::is_whitespace, " ").into()
}

/// A heading as a user types it: with ordinary spaces, and each accented letter as one character.
pub(crate) fn as_typed(heading: &str) -> Cow<'_, str> {
    if heading.is_ascii() {
        return heading.into();
    }
    String::from_iter(plain_spaces(heading).nfc()).into()
}

pub(crate) fn stem(name: &str) -> String {
    std::path::Path::new(name)
        .file_stem()
        .map_or_else(|| name.to_owned(), |stem| stem.to_string_lossy().into_owned())
}

//! Compares names as readers see them, whichever keyboard, file system or web page they come from.

use std::borrow::Cow;
use std::collections::BTreeMap;

use unicode_normalization::UnicodeNormalization as _;

/// The form in which names are compared: accents are composed with their letters, and all spaces are plain.
pub fn comparable(name: &str) -> Cow<'_, str> {
    if name.is_ascii() {
        return name.into();
    }
    let is_special_space = |c: char| c.is_whitespace() && !c.is_ascii();
    name.replace(is_special_space, " ").nfc().collect()
}

/// Whether two names look the same.
pub fn is_same(one: &str, other: &str) -> bool {
    comparable(one) == comparable(other)
}

/// Names as they were declared, which can be found in any form. The first spelling of a name counts.
#[derive(Debug, Default)]
pub struct Spellings<'a>(BTreeMap<Cow<'a, str>, &'a str>);

impl<'a> Spellings<'a> {
    /// The declared spelling of a name.
    pub fn get(&self, name: &str) -> Option<&'a str> {
        self.0.get(&*comparable(name)).copied()
    }
}

impl<'a> FromIterator<&'a str> for Spellings<'a> {
    fn from_iter<I: IntoIterator<Item = &'a str>>(names: I) -> Self {
        let mut spellings = BTreeMap::new();
        for name in names {
            spellings.entry(comparable(name)).or_insert(name);
        }
        Spellings(spellings)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_found_in_any_form_but_not_without_its_accent() {
        let declared = Spellings::from_iter(["Ba\u{308}ckerei Süd", "Haus\u{a0}1"]);

        assert_eq!(
            declared.get("Bäckerei\u{a0}Su\u{308}d"),
            Some("Ba\u{308}ckerei Süd")
        );
        assert_eq!(declared.get("Haus 1"), Some("Haus\u{a0}1"));
        assert_eq!(declared.get("Backerei Süd"), None);
    }
}

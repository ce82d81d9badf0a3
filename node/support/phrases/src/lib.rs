//! Inline snapshots of the messages that tests quote, which `.ci/rephrase` rewrites after a change of wording.
//!
//! ```text
//! assert!(stderr.says(phrase!("node 3 is behind")), "{stderr}");
//! ```
//!
//! In an ordinary run, a phrase is a plain `&str`, and [`Says::says`] is [`str::contains`]. `.ci/rephrase`
//! gives the tests a diff of the product. If a text then lacks a phrase, the diff tells which passage has taken
//! its place, and that passage is written into the test's source.
//!
//! Libraries such as `insta` keep whole outputs. Ours have ports, keys, paths, times and racing lines, and a
//! bill has dozens of lines of which a test is about one.

mod rewording;
mod snapshots;
mod source;
#[cfg(test)]
mod tests;

use rewording::Place;
#[doc(hidden)]
pub use snapshots::track;
#[doc(hidden)]
pub use source::Position;

/// Marks a string as a part of a message. It is a `&'static str`, so that it can be put in a table or a list
/// beside exact values, and pass through helpers on its way to [`Says`].
///
/// Variables are listed after it, as in `phrase!("node {id} is behind", id)`.
#[macro_export]
macro_rules! phrase {
    ($template:literal $(, $variable:ident)* $(,)?) => {
        // Not `Location::caller`, which in a helper with `#[track_caller]` is the place of that helper's call.
        $crate::track(
            file!(),
            $crate::Position { line: line!(), column: column!() },
            $template,
            vec![$((stringify!($variable), $variable.to_string())),*],
        )
    };
}

/// Looks for a [`phrase!`] in a text. Any other string is an exact value, which is never rewritten.
pub trait Says {
    /// Whether the text contains the phrase.
    fn says(&self, phrase: &str) -> bool;

    /// Whether the text begins with the phrase.
    fn says_first(&self, phrase: &str) -> bool;

    /// Whether the text ends with the phrase.
    fn says_last(&self, phrase: &str) -> bool;

    /// How often the text contains the phrase.
    fn times_said(&self, phrase: &str) -> usize;

    /// Whether the text lacks the phrase. After a change of wording, `!text.contains(…)` would pass for ever.
    fn omits(&self, phrase: &str) -> bool;
}

impl Says for str {
    fn says(&self, phrase: &str) -> bool {
        is_found(self, phrase, Place::Anywhere)
    }

    fn says_first(&self, phrase: &str) -> bool {
        is_found(self, phrase, Place::Start)
    }

    fn says_last(&self, phrase: &str) -> bool {
        is_found(self, phrase, Place::End)
    }

    fn times_said(&self, phrase: &str) -> usize {
        self.matches(&wording_in(self, phrase, Place::Anywhere)).count()
    }

    fn omits(&self, phrase: &str) -> bool {
        let successor = snapshots::follow(phrase, |rewording| rewording.successor_in_source(phrase));
        !self.contains(phrase) && !successor.is_some_and(|successor| self.contains(&successor))
    }
}

/// Equals a text that is just the phrase, as in `assert_eq!(notes, [Only(phrase!("no such meter"))])`.
#[derive(Clone, Copy, Debug)]
pub struct Only<'a>(pub &'a str);

impl PartialEq<Only<'_>> for &str {
    fn eq(&self, only: &Only<'_>) -> bool {
        is_found(self, only.0, Place::Whole)
    }
}

impl PartialEq<Only<'_>> for String {
    fn eq(&self, only: &Only<'_>) -> bool {
        self.as_str() == *only
    }
}

fn is_found(text: &str, phrase: &str, place: Place) -> bool {
    place.has(text, &wording_in(text, phrase, place))
}

/// The phrase, or its successor if the text shows that it was reworded.
fn wording_in(text: &str, phrase: &str, place: Place) -> String {
    if place.has(text, phrase) {
        return phrase.to_owned();
    }
    let successor = snapshots::follow(phrase, |rewording| rewording.successor(phrase, text, place));
    successor.unwrap_or_else(|| phrase.to_owned())
}

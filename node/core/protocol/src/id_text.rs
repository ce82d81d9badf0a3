//! Quotes ids that another party chose, so that they can't be mistaken for the surrounding text or for
//! another id.

use std::fmt::{Display, Write as _};

/// Characters that have no appearance and no use in a name: zero-width spaces, fillers, and marks of the
/// writing direction.
pub fn is_invisible(c: char) -> bool {
    matches!(
        c,
        '\u{ad}'
            | '\u{34f}'
            | '\u{61c}'
            | '\u{115f}'
            | '\u{1160}'
            | '\u{180e}'
            | '\u{200b}'
            | '\u{200e}'
            | '\u{200f}'
    ) || matches!(c, '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{206f}' | '\u{3164}' | '\u{feff}' | '\u{ffa0}')
}

/// Joiners, variation selectors and tags, which change how some scripts and emoji look, but not ASCII.
pub fn is_shaping(c: char) -> bool {
    matches!(c, '\u{200c}' | '\u{200d}' | '\u{fe00}'..='\u{fe0f}' | '\u{e0000}'..='\u{e01ef}')
}

/// An id in backticks. Anything but letters, digits and plain punctuation is escaped, and several spaces are
/// shown as `␣`.
///
/// So is a space after `gridseal`, or the id could be taken for one of the commands in a message.
pub fn quoted_id(id: impl Display) -> String {
    let id = id.to_string();
    let marks_spaces = id.matches(' ').count() > 1 || id.contains("gridseal ");
    let space = if marks_spaces { '␣' } else { ' ' };
    let mut quoted = String::from('`');
    for c in id.chars() {
        // Modifier letters look like quotation marks.
        let is_letter = c.is_alphanumeric() && !is_invisible(c) && !('\u{2b0}'..='\u{2ff}').contains(&c);
        match c {
            ' ' => quoted.push(space),
            _ if is_letter || (c.is_ascii_graphic() && !"`\\".contains(c)) => quoted.push(c),
            // Writing to a string never fails.
            _ => drop(write!(quoted, "\\u{:04x}", u32::from(c))),
        }
    }
    quoted + "`"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_cannot_leave_its_quotes_or_hide_a_character() {
        for (id, shown) in [
            ("coop/Zähler 1", "`coop/Zähler 1`"),
            ("gridseal status", "`gridseal␣status`"),
            ("a`: `b` sells at 0.04", r"`a\u0060:␣\u0060b\u0060␣sells␣at␣0.04`"),
            ("a\u{2cb}\u{a0}b", r"`a\u02cb\u00a0b`"),
            ("sun\u{200b}\u{3164}", r"`sun\u200b\u3164`"),
            (r"\u0060", r"`\u005cu0060`"),
        ] {
            assert_eq!(quoted_id(id), shown);
        }
    }
}

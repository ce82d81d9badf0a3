//! Escapes control characters in text from users' files before it is printed.

use std::borrow::Cow;
use std::fmt::Write as _;

/// Characters that a terminal acts on instead of showing them: control codes, zero-width spaces, and
/// overrides of the writing direction.
fn is_command(c: char) -> bool {
    c.is_control() || matches!(c, '\u{200b}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{2069}')
}

/// One line that a terminal only displays. Escapes look like `\u001b`, which JSON and TOML read as the
/// original character.
pub fn printable(text: &str) -> Cow<'_, str> {
    if !text.contains(is_command) {
        return text.into();
    }
    let mut escaped = String::with_capacity(text.len() + 8);
    for c in text.chars() {
        if is_command(c) {
            // Writing to a string never fails.
            let _ = write!(escaped, "\\u{:04x}", u32::from(c));
        } else {
            escaped.push(c);
        }
    }
    escaped.into()
}

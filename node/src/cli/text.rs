//! Escapes control characters in text from users' files before it is printed.

use std::borrow::Cow;
use std::fmt::Write as _;

use super::Failure;
use super::printed_commands::as_called;

/// Characters that a terminal acts on instead of showing them: control codes, zero-width spaces, and
/// overrides of the writing direction.
fn is_command(c: char) -> bool {
    c.is_control() || matches!(c, '\u{200b}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{2069}')
}

/// One line that a terminal only displays. Escapes look like `\u001b`, which JSON and TOML read as the
/// original character.
pub(in crate::cli) fn printable(text: &str) -> Cow<'_, str> {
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

/// Prints a line to standard error, with its commands completed.
pub(in crate::cli) fn note(line: &str) {
    server::errln!("{}", printable(&as_called(line)));
}

/// Prints a line that may contain commands and other parties' ids to standard output.
pub(in crate::cli) fn say(line: &str) {
    server::outln!("{}", printable(&as_called(line)));
}

/// The same failure with a printable message, which keeps its line breaks.
pub(in crate::cli) fn printable_failure(mut failure: Failure) -> Failure {
    let (Failure::Refused(message)
    | Failure::Usage(message)
    | Failure::Unavailable(message)
    | Failure::Broken(message)) = &mut failure;
    *message = message.lines().map(printable).collect::<Vec<_>>().join("\n");
    failure
}

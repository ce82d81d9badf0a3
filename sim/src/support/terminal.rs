//! Keeps the control characters of users' titles, paths and names from reaching a terminal.

use std::fmt::Write as _;
use std::io::{self, ErrorKind, Write as _};

use terminal::output::{self, Stream};

/// Escapes everything that `outln!` and `errln!` print from now on.
pub(crate) fn escape_all_output() {
    output::divert(Some(Box::new(|stream, text| print(stream, &escaped(text)))));
}

fn print(stream: Stream, text: &str) {
    match stream {
        Stream::Out => {
            // `| head` may close the pipe.
            if let Err(error) = io::stdout().lock().write_all(text.as_bytes())
                && error.kind() != ErrorKind::BrokenPipe
            {
                output::report_failure(&error);
            }
        }
        // There is nowhere to report a failure.
        Stream::Error => drop(io::stderr().lock().write_all(text.as_bytes())),
    }
}

/// The escapes are those of JSON, so that the output of `--json` keeps its meaning.
fn escaped(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        if c.is_control() && c != '\n' && c != '\t' {
            // Writing to a string can't fail.
            let _ = write!(out, "\\u{:04x}", u32::from(c));
        } else {
            out.push(c);
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_terminal_code_is_left_and_json_keeps_its_meaning() {
        let text = String::from_iter('\0'..='\u{ff}');
        let left = String::from_iter(escaped(&text).matches(char::is_control));
        assert_eq!(left, "\t\n");

        let json = escaped(&serde_json::to_string(&text).unwrap());
        assert_eq!(serde_json::from_str::<String>(&json).unwrap(), text);
    }
}

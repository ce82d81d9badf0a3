//! Prints help texts, wrapped to the width of the terminal.
//!
//! clap's feature `wrap_help` would also break example commands, and knows nothing of the help of actions.
//! Output that goes to a pipe or a file isn't wrapped, so that it is the same everywhere and can be searched.

use std::process::ExitCode;

use clap::error::ErrorKind;
use console::{Term, measure_text_width, strip_ansi_codes};

use super::output::{self, Stream};

/// A narrower column is harder to read than a row that continues below its first column.
const MIN_COLUMN_WIDTH: usize = 24;

/// Prints a help text, or what is wrong with the command line. `complete` may rewrite its commands.
pub fn print(message: &clap::Error, complete: fn(&str) -> String) -> ExitCode {
    let (stream, has_colours) = if message.use_stderr() {
        (Stream::Error, console::colors_enabled_stderr())
    } else {
        (Stream::Out, console::colors_enabled())
    };

    // Colour codes would hide commands from `complete`, so a text that it changes has no colours.
    let styled = message.render();
    let plain = styled.to_string();
    let mut text = complete(&plain);
    if has_colours && text == plain {
        text = styled.ansi().to_string();
    }
    if matches!(
        message.kind(),
        ErrorKind::DisplayHelp | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand
    ) {
        text = fitted(&text, stream);
    }

    if message.use_stderr() {
        crate::errln!("{}", text.trim_end());
        return ExitCode::from(2);
    }

    crate::outln!("{text}");
    if output::has_failed() {
        return ExitCode::from(4);
    }
    ExitCode::SUCCESS
}

/// Wraps a help text if the stream is a terminal.
pub fn fitted(text: &str, stream: Stream) -> String {
    let terminal = match stream {
        Stream::Out => Term::stdout(),
        Stream::Error => Term::stderr(),
    };
    let Some((_, columns)) = terminal.size_checked() else {
        return text.to_owned();
    };

    let lines = text.split('\n').map(|line| wrap(line, columns.into()));
    Vec::from_iter(lines).join("\n")
}

fn wrap(line: &str, width: usize) -> String {
    let plain = strip_ansi_codes(line);
    if measure_text_width(line) <= width || is_command(&plain) {
        return line.to_owned();
    }

    let indent = continuation_indent(&plain, width);
    let mut wrapped = String::new();
    let mut column = 0;
    for word in words(line) {
        let is_too_long = column + measure_text_width(word.trim_end()) > width;
        if is_too_long && column > indent {
            wrapped.truncate(wrapped.trim_end().len());
            wrapped.push('\n');
            wrapped += &" ".repeat(indent);
            column = indent;
        }
        wrapped += word;
        column += measure_text_width(word);
    }
    wrapped
}

/// Whether the line is a usage line or an example, which couldn't be pasted if it were broken.
fn is_command(line: &str) -> bool {
    let text = line.trim_start();
    let program = text.split(' ').next().unwrap_or_default();

    // A path to the program is quoted if it has spaces.
    text.starts_with('\'')
        || ["Usage:", "Examples:", "Try:"].contains(&program)
        || ["gridseal", "gridseal-sim"]
            .iter()
            .any(|name| program.ends_with(name))
}

/// A table's row continues in its last column, and any other line at its own indentation.
fn continuation_indent(line: &str, width: usize) -> usize {
    let text = line.trim_start();
    let indent = line.len() - text.len();

    // In clap's list of possible values, only one space follows the longest name.
    let gap = if text.starts_with("- ") {
        text.find(": ").map(|colon| colon + 1)
    } else {
        text.rfind("  ")
    };
    let Some(gap) = gap else {
        return indent;
    };

    let last_column = measure_text_width(line) - measure_text_width(text[gap..].trim_start());
    if last_column + MIN_COLUMN_WIDTH > width {
        return indent + 2;
    }
    last_column
}

/// Splits a line after each space, except in backticks, which may enclose a command.
fn words(line: &str) -> Vec<&str> {
    let mut words = Vec::new();
    let mut start = 0;
    let mut is_quoted = false;
    for (place, character) in line.char_indices() {
        if character == '`' {
            is_quoted = !is_quoted;
        } else if character == ' ' && !is_quoted {
            words.push(&line[start..=place]);
            start = place + 1;
        }
    }

    words.push(&line[start..]);
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_paragraph_keeps_its_indentation_and_its_commands() {
        assert_eq!(
            wrap("    Check it with `gridseal verify a b`, and send it on.", 30),
            "    Check it with\n    `gridseal verify a b`, and\n    send it on."
        );
    }

    #[test]
    fn a_row_continues_in_its_last_column_if_that_has_room() {
        let row = "  \x1b[1m--at\x1b[0m  One epoch, as a time or as a number";
        assert_eq!(
            wrap(row, 32),
            "  \x1b[1m--at\x1b[0m  One epoch, as a time or\n        as a number"
        );
        assert_eq!(
            wrap(row, 28),
            "  \x1b[1m--at\x1b[0m  One epoch, as a time\n    or as a number"
        );
        assert_eq!(
            wrap("  - cut: Drop all that it sends or receives", 36),
            "  - cut: Drop all that it sends or\n         receives"
        );
    }

    #[test]
    fn usage_lines_and_examples_are_never_broken() {
        for line in [
            "\x1b[1mUsage:\x1b[0m gridseal seal [OPTIONS]",
            "Examples: gridseal import a.csv",
            "  target/debug/gridseal ppa list",
            "  '/my files/gridseal' ppa list",
            "     gridseal-sim --example    more examples",
        ] {
            assert_eq!(wrap(line, 12), line);
        }
    }
}

//! Puts the program's path into the examples of a help text.
//!
//! clap builds that text from doc comments and constants, which can't hold values. Its errors also repeat the
//! user's arguments, so the program's name is left alone in the middle of a sentence, and in double quotes.

use super::{CLI, NAME, program};

/// The text with the path by which this program was called.
pub(in crate::cli) fn with_program_path(help: &str) -> String {
    with_path(help, &program::PATH)
}

fn with_path(help: &str, path: &str) -> String {
    let mut text = String::new();
    let mut copied = 0;
    for (start, _) in help.match_indices("gridseal ") {
        let end = start + NAME.len();
        if is_place_of_command(&help[..start]) && begins_with_command(&help[end + 1..]) {
            text += &help[copied..start];
            text += path;
            copied = end;
        }
    }
    text + &help[copied..]
}

/// Whether a command of ours can follow this part of a text.
fn is_place_of_command(preceding: &str) -> bool {
    let line_so_far = preceding.rsplit('\n').next().unwrap_or_default();
    let is_marked = ["`", "(", ": "].iter().any(|mark| line_so_far.ends_with(mark));
    line_so_far.trim().is_empty() || (is_marked && !ends_in_double_quotes(line_so_far))
}

/// A quotation mark between backticks belongs to an id or a command, and opens nothing.
fn ends_in_double_quotes(line: &str) -> bool {
    let mut open = None;
    let mut characters = line.chars();
    while let Some(character) = characters.next() {
        match (open, character) {
            (None, '"' | '`') => open = Some(character),
            (Some('"'), '\\') => {
                characters.next();
            }
            (Some(mark), _) if mark == character => open = None,
            _ => {}
        }
    }
    open == Some('"')
}

/// Whether the text begins with a subcommand, or with the `[COMMAND]` of a usage line.
fn begins_with_command(text: &str) -> bool {
    let word = text.split(|c: char| !c.is_alphanumeric()).next();
    text.starts_with('[') || word.is_some_and(|word| CLI.find_subcommand(word).is_some())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_commands_get_the_programs_path() {
        let text = "Try: gridseal status\n`gridseal keys init` of gridseal makes data/gridseal up; Usage: gridseal [OPTIONS]";
        let expected = "Try: t/gridseal status\n`t/gridseal keys init` of gridseal makes data/gridseal up; Usage: t/gridseal [OPTIONS]";
        assert_eq!(with_path(text, "t/gridseal"), expected);
        assert_eq!(with_path(text, NAME), text);
    }

    #[test]
    fn a_users_text_stays_as_it_is() {
        for text in [
            r#"unknown time zone "my gridseal study zone""#,
            r#"unknown member "a \" or: gridseal study x""#,
            r#"unknown member "see `gridseal study`""#,
            "no file matches my gridseal study.csv",
        ] {
            assert_eq!(with_path(text, "t/gridseal"), text);
        }
    }
}

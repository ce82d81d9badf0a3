//! Completes the commands in our messages, so that they work when they are pasted.
//!
//! A message, also one from a node, calls the program `gridseal` and names no connection. It has each command
//! in backticks, or at the end of a line that is indented or has a colon before the command. [`as_called`]
//! puts in the program's path, and the options with which the user reached the cluster. A command with
//! `--key FILE` is for another party, who has a connection of its own.
//!
//! Messages also repeat the user's names, paths and lines. The program's name is therefore left alone in the
//! middle of a sentence, and in double quotes.

mod connection;
mod program;
mod scan;

use std::sync::LazyLock;

use clap::CommandFactory as _;
pub(super) use formatting::shell_word as quoted;
pub(super) use protocol::id_text::{command_line, shell_option};

use self::connection::Connection;
pub(super) use self::connection::{remember_cluster, remember_connection};
use self::scan::Printed;
use super::Cli;

const NAME: &str = "gridseal";

static CLI: LazyLock<clap::Command> = LazyLock::new(Cli::command);

/// Completes the text's commands with the path and the connection with which this program was called.
pub(super) fn as_called(text: &str) -> String {
    complete(text, &program::PATH, connection::remembered())
}

fn complete(text: &str, program: &str, connection: &Connection) -> String {
    let mut completed = String::new();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once("gridseal ") {
        completed += before;
        rest = after;

        let preceding = &text[..text.len() - after.len() - NAME.len() - 1];
        if !is_place_of_command(preceding) || !begins_with_command(after) {
            completed += "gridseal ";
            continue;
        }

        completed += program;
        completed.push(' ');
        if let Some(command) = Printed::read(preceding, after) {
            completed += command.before_operands;
            completed += &connection.options_for(&command.words);
            completed += command.operands;
            rest = command.following;
        }
    }
    completed + rest
}

/// Whether a command of ours can follow this part of a message.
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
mod tests;

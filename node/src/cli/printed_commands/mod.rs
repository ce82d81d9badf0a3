//! Completes the commands in our messages, so that they work when they are pasted.
//!
//! A message, also one from a node, calls the program `gridseal` and names no connection. It has each command
//! in backticks, or at the end of a line that is indented or has a colon before the command. [`as_called`]
//! puts in the program's path, and the options with which the user reached the cluster. A command with
//! `--key FILE` is for another party, who has a connection of its own.

mod connection;
mod program;
mod scan;

use std::sync::LazyLock;

use clap::CommandFactory as _;
pub(super) use protocol::id_text::{command_line, shell_option, shell_word as quoted};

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
        if !begins_word(preceding) || !begins_with_command(after) {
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

fn begins_word(preceding: &str) -> bool {
    let previous = preceding.chars().next_back();
    previous.is_none_or(|previous| previous.is_whitespace() || "`(".contains(previous))
}

/// Whether the text begins with a subcommand, or with the `[COMMAND]` of a usage line.
fn begins_with_command(text: &str) -> bool {
    let word = text.split(|c: char| !c.is_alphanumeric()).next();
    text.starts_with('[') || word.is_some_and(|word| CLI.find_subcommand(word).is_some())
}

#[cfg(test)]
mod tests;

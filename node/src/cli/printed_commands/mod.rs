//! Writes the commands in our messages so that they work when they are pasted.
//!
//! A [`Command`] names neither the program's path nor a connection. [`as_called`] adds the path, and the options
//! with which the user reached the cluster. A command with `--key FILE` is for another party, who has a
//! connection of its own.

mod connection;
mod help;
mod program;

use std::sync::LazyLock;

use ::causes::Command;
use clap::CommandFactory as _;
pub(super) use formatting::shell_word as quoted;

pub(super) use self::connection::{remember_cluster, remember_connection};
pub(super) use self::help::with_program_path;
use super::Cli;

const NAME: &str = "gridseal";

static CLI: LazyLock<clap::Command> = LazyLock::new(Cli::command);

/// This program's [`::causes::Caller`].
pub(super) fn as_called(command: &Command) -> String {
    connection::remembered().complete(command).line(&program::PATH)
}

#[cfg(test)]
mod tests;

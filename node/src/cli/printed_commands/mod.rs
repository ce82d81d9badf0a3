//! Writes the commands in our messages so that they work when they are pasted.
//!
//! A [`Command`] names neither the program's path nor a connection. [`as_called`] adds the path, and the options
//! with which the user reached the cluster. A command with `--key FILE` is for another party, who has a
//! connection of its own.

mod connection;
mod help;
mod program;

use std::sync::LazyLock;
use std::sync::atomic::{AtomicBool, Ordering};

use ::causes::Command;
use clap::CommandFactory as _;
pub(super) use formatting::shell_word as quoted;
use reporter::Reporter;

pub(super) use self::connection::{remember_cluster, remember_connection};
pub(super) use self::help::with_program_path;
use super::Cli;

const NAME: &str = "gridseal";

static CLI: LazyLock<clap::Command> = LazyLock::new(Cli::command);

static IS_PLAIN: AtomicBool = AtomicBool::new(false);

/// This program's [`::causes::Caller`].
pub(super) fn as_called(command: &Command) -> String {
    if IS_PLAIN.load(Ordering::Relaxed) {
        return command.to_string();
    }
    connection::remembered().complete(command).line(&program::PATH)
}

/// Shows a library's progress, waits and notes.
pub(super) fn reporter() -> Reporter {
    terminal::events::printer(as_called)
}

/// No command is completed while this exists. It is for messages that go to a log or a report, whose readers
/// have another path, key and connection than this process.
pub(super) struct Plain(());

impl Plain {
    pub(super) fn begin() -> Plain {
        IS_PLAIN.store(true, Ordering::Relaxed);
        Plain(())
    }
}

impl Drop for Plain {
    fn drop(&mut self) {
        IS_PLAIN.store(false, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests;

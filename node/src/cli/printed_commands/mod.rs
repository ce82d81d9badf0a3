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

use causes::{Command, Failure, Message};
use clap::CommandFactory as _;
use formatting::printable;
pub(super) use formatting::shell_word as quoted;
use reporter::Reporter;

pub(super) use self::connection::{remember_cluster, remember_connection};
pub(super) use self::help::with_program_path;
use super::Cli;

const NAME: &str = "gridseal";

static CLI: LazyLock<clap::Command> = LazyLock::new(Cli::command);

static IS_PLAIN: AtomicBool = AtomicBool::new(false);

fn as_called(command: &Command) -> String {
    if IS_PLAIN.load(Ordering::Relaxed) {
        return command.to_string();
    }
    connection::remembered().complete(command).line(&program::PATH)
}

/// What has commands that the user of this process may paste.
pub(super) trait Printed {
    /// The text for the terminal. What is stored, logged or sent to others has the displayed form.
    fn printed(&self) -> String;
}

impl Printed for Command {
    fn printed(&self) -> String {
        as_called(self)
    }
}

impl Printed for Message {
    fn printed(&self) -> String {
        self.completed(as_called)
    }
}

/// The printed form of a command whose words are all fixed, such as `ppa list --all`.
pub(super) fn printed(words: &'static str) -> String {
    Command::new(words).printed()
}

/// The printed form of a text whose commands are kept apart, as in a node's response.
pub(super) fn complete(text: &str, mentions: &[Command]) -> String {
    Message::from(text).mentioning(mentions).printed()
}

/// The same failure with a printed and escaped message, which keeps its line breaks.
pub(super) fn printable_failure(mut failure: Failure) -> Failure {
    let text = failure.message.printed();
    failure.message = Vec::from_iter(text.lines().map(printable)).join("\n").into();
    failure
}

/// Shows a library's progress, waits and notes.
pub(super) fn reporter() -> Reporter {
    terminal::events::printer(as_called)
}

/// From now on, no command is completed. It is for messages that go into a report, whose readers have another
/// path, key and connection than this process.
pub(super) fn keep_plain() {
    IS_PLAIN.store(true, Ordering::Relaxed);
}

#[cfg(test)]
mod tests;

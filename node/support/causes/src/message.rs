//! A text for people, with the commands that it mentions as values beside it.

use std::fmt::{self, Display};
use std::ops::Deref;

use crate::command::Command;

/// Formats a [`Message`]. The named arguments after the semicolon are its commands, each of which the text has
/// in backticks, or other messages: `message!("{id} is held; see `{status}`"; status = Command::new("status"))`.
#[macro_export]
macro_rules! message {
    ($text:literal $(, $argument:expr)* ; $($name:ident = $value:expr),+ $(,)?) => {{
        $(let $name = &$value;)+
        $crate::Message::from(format!($text $(, $argument)* $(, $name = $name)+)) $(.mentioning($name))+
    }};
}

/// The field of a log line that has its [commands](Message::logged_mentions). Only the JSON log shows it.
pub const MENTIONS_FIELD: &str = "mentions";

/// It displays as its text, which is the same in every process, so it can be logged, stored and sent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Message {
    /// The words, with each command in backticks.
    pub text: String,
    /// Those commands, each once.
    pub mentions: Vec<Command>,
}

impl Message {
    /// Declares that the text has these commands.
    #[must_use]
    pub fn mentioning(mut self, part: &(impl Mentions + ?Sized)) -> Message {
        for command in part.mentions() {
            if !self.mentions.contains(command) {
                self.mentions.push(command.clone());
            }
        }
        self
    }

    /// The text for the terminal, with each command [as it can be pasted](Command::printed).
    pub fn printed(&self) -> String {
        complete(&self.text, &self.mentions)
    }

    /// The value of a log line's [`MENTIONS_FIELD`]: the commands as JSON, if there are any.
    pub fn logged_mentions(&self) -> Option<String> {
        if self.mentions.is_empty() {
            return None;
        }
        serde_json::to_string(&self.mentions).ok()
    }

    /// The two fields of a response that has an optional message.
    pub fn split(message: Option<Message>) -> (Option<String>, Vec<Command>) {
        match message {
            Some(Message { text, mentions }) => (Some(text), mentions),
            None => (None, Vec::new()),
        }
    }
}

/// What a [`message!`] can take commands from.
pub trait Mentions {
    /// The commands that its displayed form has.
    fn mentions(&self) -> &[Command];
}

impl Mentions for Command {
    fn mentions(&self) -> &[Command] {
        std::slice::from_ref(self)
    }
}

impl Mentions for [Command] {
    fn mentions(&self) -> &[Command] {
        self
    }
}

impl Mentions for Vec<Command> {
    fn mentions(&self) -> &[Command] {
        self
    }
}

impl Mentions for Message {
    fn mentions(&self) -> &[Command] {
        &self.mentions
    }
}

impl<T: Mentions + ?Sized> Mentions for &T {
    fn mentions(&self) -> &[Command] {
        T::mentions(self)
    }
}

impl From<String> for Message {
    fn from(text: String) -> Message {
        Message {
            text,
            mentions: Vec::new(),
        }
    }
}

impl From<&str> for Message {
    fn from(text: &str) -> Message {
        text.to_owned().into()
    }
}

impl From<&String> for Message {
    fn from(text: &String) -> Message {
        text.clone().into()
    }
}

impl Deref for Message {
    type Target = str;

    fn deref(&self) -> &str {
        &self.text
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// [`Message::printed`] for a text and its commands that are kept apart, as in a node's response. All else
/// stays as it is, even if it looks like a command.
pub fn complete(text: &str, mentions: &[Command]) -> String {
    substitute(text, mentions, Command::printed)
}

fn substitute(text: &str, mentions: &[Command], write: impl Fn(&Command) -> String) -> String {
    let mut completed = String::new();
    let mut rest = text;
    loop {
        let found = mentions.iter().filter_map(|command| {
            let (before, after) = rest.split_once(&format!("`{command}`"))?;
            Some((before, command, after))
        });
        // The leftmost comes first, because an id in one command may look like another.
        let Some((before, command, after)) = found.min_by_key(|(before, ..)| before.len()) else {
            return completed + rest;
        };

        completed += &format!("{before}`{}`", write(command));
        rest = after;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn on_laptop(message: &Message) -> String {
        let write = |command: &Command| command.clone().option("node", "a:1").line("t/g");
        substitute(message, &message.mentions, write)
    }

    #[test]
    fn a_message_keeps_the_commands_of_its_parts() {
        let advice = message!("run `{seal}`"; seal = Command::new("seal").option("at", 7));
        let message =
            message!("{}: {advice}, or `{seal}`", "held"; seal = Command::new("seal"), advice = advice);

        assert_eq!(
            message.text,
            "held: run `gridseal seal --at 7`, or `gridseal seal`"
        );
        assert_eq!(
            on_laptop(&message),
            "held: run `t/g seal --at 7 --node a:1`, or `t/g seal --node a:1`"
        );
    }

    #[test]
    fn a_text_without_values_is_printed_as_it_is() {
        let message = Message::from("see `gridseal status`");
        assert_eq!(on_laptop(&message), message.text);
    }

    #[test]
    fn an_id_that_looks_like_a_mentioned_command_stays_as_it_is() {
        let end = Command::new("ppa end").operand("`gridseal seal`");
        let message = message!("`{end}`, `{seal}`"; seal = Command::new("seal"), end = end);

        assert_eq!(
            on_laptop(&message),
            "`t/g ppa end '`gridseal seal`' --node a:1`, `t/g seal --node a:1`"
        );
    }
}

//! A text for people, with the commands that it mentions as values beside it.

use std::fmt::{self, Display};
use std::ops::{AddAssign, Deref, Range};

use crate::command::Command;

/// Formats a [`Message`]. The named arguments after the semicolon are its commands, each of which the text has
/// in backticks or at the end of a line, or other messages: `message!("{id} is held; see `{status}`"; status = Command::new("status"))`.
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
    /// The words, with each command in backticks or at the end of a line.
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

    /// The text, with each command as `write` gives it. All else stays as it is, even if it looks like a command.
    pub fn completed(&self, write: impl Fn(&Command) -> String) -> String {
        substitute(&self.text, &self.mentions, write)
    }

    /// The parts with a separator between them, and all their commands.
    pub fn join(parts: impl IntoIterator<Item = impl Into<Message>>, separator: &str) -> Message {
        let mut joined = Message::default();
        for (place, part) in parts.into_iter().enumerate() {
            if place > 0 {
                joined += separator;
            }
            joined += part;
        }
        joined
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

impl From<&Message> for Message {
    fn from(message: &Message) -> Message {
        message.clone()
    }
}

impl<Part: Into<Message>> AddAssign<Part> for Message {
    fn add_assign(&mut self, part: Part) {
        let part = part.into();
        self.text += &part.text;
        *self = std::mem::take(self).mentioning(&part);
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

fn substitute(text: &str, mentions: &[Command], write: impl Fn(&Command) -> String) -> String {
    let mut completed = String::new();
    let mut copied = 0;
    loop {
        let found = mentions
            .iter()
            .filter_map(|command| Some((place_of(command, text, copied)?, command)));
        // The leftmost comes first, because an id in one command may look like another.
        let Some((place, command)) = found.min_by_key(|(place, _)| place.start) else {
            return completed + &text[copied..];
        };

        completed += &text[copied..place.start];
        completed += &write(command);
        copied = place.end;
    }
}

/// The first place from `start` on where the text has this whole command: in backticks, or at the end of a line.
fn place_of(command: &Command, text: &str, start: usize) -> Option<Range<usize>> {
    let plain = command.to_string();
    let offsets = text[start..]
        .match_indices(&plain)
        .map(|(offset, _)| start + offset);
    let mut places = offsets.map(|offset| offset..offset + plain.len());

    places.find(|place| {
        let before = text[..place.start].chars().next_back();
        let after = text[place.end..].chars().next();
        matches!(
            (before, after),
            (Some('`'), Some('`')) | (None | Some(' ' | '\n'), None | Some('\n'))
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn on_laptop(message: &Message) -> String {
        let write = |command: &Command| command.clone().option("node", "a:1").line("t/g");
        message.completed(write)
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
    fn a_command_without_backticks_is_completed_only_where_it_ends_a_line() {
        let first = message!("gridseal seal takes a while. Run: {seal}"; seal = Command::new("seal"));
        let second = message!("  {status}"; status = Command::new("status"));

        assert_eq!(
            on_laptop(&Message::join([first, second], "\n")),
            "gridseal seal takes a while. Run: t/g seal --node a:1\n  t/g status --node a:1"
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

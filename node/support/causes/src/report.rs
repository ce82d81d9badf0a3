//! A cause in the form that the terminal, `--json` and the API share.

use formatting::list;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::command::Command;
use crate::message::Message;

/// A finding that can make a result wrong. It serializes as an object, whose fields are its facts.
pub trait Cause: Serialize {
    /// The names of all causes of this type. They never change, because scripts and documents have them.
    const NAMES: &'static [&'static str];

    /// The one of [`Cause::NAMES`] by which it is accepted.
    fn name(&self) -> &'static str;
}

/// A cause with its words and remedies.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// The name by which it is accepted.
    pub name: String,
    /// The cause's own fields, such as the meter and the period.
    #[serde(flatten)]
    pub facts: Map<String, Value>,
    /// What was found, as a clause without a full stop.
    pub message: String,
    /// The commands in `message`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub mentions: Vec<Command>,
    /// What the user can do instead of accepting it.
    pub remedies: Vec<Remedy>,
}

impl Report {
    /// The report of a cause, still without remedies.
    pub fn of(cause: &impl Cause, message: impl Into<Message>) -> Report {
        let mut facts = match serde_json::to_value(cause) {
            Ok(Value::Object(facts)) => facts,
            _ => Map::new(),
        };
        facts.remove("name");

        let Message { text, mentions } = message.into();
        Report {
            name: cause.name().to_owned(),
            facts,
            message: text,
            mentions,
            remedies: Vec::new(),
        }
    }

    /// Each name once, in the order of its first cause.
    pub fn names(reports: &[Report]) -> Vec<&str> {
        let mut names = Vec::new();
        for report in reports {
            if !names.contains(&report.name.as_str()) {
                names.push(report.name.as_str());
            }
        }
        names
    }

    /// The line that reminds a user of having accepted this cause.
    pub fn acceptance(&self) -> Message {
        Message::from(format!("accepted {}: {}.", self.name, self.message)).mentioning(&self.mentions)
    }

    /// The message and the remedies as plain text, with each command in backticks.
    pub fn in_one_line(&self) -> Message {
        let mut line = Message::from(&self.message).mentioning(&self.mentions);
        for remedy in &self.remedies {
            line.text += &format!(". {}", remedy.advice);
            if !remedy.commands.is_empty() {
                let commands = remedy.commands.iter().map(|command| format!("`{command}`"));
                line.text += &format!(": {}", list(commands));
            }
            line = line.mentioning(&remedy.mentions).mentioning(&remedy.commands);
        }
        line
    }

    /// Adds a remedy.
    #[must_use]
    pub fn remedy(mut self, remedy: Remedy) -> Report {
        self.remedies.push(remedy);
        self
    }
}

/// A step that removes a cause.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Remedy {
    /// When and why to take it, as a sentence without its last mark.
    pub advice: String,
    /// The commands in `advice`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub mentions: Vec<Command>,
    /// What to run, in order. It is empty if only the user knows the command, such as the import of a file.
    pub commands: Vec<Command>,
}

impl Remedy {
    /// A remedy that has no commands yet.
    pub fn new(advice: impl Into<Message>) -> Remedy {
        let Message { text, mentions } = advice.into();
        Remedy {
            advice: text,
            mentions,
            commands: Vec::new(),
        }
    }

    /// Adds a command.
    #[must_use]
    pub fn run(mut self, command: Command) -> Remedy {
        self.commands.push(command);
        self
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[derive(Serialize)]
    #[serde(tag = "name", rename_all = "kebab-case")]
    enum Gap {
        MissingValues { meter: &'static str },
    }

    impl Cause for Gap {
        const NAMES: &'static [&'static str] = &["missing-values"];

        fn name(&self) -> &'static str {
            "missing-values"
        }
    }

    #[test]
    fn a_report_is_one_flat_object_with_the_arguments_of_its_commands() {
        let import = Command::new("import").operand("my roof.csv").flag("seal");
        let report = Report::of(&Gap::MissingValues { meter: "roof" }, "roof lacks values")
            .remedy(Remedy::new("Import them").run(import));

        let expected = json!({
            "name": "missing-values",
            "meter": "roof",
            "message": "roof lacks values",
            "remedies": [{"advice": "Import them", "commands": [["import", "my roof.csv", "--seal"]]}],
        });
        assert_eq!(json!(report), expected);
        assert_eq!(serde_json::from_value::<Report>(expected).ok(), Some(report));
    }
}

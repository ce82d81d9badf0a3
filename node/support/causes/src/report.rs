//! A cause in the form that the terminal, `--json` and the API share.

use formatting::list;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::command::Command;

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
    /// What the user can do instead of accepting it.
    pub remedies: Vec<Remedy>,
}

impl Report {
    /// The report of a cause, still without remedies.
    pub fn of(cause: &impl Cause, message: impl Into<String>) -> Report {
        let mut facts = match serde_json::to_value(cause) {
            Ok(Value::Object(facts)) => facts,
            _ => Map::new(),
        };
        facts.remove("name");

        Report {
            name: cause.name().to_owned(),
            facts,
            message: message.into(),
            remedies: Vec::new(),
        }
    }

    /// The message and the remedies as plain text, with each command in backticks.
    pub fn in_one_line(&self) -> String {
        let mut text = self.message.clone();
        for Remedy { advice, commands } in &self.remedies {
            text += &format!(". {advice}");
            if !commands.is_empty() {
                text += &format!(
                    ": {}",
                    list(commands.iter().map(|command| format!("`{command}`")))
                );
            }
        }
        text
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
    /// What to run, in order. It is empty if only the user knows the command, such as the import of a file.
    pub commands: Vec<Command>,
}

impl Remedy {
    /// A remedy that has no commands yet.
    pub fn new(advice: impl Into<String>) -> Remedy {
        Remedy {
            advice: advice.into(),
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

//! A call of `gridseal` as a list of arguments, so that no id in it can be mistaken for an option.

use std::fmt::{self, Display};

use formatting::shell_words;
use serde::{Deserialize, Serialize};

/// Ends the options of a command line.
const END_OF_OPTIONS: &str = "--";

/// The arguments after the program's name. It displays as a line to paste into a shell.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Command(Vec<String>);

impl Command {
    /// A subcommand, such as `seal` or `ppa end`.
    pub fn new(subcommand: &str) -> Command {
        Command(subcommand.split(' ').map(str::to_owned).collect())
    }

    /// Adds a positional argument.
    #[must_use]
    pub fn operand(mut self, operand: impl Display) -> Command {
        let operand = operand.to_string();
        // Another party may have chosen an id that looks like an option.
        if operand.starts_with('-') && self.end_of_options().is_none() {
            self.0.push(END_OF_OPTIONS.to_owned());
        }
        self.0.push(operand);
        self
    }

    /// Adds `--name value`.
    #[must_use]
    pub fn option(self, name: &str, value: impl Display) -> Command {
        let value = value.to_string();
        // As an argument of its own, such a value would be read as another option.
        if value.starts_with('-') {
            return self.flag(&format!("{name}={value}"));
        }
        self.flag(name).before_operands(value)
    }

    /// Adds `--name`.
    #[must_use]
    pub fn flag(self, name: &str) -> Command {
        self.before_operands(format!("--{name}"))
    }

    /// The arguments after the program's name.
    pub fn arguments(&self) -> &[String] {
        &self.0
    }

    fn before_operands(mut self, argument: String) -> Command {
        let place = self.end_of_options().unwrap_or(self.0.len());
        self.0.insert(place, argument);
        self
    }

    fn end_of_options(&self) -> Option<usize> {
        self.0.iter().position(|argument| argument == END_OF_OPTIONS)
    }
}

impl FromIterator<String> for Command {
    /// The command with exactly these arguments.
    fn from_iter<I: IntoIterator<Item = String>>(arguments: I) -> Command {
        Command(Vec::from_iter(arguments))
    }
}

impl Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "gridseal {}", shell_words(&self.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_stays_one_argument_and_never_becomes_an_option() {
        let end = |id| Command::new("ppa end").operand(id).option("from", "start");

        assert_eq!(
            end("my sun").to_string(),
            "gridseal ppa end 'my sun' --from start"
        );
        assert_eq!(end("--yes").to_string(), "gridseal ppa end --from start -- --yes");
        assert_eq!(
            Command::new("seal").option("under", "-a").arguments(),
            ["seal", "--under=-a"]
        );
    }
}

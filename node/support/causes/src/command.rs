//! A call of `gridseal` as a list of arguments, so that no id in it can be mistaken for an option.

use std::fmt::{self, Display};

use formatting::shell_word;
use serde::{Deserialize, Serialize};

/// Ends the options of a command line.
const END_OF_OPTIONS: &str = "--";

/// The arguments after the program's name. It displays as a line for a shell that is the same in every process.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Command(Vec<String>);

impl Command {
    /// A subcommand, such as `seal` or `ppa end`, and any further words that are fixed.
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

    /// Adds positional arguments.
    #[must_use]
    pub fn operands(mut self, operands: &[&str]) -> Command {
        let has_hyphen = operands.iter().any(|operand| operand.starts_with('-'));
        if has_hyphen && self.end_of_options().is_none() {
            self.0.push(END_OF_OPTIONS.to_owned());
        }
        operands.iter().fold(self, Command::operand)
    }

    /// Adds `name=value`, which is a parameter of `call`.
    #[must_use]
    pub fn parameter(self, name: &str, value: impl Display) -> Command {
        self.operand(format_args!("{name}={value}"))
    }

    /// Adds `--name value` if there is a value.
    #[must_use]
    pub fn optional(self, name: &str, value: Option<impl Display>) -> Command {
        match value {
            Some(value) => self.option(name, value),
            None => self,
        }
    }

    /// Adds `--name value`.
    #[must_use]
    pub fn option(self, name: &str, value: impl Display) -> Command {
        let value = value.to_string();
        // As an argument of its own, such a value would be read as another option.
        if value.starts_with('-') {
            return self.flag(&format!("{name}={value}"));
        }
        self.separate_option(name, value)
    }

    /// Adds `--name value` for an option that takes a value with a leading hyphen, as a node's public key has.
    #[must_use]
    pub fn separate_option(self, name: &str, value: impl Display) -> Command {
        self.flag(name).before_operands(value.to_string())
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

    /// The arguments up to a `--`, after which nothing is an option.
    pub fn leading_arguments(&self) -> &[String] {
        &self.0[..self.end_of_options().unwrap_or(self.0.len())]
    }

    /// The line for a shell, given the program's name or its quoted path.
    pub fn line(&self, program: &str) -> String {
        let is_call = self.0.first().is_some_and(|subcommand| subcommand == "call");
        let leading = self.leading_arguments().len();

        let mut words = vec![program.to_owned()];
        for (place, argument) in self.0.iter().enumerate() {
            let may_have_name = place < leading && (is_call || argument.starts_with("--"));
            words.push(match argument.split_once('=') {
                // `meterId='my roof'` is easier to read than `'meterId=my roof'`.
                Some((name, value)) if may_have_name && !value.is_empty() => {
                    format!("{}={}", shell_word(name), shell_word(value))
                }
                _ => shell_word(argument),
            });
        }
        words.join(" ")
    }

    fn before_operands(mut self, argument: String) -> Command {
        let place = self.leading_arguments().len();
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
        f.write_str(&self.line("gridseal"))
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
        assert_eq!(
            Command::new("ppa order").operands(&["roof", "-a"]).to_string(),
            "gridseal ppa order -- roof -a"
        );
    }

    #[test]
    fn only_the_value_of_a_parameter_or_an_option_is_quoted() {
        let call = Command::new("call a.b").parameter("meterId", "my roof");
        assert_eq!(call.to_string(), "gridseal call a.b meterId='my roof'");

        let seal = Command::new("seal").operand("a=b c").option("under", "-d e");
        assert_eq!(seal.to_string(), "gridseal seal 'a=b c' --under='-d e'");
    }
}

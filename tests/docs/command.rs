//! Parses a command line of this repository's programs from a documentation page.

use std::fmt;
use std::path::Path;
use std::process::Stdio;

/// A program of this repository and its arguments.
pub(crate) struct Command {
    program: &'static str,
    arguments: Vec<String>,
}

/// How pages call the programs.
const CALLS: [(&str, &str); 6] = [
    ("gridseal", "gridseal"),
    ("target/release/gridseal", "gridseal"),
    ("cargo run --release --", "gridseal"),
    ("cargo run --release -p sim --", "gridseal-sim"),
    ("gridseal-sim", "gridseal-sim"),
    ("sim", "gridseal-sim"),
];

impl Command {
    /// `None` for what is no such command.
    pub(crate) fn parse(text: &str) -> Option<Command> {
        let text = text.split(" #").next()?;
        let words: Vec<&str> = text.split_whitespace().collect();
        let (program, arguments) = CALLS.iter().find_map(|(call, program)| {
            let call: Vec<&str> = call.split(' ').collect();
            Some((program, words.strip_prefix(&call[..])?))
        })?;
        let arguments = arguments.iter().map(|word| value(word)).collect();
        Some(Command { program, arguments })
    }

    /// Whether the program knows the command and its options.
    pub(crate) fn exists(&self) -> Result<(), String> {
        let mut command = std::process::Command::new(programs().join(self.program));
        command.args(&self.arguments).arg("--help").stdin(Stdio::null());
        let output = command.output().map_err(|error| error.to_string())?;
        match output.status.success() {
            true => Ok(()),
            false => Err(String::from_utf8_lossy(&output.stderr).into_owned()),
        }
    }
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.program, self.arguments.join(" "))
    }
}

/// A word in capitals stands for a value, for which a number, an address or an action will do.
fn value(word: &str) -> String {
    let stands_for_one = word
        .chars()
        .all(|c| c.is_ascii_uppercase() || c == ':' || c == '.');
    if word == "HOST:PORT" {
        "localhost:4000".to_owned()
    } else if word == "ACTION" {
        "contract.add".to_owned()
    } else if stands_for_one {
        "4".to_owned()
    } else {
        word.to_owned()
    }
}

/// The folder with `gridseal` and `gridseal-sim`, which Cargo builds with these tests.
pub(crate) fn programs() -> &'static Path {
    Path::new(env!("CARGO_BIN_EXE_gridseal"))
        .parent()
        .expect("a folder")
}

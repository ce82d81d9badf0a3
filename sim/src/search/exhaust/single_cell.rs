//! `exhaust --write`: writes the scenario of one cell of a page, whether or not its run passed.

use std::io;

use terminal::outln;

use super::Arguments;
use crate::scenario::RunSpec;
use crate::support::program;

/// The command that writes a cell's scenario, up to the cell's name.
pub(super) struct WriteCommand(String);

impl WriteCommand {
    /// It repeats those of the search's options that decide the scenarios.
    pub(super) fn of(args: &Arguments) -> Self {
        let mut words = Vec::from_iter(args.file.iter().map(|file| file.display().to_string()));
        words.extend(args.nodes.map(|nodes| format!("--nodes={nodes}")));
        words.extend(
            args.cluster
                .iter()
                .map(|file| format!("--cluster={}", file.display())),
        );
        words.extend(args.seed.map(|seed| format!("--seed={seed}")));
        for (name, value) in &args.parameters {
            words.push(format!("--parameter={name}={value}"));
        }
        words.extend(args.steps.map(|epoch| match epoch {
            Some(epoch) => format!("--steps={epoch}"),
            None => "--steps".to_owned(),
        }));

        WriteCommand(format!(
            "{} exhaust {} --write",
            program::name(),
            formatting::shell_words(&words)
        ))
    }

    pub(super) fn for_cell(&self, name: &str) -> String {
        format!("{} {name}", self.0)
    }
}

/// Writes a cell's scenario to a file of this name, and says how to go on.
pub(super) fn write(args: &Arguments, case: &RunSpec, file_name: &str) -> io::Result<bool> {
    args.check_outputs(case, [file_name.to_owned()].into_iter())?;
    let file = args.out().join(file_name);
    args.save(case, &file)?;

    let file = formatting::shell_word(&file.display().to_string());
    outln!(
        "Wrote {file}.\nRun it with: {} scenario {file} --html run.html",
        program::name()
    );
    Ok(true)
}

pub(super) fn unknown(name: &str, example: &str) -> io::Error {
    let what = format!(
        "--write: this search has no run `{name}`; expected a name from its page, such as `{example}`"
    );
    io::Error::new(io::ErrorKind::InvalidInput, what)
}

//! The options that say which of two values counts.

use causes::{Accepted, Cause as _, Command, Failure};
use clap::Args;
use import::{Cause, Conflicts};
use upload::consent::Consent;

use crate::cli::printed_causes;

// This struct has no doc comment, because clap would put it at the top of the command's help.
#[derive(Debug, Args)]
pub(in crate::cli) struct ConflictOptions {
    /// Let estimates replace measured values.
    #[arg(long)]
    replace_measured: bool,
    /// Values under this label are other energy than the files': keep them, and book the files' values in
    /// addition.
    #[arg(long, value_name = "LABEL")]
    keep_label: Vec<String>,
    /// Values under this label are the same energy as the files': where they differ, the files correct them.
    #[arg(long, value_name = "LABEL")]
    replace_label: Vec<String>,
    /// Replace a part of what register readings have booked, even if the files have another sum for that
    /// part.
    #[arg(long)]
    override_readings: bool,
    /// Book values although this cause was found; may be given several times. See
    /// docs/reference/causes.md.
    #[arg(long, value_name = "NAME", value_parser = printed_causes::names(&[Cause::NAMES]))]
    accept: Vec<String>,
}

impl ConflictOptions {
    pub(in crate::cli) fn consent(&self) -> Consent {
        Consent {
            accepted: Accepted::from_iter(&self.accept),
            override_readings: self.override_readings,
            command: this_command(),
        }
    }

    pub(in crate::cli) fn get(&self) -> Result<Conflicts, Failure> {
        if let Some(label) = self
            .keep_label
            .iter()
            .find(|label| self.replace_label.contains(label))
        {
            return Err(Failure::usage(format!(
                "the label {label:?} can't be both kept and replaced"
            )));
        }

        Ok(Conflicts {
            replace_measured: self.replace_measured,
            keep_label: self.keep_label.clone(),
            replace_label: self.replace_label.clone(),
            device: None,
        })
    }
}

/// The command line that is running, without what may be secret. Printing a command adds its nodes again.
fn this_command() -> Command {
    const PRIVATE: [&str; 2] = ["--token", "--node"];

    let mut kept = Vec::new();
    let mut arguments = std::env::args_os().skip(1);
    while let Some(argument) = arguments.next() {
        let argument = argument.to_string_lossy().into_owned();
        if PRIVATE.contains(&argument.as_str()) {
            arguments.next();
        } else if argument
            .split_once('=')
            .is_none_or(|(name, _)| !PRIVATE.contains(&name))
        {
            kept.push(argument);
        }
    }
    Command::from_iter(kept)
}

//! The options that say which of two values counts, and the decision to stop for a cause.

use ::causes::{Accepted, Cause as _, Report};
use clap::Args;
use import::{Cause, Conflicts, Findings};

use super::sources::Sources;
use super::wording;
use crate::cli::{Failure, causes};

// This struct has no doc comment, because clap would put it at the top of the command's help.
#[derive(Debug, Args)]
pub(super) struct ConflictOptions {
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
    pub(super) override_readings: bool,
    /// Replace values although this cause was found; may be given several times. See
    /// docs/reference/causes.md.
    #[arg(long, value_name = "NAME", value_parser = causes::names(&[Cause::NAMES]))]
    accept: Vec<String>,
}

impl ConflictOptions {
    pub(super) fn get(&self) -> Result<Conflicts, Failure> {
        if let Some(label) = self
            .keep_label
            .iter()
            .find(|label| self.replace_label.contains(label))
        {
            return Err(Failure::Usage(format!(
                "the label {label:?} can't be both kept and replaced"
            )));
        }

        Ok(Conflicts {
            replace_measured: self.replace_measured,
            keep_label: self.keep_label.clone(),
            replace_label: self.replace_label.clone(),
        })
    }

    /// Returns the causes if the user has accepted all of them. Otherwise it prints the others, and fails.
    /// `undone` says what is then left unbooked.
    pub(super) fn decide(
        &self,
        findings: Findings,
        sources: &Sources<'_>,
        undone: &str,
        json: bool,
    ) -> Result<Vec<Report>, Failure> {
        let found = findings.into_causes(sources.files.paths);
        let is_listed = sources.files.entries.is_some();
        let reports = Vec::from_iter(
            found
                .iter()
                .map(|cause| wording::report(cause, &sources.clock, is_listed)),
        );

        let open = Accepted::from_iter(&self.accept).open(&reports);
        if open.is_empty() {
            return Ok(reports);
        }
        if json {
            causes::print_json(&open);
        }
        Err(causes::stop(undone, &open))
    }
}

//! The child processes and the output folder of a sweep.

use std::ffi::OsString;
use std::fs::{File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::SweepArgs;
use super::printer::Printer;
use crate::community::command::{prepare, replace_result, sibling_folder};
use crate::search::child::{self, CaseOutcome};
use crate::support::program;

pub(super) const RUNS: &str = "sweep.csv";
pub(super) const MEMBERS: &str = "members.csv";
pub(super) const QUARTERS: &str = "quarters.csv";
pub(super) const SUMMARY: &str = "summary.csv";
pub(super) const DIFFERENCES: &str = "differences.csv";
pub(super) const FIGURE: &str = "sweep.svg";
const FILES: [&str; 6] = [RUNS, MEMBERS, QUARTERS, SUMMARY, DIFFERENCES, FIGURE];

pub(super) struct Runner<'a> {
    pub(super) args: &'a SweepArgs,
    /// What the user called the scenario. The file of a built-in example is gone after the sweep.
    pub(super) name: &'a Path,
    pub(super) printer: Printer,
}

impl Runner<'_> {
    pub(super) fn jobs(&self) -> usize {
        usize::try_from(self.args.jobs).unwrap_or(1)
    }

    /// Creates the output folder, unless a result would replace one of the `inputs`.
    pub(super) fn lock_folder(&self, inputs: &[PathBuf]) -> io::Result<Folder> {
        let path = self
            .args
            .out
            .clone()
            .unwrap_or_else(|| sibling_folder(&self.args.file, "sweep"));
        prepare(&path, &FILES, inputs)?;

        let lock = File::open(&path)?;
        if matches!(lock.try_lock(), Err(TryLockError::WouldBlock)) {
            let what = format!(
                "another sweep is writing to {}; choose another folder with --out",
                path.display()
            );
            return Err(io::Error::other(what));
        }
        Ok(Folder { path, _lock: lock })
    }

    /// Runs the child process at `position` of `total`. If a check fails, prints how to repeat the run and
    /// returns `None`.
    pub(super) fn replay(
        &self,
        options: &[String],
        fault_free_cache: Option<PathBuf>,
        position: usize,
        total: usize,
    ) -> io::Result<Option<CaseOutcome>> {
        terminal::errln!(
            "run {} of {total}: {}",
            position + 1,
            formatting::shell_words(options)
        );

        let mut arguments = vec![
            OsString::from("replay"),
            std::path::absolute(&self.args.file)?.into(),
        ];
        arguments.extend(options.iter().map(OsString::from));
        if let Some(file) = fault_free_cache {
            arguments.extend([OsString::from("--fault-free-cache"), file.into()]);
        }
        let case = child::run_case(
            &std::env::current_exe()?,
            &arguments,
            Duration::from_secs(self.args.limit_s),
        )?;

        let Some(violation) = case.outcome.violations.first() else {
            self.printer.record_unmet(position, options, &case.unmet);
            return Ok(Some(case));
        };
        self.printer
            .print_failure(violation, options, &self.replay_command(options));
        Ok(None)
    }

    pub(super) fn print_unmet(&self) {
        self.printer.print_unmet(|options| self.replay_command(options));
    }

    pub(super) fn replay_command(&self, options: &[String]) -> String {
        let name = formatting::shell_word(&self.name.display().to_string());
        format!(
            "{} replay {name} {}",
            program::name(),
            formatting::shell_words(options)
        )
    }
}

/// An output folder that no other sweep can use.
pub(super) struct Folder {
    pub(super) path: PathBuf,
    _lock: File,
}

impl Folder {
    /// Replaces all results of an earlier sweep with these.
    pub(super) fn replace_results(&self, files: &[(&str, Vec<u8>)]) -> io::Result<()> {
        for name in FILES {
            let file = files.iter().find(|(given, _)| *given == name);
            replace_result(&self.path.join(name), file.map_or(&[], |(_, content)| content))?;
        }
        Ok(())
    }
}

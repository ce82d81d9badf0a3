//! Prints what a sweep finds as it goes, or collects it for one JSON object at the end.

use std::path::Path;

use checkers::Checker;
use checkers::wording::counted;
use parking_lot::Mutex;
use serde::Serialize;
use serde_json::json;
use terminal::{errln, outln};

use crate::search::child::Violation;

pub(super) struct Printer {
    is_json: bool,
    findings: Mutex<Findings>,
}

#[derive(Default, Serialize)]
struct Findings {
    /// The paragraphs of the text.
    report: Vec<String>,
    /// Those of them that say why a figure may mislead.
    caveats: Vec<String>,
    /// About the input.
    warnings: Vec<String>,
    failures: Vec<Failure>,
    unmet: Vec<Unmet>,
    /// The zone of the community's clock; `None` for UTC, and without a community.
    time_zone: Option<String>,
}

/// A run's first violation.
#[derive(Serialize)]
struct Failure {
    /// The options with which `scenario` repeats the run.
    options: Vec<String>,
    checker: Checker,
    what: String,
    /// Whether the run rejected its input, and so checked nothing.
    is_refusal: bool,
}

/// The expectations that a run didn't meet, although it kept all guarantees.
#[derive(Serialize)]
struct Unmet {
    /// The run's place in the sweep.
    #[serde(skip)]
    position: usize,
    options: Vec<String>,
    /// Each as `sentence: reason`.
    what: Vec<String>,
}

impl Printer {
    pub(super) fn new(is_json: bool) -> Self {
        Printer {
            is_json,
            findings: Mutex::default(),
        }
    }

    pub(super) fn print(&self, paragraph: String) {
        if self.is_json {
            self.findings.lock().report.push(paragraph);
        } else {
            outln!("{paragraph}");
        }
    }

    pub(super) fn print_caveat(&self, paragraph: String) {
        self.findings.lock().caveats.push(paragraph.clone());
        self.print(paragraph);
    }

    /// Prints a warning, unless an earlier combination of settings had it too.
    pub(super) fn print_warning(&self, warning: &str) {
        if self.record_warning(warning) && !self.is_json {
            errln!("warning: {}", warning.replace(char::is_control, " "));
        }
    }

    /// Keeps a warning for the JSON, and returns whether it is new. The text shows it in another way.
    pub(super) fn record_warning(&self, warning: &str) -> bool {
        let warnings = &mut self.findings.lock().warnings;
        let is_new = !warnings.iter().any(|known| known == warning);
        if is_new {
            warnings.push(warning.to_owned());
        }
        is_new
    }

    pub(super) fn print_failure(&self, violation: &Violation, options: &[String], replay_command: &str) {
        let Violation { checker, what, .. } = violation;
        self.findings.lock().failures.push(Failure {
            options: options.to_vec(),
            checker: *checker,
            what: what.clone(),
            is_refusal: *checker == Checker::TheCommand,
        });
        self.print(format!(
            "FAILED: {checker}: {what}\n  replay with `{replay_command}`"
        ));
    }

    pub(super) fn record_unmet(&self, position: usize, options: &[String], what: &[String]) {
        if what.is_empty() {
            return;
        }

        // Parallel runs end in any order.
        let runs = &mut self.findings.lock().unmet;
        let unmet = Unmet {
            position,
            options: options.to_vec(),
            what: what.to_vec(),
        };
        runs.insert(runs.partition_point(|run| run.position < position), unmet);
    }

    /// Counts the runs with unmet expectations, and says how to repeat the first.
    pub(super) fn print_unmet(&self, replay_command: impl FnOnce(&[String]) -> String) {
        let findings = self.findings.lock();
        let Some(first) = findings.unmet.first() else {
            return;
        };
        let paragraph = format!(
            "Expectations were not met in {}. The first is: {}\n  replay with `{}`",
            counted(findings.unmet.len() as u64, "run(s)"),
            first.what[0],
            replay_command(&first.options)
        );

        drop(findings);
        self.print(paragraph);
    }

    pub(super) fn has_unmet(&self) -> bool {
        !self.findings.lock().unmet.is_empty()
    }

    /// Prints the last sentence of a sweep that passed. A program that asks for JSON knows the folder.
    pub(super) fn print_success(&self, verdict: String, folder: &Path) {
        if self.is_json {
            self.print(verdict);
        } else {
            outln!("{verdict} {} has the tables and the figure.", folder.display());
        }
    }

    pub(super) fn set_time_zone(&self, zone: Option<String>) {
        self.findings.lock().time_zone = zone;
    }

    /// Prints the JSON, if that was asked for.
    pub(super) fn finish(self, ok: bool) {
        if !self.is_json {
            return;
        }

        let mut findings = self.findings.into_inner();
        // Parallel runs end in any order.
        findings
            .failures
            .sort_by(|one, other| one.options.cmp(&other.options));
        let mut object = json!(findings);
        object["ok"] = json!(ok);
        outln!("{object}");
    }
}

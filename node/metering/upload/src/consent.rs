//! Decides whether an import stops for the causes that its planning has found.

use ::causes::{Accepted, Failure, Report};
use import::Findings;
use terminal::causes;

use crate::sources::Sources;
use crate::wording;

/// What the user allows an import to replace.
pub struct Consent {
    /// The causes that don't stop it.
    pub accepted: Accepted,
    /// Whether it may change the sum of a part of what register readings have booked.
    pub override_readings: bool,
}

impl Consent {
    /// Returns the causes if the user has accepted all of them. Otherwise it prints the others, and fails.
    /// `undone` says what is then left unbooked.
    pub fn decide(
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

        let open = self.accepted.open(&reports);
        if open.is_empty() {
            return Ok(reports);
        }
        if json {
            causes::print_json(&open);
        }
        Err(Failure::stopped(undone, &open))
    }
}

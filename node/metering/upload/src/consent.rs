//! Decides whether an import stops for the causes that its planning has found.

use causes::{Accepted, Command, Report};
use import::Findings;

use crate::sources::Sources;
use crate::{Error, Undone, wording};

/// What the user allows an import to replace.
pub struct Consent {
    /// The causes that don't stop it.
    pub accepted: Accepted,
    /// Whether it may change the sum of a part of what register readings have booked.
    pub override_readings: bool,
    /// The import as the user has called it. Some remedies repeat it with a further option.
    pub command: Command,
}

impl Consent {
    /// Returns the causes if the user has accepted all of them. Otherwise it fails with the others.
    pub fn decide(
        &self,
        findings: Findings,
        sources: &Sources<'_>,
        undone: Undone,
    ) -> Result<Vec<Report>, Error> {
        let found = findings.into_causes(sources.files.paths);
        let reports = wording::reports(&found, sources, &self.command);

        let open = self.accepted.open(&reports);
        if open.is_empty() {
            return Ok(reports);
        }
        Err(Error::Stopped { undone, open })
    }
}

//! Stops a study at the causes that its community hasn't accepted.

use causes::Report;

use crate::input::community::Community;
use crate::input::findings::{CAUSES, Finding, warnings};
use crate::input::meter_values::MeterValues;
use crate::input::quantity::spelling;
use crate::{CommunityError, Error};

impl MeterValues {
    /// Refuses the causes that show before any trading, in these values and in the community's `text`.
    pub(crate) fn check_input(&mut self, text: &str, variants: &[&Community]) -> Result<(), Error> {
        let described = variants[0];
        described
            .accepted
            .check(&[CAUSES])
            .map_err(|unknown| CommunityError::about(&unknown.name, unknown.to_string()))?;

        let mut reports = Vec::from_iter(self.gaps.find(variants));
        reports.extend(self.findings.iter().map(Finding::report));
        let readings = spelling::check(text)?;
        if !readings.is_empty() {
            reports.push(Finding::AmbiguousNumber { readings }.report());
        }
        self.accept(described, reports)
    }

    /// Refuses the causes that the community hasn't accepted, and records the others.
    pub(crate) fn accept(&mut self, community: &Community, reports: Vec<Report>) -> Result<(), Error> {
        let open = community.accepted.open(&reports);
        if !open.is_empty() {
            return Err(Error::Causes(open));
        }

        let notes = warnings(&reports).map(|warning| format!("warning: {warning}"));
        self.notes.extend(notes);
        self.accepted.extend(reports);
        Ok(())
    }
}

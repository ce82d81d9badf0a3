//! The sender's part of a proof: whether it is a draft, and which causes are accepted.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::Serialize;

use super::causes::{Cause, Estimate, Findings};
use crate::bill::period::Clock;
use crate::bill::proof::{Proof, Since};

impl Proof {
    /// What the diagnosis has found in its own period.
    pub fn findings(&self) -> &Findings {
        &self.findings
    }

    /// The causes of its own period.
    pub fn causes(&self) -> &[Cause] {
        &self.findings.causes
    }

    /// Others' estimates in its own period.
    pub fn estimates(&self) -> &[Estimate] {
        &self.findings.estimates
    }

    /// The names of the causes that the sender has accepted, apart from those of a corrected period.
    pub fn accepted(&self) -> &BTreeSet<String> {
        &self.accepted
    }

    /// Whether the sender has asked for a draft. A bill with an open cause [is one](super::Bill::is_draft)
    /// anyway.
    pub fn is_marked_draft(&self) -> bool {
        self.draft
    }

    /// Marks the proof as a draft, or removes the mark.
    pub fn set_draft(&mut self, is_draft: bool) {
        self.draft = is_draft;
        self.update_format();
    }

    /// Sets what the diagnosis has found, which changes the reference.
    pub fn set_findings(&mut self, findings: Findings) {
        self.findings = findings;
        self.update_format();
    }

    /// Records that the sender accepts a cause of its own period, of the corrected one, or of the command.
    pub fn accept(&mut self, name: &str) {
        let corrected = self.since.as_mut().and_then(|since| since.current.as_mut());
        if let Some(corrected) = corrected.filter(|corrected| corrected.has_cause(name)) {
            corrected.accept(name);
            if !self.has_cause(name) {
                return;
            }
        }

        self.accepted.insert(name.to_owned());
        self.update_format();
    }

    /// Makes this bill carry the corrections since an earlier one. What that has accepted for its period
    /// stays accepted, unless it has grown.
    pub fn continue_from(&mut self, mut since: Since) {
        let current = since.current.as_mut().unwrap_or(self);
        let earlier = &since.earlier;
        let is_known = |cause: &Cause| earlier.causes().iter().any(|known| known.includes(cause));

        for name in &earlier.accepted {
            let mut named = current.causes().iter().filter(|cause| cause.kind.name() == name);
            if current.has_cause(name) && named.all(is_known) {
                current.accept(name);
            }
        }
        self.since = Some(Box::new(since));
    }

    fn has_cause(&self, name: &str) -> bool {
        self.causes().iter().any(|cause| cause.kind.name() == name)
    }
}

/// What a bill says against its own amount.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub(in crate::bill) struct Reservations {
    /// Set if it isn't for payment, because a draft was asked for or a cause isn't accepted.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(in crate::bill) draft: bool,
    /// What can make the amount wrong, in its own period and in one whose change it charges.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    causes: Vec<Stated<Cause>>,
    /// The names of the causes that the sender has accepted.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    accepted: BTreeSet<String>,
    /// Others' estimated values on which the amount rests.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    estimates: Vec<Stated<Estimate>>,
    /// The notice for each cause and estimate.
    #[serde(skip)]
    lines: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[schemars(inline)]
struct Stated<Finding> {
    #[serde(flatten)]
    finding: Finding,
    message: String,
}

impl Reservations {
    /// Those of a checked proof's own period.
    pub(in crate::bill) fn of(proof: &Proof, clock: &Clock) -> Reservations {
        let mut reservations = Reservations {
            draft: proof.draft,
            accepted: proof.accepted.clone(),
            ..Reservations::default()
        };
        reservations.add(proof, clock, "");

        // The command's own causes are about the sender's files, so the proof has only their names.
        for name in proof.accepted.iter().filter(|name| !proof.has_cause(name)) {
            reservations
                .lines
                .push(format!("ACCEPTED by the sender: {name}."));
        }
        reservations
    }

    /// Adds those of another period, whose change the bill charges.
    pub(in crate::bill) fn add_corrected(&mut self, corrected: &Proof, clock: &Clock) {
        self.add(corrected, clock, "in the corrected period, ");
    }

    fn add(&mut self, proof: &Proof, clock: &Clock, prefix: &str) {
        for cause in proof.causes() {
            let name = cause.kind.name();
            let message = format!("{prefix}{}", cause.describe(clock));
            if proof.accepted.contains(name) {
                self.accepted.insert(name.to_owned());
                self.lines
                    .push(format!("ACCEPTED by the sender ({name}): {message}."));
            } else {
                self.draft = true;
                self.lines.push(format!("CAUSE ({name}): {message}."));
            }

            let finding = cause.clone();
            self.causes.push(Stated { finding, message });
        }

        for estimate in proof.estimates() {
            let message = format!("{prefix}{}", estimate.describe(clock));
            self.lines.push(format!("ESTIMATED: {message}."));

            let finding = estimate.clone();
            self.estimates.push(Stated { finding, message });
        }
    }

    /// What a reader must see before any figure.
    pub(in crate::bill) fn notices(&self) -> Vec<String> {
        let mut notices = Vec::new();
        if self.draft {
            notices.push("DRAFT: this bill is not for payment.".to_owned());
        }
        notices.extend(self.lines.iter().cloned());
        notices
    }
}

//! What a node's diagnosis has found about a bill.
//!
//! The voters confirm the findings, so a sender can't hide them. An acceptance is the sender's own choice,
//! and isn't signed: adding one only turns a draft into a bill that names its gap.

mod cause;

use ledger::ContractId;
use ledger::base::canonical::{Canonical as _, Encoder};
use serde::{Deserialize, Serialize};

pub use self::cause::{Cause, Epochs, Estimate, Kind};

/// The part of a diagnosis that goes into a proof. It names only the billed asset's own meters, PPAs and
/// counterparties, so it is the same for every key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Findings {
    /// What can make the amount wrong.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub causes: Vec<Cause>,
    /// The short estimates that the proof's own statements don't show.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub estimates: Vec<Estimate>,
    /// The idle PPAs that the seals of a month still list, although a backdated change has ended them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ended: Vec<IdleContract>,
}

/// A contract that the seals of a month list, and that delivered nothing in it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct IdleContract {
    /// Its id.
    pub contract: ContractId,
    /// The month's sealed epochs.
    pub epochs: Epochs,
}

impl Findings {
    /// Whether nothing was found.
    pub fn is_empty(&self) -> bool {
        self.causes.is_empty() && self.estimates.is_empty() && self.ended.is_empty()
    }

    /// Whether these findings include all that a voter has `found`. They may include more, since requests are
    /// withdrawn and caps are sealed again meanwhile.
    pub fn cover(&self, found: &Findings) -> bool {
        // A voter that runs out of time knows nothing against the bill.
        let is_covered = |cause: &Cause| cause.kind == Kind::Unchecked || self.causes.contains(cause);
        let is_shown = |estimate: &Estimate| self.estimates.contains(estimate);
        found.causes.iter().all(is_covered)
            && found.estimates.iter().all(is_shown)
            && found.ended.iter().all(|idle| self.ended.contains(idle))
    }

    /// The epochs that they name.
    pub(super) fn epochs(&self) -> impl Iterator<Item = Epochs> {
        let of_causes = self.causes.iter().filter_map(|cause| cause.epochs);
        let of_estimates = self.estimates.iter().filter_map(|estimate| estimate.epochs);
        of_causes
            .chain(of_estimates)
            .chain(self.ended.iter().map(|idle| idle.epochs))
    }

    /// Appends their part of a bill's reference.
    pub(super) fn encode(&self, out: &mut Encoder) {
        out.count(self.causes.len());
        for cause in &self.causes {
            out.text(cause.kind.name());
            cause.meter.encode(out);
            cause.labels.encode(out);
            cause.contract.encode(out);
            cause.ask.encode(out);
            encode_epochs(cause.epochs, out);
        }

        out.count(self.estimates.len());
        for estimate in &self.estimates {
            estimate.meter.encode(out);
            encode_epochs(estimate.epochs, out);
        }

        if !self.ended.is_empty() {
            out.count(self.ended.len());
            for idle in &self.ended {
                idle.contract.encode(out);
                encode_epochs(Some(idle.epochs), out);
            }
        }
    }
}

fn encode_epochs(epochs: Option<Epochs>, out: &mut Encoder) {
    epochs.is_some().encode(out);
    if let Some(Epochs { count, first, last }) = epochs {
        count.encode(out);
        first.encode(out);
        last.encode(out);
    }
}

//! The verdict on one guarantee or expectation.

use checkers::wording::{counted, nodes};
use serde::Serialize;

/// The way in which something is violated. Shrinking must not turn one into the other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Cause {
    /// Something else happened: another node led, or a response was late.
    Wrong,
    /// Nothing happened: no node led, or no response came.
    Missing,
}

/// Whether a guarantee or expectation held.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// It was checked and held. Holds the evidence, such as "412 acknowledged writes found on 5 nodes".
    Met(String),
    /// It did not hold, for this reason.
    Violated(Cause, String),
    /// It was not checked, for this reason. An expectation with this verdict fails its scenario.
    NotChecked(String),
    /// Real processes lack the counter that an expectation is about. It is neither met nor failed.
    OnlySimulated,
}

impl Verdict {
    /// [`Verdict::Met`], with evidence that names the nodes that were not examined.
    pub(super) fn met_without(evidence: String, left_out: &[u64]) -> Self {
        if left_out.is_empty() {
            return Verdict::Met(evidence);
        }
        Verdict::Met(format!("{evidence}; {} left out", nodes(left_out)))
    }

    /// For a measured value, which is the evidence either way.
    pub(super) fn met_if(is_allowed: bool, evidence: String) -> Self {
        if is_allowed {
            Verdict::Met(evidence)
        } else {
            Verdict::wrong(evidence)
        }
    }

    pub(crate) fn wrong(why: String) -> Self {
        Verdict::Violated(Cause::Wrong, why)
    }

    pub(crate) fn missing(why: String) -> Self {
        Verdict::Violated(Cause::Missing, why)
    }

    pub(crate) fn cause(&self) -> Option<Cause> {
        match self {
            Verdict::Violated(cause, _) => Some(*cause),
            _ => None,
        }
    }

    /// [`Verdict::Met`] with `count` of `what` as the evidence, or [`Verdict::NotChecked`] because of
    /// `why_none` if that is 0.
    pub(crate) fn from_count(count: usize, what: &str, why_none: &str) -> Self {
        match count {
            0 => Verdict::NotChecked(why_none.to_owned()),
            count => Verdict::Met(counted(count as u64, what)),
        }
    }

    pub(crate) fn is_met(&self) -> bool {
        matches!(self, Verdict::Met(_))
    }

    pub(crate) fn is_violated(&self) -> bool {
        matches!(self, Verdict::Violated(..))
    }

    /// The name in JSON.
    pub(crate) fn status(&self) -> &'static str {
        match self {
            Verdict::Met(_) => "met",
            Verdict::Violated(..) => "violated",
            Verdict::NotChecked(_) => "not checked",
            Verdict::OnlySimulated => "only simulated",
        }
    }

    /// The symbol in text.
    pub(crate) fn mark(&self) -> char {
        match self {
            Verdict::Met(_) => '✓',
            Verdict::Violated(..) => '✗',
            Verdict::NotChecked(_) => '?',
            Verdict::OnlySimulated => '-',
        }
    }

    /// The evidence or the reason.
    pub(crate) fn detail(&self) -> String {
        match self {
            Verdict::Met(text) | Verdict::Violated(_, text) => text.clone(),
            Verdict::NotChecked(why) => format!("not checked: {why}"),
            Verdict::OnlySimulated => self.status().to_owned(),
        }
    }
}

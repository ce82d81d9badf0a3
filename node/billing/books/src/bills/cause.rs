//! Why a new bill wouldn't add up with the sent ones.

use std::path::PathBuf;

use proofs::bill::Period;
use serde::Serialize;

use super::amounts::Amounts;

pub(super) const OVERLAPPING_PERIOD: &str = "overlapping-period";
pub(super) const UNFINISHED_PROOF: &str = "unfinished-proof";
pub(super) const MISSING_PROOF: &str = "missing-proof";
pub(super) const BILLED_TWICE: &str = "billed-twice";
const REPEATED_PERIOD: &str = "repeated-period";
const UNBILLED_CHANGE: &str = "unbilled-change";
const UNBILLED_GAP: &str = "unbilled-gap";
const UNCOMPARED_PERIOD: &str = "uncompared-period";

/// A finding about the folder of sent bills. A `file` is a proof in it, which `is_replaceable` unless
/// another bill shows that it was sent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged, rename_all_fields = "camelCase")]
#[expect(missing_docs, reason = "each variant's comment describes its fields")]
pub enum Cause {
    /// The file bills the same period, and the user hasn't said that it was sent.
    RepeatedPeriod { file: PathBuf, is_replaceable: bool },
    /// The file's period overlaps the new one, whose `rest` follows all bills.
    OverlappingPeriod {
        file: PathBuf,
        period: Period,
        rest: Option<Period>,
        is_replaceable: bool,
    },
    /// An earlier release has saved this proof although it wasn't final, so it may be a draft.
    UnfinishedProof { file: PathBuf },
    /// The file continues a bill that isn't in the folder.
    MissingProof { file: PathBuf },
    /// The period has changed by this amount since it was billed.
    UnbilledChange { period: Period, amount: Amounts },
    /// The period lies between the bills, and has deliveries for this amount.
    UnbilledGap { period: Period, amount: Amounts },
    /// The bills have charged this amount of the period more than once.
    BilledTwice { period: Period, amount: Amounts },
    /// No node has said what the period costs today.
    UncomparedPeriod { period: Period, why: String },
}

impl causes::Cause for Cause {
    const NAMES: &'static [&'static str] = &[
        REPEATED_PERIOD,
        OVERLAPPING_PERIOD,
        UNFINISHED_PROOF,
        MISSING_PROOF,
        UNBILLED_CHANGE,
        UNBILLED_GAP,
        BILLED_TWICE,
        UNCOMPARED_PERIOD,
    ];

    fn name(&self) -> &'static str {
        match self {
            Cause::RepeatedPeriod { .. } => REPEATED_PERIOD,
            Cause::OverlappingPeriod { .. } => OVERLAPPING_PERIOD,
            Cause::UnfinishedProof { .. } => UNFINISHED_PROOF,
            Cause::MissingProof { .. } => MISSING_PROOF,
            Cause::UnbilledChange { .. } => UNBILLED_CHANGE,
            Cause::UnbilledGap { .. } => UNBILLED_GAP,
            Cause::BilledTwice { .. } => BILLED_TWICE,
            Cause::UncomparedPeriod { .. } => UNCOMPARED_PERIOD,
        }
    }
}

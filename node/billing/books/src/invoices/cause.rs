//! What can make an invoice's amount wrong, although its bill is right.

use std::path::PathBuf;

use community::Month;
use proofs::bill::Period;
use serde::Serialize;

pub(super) const OTHER_VAT_RATE: &str = "other-vat-rate";
const OTHER_RECIPIENT: &str = "other-recipient";
const UNKNOWN_VAT_RATE: &str = "unknown-vat-rate";
const IMPLAUSIBLE_VAT_RATE: &str = "implausible-vat-rate";
const FEE_WITHOUT_PPA: &str = "fee-without-ppa";
const MISSING_INVOICE: &str = "missing-invoice";
const UNREADABLE_INVOICE: &str = "unreadable-invoice";
const UNFINISHED_PROOF: &str = "unfinished-proof";
const PERIOD_NOT_ENDED: &str = "period-not-ended";

/// A finding about a new invoice. A `page` is an earlier invoice. Rates and amounts are in millionths.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged, rename_all_fields = "camelCase")]
#[expect(missing_docs, reason = "each variant's comment describes its fields")]
pub enum Cause {
    /// It corrects a period that the page charged to the `former` recipient, such as an earlier tenant.
    OtherRecipient {
        page: PathBuf,
        period: Period,
        former: String,
        current: String,
        has_new_period: bool,
    },
    /// The page charges the period at another rate.
    OtherVatRate {
        page: PathBuf,
        period: Period,
        rate: u32,
        other_rate: u32,
    },
    /// It corrects a period whose first invoice, with its rate, isn't at hand.
    UnknownVatRate { period: Period },
    /// No country has so high a rate.
    ImplausibleVatRate { rate: u32 },
    /// The proof shows no PPA with the buyer in these months.
    FeeWithoutPpa { months: Vec<Month> },
    /// The buyer has no invoice from this earlier proof, which counts as sent.
    MissingInvoice { proof: PathBuf },
    /// The buyer's pages have `invoiced` another amount for the previous period than the proof has `assumed`.
    UninvoicedAmount {
        period: Period,
        assumed: i128,
        invoiced: i128,
    },
    /// A page or a folder of pages can't be read, so what it has charged is unknown.
    UnreadableInvoice { file: PathBuf, why: String },
    /// An earlier bill counts as sent, although it couldn't be invoiced. Its proof may be gone.
    UnfinishedProof { proof: Option<PathBuf> },
    /// A release before causes has made the bill, and its period goes on.
    PeriodNotEnded { period: Period },
}

impl causes::Cause for Cause {
    const NAMES: &'static [&'static str] = &[
        OTHER_RECIPIENT,
        OTHER_VAT_RATE,
        UNKNOWN_VAT_RATE,
        IMPLAUSIBLE_VAT_RATE,
        FEE_WITHOUT_PPA,
        MISSING_INVOICE,
        UNREADABLE_INVOICE,
        UNFINISHED_PROOF,
        PERIOD_NOT_ENDED,
    ];

    fn name(&self) -> &'static str {
        match self {
            Cause::OtherRecipient { .. } => OTHER_RECIPIENT,
            Cause::OtherVatRate { .. } => OTHER_VAT_RATE,
            Cause::UnknownVatRate { .. } => UNKNOWN_VAT_RATE,
            Cause::ImplausibleVatRate { .. } => IMPLAUSIBLE_VAT_RATE,
            Cause::FeeWithoutPpa { .. } => FEE_WITHOUT_PPA,
            Cause::MissingInvoice { .. } | Cause::UninvoicedAmount { .. } => MISSING_INVOICE,
            Cause::UnreadableInvoice { .. } => UNREADABLE_INVOICE,
            Cause::UnfinishedProof { .. } => UNFINISHED_PROOF,
            Cause::PeriodNotEnded { .. } => PERIOD_NOT_ENDED,
        }
    }
}

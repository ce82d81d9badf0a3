//! The keys that only an operated community needs.

use serde::Deserialize;

use super::period::Day;

/// `[operation]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct OperationBlock {
    pub(crate) from: Day,
    pub(crate) until: Option<Day>,
    pub(crate) id: Option<String>,
    pub(crate) variant: Option<String>,
    #[serde(default)]
    pub(crate) invoice_prefix: String,
    #[serde(default)]
    pub(crate) issuer: IssuerBlock,
}

/// Who issues the invoices.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct IssuerBlock {
    pub(crate) name: Option<String>,
    pub(crate) address: Option<String>,
    pub(crate) iban: Option<String>,
    pub(crate) tax_id: Option<String>,
    pub(crate) payment: Option<String>,
    pub(crate) vat_note: Option<String>,
}

/// What the ledger and the invoices need of a `[[member]]`.
#[derive(Clone, Debug, Default)]
pub(crate) struct Contact {
    pub(crate) id: Option<String>,
    pub(crate) address: Option<String>,
    pub(crate) iban: Option<String>,
    pub(crate) tax_id: Option<String>,
    pub(crate) vat_note: Option<String>,
    /// Whether it has `meters = []`.
    pub(crate) is_unmetered: bool,
}

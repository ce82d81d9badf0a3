//! A seller's invoice to one buyer of its PPAs.
//!
//! ```text
//! seller's proof ─ Supply ─┬─ Invoice ─ Amounts ─ page, JSON
//!              Letterhead ─┘     └─ compared with the Supply of either party's proof
//! ```
//!
//! The seller's proof shows all its customers, so it isn't sent along. Instead the page embeds the
//! [`Invoice`] from which it was rendered. A verifier renders that again, and compares its [`Supply`] with a
//! proof of its own.

mod amounts;
mod compare;
mod json;
mod page;
mod supply;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

pub use compare::{Comparison, Difference, OtherCorrection};
pub use page::{PageError, is_page};
pub use supply::{Line, Part, Sum, Supply, buyers, ppa_of, when};

/// The format that a page names. It fixes the page's bytes, and with them the rounding.
pub const FORMAT: &str = "gridseal-ppa-invoice/1";

/// The format of a page with two VAT rates. Other pages keep the first format, which more verifiers read.
const FORMAT_WITH_TWO_RATES: &str = "gridseal-ppa-invoice/2";

/// The format of a page that names causes, estimates or an offset as its zone.
const FORMAT_WITH_CAUSES: &str = "gridseal-ppa-invoice/3";

/// Everything that a page is rendered from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Invoice {
    pub number: String,
    /// The day of issue, such as `2027-01-04`.
    pub date: String,
    pub letterhead: Letterhead,
    pub supply: Supply,
    /// In millionths. It is set only if the corrections have another rate than the other items, which have
    /// the letterhead's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub correction_vat_rate: Option<u32>,
    /// The names of the invoice's own causes that the seller has accepted. Those of its bill are in the supply.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub accepted: BTreeSet<String>,
    /// Whether it shows a zone such as `Etc/GMT-1` as `UTC+1`, which the first two formats don't.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub shows_offsets: bool,
}

/// What the seller adds for one customer. No proof covers it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Letterhead {
    /// The issuer's name, and further lines such as its address.
    pub issuer: Vec<String>,
    pub recipient: Vec<String>,
    /// The payment instructions.
    pub payment: Vec<String>,
    /// Remarks on VAT, such as the reason for an exemption.
    pub vat_notes: Vec<String>,
    pub currency: String,
    /// In millionths.
    pub vat_rate: u32,
    /// In millionths of the currency, without VAT.
    pub monthly_fee: i64,
}

/// Why an invoice's figures give no page.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Malformed {
    #[error("its day of issue is no date")]
    Date,
    #[error("it has no period, an invalid one, or two that overlap")]
    Period,
    #[error("it lists PPA {0} twice")]
    Repeated(String),
    #[error("it deducts an earlier charge for PPA {0} from a period that it bills for the first time")]
    Deduction(String),
    #[error("it says that a negative amount of energy was billed before for PPA {0}")]
    Negative(String),
    #[error("its figures are too large")]
    TooLarge,
}

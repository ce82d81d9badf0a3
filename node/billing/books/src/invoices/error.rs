//! Why there is no invoice. Unlike a cause, none of this can be accepted.

use std::collections::BTreeSet;
use std::path::PathBuf;

use formatting::list;
use proofs::bill::Invalid;
use proofs::bill::ppa_invoice::Malformed;

use super::differences::Outdated;
use crate::files::FileError;

/// Why a proof gives no invoice.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "each variant's message describes it")]
pub enum Error {
    #[error("the proof is invalid: {0}")]
    Invalid(#[from] Invalid),
    #[error("the bill is NOT FOR PAYMENT: {0}")]
    NoAmount(&'static str),
    #[error("the bill is not final: {0}")]
    NotFinal(String),
    #[error("the bill is a draft")]
    Draft,
    #[error("no quorum of voters has confirmed the bill")]
    Unconfirmed,
    #[error(
        "no quorum of voters has confirmed the earlier bill that it continues, so that one can't have been invoiced"
    )]
    EarlierUnconfirmed,

    #[error("this is a bill of {0}, which the letterhead lists as a customer")]
    SellerIsCustomer(String),
    #[error("this bill of {0} has no sale under a PPA, no correction of one, and no fee to charge")]
    NoSale(String),
    #[error(
        "this bill has nothing to charge {buyer}; these need an invoice: {}",
        list(customers)
    )]
    NothingToCharge {
        buyer: String,
        customers: BTreeSet<String>,
    },
    #[error("this proof continues a bill that wasn't final, and leaves out what that one charged")]
    NothingBeyondDraft,
    #[error("several buyers need an invoice")]
    SeveralBuyers(BTreeSet<String>),
    #[error("it lacks this buyer")]
    NoLetterhead(String),

    #[error("no page at hand has charged what this proof charges {0}")]
    NothingToAmend(String),
    #[error("there is no difference from {}, so nothing more is due", .0.display())]
    NoDifference(PathBuf),
    #[error("no energy or price has changed")]
    OnlyLetterheadDiffers(Outdated),

    #[error("the invoice can't be written: {0}")]
    Malformed(#[from] Malformed),
    #[error("{}: it exists, and is no invoice of this command", .0.display())]
    NoInvoiceThere(PathBuf),
    #[error("{}: it is another invoice", .0.display())]
    OtherInvoiceThere(PathBuf),
    #[error(transparent)]
    File(#[from] FileError),
}

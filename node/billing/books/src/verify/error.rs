//! Why a verification fails.

use std::fmt::Display;
use std::path::{Path, PathBuf};

use ledger::crypto::digest::ClusterId;
use ledger::query::certificate::VerifyError;
use proofs::bill::Period;
use proofs::bill::ppa_invoice::{Difference, PageError};

use crate::files::FileError;

/// Why something isn't proved.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "each variant's message describes it")]
pub enum Error {
    /// The error of one among several files or proofs.
    #[error("{place}: {error}")]
    At { place: String, error: Box<Error> },
    #[error(transparent)]
    File(#[from] FileError),

    #[error("not a proof as returned by balancing.proof: {0}")]
    NoSealProof(serde_json::Error),
    #[error("not a single response of market.clearing: {0}")]
    NoClearing(serde_json::Error),
    #[error("not the proof of a bill: {0}")]
    NoBillProof(serde_json::Error),
    #[error(
        "found no proof of an invoice: name the page together with its NAME.proof.json. Drafts have no proofs"
    )]
    NoInvoiceProof,

    #[error("the proof is invalid: {0}")]
    Invalid(String),
    #[error("the proof is invalid: {0}. No endorsement in the proof links its voters to the genesis")]
    Unlinked(VerifyError),
    #[error("the proof belongs to cluster {named}, but the genesis belongs to cluster {own}")]
    OtherCluster { named: ClusterId, own: ClusterId },
    #[error(
        "ABANDONED: it is not final. The cluster was recovered, and kept no block after {last_kept}, as the \
         generation.json beside the genesis shows"
    )]
    Abandoned { last_kept: u64 },
    #[error(
        "the cluster was recovered several times since this proof was made, and may have abandoned its run"
    )]
    MayBeAbandoned,

    #[error("the bill is not final: {0}")]
    NotFinal(String),
    /// It has the bill's notices.
    #[error("this is a draft, and no bill to pay:\n{}", .0.join("\n"))]
    Draft(Vec<String>),
    #[error("the field `bill` is not the bill of the field `proof`")]
    OtherBill,
    #[error("this bill doesn't carry the corrections since the earlier one that you have named")]
    OtherBaseline,
    #[error("{} is not the bill of this proof: it was changed, or made from another proof", .0.display())]
    OtherDocument(PathBuf),

    #[error(transparent)]
    Page(#[from] PageError),
    #[error(transparent)]
    Difference(#[from] Box<Difference>),
    #[error("the proof's bill is NOT FOR PAYMENT: {0}")]
    NoAmount(&'static str),
    #[error("NOT COMPARED: its corrections for {when}, because the proof lacks that period")]
    Uncompared { period: Period, when: String },

    #[error("another proof has the same invoice number; verify them separately")]
    RepeatedNumber,
    #[error("it is not the invoice of any of these proofs")]
    PageWithoutProof,
    #[error("it is not the invoice of its proof: it was changed, or made from another proof")]
    OtherPage,
    #[error("a table is verified with the proofs and pages of all invoices of its run, and no others")]
    TableWithoutRun,
    #[error("it is not the table of these invoices: it was changed, or made from another run")]
    OtherTable,
}

impl Error {
    pub(super) fn invalid(why: impl Display) -> Error {
        Error::Invalid(why.to_string())
    }

    pub(super) fn at(self, place: impl Display) -> Error {
        Error::At {
            place: place.to_string(),
            error: Box::new(self),
        }
    }

    pub(super) fn in_file(self, file: &Path) -> Error {
        self.at(file.display())
    }

    /// The error without its place.
    pub fn root(&self) -> &Error {
        match self {
            Error::At { error, .. } => error.root(),
            other => other,
        }
    }

    /// Whether the user has probably named the wrong file, so that nothing was disproved.
    pub fn is_wrong_file(&self) -> bool {
        match self.root() {
            Error::File(_) | Error::NoInvoiceProof => true,
            Error::NoSealProof(error) => !error.is_data(),
            _ => false,
        }
    }
}

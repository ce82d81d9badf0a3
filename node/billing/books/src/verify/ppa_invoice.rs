//! Verifies a seller's invoice against the proof of a bill of either party.

use std::path::{Path, PathBuf};

use proofs::bill::ppa_invoice::{Invoice, OtherCorrection, PageError, when};
use proofs::bill::{Bill, Proof};

use super::error::Error;

/// A seller's invoice, all of whose lines of energy agree with a proof.
pub struct ComparedInvoice {
    /// Where its page is.
    pub file: PathBuf,
    /// What the page shows.
    pub invoice: Invoice,
    /// Its type, number and total.
    pub summary: String,
    /// Set if it deducts something else than the proof's earlier bill has.
    pub other_correction: Option<OtherCorrection>,
}

/// Checks a page against a verified proof and its bill.
pub(super) fn check(file: &Path, page: &str, proof: &Proof, bill: &Bill) -> Result<ComparedInvoice, Error> {
    let invoice = Invoice::of_page(page)?;
    if let Some(why) = bill.why_no_amount() {
        return Err(Error::NoAmount(why));
    }

    let comparison = invoice.supply.compare(proof)?;
    if let Some(period) = comparison.uncompared {
        let when = when(&period, invoice.supply.epoch_ms);
        return Err(Error::Uncompared { period, when });
    }

    Ok(ComparedInvoice {
        file: file.to_owned(),
        summary: invoice.summary().map_err(PageError::from)?,
        invoice,
        other_correction: comparison.other_correction,
    })
}

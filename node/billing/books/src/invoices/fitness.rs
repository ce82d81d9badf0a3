//! Decides whether a proof is fit for an invoice.

use proofs::bill::{Bill, Proof, Unconfirmed};

use super::error::Error;

pub(super) fn check(proof: &Proof) -> Result<(), Error> {
    let bill = Bill::of(proof)?;
    if let Some(why) = bill.why_no_amount() {
        return Err(Error::NoAmount(why));
    }
    // This comes before finality, because a draft never counts as sent, and any other proof does.
    if bill.is_draft() {
        return Err(Error::Draft);
    }
    if let Some(why) = bill.why_not_final() {
        return Err(Error::NotFinal(why));
    }

    match bill.why_unconfirmed() {
        None => Ok(()),
        Some(Unconfirmed::Earlier) => Err(Error::EarlierUnconfirmed),
        Some(_) => Err(Error::Unconfirmed),
    }
}

/// Whether a fit proof continues a bill that was unfit. It has confirmed that bill, so only finality is open.
pub(super) fn continues_unfinished(proof: &Proof) -> bool {
    proof
        .since
        .as_ref()
        .is_some_and(|since| !since.earlier.is_final())
}

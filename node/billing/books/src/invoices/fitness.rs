//! Decides whether a proof is fit for an invoice.

use crate::cli::Failure;
use server::bill::{Bill, Invalid, Proof, Unconfirmed};

/// Why it isn't, and how to get one that is.
pub(super) fn why_unfit(proof: &Proof) -> Result<Option<String>, Failure> {
    // Under another name, the draft would stay in the folder and count as sent.
    const AGAIN: &str = "again with --wait, the same --out and --force";

    let bill = Bill::of(proof).map_err(invalid)?;
    Ok(if let Some(why) = bill.why_no_amount() {
        Some(format!("the bill is NOT FOR PAYMENT: {why}"))
    } else if let Some(why) = bill.why_not_final() {
        Some(format!(
            "the bill is not final: {why}. Seal its period, and make it {AGAIN}"
        ))
    } else if bill.why_unconfirmed() == Some(Unconfirmed::Earlier) {
        Some(format!(
            "no quorum of voters has confirmed the earlier bill that it continues, so that one can't have been invoiced. \
             If it is a draft, delete its proof, and make this bill {AGAIN}"
        ))
    } else if bill.why_unconfirmed().is_some() {
        Some(format!(
            "no quorum of voters has confirmed the bill. Make it {AGAIN}"
        ))
    } else {
        None
    })
}

/// Whether a fit proof continues a bill that was unfit. It has confirmed that bill, so only finality is open.
pub(super) fn continues_draft(proof: &Proof) -> bool {
    let baseline = proof.since.as_ref().map(|since| Bill::of(&since.earlier));
    matches!(baseline, Some(Ok(bill)) if !bill.is_final())
}

pub(super) fn invalid(why: Invalid) -> Failure {
    Failure::Refused(format!("the proof is invalid: {why}"))
}

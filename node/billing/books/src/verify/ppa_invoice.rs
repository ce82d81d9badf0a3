//! Verifies a seller's invoice against the proof of a bill of either party.

use std::fmt::Display;
use std::path::Path;

use crate::cli::{Failure, text};
use server::bill::ppa_invoice::Invoice;
use server::bill::{Bill, Proof};

/// An invoice that agrees with a proof.
pub(super) struct Verdict {
    pub(super) words: String,
    /// Whether the proof has all its periods.
    pub(super) is_compared: bool,
}

/// Checks a page against a verified proof and its bill.
pub(super) fn check(file: &Path, page: &str, proof: &Proof, bill: &Bill) -> Result<Verdict, Failure> {
    let refused = |why: &dyn Display| {
        Failure::Refused(text::printable(&format!("{}: {why}", file.display())).into_owned())
    };
    let invoice = Invoice::of_page(page).map_err(|why| refused(&why))?;
    if let Some(why) = bill.why_no_amount() {
        return Err(refused(&format!("the proof's bill is NOT FOR PAYMENT: {why}")));
    }
    let comparison = invoice.supply.compare(proof).map_err(|difference| {
        if bill.is_final() {
            return refused(&difference);
        }
        refused(&format!(
            "{difference}. The proof is not final, so make it again with --wait first"
        ))
    })?;

    let mut lines = vec![
        format!(
            "{} agrees with this proof: {}, from {} to {}.",
            file.display(),
            invoice.summary().map_err(|why| refused(&why))?,
            invoice.supply.seller,
            invoice.supply.buyer
        ),
        "The page shows exactly its stated figures. Each PPA's energy, price and net amount were compared, and none is omitted."
            .to_owned(),
    ];
    if let Some(period) = &comparison.uncompared {
        lines.push(format!(
            "NOT COMPARED: its corrections for {period}, because the proof lacks that period. Make your bill with --since to include it."
        ));
    }
    if let Some(warning) = &comparison.warning {
        lines.push(format!("Warning: {warning}."));
    }
    lines.push(
        "Not proved: the VAT, the fee, the currency, the number and day of issue, names and addresses, the bank account, \
         and what was charged before."
            .to_owned(),
    );

    Ok(Verdict {
        words: Vec::from_iter(lines.iter().map(|line| text::printable(line))).join("\n"),
        is_compared: comparison.uncompared.is_none(),
    })
}

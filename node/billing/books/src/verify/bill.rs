//! Verifies the proof of a bill against a genesis, and that the given documents are its bill.
//!
//! [`Bill::verify`] checks the proof, and [its module](proofs::bill) explains what that proves and what it
//! doesn't. This file compares the documents and the earlier bill, and refuses what isn't for payment.

use std::path::{Path, PathBuf};

use ledger::Genesis;
use proofs::bill::ppa_invoice::{OtherCorrection, is_page};
use proofs::bill::{Bill, Proof};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::error::Error;
use super::ppa_invoice::{self, ComparedInvoice};
use super::recoveries::Recoveries;

/// A saved response of `balancing.bill`. Unlike `BillWithProof`, it keeps the bill as it was claimed, so that
/// any change is detected.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Response {
    bill: Value,
    proof: Proof,
    /// A node's remark, which no proof covers.
    #[serde(rename = "estimatedPartners")]
    _estimated_partners: Option<IgnoredAny>,
}

/// The fields by which a file is recognized.
#[derive(Deserialize)]
struct Outline {
    format: Option<String>,
    bill: Option<IgnoredAny>,
}

/// Whether the text claims to be a bill's proof, alone or with its bill.
pub fn is_proof(text: &str) -> bool {
    // A proof as `bill` writes it is recognized without a pass over all of it.
    if text.starts_with("{\"format\":\"gridseal-bill/") {
        return true;
    }
    text.contains("\"gridseal-bill/")
        && serde_json::from_str(text)
            .is_ok_and(|outline: Outline| outline.format.is_some() || outline.bill.is_some())
}

/// The proof, and the bill that came with it.
fn parse_both(text: &str) -> Result<(Proof, Option<Value>), Error> {
    Proof::parse(text).map(|proof| (proof, None)).or_else(|error| {
        let response: Response = serde_json::from_str(text).map_err(|_| Error::NoBillProof(error))?;
        Ok((response.proof, Some(response.bill)))
    })
}

/// Reads a proof without checking it.
///
/// # Errors
/// The text is neither a proof nor a response with one.
pub fn parse(text: &str) -> Result<Proof, Error> {
    parse_both(text).map(|(proof, _)| proof)
}

/// What a recipient has to accept, because it isn't proved.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "name", rename_all = "kebab-case")]
pub enum Cause {
    /// No quorum has confirmed that the bill leaves nothing out.
    Unconfirmed,
    /// A seller's invoice charges more for a corrected period than that has changed since the recipient's
    /// earlier bill.
    ExcessCorrection {
        /// The invoice.
        file: PathBuf,
        /// The period, and both amounts.
        #[serde(flatten)]
        correction: OtherCorrection,
    },
}

impl causes::Cause for Cause {
    const NAMES: &'static [&'static str] = &["unconfirmed", "excess-correction"];

    fn name(&self) -> &'static str {
        match self {
            Cause::Unconfirmed => "unconfirmed",
            Cause::ExcessCorrection { .. } => "excess-correction",
        }
    }
}

/// A final bill whose proof holds, and whose documents agree with it.
pub struct Verdict {
    /// The proof that was checked.
    pub proof: Proof,
    /// What was computed from it.
    pub bill: Bill,
    /// The files that show this bill.
    pub documents: Vec<PathBuf>,
    /// The sellers' invoices among the files.
    pub invoices: Vec<ComparedInvoice>,
}

impl Verdict {
    /// What still keeps it from being valid, unless the recipient accepts it.
    pub fn causes(&self) -> Vec<Cause> {
        let mut causes = Vec::new();
        if !self.bill.is_confirmed() {
            causes.push(Cause::Unconfirmed);
        }

        // Less is harmless, and usual if the recipient's earlier bill was made after the correction.
        for invoice in &self.invoices {
            if let Some(correction) = &invoice.other_correction
                && correction.charged > correction.changed
            {
                causes.push(Cause::ExcessCorrection {
                    file: invoice.file.clone(),
                    correction: correction.clone(),
                });
            }
        }
        causes
    }
}

/// Checks a proof and its documents. `earlier` is the proof of the last bill that the user received.
///
/// # Errors
/// The first thing that isn't proved.
pub fn check(
    proof: &str,
    documents: &[(&Path, &str)],
    genesis: &Genesis,
    recoveries: &Recoveries,
    earlier: Option<&Proof>,
) -> Result<Verdict, Error> {
    let (proof, claimed) = parse_both(proof)?;
    let bill = Bill::verify(&proof, genesis).map_err(Error::invalid)?;

    // Release 0.2.0 didn't say whether a bill is final.
    let legacy = bill.without_finality();
    let forms = || std::iter::once(&bill).chain(&legacy);
    if claimed.is_some_and(|claimed| forms().all(|form| claimed != serde_json::json!(form))) {
        return Err(Error::OtherBill);
    }

    // No signature says which version of the earlier bill was sent, so only the user's own copy can.
    let based_on = proof.since.as_ref().map(|since| since.earlier.reference());
    if earlier.is_some_and(|earlier| based_on != Some(earlier.baseline(&proof.period).reference())) {
        return Err(Error::OtherBaseline);
    }

    let (pages, documents): (Vec<&(&Path, &str)>, Vec<_>) =
        documents.iter().partition(|(_, text)| is_page(text));
    let mut shown_by = Vec::new();
    for &(file, document) in documents {
        if !forms().any(|form| form.is_shown_by(document)) {
            return Err(Error::OtherDocument(file.to_owned()));
        }
        shown_by.push(file.to_owned());
    }

    // An invoice must not be blamed for its difference from a draft.
    check_is_payable(&proof, &bill, recoveries)?;
    let mut invoices = Vec::new();
    for &(file, page) in pages {
        let compared = ppa_invoice::check(file, page, &proof, &bill);
        invoices.push(compared.map_err(|error| error.in_file(file))?);
    }

    Ok(Verdict {
        proof,
        bill,
        documents: shown_by,
        invoices,
    })
}

fn check_is_payable(proof: &Proof, bill: &Bill, recoveries: &Recoveries) -> Result<(), Error> {
    // The earlier bill may be abandoned, since that is one reason to correct it.
    for period in std::iter::once(proof).chain(proof.corrected()) {
        recoveries.check_block(&period.lineage(), period.newest_block())?;
    }

    if let Some(why) = bill.why_not_final() {
        return Err(Error::NotFinal(why));
    }
    if bill.is_draft() {
        return Err(Error::Draft(bill.notices()));
    }
    Ok(())
}

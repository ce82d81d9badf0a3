//! Verifies the proof of a bill against a genesis, and that the given documents are its bill.
//!
//! [`Bill::verify`] checks the proof, and its module (`node/core/proofs/src/bill/mod.rs`) explains what that
//! proves and what it doesn't. This file compares the documents and the earlier bill, and words the verdict.
//! The caller then refuses a bill that is unconfirmed or not final, as the options demand.

use std::path::Path;

use ledger::Genesis;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;

use super::ppa_invoice;
use crate::cli::{Failure, text};
use server::bill::ppa_invoice::is_page;
use server::bill::{Bill, Format, Proof};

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
pub(super) fn is_proof(text: &str) -> bool {
    // A proof as `bill` writes it is recognized without a pass over all of it.
    if text.starts_with("{\"format\":\"gridseal-bill/") {
        return true;
    }
    text.contains("\"gridseal-bill/")
        && serde_json::from_str(text)
            .is_ok_and(|outline: Outline| outline.format.is_some() || outline.bill.is_some())
}

/// The proof, and the bill that came with it.
fn parse_both(text: &str) -> Result<(Proof, Option<Value>), String> {
    Proof::parse(text).map(|proof| (proof, None)).or_else(|error| {
        let response: Response =
            serde_json::from_str(text).map_err(|_| format!("not the proof of a bill: {error}"))?;
        Ok((response.proof, Some(response.bill)))
    })
}

/// Reads a proof without checking it.
pub(in crate::cli) fn parse(text: &str) -> Result<Proof, String> {
    parse_both(text).map(|(proof, _)| proof)
}

/// A proof that holds, and whose documents agree with it.
pub(super) struct Verdict {
    /// The bill and what was proved, in words.
    pub(super) words: String,
    pub(super) bill: Bill,
    /// Whether the proof has all periods of the sellers' invoices among the documents; `None` if there is no
    /// such invoice.
    pub(super) is_compared: Option<bool>,
}

/// Checks a proof and its documents. `earlier` is the proof of the last bill that the user received.
pub(super) fn check(
    proof: &str,
    documents: &[(&Path, &str)],
    genesis: &Genesis,
    earlier: Option<&Proof>,
) -> Result<Verdict, Failure> {
    let (proof, claimed) = parse_both(proof).map_err(Failure::Refused)?;
    let bill = Bill::verify(&proof, genesis)
        .map_err(|why| Failure::Refused(format!("the proof is invalid: {why}")))?;

    let forms = Forms {
        current: &bill,
        legacy: bill.without_finality(),
    };
    if claimed.is_some_and(|claimed| !forms.has_json(&claimed)) {
        return Err(Failure::Refused(
            "the field `bill` is not the bill of the field `proof`".to_owned(),
        ));
    }

    // No signature says which version of the earlier bill was sent, so only the user's own copy can.
    let based_on = proof.since.as_ref().map(|since| since.earlier.reference());
    if earlier.is_some_and(|earlier| based_on != Some(earlier.baseline(&proof.period).reference())) {
        return Err(Failure::Refused(
            "--since: this bill doesn't carry the corrections since that one".to_owned(),
        ));
    }

    let mut words = bill.render(Format::Text) + "\n";
    let mut invoices = Vec::new();
    for (file, document) in documents {
        if is_page(document) {
            invoices.push(ppa_invoice::check(file, document, &proof, &bill)?);
        } else {
            words += &forms.check_document(file, document)?;
        }
    }

    words += &what_is_proved(&proof, &bill);
    if let Some(reference) = based_on
        && earlier.is_none()
    {
        words += &format!(
            "\nNot checked: that the earlier bill, reference {reference}, is the one that you received; add --since with its proof."
        );
    }
    if let Some(since) = &proof.since {
        let first = since.earlier.period.first.min(proof.period.first);
        words += &format!(
            "\nNot compared: any period that this bill doesn't show, such as those before epoch {first}."
        );
    }

    if let Some(warning) = proof.meter_gaps() {
        words += &format!("\nWarning: {}.", text::printable(&warning));
    }

    for invoice in &invoices {
        words += &format!("\n\n{}", invoice.words);
    }
    let is_compared = if invoices.is_empty() {
        None
    } else {
        Some(invoices.iter().all(|invoice| invoice.is_compared))
    };
    Ok(Verdict {
        words,
        bill,
        is_compared,
    })
}

/// The forms in which a verified bill may have been sent.
struct Forms<'a> {
    current: &'a Bill,
    /// As release 0.2.0 wrote it, without saying whether it is final.
    legacy: Option<Bill>,
}

impl Forms<'_> {
    fn has_json(&self, claimed: &Value) -> bool {
        let mut forms = std::iter::once(self.current).chain(&self.legacy);
        forms.any(|form| *claimed == serde_json::json!(form))
    }

    /// Renders the bill again in each format until one is the document, and returns a line that says so.
    fn check_document(&self, file: &Path, document: &str) -> Result<String, Failure> {
        // Mail and editors change line endings.
        let fits = |form: &Bill| {
            Format::VERIFIED
                .iter()
                .any(|format| form.render(*format).lines().eq(document.lines()))
        };
        let is_current = fits(self.current);
        if !is_current && !self.legacy.as_ref().is_some_and(fits) {
            return Err(Failure::Refused(format!(
                "{} is not the bill of this proof: it was changed, or made from another proof",
                file.display()
            )));
        }

        let lack = if is_current || self.current.is_final() {
            ""
        } else {
            ", without the notice that it is not final"
        };
        Ok(format!("{} is this bill{lack}.\n", file.display()))
    }
}

/// What a verified proof shows about its own bill, and what it doesn't.
fn what_is_proved(proof: &Proof, bill: &Bill) -> String {
    let verdict = if !bill.is_confirmed() {
        "VALID BUT UNCONFIRMED: enough of the cluster's nodes signed this bill's energy.\n\
         Their keys can be traced to your genesis file, and the sums were computed again here.\n\
         Not proved: the contracts' terms, that no seal is missing or outdated, or that the meters told the truth."
    } else if !bill.is_final() {
        "VALID BUT NOT FINAL: enough of the cluster's nodes signed this bill's energy, and confirmed its contracts' terms.\n\
         Their keys can be traced to your genesis file.\n\
         The sums were computed again here, but may change with the seals that are still to come. Ask for a final bill.\n\
         Not proved: that the meters told the truth."
    } else {
        "VALID: enough of the cluster's nodes signed this bill's energy, and confirmed its contracts' terms.\n\
         They also confirmed that no certified seal is missing or outdated.\n\
         Their keys can be traced to your genesis file, and the sums were computed again here.\n\
         Not proved: that the meters told the truth, or that no later correction exists."
    };

    let mut words = verdict.to_owned();
    if proof.has_fills() || proof.corrected().is_some_and(Proof::has_fills) {
        words += "\nThe market trades are those of auctions that the nodes signed. The imbalance was computed again from them and the seals.\n";
        words += if bill.is_confirmed() {
            "The nodes confirmed that no auction is left out."
        } else {
            "Not proved: that no auction is left out."
        };
    }
    words + &format!("\nThe bill shows the ledger as of block {}.", proof.as_of)
}

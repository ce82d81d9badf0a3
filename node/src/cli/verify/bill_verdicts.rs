//! Says what is proved of bills and invoices, and what isn't.

use std::collections::BTreeSet;

use books::verify::ComparedInvoice;
use books::verify::bill::Verdict;
use books::verify::community::{Invoices, Proved, Run};
use proofs::bill::{Bill, Format, Proof, invoice};

use super::wording;

/// The bill, and what was proved. `has_earlier` says whether the user has named the earlier bill.
pub(super) fn bill(verdict: &Verdict, has_earlier: bool) -> String {
    let Verdict { proof, bill, .. } = verdict;
    let mut words = bill.render(Format::Text) + "\n";
    for file in &verdict.documents {
        words += &format!("{} is this bill.\n", file.display());
    }
    words += &what_is_proved(proof, bill);

    if let Some(since) = &proof.since {
        if !has_earlier {
            words += &format!(
                "\nNot checked: that the earlier bill, reference {}, is the one that you received; add --since with its proof.",
                since.earlier.reference()
            );
        }
        let first = since.earlier.period.first.min(proof.period.first);
        words += &format!(
            "\nNot compared: any period that this bill doesn't show, such as those before epoch {first}."
        );
    }
    if proof.causes().is_empty()
        && let Some(gaps) = proof.meter_gaps()
    {
        words += &format!("\nNote: {}.", formatting::printable(&gaps));
    }

    for compared in &verdict.invoices {
        words += &format!("\n\n{}", sellers_invoice(compared));
    }
    words
}

/// What a verified proof shows about its own bill, and what it doesn't.
fn what_is_proved(proof: &Proof, bill: &Bill) -> String {
    let verdict = if !bill.is_confirmed() {
        "VALID BUT UNCONFIRMED: enough of the cluster's nodes signed this bill's energy.\n\
         Their keys can be traced to your genesis file, and the sums were computed again here.\n\
         Not proved: the contracts' terms, that no seal is missing or outdated, or that the meters told the truth."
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

fn sellers_invoice(compared: &ComparedInvoice) -> String {
    let supply = &compared.invoice.supply;
    let mut lines = vec![
        format!(
            "{} agrees with this proof: {}, from {} to {}.",
            compared.file.display(),
            compared.summary,
            supply.seller,
            supply.buyer
        ),
        "The page shows exactly its stated figures. Each PPA's energy, price and net amount were compared, and none is omitted."
            .to_owned(),
    ];
    lines.extend(compared.invoice.notices());
    if let Some(correction) = &compared.other_correction {
        lines.push(format!(
            "Note: {}.",
            wording::other_correction(correction, supply.epoch_ms)
        ));
    }
    lines.push(
        "Not proved: the VAT, the fee, the currency, the number and day of issue, names and addresses, the bank account, \
         and what was charged before."
            .to_owned(),
    );

    // The page's own texts must not be able to add a line.
    Vec::from_iter(lines.iter().map(|line| formatting::printable(line))).join("\n")
}

pub(super) fn community(run: &Run) -> String {
    let verified = &run.invoices;
    let all: Vec<_> = verified.values().collect();
    let mut words = match all[..] {
        [Proved { proof, letterhead }] => format!(
            "{}\nVALID: enough of the cluster's nodes computed and signed this invoice, in run {} of {}.\n\
             Their keys can be traced to your genesis file.\n{}\n",
            invoice::text(&proof.invoice),
            proof.head.number,
            proof.head.community,
            match letterhead {
                Some(_) => "The page shows exactly these figures.",
                None => "No page was checked; name it after the proof.",
            }
        ),
        _ => format!(
            "VALID: enough of the cluster's nodes computed and signed these {} invoices.\n\
             Their keys can be traced to your genesis file.\n{} pages show exactly their figures.\n",
            all.len(),
            all.iter().filter(|proved| proved.letterhead.is_some()).count()
        ),
    };

    if run.has_table {
        words += "The table has the amounts of the whole run.\n";
    }
    if all.iter().any(|proved| proved.proof.invoice.is_incomplete) {
        words += "Warning: meter values were missing, and count as 0.\n";
    }
    let letterheads = all.iter().filter_map(|proved| proved.letterhead.as_ref());
    for sentence in BTreeSet::from_iter(letterheads.filter_map(invoice::Letterhead::acceptance)) {
        words += &format!("{}\n", formatting::printable(&sentence));
    }

    for account in accounts(verified) {
        words += &format!(
            "NOT PROVED, so check before paying, {}\n",
            formatting::printable(&account)
        );
    }
    words
        + "Not proved: names, addresses, bank details and the day of issue, or that the meters told the truth."
}

/// The bank accounts that money would go to. No signature covers them, so the verdict lists them.
fn accounts(verified: &Invoices) -> BTreeSet<String> {
    let mut accounts = BTreeSet::new();
    for Proved { proof, letterhead } in verified.values() {
        let Some(letterhead) = letterhead else { continue };

        // An account can be in any line of the issuer or of the payment instructions.
        let payee = [&letterhead.issuer[..], &letterhead.payment].concat().join(", ");
        if !payee.is_empty() {
            accounts.insert(format!("the issuer and its account: {payee}"));
        }

        // Among several invoices, only the members who are paid are listed.
        if !letterhead.iban.is_empty() && (verified.len() == 1 || proof.invoice.total < 0) {
            accounts.insert(format!(
                "the account of {}: {}",
                proof.invoice.member, letterhead.iban
            ));
        }
    }
    accounts
}

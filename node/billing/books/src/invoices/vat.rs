//! Gives a correction the VAT of the invoice that it amends.

use proofs::bill::ppa_invoice::{Invoice, Part};

use super::history::has_fee;

/// An invisible separator, which begins each note that is about a page's correction. The first format has one
/// list for all notes, and a later correction of the page's own period must not inherit these.
const REMARK: char = '\u{2063}';

/// Takes the rate and notes for the invoice's corrections from the one that first charged their period, and
/// names that one.
pub(super) fn inherit(invoice: &mut Invoice, first: &Invoice) {
    let rate = first.letterhead.vat_rate;
    let notes = own_notes(first);
    let has_new_items = invoice.supply.billed.as_ref().is_some_and(Part::has_changes)
        || has_fee(&invoice.supply, invoice.letterhead.monthly_fee);

    let letterhead = &mut invoice.letterhead;
    let mut remarks = vec![format!("The correction amends invoice {}.", first.number)];
    if has_new_items {
        if rate != letterhead.vat_rate {
            invoice.correction_vat_rate = Some(rate);
        }
        if notes != letterhead.vat_notes {
            let worded = notes.iter().filter(|note| !note.trim().is_empty());
            remarks.extend(worded.map(|note| format!("For the correction: {note}")));
        }
    } else {
        letterhead.vat_rate = rate;
        letterhead.vat_notes = notes;
    }

    let marked = remarks.iter().map(|remark| format!("{REMARK}{remark}"));
    letterhead.vat_notes.extend(marked);
}

/// A line of a letterhead's `vat_note`, which can then no longer be mistaken for a note about a correction.
pub fn unmarked(line: &str) -> String {
    line.trim_start_matches(REMARK).to_owned()
}

/// The notes that came from a letterhead's `vat_note`.
pub(super) fn own_notes(invoice: &Invoice) -> Vec<String> {
    let notes = invoice.letterhead.vat_notes.iter();
    notes.filter(|note| !note.starts_with(REMARK)).cloned().collect()
}

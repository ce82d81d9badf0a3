//! The items of an invoice from a run of version 1, which has two decimals, and one sum for each corrected
//! month.

use community::{Correction, Invoice};

use super::{amount_row, item, month_name, percent};
use crate::bill::invoice::{Letterhead, kwh, money};

pub(super) fn rows(invoice: &Invoice, letterhead: &Letterhead) -> Vec<Vec<String>> {
    let mut rows: Vec<_> = invoice
        .lines
        .iter()
        .map(|line| item(line, letterhead, 2).into())
        .collect();
    for vat in &invoice.vat {
        let text = format!("VAT of {} on {}", percent(vat.rate), money(vat.base));
        rows.push(amount_row(&text, &money(vat.amount)));
    }
    for correction in &invoice.corrections {
        rows.push(amount_row(&corrected(correction), &money(correction.amount)));
    }
    rows
}

fn corrected(correction: &Correction) -> String {
    let mut text = format!("Correction for {}", month_name(correction.month));
    for (wh, what) in [
        (correction.from_community, "bought"),
        (correction.to_community, "sold"),
    ] {
        if wh != 0 {
            let direction = if wh > 0 { "more" } else { "less" };
            text += &format!(", {} kWh {direction} {what}", kwh(wh.saturating_abs()));
        }
    }
    if correction.vat != 0 {
        text += &format!(", including {} VAT", money(correction.vat));
    }
    text
}

//! All amounts of a run as one table (RFC 4180), for the bank and the books.

use billing::Invoice;

use super::{Letterhead, money};
use crate::bill::render::csv::text;

/// A row for each invoice, and a last one for the community's account, with which each column of amounts adds up to zero.
pub fn csv(invoices: &[(Invoice, Letterhead)], is_draft: bool) -> String {
    let mut out =
        "kind,invoice,member,name,iban,month,currency,energy,fees,vat,rounding,total\r\n".to_owned();
    let mut add = |kind: &str, texts: [&str; 4], invoice: &Invoice, cents: [i64; 5]| {
        let (texts, amounts) = (texts.map(text).join(","), cents.map(money).join(","));
        out += &format!(
            "{kind},{texts},{},{},{amounts}\r\n",
            invoice.month,
            text(&invoice.currency)
        );
    };
    let mut account = [0; 5];
    for (invoice, letterhead) in invoices {
        let kind = match invoice.total {
            _ if is_draft => "draft",
            0 => "none",
            1.. => "collect",
            _ => "pay_out",
        };
        let number = if is_draft { "" } else { invoice.number.as_str() };
        let name = letterhead.recipient.first().unwrap_or(&invoice.member);
        let amounts = &invoice.amounts;
        let cents = [
            amounts.energy,
            amounts.fees,
            amounts.vat,
            amounts.rounding,
            invoice.total,
        ];
        add(
            kind,
            [number, &invoice.member, name, &letterhead.iban],
            invoice,
            cents,
        );
        account = std::array::from_fn(|column| account[column] - cents[column]);
    }
    if let Some((invoice, _)) = invoices.first() {
        add("community", [""; 4], invoice, account);
    }
    out
}

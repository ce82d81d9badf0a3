//! Finds VAT that doesn't fit what the file says about the issuer and the sellers.

use std::collections::BTreeMap;

use community::{Entry, Invoice, Item};
use study::Operation;

use super::Cause;
use crate::wording::is_blank;

pub(crate) fn check(operation: &Operation, invoices: &[Invoice]) -> Vec<Cause> {
    let terms = &operation.terms;
    let members = terms.members.iter().zip(&operation.members);
    let members = BTreeMap::from_iter(members.map(|(member, party)| (&member.id, (member, party))));
    let is_sale = |entry: &Entry| {
        matches!(entry.line.item, Item::SharedSold | Item::AgreementSold) && entry.line.energy > 0
    };

    let mut charged = Vec::new();
    let mut without_vat = Vec::new();
    let mut without_tax_id = Vec::new();
    for invoice in invoices {
        let Some((member, party)) = members.get(&invoice.member) else {
            continue;
        };
        // A correction has the rates of a month that is already billed.
        let entries = || {
            invoice
                .entries()
                .iter()
                .filter(|entry| entry.month == invoice.month)
        };

        let is_rate_implied = terms.tariffs[member.tariff].vat_community.entries.is_empty();
        let pays_vat = entries().any(|entry| entry.vat > 0 && !entry.line.item.is_sale());
        if pays_vat && is_rate_implied && is_blank(operation.issuer.tax_id.as_deref()) {
            charged.push(member.id.clone());
        }

        if !is_blank(party.vat_note.as_deref()) {
            continue;
        }
        let has_tax_id = !is_blank(party.tax_id.as_deref());
        if has_tax_id && entries().any(|entry| is_sale(entry) && entry.line.vat_rate == 0) {
            without_vat.push(member.id.clone());
        }
        if !has_tax_id && entries().any(|entry| is_sale(entry) && entry.line.vat_rate != 0) {
            without_tax_id.push(member.id.clone());
        }
    }

    let mut causes = Vec::new();
    if !charged.is_empty() {
        causes.push(Cause::ImpliedVat { members: charged });
    }
    if !without_vat.is_empty() {
        causes.push(Cause::SellersWithoutVat { members: without_vat });
    }
    if !without_tax_id.is_empty() {
        causes.push(Cause::SellersWithoutTaxId {
            members: without_tax_id,
        });
    }
    causes
}

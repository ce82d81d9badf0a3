//! Corrections line by line: a month's lines as they are now, less those that were billed.

use std::collections::BTreeMap;

use crate::calendar::overlap;
use crate::invoice::{Entry, Item};
use crate::terms::{Meter, Terms};

/// Returns the changes that lead from the `billed` lines to those that are `due`. Nothing is rounded, so a reversal is exact.
pub(crate) fn difference(billed: Vec<Entry>, due: Vec<Entry>) -> Vec<Entry> {
    let reversed = billed.into_iter().map(|mut entry| {
        for figure in [&mut entry.line.energy, &mut entry.line.amount, &mut entry.vat] {
            *figure = -*figure;
        }
        entry
    });
    let mut sums = BTreeMap::<_, Entry>::new();
    for mut entry in reversed.chain(due) {
        let line = &mut entry.line;
        if line.is_mean_price {
            line.price = 0;
        }
        let key = (
            line.vat_group(),
            line.item,
            line.partner.clone(),
            line.is_mean_price,
            line.price,
        );
        if let Some(other) = sums.remove(&key) {
            line.energy += other.line.energy;
            line.amount += other.line.amount;
            entry.vat += other.vat;
            entry.first_day = entry.first_day.min(other.first_day);
            entry.last_day = entry.last_day.max(other.last_day);
            entry.meters.extend(other.meters);
            entry.meters.sort();
            entry.meters.dedup();
        }
        sums.insert(key, entry);
    }
    let (mut changes, unchanged): (Vec<_>, Vec<_>) = sums
        .into_values()
        .partition(|entry| entry.line.energy != 0 || entry.line.amount != 0);
    // VAT is rounded by group, so an unchanged line's part of it can move by a cent.
    for entry in unchanged.into_iter().filter(|entry| entry.vat != 0) {
        let group = entry.line.vat_group();
        match changes.iter_mut().find(|other| other.line.vat_group() == group) {
            Some(other) => other.vat += entry.vat,
            None => changes.push(entry),
        }
    }
    changes
}

/// Whether a member was `billed` for a meter at a time that is now another member's, or outside its membership.
pub(crate) fn was_another_tenants(id: &str, billed: &[Meter], terms: &Terms) -> bool {
    billed.iter().any(|billed| {
        terms
            .members
            .iter()
            .any(|member| match overlap(&member.span, &billed.span) {
                kept if member.id == id => kept.as_ref() != Some(&billed.span),
                Some(span) => (member.meters.iter())
                    .any(|meter| meter.id == billed.id && overlap(&meter.span, &span).is_some()),
                None => false,
            })
    })
}

/// Removes the energy and the price from a correction.
pub(crate) fn withhold(entry: &mut Entry) {
    if entry.line.item != Item::MonthlyFee {
        (entry.line.energy, entry.line.price, entry.is_withheld) = (0, 0, true);
    }
}

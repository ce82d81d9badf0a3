//! Corrections line by line: a month's lines as they are now, less those that were billed.

use std::collections::BTreeMap;

use crate::calendar::overlap;
use crate::invoice::{Entry, Item};
use crate::terms::{Member, Meter, Terms};

/// Returns the changes that lead from the `billed` lines to those that are `due`. Nothing is rounded, so a
/// reversal is exact.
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

        // A mean price changes with the energy, so it must not keep a line from meeting its reversal.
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

/// Whether a member was `billed` for a meter at a time that is now another member's, or outside its
/// membership.
pub(crate) fn was_another_tenants(id: &str, billed: &[Meter], terms: &Terms) -> bool {
    // A later start or an earlier end of the whole community is no change of tenant.
    let end = terms.members.iter().map(|member| member.span.end).max();
    let period = terms.start..end.unwrap_or_default();

    let has_moved = |billed: &Meter, member: &Member| {
        let common = overlap(&member.span, &billed.span);
        if member.id == id {
            // The membership no longer includes all of the billed time.
            return common.and_then(|kept| overlap(&kept, &period)) != overlap(&billed.span, &period);
        }

        // Another member now has the meter for some of that time.
        let Some(common) = common else { return false };
        let mut meters = member.meters.iter();
        meters.any(|meter| meter.id == billed.id && overlap(&meter.span, &common).is_some())
    };
    billed
        .iter()
        .any(|billed| terms.members.iter().any(|member| has_moved(billed, member)))
}

/// Removes the energy and the price from a correction, where they would reveal another tenant's consumption.
pub(crate) fn withhold(entry: &mut Entry) {
    if entry.line.item != Item::MonthlyFee {
        entry.line.energy = 0;
        entry.line.price = 0;
        entry.is_withheld = true;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::calendar::{Calendar, Span};

    #[test]
    fn only_a_members_own_dates_suggest_another_tenant() {
        let is_withheld = |own: Span, community: Span| {
            let mut terms = Terms::new("EUR".to_owned(), Calendar::default(), community.start);
            for (id, span) in [("a", own), ("b", community)] {
                terms
                    .members
                    .push(Member::new(id.to_owned(), 0, span, Vec::new()));
            }
            was_another_tenants("a", &[Meter::new("A".to_owned(), 10..20)], &terms)
        };
        for shorter in [15..30, 20..30, 0..15] {
            assert!(is_withheld(shorter.clone(), 0..30));
            assert!(!is_withheld(shorter.clone(), shorter));
        }
    }
}

//! What a treasurer should check before a run is final.

use std::collections::{BTreeMap, BTreeSet};

use billing::{Direction, Entry, Invoice, Item, Meter, Month};
use protocol::response::books::run::BillingRun;
use study::{Operation, Party};

use super::run::describe_days;
use crate::cli::community::wording::some_of;
use server::bill::invoice::kwh;

/// A member's daily energy may change by this factor from one month to the next without a warning.
const USUAL_FACTOR: i64 = 3;
/// Smaller changes, in watt-hours a day, get no warning either.
const NEGLIGIBLE: i64 = 500;

fn warning(what: &str, names: &[impl AsRef<str>], remedy: &str) -> Option<String> {
    (!names.is_empty()).then(|| format!("{what}: {}. {remedy}", some_of(names)))
}

/// The watt-hours that a member drew and fed in, before netting.
fn metered(Invoice { energy, details, .. }: &Invoice) -> [i64; 2] {
    let netted = details.as_ref().map_or(0, |details| details.netted);
    [
        energy.from_community + energy.from_grid + netted,
        energy.to_community + energy.to_grid + netted,
    ]
}

/// Warns of meter values that seem to be missing or assigned to the wrong member.
pub(super) fn of_values(operation: &Operation, month: Month, run: &BillingRun) -> Vec<String> {
    let terms = operation.terms.in_month(month);
    let mut all = Vec::new();
    if !terms.members.is_empty() && run.invoices.iter().all(|invoice| metered(invoice)[1] == 0) {
        all.push(format!(
            "nobody fed in any energy in {month}. Check that the feed-in is imported, and not as consumption"
        ));
    }
    all.extend(warning(
        "these meters fed in nothing",
        &run.completeness.no_feed_in,
        "Check their files, and their `direction`",
    ));
    // A zero has no direction, so zeros from a feed-in register can make a meter look complete although its
    // consumption is missing.
    let only_draws = |meter: &Meter| meter.direction == Some(Direction::Drawn);
    let consumers: BTreeSet<_> = (terms.members.iter())
        .filter(|member| member.meters.iter().any(only_draws))
        .map(|member| &member.id)
        .collect();
    let idle: Vec<_> = (run.invoices.iter())
        .filter(|invoice| consumers.contains(&invoice.member) && metered(invoice)[0] == 0)
        .map(|invoice| &invoice.member)
        .collect();
    all.extend(warning(
        "these consumers drew nothing",
        &idle,
        "Check that their consumption is imported",
    ));
    let sellers: BTreeSet<_> = (terms.agreements.iter())
        .map(|agreement| &terms.members[agreement.seller].id)
        .collect();
    for Invoice { member, energy, .. } in &run.invoices {
        if sellers.contains(member) && energy.to_community + energy.to_grid == 0 {
            all.push(format!("{member} sells under an agreement, but has no surplus in {month}. Check that its feed-in is imported"));
        }
    }
    let unassigned = run.completeness.unassigned.iter();
    let unassigned: Vec<_> = unassigned
        .map(|days| format!("meter {} on {}", days.meter, describe_days(days)))
        .collect();
    all.extend(warning(
        "these values belong to no member, and are billed to nobody",
        &unassigned,
        "Check the dates of the members and meters",
    ));
    all
}

/// Warns of invoices that lack details required for VAT, or whose amounts reveal another tenant's
/// consumption.
pub(super) fn of_documents(operation: &Operation, invoices: &[Invoice]) -> Vec<String> {
    let ids = operation.terms.members.iter().map(|member| &member.id);
    let parties: BTreeMap<_, _> = ids.zip(&operation.members).collect();
    let members = |has: &dyn Fn(&Entry, Option<&Party>) -> bool| -> Vec<&String> {
        let found = invoices.iter().filter(|invoice| {
            let party = parties.get(&invoice.member).copied();
            invoice.entries().iter().any(|entry| has(entry, party))
        });
        found.map(|invoice| &invoice.member).collect()
    };
    let is_blank = |text: &Option<String>| text.as_ref().is_none_or(|text| text.trim().is_empty());
    let is_unidentified = |party: &Party| is_blank(&party.tax_id) || is_blank(&party.address);
    let is_unexplained = |party: &Party| !is_blank(&party.tax_id) && is_blank(&party.vat_note);
    let sells = |entry: &Entry| {
        matches!(entry.line.item, Item::SharedSold | Item::AgreementSold) && entry.line.energy > 0
    };
    [
warning("the issuer has no `tax_id` or no `address`, but charges VAT to",
&members(&|entry, _| entry.vat > 0 && !entry.line.item.is_sale() && is_unidentified(&operation.issuer)),
"Add them to `issuer`; or, if only the supplier charges VAT, set vat_community = \"0 %\" in the tariff"),
warning("these sellers have a `tax_id`, but are paid no VAT",
&members(&|entry, party| sells(entry) && entry.line.vat_rate == 0 && party.is_some_and(is_unexplained)),
"Set `vat_seller` in their tariff, or give the reason as the member's `vat_note`"),
warning("these sellers are paid VAT, but have no `tax_id` or no `address`",
&members(&|entry, party| sells(entry) && entry.line.vat_rate != 0 && party.is_some_and(is_unidentified)),
"Add them, or give these members a tariff without `vat_seller`"),
warning("these members were billed for another tenant's time", &members(&|entry, _| entry.is_withheld),
"Their corrections state no energy, but it can be worked out from the amounts"),
].into_iter().flatten().collect()
}

/// Names the members whose daily energy is far from that of the month before.
pub(super) fn of_changes(invoices: &[Invoice], previous: &BTreeMap<String, Invoice>) -> Option<String> {
    let daily = |invoice: &Invoice, way: usize| {
        metered(invoice)[way].checked_div(invoice.days.len().try_into().ok()?)
    };
    let change = |invoice: &Invoice, way: usize| {
        let now = daily(invoice, way)?;
        let before = daily(previous.get(&invoice.member)?, way)?;
        (now.max(before) > USUAL_FACTOR * now.min(before) + NEGLIGIBLE).then(|| {
            let verb = ["drew", "fed in"][way];
            format!(
                "{} {verb} {} kWh a day (before: {})",
                invoice.member,
                kwh(now),
                kwh(before)
            )
        })
    };
    let changes = invoices
        .iter()
        .flat_map(|invoice| [0, 1].map(|way| change(invoice, way)));
    warning(
        "far from the month before",
        &changes.flatten().collect::<Vec<_>>(),
        "Check the meter files",
    )
}

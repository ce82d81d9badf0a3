//! Remarks on a run that can't make an amount wrong. What can is a cause.

use std::collections::BTreeMap;

use community::{Entry, Invoice};
use proofs::bill::invoice::kwh;
use protocol::response::books::run::BillingRun;
use study::{Operation, Party};

use crate::wording::{is_blank, some_of};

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

/// Names the plants whose measured feed-in is 0, as in a dark month or after a breakdown.
pub fn of_idle_plants(run: &BillingRun) -> Option<String> {
    warning(
        "these meters fed in nothing",
        &run.completeness.no_feed_in,
        "Check their plants",
    )
}

/// Warns of invoices that lack details required for VAT, which can be added after the run, or whose amounts
/// reveal another tenant's consumption.
pub fn of_documents(operation: &Operation, invoices: &[Invoice]) -> Vec<String> {
    let ids = operation.terms.members.iter().map(|member| &member.id);
    let parties: BTreeMap<_, _> = ids.zip(&operation.members).collect();
    let members = |has: &dyn Fn(&Entry, Option<&Party>) -> bool| -> Vec<&String> {
        let found = invoices.iter().filter(|invoice| {
            let party = parties.get(&invoice.member).copied();
            invoice.entries().iter().any(|entry| has(entry, party))
        });
        found.map(|invoice| &invoice.member).collect()
    };
    let is_unidentified =
        |party: &Party| is_blank(party.tax_id.as_deref()) || is_blank(party.address.as_deref());

    let charged = members(&|entry, _| {
        entry.vat > 0 && !entry.line.item.is_sale() && is_unidentified(&operation.issuer)
    });
    let paid = members(&|entry, party| {
        entry.vat != 0 && entry.line.item.is_sale() && party.is_some_and(is_unidentified)
    });
    let withheld = members(&|entry, _| entry.is_withheld);
    let warnings = [
        warning(
            "the issuer has no `tax_id` or no `address`, but charges VAT to",
            &charged,
            "Add them to `issuer`",
        ),
        warning(
            "these sellers are paid VAT, but have no `tax_id` or no `address`",
            &paid,
            "Add them to these members",
        ),
        warning(
            "these members were billed for another tenant's time",
            &withheld,
            "Their corrections state no energy, but it can be worked out from the amounts",
        ),
    ];
    warnings.into_iter().flatten().collect()
}

/// Names the members whose daily energy is far from that of the month before.
pub fn of_changes(invoices: &[Invoice], previous: &BTreeMap<String, Invoice>) -> Option<String> {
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

//! Billing: a month is billed once, and its amounts add up to zero.
//!
//! "Once" means that the cluster records one run per month, and that a member's invoices and their
//! corrections add up to the energy that was delivered to it. Prices are not checked.

use std::collections::BTreeMap;

use serde_json::Value;

use super::{Findings, Verdict, integer, items, text};
use crate::history::services::{BillingRun, Services};
use crate::oracle::book::Book;

/// The most that rounding may leave over per invoice, in cents. Its total, its VAT and its parts are rounded
/// separately.
const ROUNDING_CENTS: i128 = 5;

/// Checks the runs of one community, which must be in the order of their months, and counts them.
pub fn check(services: &Services, book: &Book) -> Findings {
    let mut findings = Findings::default();
    let mut recorded: BTreeMap<&str, &BillingRun> = BTreeMap::new();
    for run in &services.billing_runs {
        let earlier = recorded.range(..run.month.as_str()).map(|(_, run)| *run);
        let verdict = check_sum(&run.body).and_then(|()| check_energy(run, earlier, book));
        let verdict = verdict.and(if run.is_recorded {
            check_same(run, recorded.entry(&run.month).or_insert(run))
        } else {
            Ok(())
        });
        let subject = format_args!(
            "n{}'s billing run of {} for {}",
            run.node, run.community, run.month
        );
        findings.add(run.at_ms, 1, subject, verdict);
    }
    for (node, list) in &services.run_lists {
        for run in recorded.values() {
            let subject = format_args!("n{node}'s list of the billing runs of {}", run.community);
            findings.add(run.at_ms, 0, subject, check_listed(run, list));
        }
    }
    findings
}

fn check_sum(run: &Value) -> Verdict {
    let invoices = items(&run["invoices"]);
    let account = &run["account"];
    let members: i128 = invoices.iter().map(|invoice| integer(&invoice["total"])).sum();
    let community = integer(&account["total"]);
    let rounding = integer(&account["rounding"]);
    if members + community != 0 {
        return Err(format!(
            "doesn't add up to zero: the invoices total {members} ct, and the community's account {community} ct"
        ));
    }
    // Otherwise any difference between what buyers pay and sellers receive could be booked as rounding.
    if rounding.abs() <= ROUNDING_CENTS * invoices.len() as i128 {
        Ok(())
    } else {
        Err(format!("adds up to zero only with {rounding} ct of rounding"))
    }
}

/// Checks that a run and the `earlier` ones bill each member for what was delivered to it until the run's log
/// entry.
fn check_energy<'a>(
    run: &'a BillingRun,
    earlier: impl Iterator<Item = &'a BillingRun>,
    book: &Book,
) -> Verdict {
    // By member: the energy billed, and the energy delivered.
    let mut members: BTreeMap<&str, (i128, i128)> = BTreeMap::new();
    for invoice in earlier.chain([run]).flat_map(|run| items(&run.body["invoices"])) {
        let parts = items(&invoice["corrections"]).iter().chain([&invoice["energy"]]);
        let billed: i128 = parts.map(|part| integer(&part["from_community"])).sum();
        members.entry(text(&invoice["member"])).or_default().0 += billed;
    }
    let entry = run.body["entry"].as_u64().unwrap_or(0);
    let prefix = format!("{}/member/", run.community);
    for ((index, _), statement) in book.booked() {
        let (_, to, energy, _) = statement.counts();
        let is_due = statement.kind == "contract" && statement.epoch <= run.last_epoch && index <= entry;
        if let Some(member) = to.strip_prefix(&prefix).filter(|_| is_due) {
            members.entry(member).or_default().1 += energy;
        }
    }
    match members
        .iter()
        .find(|(_, (billed, delivered))| billed != delivered)
    {
        None => Ok(()),
        Some((member, (billed, delivered))) => Err(format!(
            "brings the energy billed to {member} to {billed} Wh, but {delivered} Wh were delivered"
        )),
    }
}

fn check_same(run: &BillingRun, first: &BillingRun) -> Verdict {
    let fields = ["root", "invoices"];
    if fields.iter().all(|field| run.body[field] == first.body[field]) {
        Ok(())
    } else {
        Err(format!(
            "is recorded, but so is a different one from n{}",
            first.node
        ))
    }
}

fn check_listed(run: &BillingRun, list: &Value) -> Verdict {
    let month = &run.month;
    let listed = items(&list["runs"])
        .iter()
        .filter(|listed| listed["month"] == *month);
    match listed.collect::<Vec<_>>()[..] {
        [one] if one["root"] == run.body["root"] => Ok(()),
        [_] => Err(format!(
            "has another run for {month} than the one that was recorded"
        )),
        ref all => Err(format!("has {} runs for {month}", all.len())),
    }
}

//! Who needs an invoice from a proof, and who of them pays a fee without a delivery.

use std::collections::{BTreeMap, BTreeSet};

use super::fitness::invalid;
use super::history::{Claim, History, Page, has_fee};
use super::letterhead;
use crate::cli::Failure;
use formatting::list;
use server::bill::Proof;
use server::bill::ppa_invoice::{self, Letterhead, Supply};

/// The bill's buyers, the customers whose fee is due although they got no energy, and those whose pages
/// charged what the bill no longer has.
pub(super) fn all(
    proof: &Proof,
    letterheads: &BTreeMap<String, Letterhead>,
    pages: &[Page],
) -> Result<BTreeSet<String>, Failure> {
    let mut customers = ppa_invoice::buyers(proof).map_err(invalid)?;

    // The months are the same for every buyer.
    let seller = proof.asset.as_str();
    let supply = Supply::sold(proof, seller).map_err(invalid)?;
    if supply.fee_months().is_ok_and(|months| !months.is_empty()) {
        if letterheads.contains_key(seller) {
            return Err(Failure::Usage(format!(
                "this is a bill of {seller}, which the letterhead lists as a customer. An invoice needs the seller's bill"
            )));
        }
        let paying = letterheads
            .iter()
            .filter(|(_, letterhead)| letterhead.monthly_fee != 0);
        customers.extend(paying.map(|(asset, _)| asset.clone()));
    }

    let invoiced = BTreeSet::from_iter(pages.iter().map(|page| page.invoice.supply.buyer.clone()));
    for buyer in &invoiced - &customers {
        let claim = Claim::of(proof, &buyer).map_err(invalid)?;
        let outstanding = History::of(pages, &buyer).outstanding(&claim);
        if outstanding.is_ok_and(|outstanding| outstanding.has_energy()) {
            customers.insert(buyer);
        }
    }
    Ok(customers)
}

/// The customer that `--to` names, or else the only one.
pub(super) fn choose(
    to: Option<&str>,
    proof: &Proof,
    customers: &BTreeSet<String>,
) -> Result<String, Failure> {
    let Some(first) = customers.first() else {
        return Err(Failure::Refused(format!(
            "this bill of {} has no sale under a PPA, no correction of one, and no fee to charge. An invoice needs the seller's bill",
            proof.asset
        )));
    };

    match to.map(letterhead::normalized) {
        Some(buyer) if customers.contains(&buyer) => Ok(buyer),
        Some(buyer) => Err(Failure::Refused(format!(
            "this bill has nothing to charge {buyer}; these need an invoice: {}",
            list(customers)
        ))),
        None if customers.len() == 1 => Ok(first.clone()),
        None => Err(Failure::Usage(format!(
            "several buyers need an invoice; name one with --to: {}",
            list(customers)
        ))),
    }
}

/// A customer's supply, without a new period that it has been charged; `None` if the pages have charged all
/// that the proof does.
pub(super) fn awaited(proof: &Proof, buyer: &str, pages: &[Page]) -> Result<Option<Supply>, Failure> {
    let claim = Claim::of(proof, buyer).map_err(invalid)?;
    let Ok(outstanding) = History::of(pages, buyer).outstanding(&claim) else {
        return Ok(Some(claim.supply));
    };

    let is_awaited = outstanding.billed.is_some() || outstanding.has_energy();
    Ok(is_awaited.then_some(Supply {
        billed: outstanding.billed,
        ..claim.supply
    }))
}

/// A proof can't tell an idle customer from a former one, so the fee stays due.
pub(super) fn idle_warning(supply: &Supply, letterhead: &Letterhead) -> Option<String> {
    let has_delivery = supply
        .billed
        .as_ref()?
        .lines
        .iter()
        .any(|line| line.after.energy != 0);
    if has_delivery || !has_fee(supply, letterhead.monthly_fee) {
        return None;
    }

    let Supply { seller, buyer, .. } = supply;
    Some(format!(
        "{buyer} owes the fee, but got no energy from {seller} in this period. If it has no PPA with {seller}, \
         remove its `monthly_fee` from the letterhead"
    ))
}

//! Who needs an invoice from a proof.

use std::collections::{BTreeMap, BTreeSet};

use proofs::bill::Proof;
use proofs::bill::ppa_invoice::{self, Letterhead, Supply};

use super::error::Error;
use super::fitness;
use super::history::{Claim, History, Page};

/// The bill's buyers, the customers whose fee is due although they got no energy, and those whose pages
/// charged what the bill no longer has.
pub(super) fn all(
    proof: &Proof,
    letterheads: &BTreeMap<String, Letterhead>,
    pages: &[Page],
) -> Result<BTreeSet<String>, Error> {
    let mut customers = ppa_invoice::buyers(proof)?;

    // The months are the same for every buyer.
    let seller = proof.asset.as_str();
    let supply = Supply::sold(proof, seller)?;
    if supply.fee_months().is_ok_and(|months| !months.is_empty()) {
        if letterheads.contains_key(seller) {
            return Err(Error::SellerIsCustomer(seller.to_owned()));
        }
        let paying = letterheads
            .iter()
            .filter(|(_, letterhead)| letterhead.monthly_fee != 0);
        customers.extend(paying.map(|(asset, _)| asset.clone()));
    }

    let invoiced = BTreeSet::from_iter(pages.iter().map(|page| page.invoice.supply.buyer.clone()));
    for buyer in &invoiced - &customers {
        let claim = Claim::of(proof, &buyer)?;
        let outstanding = History::of(pages, &buyer).outstanding(&claim);
        if outstanding.is_ok_and(|outstanding| outstanding.has_energy()) {
            customers.insert(buyer);
        }
    }
    Ok(customers)
}

/// The customer that the user has named, or else the only one.
pub(super) fn choose(to: Option<&str>, proof: &Proof, customers: &BTreeSet<String>) -> Result<String, Error> {
    match (to, customers.first()) {
        (Some(buyer), _) if customers.contains(buyer) => Ok(buyer.to_owned()),
        (None, Some(only)) if customers.len() == 1 => Ok(only.clone()),
        (None, Some(_)) => Err(Error::SeveralBuyers(customers.clone())),
        // The other errors would suggest that the buyer owes nothing.
        _ if fitness::continues_unfinished(proof) => Err(Error::NothingBeyondDraft),
        (_, None) => Err(Error::NoSale(proof.asset.to_string())),
        (Some(buyer), Some(_)) => Err(Error::NothingToCharge {
            buyer: buyer.to_owned(),
            customers: customers.clone(),
        }),
    }
}

/// What a proof charges a customer, and no page has charged yet.
pub(super) enum Awaited {
    Nothing,
    /// A new period without a delivery.
    Fee(Box<Supply>),
    Energy,
}

pub(super) fn awaited(proof: &Proof, buyer: &str, pages: &[Page]) -> Result<Awaited, Error> {
    let claim = Claim::of(proof, buyer)?;
    Ok(match History::of(pages, buyer).outstanding(&claim) {
        Ok(outstanding) if !outstanding.has_energy() && outstanding.billed.is_none() => Awaited::Nothing,
        Ok(outstanding) if !outstanding.has_energy() => Awaited::Fee(Box::new(claim.supply)),
        _ => Awaited::Energy,
    })
}

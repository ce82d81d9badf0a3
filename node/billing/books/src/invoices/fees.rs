//! Tells an idle customer, who owes the fee, from a former or future one. It does no I/O.
//!
//! The seller's seals list its PPAs even while they deliver nothing, but not their buyers. Those are known
//! from the terms of PPAs that have delivered, and from the earlier pages.

use std::collections::{BTreeMap, BTreeSet};

use community::Month;
use proofs::bill::Proof;
use proofs::bill::ppa_invoice::{Letterhead, Supply, ppa_of};

use super::history::Page;

/// Who had a PPA with the seller in each month of a proof's own period.
pub(super) struct Ppas<'a> {
    in_force: BTreeMap<Month, BTreeSet<&'a str>>,
    /// The counterparty of each PPA that has ever delivered.
    counterparties: BTreeMap<&'a str, &'a str>,
    /// The letterhead's customers that have none of those.
    newcomers: BTreeSet<&'a str>,
}

impl<'a> Ppas<'a> {
    pub(super) fn of(
        proof: &'a Proof,
        pages: &'a [Page],
        letterheads: &'a BTreeMap<String, Letterhead>,
    ) -> Self {
        let mut counterparties = BTreeMap::new();
        for Page { invoice, .. } in pages {
            let lines = invoice.supply.parts().flat_map(|part| &part.lines);
            counterparties.extend(lines.map(|line| (ppa_of(&line.contract), invoice.supply.buyer.as_str())));
        }
        let earlier = proof.since.as_ref().map(|since| &since.earlier);
        for period in earlier.into_iter().chain(proof.corrected()).chain([proof]) {
            let known = period.counterparties();
            counterparties.extend(known.map(|(contract, party)| (ppa_of(contract.as_str()), party.as_str())));
        }

        let mut in_force = BTreeMap::new();
        for (month, contracts) in proof.contracts_in_force() {
            let ppas = contracts.into_iter().map(|contract| ppa_of(contract.as_str()));
            in_force.insert(month, ppas.collect());
        }

        let customers = letterheads.keys().map(String::as_str);
        let newcomers = customers.filter(|customer| counterparties.values().all(|party| party != customer));
        Ppas {
            in_force,
            newcomers: newcomers.collect(),
            counterparties,
        }
    }

    /// The months for which an invoice of this supply would charge a fee, although no PPA was in force.
    pub(super) fn months_without(&self, supply: &Supply) -> Vec<Month> {
        let mut months = supply.fee_months().unwrap_or_default();
        months.retain(|month| !self.has_ppa(&supply.buyer, *month));
        months
    }

    fn has_ppa(&self, buyer: &str, month: Month) -> bool {
        let ppas = self.in_force.get(&month).into_iter().flatten();
        let parties = Vec::from_iter(ppas.map(|ppa| self.counterparties.get(ppa).copied()));
        if parties.contains(&Some(buyer)) {
            return true;
        }

        // A customer may be idle from the start. It is believed if there is a PPA left for each such customer.
        let unassigned = parties.iter().filter(|party| party.is_none()).count();
        self.newcomers.contains(buyer) && unassigned >= self.newcomers.len()
    }
}

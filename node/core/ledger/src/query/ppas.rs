//! Reads of PPAs with their versions, and the facts behind the warnings about a change of terms.

use crate::base::units::Epoch;
use crate::log::envelope::Envelope;
use crate::model::asset::AssetId;
use crate::model::contract::ppa::Ppa;
use crate::model::contract::{Contract, ContractId};
use crate::state::ledger::Ledger;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

impl Ledger {
    /// The PPA that has a version with this id.
    pub fn ppa(&self, id: &ContractId) -> Option<Ppa<'_>> {
        Some(self.contracts.view(self.contracts.named(id)?))
    }

    /// A PPA's state, with the terms of a later version if `id` names one.
    pub(crate) fn as_version(&self, id: &ContractId, mut ppa: Contract) -> Contract {
        if ppa.terms.id != *id
            && let Some(version) = self.contract(id)
        {
            ppa.terms.clone_from(&version.terms);
        }
        ppa
    }

    /// Whether the log has a replacement, so that only builds which know that action can be members.
    pub fn has_replacements(&self) -> bool {
        self.replacements.in_use
    }

    /// Both sides' envelopes for a later version that two parties signed.
    pub fn version_signatures(&self, id: &ContractId) -> Option<&(Envelope, Envelope)> {
        self.replacements
            .signatures
            .get(&self.contracts.number(id.as_str())?)
            .map(|pair| &**pair)
    }

    /// The first epoch from this one on that keeps rules 1 or 2.
    pub fn next_epoch_before_rules_3(&self, epoch: Epoch) -> Option<Epoch> {
        self.in_force.next_before_rules_3(epoch)
    }

    /// The first epoch of a range in which one of these assets has statements that no seal covers.
    pub fn first_unsealed(&self, assets: &[&AssetId], epochs: Range<u64>) -> Option<Epoch> {
        let mut resident = self
            .epochs
            .range(super::resealing::bounds(&epochs))
            .map(|(epoch, _)| *epoch);
        resident.find(|epoch| assets.iter().any(|asset| self.is_unsealed(asset, *epoch)))
    }

    /// Two PPAs of the same seller and buyer whose lifetimes overlap, the older first. At least one of them
    /// is among `new`.
    pub fn overlap(&self, new: &BTreeSet<ContractId>) -> Option<[Ppa<'_>; 2]> {
        let records = new.iter().filter_map(|id| self.contracts.named(id));
        let mut by_seller_and_buyer: BTreeMap<_, Vec<Ppa<'_>>> =
            records.map(|record| (record.roles(), Vec::new())).collect();

        // Either side may own a PPA.
        let sides: BTreeSet<_> = by_seller_and_buyer.keys().flatten().copied().collect();
        for number in sides.iter().flat_map(|side| &self.assets.get(*side).contracts) {
            let ppa = self.contracts.view(self.contracts.get(*number));
            if let Some(ppas) = by_seller_and_buyer.get_mut(&ppa.first.roles())
                && !ppa.lifetime().is_empty()
                && !self.has_lapsed(&ppa.terms().id)
            {
                ppas.push(ppa);
            }
        }

        by_seller_and_buyer
            .into_values()
            .find_map(|ppas| first_overlap(ppas, new))
    }
}

/// Two of these PPAs whose lifetimes overlap, the older first. At least one of them is among `new`.
fn first_overlap<'a>(mut ppas: Vec<Ppa<'a>>, new: &BTreeSet<ContractId>) -> Option<[Ppa<'a>; 2]> {
    // A batch may have thousands of trades between two parties, so don't compare all pairs. Each PPA is
    // compared with the one that ends last among those that start before it.
    ppas.sort_by_key(|ppa| ppa.lifetime().start);
    let mut ppas = ppas.into_iter();
    let mut ends_last = ppas.next()?;

    let is_new = |ppa: Ppa<'_>| new.contains(&ppa.terms().id);
    for ppa in ppas {
        if ppa.lifetime().start < ends_last.lifetime().end && (is_new(ends_last) || is_new(ppa)) {
            return Some(if ends_last.age() < ppa.age() {
                [ends_last, ppa]
            } else {
                [ppa, ends_last]
            });
        }
        if ppa.lifetime().end >= ends_last.lifetime().end {
            ends_last = ppa;
        }
    }
    None
}

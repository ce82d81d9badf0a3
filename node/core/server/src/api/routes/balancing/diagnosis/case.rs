//! Decides whose meter values a diagnosis examines. What the reader may not learn is left out here, and is never read.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use ledger::model::contract::Record;
use ledger::query::listing::Listing;
use ledger::{AssetId, Ledger, ROOT};

use super::deal::Deal;
use super::party::{Budget, Party, Subject, TooLarge};
use crate::api::reader::{Part, Reader};
use crate::archive::observations::Observations;

/// An asset's PPAs, and those that compete with them in a period.
pub(super) struct Case<'a> {
    pub(super) ledger: &'a Ledger,
    pub(super) asset: &'a AssetId,
    pub(super) period: Range<u64>,
    pub(super) deals: Vec<Deal<'a>>,
    /// The partners' PPAs with third parties.
    others: Vec<Deal<'a>>,
    /// Places in `others`, by a side and whether it sells.
    others_by_side: BTreeMap<(&'a AssetId, bool), Vec<usize>>,
    /// The parties to those PPAs that the reader may read.
    readable: BTreeSet<&'a AssetId>,
    traders: BTreeSet<&'a AssetId>,
}

/// The meters of the billed asset, and of its partners and rivals.
pub(super) struct Survey<'a> {
    pub(super) own: Party,
    pub(super) parties: BTreeMap<&'a AssetId, Party>,
    pub(super) observations: Observations,
}

impl<'a> Case<'a> {
    pub(super) fn new(
        ledger: &'a Ledger,
        all: &'a Listing<Record>,
        reader: Reader,
        asset: &'a AssetId,
        period: Range<u64>,
    ) -> Case<'a> {
        let mut deals = Deal::involving(all, &BTreeSet::from([asset]));
        deals.retain(|deal| deal.span().end > period.start);

        let partners = BTreeSet::from_iter(deals.iter().map(|deal| deal.other_side(asset)));
        let mut others = Deal::involving(all, &partners);
        others.retain(|deal| deal.seller != asset && deal.buyer != asset && deal.is_active_within(&period));
        let mut others_by_side = BTreeMap::<_, Vec<usize>>::new();
        for (place, deal) in others.iter().enumerate() {
            others_by_side.entry((deal.seller, true)).or_default().push(place);
            others_by_side.entry((deal.buyer, false)).or_default().push(place);
        }

        let mut readable = BTreeSet::from_iter(others_by_side.keys().map(|(side, _)| *side));
        readable.retain(|side| **side != *ROOT && reader.reads(ledger, Part::Whole, side));

        let mut trades = Deal::involving(all, &(&partners | &readable));
        trades.retain(|deal| deal.is_active_within(&period));
        let sellers = BTreeSet::from_iter(trades.iter().map(|deal| deal.seller));
        let buyers = BTreeSet::from_iter(trades.iter().map(|deal| deal.buyer));

        Case {
            ledger,
            asset,
            period,
            deals,
            others,
            others_by_side,
            readable,
            traders: &sellers & &buyers,
        }
    }

    /// The other side of one of the asset's PPAs, if its values limit a delivery in the period.
    pub(super) fn deciding_partner(&self, deal: &Deal<'a>) -> Option<&'a AssetId> {
        let partner = deal.other_side(self.asset);
        let decides = *partner != *ROOT && deal.depends_on(partner) && deal.is_active_within(&self.period);
        decides.then_some(partner)
    }

    /// The third parties that compete with this PPA for its partner's supply or demand, each with its own PPA.
    fn competitors(&self, deal: &Deal<'a>) -> Vec<(&'a AssetId, &Deal<'a>)> {
        let partner = deal.other_side(self.asset);
        let places = self.others_by_side.get(&(partner, partner == deal.seller));
        let competing = places.into_iter().flatten().map(|place| &self.others[*place]);
        competing
            .map(|other| (other.other_side(partner), other))
            .collect()
    }

    /// The competitors whose values matter, and whom the reader may read.
    pub(super) fn rivals(&self, deal: &Deal<'a>) -> Vec<(&'a AssetId, &Deal<'a>)> {
        let mut rivals = self.competitors(deal);
        rivals.retain(|(rival, other)| self.readable.contains(rival) && other.depends_on(rival));
        rivals
    }

    /// Plans what to observe in a window of epochs that includes the period.
    pub(super) fn survey(&self, window: &Range<u64>) -> Result<Survey<'a>, TooLarge> {
        let mut observations = Observations::new(self.ledger, window.clone());
        if observations.is_too_large(self.ledger) {
            return Err(TooLarge);
        }

        let mut budget = Budget::default();
        let mut subject = self.subject(self.asset, window);
        subject.counts = window.clone().map(|epoch| self.period.contains(&epoch)).collect();
        let own = Party::of(self.ledger, subject, window, &mut budget)?;
        own.watch(&mut observations);

        let mut parties = BTreeMap::new();
        for (asset, subject) in self.subjects(window, &mut budget)? {
            let party = Party::of(self.ledger, subject, window, &mut budget)?;
            party.watch(&mut observations);
            parties.insert(asset, party);
        }

        // Resealing a capped pool moves its shares each time, so that is never advised.
        for deal in &self.deals {
            if deal.cap_has_room() == Some(true)
                && !deal.is_in_pool()
                && let Some(owner) = self.ledger.asset_number(&deal.terms.asset)
            {
                for version in deal.ppa.versions() {
                    observations.watch_cap(owner, &version.id);
                }
            }
        }
        Ok(Survey {
            own,
            parties,
            observations,
        })
    }

    /// The partners and rivals. Each counts only while a PPA that makes it one is active.
    fn subjects(
        &self,
        window: &Range<u64>,
        budget: &mut Budget,
    ) -> Result<BTreeMap<&'a AssetId, Subject<'a>>, TooLarge> {
        let mut subjects = BTreeMap::new();
        let mut seen = BTreeSet::new();
        for deal in &self.deals {
            let Some(partner) = self.deciding_partner(deal) else {
                continue;
            };
            for (asset, through) in self.rivals(deal).into_iter().chain([(partner, deal)]) {
                if !seen.insert((asset, through.ppa.age())) {
                    continue;
                }
                if !subjects.contains_key(asset) {
                    budget.spend(window.clone().count())?;
                }
                let subject = subjects
                    .entry(asset)
                    .or_insert_with(|| self.subject(asset, window));
                for epoch in through.active_epochs(window) {
                    subject.counts[(epoch - window.start) as usize] = true;
                }
            }

            // A house may sell to the flats below it. Their gaps must not show as those of the house.
            let competitors = self.competitors(deal);
            budget.spend(competitors.len())?;
            if let Some(subject) = subjects.get_mut(partner) {
                subject
                    .excluded
                    .extend(competitors.into_iter().map(|(asset, _)| asset));
            }
        }
        Ok(subjects)
    }

    fn subject(&self, asset: &'a AssetId, window: &Range<u64>) -> Subject<'a> {
        Subject {
            asset,
            counts: vec![false; window.clone().count()],
            excluded: BTreeSet::from([self.asset]),
            is_trader: self.traders.contains(asset),
        }
    }
}

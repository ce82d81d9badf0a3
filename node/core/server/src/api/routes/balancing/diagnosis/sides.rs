//! Follows the PPAs from the billed asset to all sides whose values can change its bill.
//!
//! The merit order is ignored, because pools and resales let a later PPA affect an earlier one. A PPA is
//! followed only if the reader may read one of its sides, so the search reveals nothing that this side's own
//! bill wouldn't.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use ledger::{AssetId, ContractId, ROOT};

use super::budget::{Budget, Exhausted};
use super::case::Case;
use super::deal::Deal;
use crate::api::reader::Part;
use crate::base::epoch_set::EpochSet;

/// The maximum work of the search, in PPAs that are scanned.
const MAX_WORK: usize = 16_000_000;
/// The work of following a PPA for one range of epochs.
const STEP_WORK: usize = 16;

/// The bill depends on a side in some epochs.
#[derive(Clone)]
pub(super) struct Dependency<'a> {
    pub(super) side: &'a AssetId,
    /// The asset from which the search came to it.
    via: &'a AssetId,
    /// The place among the case's PPAs of the one that leads there.
    pub(super) deal_place: usize,
    /// The epochs in which all PPAs on the way are active, and no shorter way is.
    pub(super) epochs: EpochSet,
}

/// A PPA of other assets whose deliveries can change the bill.
pub(super) struct Rival<'a> {
    pub(super) deal: Deal<'a>,
    /// The place among the case's PPAs of the one that leads there.
    pub(super) affects: usize,
}

#[derive(Default)]
pub(super) struct Sides<'a> {
    /// The nearest come first.
    pub(super) dependencies: Vec<Dependency<'a>>,
    /// All epochs in which each side counts.
    pub(super) epochs: BTreeMap<&'a AssetId, EpochSet>,
    /// The sides that both buy and sell.
    pub(super) resellers: BTreeSet<&'a AssetId>,
    /// The rivals whose lifetime caps are used up.
    pub(super) used_up_rivals: BTreeMap<&'a ContractId, Rival<'a>>,
    /// For each unreadable side and the partner that leads to it, the unreadable assets that compete with
    /// that partner.
    hidden_rivals: BTreeMap<[&'a AssetId; 2], BTreeSet<&'a AssetId>>,
    pub(super) is_partial: bool,
}

impl<'a> Sides<'a> {
    pub(super) fn of(case: &Case<'a>, window: &Range<u64>) -> Sides<'a> {
        let mut sides = Sides::default();
        sides.is_partial = sides.search(case, window).is_err();
        sides
    }

    pub(super) fn is_hidden_rival(&self, dependency: &Dependency<'a>, asset: &AssetId) -> bool {
        let rivals = self.hidden_rivals.get(&[dependency.side, dependency.via]);
        rivals.is_some_and(|rivals| rivals.contains(asset))
    }

    /// Searches breadth first. Each level scans the ledger's PPAs, which is cheaper than indexing them all.
    fn search(&mut self, case: &Case<'a>, window: &Range<u64>) -> Result<(), Exhausted> {
        let mut level = Vec::new();
        for (place, deal) in case.deals.iter().enumerate() {
            for side in [case.asset, deal.other_side(case.asset)] {
                if deal.depends_on(side) {
                    level.extend(self.reach(side, case.asset, place, &deal.active.within(window.clone())));
                }
            }
        }

        let mut budget = Budget::new(MAX_WORK);
        while !level.is_empty() {
            let assets = BTreeSet::from_iter(level.iter().map(|dependency| dependency.side));
            let deals = Deal::involving(case.ppas, &assets);
            let by_side = active_by_side(assets, &deals, window);

            for (side, deals) in &by_side {
                if resells(case, side, deals) {
                    self.resellers.insert(side);
                }
            }
            for from in &level {
                self.note_hidden_rivals(case, from, &by_side[from.side]);
            }

            // Record the level first, so that it counts even if the budget ends here.
            self.dependencies.extend(level.iter().cloned());
            budget.spend(case.ppas.len())?;

            for from in std::mem::take(&mut level) {
                self.follow(case, &from, &by_side[from.side], &mut budget, &mut level)?;
            }
        }
        Ok(())
    }

    /// Follows the `deals` of a dependency's side, and adds their other sides to `next_level`.
    fn follow(
        &mut self,
        case: &Case<'a>,
        from: &Dependency<'a>,
        deals: &[&Deal<'a>],
        budget: &mut Budget,
        next_level: &mut Vec<Dependency<'a>>,
    ) -> Result<(), Exhausted> {
        let is_readable = case.may_read(Part::Whole, from.side);
        for deal in deals {
            let side = deal.other_side(from.side);
            let epochs = from.epochs.intersection(&deal.active);
            let known_ranges = self.epochs.get(side).map_or(0, |known| known.ranges().len());
            budget.spend(STEP_WORK * (from.epochs.ranges().len() + epochs.ranges().len()) + known_ranges)?;

            if !is_readable && !case.may_read(Part::Whole, side) {
                continue;
            }

            let is_own = deal.seller == case.asset || deal.buyer == case.asset;
            if !is_own && !epochs.is_empty() && deal.cap_has_room() == Some(false) {
                let terms = deal.terms;
                self.used_up_rivals.entry(&terms.id).or_insert_with(|| Rival {
                    deal: Deal::clone(deal),
                    affects: from.deal_place,
                });
            }
            if deal.depends_on(side) {
                next_level.extend(self.reach(side, from.side, from.deal_place, &epochs));
            }
        }
        Ok(())
    }

    /// Records that a side counts in these epochs. `None` if it already counts in all of them, or is the
    /// root.
    fn reach(
        &mut self,
        side: &'a AssetId,
        via: &'a AssetId,
        deal_place: usize,
        epochs: &EpochSet,
    ) -> Option<Dependency<'a>> {
        let known = self.epochs.entry(side).or_default();
        let epochs = epochs.without(known);
        if epochs.is_empty() || *side == *ROOT {
            return None;
        }

        known.include(&epochs);
        Some(Dependency {
            side,
            via,
            deal_place,
            epochs,
        })
    }

    /// `deals` are those of the dependency's side. The bill of a readable side would show its own partners,
    /// so none of them is hidden.
    fn note_hidden_rivals(&mut self, case: &Case<'a>, dependency: &Dependency<'a>, deals: &[&Deal<'a>]) {
        let Dependency { side, via, .. } = *dependency;
        if case.may_read(Part::Whole, side) || self.hidden_rivals.contains_key(&[side, via]) {
            return;
        }

        let mut buyers = BTreeSet::new();
        let mut sellers = BTreeSet::new();
        for deal in deals {
            if deal.seller == side {
                buyers.insert(deal.buyer);
            } else {
                sellers.insert(deal.seller);
            }
        }

        let hidden = self.hidden_rivals.entry([side, via]).or_default();
        for mut rivals in [buyers, sellers] {
            if rivals.contains(via) {
                rivals.retain(|rival| !case.may_read(Part::Whole, rival));
                hidden.extend(rivals);
            }
        }
    }
}

/// The PPAs of each of these sides that are active in the window.
fn active_by_side<'a, 'b>(
    sides: BTreeSet<&'a AssetId>,
    deals: &'b [Deal<'a>],
    window: &Range<u64>,
) -> BTreeMap<&'a AssetId, Vec<&'b Deal<'a>>> {
    let mut by_side = BTreeMap::from_iter(sides.into_iter().map(|side| (side, Vec::new())));
    for deal in deals.iter().filter(|deal| deal.is_active_within(window)) {
        for side in [deal.seller, deal.buyer] {
            if let Some(own) = by_side.get_mut(side) {
                own.push(deal);
            }
        }
    }
    by_side
}

/// Whether a side with these PPAs both buys and sells.
fn resells(case: &Case<'_>, side: &AssetId, deals: &[&Deal<'_>]) -> bool {
    // A second look at the days around the period must not turn a forgotten meter into a reseller.
    let in_period = || deals.iter().filter(|deal| deal.is_active_within(&case.period));
    in_period().any(|deal| deal.seller == side) && in_period().any(|deal| deal.buyer == side)
}

//! Follows the PPAs from the billed asset to all sides whose values can change its bill.
//!
//! The merit order is ignored, because pools and resales let a later PPA affect an earlier one. A PPA is
//! followed only if the reader may read one of its sides, so the search reveals nothing that this side's own
//! bill wouldn't.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use ledger::{AssetId, ContractId, ROOT};

use super::active_ppa::ActivePpa;
use super::budget::{Budget, Exhausted};
use super::case::Case;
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
    pub(super) ppa_place: usize,
    /// The epochs in which all PPAs on the way are active, and no shorter way is.
    pub(super) epochs: EpochSet,
}

/// A PPA of other assets whose deliveries can change the bill.
pub(super) struct Rival<'a> {
    pub(super) ppa: ActivePpa<'a>,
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
        for (place, ppa) in case.active_ppas.iter().enumerate() {
            for side in [case.asset, ppa.other_side(case.asset)] {
                if ppa.depends_on(side) {
                    level.extend(self.reach(side, case.asset, place, &ppa.active.within(window.clone())));
                }
            }
        }

        let mut budget = Budget::new(MAX_WORK);
        while !level.is_empty() {
            let assets = BTreeSet::from_iter(level.iter().map(|dependency| dependency.side));
            let active_ppas = ActivePpa::involving(case.ppas, &assets);
            let by_side = active_by_side(assets, &active_ppas, window);

            for (side, active_ppas) in &by_side {
                if resells(case, side, active_ppas) {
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

    /// Follows the `active_ppas` of a dependency's side, and adds their other sides to `next_level`.
    fn follow(
        &mut self,
        case: &Case<'a>,
        from: &Dependency<'a>,
        active_ppas: &[&ActivePpa<'a>],
        budget: &mut Budget,
        next_level: &mut Vec<Dependency<'a>>,
    ) -> Result<(), Exhausted> {
        let is_readable = case.may_read(Part::Whole, from.side);
        for ppa in active_ppas {
            let side = ppa.other_side(from.side);
            let epochs = from.epochs.intersection(&ppa.active);
            let known_ranges = self.epochs.get(side).map_or(0, |known| known.ranges().len());
            budget.spend(STEP_WORK * (from.epochs.ranges().len() + epochs.ranges().len()) + known_ranges)?;

            if !is_readable && !case.may_read(Part::Whole, side) {
                continue;
            }

            let is_own = ppa.seller == case.asset || ppa.buyer == case.asset;
            if !is_own && !epochs.is_empty() && ppa.cap_has_room() == Some(false) {
                let terms = ppa.terms;
                self.used_up_rivals.entry(&terms.id).or_insert_with(|| Rival {
                    ppa: ActivePpa::clone(ppa),
                    affects: from.ppa_place,
                });
            }
            if ppa.depends_on(side) {
                next_level.extend(self.reach(side, from.side, from.ppa_place, &epochs));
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
        ppa_place: usize,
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
            ppa_place,
            epochs,
        })
    }

    /// `active_ppas` are those of the dependency's side. The bill of a readable side would show its own
    /// partners, so none of them is hidden.
    fn note_hidden_rivals(
        &mut self,
        case: &Case<'a>,
        dependency: &Dependency<'a>,
        active_ppas: &[&ActivePpa<'a>],
    ) {
        let Dependency { side, via, .. } = *dependency;
        if case.may_read(Part::Whole, side) || self.hidden_rivals.contains_key(&[side, via]) {
            return;
        }

        let mut buyers = BTreeSet::new();
        let mut sellers = BTreeSet::new();
        for ppa in active_ppas {
            if ppa.seller == side {
                buyers.insert(ppa.buyer);
            } else {
                sellers.insert(ppa.seller);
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
    active_ppas: &'b [ActivePpa<'a>],
    window: &Range<u64>,
) -> BTreeMap<&'a AssetId, Vec<&'b ActivePpa<'a>>> {
    let mut by_side = BTreeMap::from_iter(sides.into_iter().map(|side| (side, Vec::new())));
    for ppa in active_ppas.iter().filter(|ppa| ppa.is_active_within(window)) {
        for side in [ppa.seller, ppa.buyer] {
            if let Some(own) = by_side.get_mut(side) {
                own.push(ppa);
            }
        }
    }
    by_side
}

/// Whether a side with these PPAs both buys and sells.
fn resells(case: &Case<'_>, side: &AssetId, active_ppas: &[&ActivePpa<'_>]) -> bool {
    // A second look at the days around the period must not turn a forgotten meter into a reseller.
    let in_period = || {
        active_ppas
            .iter()
            .filter(|ppa| ppa.is_active_within(&case.period))
    };
    in_period().any(|ppa| ppa.seller == side) && in_period().any(|ppa| ppa.buyer == side)
}

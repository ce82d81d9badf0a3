//! Follows the PPAs from the billed asset to all sides whose values can change its bill.
//!
//! No step of the allocation reduces an earlier delivery, so a PPA that is served later can't change one. The
//! exceptions are a pool, whose PPAs are served together, and a resale, which serves a PPA again.

use std::collections::{BTreeMap, BTreeSet};

use ledger::{AssetId, ContractId, ROOT};

use super::active_ppa::ActivePpa;
use super::budget::{Budget, Exhausted};
use super::case::Case;
use super::found::{Finding, Found};
use crate::base::epoch_set::EpochSet;

/// The maximum work of the search, in PPAs that are scanned.
const MAX_WORK: usize = 16_000_000;
/// The work of following a PPA for one range of epochs.
const STEP_WORK: usize = 16;

/// A side that the search has reached, and from where.
struct Stop<'a> {
    side: &'a AssetId,
    /// `None` for the billed asset and its counterparties.
    previous: Option<StopId>,
    /// The billed asset's PPA that leads here; `None` for its trades in a market.
    ppa: Option<&'a ContractId>,
}

#[derive(Clone, Copy)]
pub(super) struct StopId(usize);

/// A side's supply or demand for one PPA affects the bill in some epochs.
struct Lead<'a> {
    stop: StopId,
    through: ActivePpa<'a>,
    epochs: EpochSet,
}

/// A PPA of a side, and the epochs in which the search hasn't followed it from there.
struct Unfollowed<'a> {
    ppa: ActivePpa<'a>,
    epochs: EpochSet,
    /// Whether its other side is downstream of this one, and so counts among its meters anyway.
    leads_below: bool,
}

/// The bill depends on a side in some epochs.
pub(super) struct Dependency<'a> {
    pub(super) side: &'a AssetId,
    pub(super) stop: StopId,
    /// The epochs in which all PPAs on the way are active, and no shorter way is.
    pub(super) epochs: EpochSet,
}

/// A PPA of other assets whose deliveries can change the bill.
pub(super) struct Rival<'a> {
    pub(super) ppa: ActivePpa<'a>,
    /// Its far side.
    pub(super) stop: StopId,
}

#[derive(Default)]
pub(super) struct Sides<'a> {
    /// The nearest come first.
    pub(super) dependencies: Vec<Dependency<'a>>,
    /// All epochs in which each side counts.
    pub(super) epochs: BTreeMap<&'a AssetId, EpochSet>,
    /// The sides that both buy and sell in the period.
    pub(super) resellers: BTreeSet<&'a AssetId>,
    /// The rivals that have lifetime caps.
    pub(super) capped_rivals: BTreeMap<&'a ContractId, Rival<'a>>,
    pub(super) is_partial: bool,
    stops: Vec<Stop<'a>>,
    unfollowed: BTreeMap<&'a AssetId, Vec<Unfollowed<'a>>>,
}

impl<'a> Sides<'a> {
    pub(super) fn of(case: &Case<'a>) -> Sides<'a> {
        let mut sides = Sides::default();
        sides.is_partial = sides.search(case).is_err();
        sides
    }

    pub(super) fn side_at(&self, stop: StopId) -> &'a AssetId {
        self.stops[stop.0].side
    }

    /// A finding at a stop, with the way that leads there.
    pub(super) fn found_at(&self, case: &Case<'_>, stop: StopId, finding: Finding) -> Found {
        let stop = &self.stops[stop.0];
        let backwards = std::iter::successors(Some(stop), |stop| Some(&self.stops[stop.previous?.0]));
        let others = backwards.map(|stop| stop.side).filter(|side| *side != case.asset);
        let mut way = Vec::from_iter(others.cloned());
        way.reverse();

        Found {
            ppa: stop.ppa.cloned(),
            way,
            finding,
        }
    }

    /// Searches breadth first. Each level scans the ledger's PPAs, which is cheaper than indexing them all.
    fn search(&mut self, case: &Case<'a>) -> Result<(), Exhausted> {
        let mut level = self.start(case);
        let mut budget = Budget::new(MAX_WORK);
        while !level.is_empty() {
            self.load(case, &level);
            budget.spend(case.ppas.len())?;

            for lead in std::mem::take(&mut level) {
                level.extend(self.follow(&lead, &mut budget)?);
            }
        }
        Ok(())
    }

    /// Reaches the billed asset and its counterparties. All PPAs of that asset are on the bill, so only the
    /// counterparties lead further.
    fn start(&mut self, case: &Case<'a>) -> Vec<Lead<'a>> {
        let own = Vec::from_iter(
            case.active_ppas
                .iter()
                .filter(|ppa| ppa.is_active_within(&case.period)),
        );
        if resells(case.asset, &own) {
            self.resellers.insert(case.asset);
        }

        let mut leads = Vec::new();
        for ppa in own {
            let epochs = ppa.active.within(case.period.clone());
            for side in [case.asset, ppa.other_side(case.asset)] {
                if !ppa.depends_on(side) || *side == *ROOT {
                    continue;
                }
                let stop = self.add_stop(side, None, Some(&ppa.terms.id));
                self.depend_on(stop, &epochs);
                if side != case.asset {
                    leads.push(Lead {
                        stop,
                        through: ppa.clone(),
                        epochs: epochs.clone(),
                    });
                }
            }
        }

        let as_member = self.add_stop(case.asset, None, None);
        self.depend_on(as_member, &case.traded);
        for (participant, epochs) in &case.participants {
            let stop = self.add_stop(participant, None, None);
            self.depend_on(stop, epochs);
        }
        leads
    }

    /// Lists the PPAs of those of the leads' sides that the search hasn't been at.
    fn load(&mut self, case: &Case<'a>, leads: &[Lead<'a>]) {
        let mut new = BTreeSet::from_iter(leads.iter().map(|lead| self.side_at(lead.stop)));
        new.retain(|side| !self.unfollowed.contains_key(side));
        let all = ActivePpa::involving(case.ppas, &new);

        let mut by_side = BTreeMap::from_iter(new.into_iter().map(|side| (side, Vec::new())));
        for ppa in all.iter().filter(|ppa| ppa.is_active_within(&case.period)) {
            for side in [ppa.seller, ppa.buyer] {
                if let Some(own) = by_side.get_mut(side) {
                    own.push(ppa);
                }
            }
        }

        for (side, ppas) in by_side {
            if resells(side, &ppas) {
                self.resellers.insert(side);
            }

            let below = case.ledger.downstream(side);
            let rivals = ppas.into_iter().filter(|ppa| ppa.other_side(side) != case.asset);
            let unfollowed = rivals.map(|ppa| Unfollowed {
                ppa: ppa.clone(),
                epochs: ppa.active.within(case.period.clone()),
                leads_below: below.binary_search(ppa.other_side(side)).is_ok(),
            });
            self.unfollowed.insert(side, unfollowed.collect());
        }
    }

    /// Follows the other PPAs of a lead's side that can take its supply or fill its demand.
    fn follow(&mut self, lead: &Lead<'a>, budget: &mut Budget) -> Result<Vec<Lead<'a>>, Exhausted> {
        let Stop {
            side, ppa: affected, ..
        } = self.stops[lead.stop.0];
        let is_resold =
            self.resellers.contains(lead.through.seller) || self.resellers.contains(lead.through.buyer);

        let mut leads = Vec::new();
        let mut rivals = self.unfollowed.remove(side).unwrap_or_default();
        for rival in &mut rivals {
            if rival.ppa.terms.id == lead.through.terms.id {
                continue;
            }
            let far_side = rival.ppa.other_side(side);
            let known_ranges = self.epochs.get(far_side).map_or(0, |known| known.ranges().len());
            budget.spend(
                STEP_WORK * (lead.epochs.ranges().len() + rival.epochs.ranges().len()) + known_ranges,
            )?;

            let mut epochs = lead.epochs.intersection(&rival.epochs);
            if !is_resold && !rival.leads_below {
                epochs = epochs.without(&rival.ppa.served_after(&lead.through));
            }
            if epochs.is_empty() {
                continue;
            }
            rival.epochs = rival.epochs.without(&epochs);

            let stop = self.add_stop(far_side, Some(lead.stop), affected);
            let terms = rival.ppa.terms;
            if terms.energy_total.is_some() {
                let ppa = rival.ppa.clone();
                self.capped_rivals.entry(&terms.id).or_insert(Rival { ppa, stop });
            }
            if rival.ppa.depends_on(far_side) && *far_side != *ROOT {
                self.depend_on(stop, &epochs);
                let through = rival.ppa.clone();
                leads.push(Lead {
                    stop,
                    through,
                    epochs,
                });
            }
        }

        rivals.retain(|rival| !rival.epochs.is_empty());
        self.unfollowed.insert(side, rivals);
        Ok(leads)
    }

    fn add_stop(
        &mut self,
        side: &'a AssetId,
        previous: Option<StopId>,
        ppa: Option<&'a ContractId>,
    ) -> StopId {
        self.stops.push(Stop { side, previous, ppa });
        StopId(self.stops.len() - 1)
    }

    /// Records that a stop's side counts in these epochs.
    fn depend_on(&mut self, stop: StopId, epochs: &EpochSet) {
        let side = self.side_at(stop);
        let known = self.epochs.entry(side).or_default();
        let epochs = epochs.without(known);
        if !epochs.is_empty() {
            known.include(&epochs);
            self.dependencies.push(Dependency { side, stop, epochs });
        }
    }
}

/// Whether a side with these PPAs both buys and sells.
fn resells(side: &AssetId, ppas: &[&ActivePpa<'_>]) -> bool {
    ppas.iter().any(|ppa| ppa.seller == side) && ppas.iter().any(|ppa| ppa.buyer == side)
}

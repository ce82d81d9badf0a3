//! Finds the epochs whose seals concern other epochs, through a lifetime cap that goes to the earliest ones.
//! It doesn't read the archive, and no outcome depends on it.
//!
//! Assets that contracts and upstreams connect in any epoch, other than through the root, form a component. A
//! change of one cap can move every delivery in its component, and none outside.

use crate::base::epoch_set::EpochSet;
use crate::base::units::{EPOCHS, Epoch};
use crate::model::asset::{AssetId, Handle, ROOT_HANDLE};
use crate::model::contract::ContractId;
use crate::state::ledger::Ledger;
use crate::state::ledger::caps::CappedPpa;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// What the caps of a period depend on.
#[derive(Debug, Default)]
pub struct CapDependencies {
    /// The epochs that may await a seal which changes a cap in the period. A dry run tells whether they do.
    pub doubtful: BTreeSet<Epoch>,
    /// The PPAs with those caps.
    pub ppas: BTreeSet<ContractId>,
    /// The epochs of the period in which one of them is served.
    served: EpochSet,
}

impl CapDependencies {
    /// The epochs of the period whose figures may change if these PPAs' bookings in `epoch` do.
    pub fn dependent_on(&self, epoch: Epoch) -> impl Iterator<Item = Epoch> + use<> {
        self.served.part(epoch.get() + 1..EPOCHS).into_epochs()
    }
}

/// A component with at least one capped PPA.
#[derive(Default)]
struct Component<'a> {
    capped: Vec<CappedPpa<'a>>,
    /// Its assets that have a statement in any epoch.
    booked: Vec<Handle>,
    /// The epochs in which one of its firm contracts is served.
    firm: EpochSet,
}

impl Component<'_> {
    fn served_within(&self, range: &Range<u64>) -> EpochSet {
        let mut served = EpochSet::default();
        for ppa in &self.capped {
            let parts = ppa.record.served_within(range.clone());
            parts.for_each(|epochs| served.insert(epochs));
        }
        served
    }

    /// Whether a capped PPA is served in an epoch, or has a booking there that is yet to be reversed.
    fn uses_caps_in(&self, epoch: Epoch) -> bool {
        let uses_cap = |ppa: &CappedPpa<'_>| ppa.record.served_in(epoch) || ppa.cap_use.within(epoch) != 0;
        self.capped.iter().any(uses_cap)
    }
}

/// Disjoint sets of assets. Each asset has the handle of another in its set, and one has its own.
struct AssetSets(Vec<Handle>);

impl AssetSets {
    /// The asset that stands for the set.
    fn find(&mut self, mut asset: Handle) -> Handle {
        while self.0[asset as usize] != asset {
            let parent = self.0[asset as usize];
            self.0[asset as usize] = self.0[parent as usize];
            asset = parent;
        }
        asset
    }

    fn join(&mut self, [one, other]: [Handle; 2]) {
        if one != ROOT_HANDLE && other != ROOT_HANDLE {
            let set = self.find(one);
            self.0[set as usize] = self.find(other);
        }
    }
}

impl Ledger {
    /// The sealed epochs of a range that are due because earlier epochs have changed a cap, ascending. With
    /// `asset`, only the caps that can affect it count.
    pub fn epochs_with_changed_caps(&self, asset: Option<&AssetId>, range: Range<u64>) -> BTreeSet<Epoch> {
        let mut found = BTreeSet::new();
        let settled = self.settled_epochs(range.clone());
        for component in self.capped_components(asset) {
            let mut changed = EpochSet::default();
            for ppa in &component.capped {
                let history = &self.seal_progress.sealed_caps[&ppa.number];
                history.add_changed(&mut changed, range.clone(), ppa.total_wh, ppa.cap_use);
            }

            changed.subtract(&settled);
            found.extend(
                changed
                    .into_epochs()
                    .filter(|epoch| self.may_have_energy(&component, *epoch)),
            );
        }
        found
    }

    /// What the caps of a period depend on. With `asset`, only the caps that can affect it count.
    pub fn cap_dependencies(&self, asset: Option<&AssetId>, period: Range<u64>) -> CapDependencies {
        let mut dependencies = CapDependencies::default();
        for component in self.capped_components(asset) {
            let served = component.served_within(&period);
            if served.is_empty() {
                continue;
            }

            let end = served.span().end;
            let doubtful = self.doubtful_epochs(&component, end - 1);
            if component
                .capped
                .iter()
                .all(|ppa| self.stays_full(ppa, doubtful.len(), end))
            {
                continue;
            }

            let ids = component
                .capped
                .iter()
                .map(|ppa| ppa.record.contract.terms.id.clone());
            dependencies.ppas.extend(ids);
            dependencies.doubtful.extend(doubtful);
            dependencies.served.add(&served);
        }
        dependencies
    }

    /// The epochs before `end` in which a seal may change what a component has used of its caps.
    fn doubtful_epochs(&self, component: &Component<'_>, end: u64) -> Vec<Epoch> {
        let starts = component
            .capped
            .iter()
            .map(|ppa| ppa.record.valid_since(None).start);
        let range = starts.fold(end, u64::min)..end;
        let settled = self.settled_epochs(range.clone());

        let mut epochs = self.unchecked_epochs(range.clone());
        if !component.firm.is_empty() {
            epochs.extend(self.firm_epochs(range, None));
        }
        epochs.retain(|&epoch| {
            if !component.uses_caps_in(epoch) {
                return false;
            }
            // Other components' late values don't matter.
            if settled.contains(epoch) {
                return component.booked.iter().any(|asset| self.has_open(*asset, epoch));
            }
            self.may_have_energy(component, epoch)
        });
        epochs
    }

    /// Energy enters a component only through a meter's value or a firm contract.
    fn may_have_energy(&self, component: &Component<'_>, epoch: Epoch) -> bool {
        component.firm.contains(epoch) || self.has_journal(&component.booked, epoch)
    }

    /// Whether a PPA's lifetime cap limits no epoch before `end`, whatever `doubtful` more epochs deliver.
    fn stays_full(&self, ppa: &CappedPpa<'_>, doubtful: usize, end: u64) -> bool {
        let largest = self.contracts.view(ppa.record).largest_since(Epoch::default());
        let needed_wh = largest.limit_per_epoch().wide() * (doubtful as i128 + 1);
        ppa.total_wh - ppa.cap_use.before_number(end) >= needed_wh
    }

    /// The components with capped PPAs: all, or those that can affect an asset.
    fn capped_components(&self, asset: Option<&AssetId>) -> Vec<Component<'_>> {
        if self.capped_ppas().next().is_none() {
            return Vec::new();
        }
        let assets = 0..self.bounds().assets;
        let mut sets = AssetSets(assets.clone().collect());
        for asset in assets.clone() {
            for (links, _) in self.assets.links_within(asset, (0, EPOCHS)) {
                links
                    .upstreams()
                    .into_iter()
                    .for_each(|upstream| sets.join([asset, upstream]));
            }
        }
        self.contracts.ppas().for_each(|record| sets.join(record.sides()));

        let mut components = BTreeMap::<Handle, Component<'_>>::new();
        for ppa in self.capped_ppas() {
            components
                .entry(sets.find(ppa.record.owner))
                .or_default()
                .capped
                .push(ppa);
        }

        // Contracts back the fills of a market's members, which may be in any component.
        if let Some(id) = asset
            && !self.markets.all.contains_key(id)
        {
            let own = self.assets.handle(id.as_str()).map(|asset| sets.find(asset));
            components.retain(|set, _| own == Some(*set) || own == Some(ROOT_HANDLE));
        }

        for asset in assets.filter(|asset| self.assets.links(*asset).booked().is_some()) {
            if let Some(component) = components.get_mut(&sets.find(asset)) {
                component.booked.push(asset);
            }
        }
        for record in self.contracts.ppas().filter(|record| record.is_firm()) {
            if let Some(component) = components.get_mut(&sets.find(record.owner)) {
                record
                    .served_within(0..EPOCHS)
                    .for_each(|epochs| component.firm.insert(epochs));
            }
        }
        components.into_values().collect()
    }
}

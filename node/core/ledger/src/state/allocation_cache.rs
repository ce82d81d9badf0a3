//! Caches the allocation of an epoch: the amount that each contract delivers, as computed by [`allocation`].

use crate::base::radix_map::RadixMap;
use crate::base::units::Epoch;
use crate::model::asset::Handle;
use crate::model::merit_order::Reason;
use crate::model::statement::MeterSide;
use crate::state::stored::{Stored, Tag};

use allocation::{Components, Delivered, Flow, IncrementalAllocation};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The deliveries of the contracts that are valid in an epoch.
#[derive(Clone, Debug, Default)]
pub(crate) struct EpochAllocation {
    /// The contracts' numbers, ascending, and their owners.
    pub(crate) contracts: Vec<(u32, Handle)>,
    pub(crate) parts: IncrementalAllocation,
    /// The column indices of all assets that are connected to a contract or a fill.
    pub(crate) places: RadixMap<u32>,
    /// The members with fills, by market id and admission.
    pub(crate) members: Vec<Handle>,
    /// Each of these members' index, and the sender and the receiver of its delivery.
    pub(crate) fills: RadixMap<(usize, [Handle; 2])>,
}

impl EpochAllocation {
    /// The sender, receiver and amount of the backed part of a member's fill, unless it is 0.
    pub(crate) fn backed(&self, member: Handle) -> Option<([Handle; 2], Flow)> {
        let (index, sides) = *self.fills.get(member)?;
        let flow = *self.parts.backed().get(index)?;
        (flow.energy != 0).then_some((sides, flow))
    }

    fn place(&self, number: u32) -> Option<usize> {
        // Usually all contracts are valid, and a contract's number is then its index.
        match self.contracts.get(number as usize) {
            Some((known, _)) if *known == number => Some(number as usize),
            _ => self
                .contracts
                .binary_search_by_key(&number, |(known, _)| *known)
                .ok(),
        }
    }

    /// A contract's delivery; `None` if it isn't valid in the epoch.
    pub(crate) fn get(&self, number: u32) -> Option<&Delivered> {
        self.parts.delivered().get(self.place(number)?)
    }

    /// Adds a statement if it is metered.
    pub(crate) fn meter(&mut self, stored: &Stored) {
        if let Some((asset, made, used)) = metered(stored)
            && let Some(place) = self.places.get(asset)
        {
            self.parts.add_metered(*place, made, used);
        }
    }

    /// The owners of contracts.
    pub(crate) fn owners(&self) -> impl Iterator<Item = Handle> {
        self.contracts.iter().map(|(_, owner)| *owner)
    }

    /// Each contract's delivery, by contract number.
    fn delivered(&self) -> impl Iterator<Item = (u32, Delivered)> {
        let numbers = self.contracts.iter().map(|(number, _)| *number);
        numbers.zip(self.parts.delivered().iter().copied())
    }
}

/// Cached allocations. They are derived data, so snapshots omit them.
#[derive(Debug, Default)]
pub(crate) struct AllocationCache {
    /// The most recent allocation. It is updated when values change, and dropped when terms do.
    pub(crate) newest: Option<(Epoch, Arc<EpochAllocation>)>,
    /// The allocation of the epoch that is [being prepared](crate::Ledger::next_preparation) for sealing.
    pub(crate) prepared: Option<(Epoch, EpochAllocation)>,
    /// The work budget for the next preparation: the values booked since terms changed, or a preparation
    /// began or was used.
    pub(crate) credit: usize,
    /// The components of the most recent allocation, for epochs with the same terms.
    pub(crate) components: Arc<Components>,
    /// Each contract's delivery at its owner's last seal, for epochs that needed no further adjustment then.
    pub(crate) settled: BTreeMap<Epoch, Vec<(u32, Delivered)>>,
}

impl AllocationCache {
    /// Whether the newest allocation is this epoch's.
    pub(crate) fn has_newest(&self, epoch: Epoch) -> bool {
        self.newest.as_ref().is_some_and(|(known, _)| *known == epoch)
    }

    /// Invalidates the cache after a change of terms.
    pub(crate) fn forget(&mut self) {
        *self = AllocationCache::default();
    }

    /// Records that a contract used part of its lifetime total, which may leave less for other epochs.
    pub(crate) fn spent(&mut self, epoch: Epoch) {
        self.newest.take_if(|(known, _)| *known != epoch);
        self.prepared.take_if(|(known, _)| *known != epoch);
    }

    /// Drops the cached allocation of an evicted epoch.
    pub(crate) fn evicted(&mut self, epoch: Epoch) {
        self.newest.take_if(|(known, _)| *known == epoch);
        self.settled.remove(&epoch);
    }

    /// Drops the cached allocations of an epoch that has new fills.
    pub(crate) fn cleared(&mut self, epoch: Epoch) {
        self.newest.take_if(|(known, _)| *known == epoch);
        self.prepared.take_if(|(known, _)| *known == epoch);
    }

    /// Records a statement booked in an epoch. Only metered statements affect the allocation.
    pub(crate) fn booked(&mut self, epoch: Epoch, stored: &Stored) {
        if !matches!(stored.tag, Tag::Metered { .. }) {
            return;
        }
        self.credit = self.credit.saturating_add(1);
        match (&mut self.newest, &mut self.prepared) {
            (Some((known, allocation)), _) if *known == epoch => Arc::make_mut(allocation).meter(stored),
            (_, Some((known, allocation))) if *known == epoch => allocation.meter(stored),
            _ => {}
        }
    }

    /// Records that an asset was sealed, so its contracts are at their targets.
    pub(crate) fn closed(&mut self, epoch: Epoch, contracts: &[(u32, Delivered)]) {
        let Some(settled) = self.settled.get_mut(&epoch) else {
            return;
        };
        for (number, delivered) in contracts {
            if let Ok(place) = settled.binary_search_by_key(number, |(known, _)| *known) {
                settled[place].1 = *delivered;
            }
        }
    }

    /// Records that no asset needs an adjustment in this epoch.
    pub(crate) fn settle(&mut self, epoch: Epoch, allocation: &EpochAllocation) {
        self.settled.insert(epoch, allocation.delivered().collect());
    }

    /// The owners whose deliveries have changed since their last seal, and all members with fills. Any other
    /// asset needs an adjustment only if something was booked to it. `None` if that is unknown.
    pub(crate) fn unsettled(&self, epoch: Epoch, allocation: &EpochAllocation) -> Option<BTreeSet<Handle>> {
        let settled = self.settled.get(&epoch)?;
        let now = allocation.delivered().zip(allocation.owners());
        let other = now.zip(settled).filter(|((now, _), then)| now != *then);
        let owners = other.map(|((_, owner), _)| owner);
        Some(owners.chain(allocation.members.iter().copied()).collect())
    }
}

/// A metered statement's contribution to its meter's feed-in and consumption.
fn metered(stored: &Stored) -> Option<(Handle, Flow, Flow)> {
    let Tag::Metered { meter, .. } = stored.tag else {
        return None;
    };
    let (asset, out) = match meter {
        MeterSide::From => (stored.from, true),
        MeterSide::To => (stored.to, false),
    };
    let sign = if stored.back { -1 } else { 1 };
    let flow = Flow {
        energy: sign * stored.energy,
        co2: sign * stored.co2,
    };
    // A reversal belongs to the flow in the opposite direction.
    Some(if out == stored.back {
        (asset, Flow::default(), flow)
    } else {
        (asset, flow, Flow::default())
    })
}

/// The reason why a contract delivers nothing.
pub(crate) fn reason(delivered: &Delivered) -> Option<Reason> {
    Some(match delivered.reason? {
        allocation::Reason::Fulfilled => Reason::Fulfilled,
        allocation::Reason::Exhausted => Reason::Exhausted,
        allocation::Reason::BelowLoadMin => Reason::BelowLoadMin,
    })
}

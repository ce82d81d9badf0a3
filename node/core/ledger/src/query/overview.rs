//! The overview of an epoch: how much of it is sealed, and who delivered to whom.
//!
//! The result is bounded: the largest assets are named and the rest are aggregated. A client drills down by
//! naming a group.

use crate::base::radix_map::RadixMap;
use crate::base::units::Epoch;
use crate::log::refusal::Refusal;
use crate::model::asset::{AssetId, Handle, ROOT_HANDLE};
use crate::model::contract::ContractId;
use crate::state::ledger::Ledger;
use crate::state::stored::Tag;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// An epoch's sealing progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EpochState {
    /// The epoch's number.
    pub epoch: Epoch,
    /// The epoch's figures; `None` for an archived epoch, in which everything is sealed and certified.
    pub figures: Option<EpochFigures>,
}

/// The counts of an epoch that is in memory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct EpochFigures {
    /// The number of statements.
    pub statements: usize,
    /// The number of seals, counting all versions.
    pub seals: usize,
    /// The number of seals that are corrections.
    pub corrections: usize,
    /// The number of assets with unsealed statements.
    pub open: usize,
    /// Whether all of the epoch's seals are certified.
    pub certified: bool,
}

/// A participant in [`Flows`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Party {
    /// An asset together with its downstream assets.
    Asset {
        /// The asset's id.
        asset: AssetId,
        /// Whether the asset has downstream assets.
        is_group: bool,
    },
    /// The number of remaining assets, which moved less energy.
    Others(usize),
    /// All assets outside the group.
    Outside,
}

/// The net energy flows between the members of a group in an epoch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Flows {
    /// The participants.
    pub parties: Vec<Party>,
    /// The flows as sender, receiver (indices into `parties`) and watt-hours, largest first.
    pub flows: Vec<(usize, usize, i128)>,
}

impl Flows {
    /// The subgroup that contains all flows, if there is exactly one.
    pub fn only_group(&self, within: &AssetId) -> Option<&AssetId> {
        let mut below = self.parties.iter().filter(|party| match party {
            Party::Asset { asset, .. } => asset != within,
            Party::Others(_) => true,
            Party::Outside => false,
        });
        match (below.next(), below.next()) {
            (
                Some(Party::Asset {
                    asset,
                    is_group: true,
                }),
                None,
            ) => Some(asset),
            _ => None,
        }
    }
}

impl Ledger {
    /// The newest epochs before `before` (or all) in which anything was booked, newest first, at most
    /// `limit`.
    pub fn epoch_states(&self, before: Option<Epoch>, limit: usize) -> Vec<EpochState> {
        let epochs = self.epochs().rev();
        let wanted = epochs.filter(|epoch| before.is_none_or(|before| *epoch < before));
        wanted.take(limit).map(|epoch| self.epoch_state(epoch)).collect()
    }

    /// An epoch's sealing progress.
    pub fn epoch_state(&self, epoch: Epoch) -> EpochState {
        let mut figures = self.epochs.get(&epoch).map(|book| EpochFigures {
            statements: book.statements.len(),
            seals: book.sealed,
            corrections: book.corrections,
            open: book.open.len() - usize::from(book.open.contains(ROOT_HANDLE)),
            certified: book.sealed > 0 && self.certified() >= Some(book.newest_block),
        });

        // An epoch without statements has nothing to load from the archive.
        let archived = self.archive.assets_in(epoch);
        if figures.is_none() && archived.is_none_or(|assets| assets.is_empty()) {
            figures = Some(EpochFigures::default());
        }
        EpochState { epoch, figures }
    }

    /// Up to `limit` open assets of an epoch, each with whether it already has a seal (so that its open
    /// statements are late) and the refusal that sealing it would get. The root is never sealed.
    pub fn open_and_why(&self, epoch: Epoch, limit: usize) -> Vec<(AssetId, bool, Option<Refusal>)> {
        let Some(book) = self.epochs.get(&epoch) else {
            return Vec::new();
        };
        let open = book.open.handles().filter(|handle| *handle != ROOT_HANDLE);
        let held = open.take(limit).map(|handle| {
            let is_sealed = book
                .journals
                .get(handle)
                .is_some_and(|journal| journal.is_sealed());
            let checked = self.check_downstream(handle, epoch);
            let refusal = checked.and_then(|()| self.check_approvals(handle, epoch)).err();
            (self.assets.id(handle).clone(), is_sealed, refusal)
        });
        held.collect()
    }

    /// The ended epochs of assets whose next seal lacks approvals, oldest first. With an auditor, only those
    /// it has yet to approve.
    pub fn awaiting_approval(
        &self,
        auditor: Option<crate::PublicKey>,
    ) -> impl Iterator<Item = (&AssetId, Epoch)> {
        let is_audited = |handle: &Handle| {
            let rule = &self.assets.get(*handle).asset.audit;
            rule.approvals > 0 && auditor.is_none_or(|key| rule.auditors.contains(&key))
        };
        let handles = self.assets.ordered().map(|(_, handle)| handle);
        let audited: Vec<Handle> = handles.filter(is_audited).collect();

        let ended = self.epochs.iter().filter(|(epoch, _)| **epoch < self.epoch_now());
        ended.flat_map(move |(&epoch, book)| {
            let waits = move |handle: &Handle| {
                let given = book.approvals.get(handle).zip(auditor);
                book.open.contains(*handle)
                    && !given.is_some_and(|(given, key)| given.contains(&key))
                    && self.check_approvals(*handle, epoch).is_err()
            };
            let waiting: Vec<Handle> = audited.iter().copied().filter(waits).collect();
            waiting
                .into_iter()
                .map(move |handle| (self.assets.id(handle), epoch))
        })
    }

    /// The `limit` largest contract deliveries of an epoch in watt-hours, descending, and the number of
    /// delivering contracts.
    pub fn deliveries(&self, epoch: Epoch, limit: usize) -> (Vec<(ContractId, i128)>, usize) {
        let mut delivered = BTreeMap::<u32, i128>::new();
        let book = self.book(epoch);
        for stored in book.into_iter().flat_map(|book| book.statements.iter()) {
            if let Tag::Contract { contract, .. } = stored.tag {
                *delivered.entry(contract).or_default() += stored.signed();
            }
        }

        let mut delivered: Vec<(u32, i128)> =
            delivered.into_iter().filter(|(_, energy)| *energy != 0).collect();
        let count = delivered.len();
        delivered.sort_by_key(|(_, energy)| Reverse(*energy));
        delivered.truncate(limit);
        let name = |(number, energy)| (self.contracts.get(number).contract.terms.id.clone(), energy);
        (delivered.into_iter().map(name).collect(), count)
    }

    /// The watt-hours that an asset's subtree received and delivered in an epoch, netted per counterparty.
    pub fn exchanged(&self, epoch: Epoch, asset: &AssetId) -> (i128, i128) {
        let Some(handle) = self.assets.handle(asset.as_str()) else {
            return (0, 0);
        };
        let Some((book, journal)) = self.journal_of(handle, epoch) else {
            return (0, 0);
        };

        let mut nets = RadixMap::<i128>::default();
        for number in journal.entries() {
            let stored = book.statements.get(*number);
            if stored.to == handle {
                *nets.entry(stored.from) += i128::from(stored.energy);
            } else {
                *nets.entry(stored.to) -= i128::from(stored.energy);
            }
        }
        self.exchanged_with(epoch, handle, nets.iter().map(|(other, net)| (other, *net)))
    }

    /// Like `exchanged`, computed from the net energy received from each other asset. Assets are given by
    /// number.
    pub fn exchanged_with(
        &self,
        epoch: Epoch,
        asset: u32,
        nets: impl Iterator<Item = (u32, i128)>,
    ) -> (i128, i128) {
        let is_below = |other| self.links_in(other, epoch).upstreams().contains(&asset);
        let mut received_wh = 0;
        let mut delivered_wh = 0;
        for (_, net_wh) in nets.filter(|(other, _)| !is_below(*other)) {
            received_wh += net_wh.max(0);
            delivered_wh -= net_wh.min(0);
        }
        (received_wh, delivered_wh)
    }
}

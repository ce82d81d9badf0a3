//! Copy-on-write snapshots of the assets and contracts, for long listings that must not block the ledger.

use crate::base::chunks::Chunks;
use crate::model::asset::{self, AssetId};
use crate::model::contract;
use crate::model::contract::ppa::Ppa;
use crate::state::ledger::Ledger;
use crate::state::rules_version::Order;
use std::cmp::Ordering;

/// An ordered selection of assets or contracts.
#[derive(Clone, Debug)]
pub struct Listing<R> {
    records: Chunks<R>,
    numbers: Vec<u32>,
}

impl<R: Clone> Listing<R> {
    fn new(records: &Chunks<R>, numbers: impl IntoIterator<Item = u32>) -> Self {
        Listing {
            records: records.clone(),
            numbers: numbers.into_iter().collect(),
        }
    }

    /// The number of items.
    pub fn len(&self) -> usize {
        self.numbers.len()
    }

    /// Whether the listing is empty.
    pub fn is_empty(&self) -> bool {
        self.numbers.is_empty()
    }

    /// The item at index `place`.
    ///
    /// # Panics
    /// Panics if `place` is out of bounds.
    pub fn at(&self, place: usize) -> &R {
        self.records.at(self.numbers[place] as usize)
    }

    /// The creation-order number of the item at index `place`.
    ///
    /// # Panics
    /// Panics if `place` is out of bounds.
    pub fn number(&self, place: usize) -> u32 {
        self.numbers[place]
    }

    /// Retains only the items that match the predicate.
    #[must_use]
    pub fn only(mut self, predicate: impl Fn(&R) -> bool) -> Self {
        let records = &self.records;
        self.numbers
            .retain(|number| predicate(records.at(*number as usize)));
        self
    }

    fn sorted(mut self, order: impl Fn(&R, &R) -> Ordering) -> Self {
        let record = |number: u32| self.records.at(number as usize);
        self.numbers
            .sort_by(|one, other| order(record(*one), record(*other)));
        self
    }
}

impl Listing<asset::Record> {
    /// Sorts the items by id.
    #[must_use]
    pub fn by_id(self) -> Self {
        self.sorted(|a, b| a.asset.id.cmp(&b.asset.id))
    }
}

impl Listing<contract::Record> {
    /// The item at index `place`, with its versions.
    pub fn ppa(&self, place: usize) -> Ppa<'_> {
        Ppa {
            records: &self.records,
            first: self.at(place),
        }
    }

    /// Sorts the contracts into merit order. They must have one owner and be in creation order.
    #[must_use]
    pub fn by_rank(self, order: Order) -> Self {
        self.sorted(|a, b| order.compare(a, b))
    }
}

impl Ledger {
    /// All assets, in id order.
    pub fn list_assets(&self) -> Listing<asset::Record> {
        Listing::new(
            self.assets.records(),
            self.assets.ordered().map(|(_, handle)| handle),
        )
    }

    /// The assets directly downstream of an asset, in unspecified order.
    pub fn list_downstream(&self, id: &AssetId) -> Listing<asset::Record> {
        let handle = self.assets.handle(id.as_str());
        let downstream = handle.map(|handle| &self.assets.get(handle).downstream);
        Listing::new(self.assets.records(), downstream.into_iter().flatten().copied())
    }

    /// All contracts, in id order.
    pub fn list_contracts(&self) -> Listing<contract::Record> {
        Listing::new(self.contracts.records(), self.contracts.numbers())
    }

    /// All PPAs in creation order, or only the one that has a version with this id.
    pub fn list_ppas(&self, id: Option<&contract::ContractId>) -> Listing<contract::Record> {
        let records = self.contracts.records();
        match id {
            Some(id) => Listing::new(records, self.contracts.known(id)),
            None => Listing::new(records, self.contracts.firsts().iter().copied()),
        }
    }

    /// An asset's own contracts, in creation order.
    pub fn list_contracts_of(&self, id: &AssetId) -> Listing<contract::Record> {
        let handle = self.assets.handle(id.as_str());
        let own = handle.map(|handle| &self.assets.get(handle).contracts);
        Listing::new(self.contracts.records(), own.into_iter().flatten().copied())
    }
}

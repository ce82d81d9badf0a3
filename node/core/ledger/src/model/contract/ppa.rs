//! A PPA with its versions, and the table of all contracts.
//!
//! Each version is a contract with its own number, because a stored statement derives its id and value from
//! that number. Everything else belongs to the first version's record, so the work of sealing doesn't grow
//! with the versions.

use crate::base::canonical::canonical_struct;
use crate::base::chunks::Chunks;
use crate::base::shared::Shared;
use crate::base::units::{EPOCHS, Epoch, MicroCurrency, Wh};
use crate::model::asset::Handle;
use crate::model::booked::Booked;
use crate::model::by_epoch::ByEpoch;
use crate::model::contract::{Contract, ContractId, Record, Status, Terms, Versions};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

/// The request for a PPA's next version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replacement {
    /// The most recently created version.
    pub contract: ContractId,
    /// The id of the new version.
    pub new_id: ContractId,
    /// The price per kWh.
    pub price: MicroCurrency,
    /// The energy per epoch.
    pub energy: Wh,
    /// By default the epoch after the execution.
    pub valid_from: Option<Epoch>,
    /// Whether versions that begin later may be dropped.
    pub drop_later: bool,
}

canonical_struct!(Replacement {
    contract,
    new_id,
    price,
    energy,
    valid_from,
    drop_later
});

/// A view of a PPA and its versions.
#[derive(Clone, Copy, Debug)]
pub struct Ppa<'a> {
    pub(crate) records: &'a Chunks<Record>,
    pub(crate) first: &'a Record,
}

impl<'a> Ppa<'a> {
    fn version(self, number: u32) -> &'a Terms {
        &self.records.at(number as usize).contract.terms
    }

    /// The first version's terms, whose id names the PPA.
    pub fn terms(self) -> &'a Terms {
        &self.first.contract.terms
    }

    /// The age that breaks ties in the merit order, which is that of the first version.
    pub fn age(self) -> u32 {
        self.first.age
    }

    /// Whether it has a lifetime cap that goes to the epochs that are sealed first, as before rules 6.
    pub fn is_capped_in_sealing_order(self) -> bool {
        self.first.is_capped_in_sealing_order()
    }

    /// The energy that counts against its lifetime cap in an epoch in which it has booked nothing.
    pub fn used_of_cap(self, epoch: Epoch) -> i128 {
        self.first.used_of_cap(epoch)
    }

    /// All versions in creation order, including dropped ones.
    pub fn versions(self) -> impl DoubleEndedIterator<Item = &'a Terms> {
        let later = self.first.versions.iter().flat_map(|versions| &versions.later);
        std::iter::once(self.terms()).chain(later.map(move |number| self.version(*number)))
    }

    /// The most recently created version.
    pub fn newest(self) -> &'a Terms {
        self.versions().next_back().unwrap_or(self.terms())
    }

    /// The version in force in an epoch.
    pub fn terms_in(self, epoch: Epoch) -> &'a Terms {
        match &self.first.versions {
            None => self.terms(),
            Some(versions) => self.version(*versions.in_force.at(epoch)),
        }
    }

    /// The versions in force within a range of epochs, each with its part of the range.
    pub(crate) fn terms_within(self, epochs: Range<u64>) -> impl Iterator<Item = (&'a Terms, Range<u64>)> {
        let versions = self.first.versions.as_deref();
        let only = versions.is_none().then(|| (self.terms(), epochs.clone()));
        let dated = versions
            .into_iter()
            .flat_map(move |versions| versions.in_force.within((epochs.start, epochs.end)));
        dated
            .map(move |(number, (first, end))| (self.version(*number), first..end))
            .chain(only)
    }

    /// The PPA's terms with the greatest energy, and the price of the greatest magnitude, from an epoch on.
    pub(crate) fn largest_since(self, epoch: Epoch) -> Cow<'a, Terms> {
        if self.first.versions.is_none() {
            return Cow::Borrowed(self.terms());
        }
        let versions = || self.terms_within(epoch.get()..EPOCHS).map(|(terms, _)| terms);
        let price = versions()
            .map(|terms| terms.price)
            .max_by_key(|price| price.wide().abs());
        Cow::Owned(Terms {
            energy: versions().map(|terms| terms.energy).max().unwrap_or_default(),
            price: price.unwrap_or_default(),
            ..self.terms().clone()
        })
    }

    /// The PPA under its own id, with the status, priority, price and energy of an epoch.
    pub fn as_of(self, epoch: Epoch) -> Contract {
        let mut contract = self.first.as_of(epoch);
        let version = self.terms_in(epoch);
        contract.terms.price = version.price;
        contract.terms.energy = version.energy;
        contract
    }

    /// The status by epoch, apart from the cancellation.
    pub fn statuses(self) -> ByEpoch<Status> {
        match &self.first.history {
            None => ByEpoch::always(self.first.contract.status),
            Some(history) => history.status.clone(),
        }
    }

    /// The priority in each epoch, which all versions share.
    pub fn priorities(self) -> ByEpoch<i64> {
        match &self.first.history {
            None => ByEpoch::always(self.first.contract.priority),
            Some(history) => history.priority.clone(),
        }
    }

    /// The first epoch in which it is cancelled.
    pub fn cancelled_from(self) -> Option<Epoch> {
        match &self.first.history {
            None => (self.first.contract.status == Status::Cancelled).then(Epoch::default),
            Some(history) => history.end,
        }
    }

    /// The epochs from its start until it expires or is cancelled.
    pub fn lifetime(self) -> Range<u64> {
        let valid = self.terms().validity();
        valid.start..valid.end.min(self.cancelled_from().map_or(EPOCHS, Epoch::get))
    }
}

/// All contracts, numbered in creation order and indexed by id. A PPA's number is that of its first version.
#[derive(Clone, Debug, Default)]
pub(crate) struct Contracts {
    records: Chunks<Record>,
    by_id: Shared<BTreeMap<ContractId, u32>>,
    /// The PPAs' numbers, by age.
    firsts: Chunks<u32>,
}

impl Contracts {
    pub(crate) fn get(&self, number: u32) -> &Record {
        self.records.at(number as usize)
    }

    pub(crate) fn get_mut(&mut self, number: u32) -> &mut Record {
        self.records.at_mut(number as usize)
    }

    /// The number of exactly this version.
    pub(crate) fn number(&self, id: &str) -> Option<u32> {
        self.by_id.get(id).copied()
    }

    /// Whether any PPA has several versions. If none has, lookups needn't load a record.
    fn has_versions(&self) -> bool {
        self.firsts.len() < self.records.len()
    }

    /// The number of a version's PPA.
    pub(crate) fn ppa_of(&self, version: u32) -> u32 {
        if self.has_versions() {
            *self.firsts.at(self.get(version).age as usize)
        } else {
            version
        }
    }

    /// The number of a PPA's version in an epoch.
    pub(crate) fn version_in(&self, ppa: u32, epoch: Epoch) -> u32 {
        if self.has_versions()
            && let Some(versions) = &self.get(ppa).versions
        {
            return *versions.in_force.at(epoch);
        }
        ppa
    }

    /// The record of the PPA that has a version with this id.
    pub(crate) fn named(&self, id: &ContractId) -> Option<&Record> {
        Some(self.get(self.ppa_of(self.number(id.as_str())?)))
    }

    /// The id of a version's PPA. An unknown id stands for itself.
    pub(crate) fn ppa_id<'a>(&'a self, id: &'a ContractId) -> &'a ContractId {
        self.named(id).map_or(id, |record| &record.contract.terms.id)
    }

    /// The record of a version's PPA.
    pub(crate) fn ppa_mut(&mut self, version: u32) -> &mut Record {
        self.get_mut(self.ppa_of(version))
    }

    pub(crate) fn view<'a>(&'a self, first: &'a Record) -> Ppa<'a> {
        Ppa {
            records: &self.records,
            first,
        }
    }

    /// The PPAs, in id order.
    pub(crate) fn ordered(&self) -> impl Iterator<Item = &Record> {
        self.numbers().map(|number| self.get(number))
    }

    /// The PPAs' numbers, in id order.
    pub(crate) fn numbers(&self) -> impl Iterator<Item = u32> {
        self.by_id
            .values()
            .copied()
            .filter(|number| self.ppa_of(*number) == *number)
    }

    /// The PPAs with their numbers, oldest first.
    pub(crate) fn numbered(&self) -> impl Iterator<Item = (u32, &Record)> {
        self.firsts.iter().map(|number| (*number, self.get(*number)))
    }

    /// The PPAs, oldest first.
    pub(crate) fn ppas(&self) -> impl Iterator<Item = &Record> {
        self.numbered().map(|(_, record)| record)
    }

    /// The PPAs' numbers, by age. A clone shares them.
    pub(crate) fn firsts(&self) -> &Chunks<u32> {
        &self.firsts
    }

    /// All versions of all PPAs, in creation order. A clone shares them.
    pub(crate) fn records(&self) -> &Chunks<Record> {
        &self.records
    }

    /// The PPA's number for each later version's.
    pub(crate) fn later_versions(&self) -> BTreeMap<u32, u32> {
        let all = (0..)
            .take(self.records.len())
            .map(|number| (number, self.ppa_of(number)));
        all.filter(|(number, ppa)| number != ppa).collect()
    }

    /// Sums the energy of versions by their PPAs' numbers.
    pub(crate) fn by_ppa<'a>(&self, booked: &'a BTreeMap<u32, i128>) -> Cow<'a, BTreeMap<u32, i128>> {
        if !self.has_versions() {
            return Cow::Borrowed(booked);
        }
        let mut sums = BTreeMap::new();
        for (version, energy) in booked {
            *sums.entry(self.ppa_of(*version)).or_default() += energy;
        }
        Cow::Owned(sums)
    }

    /// Adds a PPA between an owner and a partner.
    pub(crate) fn push(&mut self, contract: Contract, sides: [Handle; 2]) -> u32 {
        let age = u32::try_from(self.firsts.len()).unwrap_or(u32::MAX);
        let number = self.push_record(contract, sides, age);
        self.firsts.push(number);
        number
    }

    /// Adds a version, which is in force in all epochs from its `valid_from` on.
    pub(crate) fn push_version(&mut self, ppa: u32, version: Contract) -> u32 {
        let first = self.get(ppa);
        // A version that replaces the first one entirely is also what reads show before the PPA begins.
        let from = version
            .terms
            .valid_from
            .filter(|from| Some(*from) > first.contract.terms.valid_from);
        let number = self.push_record(version, first.sides(), first.age);
        let versions = Arc::make_mut(self.get_mut(ppa).versions.get_or_insert_with(|| {
            Arc::new(Versions {
                later: Vec::new(),
                in_force: ByEpoch::always(ppa),
            })
        }));
        versions.later.push(number);
        versions.in_force.set(from.unwrap_or_default(), number);
        number
    }

    fn push_record(&mut self, contract: Contract, [owner, partner]: [Handle; 2], age: u32) -> u32 {
        // Names of 2^32 contracts would not fit into memory.
        let number = u32::try_from(self.records.len()).expect("less than 2^32 contracts");
        self.by_id.insert(contract.terms.id.clone(), number);
        self.records.push(Record {
            contract,
            owner,
            partner,
            booked: Booked::default(),
            cap_use: None,
            history: None,
            age,
            versions: None,
        });
        number
    }
}

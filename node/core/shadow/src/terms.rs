//! Balancing rules, audit rules and contracts by epoch, and the energy that each contract has booked.
//!
//! Contracts are numbered in two ways, both from 0 in order of creation. A PPA has one *age*, under which its
//! status, priority and bookings are kept. Each of its *versions* has an id and a number of its own, which
//! postings use. Neither is ever removed.

use std::collections::{BTreeMap, BTreeSet};

use ledger::base::radix_map::RadixMap;
use ledger::model::audit::AuditRule;
use ledger::model::by_epoch::ByEpoch;
use ledger::model::contract::cap_use::CapUse;
use ledger::model::contract::ppa::Replacement;
use ledger::model::contract::{self, Contract, Status};
use ledger::{ContractId, Epoch, PublicKey};
use smallvec::SmallVec;

use crate::asset_numbers::{AssetNum, AssetNumbers, ROOT_NUM};
use crate::rules_version::{Links, Rules};

/// The ages of an asset's contracts.
pub(crate) type Ages = SmallVec<u32, 4>;

/// The terms of all assets.
#[derive(Clone, Debug, Default)]
pub(crate) struct Terms {
    /// The upstreams, indexed by asset.
    links: Vec<Links>,
    /// The upstreams of assets whose rule varies by epoch.
    dated: BTreeMap<AssetNum, ByEpoch<Links>>,
    audits: BTreeMap<AssetNum, AuditRule>,
    /// The PPAs, indexed by age (creation order).
    contracts: Vec<ContractState>,
    /// The versions of all PPAs, indexed by number.
    versions: Vec<Version>,
    /// The number of each version, by id.
    #[expect(
        clippy::disallowed_types,
        reason = "it is only asked for single ids, so its order can't leak"
    )]
    numbers: std::collections::HashMap<ContractId, u32>,
    /// The ages of each owner's contracts.
    own: RadixMap<Ages>,
    /// The energy that contracts booked, by epoch and age.
    booked: BTreeMap<Epoch, RadixMap<i128>>,
    /// All bookings of the PPAs whose lifetime caps go to the earliest epochs, by age.
    cap_uses: BTreeMap<u32, CapUse>,
}

/// One version of a PPA.
#[derive(Clone, Debug)]
struct Version {
    /// The PPA's age.
    age: u32,
    /// `None` for the first version, whose terms are in the [`ContractState`].
    terms: Option<Box<contract::Terms>>,
}

/// A step of the depth-first search in [`Scope::contains`].
enum Step {
    /// Search the asset's upstreams.
    Visit(AssetNum),
    /// Its upstreams are decided, so decide the asset.
    Decide(AssetNum),
}

/// The assets that a `sealEpoch` covers: all, or one and everything downstream of it.
pub(crate) struct Scope {
    epoch: Epoch,
    /// The cached result for each asset; `None` if all assets are covered.
    known: Option<RadixMap<bool>>,
}

impl Scope {
    pub(crate) fn new(top: Option<AssetNum>, epoch: Epoch) -> Scope {
        let known = top.filter(|top| *top != ROOT_NUM).map(|top| {
            let mut known = RadixMap::default();
            *known.entry(top) = true;
            known
        });
        Scope { epoch, known }
    }

    /// Whether it covers an asset.
    pub(crate) fn contains(&mut self, asset: AssetNum, terms: &Terms) -> bool {
        let Some(known) = &mut self.known else {
            return true;
        };
        let upstreams_of = |asset| {
            let Links { from, to } = terms.links_in(asset, self.epoch);
            [from, to].into_iter().flatten()
        };

        // An asset is covered if one of its upstreams is. The search needs a stack of its own, because a
        // chain may be very long.
        let mut stack = vec![Step::Visit(asset)];
        while let Some(step) = stack.pop() {
            match step {
                Step::Visit(asset) if known.contains(asset) => {}
                Step::Visit(asset) => {
                    known.entry(asset);
                    stack.push(Step::Decide(asset));
                    stack.extend(upstreams_of(asset).map(Step::Visit));
                }
                Step::Decide(asset) => {
                    let is_covered = upstreams_of(asset).any(|upstream| known.get(upstream) == Some(&true));
                    *known.entry(asset) = is_covered;
                }
            }
        }
        known.get(asset) == Some(&true)
    }
}

/// The state of one contract.
#[derive(Clone, Debug)]
pub(crate) struct ContractState {
    /// The contract as last set, with its lifetime bookings kept up to date.
    pub(crate) contract: Contract,
    pub(crate) owner: AssetNum,
    pub(crate) partner: AssetNum,
    status: ByEpoch<Status>,
    /// The first epoch in which the contract is cancelled.
    end: Option<Epoch>,
    priority: ByEpoch<i64>,
    /// The number of the version in force.
    version: ByEpoch<u32>,
}

/// The property of a contract that changes from an epoch on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Aspect {
    Status,
    Priority,
}

impl ContractState {
    fn new(contract: Contract, number: u32, names: &mut AssetNumbers) -> ContractState {
        let mut state = ContractState {
            owner: names.number(&contract.terms.asset),
            partner: names.number(&contract.terms.partner),
            status: ByEpoch::always(contract.status),
            end: None,
            priority: ByEpoch::always(contract.priority),
            version: ByEpoch::always(number),
            contract,
        };
        state.set_always(state.contract.status, state.contract.priority);
        state
    }

    /// Sets the status and the priority for all epochs.
    fn set_always(&mut self, status: Status, priority: i64) {
        self.contract.status = status;
        self.contract.priority = priority;
        self.priority = ByEpoch::always(priority);

        if status == Status::Cancelled {
            // Mark a cancelled contract as suspended too, so that it delivers nothing even if its end is
            // moved later.
            self.status = ByEpoch::always(Status::Suspended);
            self.end = Some(Epoch::default());
        } else {
            self.status = ByEpoch::always(status);
            self.end = None;
        }
    }

    fn set_from(&mut self, now: &Contract, aspect: Aspect, valid_from: Epoch) {
        match (aspect, now.status) {
            (Aspect::Priority, _) => self.priority.set(valid_from, now.priority),
            (Aspect::Status, Status::Cancelled) => self.end = Some(valid_from),
            (Aspect::Status, status) => self.status.set(valid_from, status),
        }
    }

    fn status_in(&self, epoch: Epoch) -> Status {
        match self.end {
            Some(end) if end <= epoch => Status::Cancelled,
            _ => *self.status.at(epoch),
        }
    }

    /// The contract's priority in the merit order of an epoch.
    pub(crate) fn priority_in(&self, epoch: Epoch) -> i64 {
        *self.priority.at(epoch)
    }

    /// The number of the version in force in an epoch.
    pub(crate) fn version_in(&self, epoch: Epoch) -> u32 {
        *self.version.at(epoch)
    }

    /// Whether the contract is active and valid in an epoch.
    pub(crate) fn served_in(&self, epoch: Epoch) -> bool {
        self.status_in(epoch) == Status::Active && self.contract.terms.valid_in(epoch)
    }
}

impl Terms {
    /// An asset's upstreams in an epoch.
    pub(crate) fn links_in(&self, asset: AssetNum, epoch: Epoch) -> Links {
        match self.dated.get(&asset) {
            Some(dated) => *dated.at(epoch),
            None => self.links.get(asset as usize).copied().unwrap_or_default(),
        }
    }

    /// Sets an asset's upstreams, from an epoch on or for all epochs.
    pub(crate) fn link(&mut self, asset: AssetNum, links: Links, valid_from: Option<Epoch>) {
        let place = asset as usize;
        if self.links.len() <= place {
            self.links.resize(place + 1, Links::default());
        }
        let before = std::mem::replace(&mut self.links[place], links);

        if let Some(valid_from) = valid_from {
            let dated = self.dated.entry(asset).or_insert_with(|| ByEpoch::always(before));
            dated.set(valid_from, links);
            if dated.is_constant() {
                self.dated.remove(&asset);
            }
        }
    }

    /// Replaces an upstream with the root, from an epoch on.
    pub(crate) fn unlink(&mut self, asset: AssetNum, upstream: AssetNum, valid_from: Epoch) {
        // Collect the rule of that epoch and all later ones first, because setting one overwrites those after
        // it.
        let mut rules = vec![(valid_from, self.links_in(asset, valid_from))];
        if let Some(dated) = self.dated.get(&asset) {
            for (epoch, _) in dated.iter() {
                if epoch > valid_from {
                    rules.push((epoch, *dated.at(epoch)));
                }
            }
        }

        let replace = |side| {
            if side == Some(upstream) {
                Some(ROOT_NUM)
            } else {
                side
            }
        };
        for (epoch, links) in rules {
            let links = Links {
                from: replace(links.from),
                to: replace(links.to),
            };
            self.link(asset, links, Some(epoch));
        }
    }

    /// Moves the first epoch of a deferred contract to `valid_from`, if that is earlier.
    pub(crate) fn advance(&mut self, id: &ContractId, valid_from: Epoch) {
        if let Some(known) = self.known(id) {
            let first = &mut known.contract.terms.valid_from;
            *first = Some(valid_from).min(*first);
        }
    }

    /// Checks that a contract that asked for the place of its owner's pool got that of every member that is
    /// served in its first epoch.
    pub(crate) fn check_pool_place(
        &self,
        new: &Contract,
        owner: AssetNum,
        first: Epoch,
    ) -> Result<(), String> {
        // A contract that never runs overlaps no member.
        if !new.terms.valid_in(first) {
            return Ok(());
        }

        for age in self.own.get(owner).into_iter().flatten() {
            let state = &self.contracts[*age as usize];
            let terms = &state.contract.terms;
            let is_member = matches!(terms.delivery, contract::Delivery::Shared { .. })
                && terms.direction == new.terms.direction
                && terms.id != new.terms.id;
            let is_served = terms.valid_in(first)
                && *state.status.at(first) == Status::Active
                && state.end.is_none_or(|end| first < end);
            if is_member && is_served && *state.priority.at(first) != new.priority {
                return Err(format!(
                    "contract {} has another priority than {}, whose pool it joins",
                    new.terms.id, terms.id
                ));
            }
        }
        Ok(())
    }

    /// Replaces an audit rule.
    pub(crate) fn audit(&mut self, asset: AssetNum, rule: AuditRule) {
        self.audits.insert(asset, rule);
    }

    /// Returns the given approvals that count for an asset's next seal, unless there are too few.
    pub(crate) fn valid_approvals(
        &self,
        asset: AssetNum,
        given: &BTreeSet<PublicKey>,
    ) -> Result<Vec<PublicKey>, String> {
        let Some(rule) = self.audits.get(&asset) else {
            return Ok(Vec::new());
        };

        let valid = rule.counting(given);
        if valid.len() < usize::try_from(rule.approvals).unwrap_or(usize::MAX) {
            return Err(format!("{} approvals of {} needed", valid.len(), rule.approvals));
        }
        Ok(valid)
    }

    /// Records a contract's current terms for all epochs. [`super::event_check`] checks them against the log,
    /// one change at a time. The booked energy is tracked here, not taken from the ledger.
    pub(crate) fn set(&mut self, now: &Contract, names: &mut AssetNumbers) -> Result<(), String> {
        let Some(state) = self.known(&now.terms.id) else {
            self.add(now.clone(), names);
            return Ok(());
        };

        let before = &state.contract;
        // No action changes the terms, or both the status and the priority.
        let changes_both = before.status != now.status && before.priority != now.priority;
        if before.terms != now.terms || changes_both {
            return Err(format!("the ledger changes {before:?} to {now:?}"));
        }
        state.set_always(now.status, now.priority);
        Ok(())
    }

    /// Records a contract's terms from an epoch on.
    pub(crate) fn set_from(
        &mut self,
        now: &Contract,
        aspect: Aspect,
        valid_from: Epoch,
        in_force: Rules,
        names: &mut AssetNumbers,
    ) -> Result<(), String> {
        let Some(version) = self.version(&now.terms.id) else {
            self.add(now.clone(), names);
            if in_force >= Rules::Six && now.terms.energy_total.is_some() {
                self.cap_in_order_of_time(&now.terms.id, Vec::new());
            }
            return Ok(());
        };

        let age = self.age_of(version);
        let state = &mut self.contracts[age as usize];
        state.set_from(now, aspect, valid_from);

        let status = state.status_in(valid_from);
        let priority = state.priority_in(valid_from);
        let terms = self.terms_of(version);
        if (terms, status, priority) != (&now.terms, now.status, now.priority) {
            return Err(format!(
                "from epoch {valid_from} on a contract is {status} with priority {priority} and {terms:?}, but the ledger has {now:?}"
            ));
        }
        Ok(())
    }

    fn known(&mut self, id: &ContractId) -> Option<&mut ContractState> {
        let age = self.age(id)?;
        self.contracts.get_mut(age as usize)
    }

    fn add(&mut self, contract: Contract, names: &mut AssetNumbers) {
        // Names of 2^32 contracts would not fit into memory.
        let age = u32::try_from(self.contracts.len()).expect("less than 2^32 contracts");
        let number = self.push_version(contract.terms.id.clone(), age, None);
        let state = ContractState::new(contract, number, names);
        self.own.entry(state.owner).push(age);
        self.contracts.push(state);
    }

    fn push_version(&mut self, id: ContractId, age: u32, terms: Option<Box<contract::Terms>>) -> u32 {
        let number = u32::try_from(self.versions.len()).unwrap_or(u32::MAX);
        self.numbers.insert(id, number);
        self.versions.push(Version { age, terms });
        number
    }

    /// Checks that the ledger's new version is the one that was signed. As for other changes, a default date
    /// is taken from the ledger.
    pub(crate) fn check_version(
        &self,
        signed: &Replacement,
        ppa: &ContractId,
        claimed: &contract::Terms,
    ) -> Result<(), String> {
        let first = self
            .age(&signed.contract)
            .map(|age| &self.contract(age).contract.terms);
        let expected = first
            .filter(|first| first.id == *ppa)
            .map(|first| contract::Terms {
                id: signed.new_id.clone(),
                price: signed.price,
                energy: signed.energy,
                valid_from: signed.valid_from.or(claimed.valid_from).max(first.valid_from),
                ..first.clone()
            });

        let has_new_id = self.version(&claimed.id).is_none();
        if expected.as_ref() == Some(claimed) && has_new_id {
            return Ok(());
        }
        Err(format!(
            "the ledger accepted {signed:?}, but gave {ppa} the version {claimed:?}"
        ))
    }

    /// Adds a version of a PPA, for all epochs from its `valid_from` on.
    pub(crate) fn add_version(&mut self, ppa: &ContractId, terms: contract::Terms) -> Result<(), String> {
        let age = self
            .age(ppa)
            .ok_or_else(|| format!("the ledger replaced the unknown contract {ppa}"))?;
        let from = terms.valid_from.unwrap_or_default();
        let number = self.push_version(terms.id.clone(), age, Some(Box::new(terms)));
        self.contracts[age as usize].version.set(from, number);
        Ok(())
    }

    /// Restores a contract's status and priority by epoch from a snapshot.
    pub(crate) fn restore_course(
        &mut self,
        id: &ContractId,
        status: ByEpoch<Status>,
        end: Option<Epoch>,
        priority: ByEpoch<i64>,
    ) {
        if let Some(state) = self.known(id) {
            state.status = status;
            state.end = end;
            state.priority = priority;
        }
    }

    /// Restores a contract's bookings from a snapshot or the archive.
    pub(crate) fn restore_booked(&mut self, id: &ContractId, booked: Vec<(Epoch, i128)>) {
        let Some(age) = self.age(id) else { return };
        for (epoch, energy) in booked {
            *self.booked.entry(epoch).or_default().entry(age) = energy;
        }
    }

    /// Gives the lifetime cap of a PPA with these bookings to its earliest epochs.
    pub(crate) fn cap_in_order_of_time(&mut self, id: &ContractId, booked: Vec<(Epoch, i128)>) {
        if let Some(age) = self.age(id) {
            self.cap_uses.insert(age, CapUse::from_iter(booked));
        }
    }

    /// The energy that counts against a contract's lifetime cap in an epoch. The epoch is allocated from
    /// scratch, so its own bookings never do.
    pub(crate) fn used_of_cap(&self, age: u32, epoch: Epoch) -> i128 {
        match self.cap_uses.get(&age) {
            Some(cap_use) => cap_use.before(epoch),
            None => self.contract(age).contract.balanced - self.booked_in(age, epoch),
        }
    }

    /// Drops the bookings of an epoch.
    pub(crate) fn forget(&mut self, epoch: Epoch) {
        self.booked.remove(&epoch);
    }

    /// The energy that the contract of this age booked in an epoch.
    pub(crate) fn booked_in(&self, age: u32, epoch: Epoch) -> i128 {
        let booked = self.booked.get(&epoch).and_then(|booked| booked.get(age));
        booked.copied().unwrap_or(0)
    }

    /// The assets that have an upstream in some epoch.
    pub(crate) fn with_upstreams(&self) -> impl Iterator<Item = AssetNum> {
        let linked = (0..)
            .zip(&self.links)
            .filter(|(_, links)| **links != Links::default());
        linked.map(|(asset, _)| asset).chain(self.dated.keys().copied())
    }

    /// The number of contracts.
    pub(crate) fn contract_count(&self) -> usize {
        self.contracts.len()
    }

    /// The assets that own a contract, ascending.
    pub(crate) fn owners(&self) -> impl Iterator<Item = AssetNum> {
        self.own.handles()
    }

    /// The age of the PPA that has a version with this id.
    pub(crate) fn age(&self, id: &ContractId) -> Option<u32> {
        Some(self.age_of(self.version(id)?))
    }

    /// The number of the version with this id.
    pub(crate) fn version(&self, id: &ContractId) -> Option<u32> {
        self.numbers.get(id).copied()
    }

    /// The age of a version's PPA.
    pub(crate) fn age_of(&self, version: u32) -> u32 {
        self.versions[version as usize].age
    }

    /// The terms of the version with this number.
    pub(crate) fn terms_of(&self, version: u32) -> &contract::Terms {
        let version = &self.versions[version as usize];
        match &version.terms {
            Some(terms) => terms,
            None => &self.contract(version.age).contract.terms,
        }
    }

    /// The contract of this age.
    pub(crate) fn contract(&self, age: u32) -> &ContractState {
        &self.contracts[age as usize]
    }

    /// All contracts with their ages, the oldest first.
    pub(crate) fn contracts(&self) -> impl Iterator<Item = (u32, &ContractState)> {
        (0..).zip(&self.contracts)
    }

    /// The ages of an owner's contracts that are served in an epoch.
    pub(crate) fn served(&self, owner: AssetNum, epoch: Epoch) -> Ages {
        let own = self.own.get(owner).into_iter().flatten().copied();
        own.filter(|age| self.contract(*age).served_in(epoch)).collect()
    }

    /// Records a contract's booking or reversal, in watt-hours.
    pub(crate) fn book(&mut self, age: u32, epoch: Epoch, energy: i128) {
        self.contracts[age as usize].contract.balanced += energy;
        *self.booked.entry(epoch).or_default().entry(age) += energy;
        if let Some(cap_use) = self.cap_uses.get_mut(&age) {
            cap_use.add(epoch, energy);
        }
    }
}

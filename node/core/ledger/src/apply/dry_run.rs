//! Finds out what sealing an epoch would change, by sealing a copy of it. The ledger needn't stay locked
//! meanwhile.

use crate::base::epoch_set::only;
use crate::base::units::{Epoch, Wh};
use crate::crypto::digest::Digest;
use crate::log::outcome::Outcome;
use crate::log::refusal::Refusal;
use crate::model::asset::AssetId;
use crate::model::contract::{ContractId, Delivery, Status};
use crate::model::merit_order::Reason;
use crate::state::archive::ArchivedEpoch;
use crate::state::journal::Book;
use crate::state::ledger::{ApplyContext, Ledger};
use crate::state::rules_version::Rules;
use std::collections::BTreeSet;
use std::sync::Arc;

/// One epoch with its terms. It shares their data with the ledger.
#[derive(Debug)]
pub struct DryRun {
    copy: Ledger,
    epoch: Epoch,
    was_held: bool,
}

/// The predicted result of sealing an epoch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outstanding {
    /// The assets that would get a seal.
    pub due: BTreeSet<AssetId>,
    /// The assets that need a seal but can't be sealed.
    pub held: BTreeSet<AssetId>,
    /// Pairs of an asset and a held one with which it has a contract, or whose market it is.
    pub held_partners: BTreeSet<(AssetId, AssetId)>,
    /// The PPAs whose lifetime caps go to the earliest epochs, and which would leave later ones more or less.
    pub moved_caps: BTreeSet<ContractId>,
}

impl Outstanding {
    /// Whether no asset needs a seal.
    pub fn is_empty(&self) -> bool {
        self.due.is_empty() && self.held.is_empty()
    }
}

/// A token that changes whenever a dry run of an epoch may give a different result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Revision {
    terms_index: u64,
    /// Whether the epoch is archived, and its digest if that is known.
    archived: Option<Option<Digest>>,
    /// The numbers of statements, seals, approvals and clearings in memory.
    counts: Option<[usize; 4]>,
    caps: Option<Digest>,
}

/// How much contracts have in a dry run of the lifetime caps that go to the epochs that are sealed first.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LifetimeCaps {
    /// What the other epochs leave them now.
    Current,
    /// Nothing if the epoch's seal found the cap used up, and otherwise no limit.
    AsSealed,
}

impl Ledger {
    /// The current revision of an epoch.
    pub fn revision(&self, epoch: Epoch) -> Revision {
        let counts = |book: &Arc<Book>| {
            let approvals = book.approvals.values().map(BTreeSet::len).sum();
            [
                book.statements.len(),
                book.sealed,
                approvals,
                book.clearings.len(),
            ]
        };
        Revision {
            terms_index: self.seal_progress.terms_index,
            archived: self.archived_epoch(epoch).map(|(_, digest)| digest),
            counts: self.epochs.get(&epoch).map(counts),
            caps: self.caps_digest(epoch),
        }
    }

    /// Prepares a dry run. `None` if the epoch is archived, and neither cached nor given as `archived`.
    pub fn dry_run(&self, epoch: Epoch, archived: Option<&ArchivedEpoch>) -> Option<DryRun> {
        let mut copy = self.copy_of_epoch(epoch);
        if self.archive.contains(epoch) {
            let archived = archived.or_else(|| self.archive.cached(epoch).map(Arc::as_ref))?;
            *copy.epochs.entry(epoch) = Arc::clone(&archived.book);
            for (contract, energy) in self.contracts.by_ppa(&archived.booked).iter() {
                *copy.contracts.get_mut(*contract).booked.entry(epoch) = *energy;
            }
        }
        Some(DryRun {
            copy,
            epoch,
            was_held: self.is_held(epoch),
        })
    }

    /// Remembers that a dry run of this revision found nothing outstanding.
    pub fn mark_checked(&mut self, epoch: Epoch, revision: Revision) {
        if self.revision(epoch) == revision {
            self.seal_progress.checked.insert(only(epoch));
            self.record_checked_caps(epoch);
        }
    }

    /// A ledger with all terms, but only this epoch's book.
    fn copy_of_epoch(&self, epoch: Epoch) -> Ledger {
        let mut copy = Ledger {
            cluster: self.cluster,
            applied: self.applied,
            assets: self.assets.clone(),
            contracts: self.contracts.clone(),
            in_force: self.in_force.clone(),
            ..Ledger::new()
        };
        copy.allocations.components = Arc::clone(&self.allocations.components);
        if let Some(book) = self.epochs.get(&epoch) {
            *copy.epochs.entry(epoch) = Arc::clone(book);
        }
        copy
    }
}

impl DryRun {
    /// Whether an entry after `index` booked or sealed anything in the epoch.
    pub fn changed_after(&self, index: u64) -> bool {
        self.copy.book(self.epoch).is_some_and(|book| {
            book.newest_block > index || book.statements.last().is_some_and(|last| last.id.index > index)
        })
    }

    /// Whether an entry after `index` booked anything to the asset in the epoch.
    pub fn booked_after(&self, asset: &AssetId, index: u64) -> bool {
        let newest = || {
            let (book, journal) = self
                .copy
                .journal_of(self.copy.assets.handle(asset.as_str())?, self.epoch)?;
            Some(book.statements.get(*journal.entries().last()?).id.index)
        };
        newest() > Some(index)
    }

    /// Seals the copy, which may take as long as a real seal.
    ///
    /// # Errors
    /// The refusal that sealing the epoch would get.
    pub fn run(self) -> Result<Outstanding, Refusal> {
        let outstanding = seal(self.copy.copy_of_epoch(self.epoch), self.epoch)?;
        if outstanding.is_empty() || self.was_held {
            return Ok(outstanding);
        }

        // Nothing is outstanding if the differences vanish once those that justify no correction are ignored.
        for caps in [LifetimeCaps::Current, LifetimeCaps::AsSealed] {
            if let Some(copy) = self.without_side_effects(caps)
                && seal(copy, self.epoch)?.is_empty()
            {
                return Ok(Outstanding::default());
            }
        }
        Ok(outstanding)
    }

    /// Whether sealing again would make a PPA deliver more, although the epoch has no new values. Unlike
    /// [`DryRun::run`], this counts energy that other epochs have returned to a lifetime cap.
    pub fn delivers_more(self, ppa: &ContractId) -> Result<bool, Refusal> {
        self.delivers_more_under(ppa, None)
    }

    /// Like [`DryRun::delivers_more`], if only the PPA's owner and the assets below it are sealed.
    pub fn delivers_more_under_owner(self, ppa: &ContractId) -> Result<bool, Refusal> {
        let number = self.copy.contracts.known(ppa)?;
        let owner = self.copy.contracts.get(number).contract.terms.asset.clone();
        self.delivers_more_under(ppa, Some(&owner))
    }

    fn delivers_more_under(self, ppa: &ContractId, under: Option<&AssetId>) -> Result<bool, Refusal> {
        let DryRun { mut copy, epoch, .. } = self;
        if copy.has_unsealed(epoch) {
            return Ok(false);
        }

        let before = copy.contract_booked(ppa, epoch);
        let mut work = ApplyContext::new(copy.applied.unwrap_or(0) + 1, copy.now);
        copy.seal_epoch(&mut work, epoch, under)?;
        Ok(copy.contract_booked(ppa, epoch) > before)
    }

    /// Like [`DryRun::delivers_more`], as if no other epoch had used any of the PPA's lifetime cap.
    pub fn delivers_more_if_first(mut self, ppa: &ContractId) -> Result<bool, Refusal> {
        let number = self.copy.contracts.known(ppa)?;
        let in_epoch = self.copy.contract_booked(ppa, self.epoch);
        self.copy.contracts.get_mut(number).contract.balanced = in_epoch;

        self.delivers_more(ppa)
    }

    /// A copy of a sealed epoch that ignores two differences which don't justify a correction; `None` if
    /// neither applies.
    ///
    /// - With [`LifetimeCaps::AsSealed`]: other epochs have used or returned some of a lifetime cap.
    /// - A firm contract without a start would deliver before its owner had any statement.
    fn without_side_effects(&self, caps: LifetimeCaps) -> Option<Ledger> {
        let ledger = &self.copy;
        let epoch = self.epoch;
        if ledger.book(epoch)?.sealed == 0
            || ledger.has_unsealed(epoch)
            || ledger.rules_of(epoch) == Rules::One
        {
            return None;
        }

        let mut copy = ledger.copy_of_epoch(epoch);
        let mut differs = false;
        let records = ledger.contracts.numbered();
        for (number, record) in records.filter(|(_, record)| record.served_in(epoch)) {
            let terms = &record.contract.terms;
            let seal = ledger
                .journal_of(record.owner, epoch)
                .and_then(|(_, journal)| journal.seals().last());

            if seal.is_none() && terms.delivery == Delivery::Firm && terms.validity().start == 0 {
                copy.contracts
                    .get_mut(number)
                    .set_status(Status::Cancelled, epoch);
                differs = true;
            } else if caps == LifetimeCaps::AsSealed && seal.is_some() && record.is_capped_in_sealing_order()
            {
                let version = ledger.contracts.version_in(number, epoch);
                let id = &ledger.contracts.get(version).contract.terms.id;
                let mut served = seal.into_iter().flat_map(|record| &record.seal.contracts);
                let was_used_up =
                    served.any(|served| served.contract == *id && served.reason == Some(Reason::Fulfilled));
                copy.contracts.get_mut(version).contract.terms.energy_total = was_used_up.then_some(Wh::ZERO);
                differs = true;
            }
        }
        differs.then_some(copy)
    }
}

/// Seals an epoch of a copy, and reports what was sealed and held.
fn seal(mut copy: Ledger, epoch: Epoch) -> Result<Outstanding, Refusal> {
    let mut work = ApplyContext::new(copy.applied.unwrap_or(0) + 1, copy.now);
    let mut outstanding = Outstanding {
        moved_caps: moved_caps(&mut copy, epoch)?,
        ..Outstanding::default()
    };
    if let Outcome::EpochSealed { seals, held, .. } = copy.seal_epoch(&mut work, epoch, None)? {
        outstanding.due = seals.iter().map(|seal| seal.asset.clone()).collect();
        outstanding.held = held.into_iter().map(|held| held.asset).collect();
    }

    if !outstanding.held.is_empty() {
        outstanding.held_partners = held_partners(&copy, epoch, &outstanding.held);
    }
    Ok(outstanding)
}

/// Computes [`Outstanding::moved_caps`]. It asks the allocation, because sealing books nothing for an owner
/// that lacks an approval.
fn moved_caps(copy: &mut Ledger, epoch: Epoch) -> Result<BTreeSet<ContractId>, Refusal> {
    let mut moved = BTreeSet::new();
    if copy.rules_of(epoch) == Rules::One {
        return Ok(moved);
    }

    let allocation = copy.allocation_of(epoch)?;
    for (number, record) in copy.contracts.numbered() {
        let Some(cap_use) = &record.cap_use else { continue };
        let target_wh = allocation.get(number).map_or(0, |delivered| delivered.energy);
        if cap_use.within(epoch) != i128::from(target_wh) {
            moved.insert(record.contract.terms.id.clone());
        }
    }
    Ok(moved)
}

/// Computes [`Outstanding::held_partners`].
fn held_partners(copy: &Ledger, epoch: Epoch, held: &BTreeSet<AssetId>) -> BTreeSet<(AssetId, AssetId)> {
    let mut pairs = BTreeSet::new();
    for record in copy.clearings_in(epoch) {
        let market = &record.cleared.clearing.market;
        let held_fills = record.cleared.trades().filter(|fill| held.contains(&fill.asset));
        pairs.extend(held_fills.map(|fill| (market.clone(), fill.asset.clone())));
    }

    for record in copy.contracts.ppas() {
        // Include a cancelled contract whose deliveries haven't been reversed yet.
        if record.served_in(epoch) || record.booked.get(epoch).is_some_and(|energy| energy != 0) {
            let terms = &record.contract.terms;
            for (asset, partner) in [(&terms.asset, &terms.partner), (&terms.partner, &terms.asset)] {
                if held.contains(partner) {
                    pairs.insert((asset.clone(), partner.clone()));
                }
            }
        }
    }
    pairs
}

//! How epochs leave memory and come back: see [`crate::state::archive`].

use crate::base::units::{Epoch, Timestamp};
use crate::log::action::Action;
use crate::log::entry::{Body, Entry};
use crate::log::envelope::Envelope;
use crate::model::asset::{AssetId, ROOT_HANDLE};
use crate::model::contract::Terms;
use crate::state::archive::{ArchiveFile, Away, FreezePolicy, FrozenEpoch, Held};
use crate::state::journal::Book;
use crate::state::ledger::Ledger;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

impl Ledger {
    /// The oldest epoch that should leave memory and can.
    pub fn freezable(&self, policy: &FreezePolicy) -> Option<Epoch> {
        let newest = self.epochs.last_key_value()?.0.get();
        let now = self.now.get().checked_div(self.epoch_ms()?)?;
        let reference = newest.min(now);
        let mut held = self.held();
        for (epoch, book) in &self.epochs {
            let aged = epoch.get().saturating_add(policy.after_epochs) < reference;
            if !aged && !held.exceeds(policy.keep_seals, policy.keep_statements) {
                return None;
            }
            if self.can_freeze(book) {
                return Some(*epoch);
            }
            // What can't go doesn't drive out younger ones.
            let stays = Held::of(book);
            held.seals -= stays.seals;
            held.statements -= stays.statements;
        }
        None
    }

    /// The newest epoch in memory, by whose age others leave it.
    pub fn newest_epoch(&self) -> Option<Epoch> {
        self.epochs.last_key_value().map(|(epoch, _)| *epoch)
    }

    /// What is in memory of epochs with seals, whether they can be frozen or not.
    pub fn held(&self) -> Held {
        let mut held = Held::default();
        for more in self.epochs.values().map(|book| Held::of(book)) {
            held.seals += more.seals;
            held.statements += more.statements;
        }
        held
    }

    fn can_freeze(&self, book: &Book) -> bool {
        let closed = book.open.handles().all(|handle| handle == ROOT_HANDLE);
        let certified = Some(book.newest_block) <= self.chain.certified;
        book.sealed > 0 && closed && certified
    }

    /// Lends the book of an epoch that can be frozen. To be surveyed before anything else.
    pub fn share(&self, epoch: Epoch) -> Option<FrozenEpoch> {
        let book = self.epochs.get(&epoch)?;
        self.can_freeze(book)
            .then(|| FrozenEpoch::new(epoch, Arc::clone(book)))
    }

    /// Gives a surveyed epoch the leaves of its blocks, which must not be away.
    pub fn add_leaves(&self, frozen: &mut FrozenEpoch) {
        for (index, (_, leaves)) in &mut frozen.blocks {
            if let Some(block) = self.chain.blocks.get(index) {
                leaves.clone_from(&block.seals);
            }
        }
    }

    /// The files in which a book lies already, since it was thawed and hasn't changed.
    pub fn unchanged(&self, epoch: Epoch) -> Option<Vec<ArchiveFile>> {
        let (book, files) = self.frozen.clean.get(&epoch)?;
        let same = std::ptr::eq(book.as_ptr(), Arc::as_ptr(self.epochs.get(&epoch)?));
        same.then(|| files.clone())
    }

    /// Lets go of a book that lies in these files; `false` if it has changed meanwhile or must stay. What it takes is dropped
    /// with `frozen`.
    pub fn freeze(&mut self, frozen: &FrozenEpoch, files: Vec<ArchiveFile>) -> bool {
        let epoch = frozen.epoch;
        let fits = self
            .epochs
            .get(&epoch)
            .is_some_and(|book| Arc::ptr_eq(book, &frozen.book) && self.can_freeze(book));
        if !fits {
            return false;
        }
        self.epochs.remove(&epoch);
        self.deals.frozen(epoch);
        self.frozen.clean.remove(&epoch);
        for contract in frozen.booked.keys() {
            self.contracts.get_mut(*contract).booked.remove(&epoch);
        }
        for (index, (own, _)) in &frozen.blocks {
            let away = self.frozen.leaves.entry(*index).or_default();
            *away = away.saturating_add(*own);
            if let Some(block) = self.chain.blocks.get_mut(index)
                && block.header.count == *away
            {
                block.seals = Vec::new();
            }
        }
        let mut present = frozen.present.clone();
        let beside = self.frozen.away.range(..epoch).next_back();
        if let Some((_, beside)) = beside {
            present.share(&beside.present);
        }
        let away = Away {
            files,
            present,
            shown: None,
        };
        self.frozen.away.insert(epoch, away);
        true
    }

    /// Puts a book back, as it was. `false` if that epoch isn't frozen.
    pub fn thaw(&mut self, frozen: &FrozenEpoch) -> bool {
        let epoch = frozen.epoch;
        let Some(away) = self.frozen.away.remove(&epoch) else {
            return false;
        };
        self.frozen.shown.retain(|shown| *shown != epoch);
        let clean = (Arc::downgrade(&frozen.book), away.files);
        self.frozen.clean.insert(epoch, clean);
        for (contract, energy) in &frozen.booked {
            self.contracts.get_mut(*contract).booked.insert(epoch, *energy);
        }
        for (index, (own, leaves)) in &frozen.blocks {
            if let Some(block) = self.chain.blocks.get_mut(index)
                && block.seals.is_empty()
            {
                block.seals.clone_from(leaves);
            }
            if let Some(away) = self.frozen.leaves.get_mut(index) {
                *away = away.saturating_sub(*own);
                if *away == 0 {
                    self.frozen.leaves.remove(index);
                }
            }
        }
        self.epochs.insert(epoch, Arc::clone(&frozen.book));
        true
    }

    /// The frozen epochs that an entry touches, so that they must be thawed before it is applied.
    pub fn needs(&self, entry: &Entry) -> BTreeSet<Epoch> {
        self.needs_of_all([entry])
    }

    /// The same of several entries, to be applied one after the other.
    pub fn needs_of_all<'a>(&self, entries: impl IntoIterator<Item = &'a Entry>) -> BTreeSet<Epoch> {
        let mut needed = BTreeSet::new();
        // While nothing is frozen, nothing can be needed.
        if self.frozen.away.is_empty() {
            return needed;
        }
        // The first readings among them: later ones of the same meters book from there on.
        let mut first = BTreeMap::new();
        let mut now = self.now;
        for entry in entries {
            now = now.max(entry.at);
            let Body::Envelopes { envelopes } = &entry.body else {
                continue;
            };
            self.add_needs_of(envelopes, now, &mut first, &mut needed);
        }
        needed
    }

    fn add_needs_of<'a>(
        &self,
        envelopes: &'a [Envelope],
        now: Timestamp,
        first: &mut BTreeMap<&'a AssetId, Timestamp>,
        needed: &mut BTreeSet<Epoch>,
    ) {
        for envelope in envelopes {
            let mut touched = self.needs_of(&envelope.action);
            if let Action::UpdateReading { meter, time, .. } = &envelope.action {
                let time = time.unwrap_or(now);
                let earliest = first.entry(meter).or_insert(time);
                *earliest = time.min(*earliest);
                let from = self.last_reading(meter).map_or(*earliest, |last| last.time);
                touched.extend(self.frozen_between(from, time));
            }
            // A bad signature stays one. What else speaks against an envelope may be gone when its turn comes.
            if !touched.is_empty() && envelope.verify(self.cluster) {
                needed.append(&mut touched);
            }
        }
    }

    /// The frozen epochs of the time between two moments.
    fn frozen_between(&self, from: Timestamp, to: Timestamp) -> impl Iterator<Item = Epoch> {
        let epoch = |time: u64| Epoch::new(time.checked_div(self.epoch_ms()?)?).ok();
        // Nothing flows in an epoch that only begins.
        let last = to.get().checked_sub(1).and_then(epoch);
        let range = epoch(from.get()).zip(last).filter(|(from, last)| from <= last);
        let away = range.map(|(from, to)| self.frozen.away.range(from..=to));
        away.into_iter().flatten().map(|(epoch, _)| *epoch)
    }

    /// The frozen epochs that an action touches.
    pub fn needs_of(&self, action: &Action) -> BTreeSet<Epoch> {
        let mut needed = BTreeSet::new();
        self.add_needs(action, &mut needed);
        needed
    }

    fn add_needs(&self, action: &Action, needed: &mut BTreeSet<Epoch>) {
        // While nothing is frozen, nothing can be needed.
        if self.frozen.away.is_empty() {
            return;
        }
        let mut touch = |epoch: Epoch| {
            if self.frozen.contains(epoch) {
                needed.insert(epoch);
            }
        };
        match action {
            Action::SetTotals { totals } => totals.iter().map(|total| total.epoch).for_each(touch),
            Action::UpdateReading { meter, time, .. } => {
                if let Some(last) = self.last_reading(meter) {
                    needed.extend(self.frozen_between(last.time, time.unwrap_or(self.now)));
                }
            }
            Action::Settle { settlements } => {
                for settlement in settlements {
                    touch(settlement.epoch);
                    settlement
                        .autoseal
                        .and_then(|back| settlement.epoch.earlier(back))
                        .map(&mut touch);
                }
            }
            Action::SettleRoster { batch } | Action::SetRosterTotals { batch } => touch(batch.epoch),
            Action::Seal { epoch, .. }
            | Action::Correct { epoch, .. }
            | Action::SealEpoch { epoch, .. }
            | Action::Approve { epoch, .. } => touch(*epoch),
            Action::UpsertAsset { .. }
            | Action::AddContract { .. }
            | Action::ChangeContract { .. }
            | Action::SetMeritOrder { .. }
            | Action::AddRoster { .. }
            | Action::SetAuditRule { .. }
            | Action::RegisterNode { .. }
            | Action::PromoteNode { .. }
            | Action::RevokeNode { .. }
            | Action::UpsertAssetFrom { .. }
            | Action::ChangeContractFrom { .. }
            | Action::SetMeritOrderFrom { .. }
            | Action::KnowRules { .. }
            | Action::AdoptRules { .. } => {}
        }
    }

    /// How many bytes the files of a frozen epoch have; `None` if it isn't frozen.
    pub fn frozen_bytes(&self, epoch: Epoch) -> Option<u64> {
        let away = self.frozen.away.get(&epoch)?;
        Some(away.files.iter().map(|file| file.bytes).sum())
    }

    /// Where an epoch lies that can't be read at this moment; `None` if it can be.
    pub fn absent(&self, epoch: Epoch) -> Option<&[ArchiveFile]> {
        let away = self.frozen.away.get(&epoch)?;
        away.shown.is_none().then_some(&*away.files)
    }

    /// A frozen epoch that is shown.
    pub fn shown(&self, epoch: Epoch) -> Option<Arc<FrozenEpoch>> {
        self.frozen.shown(epoch).cloned()
    }

    /// Makes a frozen epoch that was read from these files readable, until others are shown that have more than `most`
    /// statements together. Returns what ceased to be, or was not needed; to drop that takes a while.
    pub fn show(
        &mut self,
        frozen: Arc<FrozenEpoch>,
        files: &[ArchiveFile],
        most: usize,
    ) -> Vec<Arc<FrozenEpoch>> {
        let epoch = frozen.epoch;
        let away = self.frozen.away.get_mut(&epoch);
        let Some(away) = away.filter(|away| away.files == files) else {
            return vec![frozen];
        };
        let mut gone: Vec<Arc<FrozenEpoch>> = away.shown.replace(frozen).into_iter().collect();
        self.frozen.shown.retain(|shown| *shown != epoch);
        self.frozen.shown.push(epoch);
        loop {
            let sizes = self
                .frozen
                .shown
                .iter()
                .filter_map(|epoch| self.frozen.shown(*epoch));
            if self.frozen.shown.len() < 2 || sizes.map(|frozen| frozen.len()).sum::<usize>() <= most {
                return gone;
            }
            let oldest = self.frozen.shown.remove(0);
            gone.extend(
                self.frozen
                    .away
                    .get_mut(&oldest)
                    .and_then(|away| away.shown.take()),
            );
        }
    }

    /// All frozen epochs with their files.
    pub fn frozen(&self) -> impl Iterator<Item = (Epoch, &[ArchiveFile])> {
        self.frozen
            .away
            .iter()
            .map(|(epoch, away)| (*epoch, &*away.files))
    }

    /// The files that the state refers to, those of unchanged thawed epochs included.
    pub fn files(&self) -> impl Iterator<Item = &ArchiveFile> {
        let away = self.frozen.away.values().map(|away| &away.files);
        let clean = self.frozen.clean.values().map(|(_, files)| files);
        away.chain(clean).flatten()
    }

    /// The asset of this number.
    pub fn asset_numbered(&self, number: u32) -> Option<&AssetId> {
        let known = number < self.bounds().assets;
        known.then(|| self.assets.id(number))
    }

    /// The number of this asset.
    pub fn asset_number(&self, asset: &AssetId) -> Option<u32> {
        self.assets.handle(asset.as_str())
    }

    /// The terms of the contract of this number.
    pub fn terms_numbered(&self, number: u32) -> Option<&Terms> {
        let known = number < self.bounds().contracts;
        known.then(|| &self.contracts.get(number).contract.terms)
    }
}

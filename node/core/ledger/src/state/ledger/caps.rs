//! Keeps track of the lifetime caps that go to the earliest epochs, which are those of PPAs that were added
//! under rules 6.
//!
//! Such a cap depends on the bookings of earlier epochs, so a correction can outdate later seals. They are
//! found by comparing caps when asked. Marking them at the correction would mark every epoch after a used-up
//! cap, although the first of them usually takes all the energy that came back.

use crate::base::canonical::{Canonical, Decoder, Encoder};
use crate::base::epoch_set::EpochSet;
use crate::base::shared::Shared;
use crate::base::units::{EPOCHS, Epoch, Wh};
use crate::crypto::digest::{Digest, digest_of};
use crate::model::asset::Handle;
use crate::model::contract::Record;
use crate::model::contract::cap_use::CapUse;
use crate::model::merit_order::cap;
use crate::state::cap_history::{CapHistories, CapHistory, EpochCap};
use crate::state::ledger::Ledger;
use crate::state::rules_version::Rules;
use crate::state::snapshot::{SnapshotError, inconsistent};
use std::ops::Range;
use std::sync::Arc;

/// A cap can't limit an epoch if it is this many times the energy of all its statements. The allocation
/// compares a cap with the PPA's delivery so far plus a supply or a demand, and undoes some deliveries for
/// resale. Each of these amounts is energy that a meter or a contract has booked.
const USABLE_PER_BOOKED: i128 = 8;

/// A PPA whose lifetime cap goes to the earliest epochs.
#[derive(Clone, Copy)]
pub(crate) struct CappedPpa<'a> {
    pub(crate) number: u32,
    pub(crate) record: &'a Record,
    pub(crate) total_wh: i128,
    pub(crate) cap_use: &'a CapUse,
}

impl Ledger {
    /// Gives a new PPA's lifetime cap to its earliest epochs.
    pub(crate) fn cap_in_order_of_time(&mut self, ppa: u32) {
        self.contracts.get_mut(ppa).cap_use = Some(Arc::default());
        self.seal_progress.sealed_caps.insert(ppa, Shared::default());
    }

    /// The PPAs whose lifetime caps go to the earliest epochs, oldest first.
    pub(crate) fn capped_ppas(&self) -> impl Iterator<Item = CappedPpa<'_>> {
        self.seal_progress.sealed_caps.keys().filter_map(|&number| {
            let record = self.contracts.get(number);
            Some(CappedPpa {
                number,
                record,
                total_wh: record.contract.terms.energy_total?.wide(),
                cap_use: record.cap_use.as_deref()?,
            })
        })
    }

    /// Such a PPA's cap in an epoch; `None` if it isn't served there.
    fn epoch_cap(&self, ppa: u32, epoch: Epoch) -> Option<EpochCap> {
        let record = self.contracts.get(ppa);
        if !record.served_in(epoch) {
            return None;
        }

        let terms = self.contracts.view(record).terms_in(epoch);
        let cap_wh = cap(terms, 0, record.used_of_cap(epoch));
        Some(EpochCap {
            energy_wh: i64::try_from(cap_wh).unwrap_or(i64::MAX),
            is_enough: cap_wh == terms.limit_per_epoch().wide(),
        })
    }

    /// Records the caps of the PPAs whose owners were just sealed. `is_complete` says that the whole epoch
    /// was, so that its statements have all deliveries.
    pub(crate) fn record_sealed_caps(
        &mut self,
        epoch: Epoch,
        was_sealed: impl Fn(Handle) -> bool,
        is_complete: bool,
    ) {
        let sealed = self.capped_ppas().filter(|ppa| was_sealed(ppa.record.owner));
        let ppas = Vec::from_iter(sealed.map(|ppa| ppa.number));
        // Under rules 1, every cap goes to the epochs that are sealed first.
        if ppas.is_empty() || self.rules_of(epoch) == Rules::One {
            return;
        }

        let booked_wh = is_complete.then(|| self.booked_wh(epoch));
        for ppa in ppas {
            let mut cap = self.epoch_cap(ppa, epoch);
            if let Some(booked_wh) = booked_wh {
                let terms = self.contracts.view(self.contracts.get(ppa)).terms_in(epoch);
                let usable_wh = USABLE_PER_BOOKED * booked_wh + terms.load_min.wide();
                cap = cap.map(|cap| cap.with_leeway(usable_wh));
            }

            set_cap(&mut self.seal_progress.sealed_caps, ppa, epoch, cap);
            set_cap(&mut self.seal_progress.checked_caps, ppa, epoch, None);
        }
    }

    /// The energy of all statements of an epoch in memory, whatever their direction.
    fn booked_wh(&self, epoch: Epoch) -> i128 {
        let Some(book) = self.epochs.get(&epoch) else {
            return 0;
        };
        let statements = book.statements.iter();
        statements.map(|stored| i128::from(stored.energy).abs()).sum()
    }

    /// Records the caps with which a dry run has just found nothing to seal.
    pub(crate) fn record_checked_caps(&mut self, epoch: Epoch) {
        for ppa in Vec::from_iter(self.capped_ppas().map(|ppa| ppa.number)) {
            let cap = self.epoch_cap(ppa, epoch);
            set_cap(&mut self.seal_progress.checked_caps, ppa, epoch, cap);
        }
    }

    /// A digest that changes with any of an epoch's caps; `None` if there are no such PPAs.
    pub(crate) fn caps_digest(&self, epoch: Epoch) -> Option<Digest> {
        self.capped_ppas().next()?;
        Some(digest_of("epoch-caps", |out| {
            for ppa in self.capped_ppas() {
                self.epoch_cap(ppa.number, epoch).encode(out);
            }
        }))
    }

    /// The epochs of a range in which a cap is no longer the one that `histories` have.
    pub(crate) fn changed_caps(&self, histories: &CapHistories, range: Range<u64>) -> EpochSet {
        let mut changed = EpochSet::default();
        for ppa in self.capped_ppas() {
            if let Some(history) = histories.get(&ppa.number) {
                history.add_changed(&mut changed, range.clone(), ppa.total_wh, ppa.cap_use);
            }
        }
        changed
    }

    /// The epochs of a range whose seals are known to match their terms and their caps.
    pub(crate) fn settled_epochs(&self, range: Range<u64>) -> EpochSet {
        let progress = &self.seal_progress;
        let mut sealed = progress.complete.part(range.clone());
        sealed.add(&progress.unaffected.part(range.clone()));
        sealed.subtract(&self.changed_caps(&progress.sealed_caps, range.clone()));

        let mut checked = progress.checked.part(range.clone());
        checked.subtract(&self.changed_caps(&progress.checked_caps, range));

        sealed.add(&checked);
        sealed
    }

    /// Writes each such PPA's bookings and the caps of its seals.
    pub(crate) fn encode_caps(&self, out: &mut Encoder) {
        out.count(self.capped_ppas().count());
        for ppa in self.capped_ppas() {
            ppa.number.encode(out);
            ppa.cap_use.bookings().encode(out);
            self.seal_progress.sealed_caps[&ppa.number].encode(out);
        }
    }

    /// Reads what [`Ledger::encode_caps`] wrote. The contracts must have been read.
    pub(crate) fn decode_caps(&mut self, from: &mut Decoder<'_>) -> Result<(), SnapshotError> {
        for _ in 0..from.count()? {
            let ppa = u32::decode(from)?;
            let bookings = Vec::<(Epoch, i128)>::decode(from)?;
            let history = CapHistory::decode(from)?;

            let is_ppa = ppa < self.bounds().contracts && self.contracts.ppa_of(ppa) == ppa;
            let is_delivery = |(_, energy_wh): &(Epoch, i128)| *energy_wh > 0 && Wh::new(*energy_wh).is_ok();
            let is_ascending = bookings.is_sorted_by(|a, b| a.0 < b.0);
            if !is_ppa || !is_ascending || !bookings.iter().all(is_delivery) {
                return Err(inconsistent("lifetime caps"));
            }

            let cap_use = CapUse::from_iter(bookings);
            let record = self.contracts.get_mut(ppa);
            if !record.is_capped_in_sealing_order()
                || cap_use.before_number(EPOCHS) != record.contract.balanced
            {
                return Err(inconsistent("lifetime caps"));
            }
            record.cap_use = Some(Arc::new(cap_use));
            self.seal_progress.sealed_caps.insert(ppa, Shared::new(history));
        }
        Ok(())
    }
}

/// Changes a history only if it differs, because a change copies what readers share.
fn set_cap(histories: &mut CapHistories, ppa: u32, epoch: Epoch, cap: Option<EpochCap>) {
    if histories.get(&ppa).and_then(|history| history.get(epoch)) != cap {
        histories.entry(ppa).or_default().set(epoch, cap);
    }
}

//! Recomputes one log entry: dispatches each accepted action and checks the ledger's events in order.
//!
//! The events come in a fixed order: first the clearings, and then for each accepted action its bookings or
//! changes of terms, followed by its seals. A range of epochs repeats this for each one. Each step consumes
//! the events that it has checked, and none may be left at the end.

use std::sync::Arc;

use ledger::base::radix_map::RadixMap;
use ledger::log::event::Sealed;
use ledger::market::Placed;
use ledger::model::seal::SealRef;
use ledger::{
    Action, Applied, AssetId, Body, Digest, Entry, Envelope, Epoch, EpochRange, Event, Outcome, Refusal,
    StatementId,
};

use crate::asset_numbers::AssetNum;
use crate::event_check;
use crate::hashing::{Batch, Hashed, PendingSeals};
use crate::markets::expect_cleared;
use crate::rules_version::Rules;
use crate::shadow_ledger::{EntryCursor, ShadowLedger};
use crate::terms::Aspect;

impl ShadowLedger {
    /// Recomputes an entry, except for the hashes of its seals. Batches of at least `smallest_batch`
    /// statements go to `hand_out`. Pass their results to [`Self::finish`] before the next entry begins.
    ///
    /// # Errors
    /// The first mismatch with the ledger.
    pub fn begin(
        &mut self,
        entry: &Entry,
        applied: &Applied,
        smallest_batch: usize,
        hand_out: &mut dyn FnMut(Batch),
    ) -> Result<PendingSeals, String> {
        if let Some(contradiction) = event_check::contradiction(entry, applied) {
            return Err(contradiction);
        }
        check_no_allocation_failed(applied)?;

        let claimed_seals = applied.block.as_ref().map_or(0, |header| header.count as usize);
        let mut cursor = EntryCursor {
            next: StatementId {
                index: applied.index,
                position: 0,
            },
            claimed: events_to_check(applied).into_iter().peekable(),
            seals: PendingSeals::new(claimed_seals, smallest_batch),
            hand_out,
        };

        if let Some(rules) = event_check::first_rules(entry, applied) {
            // `contradiction` has checked the event for this.
            cursor.claimed.next();
            self.take(Event::RulesAdopted { rules })?;
        }

        // Advance the time first, because it decides which books are due to clear.
        self.markets.advance(entry.at, applied.now);
        self.recompute_clearings(&mut cursor, &entry.body)?;

        for (envelope, outcome) in event_check::accepted(entry, applied) {
            let action = &envelope.action;
            // A meter's direction decides which way its values are booked, so it comes before them.
            if action.books_values() {
                self.fix_directions(&mut cursor)?;
            }
            self.apply_action(&mut cursor, action, envelope)?;
            self.recompute_seals(&mut cursor, action, outcome)?;
        }
        self.advance_secret(&entry.body);

        match cursor.claimed.next() {
            None => Ok(cursor.seals),
            Some(event) => Err(format!(
                "the ledger emitted {event:?}, which matches no action in the log"
            )),
        }
    }

    /// Completes an entry with the results of its batches, and returns the digests of its clearings and
    /// seals.
    ///
    /// # Errors
    /// A seal differs from the ledger's, or the ledger made no block of the seals.
    pub fn finish(
        &mut self,
        applied: &Applied,
        seals: &mut PendingSeals,
        batches: Vec<Vec<Hashed>>,
    ) -> Result<Vec<Digest>, String> {
        let digests = seals.finish(batches, &mut self.books, &self.names)?;
        if applied.block.is_none() && !digests.is_empty() {
            return Err(format!("the ledger omitted the block of {} seals", digests.len()));
        }
        Ok(digests)
    }

    /// Recomputes the clearings with which an entry begins, and checks that the ledger made exactly these.
    fn recompute_clearings(&mut self, cursor: &mut EntryCursor<'_>, body: &Body) -> Result<(), String> {
        if matches!(body, Body::Envelopes { .. } | Body::Tick {} | Body::Jump {}) {
            for cleared in self.markets.clear_due(self.cluster) {
                expect_cleared(&cleared, cursor.claimed.next())?;
                cursor.seals.push_clearing(cleared.clearing.digest());
                self.keep_fills(&cleared);
            }
        }

        match cursor.claimed.peek() {
            Some(Event::Cleared(claim)) => Err(format!(
                "clearing of {}/{}: the ledger made it, and it is not due",
                claim.clearing.market, claim.clearing.epoch
            )),
            _ => Ok(()),
        }
    }

    /// Recomputes the seals of an accepted action, and checks that none is missing.
    fn recompute_seals(
        &mut self,
        cursor: &mut EntryCursor<'_>,
        action: &Action,
        outcome: &Outcome,
    ) -> Result<(), String> {
        match (action, outcome) {
            (Action::Seal { asset, epoch } | Action::Correct { asset, epoch }, _) => {
                let claim = next_seal_of(cursor, asset, *epoch);
                let claim = claim.ok_or_else(|| format!("the ledger omitted the seal of {asset}/{epoch}"))?;
                self.recompute_seal(cursor, claim)?;
            }
            (Action::Settle { .. }, Outcome::Settled { autoseals, .. }) => {
                for autoseal in autoseals {
                    // A refused automatic seal has no effect.
                    let Ok(seal) = &autoseal.result else { continue };

                    let claim = next_seal(cursor).filter(|claim| claim.seal.id() == *seal);
                    let claim = claim.ok_or_else(|| format!("the ledger omitted the seal {seal}"))?;
                    self.recompute_seal(cursor, claim)?;
                }
            }
            (Action::SealEpoch { epoch, under }, Outcome::EpochSealed { seals, .. }) => {
                self.recompute_epoch_seals(cursor, *epoch, under.as_ref(), seals)?;
            }
            (Action::SealEpochs { range }, Outcome::EpochsSealed { seals, held, .. }) => {
                check_range_is_complete(*range, seals, !held.is_empty())?;
                self.recompute_range(cursor, *range, seals)?;
            }
            _ => {}
        }
        Ok(())
    }

    /// Recomputes the seals that the outcome of a `sealEpoch` lists, and checks that no other one was due.
    fn recompute_epoch_seals(
        &mut self,
        cursor: &mut EntryCursor<'_>,
        epoch: Epoch,
        under: Option<&AssetId>,
        seals: &[SealRef],
    ) -> Result<(), String> {
        let mut sealed_assets = RadixMap::default();
        for seal in seals {
            let claim = next_seal_of(cursor, &seal.asset, epoch);
            let claim = claim.ok_or_else(|| format!("the ledger omitted the seal {seal}"))?;
            let asset = self.recompute_seal(cursor, claim)?;
            sealed_assets.entry(asset);
        }
        self.end_epoch(cursor, epoch, under, &sealed_assets)
    }

    /// Recomputes the trades and then the seals of each epoch in a range. `counts` has their numbers of
    /// seals.
    fn recompute_range(
        &mut self,
        cursor: &mut EntryCursor<'_>,
        range: EpochRange,
        counts: &[u32],
    ) -> Result<(), String> {
        for (epoch, count) in range.epochs().zip(counts) {
            self.begin_epoch(cursor, epoch, None)?;

            let mut sealed_assets = RadixMap::default();
            for _ in 0..*count {
                let claim = next_seal(cursor).filter(|claim| claim.seal.epoch == epoch);
                let claim = claim.ok_or_else(|| format!("the ledger omitted a seal of epoch {epoch}"))?;
                let asset = self.recompute_seal(cursor, claim)?;
                sealed_assets.entry(asset);
            }
            self.end_epoch(cursor, epoch, None, &sealed_assets)?;
        }
        Ok(())
    }

    /// Books the trades that precede the seals of a whole epoch.
    fn begin_epoch(
        &mut self,
        cursor: &mut EntryCursor<'_>,
        epoch: Epoch,
        under: Option<&AssetId>,
    ) -> Result<(), String> {
        if self.load_epoch(epoch)? >= Rules::Two {
            self.book_trades(cursor, epoch, under)?;
        }
        Ok(())
    }

    /// Checks that no other asset was due in a whole epoch, and frees what only sealing needed.
    fn end_epoch(
        &mut self,
        cursor: &mut EntryCursor<'_>,
        epoch: Epoch,
        under: Option<&AssetId>,
        sealed_assets: &RadixMap<()>,
    ) -> Result<(), String> {
        self.check_nothing_omitted(epoch, under, sealed_assets, cursor.next_id())?;

        // Drop an empty book. The ledger has none for this epoch, so no eviction would ever remove it.
        if self.books.get(&epoch).is_some_and(|book| book.is_empty()) {
            self.books.remove(&epoch);
        } else if let Some(book) = self.books.get_mut(&epoch) {
            book.trim();
        }
        Ok(())
    }

    /// Applies an accepted action, except for its seals.
    fn apply_action(
        &mut self,
        cursor: &mut EntryCursor<'_>,
        action: &Action,
        envelope: &Envelope,
    ) -> Result<(), String> {
        match action {
            Action::Settle { settlements } => {
                for settlement in settlements {
                    self.book_settlement(cursor, settlement)?;
                }
            }

            Action::UpsertAssets { .. } | Action::AddContracts { .. } => {
                for item in action.items() {
                    self.apply_action(cursor, &item, envelope)?;
                }
            }
            Action::ProposeContract { .. } | Action::ConfirmContract { .. } => {
                if let Some(effect) = action.contract_effect() {
                    self.apply_action(cursor, &effect, envelope)?;
                }
            }

            Action::Revoke { grant } => {
                // A revocation may end links, but only those to an upstream within the revoked scope.
                let is_covered = |event: &&Event| match event {
                    Event::LinkEnded { upstream, .. } => grant.scope.contains(upstream),
                    _ => false,
                };
                while let Some(event) = cursor.claimed.next_if(is_covered) {
                    self.change_terms(action, event)?;
                }
            }

            Action::AdmitMembers { market, assets } => {
                // The members are taken from the log, so the event is only skipped.
                cursor
                    .claimed
                    .next_if(|event| matches!(event, Event::Admitted { .. }));
                self.markets.admit(market, assets)?;
            }
            Action::SetOrders { lists } => {
                for list in lists {
                    let placed = Placed::new(list, &envelope.signature);
                    self.markets.place(&list.market, list.epoch, placed)?;
                }
            }

            Action::SettleRoster { batch } => self.book_roster_batch(cursor, batch)?,
            Action::SetTotals { totals } | Action::SetMarkedTotals { totals, .. } => {
                for total in totals {
                    self.book_total(cursor, total)?;
                }
            }
            Action::UpdateReading {
                meter, time, reading, ..
            } => self.book_reading(cursor, meter, *time, *reading)?,
            Action::SetRosterTotals { batch } => {
                for total in self.expand_batch(batch)? {
                    self.book_total(cursor, &total)?;
                }
            }

            Action::SealEpoch { epoch, under } => self.begin_epoch(cursor, *epoch, under.as_ref())?,

            // Any other action changes terms, or nothing that seals depend on. `contradiction` has reported
            // missing events already.
            _ => {
                for place in 0..event_check::event_count(action) {
                    let matches =
                        |event: &&Event| event_check::describes(action, place, &envelope.signer, event);
                    if let Some(event) = cursor.claimed.next_if(matches) {
                        self.change_terms(action, event)?;
                    }
                }
            }
        }
        Ok(())
    }

    /// Records the change of terms that an event of this action describes.
    fn change_terms(&mut self, action: &Action, event: &Event) -> Result<(), String> {
        self.allocations.forget();

        if let (Action::ReplaceContract { replacement }, Event::ContractReplaced { ppa, terms }) =
            (action, event)
        {
            self.terms.check_version(replacement, ppa, terms)?;
        }

        match event {
            Event::ContractSetFrom { contract, valid_from } => {
                if matches!(action, Action::AddContract { .. }) {
                    self.terms.advance(&contract.terms.id, *valid_from);
                }
                if action.joins_pool() {
                    let owner = self.names.number(&contract.terms.asset);
                    self.terms.check_pool_place(contract, owner, *valid_from)?;
                }
                let aspect = match action {
                    Action::SetMeritOrder { .. } | Action::SetMeritOrderFrom { .. } => Aspect::Priority,
                    _ => Aspect::Status,
                };
                self.terms
                    .set_from(contract, aspect, *valid_from, self.in_force, &mut self.names)
            }
            event => self.take(event.clone()),
        }
    }

    /// Recomputes a seal and returns the number of its asset.
    fn recompute_seal(
        &mut self,
        cursor: &mut EntryCursor<'_>,
        claim: &Arc<Sealed>,
    ) -> Result<AssetNum, String> {
        let asset = &claim.seal.asset;
        let epoch = claim.seal.epoch;
        let number = self.names.number(asset);

        let result = match self.load_epoch(epoch)? {
            Rules::One => self.seal_under_rules_1(cursor, number, claim),
            Rules::Two | Rules::Three | Rules::Five | Rules::Six => {
                self.seal_under_current_rules(cursor, number, claim)
            }
        };
        result.map_err(|what| format!("seal of {asset}/{epoch}: {what}"))?;
        Ok(number)
    }
}

/// Fails if the ledger refused an action because its allocation failed, which no valid state can cause.
fn check_no_allocation_failed(applied: &Applied) -> Result<(), String> {
    for answer in &applied.answers {
        if let Some(refusal @ Refusal::DealFailed { .. }) = answer.outcome.refusal() {
            return Err(refusal.to_string());
        }
    }
    Ok(())
}

/// Fails if the ledger stopped sealing a range without one of the two reasons that the rules give.
/// The only other reason is a failed allocation, which no valid state can cause.
fn check_range_is_complete(range: EpochRange, counts: &[u32], has_held: bool) -> Result<(), String> {
    let seals: usize = counts.iter().map(|count| *count as usize).sum();
    match range.epochs().nth(counts.len()) {
        Some(omitted) if !has_held && seals < EpochRange::MAX_SEALS => {
            Err(format!("the ledger omitted epoch {omitted} of a range"))
        }
        _ => Ok(()),
    }
}

/// An entry's events without `AssetAdded`: the shadow ledger numbers an asset when it first meets it.
fn events_to_check(applied: &Applied) -> Vec<&Event> {
    let events = applied.events.iter();
    events
        .filter(|event| !matches!(event, Event::AssetAdded { .. }))
        .collect()
}

/// Consumes the ledger's next event, and returns it if it is a seal of this asset and epoch.
fn next_seal_of<'a>(cursor: &mut EntryCursor<'a>, asset: &AssetId, epoch: Epoch) -> Option<&'a Arc<Sealed>> {
    next_seal(cursor).filter(|claim| claim.seal.asset == *asset && claim.seal.epoch == epoch)
}

/// Consumes the ledger's next event, and returns it if it is a seal.
fn next_seal<'a>(cursor: &mut EntryCursor<'a>) -> Option<&'a Arc<Sealed>> {
    match cursor.claimed.next()? {
        Event::Sealed(claim) => Some(claim),
        _ => None,
    }
}

//! Recomputes one log entry: dispatches each accepted action and checks the ledger's events in order.

use ledger::crypto::leaf_cache::LeafHashCache;
use ledger::log::event::Sealed;
use ledger::{Action, Applied, Digest, Entry, Event, PublicKey, Refusal, StatementId};

use super::event_check;
use super::rules_version::Rules;
use super::shadow_ledger::{EntryCursor, ShadowLedger};
use super::terms::Aspect;

impl ShadowLedger {
    /// Recomputes an entry and returns the digests of its seals.
    ///
    /// # Errors
    /// The first mismatch with the ledger.
    pub(crate) fn entry(&mut self, entry: &Entry, applied: &Applied) -> Result<Vec<Digest>, String> {
        if let Some(contradiction) = event_check::contradiction(entry, applied) {
            return Err(contradiction);
        }
        let mut refusals = applied
            .answers
            .iter()
            .filter_map(|answer| answer.outcome.refusal());
        if let Some(failed) = refusals.find(|refusal| matches!(refusal, Refusal::DealFailed { .. })) {
            return Err(failed.to_string());
        }
        let claimed = applied.events.iter();
        let claimed = claimed.filter(|event| !matches!(event, Event::AssetAdded { .. }));
        let mut cursor = EntryCursor {
            next: StatementId {
                index: applied.index,
                position: 0,
            },
            claimed: claimed.collect::<Vec<_>>().into_iter().peekable(),
        };
        if let Some(rules) = event_check::first_rules(entry, applied) {
            cursor.claimed.next();
            self.take(Event::RulesAdopted { rules })?;
        }
        let mut seals = Vec::new();
        for (action, signer) in event_check::accepted(entry, applied) {
            self.act(&mut cursor, action, signer)?;
            while let Some(Event::Sealed(claim)) =
                cursor.claimed.next_if(|event| matches!(event, Event::Sealed(_)))
            {
                seals.push(self.seal(&mut cursor, claim)?);
            }
            if let Action::SealEpoch { epoch, .. } = action
                && let Some(book) = self.books.get_mut(epoch)
            {
                book.leaves = LeafHashCache::default();
            }
        }
        match cursor.claimed.next() {
            None => Ok(seals),
            Some(event) => Err(format!(
                "the ledger emitted {event:?}, which matches no action in the log"
            )),
        }
    }

    /// Applies an accepted action, except for its seals.
    fn act(
        &mut self,
        cursor: &mut EntryCursor<'_>,
        action: &Action,
        signer: &PublicKey,
    ) -> Result<(), String> {
        match action {
            Action::Settle { settlements } => {
                for settlement in settlements {
                    self.settled(cursor, settlement)?;
                }
            }
            Action::UpsertAssets { .. } | Action::AddContracts { .. } => {
                for item in action.items() {
                    self.act(cursor, &item, signer)?;
                }
            }
            Action::SettleRoster { batch } => self.batch(cursor, batch)?,
            Action::SetTotals { totals } => {
                for total in totals {
                    self.total(cursor, total)?;
                }
            }
            Action::UpdateReading {
                meter, time, reading, ..
            } => self.read(cursor, meter, (*time, *reading))?,
            Action::SetRosterTotals { batch } => {
                for total in self.expand_batch(batch)? {
                    self.total(cursor, &total)?;
                }
            }
            Action::SealEpoch { epoch, under } if self.rules_of(*epoch) == Rules::Two => {
                self.trades(cursor, *epoch, under.as_ref())?;
            }
            _ => {
                for place in 0..event_check::event_count(action) {
                    let matches = |event: &&Event| event_check::describes(action, place, signer, event);
                    if let Some(event) = cursor.claimed.next_if(matches) {
                        self.agree(action, event)?;
                    }
                }
            }
        }
        Ok(())
    }

    /// Records a change of terms.
    fn agree(&mut self, action: &Action, event: &Event) -> Result<(), String> {
        self.allocations.forget();
        match event {
            Event::ContractSetFrom { contract, valid_from } => {
                let aspect = match action {
                    Action::SetMeritOrder { .. } | Action::SetMeritOrderFrom { .. } => Aspect::Priority,
                    _ => Aspect::Status,
                };
                self.terms
                    .set_from(contract, aspect, *valid_from, &mut self.names)
            }
            event => self.take(event.clone()),
        }
    }

    fn seal(&mut self, cursor: &mut EntryCursor<'_>, claim: &Sealed) -> Result<Digest, String> {
        let (asset, epoch) = (&claim.seal.asset, claim.seal.epoch);
        let sealed = match self.rules_of(epoch) {
            Rules::One => self.seal_v1(cursor, claim),
            Rules::Two => self.seal_v2(cursor, claim),
        };
        sealed.map_err(|what| format!("seal of {asset}/{epoch}: {what}"))
    }
}

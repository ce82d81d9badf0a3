//! Seals due epochs in *waves*: several with one offer, so that they share syncs, round trips and, if they
//! are small, blocks. Under rules 6, consecutive epochs of a block also share an envelope, because a small
//! epoch costs less to seal than a signature costs to verify, or an outcome to store.
//!
//! An offer's envelopes enter the log in their order, and only a prefix of them can be committed. So older
//! epochs get a lifetime cap's energy first, which separate retries wouldn't ensure.
//!
//! A wave with an unknown outcome isn't offered again. The leader applies its whole log instead, and then
//! finds out from the ledger what is left. It must not seal an epoch twice, because each seal can move the
//! shares of a pool with a lifetime cap.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use ed25519_dalek::SigningKey;
use ledger::base::canonical::Canonical as _;
use ledger::log::envelope::LIFETIME_MS;
use ledger::log::outcome::Held;
use ledger::state::archive::EvictionPolicy;
use ledger::{Action, Epoch, EpochRange, Ledger, Outcome, Refusal};
use tokio::time::{Instant, sleep, timeout_at};

use super::file_checks::IntactFiles;
use super::offer::NotProposed;
use super::{Backend as _, Deadlines, Gateway, Receipt, RequestError};
use crate::archive::ARCHIVED_STATEMENT_BYTES;
use crate::keys::identity::sign_envelope;

/// The maximum number of epochs in a wave, which may be a single range.
pub(crate) const MAX_WAVE_EPOCHS: usize = EpochRange::MAX_EPOCHS as usize;
/// The maximum number of statements in a wave, unless its first epoch has more. Other requests wait while it
/// is applied.
const MAX_WAVE_STATEMENTS: u64 = 20_000;
/// The pause before a wave is offered again to a leader that isn't ready yet.
const RETRY_PAUSE: Duration = Duration::from_millis(20);

/// Proves that this node, as the leader of a term, has applied all seals that were proposed before.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CaughtUp {
    term: u64,
}

/// What a wave did with an epoch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum EpochOutcome {
    /// All that was due is sealed, except these assets.
    Sealed {
        held: Vec<Held>,
    },
    Refused(Refusal),
    /// It was left out, because its seal needs a lost file.
    FileLost,
}

impl EpochOutcome {
    pub(crate) fn is_refused(&self) -> bool {
        matches!(self, EpochOutcome::Refused(_))
    }
}

/// How many of these epochs the next wave takes. That is at least one, unless there are none.
pub(crate) fn wave_len(ledger: &Ledger, epochs: &[Epoch]) -> usize {
    let mut statements = 0;
    for (earlier, epoch) in epochs.iter().enumerate() {
        statements += ledger.sealing_size(*epoch) as u64;
        statements += ledger.archived_bytes(*epoch).unwrap_or(0) / ARCHIVED_STATEMENT_BYTES;
        if earlier == MAX_WAVE_EPOCHS || (earlier > 0 && statements > MAX_WAVE_STATEMENTS) {
            return earlier;
        }
    }
    epochs.len()
}

impl Gateway {
    /// Waits until the ledger shows what a wave has to seal. Choose the wave's epochs only afterwards.
    pub(crate) async fn prepare_wave(&self) -> Result<CaughtUp, RequestError> {
        self.check_member()?;
        let request_timeout = self.inner.request_timeout;
        self.await_certificates(Deadlines::one(Instant::now() + request_timeout))
            .await;

        // A leader's log has all that it or an earlier leader may still commit.
        let status = self.replica().status();
        let caught_up = CaughtUp { term: status.term };
        self.check_still_leads(caught_up)?;
        let applied = self
            .replica()
            .wait_applied(status.last_log.unwrap_or(0), request_timeout);
        applied.await.map_err(|error| match error {
            raft::WaitError::Stopped => RequestError::Stopping,
            raft::WaitError::Deadline => RequestError::NoLeader,
        })?;
        Ok(caught_up)
    }

    /// Seals these epochs in this order, and returns their outcomes. After an error, prepare the next wave
    /// anew.
    pub(crate) async fn seal_wave(
        &self,
        caught_up: CaughtUp,
        epochs: &[Epoch],
    ) -> Result<Vec<EpochOutcome>, RequestError> {
        let mut sealable = self.without_lost_files(epochs).await?;
        let ranges = ranges(
            &*self.read_ledger().await,
            &sealable,
            &self.inner.archive.policy(),
        );
        let mut outcomes = self.seal_ranges(caught_up, &ranges).await?;

        // A range stops at an epoch that is held or refused. The next ones often are too, so they go singly.
        sealable.retain(|epoch| !outcomes.contains_key(epoch));
        outcomes.extend(self.seal_ranges(caught_up, &singly(&sealable)).await?);

        let outcome_of = |epoch| outcomes.remove(epoch).unwrap_or(EpochOutcome::FileLost);
        Ok(epochs.iter().map(outcome_of).collect())
    }

    /// Those of these epochs whose seals need no lost file.
    async fn without_lost_files(&self, epochs: &[Epoch]) -> Result<Vec<Epoch>, RequestError> {
        let deadline = Instant::now() + self.inner.request_timeout;
        let mut intact = IntactFiles::default();
        let mut sealable = Vec::new();
        for &epoch in epochs {
            let action = seal(EpochRange::of(epoch));
            match self.check_needed_files(&action, &mut intact, deadline).await {
                Ok(()) => sealable.push(epoch),
                Err(RequestError::FileLost { file, .. }) => {
                    tracing::warn!(%epoch, file, "not sealed, because an archive file is lost");
                }
                Err(error) => return Err(error),
            }
        }
        Ok(sealable)
    }

    /// Seals each range with one envelope, and returns the outcomes of the epochs that they reached.
    async fn seal_ranges(
        &self,
        caught_up: CaughtUp,
        ranges: &[EpochRange],
    ) -> Result<BTreeMap<Epoch, EpochOutcome>, RequestError> {
        if ranges.is_empty() {
            return Ok(BTreeMap::new());
        }

        self.check_member()?;
        self.check_alarms()?;
        let until = Deadlines::one(Instant::now() + self.inner.request_timeout);
        let actions: Vec<Action> = ranges.iter().copied().map(seal).collect();
        let _archive_budget = self.room_for_wave(&actions, until).await?;

        // Register before the offer, because the envelopes may be applied here before it is answered.
        let (key, now) = {
            let ledger = self.read_ledger().await;
            (self.sealing_key(&ledger)?, ledger.now())
        };
        let mut envelopes = Vec::new();
        let mut waiters = Vec::new();
        for action in actions {
            let envelope = sign_envelope(
                key,
                self.inner.cluster,
                self.nonce(),
                now.plus(LIFETIME_MS),
                action,
            );
            let bytes = Bytes::from(envelope.to_bytes());
            waiters.push(self.inner.waiters.register(&envelope, bytes.clone()));
            envelopes.push(bytes);
        }

        self.offer_wave(caught_up, &envelopes, until).await?;

        let mut receipts = Vec::new();
        for waiter in &mut waiters {
            let receipt = timeout_at(until.last, &mut waiter.receipt).await;
            receipts.push(receipt.ok().and_then(Result::ok).ok_or(RequestError::Unknown)?);
        }

        // The ledger seals faster than the actors recompute, and a node refuses new values while its actors
        // lag far behind.
        if let Some(index) = receipts.iter().rev().find_map(block_of) {
            self.signed(index).await;
        }

        let mut outcomes = BTreeMap::new();
        for (range, receipt) in ranges.iter().zip(receipts) {
            outcomes.extend(range.epochs().zip(epoch_outcomes(receipt.outcome)?));
        }
        Ok(outcomes)
    }

    /// Under a sealing policy the node's own key seals, and otherwise the gateway key.
    fn sealing_key(&self, ledger: &Ledger) -> Result<&SigningKey, RequestError> {
        if ledger.access().policy().is_some() {
            return Ok(&self.inner.node_key);
        }
        self.inner
            .gateway_key
            .as_ref()
            .ok_or(RequestError::UnsignedRefused)
    }

    /// Gets a wave committed. It awaits each answer without a deadline, so that no offer is still queued when
    /// the next wave is prepared.
    async fn offer_wave(
        &self,
        caught_up: CaughtUp,
        envelopes: &[Bytes],
        until: Deadlines,
    ) -> Result<(), RequestError> {
        loop {
            self.check_still_leads(caught_up)?;
            match self.offer_as_leader(envelopes.to_vec()).await {
                Ok(()) => return Ok(()),
                // None of it is in the log. A new leader first has to learn the time.
                Err(NotProposed::NoLeader | NotProposed::Busy) if Instant::now() < until.first => {
                    sleep(RETRY_PAUSE).await;
                }
                Err(NotProposed::NoLeader | NotProposed::Busy) => return Err(RequestError::NoLeader),
                Err(NotProposed::Stopping) => return Err(RequestError::Stopping),
                Err(_) => return Err(RequestError::Unknown),
            }
        }
    }

    /// Fails if another node may have sealed since this one caught up.
    fn check_still_leads(&self, caught_up: CaughtUp) -> Result<(), RequestError> {
        let status = self.replica().status();
        if status.leader == Some(status.id) && status.term == caught_up.term {
            Ok(())
        } else {
            Err(RequestError::NoLeader)
        }
    }
}

/// Joins the consecutive epochs that may share a block.
fn ranges(ledger: &Ledger, epochs: &[Epoch], archiving: &EvictionPolicy) -> Vec<EpochRange> {
    // Only rules 6 let a node's key sign a range. And the epochs after one that stops early would overtake
    // its rest, and keep the energy of a cap in the order of sealing.
    if !ledger.has_rules_6() || ledger.has_caps_in_sealing_order() {
        return singly(epochs);
    }

    let mut ranges = Vec::<EpochRange>::new();
    let mut start = 0;
    for (place, &epoch) in epochs.iter().enumerate() {
        if let Some(range) = ranges.last_mut()
            && range.last.get() + 1 == epoch.get()
            && ledger.may_share_block(&epochs[start..place], epoch, archiving)
        {
            range.last = epoch;
        } else {
            ranges.push(EpochRange::of(epoch));
            start = place;
        }
    }
    ranges
}

fn singly(epochs: &[Epoch]) -> Vec<EpochRange> {
    epochs.iter().copied().map(EpochRange::of).collect()
}

fn seal(range: EpochRange) -> Action {
    if range.first != range.last {
        return Action::SealEpochs { range };
    }
    Action::SealEpoch {
        epoch: range.first,
        under: None,
    }
}

/// The outcomes of the epochs that an action reached, which are at least its first.
fn epoch_outcomes(outcome: Outcome) -> Result<Vec<EpochOutcome>, RequestError> {
    match outcome {
        Outcome::Refused { refusal } => Ok(vec![EpochOutcome::Refused(refusal)]),
        Outcome::EpochSealed { held, .. } => Ok(vec![EpochOutcome::Sealed { held }]),
        Outcome::EpochsSealed { seals, held, .. } => {
            // A range stops at the first epoch with held assets.
            let complete = EpochOutcome::Sealed { held: Vec::new() };
            let mut outcomes = vec![complete; seals.len().saturating_sub(1)];
            outcomes.push(EpochOutcome::Sealed { held });
            Ok(outcomes)
        }
        _ => Err(RequestError::Unknown),
    }
}

/// The index of the block that has a receipt's seals; `None` if it made none.
fn block_of(receipt: &Receipt) -> Option<u64> {
    match &receipt.outcome {
        Outcome::EpochSealed { index, seals, .. } if !seals.is_empty() => Some(*index),
        Outcome::EpochsSealed { index, seals, .. } if seals.iter().any(|count| *count > 0) => Some(*index),
        _ => None,
    }
}

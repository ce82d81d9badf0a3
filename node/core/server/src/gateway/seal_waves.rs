//! Seals due epochs in *waves*: several with one offer, so that they share syncs, round trips and, if they
//! are small, blocks.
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
use config::identity::sign_envelope;
use ed25519_dalek::SigningKey;
use ledger::base::canonical::Canonical as _;
use ledger::log::envelope::LIFETIME_MS;
use ledger::{Action, Epoch, Ledger, Outcome};
use tokio::time::{Instant, sleep, timeout_at};

use super::file_checks::IntactFiles;
use super::offer::NotProposed;
use super::{Backend as _, Deadlines, Gateway, Receipt, RequestError};
use crate::archive::ARCHIVED_STATEMENT_BYTES;

/// The maximum number of epochs in a wave.
pub(crate) const MAX_WAVE_EPOCHS: usize = 64;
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

    /// Seals these epochs in this order, and returns their outcomes. An epoch whose seal needs a lost file is
    /// left out, and has none. After an error, prepare the next wave anew.
    pub(crate) async fn seal_wave(
        &self,
        caught_up: CaughtUp,
        epochs: &[Epoch],
    ) -> Result<Vec<Option<Outcome>>, RequestError> {
        let sealable = self.without_lost_files(epochs).await?;

        let mut outcomes = BTreeMap::new();
        if !sealable.is_empty() {
            let sealed = self.seal_all(caught_up, &sealable).await?;
            outcomes.extend(sealable.into_iter().zip(sealed));
        }
        Ok(epochs.iter().map(|epoch| outcomes.remove(epoch)).collect())
    }

    /// Those of these epochs whose seals need no lost file.
    async fn without_lost_files(&self, epochs: &[Epoch]) -> Result<Vec<Epoch>, RequestError> {
        let deadline = Instant::now() + self.inner.request_timeout;
        let mut intact = IntactFiles::default();
        let mut sealable = Vec::new();
        for &epoch in epochs {
            match self.check_needed_files(&seal(epoch), &mut intact, deadline).await {
                Ok(()) => sealable.push(epoch),
                Err(RequestError::FileLost { file, .. }) => {
                    tracing::warn!(%epoch, file, "not sealed, because an archive file is lost");
                }
                Err(error) => return Err(error),
            }
        }
        Ok(sealable)
    }

    async fn seal_all(&self, caught_up: CaughtUp, epochs: &[Epoch]) -> Result<Vec<Outcome>, RequestError> {
        self.check_member()?;
        self.check_alarms()?;
        let until = Deadlines::one(Instant::now() + self.inner.request_timeout);
        let actions: Vec<Action> = epochs.iter().copied().map(seal).collect();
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
        Ok(receipts.into_iter().map(|receipt| receipt.outcome).collect())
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

fn seal(epoch: Epoch) -> Action {
    Action::SealEpoch { epoch, under: None }
}

/// The index of the block that has a receipt's seals; `None` if it made none.
fn block_of(receipt: &Receipt) -> Option<u64> {
    match &receipt.outcome {
        Outcome::EpochSealed { index, seals, .. } if !seals.is_empty() => Some(*index),
        _ => None,
    }
}

//! On the leader, seals the due epochs that no new statement brings to the scheduler's attention: those whose terms have changed, those
//! with only firm contracts, and held ones whose obstacle is gone.
//!
//! It takes one epoch at a time, and proposes only what a dry run shows to be needed. All that it knows comes from the ledger, so
//! another leader continues the work.

use std::collections::BTreeMap;
use std::time::Duration;

use ledger::{Action, Epoch, Ledger, Revision};
use tokio::time::{Instant, sleep, timeout};

use super::{Backend as _, Gateway, RequestError};
use crate::base::config::Sealing;
use crate::runtime::status;

/// The pause when there is nothing to do.
const IDLE: Duration = Duration::from_secs(2);
/// The number of epochs to process before checking for more urgent ones.
const BATCH: usize = 64;
/// Resealing pauses while this many seals lack certificates, because their epochs can't return to the archive.
const MOST_UNCERTIFIED: u64 = 20_000;
/// How long an unchanged epoch that is held or unreadable is skipped at most.
const RETRY: Duration = Duration::from_secs(900);

/// Epochs for which nothing can be done at these revisions.
type Stuck = BTreeMap<Epoch, Revision>;

impl Gateway {
    /// Runs for the life of the node. `settings` apply while the log has no sealing policy.
    pub(crate) async fn reseal(self, settings: Sealing) {
        let (mut stuck, mut retry_at) = (Stuck::new(), Instant::now() + RETRY);
        let mut stopping = self.inner.supervisor.stopping();
        while !*stopping.borrow() {
            self.update_held_notice();
            if Instant::now() >= retry_at {
                (stuck, retry_at) = (Stuck::new(), Instant::now() + RETRY);
            }
            let done = self.reseal_batch(settings, &mut stuck).await;
            if let Err(error) = &done {
                tracing::warn!(%error, "automatic resealing failed; will retry");
            }
            if !matches!(done, Ok(true)) {
                let _ = timeout(IDLE, stopping.changed()).await;
            }
        }
    }

    /// The first epoch that isn't due; `None` if this node shouldn't seal now.
    fn due_before(&self, settings: Sealing) -> Option<u64> {
        let node = self.status();
        if node.leader != Some(node.node) || !node.alarms.is_empty() || self.is_stopping() {
            return None;
        }
        let ledger = self.inner.view.read();
        let (auto, grace_epochs) = match ledger.access().policy() {
            Some(policy) => (policy.auto, policy.grace_epochs),
            None => (
                settings.auto && self.inner.gateway_key.is_some(),
                settings.grace_epochs,
            ),
        };
        let may_seal = auto && !status::has_uncertified(&ledger, MOST_UNCERTIFIED);
        may_seal.then(|| ledger.epoch_now().get().saturating_sub(grace_epochs))
    }

    /// Reseals one batch of epochs. Returns whether more may be waiting.
    async fn reseal_batch(&self, settings: Sealing, stuck: &mut Stuck) -> Result<bool, RequestError> {
        let Some(end) = self.due_before(settings) else {
            return Ok(false);
        };
        let batch = raft::block_in_place(|| next_batch(&self.inner.view.read(), end, stuck));
        for &epoch in &batch {
            if self.due_before(settings) <= Some(epoch.get()) {
                return Ok(false);
            }
            let (started, revision) = (Instant::now(), self.inner.view.read().revision(epoch));
            let is_needed = self.needs_seal(epoch).await;
            // Sleep as long as the check took, so that checking a long history uses at most half a core.
            sleep(started.elapsed()).await;
            let is_done = match is_needed {
                Some(is_needed) => !is_needed || self.seal_due(epoch).await?,
                None => false,
            };
            if !is_done || self.inner.view.read().is_held(epoch) {
                stuck.insert(epoch, revision);
            }
        }
        Ok(batch.len() == BATCH)
    }

    /// Whether sealing would make a seal, or tell the nodes that the epoch is held or no longer is. `None` if it can't be read.
    async fn needs_seal(&self, epoch: Epoch) -> Option<bool> {
        let archive = &self.inner.archive;
        let prepared = archive.dry_run(epoch).await;
        let (run, revision) = prepared
            .inspect_err(|error| tracing::warn!(%epoch, %error, "can't check an archived epoch"))
            .ok()?;
        let outstanding = archive.outstanding(epoch, run, revision)?;
        Some(
            !outstanding.due.is_empty()
                || outstanding.held.is_empty() == self.inner.view.read().is_held(epoch),
        )
    }

    /// Proposes to seal a due epoch, and returns whether the ledger accepted that.
    async fn seal_due(&self, epoch: Epoch) -> Result<bool, RequestError> {
        let action = Action::SealEpoch { epoch, under: None };
        let has_policy = self.inner.view.read().access().policy().is_some();
        let receipt = match has_policy {
            true => self.act_as_node(action).await?,
            false => self.act(action, self.nonce()).await?,
        };
        Ok(receipt.outcome.refusal().is_none())
    }
}

/// The next epochs before `end` to check. Known changes go before held epochs, and those before the history of which a restart left no
/// record. Among equals the oldest is first, so that it gets a lifetime cap's energy.
fn next_batch(ledger: &Ledger, end: u64, stuck: &Stuck) -> Vec<Epoch> {
    let is_new = |epoch: &Epoch| {
        stuck
            .get(epoch)
            .is_none_or(|known| *known != ledger.revision(*epoch))
    };
    let rank = |epoch: Epoch| match ledger.is_held(epoch) {
        true => Some((1, epoch)),
        // Epochs with unsealed statements are left to the scheduler.
        false if ledger.has_unsealed(epoch) => None,
        false if ledger.is_as_restored(epoch) => Some((2, epoch)),
        false => Some((0, epoch)),
    };
    let unchecked = ledger.unchecked_epochs(0..end).into_iter().filter(is_new);
    let firm = ledger.firm_epochs(0..end, None).filter(is_new).take(BATCH);
    let mut ranked: Vec<(u8, Epoch)> = unchecked
        .filter_map(rank)
        .chain(firm.map(|epoch| (0, epoch)))
        .collect();
    ranked.sort();
    ranked.into_iter().take(BATCH).map(|(_, epoch)| epoch).collect()
}

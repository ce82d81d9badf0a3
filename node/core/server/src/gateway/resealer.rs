//! On the leader, seals the due epochs that no new statement brings to the scheduler's attention: those whose
//! terms or caps have changed, those with only firm contracts, and held ones whose obstacle is gone.
//!
//! It takes a [wave](super::seal_waves) of epochs at a time, and proposes only what a dry run shows to be
//! needed. All that it knows comes from the ledger, so another leader continues the work.

use std::collections::BTreeMap;
use std::time::Duration;

use config::Sealing;
use ledger::{Epoch, Ledger, Revision};
use tokio::time::{Instant, sleep, timeout};

use super::seal_waves::{EpochOutcome, MAX_WAVE_EPOCHS, wave_len};
use super::{Gateway, RequestError};
use crate::runtime::status;

/// The pause when there is nothing to do.
const IDLE: Duration = Duration::from_secs(2);
/// The number of epochs to process before checking for more urgent ones.
const BATCH: usize = MAX_WAVE_EPOCHS;
/// Resealing pauses while this many seals lack certificates, because their epochs can't return to the
/// archive.
const MAX_UNCERTIFIED: u64 = 20_000;
/// How long an unchanged epoch that is held or unreadable is skipped at most.
const RETRY: Duration = Duration::from_secs(900);
/// How long an epoch is skipped for a lost file, if this node lacks none.
const FILE_RETRY: Duration = Duration::from_secs(15);

/// The epochs that are skipped for now.
#[derive(Default)]
struct Stuck {
    /// Nothing can be done for them at these revisions.
    epochs: BTreeMap<Epoch, Revision>,
    /// Whether one of them lacked a file, here or on other voters.
    awaits_file: bool,
}

/// Why an epoch needs a check, with the most urgent reason first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Urgency {
    /// Its terms or caps have changed, or it has only firm contracts.
    Changed,
    /// It is held, and the obstacle may be gone.
    Held,
    /// It is unchanged since a restart, which left no record of earlier checks.
    Restored,
}

impl Urgency {
    /// `None` for an epoch with unsealed statements, which is left to the scheduler unless it is held.
    fn of(ledger: &Ledger, epoch: Epoch) -> Option<Urgency> {
        if ledger.is_held(epoch) {
            Some(Urgency::Held)
        } else if ledger.has_unsealed(epoch) {
            None
        } else if ledger.is_as_restored(epoch) {
            Some(Urgency::Restored)
        } else {
            Some(Urgency::Changed)
        }
    }
}

impl Gateway {
    /// Runs for the life of the node. `settings` apply while the log has no sealing policy.
    /// `before_round` is called on every node, also if there is nothing to seal.
    pub(crate) async fn reseal(self, settings: Sealing, before_round: impl Fn()) {
        let mut stuck = Stuck::default();
        let mut retry_at = Instant::now() + RETRY;
        let mut stopping = self.inner.supervisor.stopping();
        let mut lost_files = 0;

        while !*stopping.borrow() {
            before_round();
            let lost_before = lost_files;
            lost_files = self.inner.archive.attachments().unrepaired();
            // This node doesn't learn when the other voters have a file again.
            if stuck.awaits_file && lost_files == 0 {
                retry_at = retry_at.min(Instant::now() + FILE_RETRY);
            }
            if Instant::now() >= retry_at || lost_files < lost_before {
                stuck = Stuck::default();
                retry_at = Instant::now() + RETRY;
            }

            let has_more = self
                .reseal_batch(settings, &mut stuck)
                .await
                .unwrap_or_else(|error| {
                    tracing::warn!(%error, "automatic resealing failed; will retry");
                    false
                });
            if !has_more {
                let _ = timeout(IDLE, stopping.changed()).await;
            }
        }
    }

    /// The first epoch that isn't due; `None` if this node shouldn't seal now.
    fn due_before(&self, settings: Sealing) -> Option<u64> {
        if !self.leads_without_alarm() || self.is_stopping() {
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
        let may_seal = auto && !status::has_uncertified(&ledger, MAX_UNCERTIFIED);
        may_seal.then(|| ledger.epoch_now().get().saturating_sub(grace_epochs))
    }

    /// Reseals one batch of epochs. Returns whether more may be waiting.
    async fn reseal_batch(&self, settings: Sealing, stuck: &mut Stuck) -> Result<bool, RequestError> {
        let Some(end) = self.due_before(settings) else {
            return Ok(false);
        };
        let batch = threads::block_in_place(|| next_batch(&self.inner.view.read(), end, stuck));

        let mut rest = &batch[..];
        while !rest.is_empty() {
            let length = {
                let ledger = self.inner.view.read();
                // With a lifetime cap, whether an epoch needs a seal depends on the seals before it. A needless
                // seal does harm only if the cap goes to the epochs that are sealed first.
                if ledger.has_caps_in_sealing_order() {
                    1
                } else {
                    wave_len(&ledger, rest)
                }
            };
            let (wave, later) = rest.split_at(length);
            rest = later;

            // A batch takes a while, so check again that this node should seal, and that the epochs are due.
            let newest = wave.iter().max().map(|epoch| epoch.get());
            if self.due_before(settings) <= newest || !self.reseal_wave(wave, stuck).await? {
                return Ok(false);
            }
        }

        // A seal that changes a lifetime cap can make later epochs due.
        Ok(batch.len() == BATCH || (!batch.is_empty() && self.inner.view.read().has_lifetime_caps()))
    }

    /// Seals those of these epochs that need it. Returns whether the ledger accepted all seals.
    async fn reseal_wave(&self, epochs: &[Epoch], stuck: &mut Stuck) -> Result<bool, RequestError> {
        let caught_up = self.prepare_wave().await?;

        let started = Instant::now();
        let mut needed = Vec::new();
        let mut revisions = Vec::new();
        for &epoch in epochs {
            // Read the revision before the check, so that a change during it makes the epoch be checked
            // again.
            let revision = self.inner.view.read().revision(epoch);
            match self.needs_seal(epoch).await {
                Some(true) => {
                    needed.push(epoch);
                    revisions.push(revision);
                }
                Some(false) if !self.inner.view.read().is_held(epoch) => {}
                Some(false) => {
                    stuck.epochs.insert(epoch, revision);
                }
                None => {
                    stuck.epochs.insert(epoch, revision);
                    stuck.awaits_file = true;
                }
            }
        }

        // Sleep as long as the checks took, so that checking a long history uses at most half a core.
        sleep(started.elapsed()).await;
        if needed.is_empty() {
            return Ok(true);
        }

        let outcomes = self.seal_wave(caught_up, &needed).await?;
        for ((epoch, revision), outcome) in needed.into_iter().zip(revisions).zip(&outcomes) {
            let is_accepted = matches!(outcome, EpochOutcome::Sealed { .. });
            if !is_accepted || self.inner.view.read().is_held(epoch) {
                stuck.epochs.insert(epoch, revision);
            }
        }
        stuck.awaits_file |= outcomes.contains(&EpochOutcome::FileLost);
        Ok(!outcomes.iter().any(EpochOutcome::is_refused))
    }

    /// Whether sealing would make a seal, or tell the nodes that the epoch is held or no longer is. `None` if
    /// it can't be read.
    async fn needs_seal(&self, epoch: Epoch) -> Option<bool> {
        let archive = &self.inner.archive;
        let prepared = archive.dry_run(epoch).await;
        let (run, revision) = prepared
            .inspect_err(|error| tracing::warn!(%epoch, %error, "can't check an archived epoch"))
            .ok()?;
        let outstanding = archive.outstanding(epoch, run, revision)?;
        if !outstanding.due.is_empty() {
            return Some(true);
        }

        let would_be_held = !outstanding.held.is_empty();
        Some(would_be_held != self.inner.view.read().is_held(epoch))
    }
}

/// The most urgent epochs before `end` to check. Among equals the oldest is first, so that it gets a lifetime
/// cap's energy.
fn next_batch(ledger: &Ledger, end: u64, stuck: &Stuck) -> Vec<Epoch> {
    let is_not_stuck = |epoch: &Epoch| {
        stuck
            .epochs
            .get(epoch)
            .is_none_or(|known| *known != ledger.revision(*epoch))
    };
    let unchecked = ledger.unchecked_epochs(0..end).into_iter().filter(is_not_stuck);
    let firm = ledger.firm_epochs(0..end, None).filter(is_not_stuck).take(BATCH);

    let mut ranked: Vec<(Urgency, Epoch)> = unchecked
        .filter_map(|epoch| Some((Urgency::of(ledger, epoch)?, epoch)))
        .chain(firm.map(|epoch| (Urgency::Changed, epoch)))
        .collect();
    ranked.sort();
    ranked.into_iter().take(BATCH).map(|(_, epoch)| epoch).collect()
}

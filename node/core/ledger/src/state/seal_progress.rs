//! Tracks the epochs whose seals match their terms, and the assets that could not be sealed. No outcome
//! depends on this.
//!
//! Bookings aren't tracked: they leave a journal open, and only the sealing of that journal is recorded.

use crate::base::epoch_set::{EpochSet, only};
use crate::base::units::{EPOCHS, Epoch};
use crate::log::outcome::Held;
use crate::log::refusal::Refusal;
use crate::model::asset::{AssetId, Handle};
use crate::state::cap_history::CapHistories;
use std::collections::BTreeMap;
use std::ops::Range;

/// The maximum number of held assets that are remembered per epoch.
const MAX_HELD: usize = 16;

/// The sealing progress. Only `complete` and `sealed_caps` follow from the log alone. The other fields are
/// local to this process.
#[derive(Clone, Debug, Default)]
pub(crate) struct SealProgress {
    /// The epochs that were sealed as a whole under their current terms, with no asset held.
    pub(crate) complete: EpochSet,
    /// The epochs that left `complete` only for changes of terms that can't affect them.
    pub(crate) unaffected: EpochSet,
    /// The epochs in which a dry run found nothing to seal, and which no change has affected since.
    pub(crate) checked: EpochSet,
    /// The caps at the owner's last seal of each epoch, for every PPA whose lifetime cap goes to the earliest
    /// epochs. `complete` and `unaffected` count only where these are still today's.
    pub(crate) sealed_caps: CapHistories,
    /// The caps at the dry runs, which qualify `checked` likewise.
    pub(crate) checked_caps: CapHistories,
    /// What the current entry has changed so far. It is empty between entries.
    pub(crate) changes: Changes,
    /// The epochs whose terms and seals are unchanged since the ledger was restored from a snapshot.
    pub(crate) restored: EpochSet,
    /// The log index after which no entry has changed terms or audit rules.
    pub(crate) terms_index: u64,
    /// The assets left open by the last attempt to seal each epoch, with the refusal codes.
    pub(crate) held: BTreeMap<Epoch, BTreeMap<AssetId, &'static str>>,
}

/// Changes of terms whose effect on `unaffected` and `checked` is yet to be determined.
#[derive(Clone, Debug, Default)]
pub(crate) struct Changes {
    /// The epochs of those two sets to which the changes apply.
    pub(crate) epochs: EpochSet,
    /// The assets that the changes concern.
    pub(crate) assets: Vec<Handle>,
}

impl SealProgress {
    /// Records that the ledger was restored from the snapshot at `index`.
    pub(crate) fn restored_at(&mut self, index: u64) {
        self.restored = (0..EPOCHS).into();
        self.terms_index = index;
    }

    /// Moves `complete` and `unaffected` to `checked`. Snapshots of earlier rules lack the first, so nodes
    /// agree on it only from the adoption on.
    pub(crate) fn rules_adopted(&mut self) {
        self.checked.add(&std::mem::take(&mut self.complete));
        self.checked.add(&std::mem::take(&mut self.unaffected));
    }

    /// Records that the entry at `index` changed the terms of these epochs. `assets` are both sides of a
    /// contract, or an asset with a new rule and its former upstreams.
    pub(crate) fn terms_changed(&mut self, index: u64, epochs: Range<u64>, assets: &[Handle]) {
        self.terms_index = index;
        self.unaffected.add(&self.complete.part(epochs.clone()));
        self.complete.remove(epochs.clone());
        self.restored.remove(epochs.clone());
        let mut doubtful = self.unaffected.part(epochs.clone());
        doubtful.add(&self.checked.part(epochs));
        if !doubtful.is_empty() {
            self.changes.epochs.add(&doubtful);
            self.changes.assets.extend(assets);
        }
    }

    pub(crate) fn invalidate(&mut self, epochs: Range<u64>) {
        for set in [
            &mut self.complete,
            &mut self.unaffected,
            &mut self.checked,
            &mut self.restored,
        ] {
            set.remove(epochs.clone());
        }
    }

    /// Records that part of an epoch was sealed, except the `held` assets. This may change other contracts'
    /// deliveries.
    pub(crate) fn sealed_part(&mut self, epoch: Epoch, is_in_part: impl Fn(&AssetId) -> bool, held: &[Held]) {
        self.invalidate(only(epoch));
        let mut known = self.held.remove(&epoch).unwrap_or_default();
        known.retain(|asset, _| !is_in_part(asset));
        // Report the root causes, not the upstreams that are held because of them.
        let causes = held
            .iter()
            .filter(|held| !matches!(held.refusal, Refusal::DownstreamOpen { .. }));
        let causes = causes.take(MAX_HELD - known.len());
        known.extend(causes.map(|held| (held.asset.clone(), held.refusal.code())));
        if !known.is_empty() {
            self.held.insert(epoch, known);
        }
    }

    /// Records that a whole epoch was sealed, except the `held` assets.
    pub(crate) fn sealed_whole(&mut self, epoch: Epoch, held: &[Held]) {
        self.sealed_part(epoch, |_| true, held);
        if held.is_empty() {
            self.complete.insert(only(epoch));
        }
    }
}

//! Follows the epochs that nodes keep in memory because their values may be corrected.
//!
//! It applies the cluster file's rule itself instead of asking the ledger, so that it notices a node that
//! keeps an epoch for too long.

use std::collections::{BTreeMap, BTreeSet};

use checkers::monitor::Monitor;
use ledger::state::archive::ArchivePolicy;
use ledger::{Epoch, Ledger};

/// The maximum number of epochs that share their files.
const MAX_WINDOW_EPOCHS: u64 = 96;

/// The default keeps no epochs.
#[derive(Default)]
pub(crate) struct CorrectableEpochs {
    policy: Option<ArchivePolicy>,
    /// The epochs that each node was seen to keep, and hasn't archived yet.
    kept: BTreeMap<u64, BTreeSet<Epoch>>,
}

impl CorrectableEpochs {
    pub(crate) fn new(policy: ArchivePolicy) -> Self {
        CorrectableEpochs {
            policy: (policy.correctable_seals > 0).then_some(policy),
            kept: BTreeMap::new(),
        }
    }

    /// Those of the epochs that are old enough for the archive which a node may keep: the newest windows that
    /// are still correctable.
    pub(super) fn may_keep(&self, ledger: &Ledger) -> BTreeSet<Epoch> {
        let mut allowed = BTreeSet::new();
        let Some(policy) = self.policy else {
            return allowed;
        };

        let mut seals = 0;
        for group in ledger.due_for_archive(&policy.eviction.into()).into_iter().rev() {
            let figures = group
                .iter()
                .filter_map(|epoch| ledger.epoch_state(*epoch).figures);
            seals += figures.map(|figures| figures.seals).sum::<usize>();
            let is_correctable = group
                .iter()
                .all(|epoch| is_in_correctable_window(ledger, &policy, *epoch));
            if is_correctable && seals <= policy.correctable_seals {
                allowed.extend(group);
            }
        }
        allowed
    }

    /// Counts the epochs that a node has begun to keep, and those that it has archived since.
    pub(super) fn look(&mut self, node: u64, ledger: &Ledger, monitor: &mut Monitor) {
        let Some(policy) = self.policy else { return };
        let kept_now = self.may_keep(ledger);
        let kept = self.kept.entry(node).or_default();

        let known = kept.len();
        kept.extend(kept_now);
        monitor.count("an epoch kept for corrections", (kept.len() - known) as u64);

        let archived = kept.extract_if(.., |epoch| ledger.archived_bytes(*epoch).is_some());
        let aged = archived.filter(|epoch| !is_in_correctable_window(ledger, &policy, *epoch));
        monitor.count(
            "an epoch archived after its correction window",
            aged.count() as u64,
        );
    }
}

/// Whether the last of the epochs that share their files with this one may be corrected without consent.
fn is_in_correctable_window(ledger: &Ledger, policy: &ArchivePolicy, epoch: Epoch) -> bool {
    let span = policy.eviction.after_epochs.clamp(1, MAX_WINDOW_EPOCHS);
    let last = Epoch::new((epoch.get() / span + 1) * span - 1).unwrap_or(epoch);
    let sealing = ledger.access().policy();
    sealing.is_some_and(|sealing| sealing.is_correctable(last, ledger.epoch_now()))
}

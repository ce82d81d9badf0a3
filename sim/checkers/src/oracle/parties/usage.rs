//! The limits that admins have set, and what each key holds (docs/internals/rules.md, "Limits").

use std::collections::BTreeMap;

use crate::oracle::answer::Answer;
use crate::oracle::digest::Key;
use crate::oracle::entry::Action;
use crate::oracle::model::{Refused, Seal};

const DEFAULT_OUTCOME_BUDGET_BYTES: u64 = 128 << 20;
/// The time in which the level of a key's outcomes falls by its whole budget.
const DRAIN_SECONDS: u64 = 15 * 60;
const OUTCOME_BYTES: u64 = 512;
/// What a held asset, an epoch of a range, an `autoseal` or a contract of a merit order adds to an outcome.
const OUTCOME_ITEM_BYTES: usize = 256;
/// What each of an epoch's seals adds, unless their list is a recent one.
const LISTED_SEAL_BYTES: usize = 32;
/// How many of a key's distinct lists of seals count as recent.
const RECENT_LISTS: usize = 16;

/// Values by key (`None` for the defaults) and name.
type Limits = BTreeMap<(Option<Key>, String), u64>;

#[derive(Clone, Debug, Default)]
pub(in crate::oracle) struct Usage {
    pub(super) limits: Limits,
    pub(super) stored_bytes: BTreeMap<Key, usize>,
    pub(super) shares: Vec<Share>,
    outcomes: BTreeMap<Key, OutcomeLevel>,
    /// Each key's distinct lists of sealed assets and versions, the newest first.
    lists: BTreeMap<Key, Vec<Vec<(String, usize)>>>,
}

/// A charge for an epoch's growth, which is freed when the epoch is closed.
#[derive(Clone, Debug)]
pub(super) struct Share {
    pub(super) key: Key,
    pub(super) epoch: u64,
    pub(super) bytes: usize,
}

/// The bytes of a key's outcomes at the time of its last one.
#[derive(Clone, Copy, Debug, Default)]
struct OutcomeLevel {
    bytes: u64,
    at_ms: u64,
}

impl Usage {
    /// A key's own setting, else the admins' default, else `initial`.
    pub(super) fn limit(&self, key: &Key, name: &str, initial: u64) -> u64 {
        let set = |holder| self.limits.get(&(holder, name.to_owned()));
        *set(Some(*key)).or(set(None)).unwrap_or(&initial)
    }

    /// The limits after a `SetLimits` with these fields.
    pub(super) fn limits_after(&self, key: Option<Key>, reset: bool, values: &[(String, u64)]) -> Limits {
        let mut limits = self.limits.clone();
        limits.retain(|(holder, _), _| !reset || *holder != key);
        limits.extend(values.iter().map(|(name, value)| ((key, name.clone()), *value)));
        limits
    }

    /// Passes a replaced key's settings and memory usage on to the new key.
    pub(super) fn replace(&mut self, old: &Key, new: Option<Key>) {
        let settings = self.limits.extract_if(.., |(holder, _), _| *holder == Some(*old));
        let settings: Vec<_> = settings.map(|((_, name), value)| (name, value)).collect();
        let Some(new) = new else { return };

        // The new key keeps its own settings only if the old one had none.
        let reset = !settings.is_empty();
        self.limits = self.limits_after(Some(new), reset, &settings);
        *self.stored_bytes.entry(new).or_default() += self.stored_bytes.remove(old).unwrap_or(0);
        for share in self.shares.iter_mut().filter(|share| share.key == *old) {
            share.key = new;
        }
    }

    /// The bytes of a key's shares in the selected epochs.
    pub(super) fn share_bytes(&self, key: &Key, is_selected: impl Fn(u64) -> bool) -> usize {
        let own = self
            .shares
            .iter()
            .filter(|share| share.key == *key && is_selected(share.epoch));
        own.map(|share| share.bytes).sum()
    }

    fn outcome_budget(&self, key: &Key) -> u64 {
        self.limit(key, "outcome_bytes", DEFAULT_OUTCOME_BUDGET_BYTES)
    }

    /// The current level of a key's outcomes, which falls linearly.
    fn outcome_bytes(&self, key: &Key, now_ms: u64) -> u64 {
        let last = self.outcomes.get(key).copied().unwrap_or_default();
        let elapsed_ms = now_ms - last.at_ms;
        let drained = self.outcome_budget(key).saturating_mul(elapsed_ms) / (DRAIN_SECONDS * 1000);
        last.bytes.saturating_sub(drained)
    }

    /// Refuses a key's new envelopes until the level of its outcomes is below their budget.
    pub(in crate::oracle) fn check_outcomes(&self, key: &Key, now_ms: u64) -> Result<(), Refused> {
        let bytes = self.outcome_bytes(key, now_ms);
        let budget = self.outcome_budget(key);
        if bytes < budget {
            return Ok(());
        }

        let wait_seconds = 1 + (bytes - budget) * DRAIN_SECONDS / budget;
        Err(format!("budget_busy {wait_seconds} s"))
    }

    pub(in crate::oracle) fn add_outcome(
        &mut self,
        key: &Key,
        action: &Action,
        answer: &Answer,
        now_ms: u64,
    ) {
        let items = match (action, answer) {
            (Action::SetMeritOrder { contracts, .. }, Answer::From(_)) => contracts.len(),
            (_, Answer::Settled(autoseals)) => autoseals.len(),
            (_, Answer::Epoch(_, held)) => held.len(),
            (_, Answer::Epochs(epochs, held)) => epochs.len() + held.len(),
            _ => 0,
        };
        let mut extra_bytes = OUTCOME_ITEM_BYTES * items;
        if let Answer::Epoch(seals, _) = answer {
            extra_bytes += self.add_list(key, seals);
        }

        let bytes = self.outcome_bytes(key, now_ms) + OUTCOME_BYTES + extra_bytes as u64;
        self.outcomes.insert(*key, OutcomeLevel { bytes, at_ms: now_ms });
    }

    /// Makes an epoch's seals the key's newest list, and returns the bytes that they are charged.
    fn add_list(&mut self, key: &Key, seals: &[Seal]) -> usize {
        let list = Vec::from_iter(seals.iter().map(|seal| (seal.asset.clone(), seal.version)));
        let lists = self.lists.entry(*key).or_default();
        let is_recent = lists.iter().take(RECENT_LISTS).any(|known| *known == list);

        lists.retain(|known| *known != list);
        lists.insert(0, list);
        if is_recent {
            0
        } else {
            LISTED_SEAL_BYTES * seals.len()
        }
    }
}

//! The limits that admins have set, and what each key holds (rules 4).

use std::collections::BTreeMap;

use crate::oracle::answer::Answer;
use crate::oracle::digest::Key;
use crate::oracle::entry::Action;
use crate::oracle::model::Refused;

/// Values by key (`None` for the defaults) and name.
type Limits = BTreeMap<(Option<Key>, String), u64>;

#[derive(Clone, Debug, Default)]
pub(in crate::oracle) struct Usage {
    pub(super) limits: Limits,
    pub(super) stored: BTreeMap<Key, usize>,
    /// The key, epoch and bytes of each charge that sealing will free.
    pub(super) shares: Vec<(Key, u64, usize)>,
    /// The bytes of each key's outcomes, and the time of its last one.
    outcomes: BTreeMap<Key, (u64, u64)>,
    /// Each key's distinct lists of seals, the newest first.
    lists: BTreeMap<Key, Vec<Vec<(String, usize)>>>,
}

impl Usage {
    pub(super) fn limit(&self, key: &Key, name: &str, initial: u64) -> u64 {
        let set = |whose| self.limits.get(&(whose, name.to_owned()));
        *set(Some(*key)).or(set(None)).unwrap_or(&initial)
    }

    pub(super) fn limits_after(&self, key: Option<Key>, reset: bool, values: &[(String, u64)]) -> Limits {
        let mut limits = self.limits.clone();
        limits.retain(|(whose, _), _| !reset || *whose != key);
        limits.extend(values.iter().map(|(name, value)| ((key, name.clone()), *value)));
        limits
    }

    pub(super) fn replace(&mut self, old: &Key, new: Option<Key>) {
        let own = self.limits.extract_if(.., |(whose, _), _| *whose == Some(*old));
        let own: Vec<_> = own.map(|((_, name), value)| (name, value)).collect();
        let Some(new) = new else { return };
        self.limits = self.limits_after(Some(new), !own.is_empty(), &own);
        *self.stored.entry(new).or_default() += self.stored.remove(old).unwrap_or(0);
        self.shares
            .iter_mut()
            .filter(|share| share.0 == *old)
            .for_each(|share| share.0 = new);
    }

    /// The bytes of a key's outcomes, and its budget for them.
    fn outcomes(&self, key: &Key, now: u64) -> (u64, u64) {
        let budget = self.limit(key, "outcome_bytes", 128 << 20);
        let (bytes, then) = self.outcomes.get(key).copied().unwrap_or_default();
        (
            bytes.saturating_sub(budget.saturating_mul(now - then) / 900_000),
            budget,
        )
    }

    pub(in crate::oracle) fn check_outcomes(&self, key: &Key, now: u64) -> Result<(), Refused> {
        match self.outcomes(key, now) {
            (bytes, budget) if bytes < budget => Ok(()),
            (bytes, budget) => Err(format!("budget_busy {} s", 1 + (bytes - budget) * 900 / budget)),
        }
    }

    pub(in crate::oracle) fn add_outcome(&mut self, key: &Key, action: &Action, answer: &Answer, now: u64) {
        let more = match (action, answer) {
            (Action::SetMeritOrder { contracts, .. }, Answer::From(_)) => 256 * contracts.len(),
            (_, Answer::Settled(autoseals)) => 256 * autoseals.len(),
            (_, Answer::Epoch(seals, held)) => {
                let list: Vec<_> = seals
                    .iter()
                    .map(|seal| (seal.asset.clone(), seal.version))
                    .collect();
                let lists = self.lists.entry(*key).or_default();
                let is_recent = lists.iter().take(16).any(|known| *known == list);
                lists.retain(|known| *known != list);
                lists.insert(0, list);
                256 * held.len() + if is_recent { 0 } else { 32 * seals.len() }
            }
            (_, Answer::Epochs(seals, held)) => 256 * (seals.len() + held.len()),
            _ => 0,
        };
        let (bytes, _) = self.outcomes(key, now);
        self.outcomes.insert(*key, (bytes + 512 + more as u64, now));
    }
}

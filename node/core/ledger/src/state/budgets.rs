//! The state of rules 4: the limits that the admins have set, and what each key holds.

use crate::base::canonical::canonical_struct;
use crate::base::units::{Epoch, Timestamp};
use crate::crypto::digest::Digest;
use crate::crypto::key::PublicKey;
use crate::log::envelope::LIFETIME_MS;
use crate::model::limit::Limit;
use std::collections::BTreeMap;

/// Limits and usage, which are empty before rules 4.
#[derive(Clone, Debug, Default)]
pub(crate) struct Budgets {
    /// The limits that were set for one key, and under `None` for all. No inner map is empty.
    pub(crate) limits: BTreeMap<Option<PublicKey>, BTreeMap<Limit, u64>>,
    pub(crate) accounts: BTreeMap<PublicKey, Account>,
    /// The bytes that each key holds in each epoch that isn't closed.
    pub(crate) shares: BTreeMap<(Epoch, PublicKey), u64>,
}

canonical_struct!(Budgets {
    limits,
    accounts,
    shares
});

/// One key's usage, in bytes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Account {
    pub(crate) stored: u64,
    /// The sum of its [`Budgets::shares`].
    pub(crate) unsealed: u64,
    /// The level of a leaky bucket at the time `charged`.
    pub(crate) outcomes: u64,
    pub(crate) charged: Timestamp,
    /// The digests of its most recent distinct lists of seals, the newest last.
    pub(crate) seal_lists: Vec<Digest>,
}

canonical_struct!(Account {
    stored,
    unsealed,
    outcomes,
    charged,
    seal_lists
});

impl Account {
    /// The usage for outcomes, which falls by the whole budget within the lifetime of a nonce.
    pub(crate) fn outcomes_at(&self, now: Timestamp, budget: u64) -> u64 {
        let elapsed = now.get().saturating_sub(self.charged.get());
        let drained = u128::from(budget) * u128::from(elapsed) / u128::from(LIFETIME_MS);
        self.outcomes
            .saturating_sub(u64::try_from(drained).unwrap_or(u64::MAX))
    }
}

impl Budgets {
    /// The limits that would be set after a change; `None` if there would be none.
    pub(crate) fn merged(
        &self,
        key: Option<PublicKey>,
        reset: bool,
        limits: &BTreeMap<Limit, u64>,
    ) -> Option<BTreeMap<Limit, u64>> {
        let mut merged = self
            .limits
            .get(&key)
            .filter(|_| !reset)
            .cloned()
            .unwrap_or_default();
        merged.extend(limits);
        (!merged.is_empty()).then_some(merged)
    }

    pub(crate) fn add_share(&mut self, epoch: Epoch, key: PublicKey, bytes: u64) {
        *self.shares.entry((epoch, key)).or_default() += bytes;
        self.accounts.entry(key).or_default().unsealed += bytes;
    }

    /// Frees every key's share of an epoch.
    pub(crate) fn release(&mut self, epoch: Epoch) {
        let all = (epoch, PublicKey([0; 32]))..=(epoch, PublicKey([u8::MAX; 32]));
        for ((_, key), bytes) in self.shares.extract_if(all, |_, _| true) {
            let account = self.accounts.entry(key).or_default();
            account.unsealed = account.unsealed.saturating_sub(bytes);
        }
    }

    /// Passes a key's limits, and what it holds except outcomes, on to its successor.
    pub(crate) fn replace_key(&mut self, old: &PublicKey, new: Option<&PublicKey>) {
        let limits = self.limits.remove(&Some(*old));
        let account = self.accounts.remove(old);
        let shares = Vec::from_iter(self.shares.extract_if(.., |(_, key), _| key == old));
        let Some(&new) = new else { return };
        self.limits.extend(limits.map(|limits| (Some(new), limits)));
        if let Some(account) = account {
            self.accounts.entry(new).or_default().stored += account.stored;
        }
        for ((epoch, _), bytes) in shares {
            self.add_share(epoch, new, bytes);
        }
    }
}

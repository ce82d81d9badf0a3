//! The horizon and the budgets of rules 4 (docs/internals/rules.md, "Limits"). An action's [`cost`] is
//! checked before its execution and charged after it, so the code that books and seals knows nothing of them.

pub(super) mod cost;

use super::authorization::is_admin_action;
use crate::base::canonical::{Canonical, Encoder};
use crate::base::units::Epoch;
use crate::crypto::digest::digest;
use crate::crypto::key::PublicKey;
use crate::log::action::Action;
use crate::log::envelope::{Envelope, LIFETIME_MS};
use crate::log::event::Event;
use crate::log::outcome::Outcome;
use crate::log::refusal::Refusal;
use crate::model::contract::Change;
use crate::model::limit::{Limit, Usage};
use crate::state::ledger::Ledger;
use cost::Cost;
use std::collections::BTreeMap;

/// The age from which a new epoch is charged permanently. Time bounds the number of younger ones.
const OLD_MS: u64 = 90 * 24 * 60 * 60 * 1000;
/// The number of a key's recent lists of seals that are free when repeated, because the nonce table shares
/// them.
const SHARED_LISTS: usize = 16;

impl Ledger {
    /// Whether limits concern this key and action. Gateways, nodes and the admins' own actions are exempt.
    pub fn is_limited(&self, key: &PublicKey, action: &Action) -> bool {
        let administers = || {
            is_admin_action(action)
                && self.access.admins.contains(key)
                && self.check_role(key, action).is_err()
        };
        !(self.access.is_unrestricted(key) || self.is_node(key) || administers())
    }

    fn has_budget(&self, key: &PublicKey, action: &Action) -> bool {
        self.has_limits() && self.is_limited(key, action)
    }

    /// A key's limit, or without a key the cluster's default.
    pub fn limit(&self, key: Option<&PublicKey>, limit: Limit) -> u64 {
        let setting = |key| self.budgets.limits.get(&key)?.get(&limit).copied();
        setting(key.copied())
            .or_else(|| setting(None))
            .unwrap_or_else(|| limit.initial(self.epoch_ms().unwrap_or(1)))
    }

    /// What a key holds now.
    pub fn usage(&self, key: &PublicKey) -> Usage {
        self.budgets
            .accounts
            .get(key)
            .map_or_else(Usage::default, |account| Usage {
                stored: account.stored,
                unsealed: account.unsealed,
                outcomes: account.outcomes_at(self.now, self.limit(Some(key), Limit::OutcomeBytes)),
            })
    }

    /// The keys that have been charged or have limits of their own. A key may be repeated.
    pub fn budgeted_keys(&self) -> impl Iterator<Item = &PublicKey> {
        self.budgets
            .accounts
            .keys()
            .chain(self.budgets.limits.keys().flatten())
    }

    /// The epochs that make up a key's [`Usage::unsealed`], ascending, each with its bytes.
    pub fn unsealed_shares(&self, key: &PublicKey) -> impl Iterator<Item = (Epoch, u64)> {
        let own = self
            .budgets
            .shares
            .iter()
            .filter(move |((_, holder), _)| holder == key);
        own.map(|((epoch, _), bytes)| (*epoch, *bytes))
    }

    /// Checks a new envelope against its signer's horizon and budgets, but not its rights. It may
    /// underestimate archived epochs.
    ///
    /// # Errors
    /// Returns the refusal that applying the envelope now would produce.
    pub fn check_budget(&self, key: &PublicKey, action: &Action) -> Result<(), Refusal> {
        self.check_outcomes(key, action)?;
        match self.affordable(key, action) {
            // A key that only consents to another's action isn't charged for it.
            Err(refusal) if self.check_role(key, action).is_ok() => Err(refusal),
            _ => Ok(()),
        }
    }

    /// Refuses a key whose outcomes have reached their budget, and tells it when they will be below it.
    pub(super) fn check_outcomes(&self, key: &PublicKey, action: &Action) -> Result<(), Refusal> {
        if !self.has_budget(key, action) {
            return Ok(());
        }

        let budget = self.limit(Some(key), Limit::OutcomeBytes);
        let Some(excess) = self.usage(key).outcomes.checked_sub(budget) else {
            return Ok(());
        };

        // The level falls by one budget in an envelope's lifetime.
        Err(Refusal::TooManyOutcomes {
            seconds: excess.saturating_mul(LIFETIME_MS / 1000) / budget.max(1) + 1,
        })
    }

    /// The cost of an action that is within its author's limits; `None` if the author has none.
    pub(super) fn affordable(&self, author: &PublicKey, action: &Action) -> Result<Option<Cost>, Refusal> {
        if !self.has_budget(author, action) {
            return Ok(None);
        }

        let cost = self.cost(author, action);
        self.check_horizon(author, &cost)?;
        self.check_memory(author, action, &cost)?;
        Ok(Some(cost))
    }

    fn check_horizon(&self, author: &PublicKey, cost: &Cost) -> Result<(), Refusal> {
        let horizon_epochs = self.limit(Some(author), Limit::HorizonEpochs);
        if let Some((&epoch, _)) = cost.epochs.last_key_value()
            && let Ok(last) = Epoch::new(self.epoch_now().get().saturating_add(horizon_epochs))
            && epoch > last
        {
            return Err(Refusal::BeyondHorizon { epoch, last });
        }
        Ok(())
    }

    fn check_memory(&self, author: &PublicKey, action: &Action, cost: &Cost) -> Result<(), Refusal> {
        let budget = self.limit(Some(author), Limit::MemoryBytes);
        let allowed = self.allowed_bytes(action, budget);
        let usage = self.usage(author);
        let used = usage.stored + usage.unsealed;
        let needed = (cost.stored + cost.expected).saturating_sub(cost.freed);

        // An action that takes no memory passes even if the key is already over its budget.
        let takes_nothing = needed == 0 && cost.epochs.is_empty();
        if used + needed <= allowed || takes_nothing {
            return Ok(());
        }

        // If the seals that are due will free enough, the key only has to wait for them.
        let excess = used + needed - allowed;
        if excess <= self.bytes_in_due_epochs(author) {
            Err(Refusal::AwaitingSeals { used, needed, budget })
        } else {
            Err(Refusal::OverBudget { used, needed, budget })
        }
    }

    /// The bytes that a key may hold with this action. One that has used up its budget must still be able to
    /// seal, and to leave a contract.
    fn allowed_bytes(&self, action: &Action, budget: u64) -> u64 {
        match action {
            Action::SealEpoch { epoch, under: None } if self.has_unsealed(*epoch) => u64::MAX,
            Action::Seal { .. }
            | Action::Correct { .. }
            | Action::SealEpoch { .. }
            | Action::SealEpochs { .. } => budget + budget / 2,
            Action::ChangeContract { change, .. } | Action::ChangeContractFrom { change, .. }
                if matches!(change, Change::Suspend | Change::Cancel) =>
            {
                u64::MAX
            }
            _ => budget,
        }
    }

    /// The sum of a key's shares of the epochs that are due under the sealing policy.
    fn bytes_in_due_epochs(&self, key: &PublicKey) -> u64 {
        let Some(policy) = self.access.policy else {
            return 0;
        };

        let current_epoch = self.epoch_now();
        self.unsealed_shares(key)
            .take_while(|(epoch, _)| policy.is_due(*epoch, current_epoch))
            .map(|(_, bytes)| bytes)
            .sum()
    }

    /// Charges the author of an action that was executed and emitted these events.
    pub(super) fn charge(&mut self, author: PublicKey, action: &Action, cost: Cost, events: &[Event]) {
        let mut seal_bytes = BTreeMap::<Epoch, u64>::new();
        for event in events {
            if let Event::Sealed(sealed) = event {
                *seal_bytes.entry(sealed.seal.epoch).or_default() += cost::of_seal(&sealed.seal);
            }
        }
        let approval_bytes = match action {
            Action::Approve { .. } => cost::APPROVAL,
            _ => 0,
        };

        let first_young = self.now.get().saturating_sub(OLD_MS) / self.epoch_ms().unwrap_or(1).max(1);
        let mut stored = cost.stored;
        for (epoch, before) in cost.epochs {
            let book = self.epochs.get(&epoch);
            if before.statements == 0 && epoch.get() < first_young {
                let stays_empty = book.is_none_or(|book| book.statements.is_empty());
                stored += if stays_empty {
                    cost::EMPTY_EPOCH
                } else {
                    cost::OLD_EPOCH
                };
            }

            // A closed epoch can leave memory, so it has no shares.
            if let Some(book) = book.filter(|book| !cost::is_closed(book)) {
                let added =
                    cost::of_growth(book, before) + seal_bytes.get(&epoch).unwrap_or(&0) + approval_bytes;
                if added > 0 {
                    self.budgets.add_share(epoch, author, before.opening + added);
                }
            }
        }
        for (epoch, bytes) in cost.orders {
            self.budgets.add_share(epoch, author, bytes);
        }

        let account = self.budgets.accounts.entry(author).or_default();
        account.stored = (account.stored + stored).saturating_sub(cost.freed);
    }

    /// Frees the keys' shares of an epoch, unless it has unsealed statements or uncleared orders.
    pub(super) fn release_shares(&mut self, epoch: Epoch) {
        if self.budgets.shares.is_empty()
            || self.has_unsealed(epoch)
            || self.markets.books.contains_key(&epoch)
        {
            return;
        }
        self.budgets.release(epoch);
    }

    /// Frees the shares of the epochs that the action with this outcome has closed, for any signer.
    pub(super) fn release_sealed(&mut self, outcome: &Outcome) {
        let mut release = |epoch: Epoch| self.release_shares(epoch);
        match outcome {
            Outcome::Sealed { seal, .. } => release(seal.epoch),
            Outcome::EpochSealed { seals, .. } => seals.iter().take(1).for_each(|seal| release(seal.epoch)),
            Outcome::EpochsSealed { range, seals, .. } => {
                let closed = range.epochs().zip(seals).filter(|(_, count)| **count > 0);
                closed.for_each(|(epoch, _)| release(epoch));
            }
            Outcome::Settled { autoseals, .. } => {
                autoseals
                    .iter()
                    .flat_map(|auto| &auto.result)
                    .for_each(|seal| release(seal.epoch));
            }
            _ => {}
        }
    }

    /// Whether a refusal leaves the envelope's nonce unused. After a limit, the same envelope may succeed
    /// later. Keys that operators can create at will must not fill the nonce table.
    pub(super) fn forgets(&self, envelope: &Envelope, refusal: &Refusal) -> bool {
        let key = &envelope.signer;
        let is_appointed = || self.access.is_appointed(key) || self.access.admins.contains(key);
        refusal.is_limit() || (self.has_budget(key, &envelope.action) && !is_appointed())
    }

    /// Charges a signer for an outcome that the nonce table keeps, or keeps for longer.
    pub(super) fn charge_outcome(&mut self, envelope: &Envelope, outcome: &Outcome) {
        let key = &envelope.signer;
        if !self.has_budget(key, &envelope.action) {
            return;
        }

        let level = self.usage(key).outcomes + cost::of_outcome(outcome);
        let account = self.budgets.accounts.entry(*key).or_default();
        account.outcomes = level;
        account.charged = self.now;

        // A list of seals is free if it is among the key's most recent distinct ones.
        if let Outcome::EpochSealed { seals, .. } = outcome {
            let mut out = Encoder::new();
            for seal in seals.iter() {
                seal.asset.encode(&mut out);
                seal.version.encode(&mut out);
            }
            let list = digest("seal-list", out.as_bytes());

            let recent = &mut account.seal_lists;
            if !recent.contains(&list) {
                account.outcomes += cost::LISTED_SEAL * seals.len() as u64;
            }
            recent.retain(|known| *known != list);
            recent.push(list);
            recent.drain(..recent.len().saturating_sub(SHARED_LISTS));
        }
    }

    /// Sets a key's limits, or without a key the defaults. `reset` first drops the earlier settings.
    pub(super) fn set_limits(
        &mut self,
        key: Option<PublicKey>,
        reset: bool,
        limits: &BTreeMap<Limit, u64>,
    ) -> Result<(), Refusal> {
        if let Some((limit, _)) = limits
            .iter()
            .find(|(limit, value)| !limit.range().contains(value))
        {
            return Err(Refusal::OutOfRange {
                figure: limit.to_string(),
            });
        }

        // Refuse a key that limits don't apply to, so that a typing error doesn't look like a success.
        let is_subject = |key| {
            (self.access.has_grants(&key) && !self.access.is_unrestricted(&key))
                || self.budgets.limits.contains_key(&Some(key))
        };
        if !key.is_none_or(is_subject) {
            return Err(Refusal::KeyWithoutLimits {});
        }

        match self.budgets.merged(key, reset, limits) {
            Some(merged) => self.budgets.limits.insert(key, merged),
            None => self.budgets.limits.remove(&key),
        };
        Ok(())
    }
}

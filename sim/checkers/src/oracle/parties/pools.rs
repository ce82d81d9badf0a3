//! The place of a pool, and the changes that would break one (docs/internals/rules.md, "Whole pools").
//!
//! It compares the contracts before and after a change, in every epoch with which one of them changes.

use std::collections::BTreeSet;

use super::decision::Allowed;
use super::new_contracts::LAST_PRIORITY;
use super::roles::View;
use crate::oracle::entry::Action;
use crate::oracle::model::{Contract, MAX_EPOCH, Oracle, Refused, Rules, Terms, WHOLE_SHARE, refuse_if};

/// The priority that the API calls `pool`.
const POOL_PRIORITY: i64 = i64::MAX - 1;

/// What the shared contracts of one owner have in common if they form a pool in an epoch.
fn pool_of(contract: &Contract, epoch: u64) -> (bool, bool, i64) {
    let is_fixed = contract.terms.share.is_some();
    (contract.sells(), is_fixed, *contract.priority.at(epoch))
}

fn are_pooled(one: &Contract, other: &Contract, epoch: u64) -> bool {
    one.runs_in(epoch) && other.runs_in(epoch) && pool_of(one, epoch) == pool_of(other, epoch)
}

/// The part of its share that counts towards the limit.
fn counted_share(contract: &Contract) -> u64 {
    contract.terms.share.unwrap_or(0).saturating_sub(1)
}

fn turning_points<'a>(contracts: impl IntoIterator<Item = &'a Contract>) -> BTreeSet<u64> {
    let all = contracts.into_iter().flat_map(Contract::turning_points);
    all.filter(|epoch| *epoch <= MAX_EPOCH).collect()
}

impl View<'_> {
    /// An owner's shared contracts, except for lapsed proposals.
    fn shared_contracts<'a>(&self, oracle: &'a Oracle, owner: &str) -> Vec<&'a Contract> {
        let has_lapsed = |contract: &Contract| {
            let proposal = self.parties.proposals.get(&contract.terms.id);
            contract.is_proposed() && proposal.is_some_and(|proposal| proposal.has_lapsed(oracle.now_ms()))
        };
        let all = oracle.contracts.values();
        all.filter(|contract| {
            contract.terms.asset == owner && contract.terms.is_shared() && !has_lapsed(contract)
        })
        .collect()
    }

    /// Replaces the priority 2^63 − 2 of a single new shared contract.
    pub(in crate::oracle) fn resolve_pool_priority(&self, allowed: &Allowed) -> Result<Allowed, Refused> {
        let mut resolved = allowed.clone();
        let next = self.oracle.next_epoch();
        let (default_first, terms, priority) = match &mut resolved.action {
            Action::AddContract { terms, priority, .. } => {
                (self.oracle.after_sealed(&terms.asset), terms, priority)
            }
            Action::Propose { terms, priority, .. } => (next, terms, priority),
            _ => return Ok(resolved),
        };
        if self.oracle.in_force < Rules::Six || *priority != POOL_PRIORITY || !terms.is_shared() {
            return Ok(resolved);
        }

        let first = terms.valid_from.unwrap_or(default_first);
        *priority = self.pool_priority(terms, first)?.unwrap_or(LAST_PRIORITY);
        resolved.action = self.resolve_last_priority(resolved.action, first.min(next));
        Ok(resolved)
    }

    fn pool_priority(&self, new: &Terms, first: u64) -> Result<Option<i64>, Refused> {
        let mut others = self.shared_contracts(self.oracle, &new.asset);
        others.retain(|other| {
            other.terms.direction == new.direction && other.runs_in(other.terms.first_epoch())
        });

        let mut epochs = turning_points(others.iter().copied());
        epochs.insert(first);
        epochs.retain(|epoch| (first..=new.last_epoch()).contains(epoch));

        let mut priorities = BTreeSet::new();
        for other in &others {
            for epoch in epochs.iter().filter(|epoch| other.runs_in(**epoch)) {
                refuse_if(other.terms.share.is_some() != new.share.is_some(), "pool_split")?;
                priorities.insert(*other.priority.at(*epoch));
            }
        }
        refuse_if(priorities.len() > 1, "pool_split")?;

        let newest = others.iter().max_by_key(|other| other.age);
        Ok(priorities
            .pop_first()
            .or(newest.map(|other| *other.priority.at(first))))
    }

    /// Checks the change of these contracts from `before` to the view's state.
    pub(in crate::oracle) fn check_pools(&self, before: &Oracle, ids: &[String]) -> Result<(), Refused> {
        let changed = ids
            .iter()
            .filter_map(|id| self.oracle.contracts.get(&self.oracle.ppa_id(id)));
        let changed = Vec::from_iter(changed.filter(|contract| contract.terms.is_shared()));

        for contract in &changed {
            refuse_if(self.leaves_pool(before, contract), "pool_split")?;
        }
        for contract in &changed {
            refuse_if(self.exceeds_shares(before, contract), "shares_exceeded")?;
        }
        Ok(())
    }

    /// Whether a contract has moved away from another of its pool, or was revived apart from it.
    fn leaves_pool(&self, before: &Oracle, new: &Contract) -> bool {
        let members = self.shared_contracts(before, &new.terms.asset);
        let Some(old) = members.iter().find(|old| old.age == new.age) else {
            return false;
        };

        members
            .iter()
            .filter(|other| other.age != new.age)
            .any(|old_other| {
                let new_other = &self.oracle.contracts[&old_other.terms.id];
                let epochs = turning_points([*old, new, *old_other, new_other]);
                let old_end = epochs
                    .iter()
                    .find(|epoch| **epoch >= old.terms.first_epoch() && !old.runs_in(**epoch));
                let pooled_at_end = old_end
                    .and_then(|end| end.checked_sub(1))
                    .is_some_and(|last| are_pooled(old, old_other, last));

                let is_successor = old.runs_in(old.terms.first_epoch())
                    && old_end.is_some_and(|end| old_other.terms.first_epoch() >= *end);
                let had_same_place = [0]
                    .iter()
                    .chain(&epochs)
                    .any(|&epoch| pool_of(old, epoch) == pool_of(old_other, epoch));
                let is_of_pool = pooled_at_end || (is_successor && had_same_place);

                epochs.iter().any(|&epoch| {
                    let is_apart =
                        new.runs_in(epoch) && new_other.runs_in(epoch) && !are_pooled(new, new_other, epoch);
                    let is_revived = !old.runs_in(epoch) && epoch >= old.terms.first_epoch();
                    is_apart && (are_pooled(old, old_other, epoch) || (is_revived && is_of_pool))
                })
            })
    }

    /// Whether a contract has become valid in a pool that now has more than the whole.
    fn exceeds_shares(&self, before: &Oracle, new: &Contract) -> bool {
        let old = before.contracts.get(&new.terms.id);
        let members = self.shared_contracts(self.oracle, &new.terms.asset);

        turning_points(members.iter().copied().chain(old))
            .into_iter()
            .any(|epoch| {
                let is_valid_in_pool =
                    |other: &Contract| other.is_valid(epoch) && are_pooled(other, new, epoch);
                let pool = members.iter().filter(|other| is_valid_in_pool(other));
                let has_entered = new.is_valid(epoch) && !old.is_some_and(is_valid_in_pool);
                has_entered
                    && counted_share(new) > 0
                    && pool.map(|other| counted_share(other)).sum::<u64>() >= WHOLE_SHARE
            })
    }
}

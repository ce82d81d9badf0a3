//! The members whose consent a change needs because of their orders or fills (docs/internals/rules.md,
//! "Protected orders").

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use super::roles::View;
use crate::oracle::by_epoch::ByEpoch;
use crate::oracle::entry::Action;
use crate::oracle::model::{DAY_MS, Oracle, ROOT, Rule, Rules, Terms};
use crate::oracle::orders::{Clearing, SaltedList};

/// Orders and fills are protected in the epochs that end within this time.
const PROTECTION_MS: u64 = 2 * DAY_MS;

/// Selects the items of an action that count.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Items {
    /// Those that name their first epoch.
    Dated,
    /// Also the others, from the next epoch.
    All,
}

/// A copy of the rules and contracts, to which items are applied.
struct Trial {
    terms: Oracle,
    /// New active contracts. They are kept apart, because a deferred one exists already.
    added: Vec<Terms>,
}

impl Trial {
    fn of(oracle: &Oracle) -> Trial {
        let mut terms = Oracle::default();
        terms.in_force = oracle.in_force;
        terms.rules = oracle.rules.clone();
        terms.contracts = oracle.contracts.clone();
        Trial {
            terms,
            added: Vec::new(),
        }
    }

    /// Whether `contract_above` would refuse a member's orders.
    fn has_contract_above(&self, member: &str, epoch: u64) -> bool {
        let valid = self
            .terms
            .contracts
            .values()
            .filter(|contract| contract.is_valid(epoch));
        let added = self.added.iter().filter(|terms| terms.covers(epoch));
        let by_need = valid
            .map(|contract| &contract.terms)
            .chain(added)
            .filter(|terms| !terms.is_firm());

        // Rules are tried before their own refusals and may form a cycle, so each asset is visited only once.
        let mut heads = Vec::from_iter(by_need.flat_map(Terms::sides).cloned());
        let mut below = BTreeSet::new();
        while let Some(head) = heads.pop() {
            if head == ROOT {
                continue;
            }
            for asset in self.terms.downstream(&head, epoch) {
                if below.insert(asset.clone()) {
                    heads.push(asset);
                }
            }
        }
        below.contains(member)
    }
}

impl View<'_> {
    /// The members and epochs that these items of an action expose.
    pub(super) fn exposed(&self, action: &Action, items: Items) -> BTreeSet<(String, u64)> {
        let mut committed = self.commitments();
        if committed.is_empty() {
            return committed;
        }

        let before = Trial::of(self.oracle);
        let mut after = Trial::of(self.oracle);
        for item in action.items() {
            self.try_item(&mut after, item, items);
        }
        committed.retain(|(member, epoch)| {
            after.has_contract_above(member, *epoch) && !before.has_contract_above(member, *epoch)
        });
        committed
    }

    /// The members that are committed, each with the epoch.
    fn commitments(&self) -> BTreeSet<(String, u64)> {
        let oracle = self.oracle;
        let mut committed = BTreeSet::new();
        if oracle.in_force < Rules::Five {
            return committed;
        }

        let now_ms = oracle.now_ms();
        let epoch_ms = oracle.epoch_ms();
        let is_protected =
            |epoch: u64| epoch * epoch_ms > now_ms && (epoch + 1) * epoch_ms <= now_ms + PROTECTION_MS;
        for SaltedList { list, .. } in oracle.books.values().flat_map(|book| book.values()) {
            if is_protected(list.epoch) && !list.orders.is_empty() {
                committed.insert((list.asset.clone(), list.epoch));
            }
        }

        // In a cleared epoch, a member is committed from its first to its last fill in that market.
        for clearing in oracle.clearings.values() {
            if clearing.volume > 0 && is_protected(clearing.epoch) {
                let earlier = self.members_with_fills(&clearing.market, 0..=clearing.epoch);
                let later = self.members_with_fills(&clearing.market, clearing.epoch..=u64::MAX);
                for &member in earlier.intersection(&later) {
                    committed.insert((member.clone(), clearing.epoch));
                }
            }
        }
        committed
    }

    fn members_with_fills(&self, market: &str, epochs: RangeInclusive<u64>) -> BTreeSet<&String> {
        let all = self.oracle.clearings.values();
        let clearings = all.filter(|clearing| clearing.market == market && epochs.contains(&clearing.epoch));
        let fills = clearings.flat_map(Clearing::fills);
        fills.map(|fill| &fill.placed.asset).collect()
    }

    /// Applies an item. Returns `None` if it doesn't count, or is impossible.
    fn try_item(&self, trial: &mut Trial, item: &Action, items: Items) -> Option<()> {
        let date = |given: Option<u64>| match items {
            Items::Dated => given,
            Items::All => given.or(Some(self.oracle.next_epoch())),
        };

        match item {
            Action::UpsertAsset {
                asset,
                rule,
                valid_from,
                ..
            } => {
                let first = date(*valid_from)?;
                let [from, to] = rule.clone()?;
                let dated = trial.terms.rules.entry(asset.clone());
                dated
                    .or_insert_with(|| ByEpoch::always(Rule::default()))
                    .set(first, Rule { from, to });
            }
            Action::AddContract { terms, status, .. } if status == "active" => trial.added.push(Terms {
                valid_from: Some(date(terms.valid_from)?),
                ..terms.clone()
            }),
            Action::ChangeContract {
                contract,
                change,
                valid_from,
            } => {
                // A cancellation can expose a member only by a revival, which counts as dated.
                let earliest_end = self.earliest_end(self.oracle.ppa(contract)?);
                let first = if change == "cancel" {
                    valid_from.unwrap_or(earliest_end)
                } else {
                    date(*valid_from)?
                };
                trial.terms.change_contract(contract, change, Some(first)).ok()?;
            }
            Action::Confirm { contract, terms } => {
                let is_dated = self
                    .parties
                    .proposals
                    .get(contract)
                    .is_none_or(|proposal| proposal.dated);
                if !is_dated && items == Items::Dated {
                    return None;
                }
                let first = self.confirmed_from(contract, terms).ok()?;
                trial
                    .terms
                    .change_contract(contract, "confirm", Some(first))
                    .ok()?;
            }
            _ => return None,
        }
        Some(())
    }
}

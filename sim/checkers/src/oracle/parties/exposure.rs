//! The members whose consent a change needs because of their orders or fills (docs/reference/rules.md, "Protected orders").

use std::collections::BTreeSet;

use super::roles::View;
use super::state::{EPOCHS, current_epoch};
use crate::oracle::by_epoch::ByEpoch;
use crate::oracle::entry::Action;
use crate::oracle::model::{Oracle, ROOT, Rule, Rules, Terms};

const TWO_DAYS_MS: u64 = 172_800_000;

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

    fn has_contract_above(&self, member: &str, epoch: u64) -> bool {
        let valid = self
            .terms
            .contracts
            .values()
            .filter(|contract| contract.is_valid(epoch));
        let added = self.added.iter().filter(|terms| {
            (terms.valid_from.unwrap_or(0)..=terms.valid_until.unwrap_or(u64::MAX)).contains(&epoch)
        });
        let by_need = valid
            .map(|contract| &contract.terms)
            .chain(added)
            .filter(|terms| terms.delivery != "firm");
        let mut heads =
            Vec::from_iter(by_need.flat_map(|terms| [terms.asset.clone(), terms.partner.clone()]));
        let mut below = BTreeSet::new();
        while let Some(head) = heads.pop() {
            let lower = self.terms.downstream(&head, epoch).into_iter();
            heads.extend(lower.filter(|asset| head != ROOT && below.insert(asset.clone())));
        }
        below.contains(member)
    }
}

impl View<'_> {
    /// The members and epochs that an action's dated items expose, or all its items.
    pub(super) fn exposed(&self, action: &Action, only_dated: bool) -> BTreeSet<(String, u64)> {
        let mut exposed = self.commitments();
        if !exposed.is_empty() {
            let before = Trial::of(self.oracle);
            let mut after = Trial::of(self.oracle);
            for item in action.items() {
                self.try_item(&mut after, item, only_dated);
            }
            exposed.retain(|(member, epoch)| {
                after.has_contract_above(member, *epoch) && !before.has_contract_above(member, *epoch)
            });
        }
        exposed
    }

    fn commitments(&self) -> BTreeSet<(String, u64)> {
        let oracle = self.oracle;
        let mut all = BTreeSet::new();
        if oracle.in_force < Rules::Five {
            return all;
        }
        let (now, epoch_ms) = oracle.clock;
        let is_protected = |epoch: u64| epoch * epoch_ms > now && (epoch + 1) * epoch_ms <= now + TWO_DAYS_MS;
        for (list, _) in oracle.books.values().flat_map(|book| book.values()) {
            if is_protected(list.epoch) && !list.orders.is_empty() {
                all.insert((list.asset.clone(), list.epoch));
            }
        }
        for clearing in oracle
            .clearings
            .values()
            .filter(|one| one.volume > 0 && is_protected(one.epoch))
        {
            let [earlier, later] = [0..=clearing.epoch, clearing.epoch..=u64::MAX].map(|epochs| {
                let others = oracle
                    .clearings
                    .values()
                    .filter(|other| other.market == clearing.market && epochs.contains(&other.epoch));
                BTreeSet::from_iter(
                    others
                        .flat_map(|other| other.fills())
                        .map(|fill| &fill.placed.asset),
                )
            });
            all.extend(
                earlier
                    .intersection(&later)
                    .map(|member| ((*member).clone(), clearing.epoch)),
            );
        }
        all
    }

    /// Applies an item. Returns `None` if it doesn't count, or is impossible.
    fn try_item(&self, trial: &mut Trial, item: &Action, only_dated: bool) -> Option<()> {
        let next = current_epoch(self.oracle) + 1;
        let date = |given: Option<u64>| given.or((!only_dated).then_some(next));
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
                let end = (next + self.notice(self.oracle.ppa(contract)?)).min(EPOCHS - 1);
                let first = date(valid_from.or((change == "cancel").then_some(end)))?;
                trial.terms.change_contract(contract, change, Some(first)).ok()?;
            }
            Action::Confirm { contract, terms } => {
                let is_dated = self
                    .parties
                    .proposals
                    .get(contract)
                    .is_none_or(|proposal| proposal.dated);
                let first = self
                    .confirmed_from(contract, terms)
                    .ok()
                    .filter(|_| is_dated || !only_dated)?;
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

//! The additions of rules 3 for new contracts: bounds on id and size, and the `last` priority.

use std::collections::BTreeSet;

use super::consent::activates;
use super::future::Priorities;
use super::roles::View;
use crate::oracle::allocation::round_div;
use crate::oracle::digest::Key;
use crate::oracle::entry::Action;
use crate::oracle::grant::Scope;
use crate::oracle::model::{Contract, DeliveryKind, LIMIT, Refused, Rules, Terms, refuse_if};

const MAX_SIZE_WH: i64 = 1 << 41;
/// The bound on one contract's value, and on the sum over an author's firm contracts.
const MAX_VALUE: i128 = 1 << 52;
const MAX_FIRM_WH: i128 = 1 << 40;
const MAX_AS_AVAILABLE_WH: i128 = 1 << 50;
/// The priority that the API calls `last`.
pub(super) const LAST_PRIORITY: i64 = i64::MAX;

/// The most that a contract can deliver in an epoch.
fn size_wh(terms: &Terms) -> i128 {
    let caps = [terms.load_max, terms.energy_total].into_iter().flatten();
    caps.fold(terms.energy, i64::min).clamp(0, MAX_SIZE_WH).into()
}

/// The magnitude of the value of a contract's size.
fn value(terms: &Terms) -> i128 {
    round_div(size_wh(terms) * i128::from(terms.price), 1000).abs()
}

impl View<'_> {
    /// Checks "Bounds on contracts". The action's contract changes must already have their `valid_from`.
    pub(super) fn check_bounds(&self, author: &Key, action: &Action) -> Result<(), Refused> {
        if self.oracle.in_force < Rules::Three {
            return Ok(());
        }

        let mut new = Vec::new();
        for (position, item) in action.items().iter().enumerate() {
            match item {
                Action::AddContract { terms, .. } | Action::Propose { terms, .. } => {
                    if self.is_foreign(author, terms, &[]) {
                        return Err(match action {
                            Action::Batch { .. } => format!("foreign_id in item {position}"),
                            _ => "foreign_id".into(),
                        });
                    }
                    new.push(terms.clone());
                }
                Action::Confirm { contract, .. } => {
                    let contract = self.contract(contract)?;
                    refuse_if(self.hides_supply(author, contract), "undisclosed_supply")?;
                    new.push(contract.terms.clone());
                }
                Action::Replace(replacement) => {
                    let (Contract { terms: first, .. }, version) = self.oracle.next_version(replacement)?;
                    let exempt = [&first.id, &first.asset, &first.partner];
                    refuse_if(self.is_foreign(author, &version, &exempt), "foreign_id")?;
                    // With the PPA's id, the new version counts in its place.
                    new.push(Terms {
                        id: first.id.clone(),
                        ..version
                    });
                }
                Action::ChangeContract {
                    contract,
                    change,
                    valid_from,
                } => {
                    let contract = self.contract(contract)?;
                    let from = valid_from.unwrap_or(0);
                    let revived_from = contract.revived_by(from);
                    if activates(change) || revived_from.is_some() {
                        new.push(contract.largest_since(revived_from.unwrap_or(from)));
                    }
                }
                _ => {}
            }
        }
        refuse_if(self.is_too_large(author, &new), "out_of_range")
    }

    /// Whether confirming `sale` is refused with `undisclosed_supply`.
    fn hides_supply(&self, author: &Key, sale: &Contract) -> bool {
        let since = sale.terms.first_epoch();
        let [seller, buyer] = sale.seller_and_buyer();
        let start = BTreeSet::from([seller.clone()]);
        let reach = self.reach(start.clone(), start, since, |assets| {
            self.any_operates_all(&[*author], assets)
        });

        let supplies = |contract: &Contract| {
            let [from, to] = contract.seller_and_buyer();
            contract.terms.is_firm()
                && contract.is_valid_since(since)
                && from != seller
                && reach.contains(to)
                && self.any_operates_all(&[*author], &[from, to])
        };
        !sale.terms.is_firm()
            && !self.parties.operates(author, buyer)
            && self.oracle.contracts.values().any(supplies)
    }

    /// Whether the contract's id is refused with `foreign_id`. The prefixes of the `exempt` names are free.
    fn is_foreign(&self, author: &Key, terms: &Terms, exempt: &[&String]) -> bool {
        let names = [&terms.id, &terms.asset, &terms.partner];
        let may_use = |prefix: &str| {
            let is_own = |name: &&String| name.starts_with(prefix) && self.parties.operates(author, name);
            exempt.iter().any(|name| name.starts_with(prefix)) || names.iter().any(is_own)
        };

        self.parties.grants.iter().any(|grant| match &grant.scope {
            Scope::Prefix(prefix) => {
                grant.role == "operator" && terms.id.starts_with(prefix) && !may_use(prefix)
            }
            Scope::All | Scope::Asset(_) => false,
        })
    }

    /// Whether one of the new contracts is worth too much, or they raise one of the author's sums beyond its
    /// bound.
    fn is_too_large(&self, author: &Key, new: &[Terms]) -> bool {
        let old = self.concurrent_with(new);
        let exceeds = |counts: &dyn Fn(&Terms) -> bool, figure: fn(&Terms) -> i128, bound: i128| {
            let sum = |all: &[Terms]| -> i128 { all.iter().filter(|terms| counts(terms)).map(figure).sum() };
            sum(new) > 0 && sum(new) + sum(&old) > bound
        };
        let is_own_firm = |terms: &Terms| terms.is_firm() && self.operates_a_side(author, terms);
        let is_internal_as_available = |terms: &Terms| {
            terms.delivery == DeliveryKind::AsAvailable && self.any_operates_all(&[*author], &terms.sides())
        };

        new.iter().any(|terms| value(terms) > MAX_VALUE)
            || exceeds(&is_own_firm, size_wh, MAX_FIRM_WH)
            || exceeds(&is_own_firm, value, MAX_VALUE)
            || exceeds(&is_internal_as_available, size_wh, MAX_AS_AVAILABLE_WH)
    }

    /// The other contracts that count towards the sums of these new ones, each with its largest terms.
    fn concurrent_with(&self, new: &[Terms]) -> Vec<Terms> {
        let is_concurrent = |old: &&Contract| {
            new.iter().all(|terms| terms.id != old.terms.id)
                && new.iter().any(|terms| old.is_valid_since(terms.first_epoch()))
                && new
                    .iter()
                    .any(|terms| old.terms.first_epoch() <= terms.last_epoch())
        };
        let first = new.iter().map(Terms::first_epoch).min().unwrap_or(0);
        let concurrent = self.oracle.contracts.values().filter(is_concurrent);
        concurrent.map(|old| old.largest_since(first)).collect()
    }

    /// Replaces each priority of 2^63 − 1 (`last` in the API) with one more than the worst among the
    /// connected contracts, from the epoch `since` on.
    pub(super) fn resolve_last_priority(&self, mut action: Action, since: u64) -> Action {
        let mut start = BTreeSet::new();
        let mut requested = Vec::new();
        for item in action.items_mut() {
            if let Action::AddContract { terms, priority, .. } | Action::Propose { terms, priority, .. } =
                item
            {
                start.extend(terms.sides().map(String::clone));
                requested.push(priority);
            }
        }
        let has_last = requested.iter().any(|priority| **priority == LAST_PRIORITY);
        if self.oracle.in_force < Rules::Three || !has_last {
            return action;
        }

        // Every asset counts as an own one here, so that all rules and valid contracts connect.
        let connected = self.reach(start.clone(), start, since, |_| true);
        let uncancelled = self
            .oracle
            .contracts
            .values()
            .filter(|old| old.status(since) != "cancelled");
        let near = uncancelled.filter(|old| old.terms.sides().iter().any(|side| connected.contains(*side)));
        let mut worst = near.map(|old| Priorities::of(old, since).worst).fold(0, i64::max);

        for priority in requested {
            if *priority == LAST_PRIORITY {
                // A priority beyond the limit would be refused.
                *priority = if i128::from(worst) < LIMIT {
                    worst + 1
                } else {
                    worst
                };
            }
            worst = worst.max(*priority);
        }
        action
    }
}

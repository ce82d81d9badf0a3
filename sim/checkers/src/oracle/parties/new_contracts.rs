//! The additions of rules 3 for new contracts: bounds on id and size, and the `last` priority.

use std::collections::BTreeSet;

use super::future::{priorities, sides};
use super::roles::View;
use super::state::current_epoch;
use crate::oracle::allocation::round_div;
use crate::oracle::digest::Key;
use crate::oracle::entry::Action;
use crate::oracle::grant::Scope;
use crate::oracle::model::{Contract, LIMIT, Refused, Rules, Terms};

fn size(terms: &Terms) -> i128 {
    let caps = [terms.load_max, terms.energy_total].into_iter().flatten();
    caps.fold(terms.energy, i64::min).clamp(0, 1 << 41).into()
}

fn value(terms: &Terms) -> i128 {
    round_div(size(terms) * i128::from(terms.price), 1000).abs()
}

impl View<'_> {
    /// Checks "Bounds on contracts". The action's contract changes must already have their `valid_from`.
    pub(super) fn check_bounds(&self, author: &Key, action: &Action) -> Result<(), Refused> {
        if self.oracle.in_force <= Rules::Two {
            return Ok(());
        }
        let mut new = Vec::new();
        for (position, item) in action.items().iter().enumerate() {
            match item {
                Action::AddContract { terms, .. } | Action::Propose { terms, .. } => {
                    match (self.is_foreign(author, terms, &[]), action) {
                        (true, Action::Batch { .. }) => return Err(format!("foreign_id in item {position}")),
                        (true, _) => return Err("foreign_id".into()),
                        (false, _) => new.push(terms.clone()),
                    }
                }
                Action::Confirm { contract, .. } if self.hides_supply(author, self.contract(contract)?) => {
                    return Err("undisclosed_supply".into());
                }
                Action::Confirm { contract, .. } => new.push(self.contract(contract)?.terms.clone()),
                Action::Replace(replacement) => {
                    let (Contract { terms: first, .. }, version) = self.oracle.next_version(replacement)?;
                    if self.is_foreign(author, &version, &[&first.id, &first.asset, &first.partner]) {
                        return Err("foreign_id".into());
                    }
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
                    if change == "activate"
                        || change == "confirm"
                        || contract.revived_by(valid_from.unwrap_or(0)).is_some()
                    {
                        let from = valid_from.unwrap_or(0);
                        new.push(contract.largest_since(contract.revived_by(from).unwrap_or(from)));
                    }
                }
                _ => {}
            }
        }
        if self.is_too_large(author, &new) {
            Err("out_of_range".into())
        } else {
            Ok(())
        }
    }

    /// Whether confirming `sale` is refused with `undisclosed_supply`.
    fn hides_supply(&self, author: &Key, sale: &Contract) -> bool {
        let since = sale.terms.valid_from.unwrap_or(0);
        let [seller, buyer] = sale.seller_and_buyer();
        let start = BTreeSet::from([seller.clone()]);
        let reach = self.reach([start.clone(), start], since, |assets| {
            self.any_operates_all(&[*author], assets)
        });
        let supplies = |contract: &Contract| {
            let [from, to] = contract.seller_and_buyer();
            contract.terms.delivery == "firm"
                && contract.is_valid_since(since)
                && from != seller
                && reach.contains(to)
                && self.any_operates_all(&[*author], &[from, to])
        };
        sale.terms.delivery != "firm"
            && !self.parties.operates(author, buyer)
            && self.oracle.contracts.values().any(supplies)
    }

    /// Whether the contract's id is refused with `foreign_id`. The prefixes of the `exempt` names are free.
    fn is_foreign(&self, author: &Key, terms: &Terms, exempt: &[&String]) -> bool {
        self.parties.grants.iter().any(|grant| match &grant.scope {
            Scope::Prefix(prefix) if grant.role == "operator" && terms.id.starts_with(prefix) => {
                let names = [&terms.id, &terms.asset, &terms.partner];
                !exempt.iter().any(|name| name.starts_with(prefix))
                    && !names
                        .iter()
                        .any(|name| name.starts_with(prefix) && self.parties.operates(author, name))
            }
            _ => false,
        })
    }

    fn is_too_large(&self, author: &Key, new: &[Terms]) -> bool {
        let is_concurrent = |old: &&Contract| {
            new.iter().all(|terms| terms.id != old.terms.id)
                && new
                    .iter()
                    .any(|terms| old.is_valid_since(terms.valid_from.unwrap_or(0)))
                && new
                    .iter()
                    .any(|terms| old.terms.valid_from.unwrap_or(0) <= terms.valid_until.unwrap_or(u64::MAX))
        };
        let first = new
            .iter()
            .map(|terms| terms.valid_from.unwrap_or(0))
            .min()
            .unwrap_or(0);
        let old: Vec<Terms> = self
            .oracle
            .contracts
            .values()
            .filter(is_concurrent)
            .map(|old| old.largest_since(first))
            .collect();
        let exceeds = |delivery: &str, own_sides: usize, figure: fn(&Terms) -> i128, bound: i128| {
            let sum = |all: &[Terms]| -> i128 {
                let own = |terms: &Terms| {
                    [&terms.asset, &terms.partner]
                        .iter()
                        .filter(|side| self.parties.operates(author, side))
                        .count()
                };
                all.iter()
                    .filter(|terms| terms.delivery == delivery && own(terms) >= own_sides)
                    .map(figure)
                    .sum()
            };
            sum(new) > 0 && sum(new) + sum(&old) > bound
        };
        new.iter().any(|terms| value(terms) > 1 << 52)
            || exceeds("firm", 1, size, 1 << 40)
            || exceeds("firm", 1, value, 1 << 52)
            || exceeds("as_available", 2, size, 1 << 50)
    }

    /// Replaces each priority of 2^63 − 1 (`last` in the API) with one more than the worst among the connected contracts.
    pub(super) fn resolve_last_priority(&self, mut action: Action) -> Action {
        let mut start = BTreeSet::new();
        let mut requested = Vec::new();
        for item in action.items_mut() {
            if let Action::AddContract { terms, priority, .. } | Action::Propose { terms, priority, .. } =
                item
            {
                start.extend([terms.asset.clone(), terms.partner.clone()]);
                requested.push(priority);
            }
        }
        if self.oracle.in_force > Rules::Two && requested.iter().any(|priority| **priority == i64::MAX) {
            let next = current_epoch(self.oracle) + 1;
            let connected = self.reach([start.clone(), start], next, |_| true);
            let live = self
                .oracle
                .contracts
                .values()
                .filter(|old| old.status(next) != "cancelled");
            let near = live.filter(|old| sides(old).iter().any(|side| connected.contains(*side)));
            let mut worst = near.map(|old| priorities(old, next).1).fold(0, i64::max);
            for priority in requested {
                if *priority == i64::MAX {
                    *priority = worst + i64::from(i128::from(worst) < LIMIT);
                }
                worst = worst.max(*priority);
            }
        }
        action
    }
}

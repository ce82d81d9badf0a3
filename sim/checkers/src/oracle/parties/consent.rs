//! Who has to sign an action besides its author, and from which epoch it applies.

use std::collections::BTreeSet;

use super::roles::View;
use super::state::{EPOCHS, current_epoch};
use crate::oracle::digest::{self, Hash, Key};
use crate::oracle::entry::Action;
use crate::oracle::model::{Contract, Refused, Rules, Terms};

/// The consent that an action needs.
pub(super) struct Needs {
    /// The sides of a contract that must sign. Admins can't sign in their place.
    pub(super) sides: BTreeSet<String>,
    /// The counterparties whose past the action touches. Admins can sign in their place.
    pub(super) counterparties: BTreeSet<String>,
    /// The action, with the `valid_from` that applies.
    pub(super) action: Action,
}

/// The assets from which a change spreads along links.
#[derive(Default)]
struct Start {
    alone: BTreeSet<String>,
    with_downstream: BTreeSet<String>,
}

impl Start {
    fn of_contract(terms: &Terms) -> Start {
        Start {
            with_downstream: [terms.asset.clone(), terms.partner.clone()].into(),
            ..Start::default()
        }
    }

    fn add(&mut self, other: Start) {
        self.alone.extend(other.alone);
        self.with_downstream.extend(other.with_downstream);
    }
}

/// Sets `valid_from` on each change of an action that has none.
pub(super) fn set_default_valid_from(action: &mut Action, from: u64) {
    if let Action::ChangeContract { valid_from, .. } = action {
        valid_from.get_or_insert(from);
    }
    for (_, valid_from) in action.items_mut().iter_mut().filter_map(terms_of) {
        valid_from.get_or_insert(from);
    }
}

/// For an asset, a merit order or a new contract, returns the assets whose terms it changes, if any, and its `valid_from`.
fn terms_of(item: &mut Action) -> Option<(Option<Start>, &mut Option<u64>)> {
    Some(match item {
        Action::UpsertAsset {
            asset,
            rule,
            valid_from,
            ..
        } => {
            let start = rule.as_ref().map(|rule| Start {
                alone: rule.iter().flatten().cloned().collect(),
                with_downstream: [asset.clone()].into(),
            });
            (start, valid_from)
        }
        Action::SetMeritOrder {
            asset, valid_from, ..
        } => {
            let start = Start {
                alone: [asset.clone()].into(),
                ..Start::default()
            };
            (Some(start), valid_from)
        }
        Action::AddContract { terms, .. } => (Some(Start::of_contract(terms)), &mut terms.valid_from),
        _ => return None,
    })
}

impl View<'_> {
    /// The consent that an action needs, given that its author's roles allow it.
    pub(super) fn needs(&self, author: &Key, action: &Action) -> Result<Needs, Refused> {
        let current = current_epoch(self.oracle);
        let mut action = action.clone();
        let mut sides = BTreeSet::new();
        // The candidates for changes to epochs that have begun: their starting assets and first epochs.
        let mut past: Vec<(Start, u64)> = Vec::new();
        match &mut action {
            Action::Confirm { contract, terms } => {
                let from = self.confirmed_from(contract, terms)?;
                past.push((Start::of_contract(&self.contract(contract)?.terms), from));
            }
            Action::ChangeContract {
                contract,
                change,
                valid_from,
            } => {
                let contract = self.contract(contract)?;
                if change == "cancel" && contract.status(EPOCHS - 1) == "proposed" {
                    valid_from.get_or_insert(0);
                } else {
                    let (from, needs_both) = self.change(contract, change, *valid_from)?;
                    *valid_from = Some(from);
                    let start = Start::of_contract(&contract.terms);
                    if needs_both {
                        sides.clone_from(&start.with_downstream);
                    }
                    let revived = contract
                        .revived_by(from)
                        .filter(|_| self.oracle.in_force > Rules::Two);
                    past.push((start, revived.unwrap_or(from)));
                }
            }
            Action::Replace(new) => {
                let (ppa, version) = self.oracle.next_version(new)?;
                let start = Start::of_contract(&version);
                sides.clone_from(&start.with_downstream);
                if !self.oracle.is_only_a_price(ppa, &version) {
                    past.push((start, version.valid_from.unwrap_or(0)));
                }
            }
            Action::Allow(all) => {
                let start = Start {
                    alone: all.iter().map(|allowance| allowance.meter.clone()).collect(),
                    ..Start::default()
                };
                let counterparties = self.counterparties(
                    start,
                    all.iter().map(|allowance| allowance.first).min().unwrap_or(0),
                );
                return Ok(Needs {
                    sides,
                    counterparties,
                    action,
                });
            }
            Action::SetTotals { totals, .. }
                if self
                    .parties
                    .allowances
                    .after(totals, self.oracle.clock.0)
                    .is_some() =>
            {
                return Ok(Needs {
                    sides,
                    counterparties: BTreeSet::new(),
                    action,
                });
            }
            _ => {}
        }
        for (meter, epoch) in self.values(&action) {
            if self.parties.is_beyond_window(epoch, current) {
                let start = Start {
                    alone: [meter].into(),
                    ..Start::default()
                };
                past.push((start, epoch));
            }
        }
        let mut undated = Start::default();
        for (start, valid_from) in action.items_mut().iter_mut().filter_map(terms_of) {
            match (start, *valid_from) {
                (Some(start), Some(from)) => past.push((start, from)),
                (Some(start), None) => undated.add(start),
                (None, _) => {}
            }
        }
        let is_foreign = |party: &String| !self.parties.operates(author, party);
        if self.counterparties(undated, 0).iter().any(is_foreign) {
            set_default_valid_from(&mut action, current + 1);
        }
        let mut all = Start::default();
        let mut since = current;
        for (start, from) in past.into_iter().filter(|(_, from)| *from <= current) {
            all.add(start);
            since = since.min(from);
        }
        Ok(Needs {
            sides,
            counterparties: self.counterparties(all, since),
            action,
        })
    }

    /// The epoch from which a confirmation of these terms activates a contract.
    pub(in crate::oracle) fn confirmed_from(&self, id: &str, terms: &Hash) -> Result<u64, Refused> {
        let contract = self.contract(id)?;
        let proposal = self.parties.proposals.get(id);
        let is_proposed = contract.status(EPOCHS - 1) == "proposed";
        let now = self.oracle.clock.0;
        let confirmation = Action::Confirm {
            contract: id.to_owned(),
            terms: *terms,
        };
        if !is_proposed && !self.parties.is_deferred(&confirmation, now) {
            return Err("contract_status".into());
        }
        if digest::terms(&contract.terms, self.notice(contract)) != *terms {
            return Err("terms_differ".into());
        }
        if is_proposed
            && self.oracle.in_force > Rules::Two
            && proposal.is_some_and(|proposal| proposal.open_until < Some(now))
        {
            return Err("proposal_lapsed".into());
        }
        let first = contract.terms.valid_from.unwrap_or(0);
        Ok(match proposal {
            Some(proposal) if !proposal.dated => first.max(current_epoch(self.oracle) + 1),
            _ => first,
        })
    }

    pub(super) fn notice(&self, contract: &Contract) -> u64 {
        let proposal = self.parties.proposals.get(&contract.terms.id);
        proposal.map_or(0, |proposal| proposal.notice)
    }

    /// The first epoch to which a change of a contract applies, and whether it needs both sides.
    fn change(&self, contract: &Contract, change: &str, given: Option<u64>) -> Result<(u64, bool), Refused> {
        let activates = change == "activate" || change == "confirm";
        let notice = if activates { 0 } else { self.notice(contract) };
        let default = (current_epoch(self.oracle) + 1 + notice).min(EPOCHS - 1);
        let from = given.unwrap_or(default);
        let status = contract.status(from);
        let is_possible = match change {
            "cancel" => true,
            "confirm" => status == "proposed" || status == "active",
            _ => status == "suspended" || status == "active",
        };
        if !is_possible {
            return Err("contract_status".into());
        }
        let terms = &contract.terms;
        let is_bound = terms.delivery == "firm" && terms.valid_until.is_some_and(|until| until >= from);
        Ok((
            from,
            activates || from < default || is_bound || status == "cancelled",
        ))
    }

    /// The sides of contracts and fills that a chain of links reaches.
    fn counterparties(&self, start: Start, since: u64) -> BTreeSet<String> {
        if start.alone.is_empty() && start.with_downstream.is_empty() {
            return BTreeSet::new();
        }
        let rules = self.links(since);
        let valid = self
            .oracle
            .contracts
            .values()
            .filter(|contract| contract.is_valid_since(since));
        let contracts: Vec<[&String; 2]> = valid
            .map(|valid| [&valid.terms.asset, &valid.terms.partner])
            .collect();

        let mut reached: BTreeSet<&String> = start.alone.iter().collect();
        let mut heads: BTreeSet<&String> = start.with_downstream.iter().collect();
        let mut sides = BTreeSet::new();
        loop {
            let before = reached.len() + heads.len();
            reached.extend(&heads);
            for contract in &contracts {
                if contract.iter().any(|side| reached.contains(side)) {
                    sides.extend(*contract);
                    heads.extend(*contract);
                }
            }
            for (asset, upstream) in &rules {
                if reached.contains(asset) {
                    reached.insert(upstream);
                }
                if heads.contains(upstream) {
                    heads.insert(asset);
                }
            }
            if reached.len() + heads.len() == before {
                let clearings = self.oracle.clearings.range((since, String::new())..);
                for fill in clearings.flat_map(|(_, clearing)| clearing.fills()) {
                    if reached.contains(&fill.placed.asset) {
                        sides.extend([&fill.placed.asset, &fill.placed.market]);
                    }
                }
                return sides.into_iter().cloned().collect();
            }
        }
    }
}

//! Who has to sign an action besides its author, and from which epoch it applies (docs/internals/rules.md,
//! "Contracts between two parties" and "The past").

use std::collections::BTreeSet;

use super::roles::View;
use crate::oracle::digest::{self, Hash, Key};
use crate::oracle::entry::Action;
use crate::oracle::model::{Contract, MAX_EPOCH, Refused, Rules, Terms, refuse_if};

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

/// A change of terms or values. It needs its counterparties' consent if its first epoch has begun.
struct DatedChange {
    start: Start,
    from: u64,
}

impl Start {
    fn of_assets(assets: impl IntoIterator<Item = String>) -> Start {
        Start {
            alone: assets.into_iter().collect(),
            ..Start::default()
        }
    }

    fn of_contract(terms: &Terms) -> Start {
        Start {
            with_downstream: terms.sides().map(String::clone).into(),
            ..Start::default()
        }
    }

    fn add(&mut self, other: Start) {
        self.alone.extend(other.alone);
        self.with_downstream.extend(other.with_downstream);
    }
}

/// Whether a change of status makes a contract active.
pub(super) fn activates(change: &str) -> bool {
    change == "activate" || change == "confirm"
}

fn is_possible(change: &str, status: &str) -> bool {
    match change {
        "cancel" => true,
        "confirm" => status == "proposed" || status == "active",
        _ => status == "suspended" || status == "active",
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

/// For an asset, a merit order or a new contract, returns the assets whose terms it changes, if any, and its
/// `valid_from`.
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
        } => (Some(Start::of_assets([asset.clone()])), valid_from),
        Action::AddContract { terms, .. } => (Some(Start::of_contract(terms)), &mut terms.valid_from),
        _ => return None,
    })
}

impl View<'_> {
    /// The consent that an action needs, given that its author's roles allow it.
    pub(super) fn needs(&self, author: &Key, action: &Action) -> Result<Needs, Refused> {
        let mut needs = Needs {
            sides: BTreeSet::new(),
            counterparties: BTreeSet::new(),
            action: action.clone(),
        };
        match action {
            Action::Allow(allowances) => {
                let meters = Start::of_assets(allowances.iter().map(|allowance| allowance.meter.clone()));
                let since = allowances.iter().map(|allowance| allowance.first).min();
                needs.counterparties = self.counterparties(meters, since.unwrap_or(0));
                return Ok(needs);
            }
            // The consent was given with the allowances.
            Action::SetTotals { totals, .. }
                if self.parties.allowances.cover(totals, self.oracle.now_ms()) =>
            {
                return Ok(needs);
            }
            _ => {}
        }

        let current = self.oracle.current_epoch();
        let mut dated = Vec::from_iter(self.contract_change(&mut needs)?);
        for (meter, epoch) in self.values(action) {
            if self.parties.is_beyond_window(epoch, current) {
                dated.push(DatedChange {
                    start: Start::of_assets([meter]),
                    from: epoch,
                });
            }
        }
        let mut undated = Start::default();
        for (start, valid_from) in needs.action.items_mut().iter_mut().filter_map(terms_of) {
            match (start, *valid_from) {
                (Some(start), Some(from)) => dated.push(DatedChange { start, from }),
                (Some(start), None) => undated.add(start),
                (None, _) => {}
            }
        }

        // The usual default may lie in the past, so it applies only if no other party could be affected.
        let is_foreign = |party: &String| !self.parties.operates(author, party);
        if self.counterparties(undated, 0).iter().any(is_foreign) {
            set_default_valid_from(&mut needs.action, current + 1);
        }

        // All changes of the past count together, since the earliest of their epochs.
        let mut past = Start::default();
        let mut since = current;
        for change in dated.into_iter().filter(|change| change.from <= current) {
            past.add(change.start);
            since = since.min(change.from);
        }
        needs.counterparties = self.counterparties(past, since);
        Ok(needs)
    }

    /// If the action concerns an existing contract, fills in its `valid_from` and the sides that must sign.
    /// Returns the change, unless it can affect no delivery.
    fn contract_change(&self, needs: &mut Needs) -> Result<Option<DatedChange>, Refused> {
        match &mut needs.action {
            Action::Confirm { contract, terms } => {
                let from = self.confirmed_from(contract, terms)?;
                let start = Start::of_contract(&self.contract(contract)?.terms);
                Ok(Some(DatedChange { start, from }))
            }
            Action::ChangeContract {
                contract,
                change,
                valid_from,
            } => {
                let contract = self.contract(contract)?;
                // Either side may cancel a proposal.
                if change == "cancel" && contract.is_proposed() {
                    valid_from.get_or_insert(0);
                    return Ok(None);
                }

                let from = *valid_from.get_or_insert(self.default_date(contract, change));
                refuse_if(!is_possible(change, contract.status(from)), "contract_status")?;
                let start = Start::of_contract(&contract.terms);
                if self.needs_both_sides(contract, change, from) {
                    needs.sides.clone_from(&start.with_downstream);
                }

                // From rules 3 on, a revival counts from the old end.
                let from = match contract.revived_by(from) {
                    Some(old_end) if self.oracle.in_force >= Rules::Three => old_end,
                    _ => from,
                };
                Ok(Some(DatedChange { start, from }))
            }
            Action::Replace(new) => {
                let (ppa, version) = self.oracle.next_version(new)?;
                let start = Start::of_contract(&version);
                needs.sides.clone_from(&start.with_downstream);
                if self.oracle.is_only_a_price(ppa, &version) {
                    return Ok(None);
                }
                Ok(Some(DatedChange {
                    start,
                    from: version.first_epoch(),
                }))
            }
            _ => Ok(None),
        }
    }

    /// The epoch from which a confirmation of these terms activates a contract.
    pub(in crate::oracle) fn confirmed_from(&self, id: &str, terms: &Hash) -> Result<u64, Refused> {
        let contract = self.contract(id)?;
        let proposal = self.parties.proposals.get(id);
        let is_proposed = contract.is_proposed();
        let now_ms = self.oracle.now_ms();

        // A deferred confirmation has activated the contract already, but can still be brought forward.
        let confirmation = Action::Confirm {
            contract: id.to_owned(),
            terms: *terms,
        };
        let is_confirmable = is_proposed || self.parties.is_deferred(&confirmation, now_ms);
        refuse_if(!is_confirmable, "contract_status")?;
        let stored_terms = digest::terms(&contract.terms, self.notice(contract));
        let salted = proposal.filter(|_| self.oracle.in_force >= Rules::Six);
        let alias =
            salted.map(|proposal| digest::digest("alias", &[&stored_terms[..], &proposal.salt].concat()));
        refuse_if(stored_terms != *terms && alias != Some(*terms), "terms_differ")?;
        let can_lapse = is_proposed && self.oracle.in_force >= Rules::Three;
        let has_lapsed = proposal.is_some_and(|proposal| proposal.has_lapsed(now_ms));
        refuse_if(can_lapse && has_lapsed, "proposal_lapsed")?;

        let first = contract.terms.first_epoch();
        Ok(match proposal {
            Some(proposal) if !proposal.dated => first.max(self.oracle.next_epoch()),
            _ => first,
        })
    }

    /// The notice period in epochs. Only a contract that was proposed has one.
    fn notice(&self, contract: &Contract) -> u64 {
        let proposal = self.parties.proposals.get(&contract.terms.id);
        proposal.map_or(0, |proposal| proposal.notice)
    }

    /// The first epoch from which one side alone can suspend or cancel a contract.
    pub(super) fn earliest_end(&self, contract: &Contract) -> u64 {
        (self.oracle.next_epoch() + self.notice(contract)).min(MAX_EPOCH)
    }

    /// The first epoch to which a change of a contract applies if it names none.
    fn default_date(&self, contract: &Contract, change: &str) -> u64 {
        if activates(change) {
            self.oracle.next_epoch().min(MAX_EPOCH)
        } else {
            self.earliest_end(contract)
        }
    }

    fn needs_both_sides(&self, contract: &Contract, change: &str, from: u64) -> bool {
        let terms = &contract.terms;
        let has_firm_term = terms.is_firm() && terms.valid_until.is_some_and(|until| until >= from);
        activates(change)
            || from < self.earliest_end(contract)
            || has_firm_term
            || contract.status(from) == "cancelled"
    }

    /// The sides of contracts and fills that a chain of links reaches.
    fn counterparties(&self, start: Start, since: u64) -> BTreeSet<String> {
        if start.alone.is_empty() && start.with_downstream.is_empty() {
            return BTreeSet::new();
        }

        let links = self.links(since);
        let valid = self
            .oracle
            .contracts
            .values()
            .filter(|contract| contract.is_valid_since(since));
        let contracts = Vec::from_iter(valid.map(|contract| contract.terms.sides()));

        // A change spreads upwards from every asset that it reaches, but downwards only from `heads`.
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
            for (asset, upstream) in &links {
                if reached.contains(asset) {
                    reached.insert(upstream);
                }
                if heads.contains(upstream) {
                    heads.insert(asset);
                }
            }
            if reached.len() + heads.len() == before {
                break;
            }
        }

        // Fills add counterparties, but no links ("Backing and imbalance").
        let clearings = self.oracle.clearings.range((since, String::new())..);
        for fill in clearings.flat_map(|(_, clearing)| clearing.fills()) {
            if reached.contains(&fill.placed.asset) {
                sides.extend([&fill.placed.asset, &fill.placed.market]);
            }
        }
        sides.into_iter().cloned().collect()
    }
}

//! The actions that take a ledger from the observed state to the wanted one.
//!
//! A plan depends on nothing but these two states. So an interrupted one is continued by planning again.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use ledger::model::balancing_rule::Rule;
use ledger::model::contract::{Change, Status};
use ledger::model::record::{Document, MOST_CONTENT, Record};
use ledger::{Action, AssetId, AssetUpsert, ContractId, NewContract};

use super::documents::{PriceChange, next_series, next_terms};
use super::ids::Ids;
use super::observed::Observed;
use super::wanted::{self, History, NEVER, Wanted, epoch};
use crate::calendar::Month;
use crate::error::Error;
use crate::schedule::SeriesSet;
use crate::terms::Terms;

/// Assets or contracts per action.
const BATCH: usize = 1_000;

/// What has to change in a ledger.
#[derive(Clone, Debug, Default)]
pub struct Plan {
    /// The changes of price series.
    pub prices: Vec<PriceChange>,
    /// The first billed month that changes.
    pub reopens: Option<Month>,
    /// The documents that change billed months, which the admins must sign too.
    pub approvals: Vec<Action>,
    /// Creates the community's asset, on which the documents are recorded.
    founding: Vec<Action>,
    documents: Vec<Action>,
    /// By asset. Its rules go into one action, so that a meter is never below a member beyond its dates.
    rules: Vec<Vec<AssetUpsert>>,
    /// Bring the ends of existing contracts forward, which frees their shares.
    earlier_ends: Vec<Action>,
    later_ends: Vec<Action>,
    rounds: Vec<Round>,
}

/// New contracts that are added together, and then ended. They have no end in between, so a fixed share must
/// wait for the next round if it begins when another has ended: the ledger refuses shares above 100 %.
#[derive(Clone, Debug, Default)]
struct Round {
    contracts: Vec<NewContract>,
    ends: Vec<Action>,
    /// The earliest end of a fixed share.
    first_share_end: Option<u64>,
}

/// A contract of a pool. Its age is its index among the observed contracts, followed by the new ones.
struct Pooled {
    /// The first epoch in which it is no longer served, not even while the plan is carried out.
    end: u64,
    age: usize,
}

fn end(contract: &ContractId, from: u64) -> Action {
    Action::ChangeContractFrom {
        contract: contract.clone(),
        change: Change::Cancel,
        valid_from: epoch(from),
    }
}

/// Returns the rules from the first epoch on in which the histories differ.
fn rule_changes(asset: &AssetId, old: &History, new: &History) -> Option<Vec<AssetUpsert>> {
    let common = old.iter().zip(new).take_while(|(old, new)| old == new).count();
    let since = [old, new]
        .into_iter()
        .filter_map(|history| history.get(common))
        .map(|(first, _)| *first)
        .min()?;

    let current = new.iter().rposition(|(first, _)| *first <= since)?;
    let upserts = new[current..]
        .iter()
        .cloned()
        .map(|(first, [from, to])| AssetUpsert {
            asset: asset.clone(),
            kind: None,
            rule: Some(Rule { from, to }),
            metadata: BTreeMap::new(),
            valid_from: Some(epoch(first.max(since))),
        });
    Some(upserts.collect())
}

impl Plan {
    /// Plans the documents, rules and contracts. Fails if the ledger can't hold the terms, or has something
    /// that interferes.
    pub fn new(ids: &Ids, terms: &Terms, series: &SeriesSet, observed: &Observed) -> Result<Plan, Error> {
        if let Some(old) = observed.terms()
            && old.currency != terms.currency
            && observed.billed_until.is_some()
        {
            return Err(Error::Layout(format!(
                "the community has billed in {}; for another `currency`, end it and begin one with another `id`",
                old.currency
            )));
        }

        let mut plan = Plan::of_layout(ids, terms, observed)?;
        for (name, given) in series {
            if let Some((document, change)) = next_series(name, given, terms, observed) {
                plan.prices.push(change);
                plan.record(ids, document, observed)?;
            }
        }
        if let Some(document) = next_terms(terms, observed) {
            plan.record(ids, document, observed)?;
        }
        Ok(plan)
    }

    /// Plans to record a document, as an approval if it reaches into a billed month.
    fn record(&mut self, ids: &Ids, document: Document, observed: &Observed) -> Result<(), Error> {
        if document.content.len() > MOST_CONTENT {
            return Err(Error::Layout(format!(
                "`{}` takes {} bytes, but the ledger records at most {MOST_CONTENT}",
                document.name,
                document.content.len()
            )));
        }

        let is_billed = observed
            .billed_until
            .is_some_and(|last| document.valid_from <= last);
        let actions = match observed.terms() {
            Some(terms) if is_billed => {
                let month = terms.calendar.month(document.valid_from.get());
                self.reopens = Some(self.reopens.map_or(month, |earliest| earliest.min(month)));
                &mut self.approvals
            }
            _ => &mut self.documents,
        };
        actions.push(Action::Record {
            asset: ids.community(),
            record: Record::Document { document },
        });
        Ok(())
    }

    /// Plans only the rules and contracts.
    pub(super) fn of_layout(ids: &Ids, terms: &Terms, observed: &Observed) -> Result<Plan, Error> {
        terms.check()?;
        if let Some(what) = &observed.interference {
            return Err(Error::Layout(what.clone()));
        }

        let wanted = Wanted::new(ids, terms)?;
        let mut plan = Plan::default();
        let none = History::new();
        let assets: BTreeSet<_> = wanted.assets().chain(observed.rules.keys()).collect();
        for asset in assets {
            let old = observed.rules.get(asset).unwrap_or(&none);
            match rule_changes(asset, old, &wanted.history(asset)) {
                Some(assets) if old.is_empty() && *asset == ids.community() => {
                    plan.founding.push(Action::UpsertAssets { assets });
                }
                changes => plan.rules.extend(changes),
            }
        }
        plan.match_contracts(ids, &wanted, observed)?;
        Ok(plan)
    }

    /// Keeps each contract that has the wanted terms and place in its pool, and cancels the others from their
    /// start.
    fn match_contracts(&mut self, ids: &Ids, wanted: &Wanted, observed: &Observed) -> Result<(), Error> {
        // By buyer: the ages of the observed contracts that no wanted one has claimed yet.
        let mut unmatched = BTreeMap::<&AssetId, Vec<usize>>::new();
        for (age, contract) in observed.contracts.iter().enumerate() {
            unmatched.entry(&contract.buyer).or_default().push(age);
        }

        // By priority: a pool's contracts so far. Ages break its ties, so a contract is kept only if it is
        // younger than those before it that are still served.
        let mut pools = BTreeMap::<i64, Vec<Pooled>>::new();
        let mut added = 0;
        for contract in &wanted.contracts {
            let agreement = contract.agreement.as_deref();
            let pool = pools.entry(contract.priority).or_default();
            while pool.pop_if(|last| last.end <= contract.span.start).is_some() {}
            let predecessor = pool.last().map(|last| last.age);

            let candidates = unmatched.entry(&contract.buyer).or_default();
            let found = candidates.iter().enumerate().find_map(|(place, age)| {
                let old = &observed.contracts[*age];
                let (priority, span) = old.served.as_ref()?;
                let fits = Some(*age) > predecessor
                    && *priority == contract.priority
                    && ids.contract_parts(&old.id)?.1 == agreement
                    && old.terms == contract.terms(old.id.clone()).digest(0);
                fits.then_some((place, &old.id, span.end))
            });

            let pooled = if let Some((place, id, old_end)) = found {
                match contract.span.end.cmp(&old_end) {
                    Ordering::Less => self.earlier_ends.push(end(id, contract.span.end)),
                    Ordering::Greater => self.later_ends.push(end(id, contract.span.end)),
                    Ordering::Equal => {}
                }
                Pooled {
                    end: contract.span.end,
                    age: candidates.remove(place),
                }
            } else {
                let id = ids.contract(observed.last_serial + 1 + added as u64, agreement)?;
                self.add_contract(id, contract);
                let age = observed.contracts.len() + added;
                added += 1;

                // Until it is ended, a new fixed share leaves no room for existing ones that begin later.
                let end = if contract.has_fixed_share() {
                    NEVER
                } else {
                    contract.span.end
                };
                Pooled { end, age }
            };
            if agreement.is_none() {
                pool.push(pooled);
            }
        }

        let obsolete = unmatched.into_values().flatten();
        self.earlier_ends
            .extend(obsolete.map(|age| end(&observed.contracts[age].id, 0)));
        Ok(())
    }

    fn add_contract(&mut self, id: ContractId, contract: &wanted::Contract) {
        let is_fixed = contract.has_fixed_share();
        let fits = |round: &mut Round| {
            !is_fixed || round.first_share_end.is_none_or(|end| contract.span.start < end)
        };
        let mut round = self.rounds.pop_if(fits).unwrap_or_default();

        if contract.span.end != NEVER {
            round.ends.push(end(&id, contract.span.end));
        }
        if is_fixed {
            round.first_share_end = Some(contract.span.end.min(round.first_share_end.unwrap_or(NEVER)));
        }
        round.contracts.push(NewContract {
            terms: contract.terms(id),
            status: Status::Active,
            priority: contract.priority,
        });
        self.rounds.push(round);
    }

    /// The number of assets whose rules are set.
    pub fn assets(&self) -> usize {
        self.founding.len() + self.rules.len()
    }

    /// The number of contracts that are added or get another end.
    pub fn contracts(&self) -> usize {
        let added: usize = self.rounds.iter().map(|round| round.contracts.len()).sum();
        added + self.earlier_ends.len() + self.later_ends.len()
    }

    /// Whether the ledger already matches.
    pub fn is_empty(&self) -> bool {
        self.assets() + self.contracts() + self.approvals.len() + self.documents.len() == 0
    }

    /// Returns the actions. Those of a stage may run in any order, but must all be in effect before the next
    /// stage.
    ///
    /// The approvals come first, so that nothing changes unless the admins agree.
    pub fn stages(&self) -> Vec<Vec<Action>> {
        let mut stages = vec![
            self.founding.clone(),
            self.approvals.clone(),
            self.documents.clone(),
        ];
        stages.extend(self.rules.chunks(BATCH).map(|assets| {
            vec![Action::UpsertAssets {
                assets: assets.concat(),
            }]
        }));
        stages.push(self.earlier_ends.clone());
        stages.push(self.later_ends.clone());
        for round in &self.rounds {
            stages.extend(round.contracts.chunks(BATCH).map(|contracts| {
                vec![Action::AddContracts {
                    contracts: contracts.to_vec(),
                }]
            }));
            stages.push(round.ends.clone());
        }
        stages.retain(|stage| !stage.is_empty());
        stages
    }
}

//! Consent for the future (rules 3): which contracts an action touches, and whose signatures it therefore needs.

use std::collections::BTreeSet;

use super::roles::View;
use super::state::{EPOCHS, current_epoch};
use crate::oracle::digest::Key;
use crate::oracle::entry::Action;
use crate::oracle::grant::{AccessChange, Grant, Scope};
use crate::oracle::model::{Contract, ROOT, Rules};

/// A change of terms.
#[derive(Default)]
struct Change<'a> {
    assets: BTreeSet<String>,
    upstreams: BTreeSet<String>,
    authors: Vec<Key>,
    from: u64,
    until: u64,
    dated: bool,
    /// The contract with another party that the change puts in force.
    trade: Option<&'a Contract>,
    /// Whether the change only gives assets their first rules.
    only_first_rules: bool,
}

/// The sides that have not signed, of the protected contracts that an action's dated and undated items touch, and the members that they expose.
#[derive(Default)]
pub(super) struct Touched {
    pub(super) by_dated: BTreeSet<String>,
    pub(super) by_undated: BTreeSet<String>,
    /// The first epoch from which the undated items touch none of these contracts.
    pub(super) free_from: Option<u64>,
}

pub(super) fn sides(contract: &Contract) -> [&String; 2] {
    [&contract.terms.asset, &contract.terms.partner]
}

/// A contract's best and worst priority from epoch `since` on.
pub(super) fn priorities(contract: &Contract, since: u64) -> (i64, i64) {
    let all = contract.priority.since(since);
    all.fold((i64::MAX, i64::MIN), |(best, worst), (_, priority)| {
        (best.min(*priority), worst.max(*priority))
    })
}

impl<'a> View<'a> {
    /// Whether one of the keys operates all the assets.
    pub(super) fn any_operates_all(&self, keys: &[Key], assets: &[&String]) -> bool {
        keys.iter()
            .any(|key| assets.iter().all(|asset| self.parties.operates(key, asset)))
    }

    /// Pairs of an asset and an upstream of it, in an epoch or later.
    pub(super) fn links(&self, since: u64) -> BTreeSet<(&'a String, &'a String)> {
        let mut links = BTreeSet::new();
        for (asset, dated) in &self.oracle.rules {
            let upstreams = dated.since(since).flat_map(|(_, rule)| rule.names());
            links.extend(
                upstreams
                    .filter(|name| *name != ROOT)
                    .map(|upstream| (asset, upstream)),
            );
        }
        links
    }

    /// The links that end when a grant is revoked.
    pub(in crate::oracle) fn links_of(&self, grant: &Grant) -> Vec<(String, String)> {
        let ends = |(asset, upstream): &(&String, &String)| {
            let allows = |grant: &Grant| {
                grant.role == "member"
                    && grant.scope.includes(&Scope::Asset((*upstream).clone()))
                    && self.parties.operates(&grant.key, asset)
            };
            let mut others = self.parties.grants.iter().filter(|other| *other != grant);
            self.oracle.in_force > Rules::Two
                && allows(grant)
                && !self.parties.operates(&grant.key, upstream)
                && !others.any(allows)
        };
        let links = self
            .links(current_epoch(self.oracle) + 1)
            .into_iter()
            .filter(ends);
        links
            .map(|(asset, upstream)| (asset.clone(), upstream.clone()))
            .collect()
    }

    /// The contracts whose priority this merit order changes, from epoch `from` on.
    fn reordered(&self, order: &[String], from: u64) -> Vec<&'a Contract> {
        let known = order
            .iter()
            .zip(1..)
            .filter_map(|(id, priority)| Some((self.oracle.ppa(id)?, priority)));
        known
            .filter(|(contract, priority)| priorities(contract, from) != (*priority, *priority))
            .map(|(contract, _)| contract)
            .collect()
    }

    fn change_of(&self, author: &Key, item: &Action) -> Option<Change<'a>> {
        let next = current_epoch(self.oracle) + 1;
        let new = |given: Option<u64>| Change {
            authors: vec![*author],
            from: given.unwrap_or(next),
            until: u64::MAX,
            dated: given.is_some(),
            ..Change::default()
        };
        let of_contract = |contract: &'a Contract, change: Change<'a>| Change {
            assets: sides(contract).map(String::clone).into(),
            until: contract.terms.valid_until.unwrap_or(u64::MAX),
            trade: Some(contract).filter(|_| !self.any_operates_all(&change.authors, &sides(contract))),
            ..change
        };
        match item {
            Action::UpsertAsset {
                asset,
                rule: Some(rule),
                valid_from,
                ..
            } => {
                let mut change = new(*valid_from);
                let rules_since = |since| {
                    self.oracle
                        .rules
                        .get(asset)
                        .into_iter()
                        .flat_map(move |dated| dated.since(since))
                };
                let mut epochs = rules_since(change.from)
                    .map(|(from, _)| from)
                    .chain([change.from]);
                let differs = epochs.any(|epoch| {
                    let old = self.oracle.rule(asset, epoch);
                    [old.from, old.to] != *rule
                });
                change.assets.insert(asset.clone());
                change.upstreams.extend(rule.iter().flatten().cloned());
                change.only_first_rules = !change.upstreams.is_empty()
                    && rules_since(0).all(|(_, old)| old.names().next().is_none());
                (differs || !self.oracle.known(asset)).then_some(change)
            }
            Action::AddContract { terms, status, .. } if status == "active" => Some(Change {
                assets: [terms.asset.clone(), terms.partner.clone()].into(),
                until: terms.valid_until.unwrap_or(u64::MAX),
                ..new(terms.valid_from)
            }),
            Action::SetMeritOrder {
                contracts,
                valid_from,
                ..
            } => Some(Change {
                assets: self
                    .reordered(contracts, valid_from.unwrap_or(next))
                    .into_iter()
                    .flat_map(sides)
                    .cloned()
                    .collect(),
                ..new(*valid_from)
            }),
            Action::Confirm { contract, terms } => {
                let mut change = new(self.confirmed_from(contract, terms).ok());
                if let Some(proposal) = self.parties.proposals.get(contract) {
                    change.dated = proposal.dated;
                    change.authors.push(proposal.key);
                }
                Some(of_contract(self.oracle.ppa(contract)?, change))
            }
            Action::ChangeContract {
                contract,
                change,
                valid_from,
            } => {
                let contract = self.oracle.ppa(contract)?;
                if change == "activate" || change == "confirm" {
                    return Some(of_contract(contract, new(*valid_from)));
                }
                let from = valid_from.unwrap_or(self.earliest_end(contract));
                if let Some(end) = contract.revived_by(from) {
                    return Some(of_contract(contract, new(Some(end))));
                }
                let change = of_contract(
                    contract,
                    Change {
                        from,
                        ..new(*valid_from)
                    },
                );
                (change.trade.is_none() && contract.is_valid_since(from)).then_some(change)
            }
            Action::Replace(replacement) => {
                let (ppa, version) = self.oracle.next_version(replacement).ok()?;
                let mut change = new(version.valid_from);
                let is_side = |key: &&Key| sides(ppa).iter().any(|side| self.parties.operates(key, side));
                change
                    .authors
                    .extend(self.parties.signers_of(item, self.oracle.clock.0).filter(is_side));
                (!self.oracle.is_only_a_price(ppa, &version)).then(|| of_contract(ppa, change))
            }
            Action::Access(AccessChange::Revoke(grant)) => Some(Change {
                assets: self.links_of(grant).into_iter().map(|(asset, _)| asset).collect(),
                ..new(None)
            }),
            _ => None,
        }
    }

    /// Whether two keys proposed and confirmed the contract, of which at least one doesn't operate both sides.
    fn has_two_parties(&self, contract: &Contract) -> bool {
        let has_both = |key: Key| self.any_operates_all(&[key], &sides(contract));
        self.parties
            .proposals
            .get(&contract.terms.id)
            .is_some_and(|proposal| {
                proposal.confirmed_by.is_some_and(|other| {
                    other != proposal.key && !(has_both(other) && has_both(proposal.key))
                })
            })
    }

    fn earliest_end(&self, contract: &Contract) -> u64 {
        (current_epoch(self.oracle) + 1 + self.notice(contract)).min(EPOCHS - 1)
    }

    /// The dated items of an action as one change, and the undated ones as another.
    fn changes(&self, author: &Key, action: &Action) -> Vec<Change<'a>> {
        let together = |dated: bool| {
            let all = action
                .items()
                .iter()
                .filter_map(|item| self.change_of(author, item));
            all.filter(|change| change.dated == dated)
                .reduce(|all, one| Change {
                    assets: &all.assets | &one.assets,
                    upstreams: &all.upstreams | &one.upstreams,
                    from: all.from.min(one.from),
                    until: all.until.max(one.until),
                    only_first_rules: all.only_first_rules && one.only_first_rules,
                    ..all
                })
        };
        [true, false].into_iter().filter_map(together).collect()
    }

    /// The assets at or above `rising`, those at or below `falling`, and what own assets and contracts link to them.
    pub(super) fn reach(
        &self,
        [mut rising, mut falling]: [BTreeSet<String>; 2],
        since: u64,
        is_own: impl Fn(&[&String]) -> bool,
    ) -> BTreeSet<String> {
        let links = self.links(since);
        loop {
            let before = rising.len() + falling.len();
            let reached = &rising | &falling;
            let valid = self
                .oracle
                .contracts
                .values()
                .filter(|contract| contract.is_valid_since(since));
            let linked = valid
                .map(sides)
                .filter(|pair| pair.iter().any(|side| reached.contains(*side)) && is_own(pair));
            for asset in linked
                .flatten()
                .chain(reached.iter().filter(|asset| is_own(&[*asset])))
            {
                rising.insert(asset.clone());
                falling.insert(asset.clone());
            }
            for &(asset, upstream) in &links {
                rising.extend(rising.contains(asset).then(|| upstream.clone()));
                falling.extend(falling.contains(upstream).then(|| asset.clone()));
            }
            if rising.len() + falling.len() == before {
                return reached;
            }
        }
    }

    /// Whether the change counts as ordinary business, and so doesn't touch the contract `old`.
    fn is_ordinary(&self, change: &Change<'_>, old: &Contract) -> bool {
        let is_shared = |contract: &Contract| contract.terms.delivery == "shared";
        let Some(new) = change.trade.filter(|new| new.terms.delivery != "firm") else {
            let is_party = sides(old)
                .iter()
                .any(|side| self.any_operates_all(&change.authors, &[*side]));
            return change.only_first_rules
                && is_shared(old)
                && change.upstreams.iter().eq([&old.terms.asset])
                && !is_party;
        };
        let of_owner =
            |other: &Contract| is_shared(new) && is_shared(other) && other.terms.asset == new.terms.asset;
        let pool_key = |contract: &Contract| {
            (
                contract.sells(),
                contract.terms.share.is_some(),
                priorities(contract, change.from),
            )
        };
        let pool = self.oracle.contracts.values().filter(|other| {
            of_owner(other)
                && pool_key(other) == pool_key(new)
                && (other.age == new.age || other.is_valid_since(change.from))
        });
        let fits = pool.filter_map(|other| other.terms.share).sum::<u64>() <= 1_000_000;
        old.age == new.age
            || priorities(new, change.from).0 > priorities(old, change.from).1
            || (fits && of_owner(old) && (pool_key(old) == pool_key(new) || old.sells() != new.sells()))
    }

    fn touches(&self, change: &Change<'_>, since: u64) -> Vec<&'a Contract> {
        let start = [&change.assets | &change.upstreams, change.assets.clone()];
        let reach = self.reach(start, since, |assets| {
            self.any_operates_all(&change.authors, assets)
        });
        let brings_firm = change.only_first_rules
            && self.oracle.contracts.values().any(|contract| {
                contract.terms.delivery == "firm"
                    && contract.is_valid_since(since)
                    && sides(contract)
                        .iter()
                        .any(|side| reach.contains(*side) && self.any_operates_all(&change.authors, &[*side]))
            });
        let near = self
            .oracle
            .contracts
            .values()
            .filter(|old| sides(old).iter().any(|side| reach.contains(*side)));
        near.filter(|old| old.terms.delivery != "firm" && (brings_firm || !self.is_ordinary(change, old)))
            .collect()
    }

    /// Whether the key's signature attests that the meters in these rules have moved.
    pub(super) fn attests(&self, key: &Key, action: &Action) -> bool {
        let meters = |item: &Action| match item {
            Action::UpsertAsset { rule: None, .. } => true,
            Action::UpsertAsset { asset, .. } => {
                self.parties.holds(key, "metering", &Scope::Asset(asset.clone()))
                    && !self.parties.operates(key, asset)
            }
            _ => false,
        };
        self.oracle.in_force > Rules::Two && action.items().iter().all(meters)
    }

    pub(super) fn touched(&self, author: &Key, action: &Action, signers: &BTreeSet<Key>) -> Touched {
        let mut touched = self.touched_contracts(author, action, signers);
        let mut keys = Vec::from_iter(signers.iter().chain([author]).copied());
        if let Action::Confirm { contract, .. } = action {
            keys.extend(self.parties.proposals.get(contract).map(|proposal| proposal.key));
        }
        let unsigned = |only_dated| {
            let exposed = self.exposed(action, only_dated).into_iter();
            exposed.filter(|(member, _)| !self.any_operates_all(&keys, &[member]))
        };
        touched.by_dated.extend(unsigned(true).map(|(member, _)| member));
        for (member, epoch) in unsigned(false) {
            touched.by_undated.insert(member);
            touched.free_from = touched.free_from.max(Some(epoch + 1));
        }
        touched
    }

    fn touched_contracts(&self, author: &Key, action: &Action, signers: &BTreeSet<Key>) -> Touched {
        let mut touched = Touched::default();
        let next = current_epoch(self.oracle) + 1;
        if self.oracle.in_force <= Rules::Two || signers.iter().any(|key| self.attests(key, action)) {
            return touched;
        }
        for change in self.changes(author, action) {
            let from = change.from.max(next);
            let keys = Vec::from_iter(signers.iter().chain(&change.authors).copied());
            for old in self
                .touches(&change, next)
                .into_iter()
                .filter(|old| self.has_two_parties(old))
            {
                let last = old
                    .last_valid_before(self.earliest_end(old))
                    .filter(|last| from <= change.until.min(*last));
                for side in sides(old)
                    .into_iter()
                    .filter(|side| last.is_some() && !self.any_operates_all(&keys, &[*side]))
                {
                    if change.dated {
                        touched.by_dated.insert(side.clone());
                    } else {
                        touched.by_undated.insert(side.clone());
                        touched.free_from = touched.free_from.max(last.map(|last| last + 1));
                    }
                }
            }
        }
        touched
    }

    /// The proposals that lapse with an action.
    pub(in crate::oracle) fn lapsing(&self, author: &Key, action: &Action) -> Vec<String> {
        let mut lapsing = Vec::new();
        if self.oracle.in_force <= Rules::Two || self.parties.is_gateway(author) {
            return Vec::new();
        }
        for change in self.changes(author, action) {
            let makers = match action {
                Action::Replace(_) => change.authors.clone(),
                _ => vec![*author],
            };
            lapsing.extend(self.touches(&change, 0).into_iter().filter(|old| {
                let outranks = |new: &Contract| {
                    new.terms.delivery == "firm" || new.priority.newest() < old.priority.newest()
                };
                let proposal = self.parties.proposals.get(&old.terms.id);
                proposal.is_some_and(|proposal| self.any_operates_all(&makers, &[&proposal.offered_by]))
                    && change.trade.is_none_or(outranks)
            }));
            if let Action::SetMeritOrder { contracts, .. } = action {
                lapsing.extend(self.reordered(contracts, change.from));
            }
        }
        lapsing.retain(|old| !self.any_operates_all(&[*author], &sides(old)));
        lapsing.iter().map(|old| old.terms.id.clone()).collect()
    }
}

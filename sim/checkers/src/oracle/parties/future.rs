//! Consent for the future (docs/internals/rules.md, "The future"): which contracts an action touches, and
//! whose signatures it therefore needs.

use std::collections::BTreeSet;

use super::consent::activates;
use super::exposure::Items;
use super::roles::View;
use crate::oracle::digest::Key;
use crate::oracle::entry::Action;
use crate::oracle::grant::{AccessChange, Grant, Scope};
use crate::oracle::model::{Contract, ROOT, Rules, WHOLE_SHARE};

/// A change of terms.
#[derive(Default)]
struct Change<'a> {
    /// The assets from which it spreads both ways.
    assets: BTreeSet<String>,
    /// The assets from which it spreads only upwards.
    upstreams: BTreeSet<String>,
    authors: Vec<Key>,
    /// The first epoch to which it applies.
    from: u64,
    /// The last epoch to which it applies.
    until: u64,
    /// Whether it named its first epoch. If not, it can be deferred.
    dated: bool,
    /// The contract with another party that the change puts in force.
    trade: Option<&'a Contract>,
    /// Whether the change only gives assets their first rules.
    only_first_rules: bool,
}

/// The sides that have not signed, of the protected contracts that an action's dated and undated items touch,
/// and the members that they expose.
#[derive(Default)]
pub(super) struct Touched {
    pub(super) by_dated: BTreeSet<String>,
    pub(super) by_undated: BTreeSet<String>,
    /// The first epoch from which the undated items touch none of these contracts.
    pub(super) free_from: Option<u64>,
}

impl Touched {
    /// Adds a party without whose signature the undated items can't apply until after this epoch.
    fn defer_past(&mut self, party: String, epoch: u64) {
        self.by_undated.insert(party);
        self.free_from = self.free_from.max(Some(epoch + 1));
    }
}

/// The range of a contract's priorities over several epochs. The lowest number is the best.
#[derive(PartialEq)]
pub(super) struct Priorities {
    best: i64,
    pub(super) worst: i64,
}

impl Priorities {
    /// A contract's priorities from an epoch on.
    pub(super) fn of(contract: &Contract, since: u64) -> Priorities {
        let mut best = i64::MAX;
        let mut worst = i64::MIN;
        for (_, priority) in contract.priority.since(since) {
            best = best.min(*priority);
            worst = worst.max(*priority);
        }
        Priorities { best, worst }
    }
}

impl<'a> View<'a> {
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
    pub(in crate::oracle) fn links_ended_by(&self, grant: &Grant) -> Vec<(String, String)> {
        if self.oracle.in_force < Rules::Three {
            return Vec::new();
        }

        // A link stays if the key operates the upstream, or if another grant allows it too.
        let ends = |(asset, upstream): &(&String, &String)| {
            let allows = |grant: &Grant| {
                grant.role == "member"
                    && grant.scope.includes(&Scope::Asset((*upstream).clone()))
                    && self.parties.operates(&grant.key, asset)
            };
            let mut others = self.parties.grants.iter().filter(|other| *other != grant);
            allows(grant) && !self.parties.operates(&grant.key, upstream) && !others.any(allows)
        };
        let links = self.links(self.oracle.next_epoch()).into_iter().filter(ends);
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
            .filter(|(contract, priority)| contract.priority.since(from).any(|(_, old)| old != priority))
            .map(|(contract, _)| contract)
            .collect()
    }

    /// The change that an item makes, unless it can touch no contract.
    fn change_of(&self, author: &Key, item: &Action) -> Option<Change<'a>> {
        let next = self.oracle.next_epoch();
        let starting = |given: Option<u64>| Change {
            authors: vec![*author],
            from: given.unwrap_or(next),
            until: u64::MAX,
            dated: given.is_some(),
            ..Change::default()
        };

        match item {
            Action::UpsertAsset {
                asset,
                rule: Some(rule),
                valid_from,
                ..
            } => self.change_of_rule(asset, rule, starting(*valid_from)),
            Action::AddContract { terms, status, .. } if status == "active" => Some(Change {
                assets: terms.sides().map(String::clone).into(),
                until: terms.last_epoch(),
                ..starting(terms.valid_from)
            }),
            Action::SetMeritOrder {
                contracts,
                valid_from,
                ..
            } => {
                let mut change = starting(*valid_from);
                for contract in self.reordered(contracts, change.from) {
                    change.assets.extend(contract.terms.sides().map(String::clone));
                }
                Some(change)
            }
            Action::Confirm { contract, terms } => {
                let mut change = starting(self.confirmed_from(contract, terms).ok());
                // The proposer is an author too, and has signed.
                if let Some(proposal) = self.parties.proposals.get(contract) {
                    change.dated = proposal.dated;
                    change.authors.push(proposal.proposed_by);
                }
                Some(self.change_of_contract(self.oracle.ppa(contract)?, change))
            }
            Action::ChangeContract {
                contract,
                change,
                valid_from,
            } => {
                let contract = self.oracle.ppa(contract)?;
                if activates(change) {
                    return Some(self.change_of_contract(contract, starting(*valid_from)));
                }
                let from = valid_from.unwrap_or(self.earliest_end(contract));
                if let Some(old_end) = contract.revived_by(from) {
                    return Some(self.change_of_contract(contract, starting(Some(old_end))));
                }

                // A suspension or cancellation counts only between the author's own assets.
                let ending = self.change_of_contract(
                    contract,
                    Change {
                        from,
                        ..starting(*valid_from)
                    },
                );
                (ending.trade.is_none() && contract.is_valid_since(from)).then_some(ending)
            }
            Action::Replace(replacement) => {
                let (ppa, version) = self.oracle.next_version(replacement).ok()?;
                if self.oracle.is_only_a_price(ppa, &version) {
                    return None;
                }

                // Every signer that operates a side is an author ("Versions and consent").
                let mut change = starting(version.valid_from);
                let signers = self.parties.signers_of(item, self.oracle.now_ms());
                change
                    .authors
                    .extend(signers.filter(|key| self.operates_a_side(key, &ppa.terms)));
                Some(self.change_of_contract(ppa, change))
            }
            Action::Access(AccessChange::Revoke(grant)) => Some(Change {
                assets: self
                    .links_ended_by(grant)
                    .into_iter()
                    .map(|(asset, _)| asset)
                    .collect(),
                ..starting(None)
            }),
            _ => None,
        }
    }

    /// Makes `change` begin at an asset and the upstreams of its new rule, unless it has that rule already.
    fn change_of_rule(
        &self,
        asset: &str,
        rule: &[Option<String>; 2],
        mut change: Change<'a>,
    ) -> Option<Change<'a>> {
        let rules_since = |since| {
            let dated = self.oracle.rules.get(asset);
            dated.into_iter().flat_map(move |dated| dated.since(since))
        };
        let mut epochs = rules_since(change.from)
            .map(|(from, _)| from)
            .chain([change.from]);
        let differs = epochs.any(|epoch| {
            let old = self.oracle.rule(asset, epoch);
            [old.from, old.to] != *rule
        });
        if !differs && self.oracle.known(asset) {
            return None;
        }

        change.assets.insert(asset.to_owned());
        change.upstreams.extend(rule.iter().flatten().cloned());
        change.only_first_rules =
            !change.upstreams.is_empty() && rules_since(0).all(|(_, old)| old.names().next().is_none());
        Some(change)
    }

    /// Makes `change` begin at a contract's sides, and end with its terms.
    fn change_of_contract(&self, contract: &'a Contract, change: Change<'a>) -> Change<'a> {
        let sides = contract.terms.sides();
        let is_internal = self.any_operates_all(&change.authors, &sides);
        Change {
            assets: sides.map(String::clone).into(),
            until: contract.terms.last_epoch(),
            trade: if is_internal { None } else { Some(contract) },
            ..change
        }
    }

    /// Whether two keys proposed and confirmed the contract, of which at least one doesn't operate both
    /// sides.
    fn has_two_parties(&self, contract: &Contract) -> bool {
        let Some(proposal) = self.parties.proposals.get(&contract.terms.id) else {
            return false;
        };
        let Some(confirmed_by) = proposal.confirmed_by else {
            return false;
        };
        let operates_both = |key: Key| self.any_operates_all(&[key], &contract.terms.sides());
        confirmed_by != proposal.proposed_by
            && !(operates_both(confirmed_by) && operates_both(proposal.proposed_by))
    }

    /// The dated items of an action as one change, and the undated ones as another.
    fn changes(&self, author: &Key, action: &Action) -> Vec<Change<'a>> {
        let all = action
            .items()
            .iter()
            .filter_map(|item| self.change_of(author, item));
        let (dated, undated): (Vec<_>, Vec<_>) = all.partition(|change| change.dated);

        let merge = |merged: Change<'a>, next: Change<'a>| Change {
            assets: &merged.assets | &next.assets,
            upstreams: &merged.upstreams | &next.upstreams,
            from: merged.from.min(next.from),
            until: merged.until.max(next.until),
            only_first_rules: merged.only_first_rules && next.only_first_rules,
            ..merged
        };
        let groups = [dated, undated].into_iter();
        groups
            .filter_map(|group| group.into_iter().reduce(merge))
            .collect()
    }

    /// The assets at or above `rising`, those at or below `falling`, and what own assets and contracts link
    /// to them.
    pub(super) fn reach(
        &self,
        mut rising: BTreeSet<String>,
        mut falling: BTreeSet<String>,
        since: u64,
        is_own: impl Fn(&[&String]) -> bool,
    ) -> BTreeSet<String> {
        let links = self.links(since);
        loop {
            let before = rising.len() + falling.len();
            let reached = &rising | &falling;

            // At an own asset, and through a contract between own assets, a change continues both ways.
            let contracts = self.oracle.contracts.values();
            let valid = contracts.filter(|contract| contract.is_valid_since(since));
            let own_contracts = valid
                .map(|contract| contract.terms.sides())
                .filter(|sides| sides.iter().any(|side| reached.contains(*side)) && is_own(sides));
            let own_assets = reached.iter().filter(|asset| is_own(&[*asset]));
            for asset in own_contracts.flatten().chain(own_assets) {
                rising.insert(asset.clone());
                falling.insert(asset.clone());
            }

            for &(asset, upstream) in &links {
                if rising.contains(asset) {
                    rising.insert(upstream.clone());
                }
                if falling.contains(upstream) {
                    falling.insert(asset.clone());
                }
            }
            if rising.len() + falling.len() == before {
                return reached;
            }
        }
    }

    /// Whether the change counts as ordinary business, and so doesn't touch the contract `old`.
    fn is_ordinary(&self, change: &Change<'_>, old: &Contract) -> bool {
        if let Some(new) = change.trade
            && !new.terms.is_firm()
        {
            return self.is_ordinary_trade(new, old, change.from);
        }

        // An asset that joins one upstream doesn't touch that upstream's sharing with other parties.
        let is_party = change
            .authors
            .iter()
            .any(|key| self.operates_a_side(key, &old.terms));
        change.only_first_rules
            && old.terms.is_shared()
            && change.upstreams.iter().eq([&old.terms.asset])
            && !is_party
    }

    /// Whether a non-firm contract with another party, put in force from an epoch on, doesn't touch `old`.
    fn is_ordinary_trade(&self, new: &Contract, old: &Contract, from: u64) -> bool {
        let is_itself = old.age == new.age;
        if is_itself || Priorities::of(old, from).worst < Priorities::of(new, from).best {
            return true;
        }

        // A shared contract also doesn't touch its own pool or its owner's pools of the other direction, if
        // its pool's fixed shares add up to at most 1.
        let is_shared_by_owner = |other: &Contract| {
            new.terms.is_shared() && other.terms.is_shared() && other.terms.asset == new.terms.asset
        };
        let is_in_pool = |other: &Contract| {
            is_shared_by_owner(other)
                && other.sells() == new.sells()
                && other.terms.share.is_some() == new.terms.share.is_some()
                && Priorities::of(other, from) == Priorities::of(new, from)
        };
        let contracts = self.oracle.contracts.values();
        let pool = contracts
            .filter(|other| is_in_pool(other) && (other.age == new.age || other.is_valid_since(from)));
        let shares: u64 = pool.filter_map(|other| other.terms.share).sum();

        let is_of_other_direction = is_shared_by_owner(old) && old.sells() != new.sells();
        shares <= WHOLE_SHARE && (is_in_pool(old) || is_of_other_direction)
    }

    /// The contracts that a change touches, by the terms from an epoch on. Firm ones are left out, because
    /// nothing changes what they deliver.
    fn touches(&self, change: &Change<'_>, since: u64) -> Vec<&'a Contract> {
        let rising = &change.assets | &change.upstreams;
        let reach = self.reach(rising, change.assets.clone(), since, |assets| {
            self.any_operates_all(&change.authors, assets)
        });

        // A first rule is no ordinary business if it reaches an asset of the author with a firm contract.
        let is_own_and_reached =
            |side: &String| reach.contains(side) && self.any_operates(&change.authors, side);
        let brings_firm = change.only_first_rules
            && self.oracle.contracts.values().any(|contract| {
                contract.terms.is_firm()
                    && contract.is_valid_since(since)
                    && contract.terms.sides().into_iter().any(is_own_and_reached)
            });

        let contracts = self.oracle.contracts.values();
        let near = contracts.filter(|old| old.terms.sides().iter().any(|side| reach.contains(*side)));
        near.filter(|old| !old.terms.is_firm() && (brings_firm || !self.is_ordinary(change, old)))
            .collect()
    }

    /// Whether the key's signature attests that the meters in these rules have moved.
    pub(super) fn attests(&self, key: &Key, action: &Action) -> bool {
        let is_attested = |item: &Action| match item {
            Action::UpsertAsset { rule: None, .. } => true,
            Action::UpsertAsset { asset, .. } => {
                self.parties.holds(key, "metering", &Scope::Asset(asset.clone()))
                    && !self.parties.operates(key, asset)
            }
            _ => false,
        };
        self.oracle.in_force >= Rules::Three && action.items().iter().all(is_attested)
    }

    /// Whose consent for the future an action still lacks, given these signers.
    pub(super) fn touched(&self, author: &Key, action: &Action, signers: &BTreeSet<Key>) -> Touched {
        let mut touched = self.touched_contracts(author, action, signers);

        let mut keys = Vec::from_iter(signers.iter().chain([author]).copied());
        if let Action::Confirm { contract, .. } = action
            && let Some(proposal) = self.parties.proposals.get(contract)
        {
            keys.push(proposal.proposed_by);
        }
        let unsigned = |items| {
            let exposed = self.exposed(action, items).into_iter();
            exposed.filter(|(member, _)| !self.any_operates(&keys, member))
        };

        touched
            .by_dated
            .extend(unsigned(Items::Dated).map(|(member, _)| member));
        for (member, epoch) in unsigned(Items::All) {
            touched.defer_past(member, epoch);
        }
        touched
    }

    fn touched_contracts(&self, author: &Key, action: &Action, signers: &BTreeSet<Key>) -> Touched {
        let mut touched = Touched::default();
        if self.oracle.in_force < Rules::Three || signers.iter().any(|key| self.attests(key, action)) {
            return touched;
        }

        let next = self.oracle.next_epoch();
        for change in self.changes(author, action) {
            let keys = Vec::from_iter(signers.iter().chain(&change.authors).copied());
            for old in self.touches(&change, next) {
                let Some(last_protected) = self.last_protected_epoch(old) else {
                    continue;
                };
                if change.from.max(next) > change.until.min(last_protected) {
                    continue;
                }

                let sides = old.terms.sides().into_iter();
                for side in sides.filter(|side| !self.any_operates(&keys, side)) {
                    if change.dated {
                        touched.by_dated.insert(side.clone());
                    } else {
                        touched.defer_past(side.clone(), last_protected);
                    }
                }
            }
        }
        touched
    }

    /// The last epoch before the end of its notice period in which a contract between two parties is valid.
    fn last_protected_epoch(&self, contract: &Contract) -> Option<u64> {
        if !self.has_two_parties(contract) {
            return None;
        }
        contract.last_valid_before(self.earliest_end(contract))
    }

    /// The proposals that lapse with an action ("Contracts between two parties").
    pub(in crate::oracle) fn lapsing(&self, author: &Key, action: &Action) -> Vec<String> {
        if self.oracle.in_force < Rules::Three || self.parties.is_gateway(author) {
            return Vec::new();
        }

        let mut lapsing = Vec::new();
        for change in self.changes(author, action) {
            // All authors of a replacement count, but not the proposer of a confirmed contract.
            let authors = match action {
                Action::Replace(_) => change.authors.as_slice(),
                _ => std::slice::from_ref(author),
            };
            let is_own_proposal = |old: &Contract| {
                let proposal = self.parties.proposals.get(&old.terms.id);
                proposal.is_some_and(|proposal| self.any_operates(authors, &proposal.offered_by))
            };
            let outranks = |new: &Contract, old: &Contract| {
                new.terms.is_firm() || new.priority.newest() < old.priority.newest()
            };

            // A proposal lapses if it is touched by the terms of any epoch.
            for old in self.touches(&change, 0) {
                if is_own_proposal(old) && change.trade.is_none_or(|new| outranks(new, old)) {
                    lapsing.push(old);
                }
            }
            if let Action::SetMeritOrder { contracts, .. } = action {
                lapsing.extend(self.reordered(contracts, change.from));
            }
        }

        // An operator of both sides makes no proposal lapse.
        lapsing.retain(|old| !self.any_operates_all(&[*author], &old.terms.sides()));
        lapsing.iter().map(|old| old.terms.id.clone()).collect()
    }
}

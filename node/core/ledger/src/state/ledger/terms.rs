//! The rules version, upstreams and contracts that apply in an epoch.

use crate::base::units::{EPOCHS, Epoch};
use crate::log::action::Action;
use crate::log::refusal::Refusal;
use crate::log::voters::NodeId;
use crate::model::asset::{AssetId, Handle, Links, ROOT_HANDLE};
use crate::model::balancing_rule::Rule;
use crate::model::contract::{Contract, Record};
use crate::state::ledger::Ledger;
use crate::state::rules_version::{Order, Rules};
use std::collections::{BTreeMap, BTreeSet};

const TOO_OLD: Refusal = Refusal::RulesTooOld { needed: 2 };

impl Ledger {
    /// The rules version in force.
    pub fn rules(&self) -> u32 {
        self.in_force.rules.number()
    }

    /// Whether the rules in force protect contracts and meters from one-sided changes.
    pub fn has_safeguards(&self) -> bool {
        self.rules() >= 3
    }

    /// Whether the rules in force give keys with roles a horizon and budgets.
    pub fn has_limits(&self) -> bool {
        self.in_force.rules >= Rules::Four
    }

    /// Whether rules 6 or later are in force.
    pub fn has_rules_6(&self) -> bool {
        self.in_force.rules >= Rules::Six
    }

    /// Whether a PPA was created under earlier rules.
    pub fn predates_rules_6(&self, ppa: &Record) -> bool {
        !self.has_rules_6() || ppa.age < self.ppas_before_rules_6
    }

    /// The newest rules version that a node has announced support for; 1 if it has announced none.
    pub fn known_rules(&self, node: NodeId) -> u32 {
        self.in_force.known.get(&node).copied().unwrap_or(1)
    }

    /// The voters that have not announced support for this rules version.
    pub fn unaware_of(&self, rules: u32) -> Vec<NodeId> {
        let voters = self.membership.voters().0.iter().flatten();
        let unaware = voters.map(|voter| voter.node);
        let mut unaware: Vec<NodeId> = unaware.filter(|node| self.known_rules(*node) < rules).collect();
        unaware.sort_unstable();
        unaware.dedup();
        unaware
    }

    /// The rules that an epoch follows. For an archived epoch they are known only while it is cached.
    pub(crate) fn rules_of(&self, epoch: Epoch) -> Rules {
        let sealed = self.book(epoch).and_then(|book| book.rules);
        self.in_force.of_epoch(epoch, sealed)
    }

    /// Whether energy that contracts delivered backs fills in an epoch that is in memory or cached.
    pub fn contracts_back_fills(&self, epoch: Epoch) -> bool {
        self.rules_of(epoch) >= Rules::Five
    }

    /// Checks that the rules in force support this kind of action. Others must not reach the log: an older
    /// build would halt.
    ///
    /// # Errors
    /// Returns the refusal that applying the action would produce.
    pub fn check_rules(&self, action: &Action) -> Result<(), Refusal> {
        let needed = action.oldest_rules();
        match self.in_force.rules {
            rules if rules.number() < needed => Err(Refusal::RulesTooOld { needed }),
            Rules::One if action.needs_rules_2() => Err(TOO_OLD),
            _ => Ok(()),
        }
    }

    /// Checks that an epoch's rules support totals.
    ///
    /// # Errors
    /// Returns the refusal that applying a total would produce.
    pub fn check_totals(&self, epoch: Epoch) -> Result<(), Refusal> {
        match self.rules_of(epoch) {
            Rules::One => Err(TOO_OLD),
            Rules::Two | Rules::Three | Rules::Four | Rules::Five | Rules::Six => Ok(()),
        }
    }

    /// The order in which an asset's contracts are served in an epoch.
    pub fn order_in(&self, epoch: Epoch) -> Order {
        let rules = self.rules_of(epoch);
        Order { rules, epoch }
    }

    /// An asset's upstreams in an epoch.
    pub(crate) fn links_in(&self, asset: Handle, epoch: Epoch) -> Links {
        self.assets.links_in(asset, epoch)
    }

    /// An asset's rule in an epoch.
    pub fn rule_in(&self, id: &AssetId, epoch: Epoch) -> Rule {
        let Some(handle) = self.assets.handle(id.as_str()) else {
            return Rule::default();
        };
        let links = self.assets.links_in(handle, epoch);
        let name = |upstream: Handle| self.assets.id(upstream).clone();
        Rule {
            from: links.from().map(name),
            to: links.to().map(name),
        }
    }

    /// An asset's rules, each with its first epoch, from epoch 0 on. An unknown asset has none.
    pub fn rule_history(&self, id: &AssetId) -> Vec<(u64, Rule)> {
        let name = |upstream: Handle| self.assets.id(upstream).clone();
        let handle = self.assets.handle(id.as_str()).into_iter();
        let dated = handle.flat_map(|handle| self.assets.links_within(handle, (0, EPOCHS)));
        dated
            .map(|(links, (first, _))| {
                let from = links.from().map(name);
                let to = links.to().map(name);
                (first, Rule { from, to })
            })
            .collect()
    }

    /// The assets whose rule in `epoch` differs from the most recently set one, each with its rule in that
    /// epoch.
    pub fn other_rules_in(&self, epoch: Epoch) -> BTreeMap<AssetId, Rule> {
        let dated = self.assets.dated().iter();
        let others = dated.filter(|(handle, by_epoch)| *by_epoch.at(epoch) != self.assets.links(**handle));
        others
            .map(|(handle, _)| {
                let id = self.assets.id(*handle);
                (id.clone(), self.rule_in(id, epoch))
            })
            .collect()
    }

    /// An asset's upstreams in an epoch: for a deficit, then for a surplus.
    pub fn upstreams_in(&self, id: &AssetId, epoch: Epoch) -> [AssetId; 2] {
        let upstreams = match self.assets.handle(id.as_str()) {
            None => [ROOT_HANDLE; 2],
            Some(handle) => self
                .rules_of(epoch)
                .upstreams(self.assets.links_in(handle, epoch)),
        };
        upstreams.map(|upstream| self.assets.id(upstream).clone())
    }

    /// An asset and everything downstream of it in an epoch.
    pub(crate) fn subtree(&self, top: Handle, epoch: Epoch) -> BTreeSet<Handle> {
        let mut found = BTreeSet::new();
        let mut stack = vec![top];
        while let Some(handle) = stack.pop() {
            if found.insert(handle) {
                let downstream = self.assets.get(handle).downstream.iter().copied();
                stack.extend(downstream.filter(|below| self.links_in(*below, epoch).names(handle)));
            }
        }
        found
    }

    /// An asset's own contracts that are served in `epoch`, in merit order, each with what it booked there
    /// already.
    pub(crate) fn served(&self, owner: Handle, epoch: Epoch) -> Vec<(&Contract, i128)> {
        let own = self.assets.get(owner).contracts.iter();
        let mut served: Vec<&Record> = own
            .map(|number| self.contracts.get(*number))
            .filter(|record| record.served_in(epoch))
            .collect();
        served.sort_by(|a, b| a.rank_in(epoch).cmp(&b.rank_in(epoch)));
        let booked = |record: &Record| record.booked.get(epoch).unwrap_or(0);
        served
            .into_iter()
            .map(|record| (&record.contract, booked(record)))
            .collect()
    }
}

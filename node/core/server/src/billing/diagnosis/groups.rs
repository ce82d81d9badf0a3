//! Finds the energy that a group and one of its members have both bought, or both sold.

use std::collections::{BTreeMap, BTreeSet};

use ledger::model::contract::Delivery;
use ledger::{AssetId, Epoch, ROOT};

use super::active_ppa::ActivePpa;
use super::case::Case;
use super::found::{Finding, Found, Reranking};
use super::sides::{Dependency, Sides};
use super::survey::{Meter, meters_of};
use crate::archive::observations::Observations;
use crate::base::epoch_set::EpochSet;

/// The groups that a bill depends on, and whose members trade too.
pub(super) struct Suspects<'a> {
    /// Each group with all assets at and below it.
    members: BTreeMap<AssetId, Vec<Meter>>,
    /// The groups with too many members, of which only the nearest are listed.
    incomplete: BTreeSet<AssetId>,
    /// The PPAs of all those assets that are active in the period.
    ppas: Vec<ActivePpa<'a>>,
}

impl<'a> Suspects<'a> {
    pub(super) fn of(case: &Case<'a>, sides: &Sides<'_>) -> Suspects<'a> {
        let mut suspects = Suspects {
            members: BTreeMap::new(),
            incomplete: BTreeSet::new(),
            ppas: Vec::new(),
        };
        // Until a bill is final, its deliveries may still follow other values. Rules 1 don't serve by need.
        if !case.proof.is_some_and(|proof| proof.is_final()) || case.ledger.rules() < 2 {
            return suspects;
        }

        for dependency in &sides.dependencies {
            for group in groups_of(case, sides, dependency) {
                if suspects.members.contains_key(&group) {
                    continue;
                }

                let (members, outcome) = meters_of(case, &group);
                if outcome.is_err() {
                    suspects.incomplete.insert(group.clone());
                }
                suspects.members.insert(group, members);
            }
        }
        if suspects.members.is_empty() {
            return suspects;
        }

        let all = BTreeSet::from_iter(suspects.members.values().flatten().map(|member| &member.id));
        suspects.ppas = ActivePpa::involving(case.ppas, &all);
        suspects.ppas.retain(|ppa| ppa.is_active_within(&case.period));

        let traders = BTreeSet::from_iter(suspects.ppas.iter().flat_map(|ppa| [ppa.seller, ppa.buyer]));
        suspects.members.retain(|group, members| {
            let mut below = members.iter().filter(|member| member.id != *group);
            traders.contains(group) && below.any(|member| traders.contains(&member.id))
        });
        suspects
    }

    /// Plans to observe what the groups and their members traded.
    pub(super) fn watch(&self, case: &Case<'_>, observations: &mut Observations) {
        if self.members.is_empty() {
            return;
        }

        for (group, members) in &self.members {
            // An asset has two upstreams, so it can be listed twice.
            let mut linked = BTreeMap::<u32, EpochSet>::new();
            for member in members {
                linked.entry(member.number).or_default().include(&member.epochs);
            }
            if let Some(number) = case.ledger.asset_number(group) {
                observations.groups.watch(number, linked.into_iter().collect());
            }
        }

        let versions = self.ppas.iter().flat_map(|ppa| ppa.stored.versions());
        let ids = BTreeSet::from_iter(versions.map(|version| &version.id));
        let numbered = (0..).map_while(|number| Some((number, case.ledger.terms_numbered(number)?)));
        for (number, terms) in numbered.filter(|(_, terms)| ids.contains(&terms.id)) {
            observations.groups.add_contract(number, terms);
        }
    }

    /// A finding for each of a group's PPAs that may have delivered the energy that counts twice.
    pub(super) fn findings(
        &self,
        case: &Case<'_>,
        sides: &Sides<'_>,
        observations: &Observations,
    ) -> Vec<Found> {
        let mut found = Vec::new();
        if self.members.is_empty() {
            return found;
        }

        for dependency in &sides.dependencies {
            for group in groups_of(case, sides, dependency) {
                let number = case.ledger.asset_number(&group);
                let Some(observed) = number.and_then(|number| observations.groups.get(number)) else {
                    continue;
                };

                for ppa in self
                    .ppas
                    .iter()
                    .filter(|ppa| ppa.terms.delivery != Delivery::Firm)
                {
                    let twice = if *ppa.buyer == group && ppa.depends_on(ppa.buyer) {
                        &observed.bought_twice
                    } else if *ppa.seller == group {
                        &observed.sold_twice
                    } else {
                        continue;
                    };
                    let epochs = twice.intersection(&dependency.epochs).intersection(&ppa.active);
                    if epochs.is_empty() {
                        continue;
                    }

                    // The members that were left out may have needed that energy.
                    if self.incomplete.contains(&group) {
                        found.push(Found::own(None, Finding::Unchecked));
                    } else {
                        let finding = Finding::CountedTwice(Box::new(self.reranking(ppa, &epochs)));
                        found.push(sides.found_at(case, dependency.stop, finding));
                    }
                }
            }
        }
        found
    }

    /// How to serve a group's PPA after those of its members, from the first of these epochs on.
    fn reranking(&self, ppa: &ActivePpa<'_>, epochs: &EpochSet) -> Reranking {
        let first = epochs.span().start;
        let terms = ppa.stored.terms_in(Epoch::new(first).unwrap_or_default());
        let rest = ppa.active.within(first..u64::MAX);
        let is_plain = rest.ranges().len() == 1
            && terms.id == ppa.stored.newest().id
            && terms.energy_total.is_none()
            && !ppa.is_in_pool();

        let worst_of = |ppa: &ActivePpa<'_>| {
            ppa.stored
                .priorities()
                .iter()
                .map(|(_, priority)| *priority)
                .max()
        };
        Reranking {
            ppa: ppa.terms.id.clone(),
            terms: terms.clone(),
            affected: epochs.span(),
            end: rest.span().end,
            priority: self.ppas.iter().filter_map(worst_of).max().unwrap_or(0) + 1,
            is_plain,
        }
    }
}

/// The groups whose double counting would change what a side buys or sells: the side itself, and for a
/// reseller those above it.
fn groups_of(case: &Case<'_>, sides: &Sides<'_>, dependency: &Dependency<'_>) -> BTreeSet<AssetId> {
    let side = dependency.side;
    let mut groups = BTreeSet::new();
    if !case.ledger.downstream(side).is_empty() {
        groups.insert(side.clone());
    }

    let mut unvisited = Vec::from_iter(sides.resellers.contains(side).then(|| side.clone()));
    while let Some(asset) = unvisited.pop() {
        for (_, rule) in case.ledger.rule_history(&asset) {
            for upstream in [rule.from, rule.to].into_iter().flatten() {
                if upstream != *ROOT && groups.insert(upstream.clone()) {
                    unvisited.push(upstream);
                }
            }
        }
    }
    groups
}

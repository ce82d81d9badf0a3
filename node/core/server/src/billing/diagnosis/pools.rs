//! Finds the pools that rules before 6 have let break (docs/internals/rules.md, "Whole pools").

use std::collections::{BTreeMap, BTreeSet};

use ledger::model::contract::pool::{Crowded, Member, Pool};
use ledger::{AssetId, ContractId};

use super::case::Case;
use super::found::{Finding, Found};
use crate::base::epoch_set::EpochSet;

/// For each owner of pools: the billed asset's first PPA that has a flaw, and the epochs in which any has it.
#[derive(Default)]
struct Flawed<'a>(BTreeMap<&'a AssetId, (&'a ContractId, EpochSet)>);

impl<'a> Flawed<'a> {
    fn add(&mut self, member: &Member<'a>, epochs: &EpochSet) {
        if epochs.is_empty() {
            return;
        }
        let first = (&member.terms.id, EpochSet::default());
        let (_, all) = self.0.entry(&member.terms.asset).or_insert(first);
        all.include(epochs);
    }

    fn into_found(self, finding: fn(EpochSet) -> Finding) -> impl Iterator<Item = Found> {
        let all = self.0.into_values();
        all.map(move |(ppa, epochs)| Found::own(Some(ppa), finding(epochs)))
    }
}

pub(super) fn of(case: &Case<'_>) -> Vec<Found> {
    let pooled = case.active_ppas.iter().filter(|ppa| ppa.is_in_pool());
    let owners = BTreeSet::from_iter(pooled.map(|ppa| &ppa.terms.asset));
    if owners.is_empty() {
        return Vec::new();
    }

    let mut members = Vec::new();
    let mut older = Vec::new();
    for place in 0..case.ppas.len() {
        let record = case.ppas.at(place);
        if let Some(member) = Member::of(record)
            && owners.contains(&member.terms.asset)
        {
            // A newer PPA is outside its owner's pool only if somebody asked for that.
            if case.ledger.predates_rules_6(record) {
                older.push(member.clone());
            }
            members.push(member);
        }
    }
    let excess = Crowded::by_shares(members.iter());
    let apart = served_apart(&older);

    let mut exceeding = Flawed::default();
    let mut split = Flawed::default();
    let is_own =
        |member: &&Member<'_>| member.terms.asset == *case.asset || member.terms.partner == *case.asset;
    for member in members.iter().filter(is_own) {
        for mut stay in member.served() {
            stay.epochs = stay.epochs.start.max(case.period.start)..stay.epochs.end.min(case.period.end);
            if stay.epochs.is_empty() {
                continue;
            }

            exceeding.add(member, &excess.during(&stay).collect());
            if let Some(epochs) = apart.get(&stay.pool) {
                split.add(member, &epochs.within(stay.epochs));
            }
        }
    }

    let exceeding = exceeding.into_found(Finding::ExcessShares);
    exceeding.chain(split.into_found(Finding::SplitPool)).collect()
}

/// The epochs in which each pool is served beside another that differs from it only in its priority.
fn served_apart<'a>(members: &[Member<'a>]) -> BTreeMap<Pool<'a>, EpochSet> {
    let mut served = BTreeMap::<Pool<'a>, EpochSet>::new();
    for stay in members.iter().flat_map(Member::served) {
        served.entry(stay.pool).or_default().include(&stay.epochs.into());
    }

    let kind = |pool: &Pool<'a>| (pool.owner, pool.direction, pool.is_fixed);
    let mut once = BTreeMap::<_, EpochSet>::new();
    let mut twice = BTreeMap::<_, EpochSet>::new();
    for (pool, epochs) in &served {
        let seen = once.entry(kind(pool)).or_default();
        twice
            .entry(kind(pool))
            .or_default()
            .include(&seen.intersection(epochs));
        seen.include(epochs);
    }

    for (pool, epochs) in &mut served {
        *epochs = epochs.intersection(&twice[&kind(pool)]);
    }
    served
}

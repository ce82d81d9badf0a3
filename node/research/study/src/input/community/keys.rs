//! The sharing keys over time: who may buy shared energy on a day, in which group, and with which share.

use std::collections::{BTreeMap, BTreeSet};

use jiff::civil::Date;

use super::period::{Period, first_excess};
use super::terms::SharingTerms;
use super::{Community, SharingKey};
use crate::CommunityError;
use crate::input::quantity::WHOLE;

/// A member's place in a sharing key. It counts only during the membership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Buyer {
    /// The member's index.
    pub(crate) member: usize,
    /// Group 0 is served first.
    pub(crate) group: usize,
    /// In millionths; `None` under a dynamic key.
    pub(crate) share: Option<u32>,
}

/// The sharing key of a period.
pub(crate) struct DatedKey {
    pub(crate) period: Period,
    pub(crate) kind: SharingKey,
    /// In the order of the members.
    pub(crate) buyers: Vec<Buyer>,
    /// The entry of `at` that last set `key` or `shares`.
    entry: Option<usize>,
}

impl Community {
    /// Returns the keys in the order of time. They cover all days, unless the community does not share.
    pub(crate) fn keys(&self) -> Vec<DatedKey> {
        let Some(sharing) = &self.sharing else {
            return Vec::new();
        };
        let mut changes = BTreeSet::new();
        for (_, change) in &sharing.key_changes {
            changes.extend(change.period.from);
            changes.extend(change.period.until.and_then(|last| last.tomorrow().ok()));
        }
        let firsts = [None].into_iter().chain(changes.iter().copied().map(Some));
        let lasts = changes.iter().map(|day| day.yesterday().ok()).chain([None]);
        let key = |(from, until)| self.key(sharing, Period { from, until });
        firsts.zip(lasts).map(key).collect()
    }

    fn key(&self, sharing: &SharingTerms, period: Period) -> DatedKey {
        let no_shares = BTreeMap::new();
        let mut kind = sharing.key;
        let mut shares = &sharing.shares;
        let mut first = &sharing.first;
        let mut entry = None;
        for (index, change) in &sharing.key_changes {
            if !change.period.contains(period.from.unwrap_or(Date::MIN)) {
                continue;
            }
            if change.key == Some(SharingKey::Dynamic) {
                shares = &no_shares;
            }
            if change.key.is_some() || change.shares.is_some() {
                entry = Some(*index);
            }
            kind = change.key.unwrap_or(kind);
            shares = change.shares.as_ref().unwrap_or(shares);
            first = change.first.as_ref().unwrap_or(first);
        }
        let names = self.member.iter().map(|member| &member.name);
        let buyers = names.enumerate().map(|(member, name)| Buyer {
            member,
            group: first
                .iter()
                .position(|group| group.contains(name))
                .unwrap_or(first.len()),
            share: shares.get(name).map(|share| share.0),
        });
        let buyers = buyers
            .filter(|buyer| kind == SharingKey::Dynamic || buyer.share.is_some())
            .collect();
        DatedKey {
            period,
            kind,
            buyers,
            entry,
        }
    }

    /// Returns the buyers of one key after another, each with the days on which the key applies and it is a
    /// member.
    pub(crate) fn dated_buyers(&self) -> Vec<(Buyer, Period)> {
        let mut keys = self.keys();
        if let Some(operation) = &self.operation {
            // The order of the pool's contracts in the cluster, which breaks ties in rounding.
            let joins = |buyer: &Buyer| {
                self.member[buyer.member]
                    .terms
                    .period
                    .from
                    .max(Some(operation.from.0))
            };
            for key in &mut keys {
                key.buyers.retain(|buyer| buyer.share != Some(0));
                key.buyers.sort_by_key(joins);
            }
        }
        keys.iter().flat_map(|key| self.buyers_of(key)).collect()
    }

    fn buyers_of(&self, key: &DatedKey) -> impl Iterator<Item = (Buyer, Period)> {
        let dated = move |buyer: &Buyer| (*buyer, key.period.overlap(self.member[buyer.member].terms.period));
        key.buyers.iter().map(dated)
    }

    pub(super) fn check_keys(&self) -> Result<(), CommunityError> {
        for key in self.keys() {
            let shares = self
                .buyers_of(&key)
                .filter_map(|(buyer, period)| Some((period, i64::from(buyer.share?))));
            let shares: Vec<(Period, i64)> = shares.collect();
            let (word, field, message) = match (key.kind, first_excess(&shares, WHOLE)) {
                (SharingKey::Fixed, _) if shares.is_empty() => (
                    "fixed",
                    "key",
                    "a fixed key needs shares, as in shares = { Huber = \"30 %\" }".to_owned(),
                ),
                (SharingKey::Dynamic, _) if !shares.is_empty() => (
                    "shares",
                    "shares",
                    "`shares` requires key = \"fixed\"; a dynamic key shares by need".to_owned(),
                ),
                (_, Some((day, total))) => {
                    let on = day.map(|day| format!(" on {day}")).unwrap_or_default();
                    let [total, excess] = [total, total - WHOLE].map(|share| share as f64 / 1e4);
                    let message = format!(
                        "the shares add up to {total} %{on}; the limit is 100 %, so lower them by {excess} percentage points"
                    );
                    ("shares", "shares", message)
                }
                _ => continue,
            };
            let entry = key.entry.map(|index| format!("at.{index}.")).unwrap_or_default();
            return Err(CommunityError::about(word, message).at(format!("sharing.{entry}{field}")));
        }
        Ok(())
    }
}

//! Which pool a shared contract is in, epoch by epoch (docs/internals/rules.md, "Pools").

use super::{Delivery, Direction, Record, Status, Terms, TermsHistory, WHOLE_SHARE};
use crate::base::units::{EPOCHS, Epoch};
use crate::model::asset::AssetId;
use std::collections::BTreeMap;
use std::ops::Range;

/// What the contracts of one pool have in common.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Pool<'a> {
    /// The owner of its contracts.
    pub owner: &'a AssetId,
    /// Whether the owner sells or buys.
    pub direction: Direction,
    /// Whether it has fixed shares, or divides by need.
    pub is_fixed: bool,
    /// Its place in the owner's merit order.
    pub priority: i64,
}

/// Consecutive epochs that a contract spends in one pool. There is at least one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stay<'a> {
    /// The pool.
    pub pool: Pool<'a>,
    /// The epochs.
    pub epochs: Range<u64>,
}

/// A shared contract, as it is or as a change would leave it.
#[derive(Clone, Debug)]
pub struct Member<'a> {
    /// The terms of its first version.
    pub terms: &'a Terms,
    /// In millionths.
    share: Option<u32>,
    validity: Range<u64>,
    history: TermsHistory,
}

impl<'a> Member<'a> {
    /// `None` unless the contract is shared.
    pub fn of(record: &'a Record) -> Option<Member<'a>> {
        let contract = &record.contract;
        let mut member = Member::new(&contract.terms, contract.status, contract.priority)?;
        if let Some(history) = &record.history {
            member.history = TermsHistory::clone(history);
        }
        Some(member)
    }

    /// A contract that is yet to be added; `None` unless it is shared.
    pub(crate) fn new(terms: &'a Terms, status: Status, priority: i64) -> Option<Member<'a>> {
        let Delivery::Shared { share } = terms.delivery else {
            return None;
        };
        Some(Member {
            terms,
            share,
            validity: terms.validity(),
            history: TermsHistory::constant(status, priority),
        })
    }

    /// The member with this `valid_from` in its terms.
    pub(crate) fn starting(mut self, first: Epoch) -> Member<'a> {
        self.validity.start = first.get();
        self
    }

    /// The member with this status from an epoch on.
    pub(crate) fn with_status(mut self, status: Status, valid_from: Epoch) -> Member<'a> {
        self.history.set_status(status, valid_from);
        self
    }

    /// The member with this priority from an epoch on.
    pub(crate) fn with_priority(mut self, priority: i64, valid_from: Epoch) -> Member<'a> {
        self.history.priority.set(valid_from, priority);
        self
    }

    /// The epochs within its terms in which it isn't cancelled. It keeps its place in them even while it is
    /// only proposed, or suspended.
    pub(crate) fn lifetime(&self) -> Range<u64> {
        let end = self.history.end.map_or(EPOCHS, Epoch::get);
        self.validity.start..self.validity.end.min(end)
    }

    /// The pool that its terms and priority give it in an epoch, which need not be in its lifetime.
    pub(crate) fn pool_in(&self, epoch: u64) -> Pool<'a> {
        let epoch = Epoch::new(epoch.min(EPOCHS - 1)).unwrap_or_default();
        self.pool_at(*self.history.priority.at(epoch))
    }

    /// Whether the two have the same pool in any epoch, even outside their lifetimes.
    pub(crate) fn ever_has_place_of(&self, other: &Member<'a>) -> bool {
        let mut own = self.history.priority.within((0, EPOCHS));
        own.any(|(priority, epochs)| {
            let mut others = other.history.priority.within(epochs);
            others.any(|(of_other, _)| other.pool_at(*of_other) == self.pool_at(*priority))
        })
    }

    fn pool_at(&self, priority: i64) -> Pool<'a> {
        Pool {
            owner: &self.terms.asset,
            direction: self.terms.direction,
            is_fixed: self.share.is_some(),
            priority,
        }
    }

    /// Its pools in those of these epochs that are in its lifetime, in order of time.
    pub(crate) fn stays(&self, epochs: Range<u64>) -> impl Iterator<Item = Stay<'a>> {
        let lifetime = self.lifetime();
        let bounds = (epochs.start.max(lifetime.start), epochs.end.min(lifetime.end));
        let priorities = self.history.priority.within(bounds);
        priorities.map(|(priority, (first, end))| Stay {
            pool: self.pool_at(*priority),
            epochs: first..end,
        })
    }

    /// Its pools in the epochs in which it is served, in order of time.
    pub fn served(&self) -> impl Iterator<Item = Stay<'a>> {
        let statuses = self.history.status.within((0, EPOCHS));
        let active = statuses.filter(|(status, _)| **status == Status::Active);
        active.flat_map(|(_, (first, end))| self.stays(first..end))
    }

    /// Its share in millionths, less the one that rounding may have added, as in six times 0.166667.
    pub(crate) fn least_share(&self) -> u32 {
        self.share.unwrap_or(0).saturating_sub(1)
    }
}

/// The epochs in which some sum over each pool's members reaches a bound.
#[derive(Debug)]
pub struct Crowded<'a>(BTreeMap<Pool<'a>, Vec<Range<u64>>>);

impl<'a> Crowded<'a> {
    /// Where the fixed shares of the served contracts exceed 100 %, beyond rounding.
    pub fn by_shares<'m>(members: impl Iterator<Item = &'m Member<'a>>) -> Crowded<'a>
    where
        'a: 'm,
    {
        let weighted = members.flat_map(|member| member.served().map(|stay| (stay, member.least_share())));
        Crowded::at(WHOLE_SHARE, weighted)
    }

    /// Where a pool has more than one member.
    pub(crate) fn by_members<'m>(members: impl Iterator<Item = &'m Member<'a>>) -> Crowded<'a>
    where
        'a: 'm,
    {
        let stays = members.flat_map(|member| member.stays(0..EPOCHS));
        Crowded::at(2, stays.map(|stay| (stay, 1)))
    }

    fn at(bound: u32, weighted: impl Iterator<Item = (Stay<'a>, u32)>) -> Crowded<'a> {
        // By pool and epoch: how much the sum changes there.
        let mut changes = BTreeMap::<Pool<'a>, BTreeMap<u64, i64>>::new();
        for (Stay { pool, epochs }, weight) in weighted {
            let of_pool = changes.entry(pool).or_default();
            *of_pool.entry(epochs.start).or_default() += i64::from(weight);
            *of_pool.entry(epochs.end).or_default() -= i64::from(weight);
        }

        let mut crowded = BTreeMap::<_, Vec<_>>::new();
        for (pool, of_pool) in changes {
            let mut sum = 0;
            let mut previous = 0;
            for (epoch, change) in of_pool {
                if sum >= i64::from(bound) {
                    crowded.entry(pool).or_default().push(previous..epoch);
                }
                sum += change;
                previous = epoch;
            }
        }
        Crowded(crowded)
    }

    /// The epochs of a stay in which its pool is crowded, in order of time.
    pub fn during(&self, stay: &Stay<'a>) -> impl Iterator<Item = Range<u64>> {
        let Range { start, end } = stay.epochs;
        let all = self.0.get(&stay.pool).map_or(&[][..], Vec::as_slice);
        let later = &all[all.partition_point(|epochs| epochs.end <= start)..];
        let overlapping = later.iter().take_while(move |epochs| epochs.start < end);
        overlapping.map(move |epochs| epochs.start.max(start)..epochs.end.min(end))
    }
}

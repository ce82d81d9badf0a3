//! Shares the surplus among members, one priority group after another.
//!
//! This is a fast special case of the ledger's allocation: the shared contracts of a group to which all
//! members deliver their surplus.

use std::collections::BTreeMap;

use allocation::apportion;

use super::quarter::{Position, prorate};
use crate::input::community::keys::Buyer;

/// Shares are given in millionths.
const FULL_SHARE: i64 = 1_000_000;

/// Members who are served together.
#[derive(Clone, Default)]
pub(crate) struct Pool {
    members: Vec<usize>,
    /// Their shares; none if they share by need.
    shares: Vec<i64>,
    /// Buffers for apportioning, in the order of `members`.
    weights: Vec<i64>,
    parts: Vec<i64>,
}

impl Pool {
    /// The groups of these buyers, the first to be served first.
    pub(crate) fn all<'a>(buyers: impl Iterator<Item = &'a Buyer>) -> Vec<Self> {
        let mut groups = BTreeMap::<usize, Self>::new();
        for buyer in buyers {
            let pool = groups.entry(buyer.group).or_default();
            pool.members.push(buyer.member);
            pool.shares.extend(buyer.share.map(i64::from));
        }
        groups.into_values().collect()
    }

    /// Gives each member its part of `available`, and returns the total taken.
    pub(crate) fn share(&mut self, available: i64, epoch: u64, members: &mut [Position]) -> i64 {
        let needs = |member: &usize| members[*member].pool_need();
        let total = if self.shares.is_empty() {
            self.weights.clear();
            self.weights.extend(self.members.iter().map(needs));
            let needed = self.weights.iter().sum();
            if available >= needed {
                // Nothing to apportion: every need is met.
                for (member, need) in self.members.iter().zip(&self.weights) {
                    members[*member].shared = *need;
                }
                return needed;
            }
            available
        } else {
            self.weights.clone_from(&self.shares);
            self.covered_by_shares(available)
        };

        apportion(total, &self.weights, epoch, &mut self.parts);
        // A fixed share can exceed the member's need. The rest stays available to later groups.
        let mut taken = 0;
        for (member, part) in self.members.iter().zip(&self.parts) {
            let member = &mut members[*member];
            member.shared = member.pool_need().min(*part);
            taken += member.shared;
        }
        taken
    }

    /// Returns the part of `available` that the fixed shares add up to.
    fn covered_by_shares(&self, available: i64) -> i64 {
        let sum: i64 = self.shares.iter().sum();

        // Shares that miss 1 only by rounding, such as three times 0.333333, count as 1.
        let is_all = FULL_SHARE - sum < i64::try_from(self.shares.len()).unwrap_or(FULL_SHARE);
        if is_all {
            available
        } else {
            prorate(available, sum, FULL_SHARE)
        }
    }
}

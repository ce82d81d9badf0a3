//! What has been billed for each month and member, before rounding.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::calendar::Month;
use crate::error::Error;
use crate::stored::Stored;

/// A member's watt-hours traded, and its amounts in millionths of the currency.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Due {
    pub(crate) bought: i64,
    pub(crate) sold: i64,
    /// The net amount for the traded energy.
    pub(crate) energy: i64,
    pub(crate) fees: i64,
    pub(crate) vat: i64,
}

impl Due {
    /// Combines each figure with the other's.
    pub(crate) fn combine(self, other: Self, operation: fn(i64, i64) -> Option<i64>) -> Result<Self, Error> {
        let combine = |own, other| operation(own, other).ok_or(Error::TooLarge);
        Ok(Self {
            bought: combine(self.bought, other.bought)?,
            sold: combine(self.sold, other.sold)?,
            energy: combine(self.energy, other.energy)?,
            fees: combine(self.fees, other.fees)?,
            vat: combine(self.vat, other.vat)?,
        })
    }
}

/// What one run has billed, or the sum of several.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Billed {
    pub(crate) currency: String,
    pub(crate) last_month: Option<Month>,
    /// By member id.
    pub(crate) members: BTreeMap<String, BTreeMap<Month, Due>>,
}

impl Stored for Billed {
    const KIND: &'static str = "billed-amounts";
}

impl Billed {
    /// Adds the [changes](crate::RunResult::changes) of the next run.
    pub fn add(&mut self, changes: &Self) -> Result<(), Error> {
        if changes.last_month <= self.last_month {
            return Err(Error::Run(
                "billing runs must be added once each, oldest first".to_owned(),
            ));
        }

        for (member, months) in &changes.members {
            let own = self.members.entry(member.clone()).or_default();
            for (month, change) in months {
                let due = own.entry(*month).or_default();
                *due = due.combine(*change, i64::checked_add)?;
            }
        }

        self.currency.clone_from(&changes.currency);
        self.last_month = changes.last_month;
        Ok(())
    }

    /// Returns the month of the last run.
    pub fn last_month(&self) -> Option<Month> {
        self.last_month
    }

    /// Returns the months from the first with an amount to that of the last run.
    pub fn months(&self) -> impl Iterator<Item = Month> + use<> {
        let last = self.last_month;
        let first = self
            .members
            .values()
            .filter_map(|months| months.keys().next().copied())
            .min();
        std::iter::successors(first.or(last), move |month| {
            (Some(*month) < last).then(|| month.next())
        })
    }

    /// Returns a member's sum over all months.
    pub(crate) fn total(&self, member: &str) -> Result<Due, Error> {
        let mut months = self.members.get(member).into_iter().flat_map(BTreeMap::values);
        months.try_fold(Due::default(), |sum, due| sum.combine(*due, i64::checked_add))
    }
}

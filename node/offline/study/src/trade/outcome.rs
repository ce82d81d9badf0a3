//! The outcome of one variant: totals per member, per quarter-hour and per agreement.

use std::cmp::Reverse;

use crate::details::Details;

/// What one member's quarter-hours add up to. Energy in watt-hours, money in millionths of the currency.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Account {
    /// Used in all.
    pub used: i64,
    /// Produced in all.
    pub made: i64,
    /// Used while it was produced, without passing a meter of the grid.
    pub own_use: i64,
    /// From other members.
    pub bought: i64,
    /// To other members.
    pub sold: i64,
    /// From the supplier.
    pub from_grid: i64,
    /// To the supplier.
    pub to_grid: i64,
    /// Most from the supplier in a quarter-hour.
    pub peak: i64,
    /// Grams of CO2 of what was used.
    pub co2: i64,
    /// Owed in all; negative if earned.
    pub bill: i64,
    /// Paid to other members, without fees.
    pub paid: i64,
    /// Received from other members.
    pub received: i64,
}

/// The community's totals in one quarter-hour, in watt-hours.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct QuarterHour {
    /// Used by all.
    pub used: i64,
    /// Produced by all.
    pub made: i64,
    /// Delivered by one member to another, or shared.
    pub traded: i64,
    /// From the supplier.
    pub from_grid: i64,
    /// To the supplier.
    pub to_grid: i64,
}

/// What an agreement delivered.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Traded {
    /// Watt-hours.
    pub energy: i64,
    /// Millionths of the currency.
    pub value: i64,
}

/// The outcome of one variant.
#[derive(Clone, Debug, Default)]
pub struct Outcome {
    /// By member, as in the community.
    pub accounts: Vec<Account>,
    /// By quarter-hour, from the first on.
    pub quarters: Vec<QuarterHour>,
    /// By agreement, as in the community.
    pub agreements: Vec<Traded>,
}

impl Account {
    /// Books a payment to other members.
    pub(super) fn pay(&mut self, value: i64) {
        self.bill += value;
        self.paid += value;
    }

    /// Books a payment from other members.
    pub(super) fn receive(&mut self, value: i64) {
        self.bill -= value;
        self.received += value;
    }

    /// Adds what came after. Peaks don't add up: the higher one counts.
    pub(crate) fn add(&mut self, later: &Self) {
        self.used += later.used;
        self.made += later.made;
        self.own_use += later.own_use;
        self.bought += later.bought;
        self.sold += later.sold;
        self.from_grid += later.from_grid;
        self.to_grid += later.to_grid;
        self.peak = self.peak.max(later.peak);
        self.co2 += later.co2;
        self.bill += later.bill;
        self.paid += later.paid;
        self.received += later.received;
    }
}

impl Outcome {
    /// Returns what the report ranks variants by: the least unserved energy, since a cut is no saving, and
    /// then the saving in the currency's minor unit.
    pub(crate) fn rank(&self, details: &Details, baseline: &Self, currency: &str) -> (Reverse<i64>, i64) {
        let unserved = (0..self.accounts.len()).map(|member| {
            let [unserved, _] = details.cut(member);
            unserved
        });

        let millionths_per_unit = 10_i64.pow(6 - billing::currency::decimals(currency));
        let saving =
            (baseline.bill() - self.bill() + millionths_per_unit / 2).div_euclid(millionths_per_unit);
        (Reverse(unserved.sum()), saving)
    }

    /// Returns the sum of all bills.
    pub(crate) fn bill(&self) -> i64 {
        self.accounts.iter().map(|account| account.bill).sum()
    }

    /// Adds what came after.
    pub(crate) fn add(&mut self, later: Self) {
        self.quarters.extend(later.quarters);
        for (own, later) in self.agreements.iter_mut().zip(later.agreements) {
            own.energy += later.energy;
            own.value += later.value;
        }
        for (own, later) in self.accounts.iter_mut().zip(&later.accounts) {
            own.add(later);
        }
    }
}

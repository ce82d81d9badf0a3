//! The outcome of one variant: totals per member, per quarter-hour and per agreement, and what the tables
//! and the report show besides.

use std::cmp::Reverse;

use serde_json::{Map, Value};

use super::coverage::Coverage;
use super::line_results::LineResults;
use crate::table::Columns;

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

/// What the community as a whole exchanged with the grid, in watt-hours. With lines, it is what the root
/// carried.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct NetFlow {
    pub(crate) imported: i64,
    pub(crate) exported: i64,
    /// The largest import in a quarter-hour.
    pub(crate) peak: i64,
    /// Of the imports, in grams.
    pub(crate) co2: i64,
}

/// The outcome of one variant. The tables show whatever further columns it has; a column that only some
/// variants have is empty for the others.
#[derive(Clone, Debug, Default)]
pub struct Outcome {
    /// By member, as in the community.
    pub accounts: Vec<Account>,
    /// By quarter-hour, from the first on.
    pub quarters: Vec<QuarterHour>,
    /// By agreement, as in the community.
    pub agreements: Vec<Traded>,
    pub(crate) coverage: Coverage,
    /// By member, if there are batteries: the watt-hours that its cars charged, less what they fed back.
    pub(crate) car_use: Vec<i64>,
    /// By member, if there are batteries: the watt-hours that its flexible loads drew.
    pub(crate) flexible_use: Vec<i64>,
    /// By member, if there are batteries: the watt-hours in its cars and flexible loads at the end, less
    /// those at the start.
    pub(crate) car_charge: Vec<i64>,
    /// By member, if there are batteries: the watt-hours that its stationary ones delivered from their
    /// initial charge.
    pub(crate) initial_delivery: Vec<i64>,
    /// By member, if there are flexible loads: the metered watt-hours that they drew in another quarter-hour.
    pub(crate) shifted: Vec<i64>,
    pub(crate) lines: Option<LineResults>,
    pub(crate) net_flow: NetFlow,
    /// By member: the bill and the unserved energy without trading, if they were computed with the variant's
    /// own battery schedules.
    pub(crate) untraded: Option<Vec<(i64, i64)>>,
    /// The checksum of what a mechanism sees.
    pub(crate) mechanism_inputs: u64,
    /// If own trades or orders leave imbalance: its watt-hours, and the first epoch and member with any.
    pub(crate) unbacked: Option<(i64, (u64, usize))>,
    /// Further columns of `variants`, with one row.
    pub(crate) variant_columns: Columns,
    /// Further columns of `members`, with a row for each member.
    pub(crate) member_columns: Columns,
    /// Further columns of `quarters`, with a row for each quarter-hour.
    pub(crate) quarter_columns: Columns,
    /// What a reader must know. A note that several variants have is shown once.
    pub(crate) notes: Vec<String>,
    /// Why the variant's figures may not be what they seem.
    pub(crate) warnings: Vec<String>,
    /// A price between members that seems to have the wrong unit.
    pub(crate) suspect_price: Option<crate::input::findings::SuspectPrice>,
    /// The report's script finds this as `details` of the variant.
    pub(crate) report_figures: Map<String, Value>,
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
    /// Whether a member ever has more energy than it uses or stores, even if the lines curtail all of that.
    pub(crate) fn has_surplus(&self, member: usize) -> bool {
        let [_, unused] = self.coverage.remainders[member];
        let [_, curtailed] = self.cut(member);
        self.coverage.supplied[member] + unused + curtailed > 0
    }

    /// Returns the watt-hours that a member's flexible loads drew.
    pub(crate) fn flexible_use_of(&self, member: usize) -> i64 {
        self.flexible_use.get(member).copied().unwrap_or(0)
    }

    /// Returns a member's unserved and curtailed watt-hours.
    pub(crate) fn cut(&self, member: usize) -> [i64; 2] {
        self.lines.as_ref().map_or([0; 2], |lines| lines.members[member])
    }

    /// Returns what the report ranks variants by: the least unserved energy, since a cut is no saving, and
    /// then the saving in the currency's minor unit.
    pub(crate) fn rank(&self, baseline: &Self, currency: &str) -> (Reverse<i64>, i64) {
        let unserved = (0..self.accounts.len()).map(|member| {
            let [unserved, _] = self.cut(member);
            unserved
        });

        let millionths_per_unit = 10_i64.pow(6 - community::currency::decimals(currency));
        let saving =
            (baseline.bill() - self.bill() + millionths_per_unit / 2).div_euclid(millionths_per_unit);
        (Reverse(unserved.sum()), saving)
    }

    /// Returns the sum of all bills.
    pub(crate) fn bill(&self) -> i64 {
        self.accounts.iter().map(|account| account.bill).sum()
    }

    /// Adds the sums of the period that follows. The other fields are set once all periods are added up.
    pub(crate) fn add(&mut self, later: Self) {
        self.coverage.add(&later.coverage);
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

//! The state of one quarter-hour, which the stages of trading pass on to each other.

use std::sync::Arc;

use allocation::flows::EnergyCo2;
use jiff::civil::Date;

use crate::input::community::terms::MemberTerms;
use crate::input::quantity::{Factor, WHOLE};
use crate::input::tariff::{PriceTable, Prices};

/// The quarter-hour that is being traded.
#[derive(Clone)]
pub(crate) struct Quarter {
    pub(super) epoch: u64,
    /// In the community's time zone.
    pub(super) date: Date,
    pub(super) members: Vec<Position>,
    pub(super) terms: Vec<MemberTerms>,
    pub(super) table: Arc<PriceTable>,
    /// By tariff.
    prices: Vec<Prices>,
}

impl Quarter {
    pub(super) fn new(table: Arc<PriceTable>, terms: Vec<MemberTerms>) -> Self {
        Self {
            epoch: 0,
            date: Date::default(),
            members: vec![Position::default(); terms.len()],
            prices: vec![Prices::default(); table.tariffs.len()],
            terms,
            table,
        }
    }

    /// Moves to an epoch of the timeline.
    pub(super) fn begin(&mut self, epoch: u64) {
        self.epoch = epoch;
        self.date = self.table.timeline.day(epoch).date;
        for (tariff, prices) in self.prices.iter_mut().enumerate() {
            *prices = self.table.of_tariff(tariff, epoch);
        }
    }

    /// Returns a member's prices.
    pub(super) fn prices(&self, member: usize) -> &Prices {
        &self.prices[self.table.tariff_of[member]]
    }

    /// Returns 1 plus a member's VAT rate.
    pub(super) fn gross(&self, member: usize) -> Factor {
        self.table.gross(member, self.epoch)
    }

    /// Whether a member has joined and not yet left.
    pub(super) fn is_member(&self, member: usize) -> bool {
        self.terms[member].period.contains(self.date)
    }
}

/// A member's position in a quarter-hour, in watt-hours.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Position {
    /// As metered, after any scaling, and without what lines cut.
    pub(super) used: i64,
    pub(super) made: i64,
    /// Drawn by flexible loads, without what lines cut.
    pub(super) flexible: i64,
    /// Produced or discharged, and not used in the house.
    pub(super) offers: i64,
    /// Used or charged, and not produced in the house.
    pub(super) needs: i64,
    /// Grams of CO2 if the grid supplies all of `needs`.
    pub(super) co2: i64,
    /// By agreements and, once sharing is done, at auction.
    pub(super) bought: i64,
    pub(super) sold: i64,
    /// The part of `bought` whose grid fee an agreement has already charged.
    pub(super) fee_paid: i64,
    /// The millionths of the need and the surplus that stay out of sharing.
    pub(super) withheld: i64,
    /// If there is an auction: the need (positive) or surplus that it leaves to sharing.
    pub(super) after_auction: Option<i64>,
    /// From the pool.
    pub(super) shared: i64,
    /// To the pool.
    pub(super) given: i64,
    /// The part of `needs` that other members produced.
    pub(super) covered: i64,
    /// The part of `offers` that other members used.
    pub(super) supplied: i64,
}

/// The watt-hours that a member exchanges with its supplier in a quarter-hour, in one direction at most.
pub(super) struct GridExchange {
    pub(super) from_grid: i64,
    pub(super) to_grid: i64,
}

impl Position {
    /// Returns the use with that of flexible loads.
    pub(super) fn consumed(&self) -> i64 {
        self.used + self.flexible
    }

    /// Returns the need that agreements leave unmet.
    pub(super) fn unmet(&self) -> i64 {
        (self.needs - self.bought).max(0)
    }

    /// Returns the surplus after agreements, or what a firm seller lacks if negative.
    pub(super) fn balance(&self) -> i64 {
        self.offers - self.sold + (self.bought - self.needs).max(0)
    }

    /// Returns the surplus after agreements. A firm seller's shortfall comes from the grid.
    pub(super) fn surplus(&self) -> i64 {
        self.balance().max(0)
    }

    /// Returns the need after agreements, or the surplus if negative.
    pub(super) fn open(&self) -> i64 {
        self.unmet() - self.surplus()
    }

    /// Returns the part of an amount that takes part in sharing.
    pub(super) fn pooled(&self, amount: i64) -> i64 {
        match self.withheld {
            0 => amount,
            withheld => prorate(amount, WHOLE - withheld, WHOLE),
        }
    }

    /// Returns what the member asks of the pool.
    pub(super) fn pool_need(&self) -> i64 {
        self.after_auction
            .map_or_else(|| self.pooled(self.unmet()), |rest| rest.max(0))
    }

    /// Returns what the member offers to the pool.
    pub(super) fn pool_offer(&self) -> i64 {
        self.after_auction
            .map_or_else(|| self.pooled(self.surplus()), |rest| (-rest).max(0))
    }

    /// Returns what the supplier delivers or takes after all trades.
    pub(super) fn grid(&self) -> GridExchange {
        let excess = self.offers - self.needs + self.bought + self.shared - self.sold - self.given;
        GridExchange {
            from_grid: (-excess).max(0),
            to_grid: excess.max(0),
        }
    }

    /// Grams of CO2 of the need that no member's production covered.
    pub(super) fn footprint(&self) -> i64 {
        self.co2 - co2_of_part(self.co2, self.covered, self.needs)
    }
}

/// Returns `amount × part / whole`, rounded towards zero.
pub(super) fn prorate(amount: i64, part: i64, whole: i64) -> i64 {
    match amount.checked_mul(part) {
        Some(product) => product / whole,
        None => i64::try_from(i128::from(amount) * i128::from(part) / i128::from(whole)).unwrap_or(i64::MAX),
    }
}

/// The CO2 that goes with a part of some energy, as the ledger rounds it.
fn co2_of_part(co2: i64, part: i64, energy: i64) -> i64 {
    if co2 == 0 || part == 0 {
        return 0;
    }
    if part == energy {
        return co2;
    }

    // This rounds half up like the general case below, but avoids its 128-bit division.
    if let Some(product @ 0..) = co2.checked_mul(part)
        && energy > 0
    {
        return product / energy + i64::from(product % energy >= energy - energy / 2);
    }
    i64::try_from(EnergyCo2::new(energy, co2).of(part.into())).unwrap_or(i64::MAX)
}

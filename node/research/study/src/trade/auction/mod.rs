//! The stage of the double auction, or of a table of trades in its place (docs/guides/markets.md).
//!
//! [`Auction::clear`] runs before sharing and [`Auction::deliver`] after it, so that sharing sees only what
//! the auction leaves to it and never a fill that the meter doesn't back. Energy is signed: a need or a
//! purchase is positive.

mod bidding;

use std::ops::Range;

use market::auction::{self, MAX_PRICE, Order, Pricing, Side};

use super::quarter::{GridExchange, Quarter};
use super::saved_trades;
use super::totals::Totals;
use crate::CommunityError;
use crate::input::community::Community;
use crate::input::community::rate::Rate;
use crate::input::community::trades::TradesBlock;
use crate::input::meter_values::MeterValues;
use crate::input::quantity::Price;
use crate::input::tariff::{Curve, PriceTable, cost};
use bidding::{Bidding, Magnitude};

/// Rounding a meter's use and production changes their difference by less than this many milliwatt-hours.
const METER_ROUNDING: i64 = 2_000;

/// A community's auction.
#[derive(Clone)]
pub(super) struct Auction {
    mechanism: Mechanism,
    engine: auction::Auction,
    book: Vec<Order>,
    /// By tariff.
    imbalance: Vec<ImbalancePrices>,
    /// By member: purchases less sales. Its orders can't cross, so an auction fills only one side.
    fills: Vec<i64>,
    /// By member: the need beyond what was expected.
    deviations: Vec<i64>,
    /// By member with rounded trades: the milliwatt-hours that rounding added to its fill.
    roundings: Vec<Option<i64>>,
    /// The members whose orders are left out.
    pub(super) excluded: Vec<usize>,
}

/// A tariff's `imbalance_buy` and `imbalance_sell`. Without one, the supplier's usual price applies.
#[derive(Clone)]
struct ImbalancePrices {
    buy: Option<Curve>,
    sell: Option<Curve>,
}

/// What decides the fills.
#[derive(Clone)]
enum Mechanism {
    Orders(Bidding, Pricing),
    Table(TradesBlock),
}

/// Returns the part of `amount` that lies between 0 and `limit`.
fn clamp_towards_zero(amount: i64, limit: i64) -> i64 {
    amount.clamp(limit.min(0), limit.max(0))
}

impl Auction {
    /// Returns `None` if the community has no auction.
    pub(super) fn new(
        community: &Community,
        values: &MeterValues,
        prices: &PriceTable,
    ) -> Result<Option<Self>, CommunityError> {
        let count = community.member.len();
        let mechanism = match (&community.market, &community.trades) {
            (Some(block), _) => Mechanism::Orders(Bidding::new(block, values, count)?, block.pricing()),
            (None, Some(table)) => Mechanism::Table(table.clone()),
            (None, None) => return Ok(None),
        };

        // A bid is made of three rates, each with up to 100 % VAT.
        if prices.largest() > MAX_PRICE / 6 {
            return Err(CommunityError::about(
                "market",
                "the prices are too large for an auction; check their units",
            ));
        }

        let curve = |rate: &Option<Rate<Price>>| {
            rate.as_ref()
                .map(|rate| Curve::new(rate, |price| price.0, values))
                .transpose()
        };
        let mut imbalance = Vec::new();
        for tariff in &community.tariffs {
            imbalance.push(ImbalancePrices {
                buy: curve(&tariff.imbalance_buy)?,
                sell: curve(&tariff.imbalance_sell)?,
            });
        }

        Ok(Some(Self {
            mechanism,
            engine: auction::Auction::default(),
            book: Vec::new(),
            imbalance,
            fills: vec![0; count],
            deviations: vec![0; count],
            roundings: vec![None; count],
            excluded: Vec::new(),
        }))
    }

    /// Returns the watt-hours of the auction's files, and a bound on its own prices.
    pub(super) fn magnitude(&self) -> Magnitude {
        let mut magnitude = match &self.mechanism {
            Mechanism::Orders(bidding, _) => bidding.magnitude(),
            Mechanism::Table(table) => {
                let (energy_wh, largest_price) = table.magnitude();
                Magnitude {
                    energy_wh,
                    largest_price,
                }
            }
        };

        let curves = self
            .imbalance
            .iter()
            .flat_map(|prices| prices.buy.iter().chain(&prices.sell));
        magnitude.largest_price = curves.map(Curve::largest).fold(magnitude.largest_price, i64::max);
        magnitude
    }

    /// Returns a member's deviation in the quarter-hour that was cleared last.
    pub(super) fn deviation(&self, member: usize) -> i64 {
        self.deviations[member]
    }

    /// Returns the epochs that must be traded before `epoch`, for the forecast to know them.
    pub(super) fn history(&self, epoch: u64) -> Range<u64> {
        match &self.mechanism {
            Mechanism::Orders(bidding, _) => bidding.history(epoch),
            Mechanism::Table(_) => epoch..epoch,
        }
    }

    /// Lets these members [submit](Self::submit) their own orders.
    pub(super) fn admit_agents(&mut self, members: &[usize]) {
        let mut agents = members.to_vec();
        agents.sort_unstable();
        if let Mechanism::Orders(bidding, _) = &mut self.mechanism {
            *bidding = Bidding::Agents {
                agents,
                submitted: Vec::new(),
                others: Box::new(bidding.clone()),
            };
        }
    }

    /// Sets the agents' orders for the next quarter-hour: at most one each, within the limits of a file.
    pub(super) fn submit(&mut self, orders: Vec<Order>) {
        if let Mechanism::Orders(Bidding::Agents { submitted, .. }, _) = &mut self.mechanism {
            *submitted = orders;
        }
    }

    /// Returns the book that was cleared last.
    pub(super) fn book(&self) -> &[Order] {
        &self.book
    }

    /// Clears the quarter-hour's book, books the payments, and limits what each member brings to sharing.
    pub(super) fn clear(&mut self, quarter: &mut Quarter, row: &[(u32, u32)], totals: &mut Totals) {
        self.fills.fill(0);
        match &mut self.mechanism {
            Mechanism::Orders(bidding, pricing) => {
                bidding.place(quarter, row, &mut self.book, &mut self.deviations);
                let pricing = *pricing;
                self.clear_book(pricing, quarter.epoch, totals);
            }
            Mechanism::Table(table) => {
                // The checksum is recorded for a mechanism that has just run, and compared for saved trades.
                if table.file.is_none() || table.made_for.is_some() {
                    totals.auction.mechanism_inputs += saved_trades::checksum(quarter);
                }
                pay_trades(table, quarter, &mut self.fills, &mut self.roundings, totals);
            }
        }
        self.leave_to_sharing(quarter);
    }

    /// Whether the fills follow from the user's orders or trades, and not from a forecast.
    fn has_own_orders(&self) -> bool {
        match &self.mechanism {
            Mechanism::Orders(bidding, _) => bidding.is_imported(),
            Mechanism::Table(_) => true,
        }
    }

    fn clear_book(&mut self, pricing: Pricing, epoch: u64, totals: &mut Totals) {
        if !self.excluded.is_empty() {
            self.book
                .retain(|order| !self.excluded.contains(&(order.member as usize)));
        }
        let clearing = self
            .engine
            .clear(&self.book, pricing, epoch)
            .expect("files and magnitudes are checked");

        for ((order, fill), payment) in self.book.iter().zip(clearing.fills).zip(clearing.payments) {
            let member = order.member as usize;
            let account = &mut totals.outcome.accounts[member];
            if order.side == Side::Bid {
                self.fills[member] += fill;
                account.pay(*payment);
            } else {
                self.fills[member] -= fill;
                account.receive(-payment);
            }
        }
        totals.auction.record(&clearing);
    }

    /// Sets what each member brings to sharing. With own orders, it first sets the deviation, which is the
    /// part of a fill that the meter does not back (docs/guides/markets.md, "Forecasts and imbalance").
    fn leave_to_sharing(&mut self, quarter: &mut Quarter) {
        let has_own_orders = self.has_own_orders();
        let members = quarter.members.iter_mut().zip(&self.fills);
        let errors = self.deviations.iter_mut().zip(&mut self.roundings);
        for ((member, fill), (deviation, rounding)) in members.zip(errors) {
            let actual = member.open();
            if has_own_orders {
                *deviation = clamp_towards_zero(*fill, actual) - fill;
                if let Some(rounding) = rounding.take()
                    && is_backed_before_rounding(*fill, rounding, actual)
                {
                    *deviation = 0;
                }
            }

            // Sharing gets what is both there and expected.
            let pooled = member.pool_need() - member.pool_offer();
            let mut rest = clamp_towards_zero(pooled - fill, pooled);
            if *deviation != 0 {
                rest = clamp_towards_zero(member.pooled(actual - *deviation) - fill, rest);
            }
            member.after_auction = Some(rest);
        }
    }

    /// Delivers the fills. Deviations that reach the grid are charged the imbalance price in place of the
    /// supplier's.
    pub(super) fn deliver(&self, quarter: &mut Quarter, totals: &mut Totals) {
        if let Mechanism::Table(table) = &self.mechanism {
            // A member may both buy and sell.
            for trade in table.at(quarter.epoch) {
                quarter.members[trade.buyer].bought += trade.energy;
                quarter.members[trade.seller].sold += trade.energy;
            }
        } else {
            for (member, fill) in quarter.members.iter_mut().zip(&self.fills) {
                member.bought += fill.max(&0);
                member.sold -= fill.min(&0);
            }
        }

        self.settle_imbalance(quarter, totals);
    }

    fn settle_imbalance(&self, quarter: &Quarter, totals: &mut Totals) {
        for (index, deviation) in self.deviations.iter().enumerate() {
            if *deviation == 0 {
                continue;
            }

            let GridExchange { from_grid, to_grid } = quarter.members[index].grid();
            let imbalance = clamp_towards_zero(*deviation, from_grid - to_grid);
            totals.auction.imbalance += imbalance.abs();
            if imbalance != 0 && self.has_own_orders() {
                totals
                    .auction
                    .first_unbacked
                    .get_or_insert((quarter.epoch, index));
            }

            // The supplier's stage bills this energy at the usual prices, so only the difference is due here.
            let usual = quarter.prices(index);
            let special = &self.imbalance[quarter.table.tariff_of[index]];
            if imbalance > 0
                && let Some(buy) = &special.buy
            {
                let price = quarter.gross(index).of(buy.at(quarter.epoch));
                totals.charge(index, cost(imbalance, price - usual.energy));
            } else if imbalance < 0
                && let Some(sell) = &special.sell
            {
                totals.outcome.accounts[index].bill += cost(imbalance, sell.at(quarter.epoch) - usual.sell);
            }
        }
    }
}

/// Whether rounding alone explains the part of a fill beyond the metered need or surplus. `rounding` is the
/// milliwatt-hours that it added to the fill.
fn is_backed_before_rounding(fill_wh: i64, rounding: i64, actual_wh: i64) -> bool {
    let exact = fill_wh.saturating_mul(1_000).saturating_sub(rounding);
    let unbacked = exact - clamp_towards_zero(exact, actual_wh.saturating_mul(1_000));
    unbacked.saturating_abs() < METER_ROUNDING
}

/// Books the payments and fees of a quarter-hour's trades, and adds their energy to `fills` and `roundings`.
fn pay_trades(
    table: &TradesBlock,
    quarter: &mut Quarter,
    fills: &mut [i64],
    roundings: &mut [Option<i64>],
    totals: &mut Totals,
) {
    let mut volume = 0;
    let mut paid = 0;
    for trade in table.at(quarter.epoch) {
        let value = cost(trade.energy, trade.price);
        totals.outcome.accounts[trade.buyer].pay(value);
        totals.outcome.accounts[trade.seller].receive(value);

        fills[trade.buyer] += trade.energy;
        fills[trade.seller] -= trade.energy;
        if let Some(rounding) = trade.rounding {
            *roundings[trade.buyer].get_or_insert(0) += i64::from(rounding);
            *roundings[trade.seller].get_or_insert(0) -= i64::from(rounding);
        }

        if let Some(fee) = trade.fee {
            quarter.members[trade.buyer].fee_paid += trade.energy;
            totals.charge(
                trade.buyer,
                cost(trade.energy, quarter.gross(trade.buyer).of(fee)),
            );
        }

        volume += trade.energy;
        paid += value;
    }
    totals.auction.record_trades(volume, paid);
}

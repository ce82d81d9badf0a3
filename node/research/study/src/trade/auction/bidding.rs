//! Makes the members' orders from their forecasts and tariffs, or takes them from a file.

use std::ops::Range;
use std::sync::Arc;

use allocation::splitmix64;
use market::auction::{MAX_ENERGY, Order, Side};

use crate::CommunityError;
use crate::input::community::market::{Bids, Forecast, MarketBlock};
use crate::input::market_files::{Forecasts, Orders};
use crate::input::meter_values::MeterValues;
use crate::input::quantity::WHOLE;
use crate::input::tariff::Prices;
use crate::trade::quarter::Quarter;

/// Quarter-hours in 24 hours.
const EPOCHS_PER_DAY: u64 = 96;

/// What files and tariffs add to the bound on a variant's sums.
#[derive(Default)]
pub(in crate::trade) struct Magnitude {
    /// All energy in the files.
    pub(in crate::trade) energy_wh: i128,
    /// In millionths of the currency per kWh, without its sign.
    pub(in crate::trade) largest_price: i64,
}

/// Where the orders come from (docs/guides/markets.md, "The auction").
#[derive(Clone)]
pub(super) enum Bidding {
    Imported(Arc<Orders>),
    Generated {
        forecaster: Forecaster,
        /// With a seed, prices are random.
        seed: Option<u64>,
    },
    /// Some members submit their own orders, which count as imported.
    Agents {
        /// Their indexes, sorted.
        agents: Vec<usize>,
        submitted: Vec<Order>,
        others: Box<Bidding>,
    },
}

/// What members expect when they order (docs/guides/markets.md, "Forecasts and imbalance").
#[derive(Clone)]
pub(super) enum Forecaster {
    Exact,
    Yesterday {
        /// The study's first epoch.
        first: u64,
        /// The epoch after the last one traded.
        next: u64,
        /// A ring buffer by epoch and member: what agreements left.
        past: Vec<i64>,
    },
    Imported(Arc<Forecasts>),
}

impl Forecaster {
    /// Returns what a member expected agreements to leave; `None` on the first day of `Yesterday`.
    fn expected(&mut self, quarter: &Quarter, index: usize, (used, made): (u32, u32)) -> Option<i64> {
        let epoch = quarter.epoch;
        let member = &quarter.members[index];
        match self {
            Self::Exact => Some(member.open()),
            Self::Yesterday { first, next, past } => {
                *next = epoch + 1;
                let slot = &mut past[(epoch % EPOCHS_PER_DAY) as usize * quarter.members.len() + index];
                let yesterday = std::mem::replace(slot, member.open());
                (epoch >= *first + EPOCHS_PER_DAY).then_some(yesterday)
            }
            // The file forecasts the meter values. Batteries, scaling and agreements add no error.
            Self::Imported(net) => {
                Some(member.open() + net.at(epoch, index) - (i64::from(used) - i64::from(made)))
            }
        }
    }
}

impl Bidding {
    pub(super) fn new(
        block: &MarketBlock,
        values: &MeterValues,
        members: usize,
    ) -> Result<Self, CommunityError> {
        let seed = match &block.bids {
            Bids::File(name) => return values.market_files.bids(name).map(Self::Imported),
            Bids::Tariff => None,
            Bids::Random(seed) => Some(*seed),
        };
        let forecaster = match &block.forecast {
            Forecast::Exact => Forecaster::Exact,
            Forecast::Yesterday => Forecaster::Yesterday {
                first: values.first,
                next: values.first,
                past: vec![0; EPOCHS_PER_DAY as usize * members],
            },
            Forecast::File(name) => Forecaster::Imported(values.market_files.forecasts(name)?),
        };
        Ok(Self::Generated { forecaster, seed })
    }

    pub(super) fn is_imported(&self) -> bool {
        !matches!(self, Self::Generated { .. })
    }

    pub(super) fn magnitude(&self) -> Magnitude {
        match self {
            Self::Imported(orders) => Magnitude {
                energy_wh: orders.energy,
                largest_price: orders.largest,
            },
            Self::Generated {
                forecaster: Forecaster::Imported(forecasts),
                ..
            } => Magnitude {
                energy_wh: forecasts.energy,
                largest_price: 0,
            },
            Self::Generated { .. } => Magnitude::default(),
            Self::Agents { others, .. } => others.magnitude(),
        }
    }

    /// Returns the epochs before `epoch` that the forecast needs and has not seen.
    pub(super) fn history(&self, epoch: u64) -> Range<u64> {
        match self {
            Self::Generated {
                forecaster: Forecaster::Yesterday { first, next, .. },
                ..
            } if *next != epoch => epoch.saturating_sub(EPOCHS_PER_DAY).max(*first)..epoch,
            _ => epoch..epoch,
        }
    }

    /// Writes the quarter-hour's book. Unless the orders are imported, it also sets each member's error of
    /// forecast.
    pub(super) fn place(
        &mut self,
        quarter: &Quarter,
        row: &[(u32, u32)],
        book: &mut Vec<Order>,
        deviations: &mut [i64],
    ) {
        book.clear();
        match self {
            Self::Imported(orders) => book.extend(orders.at(quarter.epoch)),
            Self::Generated { forecaster, seed } => {
                generate(forecaster, *seed, quarter, row, book, deviations)
            }
            Self::Agents {
                agents,
                submitted,
                others,
            } => {
                others.place(quarter, row, book, deviations);
                book.retain(|order| agents.binary_search(&(order.member as usize)).is_err());
                book.append(submitted);

                // The order of the book decides ties, so it must be the same as with a file.
                book.sort_by_key(|order| order.member);
            }
        }
    }
}

/// Adds an order for what each member expects to need or to have left, and sets its error of forecast.
fn generate(
    forecaster: &mut Forecaster,
    seed: Option<u64>,
    quarter: &Quarter,
    row: &[(u32, u32)],
    book: &mut Vec<Order>,
    deviations: &mut [i64],
) {
    // A random price depends only on the seed, the epoch and the member, so threads can split the period
    // anywhere.
    let epoch_seed = seed.map(|seed| splitmix64(splitmix64(seed) ^ quarter.epoch));

    for ((number, member), deviation) in (0_u32..).zip(&quarter.members).zip(deviations) {
        let index = number as usize;

        // The forecaster also sees members who take no part, because they may do so tomorrow.
        let forecast = forecaster.expected(quarter, index, row[index]);
        let expected = if member.withheld < WHOLE { forecast } else { None };
        *deviation = expected.map_or(0, |expected| member.open() - expected);

        let energy = member.pooled(expected.unwrap_or(0));
        if energy != 0 {
            let side = if energy > 0 { Side::Bid } else { Side::Offer };
            let random = epoch_seed.map(|seed| splitmix64(seed ^ u64::from(number)));
            book.push(Order {
                member: number,
                side,
                energy: energy.abs().min(MAX_ENERGY),
                price: limit(quarter.prices(index), side, random),
            });
        }
    }
}

/// Returns a limit price at which the member does no worse than with the supplier.
fn limit(prices: &Prices, side: Side, random: Option<u64>) -> i64 {
    let highest = prices.buy - prices.within;
    let lowest = prices.sell;

    // The upper half of the product maps 64 random bits evenly to one of the choices.
    let choices = u128::from((highest - lowest).max(0).unsigned_abs()) + 1;
    let margin = random.map_or(0, |random| ((u128::from(random) * choices) >> 64) as i64);

    match side {
        Side::Bid => highest - margin,
        Side::Offer => lowest + margin,
    }
}

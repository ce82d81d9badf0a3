//! What the auctions of consecutive quarter-hours add up to.

use std::num::Wrapping;

use market::auction::Clearing;

use crate::table::Column;
use crate::trade::outcome::Outcome;

/// Empty for a community without an auction or a table of trades.
#[derive(Clone, Default)]
pub(crate) struct AuctionResults {
    /// By quarter-hour.
    volumes: Vec<i64>,
    /// By quarter-hour, in the currency per kWh.
    prices: Vec<Option<f64>>,
    /// What buyers paid less what sellers received, in millionths of the currency.
    surplus: i64,
    /// Whether a table of trades took the place of the auction.
    is_table: bool,
    /// Watt-hours of deviations that were settled with the supplier, in both directions.
    pub(super) imbalance: i64,
    /// The first epoch and member with imbalance from own trades or orders.
    pub(super) first_unbacked: Option<(u64, usize)>,
    /// The sum of the quarter-hours' checksums.
    pub(super) mechanism_inputs: Wrapping<u64>,
}

impl AuctionResults {
    pub(super) fn record(&mut self, clearing: &Clearing) {
        self.volumes.push(clearing.volume);
        self.prices.push(clearing.price.map(|price| price as f64 / 1e6));
        self.surplus += clearing.surplus;
    }

    /// Records a table's quarter-hour: `volume` in watt-hours, and `paid` in millionths of the currency.
    pub(super) fn record_trades(&mut self, volume: i64, paid: i64) {
        self.is_table = true;
        self.volumes.push(volume);
        self.prices
            .push((volume > 0).then(|| paid as f64 / volume as f64 / 1e3));
    }

    pub(super) fn last_volume(&self) -> i64 {
        self.volumes.last().copied().unwrap_or(0)
    }

    pub(super) fn last_price(&self) -> Option<f64> {
        self.prices.last().copied().flatten()
    }

    /// Adds a later period.
    pub(crate) fn add(&mut self, later: Self) {
        self.volumes.extend(later.volumes);
        self.prices.extend(later.prices);
        self.surplus += later.surplus;
        self.is_table |= later.is_table;
        self.imbalance += later.imbalance;
        self.first_unbacked = self.first_unbacked.or(later.first_unbacked);
        self.mechanism_inputs += later.mechanism_inputs;
    }

    /// Adds the columns of docs/reference/study-results.md, "Markets".
    pub(crate) fn report(self, outcome: &mut Outcome) {
        if self.volumes.is_empty() {
            return;
        }

        outcome.mechanism_inputs = self.mechanism_inputs.0;
        outcome.unbacked = self.first_unbacked.map(|first| (self.imbalance, first));

        let (volume_column, price_column) = if self.is_table {
            ("trades_wh", "trades_price")
        } else {
            ("auction_wh", "auction_price")
        };
        outcome.variant_columns.extend([
            (volume_column, Column::Whole(vec![self.volumes.iter().sum()])),
            ("imbalance_wh", Column::Whole(vec![self.imbalance])),
            ("market_surplus", Column::money([self.surplus])),
        ]);
        outcome.quarter_columns.extend([
            (volume_column, Column::Whole(self.volumes)),
            (price_column, Column::Real(self.prices)),
        ]);

        if self.surplus != 0 {
            let note = "pay-as-bid: the market keeps the difference between bids and offers (`market_surplus`); it is no part of the \
                        members' savings";
            outcome.notes.push(note.to_owned());
        }
    }
}

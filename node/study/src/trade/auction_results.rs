//! What the auctions of consecutive quarter-hours add up to.

use market::auction::Clearing;

use crate::details::Details;
use crate::table::Column;

/// Empty for a community without an auction.
#[derive(Clone, Default)]
pub(crate) struct AuctionResults {
    /// By quarter-hour.
    volumes: Vec<i64>,
    /// By quarter-hour, in the currency per kWh.
    prices: Vec<Option<f64>>,
    surplus: i64,
    /// Watt-hours of deviations that were settled with the supplier, in both directions.
    pub(super) imbalance: i64,
}

impl AuctionResults {
    pub(super) fn record(&mut self, clearing: &Clearing) {
        self.volumes.push(clearing.volume);
        self.prices.push(clearing.price.map(|price| price as f64 / 1e6));
        self.surplus += clearing.surplus;
    }

    /// Returns the volume and the price of the latest auction.
    pub(super) fn last(&self) -> (i64, Option<f64>) {
        (
            self.volumes.last().copied().unwrap_or(0),
            self.prices.last().copied().flatten(),
        )
    }

    /// Adds a later period.
    pub(crate) fn add(&mut self, later: Self) {
        self.volumes.extend(later.volumes);
        self.prices.extend(later.prices);
        self.surplus += later.surplus;
        self.imbalance += later.imbalance;
    }

    pub(crate) fn report(self, details: &mut Details) {
        if self.volumes.is_empty() {
            return;
        }
        details.variant.extend([
            ("auction_wh", Column::Whole(vec![self.volumes.iter().sum()])),
            ("imbalance_wh", Column::Whole(vec![self.imbalance])),
            ("market_surplus", Column::money([self.surplus])),
        ]);
        details.quarters.extend([
            ("auction_wh", Column::Whole(self.volumes)),
            ("auction_price", Column::Real(self.prices)),
        ]);
        if self.surplus != 0 {
            let note = "pay-as-bid: the market keeps the difference between bids and offers (`market_surplus`); it is no part of the \
                        members' savings";
            details.notes.push(note.to_owned());
        }
    }
}

//! Refuses a variant whose sums could overflow, so that the stages need no checks of their own.

use super::auction::Auction;
use crate::CommunityError;
use crate::input::community::{Delivery, Model, SharingPrice};
use crate::input::limits::LARGEST_SUM;
use crate::input::meter_values::MeterValues;
use crate::input::quantity::WHOLE;
use crate::input::tariff::PriceTable;

/// A watt-hour is charged at most this many rates: for supply, the grid, an agreement and sharing, each with up to 100 % VAT.
const RATES_PER_WATT_HOUR: i128 = 12;

/// `metered` is the watt-hours that all members used and produced.
pub(super) fn check(
    community: &Model,
    values: &MeterValues,
    prices: &PriceTable,
    metered: i128,
) -> Result<(), CommunityError> {
    if Bound::of(community, values, prices, metered)?.fits() {
        return Ok(());
    }
    Err(CommunityError::new(
        "the amounts are too large to add up; check the units of the prices, the monthly fees, `at_most` and `scale_production`",
    ))
}

/// Upper limits of a variant's watt-hours in all, of any price, and of its fees in all.
#[derive(Clone, Copy)]
pub(super) struct Bound {
    energy: i128,
    rate: i64,
    fees: i128,
}

impl Bound {
    pub(super) fn of(
        community: &Model,
        values: &MeterValues,
        prices: &PriceTable,
        metered: i128,
    ) -> Result<Self, CommunityError> {
        let quarters = i128::from(values.end.saturating_sub(values.first));
        let scale = community
            .member_terms()
            .map(|terms| terms.scale_production.0)
            .fold(WHOLE, i64::max);
        let scaled = metered * i128::from(scale) / i128::from(WHOLE);
        let mut energy = scaled;
        let mut rate = prices.largest();
        for ppa in &community.ppa {
            energy += match (ppa.delivery, ppa.share) {
                (Delivery::Firm, None) => i128::from(ppa.cap()) * quarters,
                (Delivery::Firm | Delivery::Cfd, _) => scaled,
                _ => 0,
            };
            rate = rate
                .max(ppa.price.0.abs())
                .max(ppa.grid_community.unwrap_or_default().0.abs());
            if let Some(index) = &ppa.index {
                rate = rate.max(values.series(index)?.largest);
            }
        }
        if let Some(SharingPrice::Agreed(price)) = community.sharing.as_ref().map(|sharing| sharing.price) {
            rate = rate.max(price.0.abs());
        }
        if let Some(auction) = Auction::new(community, values, prices)? {
            let (imported, price) = auction.magnitude();
            // A watt-hour may also be ordered in error, and then be settled as imbalance.
            energy = 4 * (energy + imported);
            rate = rate.max(price);
        }
        let by_tariff: Vec<i64> = prices
            .tariffs
            .iter()
            .map(|tariff| tariff.largest_fees())
            .collect();
        let monthly = prices
            .tariff_of
            .iter()
            .map(|tariff| i128::from(by_tariff[*tariff]));
        let fees = monthly.sum::<i128>() * (quarters / (28 * 96) + 2);
        Ok(Self { energy, rate, fees })
    }

    /// Adds watt-hours that are charged or ordered, and an order's price.
    pub(super) fn with(self, energy: i64, price: i64) -> Self {
        Self {
            energy: self.energy + 4 * i128::from(energy),
            rate: self.rate.max(price),
            ..self
        }
    }

    pub(super) fn fits(&self) -> bool {
        let money = self
            .energy
            .saturating_mul(i128::from(self.rate) * RATES_PER_WATT_HOUR)
            / 1_000
            + self.fees;
        self.energy.max(money) <= LARGEST_SUM
    }
}

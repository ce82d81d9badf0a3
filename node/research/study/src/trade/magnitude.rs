//! Refuses a variant whose sums could overflow, so that the stages need no checks of their own.

use super::auction::Auction;
use crate::CommunityError;
use crate::input::community::{Community, Delivery, SharingPrice};
use crate::input::limits::LARGEST_SUM;
use crate::input::meter_values::MeterValues;
use crate::input::quantity::WHOLE;
use crate::input::tariff::PriceTable;

/// A watt-hour is charged at most this many rates: for supply, the grid, an agreement and sharing, each with
/// up to 100 % VAT.
const RATES_PER_WATT_HOUR: i128 = 12;
/// An auction multiplies the energy to be billed, since a watt-hour may also be ordered in error and then be
/// settled as imbalance.
const AUCTION_ENERGY_FACTOR: i128 = 4;
const QUARTERS_IN_SHORTEST_MONTH: i128 = 28 * 96;

/// `metered_wh` is all that the members and their batteries used and produced.
pub(super) fn check(
    community: &Community,
    values: &MeterValues,
    prices: &PriceTable,
    metered_wh: i128,
) -> Result<(), CommunityError> {
    if Bound::of(community, values, prices, metered_wh)?.fits() {
        return Ok(());
    }
    Err(CommunityError::new(
        "the amounts are too large to add up; check the units of the prices, the monthly fees, `at_most` and `scale_production`",
    ))
}

/// Upper limits of what a variant adds up. Money is in millionths of the currency.
#[derive(Clone, Copy)]
pub(super) struct Bound {
    /// Of all energy together.
    energy_wh: i128,
    /// Of any price per kWh, without its sign.
    rate: i64,
    /// Of all monthly fees together.
    fees: i128,
}

impl Bound {
    pub(super) fn of(
        community: &Community,
        values: &MeterValues,
        prices: &PriceTable,
        metered_wh: i128,
    ) -> Result<Self, CommunityError> {
        let quarters = i128::from(values.end.saturating_sub(values.first));
        let scale = community
            .member_terms()
            .map(|terms| terms.scale_production.0)
            .fold(WHOLE, i64::max);
        let scaled = metered_wh * i128::from(scale) / i128::from(WHOLE);

        // Firm agreements and contracts for difference are paid for whether or not there is a surplus.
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
            let magnitude = auction.magnitude();
            energy = AUCTION_ENERGY_FACTOR * (energy + magnitude.energy_wh);
            rate = rate.max(magnitude.largest_price);
        }

        Ok(Self {
            energy_wh: energy,
            rate,
            fees: largest_fees(prices, quarters),
        })
    }

    /// Adds watt-hours that are charged or ordered, and an order's price.
    pub(super) fn with(self, energy_wh: i64, price: i64) -> Self {
        Self {
            energy_wh: self.energy_wh + AUCTION_ENERGY_FACTOR * i128::from(energy_wh),
            rate: self.rate.max(price),
            ..self
        }
    }

    pub(super) fn fits(&self) -> bool {
        let rate_per_kwh = i128::from(self.rate) * RATES_PER_WATT_HOUR;
        let money = self.energy_wh.saturating_mul(rate_per_kwh) / 1_000 + self.fees;
        self.energy_wh.max(money) <= LARGEST_SUM
    }
}

/// Returns a bound on all members' monthly fees over a number of quarter-hours.
fn largest_fees(prices: &PriceTable, quarters: i128) -> i128 {
    let by_tariff = Vec::from_iter(prices.tariffs.iter().map(|tariff| tariff.largest_fees()));
    let by_member = prices
        .tariff_of
        .iter()
        .map(|tariff| i128::from(by_tariff[*tariff]));

    // The period can begin and end with a part of a month.
    let months = quarters / QUARTERS_IN_SHORTEST_MONTH + 2;
    by_member.sum::<i128>() * months
}

//! What a market is worth to a community, compared with the same period without one
//! (docs/reference/agents.md).

use serde::{Deserialize, Serialize};

use super::Replay;
use super::sites::Sites;
use crate::Error;
use crate::input::tariff::cost;

/// The parts of a run's welfare, in millionths of the currency.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Welfare {
    /// How much lower the members' bills are than without a market, where batteries follow their `control`.
    pub saved: i64,
    /// The auctions' surplus, and the penalties for imbalances that cancel.
    pub kept: i64,
    /// How much more the batteries' charge at the end is worth than without a market, less the same at the
    /// start.
    pub stored_value: i64,
    /// The watt-hours in `stored_value` that count at the feed-in price, because the meter values end before
    /// they are used.
    pub unspent_wh: i64,
    /// How much more energy is unserved than without a market, in the period and while `stored_value` is
    /// measured. Nobody pays for that energy, so it inflates the welfare.
    pub extra_unserved_wh: i64,
}

impl Welfare {
    /// `sites` have been stepped through the replay's period. `auctions` has each epoch's surplus and the
    /// members' imbalances, which are negative for sellers.
    pub fn new(
        replay: &Replay,
        sites: &Sites,
        saved: i64,
        auctions: impl Iterator<Item = (i64, Vec<i64>)>,
    ) -> Result<Self, Error> {
        let (sell, buy) = replay.imbalance_prices()?;
        let kept = auctions.map(|(surplus, imbalances)| {
            let [buyers, sellers] =
                [1, -1].map(|sign| imbalances.iter().map(|wh| (sign * wh).max(0)).sum::<i64>());
            // The market passes this energy from buyers to sellers, and settles only the rest with the
            // supplier.
            surplus + cost(buyers.min(sellers), buy - sell)
        });
        let stored = sites.stored_value(replay)?;
        Ok(Self {
            saved,
            kept: kept.sum(),
            stored_value: stored.value,
            unspent_wh: stored.unspent_wh,
            extra_unserved_wh: stored.extra_unserved_wh,
        })
    }

    /// Returns the welfare itself.
    pub fn total(&self) -> i64 {
        self.saved + self.kept + self.stored_value
    }
}

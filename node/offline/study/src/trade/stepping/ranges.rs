//! Bounds on what agents observe.

use super::{Agent, SteppedMarket};
use crate::input::community::Delivery;
use crate::input::community::market::Bids;

/// The largest amounts that an agent observes, in watt-hours, while all agents order at most their largest load and at the
/// suppliers' prices.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ObservationRanges {
    /// Used in a quarter-hour.
    pub used: i64,
    /// Produced in a quarter-hour.
    pub made: i64,
    /// The lowest and the highest price of a supplier or an auction, in millionths of the currency per kWh. The range includes 0.
    pub prices: (i64, i64),
    /// The volume of an auction.
    pub auction_volume: i64,
    /// By battery.
    pub capacities: Vec<i64>,
    /// Bought, and sold, under agreements in a quarter-hour.
    pub agreements: [i64; 2],
}

impl SteppedMarket {
    /// Returns the bounds of each agent's observations.
    pub fn observation_ranges(&self) -> Vec<ObservationRanges> {
        let community = &self.community;
        let table = self.start.market.prices();
        let batteries = |member: usize| {
            community
                .batteries
                .iter()
                .filter(move |block| block.belongs_to(&community.member[member].name))
        };
        // The largest use, production, and load with batteries.
        let peaks_of = |member: usize| {
            let (used, made) = self
                .values
                .of_member(member)
                .fold((0, 0), |most, (used, made)| (used.max(most.0), made.max(most.1)));
            let used = i64::from(used);
            let made = community.member[member].terms.scale_production.of(made.into());
            (
                used,
                made,
                used.max(made) + batteries(member).map(|block| block.power / 4).sum::<i64>(),
            )
        };
        let peaks: Vec<_> = (0..community.member.len()).map(peaks_of).collect();
        let mut auction_volume = peaks.iter().map(|(.., load)| load).sum::<i64>();
        let mut prices = (0, 0);
        if let Some(Bids::File(name)) = community.market.as_ref().map(|market| &market.bids)
            && let Ok(orders) = self.values.market_files.bids(name)
        {
            auction_volume += orders.largest_book();
            prices = (-orders.largest, orders.largest);
        }
        for tariff in 0..table.tariffs.len() {
            let all = self.values.epochs().map(|epoch| table.of_tariff(tariff, epoch));
            for price in all.flat_map(|now| [now.buy, now.sell, now.buy - now.within]) {
                prices = (price.min(prices.0), price.max(prices.1));
            }
        }
        let mut agreements = vec![[0; 2]; peaks.len()];
        for ppa in &community.ppa {
            let [seller, buyer] =
                [&ppa.seller, &ppa.buyer].map(|name| community.member_index(name).expect("checked"));
            let most = match (ppa.delivery, ppa.share) {
                (Delivery::Cfd, _) => 0,
                (Delivery::Firm, None) => ppa.cap(),
                _ => ppa.cap().min(peaks[seller].2),
            };
            agreements[buyer][0] += most;
            agreements[seller][1] += most;
        }
        let of = |agent: &Agent| ObservationRanges {
            used: peaks[agent.member].0,
            made: peaks[agent.member].1,
            prices,
            auction_volume,
            capacities: batteries(agent.member).map(|block| block.capacity.0).collect(),
            agreements: agreements[agent.member],
        };
        self.agents.iter().map(of).collect()
    }
}

//! Bounds on what agents observe.

use super::{Agent, SteppedMarket};
use crate::input::community::Delivery;
use crate::input::community::battery::BatteryBlock;
use crate::input::community::market::Bids;

/// The largest amounts that an agent observes, in watt-hours, while all agents order at most their largest
/// load and at the suppliers' prices.
#[derive(Clone, Debug)]
pub struct ObservationRanges {
    /// Used in a quarter-hour.
    pub used: i64,
    /// Produced in a quarter-hour.
    pub made: i64,
    /// The lowest and the highest price of a supplier or an auction, in millionths of the currency per kWh.
    /// The range includes 0.
    pub prices: (i64, i64),
    /// The volume of an auction.
    pub auction_volume: i64,
    /// By battery.
    pub capacities: Vec<i64>,
    /// Bought, and sold, under agreements in a quarter-hour.
    pub agreements: [i64; 2],
}

/// A member's largest amounts in any quarter-hour.
struct Peaks {
    used_wh: i64,
    made_wh: i64,
    /// A bound on its need and on its surplus, with its batteries at full power.
    load_wh: i64,
}

impl SteppedMarket {
    /// Returns the bounds of each agent's observations.
    pub fn observation_ranges(&self) -> Vec<ObservationRanges> {
        let community = &self.community;
        let peaks = Vec::from_iter((0..community.member.len()).map(|member| self.peaks(member)));

        let mut auction_volume: i64 = peaks.iter().map(|peaks| peaks.load_wh).sum();
        let mut largest_limit = 0;
        if let Some(Bids::File(name)) = community.market.as_ref().map(|market| &market.bids)
            && let Ok(orders) = self.values.market_files.bids(name)
        {
            auction_volume += orders.largest_book();
            largest_limit = orders.largest;
        }
        let prices = self.price_range(largest_limit);

        let mut bought = vec![0; peaks.len()];
        let mut sold = vec![0; peaks.len()];
        for ppa in &community.ppa {
            let [seller, buyer] =
                [&ppa.seller, &ppa.buyer].map(|name| community.member_index(name).expect("checked"));
            let largest_delivery = match (ppa.delivery, ppa.share) {
                (Delivery::Cfd, _) => 0,
                (Delivery::Firm, None) => ppa.cap(),
                _ => ppa.cap().min(peaks[seller].load_wh),
            };
            bought[buyer] += largest_delivery;
            sold[seller] += largest_delivery;
        }

        let ranges = |agent: &Agent| ObservationRanges {
            used: peaks[agent.member].used_wh,
            made: peaks[agent.member].made_wh,
            prices,
            auction_volume,
            capacities: self
                .battery_blocks(agent.member)
                .map(|block| block.capacity.0)
                .collect(),
            agreements: [bought[agent.member], sold[agent.member]],
        };
        self.agents.iter().map(ranges).collect()
    }

    fn battery_blocks(&self, member: usize) -> impl Iterator<Item = &BatteryBlock> {
        let name = &self.community.member[member].name;
        self.community
            .batteries
            .iter()
            .filter(move |block| block.belongs_to(name))
    }

    fn peaks(&self, member: usize) -> Peaks {
        let mut peak_used = 0;
        let mut peak_made = 0;
        for (used, made) in self.values.of_member(member) {
            peak_used = used.max(peak_used);
            peak_made = made.max(peak_made);
        }

        let used_wh = i64::from(peak_used);
        let made_wh = self.community.member[member]
            .terms
            .scale_production
            .of(peak_made.into());
        let batteries_wh: i64 = self.battery_blocks(member).map(|block| block.power / 4).sum();
        Peaks {
            used_wh,
            made_wh,
            load_wh: used_wh.max(made_wh) + batteries_wh,
        }
    }

    /// Returns the lowest and the highest price among the tariffs, the bids that follow from them, and orders
    /// with a limit of up to `largest_limit` in either direction.
    fn price_range(&self, largest_limit: i64) -> (i64, i64) {
        let table = self.start.market.prices();
        let mut lowest = -largest_limit;
        let mut highest = largest_limit;
        for tariff in 0..table.tariffs.len() {
            let all = self.values.epochs().map(|epoch| table.of_tariff(tariff, epoch));
            for price in all.flat_map(|prices| [prices.buy, prices.sell, prices.buy - prices.within]) {
                lowest = lowest.min(price);
                highest = highest.max(price);
            }
        }
        (lowest, highest)
    }
}

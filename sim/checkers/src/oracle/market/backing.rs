//! Backing and imbalance: the part of each fill that its member delivers, and the price of the rest.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use crate::oracle::allocation::{
    Allocator, Community, Delivered, MarketDelivery, Mix, buyer, firm, round_div, seller,
};
use crate::oracle::model::{Oracle, ROOT, Rules};
use crate::oracle::orders::{MarketTerms, Position};

impl Oracle {
    /// The backed part of each member's fill, given what the contracts deliver.
    pub(in crate::oracle) fn backed(
        &self,
        community: &Community,
        delivered: &[Delivered],
    ) -> BTreeMap<String, Mix> {
        let mut fills = Vec::from_iter(self.fills(community.epoch));
        let mut backed = BTreeMap::new();
        if fills.is_empty() {
            return backed;
        }
        fills.sort_by_cached_key(|fill| Reverse(self.depth(&fill.placed.asset, community.epoch)));
        let without_contracts = Community {
            contracts: Vec::new(),
            ..community.clone()
        };
        let mut metered = Allocator::new(&without_contracts);
        let mut all = Allocator::finished(community, delivered);
        for fill in &fills {
            let member = self
                .assets
                .iter()
                .take_while(|id| **id != fill.placed.asset)
                .count();
            let sign = fill.bought.signum();
            let side = if fill.bought > 0 { buyer } else { seller };
            let has_traded = |asset: &usize| {
                let mut contracts = community.contracts.iter().zip(delivered);
                contracts.any(|(c, delivered)| !firm(c) && side(c) == *asset && delivered.trade.energy > 0)
            };
            let bounding = all.above(member).into_iter().filter(has_traded).chain([member]);
            let surpluses = bounding
                .map(|asset| all.surplus(asset))
                .chain((self.rules_of(community.epoch) < Rules::Five).then(|| metered.surplus(member)));
            let energy = surpluses
                .map(|surplus| -sign * surplus)
                .fold(fill.bought.abs(), i128::min)
                .max(0);
            let co2 = if sign > 0 {
                all.market_purchase_co2(member, energy)
            } else {
                all.market_sale_co2(member, energy)
            };
            all.from_markets.push(MarketDelivery {
                member,
                sign,
                amount: Mix { energy, co2 },
            });
            metered.from_markets.clone_from(&all.from_markets);
            backed.insert(fill.placed.asset.clone(), Mix { energy, co2 });
        }
        cover_purchases(&fills, &mut backed);
        backed
    }

    /// The length of an asset's longest path to the root.
    fn depth(&self, asset: &str, epoch: u64) -> usize {
        match self.upstreams(asset, epoch) {
            _ if asset == ROOT => 0,
            (from, to) if from == to => 1 + self.depth(&from, epoch),
            (from, to) => 1 + self.depth(&from, epoch).max(self.depth(&to, epoch)),
        }
    }
}

/// Gives each purchase its share of the CO2 of its market's sales.
fn cover_purchases(fills: &[&Position], backed: &mut BTreeMap<String, Mix>) {
    let mut totals: BTreeMap<&String, [Mix; 2]> = BTreeMap::new();
    for fill in fills {
        let sides = totals.entry(&fill.placed.market).or_default();
        sides[usize::from(fill.bought > 0)].add(1, backed[&fill.placed.asset]);
    }
    for fill in fills.iter().filter(|fill| fill.bought > 0) {
        let [sold, bought] = totals[&fill.placed.market];
        if let Some(own) = backed.get_mut(&fill.placed.asset).filter(|own| own.energy > 0) {
            let covered = own.energy * sold.energy.min(bought.energy) / bought.energy;
            own.co2 = sold.co2_of(covered) + own.co2_of(own.energy - covered);
        }
    }
}

impl Position {
    /// What the member pays for its fill and its imbalance, if `backed` Wh are backed.
    pub(crate) fn due(&self, terms: &MarketTerms, backed: i128) -> i128 {
        let price = if self.bought < 0 {
            terms.imbalance_buy
        } else {
            -terms.imbalance_sell
        };
        self.payment + round_div((self.bought.abs() - backed) * price, 1000)
    }
}

//! Contracts come before others who only happen to be there: what changes while these hand nothing on.

use crate::community::ROOT;
use crate::flows::Flows;
use crate::network::{Network, Trade};
use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Unbounded};

/// How much more, or less, assets have while others are out. Energy alone.
#[derive(Debug, Default)]
pub(crate) struct Without {
    /// By place from the bottom to the top.
    more: BTreeMap<u32, i128>,
}

impl Without {
    /// While a contract is read whose one side lies above the other, those directly below the upper one step out who draw from it and
    /// lack something, if it sells; who deliver to it and have something left, if it buys.
    pub(crate) fn rivals(network: &Network, flows: &Flows<'_>, trade: &Trade) -> Without {
        let mut without = Without::default();
        let Some(upper) = trade.upper else { return without };
        let upper_sells = trade.seller == upper;
        let crowds = if upper_sells {
            &network.draw_from
        } else {
            &network.deliver_to
        };
        for number in crowds.of(upper) {
            let crowd = flows.crowd(*number);
            let (to, from) = if upper_sells { crowd.lacking } else { crowd.having };
            let upstreams = network.crowds[*number as usize];
            without.add(network, upstreams.to, -to);
            without.add(network, upstreams.from, from);
        }
        let is_rival = |asset: u32| {
            let left = flows.of(asset).left();
            match upper_sells {
                true => network.upstream_from[asset as usize] == upper && left < 0,
                false => network.upstream_to[asset as usize] == upper && left > 0,
            }
        };
        let mut place = without
            .more
            .first_key_value()
            .map(|(place, more)| (*place, *more));
        while let Some((at, more)) = place {
            let asset = network.order[at as usize];
            let account = flows.of(asset);
            if !account.out && !is_rival(asset) {
                let (to, from) = account.hands_on_with(more);
                without.add(network, network.upstream_to[asset as usize], to);
                without.add(network, network.upstream_from[asset as usize], -from);
            }
            let above = without.more.range((Excluded(at), Unbounded)).next();
            place = above.map(|(place, more)| (*place, *more));
        }
        without
    }

    fn add(&mut self, network: &Network, asset: u32, more: i128) {
        if asset != ROOT && more != 0 {
            *self.more.entry(network.rank[asset as usize]).or_default() += more;
        }
    }

    /// What the asset has left meanwhile.
    pub(crate) fn left(&self, network: &Network, flows: &Flows<'_>, asset: u32) -> i128 {
        let more = if self.more.is_empty() {
            None
        } else {
            self.more.get(&network.rank[asset as usize])
        };
        flows.of(asset).left() + more.copied().unwrap_or(0)
    }

    /// For whom anything differs.
    pub(crate) fn assets(&self, network: &Network) -> impl Iterator<Item = u32> {
        self.more
            .iter()
            .filter(|(_, more)| **more != 0)
            .map(|(place, _)| network.order[*place as usize])
    }
}

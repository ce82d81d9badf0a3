//! Why the plan of the batteries that the community controls may not be optimal.
//!
//! The planner minimises the bill of a single customer with the members' joint load, and bounds what it
//! misses of that. The bound holds for the members only if, under any schedules, the sum of their bills
//! differs from that customer's by a constant. Each doubt is a way in which it may not.

use std::collections::BTreeSet;

use market::auction::Pricing;

use super::reach::Reach;
use crate::input::community::market::{Bids, Forecast};
use crate::input::community::terms::Ppa;
use crate::input::community::{Community, Delivery};
use crate::input::quantity::WHOLE;
use crate::input::tariff::{PriceTable, Prices};

/// Returns the doubts, each as a clause that follows "because".
pub(super) fn of(community: &Community, table: &PriceTable) -> Vec<&'static str> {
    let terms = Terms { community, table };
    let has_pool = community.has_market() || community.sharing.is_some();
    let doubts = [
        (!has_pool, "the members trade only through agreements"),
        (
            has_pool && terms.limits_the_pool(),
            "dates, `participation` or a fixed key limit what members can trade",
        ),
        (
            terms.has_imperfect_market(),
            "the market may leave energy unmatched, cause imbalance or keep a surplus",
        ),
        (
            terms.agreements().any(|ppa| ppa.delivery == Delivery::Firm),
            "a firm agreement delivers whatever the seller has",
        ),
        (terms.have_different_prices(), "the members' tariffs differ"),
        (terms.have_fee(), "energy from members bears a grid fee"),
        (terms.have_vat(), "the price of energy from members bears VAT"),
    ];
    let applying = doubts.into_iter().filter(|(applies, _)| *applies);
    applying.map(|(_, reason)| reason).collect()
}

struct Terms<'a> {
    community: &'a Community,
    table: &'a PriceTable,
}

impl Terms<'_> {
    /// Returns the agreements that can deliver energy.
    fn agreements(&self) -> impl Iterator<Item = &Ppa> {
        self.community.physical_agreements().filter(|ppa| !ppa.is_void())
    }

    /// Whether a condition holds for the prices of any member's tariff in any epoch.
    fn any_prices(&self, condition: impl Fn(Prices, u64) -> bool) -> bool {
        let tariffs = BTreeSet::from_iter(self.table.tariff_of.iter().copied());
        tariffs.into_iter().any(|tariff| {
            let mut epochs = self.table.timeline.epochs.clone();
            epochs.any(|epoch| condition(self.table.of_tariff(tariff, epoch), epoch))
        })
    }

    fn limits_the_pool(&self) -> bool {
        let reach = Reach::of(self.community);
        let days = &self.table.timeline.days;
        let pools_everything = |member: usize| {
            reach.is_unrestricted(member)
                && days
                    .iter()
                    .all(|day| reach.members[member].is_connected(day.date))
        };
        !(0..reach.members.len()).all(pools_everything)
    }

    /// An auction pools like sharing only if everybody orders exactly what it has at the supplier's prices,
    /// those orders always cross, and the sellers get all that the buyers pay.
    fn has_imperfect_market(&self) -> bool {
        let Some(market) = &self.community.market else {
            return self.community.trades.is_some();
        };
        !matches!(market.bids, Bids::Tariff)
            || market.forecast != Forecast::Exact
            || market.pricing() == Pricing::PayAsBid
            || self.any_prices(|prices, _| prices.sell > prices.buy)
    }

    fn have_different_prices(&self) -> bool {
        self.any_prices(|prices, epoch| {
            let first = self.table.of_member(0, epoch);
            prices.buy != first.buy || prices.sell != first.sell
        })
    }

    fn have_fee(&self) -> bool {
        let has_own_fee = |ppa: &Ppa| ppa.grid_community.is_some_and(|fee| fee.0 != 0);
        self.agreements().any(has_own_fee) || self.any_prices(|prices, _| prices.within != 0)
    }

    fn have_vat(&self) -> bool {
        let has_rate = |member: usize| {
            let mut epochs = self.table.timeline.epochs.clone();
            epochs.any(|epoch| self.table.community_gross(member, epoch).0 != WHOLE)
        };
        let adds_vat = self.community.sharing_vat() || self.agreements().any(|ppa| ppa.vat);
        adds_vat && (0..self.community.member.len()).any(has_rate)
    }
}

//! The stage that shares the surplus that agreements left. Sellers contribute and are paid in proportion to
//! their surplus.
//!
//! The rules are in docs/reference/community-file.md.

use std::sync::Arc;

use allocation::apportion;
use jiff::civil::Date;

use super::pool::Pool;
use super::quarter::{Position, Quarter, prorate};
use super::totals::Totals;
use crate::input::community::keys::Buyer;
use crate::input::community::period::Period;
use crate::input::community::{Community, SharingPrice};
use crate::input::quantity::Price;
use crate::input::tariff::cost;

/// A community's sharing.
#[derive(Clone)]
pub(super) struct Sharing {
    buyers: Arc<[(Buyer, Period)]>,
    /// The day that `pools` are for.
    date: Option<Date>,
    pools: Vec<Pool>,
    has_vat: bool,
    /// The members with a surplus, their surplus, and the part of it that is shared.
    sellers: Vec<usize>,
    offers: Vec<i64>,
    parts: Vec<i64>,
}

impl Sharing {
    /// Returns `None` if the community does not share.
    pub(super) fn new(community: &Community) -> Option<Self> {
        community.sharing.as_ref()?;
        Some(Self {
            buyers: community.dated_buyers().into(),
            date: None,
            pools: Vec::new(),
            has_vat: community.sharing_vat(),
            sellers: Vec::new(),
            offers: Vec::new(),
            parts: Vec::new(),
        })
    }

    /// Shares a quarter-hour's surplus, and books the payments.
    pub(super) fn share(&mut self, quarter: &mut Quarter, totals: &mut Totals) {
        self.form_pools(quarter.date);
        let offered = self.collect_offers(&quarter.members);

        let mut shared = 0;
        if offered > 0 {
            for pool in &mut self.pools {
                shared += pool.share(offered - shared, quarter.epoch, &mut quarter.members);
            }
        }
        if shared == 0 {
            totals.sharing_prices.push(None);
            return;
        }

        let paid = self.charge_buyers(quarter, totals);
        let price_per_kwh = paid as f64 / shared as f64 / 1e3;
        totals.sharing_prices.push(Some(price_per_kwh));

        let parts = if shared == offered {
            &self.offers
        } else {
            apportion(shared, &self.offers, quarter.epoch, &mut self.parts);
            &self.parts
        };

        // Rounding the running total, and not each part, makes the sellers receive exactly what was paid.
        let mut given = 0;
        let mut received = 0;
        for (seller, part) in self.sellers.iter().zip(parts) {
            quarter.members[*seller].given = *part;
            given += part;
            let due_so_far = prorate(paid, given, shared);
            totals.outcome.accounts[*seller].receive(due_so_far - received);
            received = due_so_far;
        }
    }

    /// Forms the pools anew when a day begins. Only the day's members take turns in rounding, so that a join
    /// or a move changes no other day.
    fn form_pools(&mut self, date: Date) {
        if self.date == Some(date) {
            return;
        }

        self.date = Some(date);
        let buyers = self.buyers.iter().filter(|(_, period)| period.contains(date));
        self.pools = Pool::all(buyers.map(|(buyer, _)| buyer));
    }

    /// Lists the sellers with their offers, and returns the sum of these.
    fn collect_offers(&mut self, members: &[Position]) -> i64 {
        self.sellers.clear();
        self.offers.clear();
        for (index, member) in members.iter().enumerate() {
            let offer = member.pool_offer();
            if offer > 0 {
                self.sellers.push(index);
                self.offers.push(offer);
            }
        }
        self.offers.iter().sum()
    }

    /// Books what the buyers pay to the sellers, and returns its sum without VAT.
    fn charge_buyers(&self, quarter: &Quarter, totals: &mut Totals) -> i64 {
        let pooled_sum = |amount: fn(&Position) -> i64| {
            quarter
                .members
                .iter()
                .map(|member| member.pooled(amount(member)))
                .sum()
        };
        let pricing = quarter.table.of_sharing(quarter.epoch);
        // Only a price rule looks at supply and demand, so an agreed price saves these two passes.
        let (offered, needed) = match pricing {
            SharingPrice::Agreed(_) => (0, 0),
            SharingPrice::Rule(_) => (
                pooled_sum(|member| member.offers),
                pooled_sum(|member| member.needs),
            ),
        };

        let price = |member: usize| match pricing {
            SharingPrice::Agreed(price) => price,
            SharingPrice::Rule(rule) => {
                let prices = quarter.prices(member);
                // Where VAT is added to the result, it must not be in `buy` as well.
                let buy = if self.has_vat {
                    prices.net_energy
                } else {
                    prices.energy
                };
                rule.price(offered, needed, Price(buy), Price(prices.sell))
            }
        };

        let mut paid = 0;
        let members = quarter.members.iter().enumerate();
        for (index, member) in members.filter(|(_, member)| member.shared > 0) {
            let value = cost(member.shared, price(index).0);
            totals.outcome.accounts[index].pay(value);
            paid += value;
            if self.has_vat {
                totals.add_vat(index, value, quarter);
            }
        }
        paid
    }
}

//! `bill-sharing-period`: one buying price and one selling price for the whole study (Long et al. 2017).
//!
//! Members pool what their suppliers charge for energy, and each pays in proportion to what they needed after
//! agreements. Feed-in revenue is pooled likewise. Grid fees stay with the member who incurs them.

use allocation::apportion;

use super::quarter::{GridExchange, Position};
use crate::input::community::{Community, SharingKey, SharingPrice};
use crate::input::price_rule::PriceRule;
use crate::input::tariff::{Prices, cost};
use crate::trade::outcome::Account;

/// One member's purchases, or sales, outside agreements.
#[derive(Clone, Copy, Default)]
struct Side {
    /// Watt-hours exchanged with the supplier and with the other members.
    energy: i64,
    /// What the supplier charged or paid for its part.
    money: i64,
}

/// The pooled bills, by member.
#[derive(Clone)]
pub(super) struct PooledBills {
    /// `None` for a member without a share under a fixed key, who buys from the supplier alone.
    buying: Vec<Option<Side>>,
    selling: Vec<Side>,
}

impl PooledBills {
    /// `None` if the community has another price.
    pub(super) fn of(community: &Community) -> Option<Self> {
        let sharing = community.sharing.as_ref()?;
        if sharing.price != SharingPrice::Rule(PriceRule::BillSharingPeriod) {
            return None;
        }

        let takes_part =
            |name: &String| sharing.key == SharingKey::Dynamic || sharing.shares.contains_key(name);
        let members = community.member.iter();
        Some(Self {
            selling: vec![Side::default(); members.len()],
            buying: members
                .map(|member| takes_part(&member.name).then(Side::default))
                .collect(),
        })
    }

    /// Adds a member's quarter-hour. What a firm seller buys in order to deliver is not pooled, nor is what a
    /// member withholds from sharing.
    pub(super) fn record(&mut self, index: usize, member: &Position, prices: &Prices) {
        let GridExchange { from_grid, to_grid } = member.grid();
        if let Some(side) = &mut self.buying[index] {
            let energy = from_grid.min(member.pool_need() - member.shared);
            side.add(energy + member.shared, cost(energy, prices.energy));
        }
        let energy = to_grid.min(member.pool_offer() - member.given);
        self.selling[index].add(energy + member.given, cost(energy, prices.sell));
    }

    /// Adds a later period.
    pub(super) fn add(&mut self, later: &Self) {
        let own = self.buying.iter_mut().flatten().chain(&mut self.selling);
        for (own, later) in own.zip(later.buying.iter().flatten().chain(&later.selling)) {
            own.add(later.energy, later.money);
        }
    }

    /// Moves money between members so that all have paid, and earned, the same for a kWh.
    pub(super) fn settle(&self, accounts: &mut [Account]) {
        let buying: Vec<Side> = self.buying.iter().map(|side| side.unwrap_or_default()).collect();
        let balances = transfers(&buying).into_iter().zip(transfers(&self.selling));
        for (account, (owed, due)) in accounts.iter_mut().zip(balances) {
            account.pay(owed);
            account.receive(due);
        }
    }
}

impl Side {
    fn add(&mut self, energy: i64, money: i64) {
        self.energy += energy;
        self.money += money;
    }
}

/// Each member's part of the pooled money, less their own. The sum is 0.
fn transfers(sides: &[Side]) -> Vec<i64> {
    let total: i64 = sides.iter().map(|side| side.money).sum();
    let weights: Vec<i64> = sides.iter().map(|side| side.energy).collect();

    // Negative prices can make the total negative, so its size is apportioned and its sign restored.
    let mut parts = Vec::new();
    apportion(total.abs(), &weights, 0, &mut parts);
    let transfer = |(part, side): (&i64, &Side)| part * total.signum() - side.money;
    parts.iter().zip(sides).map(transfer).collect()
}

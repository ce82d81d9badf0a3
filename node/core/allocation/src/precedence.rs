//! Contracted parties take precedence over uncontracted ones, and nothing is sold twice
//! (docs/internals/rules.md, "Supply and demand").
//!
//! A house's surplus is net of all its flats. If it sells to one of them, the other flats' deficits must not
//! reduce its supply, so they count as detached. The accounts stay as they are: a [`Precedence`] holds only
//! the differences that detaching would make.

use crate::accounts::Accounts;
use crate::network::{Network, Trade};
use crate::types::ROOT;
use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Unbounded};

/// The two sides of a contract at the moment it is evaluated.
pub(crate) struct Position {
    /// The seller's supply.
    pub(crate) supply: i128,
    /// The buyer's demand.
    pub(crate) demand: i128,
}

/// The change in each asset's surplus while the competing assets are detached. Energy only; the accounts are
/// not modified.
#[derive(Debug, Default)]
pub(crate) struct Precedence {
    /// Keyed by bottom-up rank.
    delta: BTreeMap<u32, i128>,
}

impl Precedence {
    /// If one side of the contract is above the other, detaches the competing assets directly below the upper
    /// side: those that draw from it and have a deficit if it sells, those that deliver to it and have a
    /// surplus if it buys.
    pub(crate) fn new(network: &Network, accounts: &Accounts<'_>, trade: &Trade) -> Precedence {
        let mut precedence = Precedence::default();
        let Some(upper) = trade.upper else {
            return precedence;
        };
        let upper_sells = trade.seller == upper;

        // Take back what the competitors pass upstream. The accounts have it summed by sibling group, so none
        // is visited.
        let siblings = if upper_sells {
            &network.draw_from
        } else {
            &network.deliver_to
        };
        for number in siblings.of(upper) {
            let group = accounts.group(*number);
            let passed = if upper_sells {
                group.in_deficit
            } else {
                group.in_surplus
            };
            let upstreams = network.siblings[*number as usize];
            precedence.add(network, upstreams.to, -passed.to);
            precedence.add(network, upstreams.from, passed.from);
        }

        let competes = |asset: u32| {
            let surplus = accounts.of(asset).surplus();
            if upper_sells {
                network.upstream_from[asset as usize] == upper && surplus < 0
            } else {
                network.upstream_to[asset as usize] == upper && surplus > 0
            }
        };
        precedence.pass_upstream(network, accounts, competes);
        precedence
    }

    /// Passes the changes upstream. A detached or competing asset passes nothing on.
    fn pass_upstream(&mut self, network: &Network, accounts: &Accounts<'_>, competes: impl Fn(u32) -> bool) {
        // Upstreams have higher ranks, so an asset's change is complete when it is reached, and new entries
        // are still ahead.
        let mut next = self.delta.first_key_value();
        while let Some((&rank, &delta)) = next {
            let asset = network.order[rank as usize];
            let account = accounts.of(asset);
            if !account.detached && !competes(asset) {
                let change = account.passes_on_with(delta);
                self.add(network, network.upstream_to[asset as usize], change.to);
                self.add(network, network.upstream_from[asset as usize], -change.from);
            }
            next = self.delta.range((Excluded(rank), Unbounded)).next();
        }
    }

    fn add(&mut self, network: &Network, asset: u32, delta: i128) {
        if asset != ROOT && delta != 0 {
            *self.delta.entry(network.rank[asset as usize]).or_default() += delta;
        }
    }

    /// Returns the asset's surplus while the competing assets are detached.
    pub(crate) fn surplus(&self, network: &Network, accounts: &Accounts<'_>, asset: u32) -> i128 {
        let delta = if self.delta.is_empty() {
            None
        } else {
            self.delta.get(&network.rank[asset as usize])
        };
        accounts.of(asset).surplus() + delta.copied().unwrap_or(0)
    }

    /// Returns the seller's surplus and the buyer's deficit, less what assets above them have traded of it.
    /// Both may be negative.
    pub(crate) fn position(&self, network: &Network, accounts: &Accounts<'_>, trade: &Trade) -> Position {
        let Trade { seller, buyer, .. } = *trade;
        let surplus = |asset: u32| self.surplus(network, accounts, asset);

        // An asset above the seller that has sold, and would be in deficit without the seller, has already
        // sold that much of its energy. The same holds for purchases above the buyer.
        let sold_above = network
            .receivers(seller)
            .take_while(|asset| *asset != buyer)
            .map(|asset| accounts.of(asset).sold.min(-surplus(asset)))
            .fold(0, i128::max);
        let bought_above = network
            .suppliers(buyer)
            .take_while(|asset| *asset != seller)
            .map(|asset| accounts.of(asset).bought.min(surplus(asset)))
            .fold(0, i128::max);

        Position {
            supply: surplus(seller) - sold_above,
            demand: -surplus(buyer) - bought_above,
        }
    }

    /// Returns the assets whose surplus changes.
    pub(crate) fn assets(&self, network: &Network) -> impl Iterator<Item = u32> {
        self.delta
            .iter()
            .filter(|(_, delta)| **delta != 0)
            .map(|(rank, _)| network.order[*rank as usize])
    }
}

//! What the non-firm contracts have delivered so far, and how one contract or pool delivers more.

use std::rc::Rc;

use crate::accounts::Accounts;
use crate::apportion::{apportion_in, fixed_total};
use crate::network::{Network, Trade};
use crate::precedence::{Position, Precedence};
use crate::types::{Delivery, Direction, Values};

pub(super) const UNLIMITED: i128 = i128::MAX;

/// One side of a contract.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Side {
    Seller,
    Buyer,
}

impl Side {
    pub(super) const BOTH: [Side; 2] = [Side::Seller, Side::Buyer];

    fn owning(trade: &Trade) -> Side {
        match trade.terms.direction {
            Direction::To => Side::Seller,
            Direction::From => Side::Buyer,
        }
    }

    pub(super) fn other(self) -> Side {
        self.pick(Side::Buyer, Side::Seller)
    }

    pub(super) fn asset(self, trade: &Trade) -> u32 {
        self.pick(trade.seller, trade.buyer)
    }

    pub(super) fn pick<T>(self, seller: T, buyer: T) -> T {
        match self {
            Side::Seller => seller,
            Side::Buyer => buyer,
        }
    }
}

/// Where the other side of a contract is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Relation {
    /// Below, so that its surplus or deficit is already part of this side's.
    Member,
    Above,
    Outside,
}

/// A contract's state. No amount exceeds its cap.
#[derive(Clone, Copy, Debug)]
struct Progress {
    energy: i64,
    /// The cap, or under a fixed key the largest part so far.
    limit: i64,
    /// An amount that `load_min` refused, or 0.
    refused: i64,
    pool: Option<u32>,
}

pub(super) struct Market<'a, 'b> {
    pub(super) network: &'a Network,
    values: &'a Values,
    accounts: &'b mut Accounts<'a>,
    /// Whether any party has assets below it. Otherwise nothing needs to be passed upstream.
    has_groups: bool,
    progress: Vec<Progress>,
    pools: Vec<Rc<[u32]>>,
    /// The contracts and amounts booked at this priority.
    pub(super) bookings: Vec<(u32, i64)>,
    /// The contracts whose energy or limit has changed.
    pub(super) changed: Vec<u32>,
}

fn narrow(amount: i128) -> i64 {
    i64::try_from(amount).unwrap_or(i64::MAX)
}

impl<'a, 'b> Market<'a, 'b> {
    pub(super) fn new(network: &'a Network, values: &'a Values, accounts: &'b mut Accounts<'a>) -> Self {
        let (mut has_groups, mut has_pools) = (false, false);
        let start = |(trade, cap): (&Trade, &i64)| {
            has_groups |= !trade.between_leaves;
            has_pools |= trade.share().is_some() || trade.terms.delivery == Delivery::SharedByNeed;
            Progress {
                energy: 0,
                limit: if trade.share().is_some() { 0 } else { *cap },
                refused: 0,
                pool: None,
            }
        };
        let mut progress: Vec<Progress> = network.trades.iter().zip(&values.caps).map(start).collect();
        let pools = if has_pools { pools(network) } else { Vec::new() };
        for (pool, number) in pools.iter().zip(0..) {
            for contract in pool.iter() {
                progress[*contract as usize].pool = Some(number);
            }
        }
        if has_groups {
            accounts.ignore_co2();
            accounts.propagate_all();
        }
        Market {
            network,
            values,
            accounts,
            has_groups,
            progress,
            pools,
            bookings: Vec::new(),
            changed: Vec::new(),
        }
    }

    pub(super) fn begin_priority(&mut self) {
        self.bookings.clear();
        self.changed.clear();
    }

    pub(super) fn into_quantities(self) -> Vec<i64> {
        self.progress
            .iter()
            .map(|progress| progress.energy.max(progress.refused))
            .collect()
    }

    pub(super) fn trade(&self, contract: u32) -> &'a Trade {
        &self.network.trades[contract as usize]
    }

    /// Returns the contract's pool if this side owns it.
    pub(super) fn pool(&self, contract: u32, side: Side) -> Option<Rc<[u32]>> {
        let pool = self.progress[contract as usize].pool?;
        (Side::owning(self.trade(contract)) == side).then(|| Rc::clone(&self.pools[pool as usize]))
    }

    pub(super) fn relation(&self, contract: u32, side: Side) -> Relation {
        let trade = self.trade(contract);
        let is_member = |upper: u32| match side {
            Side::Seller => self.network.suppliers(trade.buyer).any(|asset| asset == upper),
            Side::Buyer => self.network.receivers(trade.seller).any(|asset| asset == upper),
        };
        match trade.upper {
            Some(upper) if upper != side.asset(trade) => Relation::Above,
            Some(upper) if is_member(upper) => Relation::Member,
            _ => Relation::Outside,
        }
    }

    pub(super) fn surplus(&mut self, asset: u32) -> i128 {
        if self.has_groups && !self.network.is_leaf[asset as usize] {
            self.accounts.propagate();
        }
        self.accounts.of(asset).surplus()
    }

    /// Takes an asset whose surplus may have changed.
    pub(super) fn pop_changed_asset(&mut self) -> Option<u32> {
        if self.has_groups {
            self.accounts.propagate();
        }
        self.accounts.pop_changed()
    }

    /// Returns what the contract may still deliver under its cap and its fixed part.
    pub(super) fn room(&self, contract: u32) -> i128 {
        let progress = &self.progress[contract as usize];
        (progress.limit - progress.energy).max(0).into()
    }

    /// Like [`Self::room`], but an owner isn't bound by the fixed part, which it apportions anew.
    pub(super) fn room_for(&self, contract: u32, side: Side) -> i128 {
        let (trade, index) = (self.trade(contract), contract as usize);
        match trade.share().is_some() && Side::owning(trade) == side {
            true => (self.values.caps[index] - self.progress[index].energy).into(),
            false => self.room(contract),
        }
    }

    /// Returns the least amount that the contract can add.
    pub(super) fn minimum(&self, contract: u32) -> i128 {
        match self.progress[contract as usize].energy {
            0 => self.trade(contract).terms.load_min.max(1).into(),
            _ => 1,
        }
    }

    /// Whether the contract and its other side would let this side trade more.
    pub(super) fn is_unmet(&mut self, contract: u32, side: Side) -> bool {
        let (minimum, surplus) = (
            self.minimum(contract),
            self.surplus(side.other().asset(self.trade(contract))),
        );
        self.room_for(contract, side) >= minimum
            && (side.pick(-surplus, surplus) >= minimum || self.relation(contract, side) == Relation::Above)
    }

    /// Returns the supply or the demand of a side.
    pub(super) fn available(&mut self, contract: u32, side: Side) -> i128 {
        let trade = self.trade(contract);
        let position = self.evaluate(trade, &[trade.seller, trade.buyer]);
        side.pick(position.supply, position.demand)
    }

    fn evaluate(&mut self, trade: &Trade, detached: &[u32]) -> Position {
        let position = if self.has_groups && (trade.upper.is_some() || self.accounts.has_traded_above(trade))
        {
            self.set_detached(detached, true);
            self.accounts.propagate();
            let precedence = Precedence::new(self.network, self.accounts, trade);
            let position = precedence.position(self.network, self.accounts, trade);
            self.set_detached(detached, false);
            position
        } else {
            Position {
                supply: self.surplus(trade.seller),
                demand: -self.surplus(trade.buyer),
            }
        };
        Position {
            supply: position.supply.max(0),
            demand: position.demand.max(0),
        }
    }

    fn set_detached(&mut self, assets: &[u32], detached: bool) {
        for asset in assets {
            self.accounts.edit(*asset).detached = detached;
        }
    }

    /// Serves a contract in its owner's turn. A pool is served with its first contract.
    pub(super) fn serve_directly(&mut self, contract: u32) {
        let trade = self.trade(contract);
        if let Some(pool) = self.pool(contract, Side::owning(trade)) {
            if pool[0] == contract {
                self.serve_pool(&pool, |_, _| true, true);
            }
        } else if self.accounts.ignores_demand(trade) {
            self.deliver_supply(contract, self.room(contract));
        } else {
            self.deliver_matched(contract, self.room(contract));
        }
    }

    /// Delivers the least of supply, demand and `most`, and returns the amount.
    pub(super) fn deliver_matched(&mut self, contract: u32, most: i128) -> i128 {
        let trade = self.trade(contract);
        // A leaf's demand is at most its own deficit, which is much cheaper to read.
        if most == 0 || (self.network.is_leaf[trade.buyer as usize] && self.surplus(trade.buyer) >= 0) {
            return 0;
        }
        let position = self.evaluate(trade, &[trade.seller, trade.buyer]);
        self.deliver(contract, most.min(position.supply).min(position.demand))
    }

    /// The same regardless of demand.
    pub(super) fn deliver_supply(&mut self, contract: u32, most: i128) -> i128 {
        let supply = self.available(contract, Side::Seller);
        self.deliver(contract, most.min(supply))
    }

    /// Serves a pool's eligible contracts from its owner's supply or demand. With `keep_parts`, fixed parts remain as their limits.
    pub(super) fn serve_pool(
        &mut self,
        pool: &[u32],
        is_eligible: impl Fn(&Self, u32) -> bool,
        keep_parts: bool,
    ) {
        let first = self.trade(pool[0]);
        let side = Side::owning(first);
        let mut available = 0;
        for contract in pool {
            if is_eligible(self, *contract) {
                let position = self.evaluate(self.trade(*contract), &[first.terms.owner]);
                available = available.max(side.pick(position.supply, position.demand));
            }
        }
        let mut rooms = self.rooms(pool, available, keep_parts);
        for (contract, room) in pool.iter().zip(&mut rooms) {
            if !is_eligible(self, *contract) {
                *room = 0;
            } else if first.share().is_some() {
                self.deliver_matched(*contract, *room);
            } else {
                *room = self.available(*contract, side.other()).min(*room);
            }
        }
        if first.share().is_none() {
            self.divide(pool, available, rooms, Self::deliver_matched);
        }
    }

    /// Returns the room of a pool's contracts. A fixed key is first apportioned over `available` plus what the pool has delivered.
    pub(super) fn rooms(&mut self, pool: &[u32], available: i128, keep_parts: bool) -> Vec<i128> {
        let shares: Vec<i128> = pool
            .iter()
            .map_while(|contract| self.trade(*contract).share())
            .collect();
        if shares.is_empty() {
            return pool.iter().map(|contract| self.room(*contract)).collect();
        }
        let energy = |contract: &u32| i128::from(self.progress[*contract as usize].energy);
        let total = fixed_total(available + pool.iter().map(energy).sum::<i128>(), &shares);
        let mut parts = Vec::new();
        apportion_in(total, &shares, self.values.epoch, &mut parts);
        let room = |(contract, part): (&u32, i128)| {
            let progress = &mut self.progress[*contract as usize];
            let limit = narrow(part)
                .min(self.values.caps[*contract as usize])
                .max(progress.limit);
            if keep_parts {
                progress.limit = limit;
                self.changed.push(*contract);
            }
            i128::from(limit - progress.energy).max(0)
        };
        pool.iter().zip(parts).map(room).collect()
    }

    /// Divides up to `most` by need, offers unused parts again in merit order, and returns what was delivered.
    pub(super) fn divide(
        &mut self,
        pool: &[u32],
        most: i128,
        mut needs: Vec<i128>,
        deliver: impl Fn(&mut Self, u32, i128) -> i128,
    ) -> i128 {
        let total = most.min(needs.iter().sum());
        if total == 0 {
            return 0;
        }
        let (mut parts, mut unused) = (Vec::new(), total);
        apportion_in(total, &needs, self.values.epoch, &mut parts);
        for ((contract, part), need) in pool.iter().zip(parts).zip(&mut needs) {
            let delivered = deliver(self, *contract, part);
            *need -= delivered;
            unused -= delivered;
        }
        for (contract, need) in pool.iter().zip(needs) {
            if unused > 0 {
                unused -= deliver(self, *contract, need.min(unused));
            }
        }
        total - unused
    }

    fn deliver(&mut self, contract: u32, energy: i128) -> i128 {
        if energy < self.minimum(contract) {
            let refused = &mut self.progress[contract as usize].refused;
            *refused = narrow(energy).max(*refused);
            return 0;
        }
        self.bookings.push((contract, narrow(energy)));
        self.book(contract, narrow(energy));
        energy
    }

    /// Reverses the selected bookings from position `start` on.
    pub(super) fn undo(&mut self, start: usize, is_selected: impl Fn(&Trade) -> bool) {
        for index in (start..self.bookings.len()).rev() {
            let (contract, energy) = self.bookings[index];
            if is_selected(self.trade(contract)) {
                self.bookings.swap_remove(index);
                self.book(contract, -energy);
            }
        }
    }

    /// Books a delivery and its counter.
    fn book(&mut self, contract: u32, energy: i64) {
        self.progress[contract as usize].energy += energy;
        self.changed.push(contract);
        let (trade, energy) = (self.trade(contract), i128::from(energy));
        self.accounts.record_sale(trade, energy);
        let owner_sells = Side::owning(trade) == Side::Seller;
        let seller = self.accounts.edit(trade.seller);
        seller.sold += energy;
        if owner_sells {
            seller.own -= energy;
            seller.counters_to.energy += energy;
        } else {
            seller.flows.got.energy -= energy;
        }
        let buyer = self.accounts.edit(trade.buyer);
        buyer.bought += energy;
        if owner_sells {
            buyer.flows.got.energy += energy;
        } else {
            buyer.own += energy;
            buyer.counters_from.energy += energy;
        }
    }
}

/// Returns the contracts of every pool, in merit order.
fn pools(network: &Network) -> Vec<Rc<[u32]>> {
    let trade = |contract: &u32| &network.trades[*contract as usize];
    let key = |contract: &u32| {
        let terms = &trade(contract).terms;
        (terms.owner, terms.direction, terms.priority)
    };
    let mut pools = Vec::new();
    for peers in network.owned.members().chunk_by(|a, b| key(a) == key(b)) {
        let select = |test: fn(&Trade) -> bool| {
            Vec::from_iter(peers.iter().copied().filter(|contract| test(trade(contract))))
        };
        let both = [
            select(|trade| trade.share().is_some()),
            select(|trade| trade.terms.delivery == Delivery::SharedByNeed),
        ];
        pools.extend(both.into_iter().filter(|pool| !pool.is_empty()).map(Rc::from));
    }
    pools
}

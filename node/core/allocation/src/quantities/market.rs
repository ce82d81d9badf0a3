//! What the non-firm contracts have delivered so far, and how one contract or pool delivers more
//! (docs/internals/rules.md, "Serving a contract" and "Pools"). [`Market::serve_directly`] is the place to
//! start. Auctions have no part in this.
//!
//! - A delivery is booked to both accounts at once, so the next contract sees only the supply and demand that
//!   are left.
//! - A contract's *room* is what it may still deliver. No delivery exceeds it.
//! - A contract has delivered either nothing, or at least its `load_min`.
//! - A *pool* consists of one owner's shared contracts with the same direction, priority and kind of key. A
//!   *fixed key* divides by agreed shares, and a *dynamic key* by need.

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

    /// The side that owns the contract.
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

    /// Returns the argument that belongs to this side.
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
    /// An upstream of this side, directly or through others.
    Above,
    /// Neither a member nor above.
    Outside,
}

/// What becomes of the parts that a fixed key assigns when its pool is served.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FixedParts {
    /// They remain as the contracts' limits, up to which a partner may trade later.
    Keep,
    /// They apply only this once, as in resale.
    Discard,
}

/// One addition to a contract's energy.
#[derive(Clone, Copy, Debug)]
pub(super) struct Booking {
    pub(super) contract: u32,
    energy: i64,
}

/// A contract's state. No amount exceeds its cap.
#[derive(Clone, Copy, Debug)]
struct Progress {
    /// What it has delivered so far.
    energy: i64,
    /// The cap, or under a fixed key the largest part so far.
    limit: i64,
    /// An amount that `load_min` refused, or 0.
    refused: i64,
    /// Its index in `Market::pools`, if it is shared.
    pool: Option<u32>,
}

/// The state of all contracts and accounts while the quantities are determined.
pub(super) struct Market<'a, 'b> {
    pub(super) network: &'a Network,
    values: &'a Values,
    accounts: &'b mut Accounts<'a>,
    /// Whether any party has assets below it. Otherwise nothing needs to be passed upstream.
    has_groups: bool,
    /// Per contract.
    progress: Vec<Progress>,
    /// The contracts of each pool, in merit order.
    pools: Vec<Rc<[u32]>>,
    /// The contracts and amounts booked at this priority.
    pub(super) bookings: Vec<Booking>,
    /// The contracts whose energy or limit has changed.
    pub(super) changed: Vec<u32>,
}

/// Converts an amount that isn't negative, saturating at 64 bits.
fn narrow(amount: i128) -> i64 {
    i64::try_from(amount).unwrap_or(i64::MAX)
}

impl<'a, 'b> Market<'a, 'b> {
    pub(super) fn new(network: &'a Network, values: &'a Values, accounts: &'b mut Accounts<'a>) -> Self {
        let mut has_groups = false;
        let mut has_pools = false;
        let mut progress = Vec::with_capacity(network.trades.len());
        for (trade, cap) in network.trades.iter().zip(&values.caps) {
            has_groups |= !trade.between_leaves;
            has_pools |= trade.share().is_some() || trade.terms.delivery == Delivery::SharedByNeed;
            progress.push(Progress {
                energy: 0,
                // Under a fixed key, a contract has no room until its pool is apportioned.
                limit: if trade.share().is_some() { 0 } else { *cap },
                refused: 0,
                pool: None,
            });
        }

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

    /// Returns each contract's energy. For one without any, it returns what `load_min` refused, from which
    /// the caller derives the reason.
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

    /// Returns where the other side of a contract is, seen from this side.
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

    /// Returns an asset's surplus after all deliveries so far. A negative one is a deficit.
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
        let trade = self.trade(contract);
        if trade.share().is_none() || Side::owning(trade) != side {
            return self.room(contract);
        }

        let index = contract as usize;
        (self.values.caps[index] - self.progress[index].energy).into()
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
        let minimum = self.minimum(contract);
        let other_surplus = self.surplus(side.other().asset(self.trade(contract)));
        // A seller needs a buyer with a deficit, and a buyer needs a seller with a surplus.
        let other_can_trade = side.pick(-other_surplus, other_surplus) >= minimum;

        self.room_for(contract, side) >= minimum
            && (other_can_trade || self.relation(contract, side) == Relation::Above)
    }

    /// Returns the supply or the demand of a side.
    pub(super) fn available(&mut self, contract: u32, side: Side) -> i128 {
        let trade = self.trade(contract);
        let position = self.evaluate(trade, &[trade.seller, trade.buyer]);
        side.pick(position.supply, position.demand)
    }

    /// Returns a contract's supply and demand, each at least 0, while the `detached` assets pass nothing
    /// upstream.
    fn evaluate(&mut self, trade: &Trade, detached: &[u32]) -> Position {
        // Usually these are just the seller's surplus and the buyer's deficit. They need correcting only if
        // one side is above the other, or if an asset above them has traded the same energy.
        let needs_correction =
            self.has_groups && (trade.upper.is_some() || self.accounts.has_traded_above(trade));

        let position = if needs_correction {
            self.detach(detached);
            self.accounts.propagate();
            let precedence = Precedence::new(self.network, self.accounts, trade);
            let position = precedence.position(self.network, self.accounts, trade);
            self.reattach(detached);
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

    fn detach(&mut self, assets: &[u32]) {
        for asset in assets {
            self.accounts.edit(*asset).detached = true;
        }
    }

    fn reattach(&mut self, assets: &[u32]) {
        for asset in assets {
            self.accounts.edit(*asset).detached = false;
        }
    }

    /// Serves a contract in its owner's turn. A pool is served as a whole, when its first contract is
    /// reached.
    pub(super) fn serve_directly(&mut self, contract: u32) {
        let trade = self.trade(contract);
        if let Some(pool) = self.pool(contract, Side::owning(trade)) {
            if pool[0] == contract {
                self.serve_pool(&pool, |_, _| true, FixedParts::Keep);
            }
        } else if self.accounts.ignores_demand(trade) {
            self.deliver_supply(contract, self.room(contract));
        } else {
            self.deliver_matched(contract, self.room(contract));
        }
    }

    /// Delivers the least of supply, demand and `max_energy`, and returns the amount.
    pub(super) fn deliver_matched(&mut self, contract: u32, max_energy: i128) -> i128 {
        let trade = self.trade(contract);
        // A leaf's demand is at most its own deficit, which is much cheaper to read.
        if max_energy == 0 || (self.network.is_leaf[trade.buyer as usize] && self.surplus(trade.buyer) >= 0) {
            return 0;
        }

        let position = self.evaluate(trade, &[trade.seller, trade.buyer]);
        self.deliver(contract, max_energy.min(position.supply).min(position.demand))
    }

    /// Delivers the lesser of supply and `max_energy`, regardless of demand, and returns the amount.
    pub(super) fn deliver_supply(&mut self, contract: u32, max_energy: i128) -> i128 {
        let supply = self.available(contract, Side::Seller);
        self.deliver(contract, max_energy.min(supply))
    }

    /// Serves a pool's eligible contracts from its owner's supply or demand. The others deliver nothing.
    pub(super) fn serve_pool(
        &mut self,
        pool: &[u32],
        is_eligible: impl Fn(&Self, u32) -> bool,
        fixed_parts: FixedParts,
    ) {
        let first = self.trade(pool[0]);
        let side = Side::owning(first);

        // The owner's supply can differ between the contracts, and the greatest counts.
        let mut available = 0;
        for contract in pool {
            if is_eligible(self, *contract) {
                let position = self.evaluate(self.trade(*contract), &[first.terms.owner]);
                available = available.max(side.pick(position.supply, position.demand));
            }
        }
        let rooms = self.pool_rooms(pool, available, fixed_parts);

        // Under a fixed key, each room is the contract's part. What one leaves unused isn't offered to the
        // others.
        if first.share().is_some() {
            for (contract, room) in pool.iter().zip(rooms) {
                if is_eligible(self, *contract) {
                    self.deliver_matched(*contract, room);
                }
            }
            return;
        }

        // Under a dynamic key, all needs are evaluated before the first delivery can change them.
        let mut needs = rooms;
        for (contract, need) in pool.iter().zip(&mut needs) {
            *need = if is_eligible(self, *contract) {
                self.available(*contract, side.other()).min(*need)
            } else {
                0
            };
        }
        self.divide(pool, available, needs, Self::deliver_matched);
    }

    /// Returns the room of a pool's contracts. A fixed key is first apportioned over `available` plus what
    /// the pool has delivered, because a pool can be served several times, and the shares apply to its total.
    pub(super) fn pool_rooms(&mut self, pool: &[u32], available: i128, fixed_parts: FixedParts) -> Vec<i128> {
        let shares: Vec<i128> = pool
            .iter()
            .map_while(|contract| self.trade(*contract).share())
            .collect();
        let has_dynamic_key = shares.is_empty();
        if has_dynamic_key {
            return pool.iter().map(|contract| self.room(*contract)).collect();
        }

        let energy = |contract: &u32| i128::from(self.progress[*contract as usize].energy);
        let delivered: i128 = pool.iter().map(energy).sum();
        let total = fixed_total(available + delivered, &shares);
        let mut parts = Vec::new();
        apportion_in(total, &shares, self.values.epoch, &mut parts);

        let mut rooms = Vec::with_capacity(pool.len());
        for (contract, part) in pool.iter().zip(parts) {
            let progress = &mut self.progress[*contract as usize];
            let cap = self.values.caps[*contract as usize];
            // A contract keeps the largest part that it has had.
            let limit = narrow(part).min(cap).max(progress.limit);
            if fixed_parts == FixedParts::Keep {
                progress.limit = limit;
                self.changed.push(*contract);
            }
            rooms.push(i128::from(limit - progress.energy).max(0));
        }
        rooms
    }

    /// Divides up to `max_energy` among a pool's contracts in proportion to their needs, and returns what was
    /// delivered.
    pub(super) fn divide(
        &mut self,
        pool: &[u32],
        max_energy: i128,
        mut needs: Vec<i128>,
        deliver: impl Fn(&mut Self, u32, i128) -> i128,
    ) -> i128 {
        let total = max_energy.min(needs.iter().sum());
        if total == 0 {
            return 0;
        }

        let mut parts = Vec::new();
        apportion_in(total, &needs, self.values.epoch, &mut parts);
        let mut unused = total;
        for ((contract, part), need) in pool.iter().zip(parts).zip(&mut needs) {
            let delivered = deliver(self, *contract, part);
            *need -= delivered;
            unused -= delivered;
        }

        // A contract can leave its part unused, for example because of its `load_min`. The rest is offered
        // again, in merit order.
        for (contract, need) in pool.iter().zip(needs) {
            if unused > 0 {
                unused -= deliver(self, *contract, need.min(unused));
            }
        }
        total - unused
    }

    /// Books `energy` and returns it, unless it is below the contract's minimum. Then it returns 0.
    fn deliver(&mut self, contract: u32, energy: i128) -> i128 {
        if energy < self.minimum(contract) {
            let refused = &mut self.progress[contract as usize].refused;
            *refused = narrow(energy).max(*refused);
            return 0;
        }

        self.bookings.push(Booking {
            contract,
            energy: narrow(energy),
        });
        self.book(contract, narrow(energy));
        energy
    }

    /// Reverses the selected bookings from position `start` on.
    pub(super) fn undo(&mut self, start: usize, is_selected: impl Fn(&Trade) -> bool) {
        // Going backwards, `swap_remove` moves only bookings that were already examined.
        for index in (start..self.bookings.len()).rev() {
            let Booking { contract, energy } = self.bookings[index];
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

        let trade = self.trade(contract);
        debug_assert!(
            !trade.is_firm(),
            "firm contracts are booked before the first priority"
        );
        let energy = i128::from(energy);
        self.accounts.record_sale(trade, energy);

        // For the owner, a contract is its own trade, which has a counter. For the partner, it is a foreign
        // inflow or outflow.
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
        let fixed = select(|trade| trade.share().is_some());
        let dynamic = select(|trade| trade.terms.delivery == Delivery::SharedByNeed);
        pools.extend(
            [fixed, dynamic]
                .into_iter()
                .filter(|pool| !pool.is_empty())
                .map(Rc::from),
        );
    }
    pools
}

//! The quantities of rules 3 (docs/internals/rules.md, "Quantities" and "Resale"), followed literally: every
//! list is scanned, and every surplus is recomputed from the meters.
//!
//! Priorities are served in ascending order over all owners, each in the four steps of
//! [`State::serve_priority`]. No step reduces an earlier delivery: only a batch of resales takes anything
//! back, and only what it has added itself.
//!
//! Throughout, `n` is a contract's index, and `asset` the side from which the contract is seen.

use std::collections::{BTreeSet, VecDeque};

use super::allocation::{
    Allocator, Community, Contract, Delivered, Purpose, SupplyAndDemand, TurnKey, apportion,
    apportion_by_shares, buyer, firm, fixed_share, in_same_pool, seller, take_turns, tie_breaker,
};

/// How often a batch of resales is tried before it delivers nothing.
const MAX_ATTEMPTS: usize = 4;

/// What each contract delivers under rules 3.
pub fn allocate(community: &Community) -> Vec<Delivered> {
    let contracts = &community.contracts;
    let count = contracts.len();
    let mut ranked: Vec<usize> = (0..count).filter(|n| !firm(&contracts[*n])).collect();
    ranked.sort_by_key(|n| (contracts[*n].priority, contracts[*n].age));

    let mut state = State {
        community,
        allocator: Allocator::new(community),
        open: Vec::new(),
        parts: vec![0; count],
        refused: vec![0; count],
    };
    // This keeps a buyer's own sales out of its demand, in which rules 2 count them.
    for &n in &ranked {
        state.allocator.set_energy(n, 0);
    }

    for level in ranked.chunk_by(|a, b| contracts[*a].priority == contracts[*b].priority) {
        state.serve_priority(level);
    }

    // The second pass assigns the CO2. It is given a refused quantity too, which it refuses again with the
    // reason `below_load_min`.
    let given = (0..count).map(|n| state.allocator.energy(n).max(state.refused[n]));
    take_turns(community, Some(given.collect()))
}

struct State<'a> {
    community: &'a Community,
    allocator: Allocator<'a>,
    /// The open contracts, by priority and age. A non-firm contract is open once its priority has been
    /// reached.
    open: Vec<usize>,
    /// For each contract under a fixed key, the largest part that it has had.
    parts: Vec<i128>,
    /// For each contract, the largest quantity that was refused for being below `load_min`.
    refused: Vec<i128>,
}

/// What limits a delivery, apart from the contract itself.
#[derive(Clone, Copy)]
enum LimitedBy {
    Supply,
    SupplyAndDemand,
}

/// Whether the parts that a fixed key apportions still count when the pool is served again.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Parts {
    Keep,
    Forget,
}

/// A batch of resales, during one pass over its purchases.
#[derive(Clone)]
struct Batch {
    trader: usize,
    /// The highest price of a purchase that the batch may use.
    price_limit: i128,
    /// What the trader and its customers lacked when the batch began.
    demand: i128,
    /// The purchases that this pass hasn't taken from yet.
    purchases: VecDeque<usize>,
    /// The energy that this pass has taken from the purchases.
    taken: i128,
    /// The most that this pass may take.
    max: i128,
    /// Whether this pass wanted to take more, and found no unmet purchase.
    ran_out: bool,
}

impl Batch {
    /// A new pass over the purchases of this batch, which must not have taken any yet.
    fn pass(&self, max: i128) -> Batch {
        debug_assert!(self.taken == 0 && !self.ran_out);
        Batch { max, ..self.clone() }
    }
}

/// Definitions.
impl State<'_> {
    fn contract(&self, n: usize) -> &Contract {
        &self.community.contracts[n]
    }

    fn energies(&self) -> Vec<i128> {
        (0..self.parts.len()).map(|n| self.allocator.energy(n)).collect()
    }

    /// Whether a contract has delivered more since these `energies` were noted.
    fn has_grown(&self, n: usize, energies: &[i128]) -> bool {
        self.allocator.energy(n) > energies[n]
    }

    fn other_side(&self, n: usize, asset: usize) -> usize {
        let c = self.contract(n);
        if c.owner == asset { c.partner } else { c.owner }
    }

    fn is_sale(&self, n: usize, asset: usize) -> bool {
        seller(self.contract(n)) == asset
    }

    fn has_fixed_key(&self, n: usize) -> bool {
        fixed_share(self.contract(n)).is_some()
    }

    /// The asset's own pool that contains this contract; empty if there is none.
    fn pool(&self, n: usize, asset: usize) -> Vec<usize> {
        let c = self.contract(n);
        if c.owner != asset {
            return Vec::new();
        }

        let open = self.open.iter().copied();
        open.filter(|other| in_same_pool(c, self.contract(*other)))
            .collect()
    }

    fn open_sales(&self, asset: usize) -> VecDeque<usize> {
        self.open_contracts(asset, seller)
    }

    fn open_purchases(&self, asset: usize) -> VecDeque<usize> {
        self.open_contracts(asset, buyer)
    }

    /// The open contracts in which the asset is on this `side`, by priority and age. Its own pools stand at
    /// their first contracts.
    fn open_contracts(&self, asset: usize, side: fn(&Contract) -> usize) -> VecDeque<usize> {
        let mut list: Vec<usize> = self
            .open
            .iter()
            .copied()
            .filter(|n| side(self.contract(*n)) == asset)
            .collect();
        list.sort_by_cached_key(|n| {
            let first = self.contract(*self.pool(*n, asset).first().unwrap_or(n));
            (first.priority, first.age)
        });
        list.into()
    }

    /// Whether the other side is a member: a buyer that draws from the asset, or a seller that delivers to
    /// it, directly or not.
    fn is_with_member(&self, n: usize, asset: usize) -> bool {
        let other = self.other_side(n, asset);
        let chain = if self.is_sale(n, asset) {
            self.allocator.upstream_from_chain(other)
        } else {
            self.allocator.upstream_to_chain(other)
        };
        chain.contains(&asset)
    }

    /// Whether the other side is above the asset.
    fn is_upward(&self, n: usize, asset: usize) -> bool {
        self.allocator.above(asset).contains(&self.other_side(n, asset))
    }

    fn is_outside(&self, n: usize, asset: usize) -> bool {
        !self.is_with_member(n, asset) && !self.is_upward(n, asset)
    }

    /// How much more a contract may deliver. Under a fixed key, the largest part that it has had limits it
    /// too.
    fn room(&self, n: usize) -> i128 {
        self.room_with_part(n, 0)
    }

    /// A contract's room if it is offered another `part`.
    fn room_with_part(&self, n: usize, part: i128) -> i128 {
        let mut limit = self.contract(n).cap;
        if self.has_fixed_key(n) {
            limit = limit.min(part.max(self.parts[n]));
        }
        (limit - self.allocator.energy(n)).max(0)
    }

    /// A contract's room as one side sees it. The owner ignores a fixed part, because it can apportion a
    /// larger one.
    fn room_for(&self, n: usize, asset: usize) -> i128 {
        if self.contract(n).owner == asset {
            self.room_with_part(n, i128::MAX)
        } else {
            self.room(n)
        }
    }

    /// Whether the contract's room and the other side both allow a further delivery.
    fn is_unmet(&self, n: usize, asset: usize) -> bool {
        let least_delivery = (self.contract(n).load_min - self.allocator.energy(n)).max(1);
        if self.room_for(n, asset) < least_delivery {
            return false;
        }
        if self.is_upward(n, asset) {
            return true;
        }

        let surplus = self.allocator.surplus(self.other_side(n, asset));
        let possible = if self.is_sale(n, asset) { -surplus } else { surplus };
        possible >= least_delivery
    }

    /// The asset's supply if it sells, and its demand if it buys.
    fn supply_or_demand(&self, n: usize, asset: usize, purpose: Purpose) -> i128 {
        let SupplyAndDemand { supply, demand } = self.allocator.supply_and_demand(n, purpose);
        if self.is_sale(n, asset) { supply } else { demand }
    }

    /// The length of the asset's longest path to the root.
    fn depth(&self, asset: usize) -> usize {
        let upstreams = BTreeSet::from([
            self.community.upstream_from[asset],
            self.community.upstream_to[asset],
        ]);
        upstreams
            .into_iter()
            .flatten()
            .map(|up| 1 + self.depth(up))
            .max()
            .unwrap_or(0)
    }
}

/// Contracts and pools.
impl State<'_> {
    /// Adds up to `max` to a contract's quantity, unless that would leave it below `load_min`. Returns the
    /// amount added.
    fn deliver(&mut self, n: usize, max: i128, limited_by: LimitedBy) -> i128 {
        if max == 0 {
            return 0;
        }

        let SupplyAndDemand { supply, demand } = self.allocator.supply_and_demand(n, Purpose::Contract);
        let more = match limited_by {
            LimitedBy::Supply => max.min(supply),
            LimitedBy::SupplyAndDemand => max.min(supply).min(demand),
        };

        let total = self.allocator.energy(n) + more;
        if total < self.contract(n).load_min {
            self.refused[n] = self.refused[n].max(total);
            return 0;
        }
        self.allocator.set_energy(n, total);
        more
    }

    /// Adds the least of supply, demand and room to a contract's quantity.
    fn serve_as_matched(&mut self, n: usize) {
        self.deliver(n, self.room(n), LimitedBy::SupplyAndDemand);
    }

    /// Each contract's part of what is `available` and what the pool has delivered. Under a dynamic key, all
    /// parts are 0.
    fn fixed_parts(&self, pool: &[usize], available: i128) -> Vec<i128> {
        let delivered: i128 = pool.iter().map(|n| self.allocator.energy(*n)).sum();
        let shares: Vec<i128> = pool
            .iter()
            .map(|n| fixed_share(self.contract(*n)).unwrap_or(0))
            .collect();
        apportion_by_shares(available + delivered, &shares, self.community.epoch)
    }

    /// The need of each contract of a pool: its partner's demand or supply, up to its room. Only the `served`
    /// contracts have one.
    fn needs(&self, pool: &[usize], served: &[usize], fixed_parts: &[i128]) -> Vec<i128> {
        let need = |(&n, &part): (&usize, &i128)| {
            if !served.contains(&n) {
                return 0;
            }
            let of_partner = self.supply_or_demand(n, self.contract(n).partner, Purpose::Contract);
            of_partner.min(self.room_with_part(n, part))
        };
        pool.iter().zip(fixed_parts).map(need).collect()
    }

    /// Divides up to `max` among a pool's contracts by their `needs`, and returns the amount delivered.
    fn divide(&mut self, pool: &[usize], needs: &[i128], max: i128, limited_by: LimitedBy) -> i128 {
        let total = max.min(needs.iter().sum());
        let parts = apportion(total, needs, self.community.epoch);

        let mut delivered = Vec::with_capacity(pool.len());
        for (&n, part) in pool.iter().zip(parts) {
            delivered.push(self.deliver(n, part, limited_by));
        }

        // What a contract didn't take is offered again, in merit order.
        for (index, &n) in pool.iter().enumerate() {
            let unused = total - delivered.iter().sum::<i128>();
            let still_needed = needs[index] - delivered[index];
            delivered[index] += self.deliver(n, unused.min(still_needed), limited_by);
        }
        delivered.iter().sum()
    }

    /// Serves those contracts of a pool that are in `served`. The others keep their shares, and have no need.
    fn serve_pool(&mut self, pool: &[usize], served: &[usize], new_parts: Parts) {
        let available = served
            .iter()
            .map(|n| self.supply_or_demand(*n, self.contract(*n).owner, Purpose::Pool))
            .max()
            .unwrap_or(0);
        let parts = self.fixed_parts(pool, available);

        if !self.has_fixed_key(pool[0]) {
            let needs = self.needs(pool, served, &parts);
            self.divide(pool, &needs, available, LimitedBy::SupplyAndDemand);
            return;
        }

        for (&n, part) in pool.iter().zip(parts) {
            if new_parts == Parts::Keep {
                self.parts[n] = self.parts[n].max(part);
            }
            if served.contains(&n) {
                self.deliver(n, self.room_with_part(n, part), LimitedBy::SupplyAndDemand);
            }
        }
    }
}

/// The steps of a priority.
impl State<'_> {
    /// Runs the four steps for the contracts of one priority, its `level`. Their order puts use before
    /// resale.
    fn serve_priority(&mut self, level: &[usize]) {
        let before = self.energies();
        self.open.extend(level);

        let sellers = self.sellers();
        let mut top_down = sellers.clone();
        top_down.sort_by_cached_key(|asset| self.depth(*asset));

        self.direct_trades(level);
        let with_surplus = self.pass_on(&top_down, &before);
        for asset in sellers {
            if self.may_resell(asset, level, &with_surplus) {
                self.resell(asset);
            }
        }
        self.buy_from_members(&top_down, &before);
    }

    /// The assets that have an open sale, by the priority and age of their first one.
    fn sellers(&self) -> Vec<usize> {
        let mut sellers = Vec::new();
        let mut seen = BTreeSet::new();
        for &n in &self.open {
            let asset = seller(self.contract(n));
            if seen.insert(asset) {
                sellers.push(asset);
            }
        }
        sellers
    }

    /// Step 1: the owners of the level's contracts take turns, and serve these contracts.
    fn direct_trades(&mut self, level: &[usize]) {
        // Only the level's contracts decide the turns. Ties are broken by all contracts of its priority,
        // including the firm ones.
        let community = self.community;
        let level_only = Community {
            contracts: level.iter().map(|n| *self.contract(*n)).collect(),
            ..community.clone()
        };
        let level_allocator = Allocator::new(&level_only);
        let turn_key = |owner: usize, remaining: &BTreeSet<usize>| {
            let key = level_allocator.turn_key(owner, remaining);
            TurnKey {
                tie_breaker: tie_breaker(community, owner, key.priority),
                ..key
            }
        };

        let mut remaining: BTreeSet<usize> = level_only.contracts.iter().map(|c| c.owner).collect();
        while let Some(owner) = remaining
            .iter()
            .copied()
            .min_by_key(|owner| turn_key(*owner, &remaining))
        {
            remaining.remove(&owner);
            self.take_turn(owner, level);
        }
    }

    /// Serves an owner's contracts of one level in merit order: the purchases before the sales, and each by
    /// age.
    fn take_turn(&mut self, owner: usize, level: &[usize]) {
        let mut own: Vec<usize> = level
            .iter()
            .copied()
            .filter(|n| self.contract(*n).owner == owner)
            .collect();
        own.sort_by_key(|n| self.contract(*n).sells);

        for n in own {
            let pool = self.pool(n, owner);
            if pool.is_empty() {
                let c = self.contract(n);
                let limited_by = if self.allocator.ignores_demand(c) {
                    LimitedBy::Supply
                } else {
                    LimitedBy::SupplyAndDemand
                };
                self.deliver(n, c.cap, limited_by);
            } else if pool[0] == n {
                self.serve_pool(&pool, &pool, Parts::Keep);
            }
        }
    }

    /// Step 2: each asset that has bought at this priority serves its unmet sales again. Returns those that
    /// still have a surplus.
    fn pass_on(&mut self, top_down: &[usize], before: &[i128]) -> Vec<usize> {
        let mut had_turn = Vec::new();
        for &asset in top_down {
            let has_bought = self
                .open_purchases(asset)
                .iter()
                .any(|n| self.has_grown(*n, before));
            if has_bought {
                self.serve_again(asset, self.open_sales(asset));
                had_turn.push(asset);
            }
        }

        had_turn.retain(|asset| self.allocator.surplus(*asset) > 0);
        had_turn
    }

    /// Whether an asset has a turn in step 3, the resale. `with_surplus` is the result of step 2.
    fn may_resell(&self, asset: usize, level: &[usize], with_surplus: &[usize]) -> bool {
        let is_party = |n: &usize| self.contract(*n).owner == asset || self.contract(*n).partner == asset;
        let has_new_supply = |n: &usize| with_surplus.contains(&seller(self.contract(*n)));
        level.iter().any(is_party) || self.open_purchases(asset).iter().any(has_new_supply)
    }

    /// Step 4: each asset that has sold to a non-member at this priority serves its unmet purchases from
    /// members again. A group thus pays for its members' energy that it sold.
    fn buy_from_members(&mut self, top_down: &[usize], before: &[i128]) {
        for &asset in top_down {
            let sold_to_non_member =
                |n: &usize| self.has_grown(*n, before) && !self.is_with_member(*n, asset);
            if !self.open_sales(asset).iter().any(sold_to_non_member) {
                continue;
            }

            let mut purchases = self.open_purchases(asset);
            purchases.retain(|n| self.is_with_member(*n, asset));
            self.serve_again(asset, purchases);
        }
    }

    /// Removes a list's contracts up to the first unmet one, which it returns.
    fn next_unmet(&self, list: &mut VecDeque<usize>, asset: usize) -> Option<usize> {
        while let Some(n) = list.pop_front() {
            if self.is_unmet(n, asset) {
                return Some(n);
            }
        }
        None
    }

    /// Serves the unmet ones among an asset's sales or purchases: its own pools as such, once, and other
    /// contracts as `matched`.
    fn serve_again(&mut self, asset: usize, all: VecDeque<usize>) {
        let mut rest = all.clone();
        while let Some(n) = self.next_unmet(&mut rest, asset) {
            // The asset skips a contract for which it has no supply or demand, and stops if that is one with
            // a member.
            if self.supply_or_demand(n, asset, Purpose::Contract) == 0 {
                if self.is_with_member(n, asset) {
                    return;
                }
                continue;
            }

            let pool = self.pool(n, asset);
            if pool.is_empty() {
                self.serve_as_matched(n);
            } else {
                rest.retain(|n| !pool.contains(n));
                let served: Vec<usize> = pool.iter().copied().filter(|n| all.contains(n)).collect();
                self.serve_pool(&pool, &served, Parts::Keep);
            }
        }
    }
}

/// Resale. A trader buys for resale only what it sells in the same step, and at no higher price.
impl State<'_> {
    /// The trader's open sales to outside parties at `min_price` or more, in order.
    fn outside_sales(&self, trader: usize, min_price: i128) -> VecDeque<usize> {
        let mut sales = self.open_sales(trader);
        sales.retain(|n| self.is_outside(*n, trader) && self.contract(*n).price >= min_price);
        sales
    }

    /// The trader's open purchases from outside parties at `max_price` or less, in order.
    fn outside_purchases(&self, trader: usize, max_price: i128) -> VecDeque<usize> {
        let mut purchases = self.open_purchases(trader);
        purchases.retain(|n| self.is_outside(*n, trader) && self.contract(*n).price <= max_price);
        purchases
    }

    /// The highest price among the purchases that a sale may use. `None` if there is no such purchase, or the
    /// sale is not an outside one.
    fn price_limit(&self, sale: usize, trader: usize) -> Option<i128> {
        if !self.is_outside(sale, trader) {
            return None;
        }

        let affordable = self.outside_purchases(trader, self.contract(sale).price);
        affordable.iter().map(|n| self.contract(*n).price).max()
    }

    /// Goes through a trader's unmet sales in batches, each of which has one price limit.
    fn resell(&mut self, trader: usize) {
        let mut sales = self.outside_sales(trader, i128::MIN);
        // The price up to which the purchases have nothing more to give.
        let mut exhausted_up_to = None;
        while let Some(sale) = self.next_unmet(&mut sales, trader) {
            let pool = self.pool(sale, trader);
            sales.retain(|n| !pool.contains(n));

            // A single sale has at most one limit. A pool forms a batch for each limit of its contracts,
            // lowest first.
            let contracts = pool.iter().chain([&sale]);
            let limits: BTreeSet<i128> = contracts.filter_map(|n| self.price_limit(*n, trader)).collect();
            for limit in limits {
                if exhausted_up_to.is_some_and(|price| limit <= price) {
                    continue;
                }
                let Some(batch) = self.batch(trader, limit) else {
                    continue;
                };

                let is_exhausted = if pool.is_empty() {
                    self.resell_singles(&batch, sale, &mut sales)
                } else {
                    self.resell_pool(&batch, &pool)
                };
                if is_exhausted {
                    exhausted_up_to = Some(limit);
                }
            }
        }
    }

    /// Begins a batch at the first unmet purchase within the limit, if there is one.
    fn batch(&self, trader: usize, price_limit: i128) -> Option<Batch> {
        let mut purchases = self.outside_purchases(trader, price_limit);
        let first = self.next_unmet(&mut purchases, trader)?;
        purchases.push_front(first);

        Some(Batch {
            trader,
            price_limit,
            demand: self.batch_demand(trader, price_limit),
            purchases,
            taken: 0,
            max: i128::MAX,
            ran_out: false,
        })
    }

    /// The trader's deficit, plus each customer's deficit up to the room of the unmet sales to it at
    /// `min_price` or more.
    fn batch_demand(&self, trader: usize, min_price: i128) -> i128 {
        let mut sales = self.outside_sales(trader, min_price);
        sales.retain(|n| self.is_unmet(*n, trader));
        let customers: BTreeSet<usize> = sales.iter().map(|n| buyer(self.contract(*n))).collect();

        let mut demand = -self.allocator.surplus(trader);
        for customer in customers {
            let to_customer = sales.iter().filter(|n| buyer(self.contract(**n)) == customer);
            let room: i128 = to_customer.map(|n| self.room_for(*n, trader)).sum();
            demand += room.min(-self.allocator.surplus(customer));
        }
        demand
    }

    /// The buyer's demand, up to the sale's room.
    fn need(&self, sale: usize) -> i128 {
        let demand = self.allocator.supply_and_demand(sale, Purpose::Contract).demand;
        demand.min(self.room(sale))
    }

    /// Resells through `first`, and through those unmet sales directly `following` it that have the same
    /// limit and are in no pool. They are removed from that list. Returns whether the purchases are
    /// exhausted.
    fn resell_singles(&mut self, start: &Batch, first: usize, following: &mut VecDeque<usize>) -> bool {
        let mut sales = vec![first];
        let mut is_first_attempt = true;
        self.sell_and_buy(start, first, |state, batch| {
            let mut index = 0;
            while let Some(&sale) = sales.get(index) {
                state.borrow(batch, sale, state.need(sale));
                state.serve_as_matched(sale);
                index += 1;

                // Whether the next sale is unmet depends on those before it, so the batch grows as it is
                // served. A later attempt repeats the same sales.
                if is_first_attempt && !state.is_exhausted(batch, first) {
                    sales.extend(state.next_in_batch(batch, following));
                }
            }
            is_first_attempt = false;
        })
    }

    /// Removes the next unmet sale from `following`, if it belongs to the same batch. Otherwise the list
    /// stays as it is.
    fn next_in_batch(&self, batch: &Batch, following: &mut VecDeque<usize>) -> Option<usize> {
        let mut rest = following.clone();
        let next = self.next_unmet(&mut rest, batch.trader)?;
        if !self.pool(next, batch.trader).is_empty()
            || self.price_limit(next, batch.trader) != Some(batch.price_limit)
        {
            return None;
        }

        *following = rest;
        Some(next)
    }

    /// Resells through those contracts of a pool that are priced at the limit or higher. Returns whether the
    /// purchases are exhausted.
    fn resell_pool(&mut self, start: &Batch, pool: &[usize]) -> bool {
        let mut served = Vec::from(self.outside_sales(start.trader, start.price_limit));
        served.retain(|n| pool.contains(n));
        let Some(&first) = served.iter().find(|n| self.is_unmet(**n, start.trader)) else {
            return false;
        };

        // A fixed key gives each contract a share of all that there is, so everything is borrowed.
        let need = if self.has_fixed_key(first) {
            i128::MAX
        } else {
            served.iter().map(|n| self.need(*n)).sum()
        };
        self.sell_and_buy(start, first, |state, batch| {
            state.borrow(batch, first, need);
            state.serve_pool(pool, &served, Parts::Forget);
        })
    }

    /// Whether the purchases have run out, and the trader has no supply left for the batch's `first` sale.
    fn is_exhausted(&self, batch: &Batch, first: usize) -> bool {
        batch.ran_out && self.supply_or_demand(first, batch.trader, Purpose::Contract) == 0
    }

    /// Lets `sell` borrow from the purchases and serve the batch's sales, and then buys only what was used.
    /// Returns whether the first attempt exhausted the purchases.
    fn sell_and_buy(
        &mut self,
        start: &Batch,
        first: usize,
        mut sell: impl FnMut(&mut Self, &mut Batch),
    ) -> bool {
        let before = self.energies();
        let trader = start.trader;
        let mut max = i128::MAX;
        let mut is_exhausted = false;

        for attempt in 0..MAX_ATTEMPTS {
            let mut borrowed = start.pass(max);
            sell(self, &mut borrowed);
            if attempt == 0 {
                is_exhausted = self.is_exhausted(&borrowed, first);
            }

            let has_sold = self
                .open_sales(trader)
                .iter()
                .any(|n| self.has_grown(*n, &before));
            let left = self.supply_or_demand(first, trader, Purpose::Contract);
            let used = if has_sold {
                (borrowed.taken - left).max(0)
            } else {
                0
            };
            if used == borrowed.taken {
                break;
            }

            // Too much was borrowed. Give it back, and take again from the start, up to what was used.
            self.restore(self.open_purchases(trader), &before);
            let mut bought = start.pass(used);
            while self.take(&mut bought) {}
            if bought.taken == used {
                break;
            }

            // A `load_min` refused the smaller amount, so the sales aren't covered. Reverse the batch, and
            // repeat it with less.
            self.restore(self.open_purchases(trader), &before);
            self.restore(self.open_sales(trader), &before);
            max = bought.taken;
        }
        is_exhausted
    }

    /// Sets contracts back to the `energies` that were noted earlier.
    fn restore(&mut self, contracts: VecDeque<usize>, energies: &[i128]) {
        for n in contracts {
            self.allocator.set_energy(n, energies[n]);
        }
    }

    /// Takes from the batch's purchases until the trader's supply covers `need`, or nothing more can be
    /// taken.
    fn borrow(&mut self, batch: &mut Batch, sale: usize, need: i128) {
        while self.supply_or_demand(sale, batch.trader, Purpose::Contract) < need {
            if !self.take(batch) {
                return;
            }
        }
    }

    /// Serves the next unmet purchase or buying pool, regardless of the trader's demand. Returns `false` if
    /// there is none, or if no more may be taken.
    fn take(&mut self, batch: &mut Batch) -> bool {
        let max = batch.max - batch.taken;
        if max == 0 {
            return false;
        }
        let Some(n) = self.next_unmet(&mut batch.purchases, batch.trader) else {
            batch.ran_out = true;
            return false;
        };

        let pool = self.pool(n, batch.trader);
        if pool.is_empty() {
            batch.taken += self.deliver(n, self.room(n).min(max), LimitedBy::Supply);
            return true;
        }

        // A buying pool is taken as a whole, and divided like a dynamic key. A fixed key only limits each
        // contract's room.
        batch.purchases.retain(|n| !pool.contains(n));
        let served = Vec::from(self.outside_purchases(batch.trader, batch.price_limit));
        let parts = self.fixed_parts(&pool, (batch.demand - batch.taken).max(0));
        let needs = self.needs(&pool, &served, &parts);
        batch.taken += self.divide(&pool, &needs, max, LimitedBy::Supply);
        true
    }
}

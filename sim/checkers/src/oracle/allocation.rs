//! The allocation of rules 2 (docs/internals/rules.md, section 5), followed literally and recomputed from
//! scratch at every step.
//!
//! The allocation decides how much energy and CO2 each contract delivers in an epoch. The owners of contracts
//! take turns, and each serves its own contracts in merit order. Rules 3 take their quantities from
//! [`super::quantities`], and everything else from here.
//!
//! - Only the contracts' amounts are stored. Every flow and surplus is derived from them and from the meters
//!   when it is needed.
//! - An asset is an index into the columns of a [`Community`], and a contract's `number` is its index into
//!   the list of contracts, so that results can be compared directly with the product's allocation.

use std::collections::BTreeSet;

/// A set of assets.
type Set = BTreeSet<usize>;

/// A share of 1, in millionths.
const WHOLE_SHARE: i128 = 1_000_000;

/// An amount of energy, and the CO2 that it carries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Mix {
    /// Watt-hours.
    pub energy: i128,
    /// Grams.
    pub co2: i128,
}

/// How a contract's quantity is determined.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the words of the specification")]
pub enum Delivery {
    AsAvailable,
    Matched,
    Firm,
    /// A shared contract, with its share in millionths if the key is fixed.
    Shared(Option<i128>),
}

/// A contract that is valid in the epoch.
#[derive(Clone, Copy, Debug)]
#[expect(missing_docs, reason = "the words of the specification")]
pub struct Contract {
    pub owner: usize,
    pub partner: usize,
    /// Whether its direction is `to`.
    pub sells: bool,
    pub delivery: Delivery,
    pub priority: i64,
    pub age: u64,
    pub load_min: i128,
    pub price: i128,
    pub cap: i128,
}

/// An epoch's values and terms.
#[derive(Clone, Debug, Default)]
pub struct Community {
    /// The epoch's number.
    pub epoch: u64,
    /// Each asset's `upstream_from`; `None` is the root.
    pub upstream_from: Vec<Option<usize>>,
    /// Each asset's `upstream_to`.
    pub upstream_to: Vec<Option<usize>>,
    /// What each asset's meter fed in.
    pub made: Vec<Mix>,
    /// What each asset's meter drew.
    pub used: Vec<Mix>,
    /// The valid contracts.
    pub contracts: Vec<Contract>,
}

/// What a contract delivers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Delivered {
    /// The quantity `q`, and its CO2.
    pub trade: Mix,
    /// The CO2 of the counter.
    pub counter_co2: i128,
    /// The reason, if the contract delivers nothing.
    pub reason: Option<&'static str>,
}

impl Mix {
    /// Adds an amount, or subtracts it if `sign` is −1. In this module, sums wrap and products saturate at
    /// 128 bits, far beyond what any ledger may book.
    pub(super) fn add(&mut self, sign: i128, amount: Mix) {
        self.energy = self.energy.wrapping_add(sign.wrapping_mul(amount.energy));
        self.co2 = self.co2.wrapping_add(sign.wrapping_mul(amount.co2));
    }

    /// The CO2 of `energy` at this flow's intensity, or 0 if the flow's energy is not positive.
    pub(super) fn co2_of(self, energy: i128) -> i128 {
        if self.energy <= 0 {
            return 0;
        }
        round_div(self.co2.saturating_mul(energy), self.energy)
    }
}

/// Divides and rounds half away from zero. `divisor` must be positive.
pub(super) fn round_div(number: i128, divisor: i128) -> i128 {
    let whole = number / divisor;
    let rest = number % divisor;
    if 2 * rest.abs() >= divisor {
        whole + rest.signum()
    } else {
        whole
    }
}

/// An asset's four flows: own out (`made`), own in (`used`), foreign in (`got`) and foreign out (`gave`).
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Flows {
    pub(super) made: Mix,
    pub(super) used: Mix,
    pub(super) got: Mix,
    pub(super) gave: Mix,
}

/// An asset's residual postings: the netted part (`.net`) and the part that is passed on (`.end`), for each
/// direction.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Residual {
    /// `a → upstream_from`, `.net`.
    pub(super) net_from: Mix,
    /// `a → upstream_to`, `.end`.
    pub(super) end_to: Mix,
    /// `upstream_to → a`, `.net`.
    pub(super) net_to: Mix,
    /// `upstream_from → a`, `.end`.
    pub(super) end_from: Mix,
}

impl Flows {
    /// Foreign inflow minus foreign outflow: `R` in the specification.
    pub(super) fn residual(self) -> i128 {
        self.got.energy - self.gave.energy
    }

    /// What the asset can sell (+) or must buy (−): `P` in the specification.
    pub(super) fn standing(self) -> i128 {
        self.residual() + self.made.energy - self.used.energy
    }

    /// Moves a foreign flow with negative energy to the other side: first `gave`, then `got`.
    fn normalised(mut self) -> Flows {
        if self.gave.energy < 0 {
            self.got.add(-1, self.gave);
            self.gave = Mix::default();
        }
        if self.got.energy < 0 {
            self.gave.add(-1, self.got);
            self.got = Mix::default();
        }
        self
    }

    /// The sum of `used` and `gave`, after normalising.
    fn demand(self) -> Mix {
        let mut sum = self.used;
        sum.add(1, self.normalised().gave);
        sum
    }

    /// The residual is first netted against the asset's own metered flow in the opposite direction. The rest
    /// is passed on.
    pub(super) fn residual_postings(self) -> Residual {
        let residual = self.residual();
        let Flows {
            made,
            used,
            got,
            gave,
        } = self.normalised();
        let part = |energy: i128, mix: Mix| Mix {
            energy,
            co2: mix.co2_of(energy),
        };

        let mut postings = Residual::default();
        if residual > 0 {
            let netted = residual.min(used.energy).max(0);
            postings.net_from = part(netted, used);
            postings.end_to = part(residual - netted, got);
        } else if residual < 0 {
            let netted = (-residual).min(made.energy).max(0);
            postings.net_to = part(netted, made);
            postings.end_from = part(-residual - netted, gave);
        }
        postings
    }

    /// The net CO2 that the residual postings carry away from the asset.
    fn co2_passed_on(self) -> i128 {
        let residual = self.residual_postings();
        let mut total = residual.net_from;
        total.add(1, residual.end_to);
        total.add(-1, residual.net_to);
        total.add(-1, residual.end_from);
        total.co2
    }
}

#[derive(Clone, Copy, Debug, Default)]
struct ContractState {
    /// The energy allocated so far.
    energy: i128,
    /// The CO2, which for a firm contract is unknown until its owner's turn.
    co2: Option<i128>,
    /// Whether the contract has been served.
    served: bool,
    /// Whether the counter is included in the flows.
    counter: bool,
    counter_co2: i128,
    reason: Option<&'static str>,
}

impl ContractState {
    /// The amount of the contract posting.
    fn trade(&self) -> Mix {
        Mix {
            energy: self.energy,
            co2: self.co2.unwrap_or(0),
        }
    }

    /// The amount of the counter posting.
    fn counter_amount(&self) -> Mix {
        Mix {
            energy: self.energy,
            co2: self.counter_co2,
        }
    }
}

/// The state of an allocation in progress.
pub(super) struct Allocator<'a> {
    community: &'a Community,
    /// The assets, bottom-up.
    order: Vec<usize>,
    state: Vec<ContractState>,
    /// Under rules 3, the quantities of non-firm contracts, before `load_min` is applied.
    given: Option<Vec<i128>>,
    pub(super) from_markets: Vec<MarketDelivery>,
}

/// What a member of a market bought from it or sold to it.
#[derive(Clone, Copy)]
pub(super) struct MarketDelivery {
    pub(super) member: usize,
    /// 1 for a purchase, and −1 for a sale.
    pub(super) sign: i128,
    pub(super) amount: Mix,
}

/// What a contract's seller can deliver, and what its buyer needs. Neither is negative.
pub(super) struct SupplyAndDemand {
    pub(super) supply: i128,
    pub(super) demand: i128,
}

/// What supply and demand are evaluated for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    /// One contract. Both of its sides are detached.
    Contract,
    /// What a pool's owner has available (`avail` in the specification). The partner is detached only if
    /// precedence requires it.
    Pool,
}

/// Decides which owner has the next turn: the least key does. The fields are compared in their order, and
/// `false` goes first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct TurnKey {
    /// Test (a) of "Turns": another remaining owner's firm contract or as-available sale delivers to a seller
    /// in this owner's contracts.
    pub(super) awaits_unconditional_delivery: bool,
    /// Test (b): any contract of another remaining owner does so.
    pub(super) awaits_delivery: bool,
    /// Test (c): a party to another remaining owner's contract is below a party to this owner's, and isn't
    /// one of them.
    pub(super) awaits_party_below: bool,
    /// The best priority among the owner's contracts.
    pub(super) priority: i64,
    pub(super) tie_breaker: u64,
}

pub(super) fn seller(c: &Contract) -> usize {
    if c.sells { c.owner } else { c.partner }
}

pub(super) fn buyer(c: &Contract) -> usize {
    if c.sells { c.partner } else { c.owner }
}

/// Returns 1 if the partner receives the energy, and −1 if it delivers it.
fn sign(c: &Contract) -> i128 {
    if c.sells { 1 } else { -1 }
}

pub(super) fn firm(c: &Contract) -> bool {
    c.delivery == Delivery::Firm
}

/// A contract's share in millionths, if it is shared under a fixed key.
pub(super) fn fixed_share(c: &Contract) -> Option<i128> {
    match c.delivery {
        Delivery::Shared(share) => share,
        _ => None,
    }
}

fn is_shared(c: &Contract) -> bool {
    matches!(c.delivery, Delivery::Shared(_))
}

/// A pool consists of one owner's shared contracts with the same priority, direction and kind of key.
pub(super) fn in_same_pool(a: &Contract, b: &Contract) -> bool {
    is_shared(a)
        && is_shared(b)
        && a.owner == b.owner
        && a.priority == b.priority
        && a.sells == b.sells
        && fixed_share(a).is_some() == fixed_share(b).is_some()
}

/// What each contract delivers under rules 2.
pub fn deal(community: &Community) -> Vec<Delivered> {
    take_turns(community, None)
}

/// Gives each owner its turn. If quantities are `given`, as under rules 3, they replace the computed ones for
/// non-firm contracts.
pub(super) fn take_turns(community: &Community, given: Option<Vec<i128>>) -> Vec<Delivered> {
    let mut allocator = Allocator {
        given,
        ..Allocator::new(community)
    };

    let mut remaining: Set = community.contracts.iter().map(|c| c.owner).collect();
    while let Some(owner) = allocator.next_owner(&remaining) {
        remaining.remove(&owner);
        allocator.take_turn(owner);
    }
    debug_assert!(
        allocator.state.iter().all(|state| state.served),
        "each contract is served in its owner's turn"
    );

    let delivered = |state: &ContractState| Delivered {
        trade: state.trade(),
        counter_co2: state.counter_co2,
        reason: state.reason,
    };
    allocator.state.iter().map(delivered).collect()
}

/// Orders the assets so that each comes before its upstreams.
fn bottom_up(community: &Community) -> Vec<usize> {
    // Raise every upstream above the assets below it, until nothing changes. That ends, because the upstreams
    // form no cycle.
    let mut height = vec![0_usize; community.made.len()];
    let mut changed = true;
    while changed {
        changed = false;
        for asset in 0..height.len() {
            let upstreams = [community.upstream_from[asset], community.upstream_to[asset]];
            for up in upstreams.into_iter().flatten() {
                if height[up] <= height[asset] {
                    height[up] = height[asset] + 1;
                    changed = true;
                }
            }
        }
    }

    let mut order: Vec<usize> = (0..height.len()).collect();
    order.sort_by_key(|asset| height[*asset]);
    order
}

impl<'a> Allocator<'a> {
    pub(super) fn new(community: &'a Community) -> Allocator<'a> {
        // A firm contract doesn't depend on supply or demand, so it is present from the start.
        let initial_state = |c: &Contract| {
            let is_present = firm(c) && c.cap >= c.load_min;
            ContractState {
                energy: if is_present { c.cap } else { 0 },
                counter: is_present,
                ..ContractState::default()
            }
        };

        Allocator {
            community,
            order: bottom_up(community),
            given: None,
            from_markets: Vec::new(),
            state: community.contracts.iter().map(initial_state).collect(),
        }
    }

    /// The state after an allocation with this result.
    pub(super) fn finished(community: &'a Community, delivered: &[Delivered]) -> Allocator<'a> {
        let mut allocator = Allocator::new(community);
        for (state, delivered) in allocator.state.iter_mut().zip(delivered) {
            state.energy = delivered.trade.energy;
            state.co2 = Some(delivered.trade.co2);
            state.counter = true;
            state.counter_co2 = delivered.counter_co2;
        }
        allocator
    }

    /// Sets a contract's energy, with its counter. From then on it doesn't add to its seller's demand.
    pub(super) fn set_energy(&mut self, number: usize, energy: i128) {
        self.state[number] = ContractState {
            energy,
            served: true,
            counter: true,
            ..ContractState::default()
        };
    }

    pub(super) fn energy(&self, number: usize) -> i128 {
        self.state[number].energy
    }

    /// An asset's surplus while nothing is detached.
    pub(super) fn surplus(&self, asset: usize) -> i128 {
        self.surplus_in(&self.flows(&Set::new()), asset)
    }

    fn contracts(&self) -> impl Iterator<Item = (usize, &'a Contract)> + use<'a> {
        self.community.contracts.iter().enumerate()
    }

    fn upstream_from(&self, asset: usize) -> Option<usize> {
        self.community.upstream_from[asset]
    }

    fn upstream_to(&self, asset: usize) -> Option<usize> {
        self.community.upstream_to[asset]
    }

    /// The assets above this one, on any upward path.
    pub(super) fn above(&self, asset: usize) -> Set {
        let mut found = Set::new();
        let mut stack = vec![asset];
        while let Some(asset) = stack.pop() {
            for up in [self.upstream_from(asset), self.upstream_to(asset)]
                .into_iter()
                .flatten()
            {
                if found.insert(up) {
                    stack.push(up);
                }
            }
        }
        found
    }

    /// The assets from which this one draws, directly or through others, nearest first.
    pub(super) fn upstream_from_chain(&self, asset: usize) -> Vec<usize> {
        std::iter::successors(self.upstream_from(asset), |up| self.upstream_from(*up)).collect()
    }

    /// The assets to which this one delivers, directly or through others, nearest first.
    pub(super) fn upstream_to_chain(&self, asset: usize) -> Vec<usize> {
        std::iter::successors(self.upstream_to(asset), |up| self.upstream_to(*up)).collect()
    }

    /// The flows of all assets while those in `detached` pass nothing upstream.
    fn flows(&self, detached: &Set) -> Vec<Flows> {
        let metered = self.community.made.iter().zip(&self.community.used);
        let metered = metered.map(|(made, used)| Flows {
            made: *made,
            used: *used,
            ..Flows::default()
        });
        let mut all: Vec<Flows> = metered.collect();

        // A contract counts in its partner's flows. The owner's flows exclude it, and `surplus_in` accounts
        // for that.
        for (number, c) in self.contracts() {
            all[c.partner].got.add(sign(c), self.state[number].trade());
        }
        for delivery in &self.from_markets {
            all[delivery.member].got.add(delivery.sign, delivery.amount);
        }

        // Go bottom-up, so that an asset's flows are complete before it passes them on.
        for asset in &self.order {
            if !detached.contains(asset) {
                self.pass_upstream(*asset, &mut all);
            }
        }
        all
    }

    /// Adds an asset's metered values, its residual and the counters of its contracts to the flows of its
    /// upstreams.
    fn pass_upstream(&self, asset: usize, all: &mut [Flows]) {
        let flows = all[asset];
        let residual = flows.residual_postings();
        let from = self.upstream_from(asset);
        let to = self.upstream_to(asset);

        if let Some(to) = to {
            let got = &mut all[to].got;
            got.add(1, flows.made);
            got.add(1, residual.end_to);
            got.add(-1, residual.net_to);
        }
        if let Some(from) = from {
            let gave = &mut all[from].gave;
            gave.add(1, flows.used);
            gave.add(1, residual.end_from);
            gave.add(-1, residual.net_from);
        }

        // A counter takes the traded energy back: what was sold from `upstream_to`, and what was bought from
        // `upstream_from`.
        for (number, c) in self.contracts().filter(|(_, c)| c.owner == asset) {
            let state = self.state[number];
            if !state.counter {
                continue;
            }

            if c.sells {
                if let Some(to) = to {
                    all[to].got.add(-1, state.counter_amount());
                }
            } else if let Some(from) = from {
                all[from].gave.add(-1, state.counter_amount());
            }
        }
    }

    /// An asset's surplus under these flows. A negative surplus is a deficit.
    fn surplus_in(&self, flows: &[Flows], asset: usize) -> i128 {
        let own = self.contracts().filter(|(_, c)| c.owner == asset);
        let sold: i128 = own.map(|(number, c)| sign(c) * self.state[number].energy).sum();
        flows[asset].standing() - sold
    }

    // The order of turns.

    fn next_owner(&self, remaining: &Set) -> Option<usize> {
        remaining
            .iter()
            .copied()
            .min_by_key(|owner| self.turn_key(*owner, remaining))
    }

    /// The sort key of an owner's turn, while the `remaining` owners haven't had theirs.
    pub(super) fn turn_key(&self, owner: usize, remaining: &Set) -> TurnKey {
        let all = || self.community.contracts.iter();
        let own: Vec<&Contract> = all().filter(|c| c.owner == owner).collect();
        let others: Vec<&Contract> = all()
            .filter(|c| c.owner != owner && remaining.contains(&c.owner))
            .collect();

        let supplies_own_seller = |other: &Contract| own.iter().any(|c| seller(c) == buyer(other));
        let is_unconditional = |c: &Contract| firm(c) || (c.delivery == Delivery::AsAvailable && c.sells);

        let own_parties: Set = own.iter().flat_map(|c| [c.owner, c.partner]).collect();
        let is_below_own_party =
            |party: usize| !own_parties.contains(&party) && !self.above(party).is_disjoint(&own_parties);

        let priority = own.iter().map(|c| c.priority).min().unwrap_or_default();
        TurnKey {
            awaits_unconditional_delivery: others
                .iter()
                .any(|c| is_unconditional(c) && supplies_own_seller(c)),
            awaits_delivery: others.iter().any(|c| supplies_own_seller(c)),
            awaits_party_below: others
                .iter()
                .any(|c| is_below_own_party(c.owner) || is_below_own_party(c.partner)),
            priority,
            tie_breaker: tie_breaker(self.community, owner, priority),
        }
    }

    // Serving an owner's contracts.

    fn take_turn(&mut self, owner: usize) {
        let contracts = &self.community.contracts;

        // The merit order has the purchases before the sales.
        let mut own: Vec<usize> = (0..contracts.len())
            .filter(|number| contracts[*number].owner == owner)
            .collect();
        own.sort_by_key(|number| {
            let c = &contracts[*number];
            (c.sells, c.priority, c.age)
        });

        for &number in &own {
            // A pool is served as a whole, at its first contract.
            if self.state[number].served {
                continue;
            }

            let c = &contracts[number];
            if is_shared(c) {
                let pool: Vec<usize> = own
                    .iter()
                    .copied()
                    .filter(|other| in_same_pool(c, &contracts[*other]))
                    .collect();
                self.serve_pool(&pool);
            } else {
                self.serve(number, None);
            }
        }

        self.book_counters(owner, &own);
    }

    /// Decides a contract's energy and CO2. A contract in a pool delivers at most its `part`.
    fn serve(&mut self, number: usize, part: Option<i128>) {
        let c = self.community.contracts[number];
        let computed = self.quantity(number, part);
        let energy = match &self.given {
            Some(given) if !firm(&c) => given[number],
            _ => computed,
        };

        let reason = reason_for_nothing(&c, energy);
        let energy = if reason.is_some() { 0 } else { energy };
        let co2 = self.co2(&c, energy);

        let state = &mut self.state[number];
        state.energy = energy;
        state.co2 = Some(co2);
        state.served = true;
        state.reason = reason;
    }

    /// A contract's quantity under rules 2, before `load_min` is applied.
    fn quantity(&self, number: usize, part: Option<i128>) -> i128 {
        let c = &self.community.contracts[number];
        let SupplyAndDemand { supply, demand } = self.supply_and_demand(number, Purpose::Contract);

        let energy = if firm(c) {
            c.cap
        } else if self.ignores_demand(c) {
            supply.min(c.cap)
        } else {
            supply.min(demand).min(c.cap)
        };
        part.map_or(energy, |part| energy.min(part))
    }

    /// Whether a contract delivers the seller's supply, whatever the buyer needs. An as-available sale
    /// usually does.
    pub(super) fn ignores_demand(&self, c: &Contract) -> bool {
        c.delivery == Delivery::AsAvailable && c.sells && !self.would_sell_back(c)
    }

    /// Whether an as-available sale could sell energy back to its source: the partner's surplus reaches the
    /// owner, or the partner has sold to the owner in this allocation.
    fn would_sell_back(&self, c: &Contract) -> bool {
        if self.upstream_to_chain(c.partner).contains(&c.owner) {
            return true;
        }

        self.contracts().any(|(number, other)| {
            seller(other) == c.partner && buyer(other) == c.owner && self.state[number].energy > 0
        })
    }

    /// The seller's supply and the buyer's demand for a contract.
    pub(super) fn supply_and_demand(&self, number: usize, purpose: Purpose) -> SupplyAndDemand {
        let c = &self.community.contracts[number];
        let flows = self.flows(&self.detached_for(c, purpose));
        SupplyAndDemand {
            supply: self.supply(c, &flows),
            demand: self.demand(c, &flows, purpose),
        }
    }

    /// The assets that pass nothing upstream while a contract is evaluated.
    fn detached_for(&self, c: &Contract, purpose: Purpose) -> Set {
        let mut detached = Set::from([c.owner]);
        if purpose == Purpose::Contract {
            detached.insert(c.partner);
        }

        // Contracted parties take precedence: if one side is above the other, the assets directly below it
        // that compete with the other side are detached too.
        let flows = self.flows(&detached);
        let seller_is_above = self.above(buyer(c)).contains(&seller(c));
        let buyer_is_above = self.above(seller(c)).contains(&buyer(c));
        for other in 0..self.order.len() {
            if detached.contains(&other) {
                continue;
            }

            let surplus = self.surplus_in(&flows, other);
            let competes_with_buyer =
                seller_is_above && self.upstream_from(other) == Some(seller(c)) && surplus < 0;
            let competes_with_seller =
                buyer_is_above && self.upstream_to(other) == Some(buyer(c)) && surplus > 0;
            if competes_with_buyer || competes_with_seller {
                detached.insert(other);
            }
        }
        detached
    }

    /// The seller's surplus, less what an asset above it has already sold of that. Nothing is sold twice.
    fn supply(&self, c: &Contract, flows: &[Flows]) -> i128 {
        let mut sold_above = 0;
        for asset in self.upstream_to_chain(seller(c)) {
            if asset == buyer(c) {
                break;
            }
            let deficit = (-self.surplus_in(flows, asset)).max(0);
            sold_above = sold_above.max(self.traded(asset, seller).min(deficit));
        }

        (self.surplus_in(flows, seller(c)) - sold_above).max(0)
    }

    /// The buyer's deficit and that of its customers, less what an asset above it has already bought for
    /// that.
    fn demand(&self, c: &Contract, flows: &[Flows], purpose: Purpose) -> i128 {
        let mut bought_above = 0;
        for asset in self.upstream_from_chain(buyer(c)) {
            if asset == seller(c) {
                break;
            }
            let surplus = self.surplus_in(flows, asset).max(0);
            bought_above = bought_above.max(self.traded(asset, buyer).min(surplus));
        }

        let demand = self.customers_demand(c, flows, purpose) - self.surplus_in(flows, buyer(c));
        (demand.max(0) - bought_above).max(0)
    }

    /// What the buyer of `purchase` can resell at no loss, through contracts that are still to be served.
    ///
    /// It is 0 while rules 3 compute their quantities, because [`Self::set_energy`] has marked those
    /// contracts as served.
    fn customers_demand(&self, purchase: &Contract, flows: &[Flows], purpose: Purpose) -> i128 {
        let trader = buyer(purchase);
        let mut demand = 0;
        for customer in 0..self.order.len() {
            let is_supplier = customer == seller(purchase) && purpose == Purpose::Contract;
            // The deficit of an asset that draws from the trader is part of the trader's own.
            if is_supplier || self.upstream_from_chain(customer).contains(&trader) {
                continue;
            }

            let resales = self.contracts().filter(|(number, sale)| {
                seller(sale) == trader
                    && buyer(sale) == customer
                    && !self.state[*number].served
                    && !firm(sale)
                    && sale.price >= purchase.price
            });
            let caps: i128 = resales.map(|(_, sale)| sale.cap).sum();
            let deficit = (-self.surplus_in(flows, customer)).max(0);
            demand += caps.min(deficit);
        }
        demand
    }

    /// The energy of the non-firm contracts in which an asset is on this `side`: [`seller`] or [`buyer`].
    fn traded(&self, asset: usize, side: fn(&Contract) -> usize) -> i128 {
        self.contracts()
            .filter(|(_, c)| !firm(c) && side(c) == asset)
            .map(|(number, _)| self.state[number].energy)
            .sum()
    }

    /// Divides what a pool's owner has available among its contracts, by their shares or else by their
    /// partners' needs.
    fn serve_pool(&mut self, pool: &[usize]) {
        let contracts = &self.community.contracts;
        let epoch = self.community.epoch;
        let available = pool
            .iter()
            .map(|number| self.available_to_pool(*number))
            .max()
            .unwrap_or(0);

        let shares: Option<Vec<i128>> = pool
            .iter()
            .map(|number| fixed_share(&contracts[*number]))
            .collect();
        let parts = match shares {
            Some(shares) => apportion_by_shares(available, &shares, epoch),
            None => {
                let needs: Vec<i128> = pool.iter().map(|number| self.partner_need(*number)).collect();
                apportion(available.min(needs.iter().sum()), &needs, epoch)
            }
        };

        for (number, part) in pool.iter().zip(parts) {
            self.serve(*number, Some(part));
        }
    }

    /// The owner's supply or demand, as it is evaluated for one contract of a pool.
    fn available_to_pool(&self, number: usize) -> i128 {
        let SupplyAndDemand { supply, demand } = self.supply_and_demand(number, Purpose::Pool);
        if self.community.contracts[number].sells {
            supply
        } else {
            demand
        }
    }

    /// The partner's demand or supply, up to the contract's cap.
    fn partner_need(&self, number: usize) -> i128 {
        let c = &self.community.contracts[number];
        let SupplyAndDemand { supply, demand } = self.supply_and_demand(number, Purpose::Contract);
        let need = if c.sells { demand } else { supply };
        need.min(c.cap)
    }

    // CO2.

    fn co2(&self, c: &Contract, energy: i128) -> i128 {
        let flows = self.flows(&Set::from([c.owner]));
        self.sale_co2(&flows, seller(c), energy, flows[buyer(c)].demand())
    }

    /// The provisional CO2 of a purchase from a market.
    pub(super) fn market_purchase_co2(&self, member: usize, energy: i128) -> i128 {
        self.flows(&Set::new())[member].demand().co2_of(energy)
    }

    /// The CO2 of a sale to a market.
    pub(super) fn market_sale_co2(&self, member: usize, energy: i128) -> i128 {
        self.sale_co2(&self.flows(&Set::new()), member, energy, Mix::default())
    }

    /// The CO2 of a sale. It is filled first from what the seller got, and then from what it made. What the
    /// seller doesn't have is delivered at the intensity of `buyer_mix`.
    fn sale_co2(&self, flows: &[Flows], seller: usize, energy: i128, buyer_mix: Mix) -> i128 {
        let Flows {
            mut made,
            mut got,
            gave,
            ..
        } = flows[seller];

        // The flows have an asset's contracts only where it is the partner. Add the seller's own contracts so
        // far, and take out the firm ones of other owners whose CO2 isn't known yet.
        for (number, c) in self.contracts() {
            let state = self.state[number];
            let is_own_and_known = c.owner == seller && state.co2.is_some();
            let is_foreign_and_unknown = c.partner == seller && state.co2.is_none();
            if is_own_and_known || is_foreign_and_unknown {
                got.add(-sign(c), state.trade());
            }
        }

        // Unlike in `Flows::normalised`, a negative `got` reduces `made`.
        if gave.energy < 0 {
            got.add(-1, gave);
        }
        if got.energy < 0 {
            made.add(1, got);
            got = Mix::default();
        }

        let from_got = energy.min(got.energy);
        let from_made = (energy - from_got).min(made.energy).max(0);
        let parts = [
            got.co2_of(from_got),
            made.co2_of(from_made),
            buyer_mix.co2_of(energy - from_got - from_made),
        ];
        parts.into_iter().fold(0, i128::wrapping_add)
    }

    /// Includes the counters of an owner's contracts in the flows, and assigns their CO2.
    fn book_counters(&mut self, owner: usize, own: &[usize]) {
        for number in own {
            self.state[*number].counter = true;
        }

        // Add the contracts one by one. Each counter carries the change that its contract makes to the CO2
        // that is passed upstream.
        let mut flows = self.flows(&Set::new())[owner];
        let mut before = flows.co2_passed_on();
        for number in own {
            let sign = -sign(&self.community.contracts[*number]);
            let state = &mut self.state[*number];
            flows.got.add(sign, state.trade());
            let after = flows.co2_passed_on();
            state.counter_co2 = sign.wrapping_mul(after.wrapping_sub(before));
            before = after;
        }
    }
}

/// The reason why a contract with this quantity delivers nothing, or `None` if it delivers the quantity.
fn reason_for_nothing(c: &Contract, energy: i128) -> Option<&'static str> {
    if c.cap == 0 {
        Some("fulfilled")
    } else if energy == 0 {
        Some("exhausted")
    } else if energy < c.load_min {
        Some("below_load_min")
    } else {
        None
    }
}

/// Divides the part of `base` that the shares of a fixed key add up to.
pub(super) fn apportion_by_shares(base: i128, shares: &[i128], epoch: u64) -> Vec<i128> {
    // Shares count as the whole if they fall short of it by less than a millionth each, as three times
    // 0.333333 do.
    let sum: i128 = shares.iter().sum();
    let is_whole = sum + shares.len() as i128 > WHOLE_SHARE;

    let total = if is_whole { base } else { base * sum / WHOLE_SHARE };
    apportion(total, shares, epoch)
}

/// Divides `total` by `weights` with the largest remainder method. Ties rotate with the epoch.
pub(super) fn apportion(total: i128, weights: &[i128], epoch: u64) -> Vec<i128> {
    let sum: i128 = weights.iter().sum();
    if sum == 0 {
        return vec![0; weights.len()];
    }
    let mut parts: Vec<i128> = weights.iter().map(|weight| total * weight / sum).collect();

    let count = weights.len();
    let first_among_ties = (epoch % count as u64) as usize;
    let mut order: Vec<usize> = (0..count).collect();
    order.sort_by_key(|index| {
        let remainder = total * weights[*index] % sum;
        let place_among_ties = (index + count - first_among_ties) % count;
        (std::cmp::Reverse(remainder), place_among_ties)
    });

    // Fewer units remain than there are parts, so each part gets at most one.
    let remaining = total - parts.iter().sum::<i128>();
    for (index, _) in order.iter().zip(0..remaining) {
        parts[*index] += 1;
    }
    parts
}

/// Orders owners whose turns are otherwise equal, differently in each epoch. It depends on the owner's oldest
/// contract of `priority`.
pub(super) fn tie_breaker(community: &Community, owner: usize, priority: i64) -> u64 {
    let own = community
        .contracts
        .iter()
        .filter(|c| c.owner == owner && c.priority == priority);
    let age = own.map(|c| c.age).min().unwrap_or(0);
    splitmix64((community.epoch << 32).wrapping_add(age))
}

fn splitmix64(number: u64) -> u64 {
    let x = number.wrapping_add(0x9E37_79B9_7F4A_7C15);
    let x = (x ^ (x >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    let x = (x ^ (x >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    x ^ (x >> 31)
}

//! The allocation of rules 2 (docs/reference/rules.md), followed literally and recomputed from scratch at every step.
//!
//! Rules 3 take their quantities from [`super::quantities`], and everything else from here.
//! Assets are indexes into columns, so that results can be compared directly with the product's allocation.

use std::collections::BTreeSet;

type Set = BTreeSet<usize>;

/// An amount of energy, and the CO2 in it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Mix {
    /// Watt-hours.
    pub energy: i128,
    /// Grams.
    pub co2: i128,
}

/// How a contract's quantity is found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the words of the specification")]
pub enum Delivery {
    AsAvailable,
    Matched,
    Firm,
    /// With its share in millionths, if it has one.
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
    /// Which epoch.
    pub epoch: u64,
    /// Each asset's `upstream_from`, the root being none.
    pub upstream_from: Vec<Option<usize>>,
    /// Each asset's `upstream_to`.
    pub upstream_to: Vec<Option<usize>>,
    /// What each asset's meter fed in.
    pub made: Vec<Mix>,
    /// What it drew.
    pub used: Vec<Mix>,
    /// The valid contracts.
    pub contracts: Vec<Contract>,
}

/// What a contract delivers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Delivered {
    /// `q`, and the CO2 in it.
    pub trade: Mix,
    /// The CO2 of the counter.
    pub counter_co2: i128,
    /// Why nothing.
    pub reason: Option<&'static str>,
}

impl Mix {
    /// Adds an amount, or with a sign of −1 takes it off. Sums wrap and products stop at the ends of 128 bits, far beyond what any ledger
    /// may book.
    pub(super) fn add(&mut self, sign: i128, of: Mix) {
        self.energy = self.energy.wrapping_add(sign.wrapping_mul(of.energy));
        self.co2 = self.co2.wrapping_add(sign.wrapping_mul(of.co2));
    }

    fn of(self, energy: i128) -> i128 {
        if self.energy <= 0 {
            return 0;
        }
        round_div(self.co2.saturating_mul(energy), self.energy)
    }
}

/// Half away from zero; `by` above 0.
pub(super) fn round_div(number: i128, by: i128) -> i128 {
    let (whole, rest) = (number / by, number % by);
    let up = 2 * rest.abs() >= by;
    whole + if up { rest.signum() } else { 0 }
}

/// The four mixes of an asset.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Figures {
    pub(super) made: Mix,
    pub(super) used: Mix,
    pub(super) got: Mix,
    pub(super) gave: Mix,
}

/// What a residual moves to `upstream_to` and from `upstream_from`, netted and handed on.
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

impl Figures {
    pub(super) fn residual(self) -> i128 {
        self.got.energy - self.gave.energy
    }

    pub(super) fn standing(self) -> i128 {
        self.residual() + self.made.energy - self.used.energy
    }

    /// "A mix whose energy is below 0 counts on the other side."
    fn turned(mut self) -> Figures {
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

    pub(super) fn close(self) -> Residual {
        let r = self.residual();
        let Figures {
            made,
            used,
            got,
            gave,
        } = self.turned();
        let part = |energy: i128, mix: Mix| Mix {
            energy,
            co2: mix.of(energy),
        };
        let mut residual = Residual::default();
        if r > 0 {
            let n = r.min(used.energy).max(0);
            residual.net_from = part(n, used);
            residual.end_to = part(r - n, got);
        } else if r < 0 {
            let n = (-r).min(made.energy).max(0);
            residual.net_to = part(n, made);
            residual.end_from = part(-r - n, gave);
        }
        residual
    }

    /// The CO2 that the residual takes away, less what it brings.
    fn handed_on(self) -> i128 {
        let residual = self.close();
        let mut handed_on = residual.net_from;
        handed_on.add(1, residual.end_to);
        handed_on.add(-1, residual.net_to);
        handed_on.add(-1, residual.end_from);
        handed_on.co2
    }
}

#[derive(Clone, Copy, Debug, Default)]
struct State {
    /// It is there, with this energy.
    energy: i128,
    /// Not known yet for a firm contract before its owner's turn.
    co2: Option<i128>,
    /// Its turn is over.
    served: bool,
    counter: bool,
    counter_co2: i128,
    reason: Option<&'static str>,
}

impl State {
    /// What the contract moves.
    fn trade(&self) -> Mix {
        Mix {
            energy: self.energy,
            co2: self.co2.unwrap_or(0),
        }
    }

    /// What its counter moves.
    fn mirror(&self) -> Mix {
        Mix {
            energy: self.energy,
            co2: self.counter_co2,
        }
    }
}

pub(super) struct Deal<'a> {
    of: &'a Community,
    /// From the bottom to the top.
    order: Vec<usize>,
    state: Vec<State>,
    /// Under rules 3, the quantities of non-firm contracts, before `load_min` is applied.
    given: Option<Vec<i128>>,
}

pub(super) fn seller(c: &Contract) -> usize {
    if c.sells { c.owner } else { c.partner }
}

pub(super) fn buyer(c: &Contract) -> usize {
    if c.sells { c.partner } else { c.owner }
}

/// 1 for what the partner gets, −1 for what he gives.
fn sign(c: &Contract) -> i128 {
    if c.sells { 1 } else { -1 }
}

pub(super) fn firm(c: &Contract) -> bool {
    c.delivery == Delivery::Firm
}

/// What each contract delivers under rules 2.
pub fn deal(of: &Community) -> Vec<Delivered> {
    take_turns(of, None)
}

pub(super) fn take_turns(of: &Community, given: Option<Vec<i128>>) -> Vec<Delivered> {
    let mut deal = Deal {
        given,
        ..Deal::new(of)
    };
    let mut to_come: Set = of.contracts.iter().map(|c| c.owner).collect();
    while let Some(owner) = deal.next(&to_come) {
        to_come.remove(&owner);
        deal.turn(owner);
    }
    let delivered = |state: &State| Delivered {
        trade: state.trade(),
        counter_co2: state.counter_co2,
        reason: state.reason,
    };
    deal.state.iter().map(delivered).collect()
}

impl<'a> Deal<'a> {
    pub(super) fn new(of: &'a Community) -> Deal<'a> {
        // Whoever stands above another is at least one higher than he.
        let mut height = vec![0_usize; of.made.len()];
        let mut rises = true;
        while rises {
            rises = false;
            for asset in 0..height.len() {
                for up in [of.upstream_from[asset], of.upstream_to[asset]]
                    .into_iter()
                    .flatten()
                {
                    if height[up] <= height[asset] {
                        (height[up], rises) = (height[asset] + 1, true);
                    }
                }
            }
        }
        let mut order: Vec<usize> = (0..height.len()).collect();
        order.sort_by_key(|asset| height[*asset]);
        let state = |c: &Contract| {
            let there = firm(c) && c.cap >= c.load_min;
            State {
                energy: if there { c.cap } else { 0 },
                counter: there,
                ..State::default()
            }
        };
        Deal {
            of,
            order,
            given: None,
            state: of.contracts.iter().map(state).collect(),
        }
    }

    /// Sets a contract's energy, with its counter. From then on it doesn't add to its seller's demand.
    pub(super) fn set_energy(&mut self, number: usize, energy: i128) {
        self.state[number] = State {
            energy,
            served: true,
            counter: true,
            ..State::default()
        };
    }

    pub(super) fn energy(&self, number: usize) -> i128 {
        self.state[number].energy
    }

    /// An asset's surplus while nothing is detached.
    pub(super) fn surplus(&self, asset: usize) -> i128 {
        self.left(&self.figures(&Set::new()), asset)
    }

    fn contracts(&self) -> impl Iterator<Item = (usize, &'a Contract)> + use<'a> {
        self.of.contracts.iter().enumerate()
    }

    fn from(&self, asset: usize) -> Option<usize> {
        self.of.upstream_from[asset]
    }

    fn to(&self, asset: usize) -> Option<usize> {
        self.of.upstream_to[asset]
    }

    /// Everything above, on any way up.
    pub(super) fn above(&self, asset: usize) -> Set {
        let mut found = Set::new();
        let mut stack = vec![asset];
        while let Some(asset) = stack.pop() {
            for up in [self.from(asset), self.to(asset)].into_iter().flatten() {
                if found.insert(up) {
                    stack.push(up);
                }
            }
        }
        found
    }

    /// One way up, without the asset itself.
    pub(super) fn chain(&self, asset: usize, up: impl Fn(usize) -> Option<usize>) -> Vec<usize> {
        std::iter::successors(up(asset), |asset| up(*asset)).collect()
    }

    /// The figures of all assets while these are out.
    fn figures(&self, out: &Set) -> Vec<Figures> {
        let metered = self.of.made.iter().zip(&self.of.used);
        let metered = metered.map(|(made, used)| Figures {
            made: *made,
            used: *used,
            ..Figures::default()
        });
        let mut all: Vec<Figures> = metered.collect();
        for (number, c) in self.contracts() {
            all[c.partner].got.add(sign(c), self.state[number].trade());
        }
        for asset in &self.order {
            if out.contains(asset) {
                continue;
            }
            let figures = all[*asset];
            let residual = figures.close();
            let (from, to) = (self.from(*asset), self.to(*asset));
            if let Some(to) = to {
                let up = &mut all[to];
                up.got.add(1, figures.made);
                up.got.add(1, residual.end_to);
                up.got.add(-1, residual.net_to);
            }
            if let Some(from) = from {
                let up = &mut all[from];
                up.gave.add(1, figures.used);
                up.gave.add(1, residual.end_from);
                up.gave.add(-1, residual.net_from);
            }
            for (number, c) in self.contracts().filter(|(_, c)| c.owner == *asset) {
                let state = self.state[number];
                if !state.counter {
                    continue;
                }
                match (c.sells, to, from) {
                    (true, Some(to), _) => all[to].got.add(-1, state.mirror()),
                    (false, _, Some(from)) => all[from].gave.add(-1, state.mirror()),
                    _ => {}
                }
            }
        }
        all
    }

    /// What the asset has left; below 0 it lacks that much.
    fn left(&self, figures: &[Figures], asset: usize) -> i128 {
        let own = self.contracts().filter(|(_, c)| c.owner == asset);
        let sold: i128 = own.map(|(number, c)| sign(c) * self.state[number].energy).sum();
        figures[asset].standing() - sold
    }

    // Whose turn it is.

    fn next(&self, to_come: &Set) -> Option<usize> {
        to_come
            .iter()
            .copied()
            .min_by_key(|owner| self.questions(*owner, to_come))
    }

    pub(super) fn questions(&self, owner: usize, to_come: &Set) -> (bool, bool, bool, i64, u64) {
        let own: Vec<&Contract> = self
            .contracts()
            .map(|(_, c)| c)
            .filter(|c| c.owner == owner)
            .collect();
        let others: Vec<&Contract> = self
            .contracts()
            .map(|(_, c)| c)
            .filter(|c| c.owner != owner && to_come.contains(&c.owner))
            .collect();
        let delivers = |c: &&&Contract| own.iter().any(|mine| seller(mine) == buyer(c));
        let surely = |c: &&&Contract| firm(c) || (c.delivery == Delivery::AsAvailable && c.sells);
        let a = others.iter().filter(surely).any(|c| delivers(&c));
        let b = others.iter().any(|c| delivers(&c));
        let mine: Set = own.iter().flat_map(|c| [c.owner, c.partner]).collect();
        let c = others
            .iter()
            .flat_map(|c| [c.owner, c.partner])
            .any(|party| !mine.contains(&party) && !self.above(party).is_disjoint(&mine));
        let priority = own.iter().map(|c| c.priority).min().unwrap_or_default();
        let age = own
            .iter()
            .filter(|c| c.priority == priority)
            .map(|c| c.age)
            .min()
            .unwrap_or_default();
        (
            a,
            b,
            c,
            priority,
            splitmix64((self.of.epoch << 32).wrapping_add(age)),
        )
    }

    // A turn.

    fn turn(&mut self, owner: usize) {
        let mut own: Vec<usize> = self
            .contracts()
            .filter(|(_, c)| c.owner == owner)
            .map(|(number, _)| number)
            .collect();
        own.sort_by_key(|number| {
            let c = &self.of.contracts[*number];
            (c.sells, c.priority, c.age)
        });
        for number in &own {
            if self.state[*number].served {
                continue;
            }
            let c = self.of.contracts[*number];
            if let Delivery::Shared(share) = c.delivery {
                let is_of_it = |other: &usize| {
                    let other = &self.of.contracts[*other];
                    (other.priority, other.sells) == (c.priority, c.sells)
                        && matches!(other.delivery, Delivery::Shared(theirs) if theirs.is_some() == share.is_some())
                };
                let pool: Vec<usize> = own.iter().copied().filter(is_of_it).collect();
                self.pool(&pool);
            } else {
                self.serve(*number, None);
            }
        }
        self.counters(owner, &own);
    }

    fn serve(&mut self, number: usize, part: Option<i128>) {
        let c = self.of.contracts[number];
        let cap = c.cap;
        let (sells, uses) = self.read(number, false);
        let matched = sells.min(uses).min(cap);
        let energy = match (c.delivery, c.sells) {
            (Delivery::Firm, _) => cap,
            (Delivery::AsAvailable, true) if !self.comes_back(&c) => sells.min(cap),
            _ => matched,
        };
        let energy = part.map_or(energy, |part| energy.min(part));
        let energy = self
            .given
            .as_ref()
            .filter(|_| !firm(&c))
            .map_or(energy, |given| given[number]);
        let reason = if cap == 0 {
            Some("fulfilled")
        } else if energy == 0 {
            Some("exhausted")
        } else if energy < c.load_min {
            Some("below_load_min")
        } else {
            None
        };
        let energy = if reason.is_some() { 0 } else { energy };
        let co2 = self.co2(&c, energy);
        let state = &mut self.state[number];
        state.energy = energy;
        state.co2 = Some(co2);
        state.served = true;
        state.reason = reason;
    }

    /// "The partner's surplus reaches the owner, or the partner has sold to the owner in this deal."
    pub(super) fn comes_back(&self, c: &Contract) -> bool {
        let reaches = self.chain(c.partner, |asset| self.to(asset)).contains(&c.owner);
        reaches
            || self.contracts().any(|(number, other)| {
                seller(other) == c.partner && buyer(other) == c.owner && self.state[number].energy > 0
            })
    }

    /// What the seller can sell and what the buyer can use.
    pub(super) fn read(&self, number: usize, for_pool: bool) -> (i128, i128) {
        let c = &self.of.contracts[number];
        let (seller, buyer) = (seller(c), buyer(c));
        let mut out = Set::from([c.owner]);
        if !for_pool {
            out.insert(c.partner);
        }
        let figures = self.figures(&out);
        let count = self.order.len();
        let (over_seller, over_buyer) = (self.above(seller), self.above(buyer));
        let rivals: Vec<usize> = (0..count)
            .filter(|other| !out.contains(other))
            .filter(|other| {
                let left = self.left(&figures, *other);
                (over_buyer.contains(&seller) && self.from(*other) == Some(seller) && left < 0)
                    || (over_seller.contains(&buyer) && self.to(*other) == Some(buyer) && left > 0)
            })
            .collect();
        out.extend(rivals);
        let figures = self.figures(&out);
        let left = |asset: usize| self.left(&figures, asset);

        let traded = |asset: usize, side: fn(&Contract) -> usize| -> i128 {
            self.contracts()
                .filter(|(_, c)| !firm(c) && side(c) == asset)
                .map(|(number, _)| self.state[number].energy)
                .sum()
        };
        let until =
            |chain: Vec<usize>, other: usize| chain.into_iter().take_while(move |asset| *asset != other);

        let sold_above = until(self.chain(seller, |asset| self.to(asset)), buyer)
            .map(|asset| traded(asset, self::seller).min((-left(asset)).max(0)))
            .max()
            .unwrap_or(0);
        let sells = (left(seller) - sold_above).max(0);

        let bought_above = until(self.chain(buyer, |asset| self.from(asset)), seller)
            .map(|asset| traded(asset, self::buyer).min(left(asset).max(0)))
            .max()
            .unwrap_or(0);
        let mut uses = -left(buyer);
        for other in 0..count {
            if (other == seller && !for_pool) || self.chain(other, |asset| self.from(asset)).contains(&buyer)
            {
                continue;
            }
            let caps: i128 = self
                .contracts()
                .filter(|(number, theirs)| {
                    self::seller(theirs) == buyer
                        && self::buyer(theirs) == other
                        && !self.state[*number].served
                        && !firm(theirs)
                        && theirs.price >= c.price
                })
                .map(|(_, theirs)| theirs.cap)
                .sum();
            uses += caps.min((-left(other)).max(0));
        }
        (sells, (uses.max(0) - bought_above).max(0))
    }

    fn pool(&mut self, pool: &[usize]) {
        let owner_sells = self.of.contracts[pool[0]].sells;
        let avail = pool
            .iter()
            .map(|number| {
                let (sells, uses) = self.read(*number, true);
                if owner_sells { sells } else { uses }
            })
            .max()
            .unwrap_or(0);
        let shares: Option<Vec<i128>> = pool
            .iter()
            .map(|number| match self.of.contracts[*number].delivery {
                Delivery::Shared(share) => share,
                _ => None,
            })
            .collect();
        let (total, weights) = match shares {
            Some(shares) => {
                let sum: i128 = shares.iter().sum();
                let all = sum > 1_000_000 || 1_000_000 - sum < pool.len() as i128;
                (if all { avail } else { avail * sum / 1_000_000 }, shares)
            }
            None => {
                let needs: Vec<i128> = pool
                    .iter()
                    .map(|number| {
                        let (sells, uses) = self.read(*number, false);
                        let theirs = if owner_sells { uses } else { sells };
                        theirs.min(self.of.contracts[*number].cap)
                    })
                    .collect();
                (avail.min(needs.iter().sum()), needs)
            }
        };
        let parts = apportion(total, &weights, self.of.epoch);
        for (number, part) in pool.iter().zip(parts) {
            self.serve(*number, Some(part));
        }
    }

    // CO2.

    fn co2(&self, c: &Contract, energy: i128) -> i128 {
        let (seller, buyer) = (seller(c), buyer(c));
        let out = Set::from([c.owner]);
        let figures = self.figures(&out);
        let mut mine = figures[seller];
        for (number, other) in self.contracts() {
            let state = self.state[number];
            match state.co2 {
                Some(_) if other.owner == seller => mine.got.add(-sign(other), state.trade()),
                None if other.partner == seller => mine.got.add(-sign(other), state.trade()),
                _ => {}
            }
        }
        if mine.gave.energy < 0 {
            mine.got.add(-1, mine.gave);
        }
        if mine.got.energy < 0 {
            mine.made.add(1, mine.got);
            mine.got = Mix::default();
        }
        let from_got = energy.min(mine.got.energy);
        let from_made = (energy - from_got).min(mine.made.energy).max(0);
        let theirs = figures[buyer].turned();
        let mut empty = theirs.used;
        empty.add(1, theirs.gave);
        let parts = [
            mine.got.of(from_got),
            mine.made.of(from_made),
            empty.of(energy - from_got - from_made),
        ];
        parts.into_iter().fold(0, i128::wrapping_add)
    }

    fn counters(&mut self, owner: usize, own: &[usize]) {
        for number in own {
            self.state[*number].counter = true;
        }
        let mut figures = self.figures(&Set::new())[owner];
        let mut before = figures.handed_on();
        for number in own {
            let sign = -sign(&self.of.contracts[*number]);
            let state = &mut self.state[*number];
            figures.got.add(sign, state.trade());
            let after = figures.handed_on();
            state.counter_co2 = sign.wrapping_mul(after.wrapping_sub(before));
            before = after;
        }
    }
}

pub(super) fn apportion(total: i128, weights: &[i128], epoch: u64) -> Vec<i128> {
    let sum: i128 = weights.iter().sum();
    if sum == 0 {
        return vec![0; weights.len()];
    }
    let mut parts: Vec<i128> = weights.iter().map(|weight| total * weight / sum).collect();
    let count = weights.len();
    let first = (epoch % count as u64) as usize;
    let mut order: Vec<usize> = (0..count).collect();
    order.sort_by_key(|place| {
        (
            std::cmp::Reverse(total * weights[*place] % sum),
            (place + count - first) % count,
        )
    });
    let left = total - parts.iter().sum::<i128>();
    // There are fewer than there are parts.
    for (place, _) in order.iter().zip(0..left) {
        parts[*place] += 1;
    }
    parts
}

pub(super) fn splitmix64(number: u64) -> u64 {
    let x = number.wrapping_add(0x9E37_79B9_7F4A_7C15);
    let x = (x ^ (x >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    let x = (x ^ (x >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    x ^ (x >> 31)
}

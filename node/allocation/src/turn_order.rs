//! The order in which owners serve their contracts (step 3 of the allocation): energy arrives before it is resold, and demand is
//! known before it is served.
//!
//! Tests (a) to (c) are kept as counters that only decrease, so no turn has to re-evaluate all remaining owners.

use crate::multimap::Multimap;
use crate::network::{Ancestors, Network, Trade};
use crate::types::{Delivery, Direction, ROOT};
use smallvec::SmallVec;
use std::collections::BTreeSet;

/// Most owners have a few contracts.
type SmallList = SmallVec<[u32; 8]>;

/// An owner's sort key; the least goes first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    /// Test (a): sellers in its contracts that another remaining owner supplies unconditionally.
    test_a: u32,
    /// Test (b): sellers in its contracts that another remaining owner supplies by any contract.
    test_b: u32,
    /// Test (c): parties to its contracts that are above an outside party to another remaining owner's contract.
    test_c: u32,
    priority: i64,
    tie_break: u64,
}

impl Rank {
    /// Returns the queue key; the tests only distinguish zero from non-zero.
    fn key(&self, owner: u32) -> (bool, bool, bool, i64, u64, u32) {
        let Rank {
            test_a,
            test_b,
            test_c,
            priority,
            tie_break,
        } = *self;
        (test_a > 0, test_b > 0, test_c > 0, priority, tie_break, owner)
    }
}

/// The remaining owners whose contracts deliver to an asset.
#[derive(Clone, Debug, Default)]
struct Deliverers {
    owners: u32,
    /// The sum of their indexes, which identifies the owner once only one is left.
    index_sum: u64,
}

impl Deliverers {
    /// Whether an owner other than `owner` delivers.
    fn has_other_than(&self, owner: u32) -> bool {
        self.owners > 1 || (self.owners == 1 && self.index_sum != u64::from(owner))
    }
}

pub(crate) struct TurnOrder<'a> {
    network: &'a Network,
    ranks: Vec<Rank>,
    queue: BTreeSet<(bool, bool, bool, i64, u64, u32)>,
    /// Per asset, its deliverers for test (a) and for test (b).
    deliverers: [Vec<Deliverers>; 2],
    /// Per asset, the owners of contracts in which it is the seller.
    sells_for: Multimap,
    /// Per asset, the number of remaining owners that have it as a party.
    parties: Vec<u32>,
    /// Per asset, the number of parties below it.
    below: Vec<u32>,
    /// Per asset, (number of the owner's own parties below it, owner) for the owners that have it as a party, ascending.
    watched: Vec<Vec<(u32, u32)>>,
    above: Ancestors,
}

fn is_unconditional(trade: &Trade) -> bool {
    let terms = &trade.terms;
    terms.delivery == Delivery::Firm
        || (terms.delivery == Delivery::AsAvailable && terms.direction == Direction::To)
}

fn distinct(assets: impl Iterator<Item = u32>) -> SmallList {
    let mut assets: SmallList = assets.collect();
    assets.sort_unstable();
    assets.dedup();
    assets
}

impl<'a> TurnOrder<'a> {
    pub(crate) fn new(network: &'a Network, epoch: u64) -> TurnOrder<'a> {
        let count = network.order.len();
        let owners: Vec<u32> = network.owned.keys().collect();
        let mut turns = TurnOrder {
            network,
            ranks: vec![Rank::default(); count],
            queue: BTreeSet::new(),
            deliverers: [
                vec![Deliverers::default(); count],
                vec![Deliverers::default(); count],
            ],
            sells_for: Multimap::default(),
            parties: vec![0; count],
            below: vec![0; count],
            watched: vec![Vec::new(); count],
            above: Ancestors::new(count),
        };
        let mut sells_for = Vec::new();
        for owner in &owners {
            sells_for.extend(turns.sellers(*owner).into_iter().map(|seller| (seller, *owner)));
            for (unconditional, deliverers) in [true, false].into_iter().zip(&mut turns.deliverers) {
                for buyer in buyers(network, *owner, unconditional) {
                    deliverers[buyer as usize].owners += 1;
                    deliverers[buyer as usize].index_sum += u64::from(*owner);
                }
            }
        }
        turns.sells_for = Multimap::new(count, sells_for.into_iter());
        turns.count_parties(&owners);
        for owner in owners {
            let (priority, age) = network
                .owned
                .of(owner)
                .iter()
                .map(|index| &network.trades[*index as usize].terms)
                .map(|terms| (terms.priority, terms.age))
                .min()
                .unwrap_or_default();
            let sellers = turns.sellers(owner);
            let supplied_by = |deliverers: &[Deliverers]| {
                let supplied = sellers
                    .iter()
                    .filter(|seller| deliverers[**seller as usize].has_other_than(owner));
                u32::try_from(supplied.count()).unwrap_or(u32::MAX)
            };
            let (test_a, test_b) = (
                supplied_by(&turns.deliverers[0]),
                supplied_by(&turns.deliverers[1]),
            );
            let rank = &mut turns.ranks[owner as usize];
            (rank.test_a, rank.test_b) = (test_a, test_b);
            (rank.priority, rank.tie_break) = (priority, splitmix64((epoch << 32).wrapping_add(age)));
            turns.queue.insert(rank.key(owner));
        }
        turns
    }

    /// Removes and returns the next owner.
    pub(crate) fn next(&mut self) -> Option<u32> {
        let (.., owner) = self.queue.pop_first()?;
        let network = self.network;
        for (unconditional, test) in [(true, 0), (false, 1)] {
            for buyer in buyers(network, owner, unconditional) {
                let deliverers = &mut self.deliverers[test][buyer as usize];
                let before = deliverers.clone();
                deliverers.owners -= 1;
                deliverers.index_sum -= u64::from(owner);
                // A test's result can change only when fewer than two deliverers remain.
                if deliverers.owners < 2 {
                    let after = deliverers.clone();
                    for index in 0..self.sells_for.of(buyer).len() {
                        let supplied = self.sells_for.of(buyer)[index];
                        if before.has_other_than(supplied) && !after.has_other_than(supplied) {
                            self.update_rank(supplied, |rank| match test {
                                0 => rank.test_a -= 1,
                                _ => rank.test_b -= 1,
                            });
                        }
                    }
                }
            }
        }
        for party in self.parties_of(owner) {
            self.parties[party as usize] -= 1;
            if self.parties[party as usize] == 0 {
                for index in 0..self.above.of(network, party).len() {
                    let upper = self.above.last()[index];
                    self.one_less_below(upper);
                }
            }
        }
        Some(owner)
    }

    /// Updates an owner's rank, and its position in the queue if it is still waiting.
    fn update_rank(&mut self, owner: u32, change: impl FnOnce(&mut Rank)) {
        let rank = &mut self.ranks[owner as usize];
        let waits = self.queue.remove(&rank.key(owner));
        change(rank);
        if waits {
            self.queue.insert(rank.key(owner));
        }
    }

    fn sellers(&self, owner: u32) -> SmallList {
        let own = self.network.owned.of(owner).iter();
        distinct(own.map(|index| self.network.trades[*index as usize].seller))
    }

    fn parties_of(&self, owner: u32) -> SmallList {
        let own = self.network.owned.of(owner).iter();
        distinct(
            own.map(|index| self.network.trades[*index as usize].terms.partner)
                .chain([owner]),
        )
    }

    // Test (c) holds for one of an owner's parties exactly if more parties are below it than the owner's own, all of which count
    // as parties until the owner's turn.

    fn count_parties(&mut self, owners: &[u32]) {
        let network = self.network;
        let mut own_below: Vec<u32> = vec![0; network.order.len()];
        for owner in owners {
            let parties = self.parties_of(*owner);
            for party in &parties {
                self.parties[*party as usize] += 1;
                for upper in self.above.of(network, *party) {
                    own_below[*upper as usize] += 1;
                }
            }
            for party in &parties {
                self.watched[*party as usize].push((own_below[*party as usize], *owner));
            }
            for party in &parties {
                for upper in self.above.of(network, *party) {
                    own_below[*upper as usize] = 0;
                }
            }
        }
        for party in (0..ROOT).take(network.order.len()) {
            if self.parties[party as usize] > 0 {
                for upper in self.above.of(network, party) {
                    self.below[*upper as usize] += 1;
                }
            }
        }
        for (below, watched) in self.below.iter().zip(&mut self.watched) {
            watched.sort_unstable();
            watched.retain(|(own, owner)| {
                let test_c = own < below;
                self.ranks[*owner as usize].test_c += u32::from(test_c);
                test_c
            });
        }
    }

    fn one_less_below(&mut self, upper: u32) {
        self.below[upper as usize] -= 1;
        let below = self.below[upper as usize];
        while let Some((own, owner)) = self.watched[upper as usize].last().copied() {
            if own < below {
                break;
            }
            self.watched[upper as usize].pop();
            self.update_rank(owner, |rank| rank.test_c -= 1);
        }
    }
}

/// Returns the buyers in an owner's contracts; if `unconditional`, only in firm contracts and as-available sales.
fn buyers(network: &Network, owner: u32, unconditional: bool) -> SmallList {
    let own = network.owned.of(owner).iter();
    let own = own.map(|index| &network.trades[*index as usize]);
    distinct(
        own.filter(|trade| !unconditional || is_unconditional(trade))
            .map(|trade| trade.buyer),
    )
}

/// The SplitMix64 mixing function, which breaks ties between owners.
pub fn splitmix64(number: u64) -> u64 {
    let x = number.wrapping_add(0x9E37_79B9_7F4A_7C15);
    let x = (x ^ (x >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    let x = (x ^ (x >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    x ^ (x >> 31)
}

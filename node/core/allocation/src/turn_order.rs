//! The order in which owners serve their contracts (docs/internals/rules.md, "Turns"): energy arrives before
//! it is resold, and demand is known before it is served. It depends on the terms and the epoch, but not on
//! the values.
//!
//! Each [`Test`] is a reason for an owner to wait for the others. The next turn goes to the owner with the
//! least serious reasons, and among those to the best priority. Every owner gets exactly one turn, even if
//! all have a reason to wait.
//!
//! The tests are kept as counters that only decrease, so no turn has to re-evaluate all remaining owners.

use crate::multimap::Multimap;
use crate::network::{Ancestors, Network, Trade};
use crate::types::ROOT;
use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// The contracts whose owners take turns, with their parties and all assets above these. The fields are those
/// of a [`Network`].
pub(crate) struct Graph<'a> {
    pub(crate) upstreams: [&'a [u32]; 2],
    pub(crate) is_leaf: &'a [bool],
    pub(crate) trades: &'a [Trade],
    pub(crate) owned: &'a Multimap,
}

/// Tests (a) to (c) of the rules, the most serious first.
#[derive(Clone, Copy, Debug)]
enum Test {
    /// Counts the sellers in an owner's contracts that another remaining owner supplies unconditionally.
    UnconditionalSupply,
    /// Counts the sellers in its contracts that another remaining owner supplies by any contract.
    AnySupply,
    /// Counts the parties to its contracts that are above an outside party to another remaining owner's
    /// contract.
    Hierarchy,
}

/// An owner's place in the queue.
#[derive(Clone, Copy, Debug, Default)]
struct Rank {
    /// The count of each [`Test`].
    tests: [u32; 3],
    /// Its position among the owners by priority and tie-break.
    position: u32,
    done: bool,
}

impl Rank {
    /// Returns the queue key, least first. The tests only distinguish zero from non-zero; the low half is the
    /// position.
    fn key(&self) -> u64 {
        let failed = self
            .tests
            .iter()
            .fold(0, |bits, test| bits << 1 | u64::from(*test > 0));
        failed << 32 | u64::from(self.position)
    }
}

/// The remaining owners whose contracts deliver to an asset.
#[derive(Clone, Copy, Debug, Default)]
struct Deliverers {
    owners: u32,
    /// The XOR of their indexes, which identifies the owner once only one is left.
    indexes: u32,
}

impl Deliverers {
    /// Whether an owner other than `owner` delivers.
    fn has_other_than(self, owner: u32) -> bool {
        self.owners > 1 || (self.owners == 1 && self.indexes != owner)
    }
}

/// The waiting owners. One whose key decreases is queued again, and its earlier entries are skipped.
struct Queue {
    ranks: Vec<Rank>,
    by_position: Vec<u32>,
    keys: BinaryHeap<Reverse<u64>>,
}

impl Queue {
    fn pop(&mut self) -> Option<u32> {
        loop {
            let Reverse(key) = self.keys.pop()?;
            let owner = self.by_position[(key & u64::from(u32::MAX)) as usize];
            if !std::mem::replace(&mut self.ranks[owner as usize].done, true) {
                return Some(owner);
            }
        }
    }

    /// Counts down one of an owner's tests.
    fn count_down(&mut self, owner: u32, test: Test) {
        let rank = &mut self.ranks[owner as usize];
        rank.tests[test as usize] -= 1;
        if rank.tests[test as usize] == 0 && !rank.done {
            self.keys.push(Reverse(rank.key()));
        }
    }
}

/// [`Test::UnconditionalSupply`] or [`Test::AnySupply`].
struct SupplyTest {
    test: Test,
    /// Per owner, the buyers in its contracts.
    buyers: Multimap,
    /// Per asset.
    deliverers: Vec<Deliverers>,
}

impl SupplyTest {
    /// Sets this test's count in `ranks`. Only the contracts that `counts` accepts supply a seller.
    fn new(
        graph: &Graph<'_>,
        test: Test,
        counts: impl Fn(&Trade) -> bool,
        sells_for: &Multimap,
        ranks: &mut [Rank],
    ) -> SupplyTest {
        let buyers = per_owner(graph, |trade| counts(trade).then_some(trade.buyer));
        let mut deliverers = vec![Deliverers::default(); ranks.len()];
        for (owner, buyer) in buyers.pairs() {
            deliverers[buyer as usize].owners += 1;
            deliverers[buyer as usize].indexes ^= owner;
        }

        for (seller, owner) in sells_for.pairs() {
            ranks[owner as usize].tests[test as usize] +=
                u32::from(deliverers[seller as usize].has_other_than(owner));
        }

        SupplyTest {
            test,
            buyers,
            deliverers,
        }
    }

    /// Removes an owner that has had its turn, and counts down the test of those who waited only for it.
    fn remove(&mut self, owner: u32, sells_for: &Multimap, queue: &mut Queue) {
        for buyer in self.buyers.of(owner) {
            let after = &mut self.deliverers[*buyer as usize];
            let before = *after;
            after.owners -= 1;
            after.indexes ^= owner;

            // The result can change only when fewer than two deliverers remain.
            if after.owners < 2 {
                for supplied in sells_for.of(*buyer) {
                    if before.has_other_than(*supplied) && !after.has_other_than(*supplied) {
                        queue.count_down(*supplied, self.test);
                    }
                }
            }
        }
    }
}

/// [`Test::Hierarchy`]. It holds for one of an owner's parties exactly if more parties are below it than the
/// owner's own, all of which count as parties until the owner's turn.
struct HierarchyTest {
    /// Per owner, itself and its partners.
    parties_of: Multimap,
    /// Per asset, the number of remaining owners that have it as a party.
    parties: Vec<u32>,
    /// Per asset, the number of parties below it.
    below: Vec<u32>,
    /// Per asset, the owners that wait because of it, ascending.
    watched: Vec<Vec<Watcher>>,
    above: Ancestors,
}

/// An owner that waits until only its own parties are left below one of its parties.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Watcher {
    /// The number of its own parties below that one.
    own_below: u32,
    owner: u32,
}

impl HierarchyTest {
    /// Returns `None` if no party has assets below it, so that the test never holds.
    fn new(graph: &Graph<'_>, ranks: &mut [Rank]) -> Option<HierarchyTest> {
        if graph.trades.iter().all(|trade| trade.between_leaves) {
            return None;
        }

        let count = ranks.len();
        let parties_of = per_owner(graph, |trade| [trade.seller, trade.buyer]);
        let mut parties = vec![0; count];
        let mut below = vec![0; count];
        let mut watched = vec![Vec::new(); count];
        let mut above = Ancestors::new(count);

        // Per asset, the current owner's parties below it.
        let mut own_below = vec![0; count];
        for owner in parties_of.keys() {
            let own = parties_of.of(owner);
            for party in own {
                parties[*party as usize] += 1;
                let is_new = parties[*party as usize] == 1;
                for upper in above.of(graph.upstreams, *party) {
                    own_below[*upper as usize] += 1;
                    below[*upper as usize] += u32::from(is_new);
                }
            }

            for party in own.iter().filter(|party| !graph.is_leaf[**party as usize]) {
                watched[*party as usize].push(Watcher {
                    own_below: own_below[*party as usize],
                    owner,
                });
            }

            // Reset only what this owner has touched, so that the cost doesn't grow with the network's size.
            for party in own {
                for upper in above.of(graph.upstreams, *party) {
                    own_below[*upper as usize] = 0;
                }
            }
        }

        // `below` is complete only now, so only now is it known who has to wait.
        for (below, watched) in below.iter().zip(&mut watched) {
            watched.retain(|watcher| watcher.own_below < *below);
            watched.sort_unstable();
            for watcher in watched {
                ranks[watcher.owner as usize].tests[Test::Hierarchy as usize] += 1;
            }
        }

        Some(HierarchyTest {
            parties_of,
            parties,
            below,
            watched,
            above,
        })
    }

    /// Removes an owner that has had its turn. An asset stops counting as a party when its last owner is
    /// removed.
    fn remove(&mut self, owner: u32, graph: &Graph<'_>, queue: &mut Queue) {
        for party in self.parties_of.of(owner) {
            self.parties[*party as usize] -= 1;
            if self.parties[*party as usize] > 0 {
                continue;
            }

            for upper in self.above.of(graph.upstreams, *party) {
                let below = &mut self.below[*upper as usize];
                *below -= 1;
                let watched = &mut self.watched[*upper as usize];
                while let Some(watcher) = watched.pop_if(|watcher| watcher.own_below >= *below) {
                    queue.count_down(watcher.owner, Test::Hierarchy);
                }
            }
        }
    }
}

/// Returns the owners of all contracts in the order of their turns.
pub(crate) fn turn_order(network: &Network, epoch: u64) -> Vec<u32> {
    let graph = Graph {
        upstreams: network.upstreams(),
        is_leaf: &network.is_leaf,
        trades: &network.trades,
        owned: &network.owned,
    };
    order_owners(&graph, by_priority(network, epoch))
}

/// Orders the owners by the [tests](Test), and then as in `by_position`.
pub(crate) fn order_owners(graph: &Graph<'_>, by_position: Vec<u32>) -> Vec<u32> {
    let count = graph.is_leaf.len();
    let mut ranks = vec![Rank::default(); count];
    for (owner, position) in by_position.iter().zip(0..) {
        ranks[*owner as usize].position = position;
    }

    // Per asset, the owners of contracts in which it is the seller.
    let sellers = per_owner(graph, |trade| [trade.seller]);
    let sells_for = Multimap::new(count, sellers.pairs().map(|(owner, seller)| (seller, owner)));
    let mut supply = [
        SupplyTest::new(
            graph,
            Test::UnconditionalSupply,
            is_unconditional,
            &sells_for,
            &mut ranks,
        ),
        SupplyTest::new(graph, Test::AnySupply, |_| true, &sells_for, &mut ranks),
    ];
    let mut hierarchy = HierarchyTest::new(graph, &mut ranks);

    let keys = by_position
        .iter()
        .map(|owner| Reverse(ranks[*owner as usize].key()));
    let mut queue = Queue {
        keys: keys.collect(),
        ranks,
        by_position,
    };

    let mut order = Vec::with_capacity(queue.by_position.len());
    while order.len() < queue.by_position.len()
        && let Some(owner) = queue.pop()
    {
        order.push(owner);
        for test in &mut supply {
            test.remove(owner, &sells_for, &mut queue);
        }
        if let Some(test) = &mut hierarchy {
            test.remove(owner, graph, &mut queue);
        }
    }

    debug_assert_eq!(order.len(), queue.by_position.len(), "every owner has a turn");
    order
}

/// Returns the owners by their best priority, then by the tie-break.
fn by_priority(network: &Network, epoch: u64) -> Vec<u32> {
    let key = |owner: u32| {
        let own = network.owned.of(owner).iter();
        let terms = own.map(|index| &network.trades[*index as usize].terms);
        let best = terms.map(|terms| (terms.priority, terms.age)).min();
        let (priority, age) = best.unwrap_or_default();
        (priority, tie_break(epoch, age), owner)
    };

    let mut owners: Vec<(i64, u64, u32)> = network.owned.keys().map(key).collect();
    owners.sort_unstable();
    owners.into_iter().map(|(.., owner)| owner).collect()
}

/// Maps each owner to the distinct assets that `assets` returns for its contracts.
fn per_owner<I: IntoIterator<Item = u32>>(graph: &Graph<'_>, assets: impl Fn(&Trade) -> I) -> Multimap {
    // The pairs are grouped by owner, so remembering each asset's last owner is enough to drop repetitions.
    let mut last_owner = vec![ROOT; graph.is_leaf.len()];
    let mut pairs = Vec::with_capacity(graph.trades.len());
    for (owner, index) in graph.owned.pairs() {
        for asset in assets(&graph.trades[index as usize]) {
            if std::mem::replace(&mut last_owner[asset as usize], owner) != owner {
                pairs.push((owner, asset));
            }
        }
    }
    Multimap::new(last_owner.len(), pairs.into_iter())
}

/// Whether the contract can deliver regardless of the buyer's demand.
fn is_unconditional(trade: &Trade) -> bool {
    trade.is_firm() || trade.is_as_available_sale()
}

/// The key that orders tied owners in an epoch, given the age of their oldest contract.
pub(crate) fn tie_break(epoch: u64, age: u64) -> u64 {
    splitmix64((epoch << 32).wrapping_add(age))
}

/// The SplitMix64 mixing function, which breaks ties between owners.
pub fn splitmix64(number: u64) -> u64 {
    let x = number.wrapping_add(0x9E37_79B9_7F4A_7C15);
    let x = (x ^ (x >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    let x = (x ^ (x >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    x ^ (x >> 31)
}

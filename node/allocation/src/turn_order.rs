//! In which order owners serve their contracts: energy comes before it is sold on, needs are known before they are served.
//!
//! The questions are asked of all who are still to come whenever one has had his turn. Each answer is kept as a count that only falls,
//! so that all turns together cost what the contracts and the assets above them count.

use crate::community::{Delivery, Direction, ROOT};
use crate::groups::Groups;
use crate::network::{Above, Network, Trade};
use smallvec::SmallVec;
use std::collections::BTreeSet;

/// Most owners have a few contracts.
type Few = SmallVec<[u32; 8]>;

/// What decides between owners, the least first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Claim {
    /// Sellers of his contracts to whom another one to come delivers for certain.
    surely_fed: u32,
    /// Sellers of his contracts to whom another one to come may deliver.
    fed: u32,
    /// Parties of his contracts below whom strangers trade.
    unsettled: u32,
    priority: i64,
    lot: u64,
}

impl Claim {
    /// Yes or no is all that the questions ask.
    fn key(&self, owner: u32) -> (bool, bool, bool, i64, u64, u32) {
        let Claim {
            surely_fed,
            fed,
            unsettled,
            priority,
            lot,
        } = *self;
        (surely_fed > 0, fed > 0, unsettled > 0, priority, lot, owner)
    }
}

/// Who delivers to an asset, of those still to come.
#[derive(Clone, Debug, Default)]
struct Feeders {
    /// How many owners.
    owners: u32,
    /// The sum of their numbers: that of the last one, once one is left.
    numbers: u64,
}

impl Feeders {
    /// Whether one other than `owner` delivers.
    fn feed(&self, owner: u32) -> bool {
        self.owners > 1 || (self.owners == 1 && self.numbers != u64::from(owner))
    }
}

pub(crate) struct Turns<'a> {
    network: &'a Network,
    claims: Vec<Claim>,
    queue: BTreeSet<(bool, bool, bool, i64, u64, u32)>,
    /// For each asset: who delivers to it for certain, and who may.
    feeders: [Vec<Feeders>; 2],
    /// For each asset the owners with a contract in which it sells.
    sells_for: Groups,
    /// For each asset how many owners to come have it as a party.
    parties: Vec<u32>,
    /// For each asset how many parties are below it.
    below: Vec<u32>,
    /// For each asset the owners that have it as a party, and how many parties of theirs are below it; the one with the most is the last.
    watched: Vec<Vec<(u32, u32)>>,
    above: Above,
}

fn surely(trade: &Trade) -> bool {
    let terms = &trade.terms;
    terms.delivery == Delivery::Firm
        || (terms.delivery == Delivery::AsAvailable && terms.direction == Direction::To)
}

fn distinct(assets: impl Iterator<Item = u32>) -> Few {
    let mut assets: Few = assets.collect();
    assets.sort_unstable();
    assets.dedup();
    assets
}

impl<'a> Turns<'a> {
    pub(crate) fn new(network: &'a Network, epoch: u64) -> Turns<'a> {
        let count = network.order.len();
        let owners: Vec<u32> = network.owned.keys().collect();
        let mut turns = Turns {
            network,
            claims: vec![Claim::default(); count],
            queue: BTreeSet::new(),
            feeders: [vec![Feeders::default(); count], vec![Feeders::default(); count]],
            sells_for: Groups::default(),
            parties: vec![0; count],
            below: vec![0; count],
            watched: vec![Vec::new(); count],
            above: Above::new(count),
        };
        let mut sells_for = Vec::new();
        for owner in &owners {
            sells_for.extend(turns.sellers(*owner).into_iter().map(|seller| (seller, *owner)));
            for (kind, feeders) in [true, false].into_iter().zip(&mut turns.feeders) {
                for buyer in fed(network, *owner, kind) {
                    feeders[buyer as usize].owners += 1;
                    feeders[buyer as usize].numbers += u64::from(*owner);
                }
            }
        }
        turns.sells_for = Groups::new(count, sells_for.into_iter());
        turns.count_parties(&owners);
        for owner in owners {
            let (priority, age) = network
                .owned
                .of(owner)
                .iter()
                .map(|place| &network.trades[*place as usize].terms)
                .map(|terms| (terms.priority, terms.age))
                .min()
                .unwrap_or_default();
            let sellers = turns.sellers(owner);
            let fed_by = |feeders: &[Feeders]| {
                let fed = sellers
                    .iter()
                    .filter(|seller| feeders[**seller as usize].feed(owner));
                u32::try_from(fed.count()).unwrap_or(u32::MAX)
            };
            let (surely_fed, fed) = (fed_by(&turns.feeders[0]), fed_by(&turns.feeders[1]));
            let claim = &mut turns.claims[owner as usize];
            (claim.surely_fed, claim.fed) = (surely_fed, fed);
            (claim.priority, claim.lot) = (priority, splitmix64((epoch << 32).wrapping_add(age)));
            turns.queue.insert(claim.key(owner));
        }
        turns
    }

    /// Whose turn it is.
    pub(crate) fn next(&mut self) -> Option<u32> {
        let (.., owner) = self.queue.pop_first()?;
        let network = self.network;
        for (kind, question) in [(true, 0), (false, 1)] {
            for buyer in fed(network, owner, kind) {
                let feeders = &mut self.feeders[question][buyer as usize];
                let before = feeders.clone();
                feeders.owners -= 1;
                feeders.numbers -= u64::from(owner);
                // Only with the last two does an answer change.
                if feeders.owners < 2 {
                    let after = feeders.clone();
                    for place in 0..self.sells_for.of(buyer).len() {
                        let fed = self.sells_for.of(buyer)[place];
                        if before.feed(fed) && !after.feed(fed) {
                            self.claim(fed, |claim| match question {
                                0 => claim.surely_fed -= 1,
                                _ => claim.fed -= 1,
                            });
                        }
                    }
                }
            }
        }
        for party in self.parties_of(owner) {
            self.parties[party as usize] -= 1;
            if self.parties[party as usize] == 0 {
                for place in 0..self.above.of(network, party).len() {
                    let upper = self.above.last()[place];
                    self.one_less_below(upper);
                }
            }
        }
        Some(owner)
    }

    /// Changes the claim of an owner, who may have had his turn.
    fn claim(&mut self, owner: u32, change: impl FnOnce(&mut Claim)) {
        let claim = &mut self.claims[owner as usize];
        let waits = self.queue.remove(&claim.key(owner));
        change(claim);
        if waits {
            self.queue.insert(claim.key(owner));
        }
    }

    fn sellers(&self, owner: u32) -> Few {
        let own = self.network.owned.of(owner).iter();
        distinct(own.map(|place| self.network.trades[*place as usize].seller))
    }

    fn parties_of(&self, owner: u32) -> Few {
        let own = self.network.owned.of(owner).iter();
        distinct(
            own.map(|place| self.network.trades[*place as usize].terms.partner)
                .chain([owner]),
        )
    }

    // A party of another one's contract, stranger to the owner, is below one of his parties: more parties are below that one than
    // those of his own, who all are parties as long as he is to come.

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
                let unsettled = own < below;
                self.claims[*owner as usize].unsettled += u32::from(unsettled);
                unsettled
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
            self.claim(owner, |claim| claim.unsettled -= 1);
        }
    }
}

/// To whom an owner's contracts deliver: for certain, or at all.
fn fed(network: &Network, owner: u32, for_certain: bool) -> Few {
    let own = network.owned.of(owner).iter();
    let own = own.map(|place| &network.trades[*place as usize]);
    distinct(
        own.filter(|trade| !for_certain || surely(trade))
            .map(|trade| trade.buyer),
    )
}

/// A number that looks drawn, the same for the same one.
pub fn splitmix64(number: u64) -> u64 {
    let x = number.wrapping_add(0x9E37_79B9_7F4A_7C15);
    let x = (x ^ (x >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    let x = (x ^ (x >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    x ^ (x >> 31)
}

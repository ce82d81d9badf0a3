//! Clears a book with the studies' auction, and commits to the result.

use super::orders::{Fill, Placed, Side};
use super::terms::MarketTerms;
use crate::base::canonical::{Canonical, canonical_struct, string_enum};
use crate::base::units::{Epoch, Timestamp};
use crate::crypto::digest::{ClusterId, Digest, digest_of};
use crate::crypto::merkle::{self, Path};
use crate::model::asset::AssetId;
use allocation::auction::{self, Auction};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// An entry clears no further book once its clearings have this [weight](Cleared::weight).
pub const ENTRY_WEIGHT: usize = 100_000;
const BOOK_WEIGHT: usize = 100;

string_enum!(
    /// The state of a market's book for an epoch.
    BookState: "state of a book" {
        /// The gate is still ahead.
        Open = "open",
        /// It takes no orders, and is either empty or about to clear.
        Closed = "closed",
        /// It has a clearing.
        Cleared = "cleared",
        /// A recovery dropped its orders, and it takes no new ones.
        Void = "void",
    }
);

/// The public result of an auction: a leaf of a block.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub struct Clearing {
    pub cluster: ClusterId,
    pub market: AssetId,
    pub epoch: Epoch,
    pub terms: MarketTerms,
    pub gate_at: Timestamp,
    pub cleared_at: Timestamp,
    /// The uniform price, or the buyers' mean; `None` without trade.
    pub price: Option<i64>,
    pub volume: i64,
    /// The sum of all payments.
    pub surplus: i64,
    /// The number of members with a list, even an empty one.
    pub members: u32,
    /// The Merkle root over their fills, in the order of admission.
    pub root: Digest,
}

canonical_struct!(Clearing {
    cluster,
    market,
    epoch,
    terms,
    gate_at,
    cleared_at,
    price,
    volume,
    surplus,
    members,
    root
});

impl Clearing {
    /// The digest in its block's Merkle tree.
    pub fn digest(&self) -> Digest {
        digest_of("clearing", |out| self.encode(out))
    }
}

/// A member's orders and results.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub struct Position {
    pub placed: Placed,
    pub fill: Fill,
    /// The filled energy and the payment of each order.
    pub results: Vec<(i64, i64)>,
}

canonical_struct!(Position {
    placed,
    fill,
    results
});

impl Position {
    fn new(placed: Placed, results: Vec<(i64, i64)>) -> Position {
        let filled = |side: Side| -> i64 {
            let orders = placed.orders.iter().zip(&results);
            let own = orders.filter(|(order, _)| order.side == side);
            own.map(|(_, (energy, _))| energy).sum()
        };
        let fill = Fill {
            asset: placed.asset.clone(),
            bought: filled(Side::Bid),
            sold: filled(Side::Offer),
            payment: results.iter().map(|(_, payment)| payment).sum(),
            orders: placed.digest(),
        };
        Position {
            placed,
            fill,
            results,
        }
    }
}

/// A cleared book.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cleared {
    /// What the block commits to.
    pub clearing: Clearing,
    /// In the order of admission.
    pub positions: Vec<Position>,
}

canonical_struct!(Cleared { clearing, positions });

impl Cleared {
    /// A member's position, found in linear time.
    pub fn position(&self, asset: &AssetId) -> Option<&Position> {
        self.positions.iter().find(|one| one.fill.asset == *asset)
    }

    /// A member's fill with its Merkle path.
    pub fn fill_proof(&self, asset: &AssetId) -> Option<FillProof> {
        let index = self.positions.iter().position(|one| one.fill.asset == *asset)?;
        Some(FillProof {
            fill: self.positions[index].fill.clone(),
            path: merkle::path(&leaves(&self.positions), index)?,
        })
    }

    /// A measure of the work of clearing it.
    pub fn weight(&self) -> usize {
        let lists = self.positions.iter().map(|one| 1 + one.results.len());
        BOOK_WEIGHT + lists.sum::<usize>()
    }

    /// The fills of the members that traded.
    pub(crate) fn trades(&self) -> impl Iterator<Item = &Fill> {
        let fills = self.positions.iter().map(|position| &position.fill);
        fills.filter(|fill| fill.bought != fill.sold)
    }
}

fn leaves(positions: &[Position]) -> Vec<Digest> {
    positions.iter().map(|position| position.fill.digest()).collect()
}

/// Proves one member's fill without revealing any other.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub struct FillProof {
    pub fill: Fill,
    pub path: Path,
}

impl FillProof {
    /// Whether the clearing commits to this fill.
    pub fn is_in(&self, clearing: &Clearing) -> bool {
        self.path.root(&self.fill.digest(), clearing.members.into()) == Some(clearing.root)
    }
}

/// A cleared book and its location in the chain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClearingRecord {
    /// The book.
    pub cleared: Arc<Cleared>,
    /// The index of its block.
    pub index: u64,
    /// Its zero-based index in that block.
    pub leaf: u32,
}

canonical_struct!(ClearingRecord { cleared, index, leaf });

/// The figures of a [`Clearing`] that stay in memory when its epoch is archived.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub struct ClearingSummary {
    pub price: Option<i64>,
    pub volume: i64,
    pub surplus: i64,
    pub members: u32,
    pub cleared_at: Timestamp,
    pub block: u64,
}

canonical_struct!(ClearingSummary {
    price,
    volume,
    surplus,
    members,
    cleared_at,
    block
});

/// A book whose gate has passed. The ledger and the actors each build their own.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub struct ClosedBook {
    pub cluster: ClusterId,
    pub market: AssetId,
    pub epoch: Epoch,
    pub terms: MarketTerms,
    pub gate_at: Timestamp,
    /// In the order of admission.
    pub lists: Vec<Placed>,
}

impl ClosedBook {
    /// Runs the auction. If it rejects the orders, which accepted ones can't cause, nothing is traded.
    pub fn clear(self, now: Timestamp) -> Cleared {
        let book = self.orders();
        let mut auction = Auction::default();
        let result = auction.clear(&book, self.terms.pricing(), self.epoch.get()).ok();
        let mut results =
            (0..book.len()).map(|index| result.map_or((0, 0), |all| (all.fills[index], all.payments[index])));
        let positions = Vec::from_iter(self.lists.into_iter().map(|placed| {
            let own = results.by_ref().take(placed.orders.len()).collect();
            Position::new(placed, own)
        }));
        let clearing = Clearing {
            cluster: self.cluster,
            market: self.market,
            epoch: self.epoch,
            terms: self.terms,
            gate_at: self.gate_at,
            cleared_at: now,
            price: result.and_then(|result| result.price),
            volume: result.map_or(0, |result| result.volume),
            surplus: result.map_or(0, |result| result.surplus),
            members: u32::try_from(positions.len()).unwrap_or(u32::MAX),
            root: merkle::root(&leaves(&positions)),
        };
        Cleared { clearing, positions }
    }

    fn orders(&self) -> Vec<auction::Order> {
        let orders = (0..).zip(&self.lists).flat_map(|(member, placed)| {
            placed.orders.iter().map(move |order| auction::Order {
                member,
                side: match order.side {
                    Side::Bid => auction::Side::Bid,
                    Side::Offer => auction::Side::Offer,
                },
                energy: order.energy,
                price: order.price,
            })
        });
        orders.collect()
    }
}

//! A member's orders for one epoch, and what it traded with them.

use crate::base::canonical::{Canonical, canonical_struct, string_enum};
use crate::base::units::Epoch;
use crate::crypto::digest::{Digest, digest_of};
use crate::crypto::key::Signature;
use crate::model::asset::AssetId;
use serde::{Deserialize, Serialize};

/// The maximum number of orders in a list.
pub(crate) const MAX_LIST_ORDERS: usize = 1_000;

string_enum!(
    /// Whether an order buys or sells.
    Side: "side" {
        /// Buys at its price or less.
        Bid = "bid",
        /// Sells at its price or more.
        Offer = "offer",
    }
);

/// A divisible limit order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub struct Order {
    pub side: Side,
    pub energy: i64,
    pub price: i64,
}

canonical_struct!(Order { side, energy, price });

/// A request to replace an asset's orders for an epoch.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub struct OrderList {
    pub market: AssetId,
    pub asset: AssetId,
    pub epoch: Epoch,
    /// A delayed request never replaces one with a higher revision.
    pub revision: u64,
    pub orders: Vec<Order>,
}

canonical_struct!(OrderList {
    market,
    asset,
    epoch,
    revision,
    orders
});

/// An accepted list of orders.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub struct Placed {
    pub asset: AssetId,
    pub revision: u64,
    /// Keeps other members from guessing the orders or their fill from a hash in a Merkle path.
    pub salt: Digest,
    pub orders: Vec<Order>,
}

canonical_struct!(Placed {
    asset,
    revision,
    salt,
    orders
});

impl Placed {
    /// The list of an envelope with this signature. Unlike a nonce, a signature is never predictable.
    pub fn new(list: &OrderList, signature: &Signature) -> Placed {
        Placed {
            asset: list.asset.clone(),
            revision: list.revision,
            salt: digest_of("order-salt", |out| {
                signature.encode(out);
                list.asset.encode(out);
                list.epoch.encode(out);
            }),
            orders: list.orders.clone(),
        }
    }

    /// The digest that the member's [`Fill`] contains.
    pub fn digest(&self) -> Digest {
        digest_of("orders", |out| self.encode(out))
    }
}

/// A member's result in a clearing. It buys or sells, never both.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub struct Fill {
    pub asset: AssetId,
    pub bought: i64,
    pub sold: i64,
    pub payment: i64,
    /// The [`Placed::digest`] of its orders.
    pub orders: Digest,
}

canonical_struct!(Fill {
    asset,
    bought,
    sold,
    payment,
    orders
});

impl Fill {
    /// The member's leaf in the clearing's Merkle tree.
    pub fn digest(&self) -> Digest {
        digest_of("fill", |out| self.encode(out))
    }
}

//! Clients' orders, and their reads of markets.

use serde_json::Value;

use crate::oracle::entry::{self, Action};
use crate::oracle::orders::MarketAction;
pub use crate::oracle::orders::{Order, Placed};

/// One attempt to place a list of orders.
#[derive(Clone, Debug)]
pub struct OrderRequest {
    /// The list.
    pub placed: Placed,
    /// When it was sent.
    pub asked_ms: u64,
    /// The outcome of this attempt.
    pub outcome: super::Outcome,
    /// The log index in the response.
    pub index: Option<u64>,
}

impl OrderRequest {
    /// An attempt whose outcome is still unknown.
    pub fn new(placed: Placed, asked_ms: u64) -> Self {
        OrderRequest {
            placed,
            asked_ms,
            outcome: super::Outcome::Unknown,
            index: None,
        }
    }

    /// An attempt for each list in an action's canonical bytes; none if it doesn't set orders.
    pub fn of(action: &[u8], asked_ms: u64) -> Vec<Self> {
        let Some(Action::Market(MarketAction::SetOrders(lists))) = entry::decode_action(action) else {
            return Vec::new();
        };
        lists.into_iter().map(|list| Self::new(list, asked_ms)).collect()
    }
}

/// A response to a read of a market.
#[derive(Clone, Debug)]
pub enum MarketRead {
    /// `market.orders`, with the highest revision that had been acknowledged before the request.
    Orders(Value, u64),
    /// `market.book` of a cleared book, with all its orders.
    Book(Value),
}

//! Markets, orders and clearings.

use ledger::log::generation::GenerationProof;
use ledger::market::Order;
use ledger::query::certificate::ClearingProof;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::response::Object;

/// A market's terms and open epochs.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Market")]
pub struct MarketDescription {
    #[serde(rename = "marketId")]
    pub id: String,
    pub members: usize,
    pub epoch_ms: u64,
    /// The ledger's time, which lags while the cluster is idle.
    pub now: u64,
    /// The time that an order would get now, in Unix milliseconds.
    pub clock: u64,
    /// The epoch of `clock`.
    pub epoch: u64,
    /// Null if the market is closed.
    #[serde(deserialize_with = "Option::deserialize")]
    pub terms: Option<Terms>,
    /// The epochs that take orders at `clock`.
    pub open: Vec<OpenEpoch>,
}

/// The terms that were given to market.open.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct Terms {
    pub valid_from: u64,
    pub kind: String,
    pub price_rule: String,
    pub k: f64,
    pub gate: f64,
    pub horizon: u64,
    pub max_energy: i64,
    pub min_price: i64,
    pub max_price: i64,
    pub imbalance_buy: i64,
    pub imbalance_sell: i64,
}

/// An epoch that takes orders until `gate_at`, in Unix milliseconds.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct OpenEpoch {
    pub epoch: u64,
    pub gate_at: u64,
}

/// A member's orders for an epoch.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct MemberOrders {
    #[serde(rename = "marketId")]
    pub market: String,
    #[serde(rename = "assetId")]
    pub asset: String,
    pub epoch: u64,
    /// `open`, `closed`, `cleared` or `void`, by the ledger's time. Only the orders of an open book can
    /// change.
    pub state: String,
    #[serde(deserialize_with = "Option::deserialize")]
    pub gate_at: Option<u64>,
    /// 0 if the member has placed no orders.
    pub revision: u64,
    pub orders: Vec<LimitOrder>,
}

/// An order, in Wh and millionths per kWh.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct LimitOrder {
    pub side: String,
    pub energy: i64,
    pub price: i64,
}

impl From<&Order> for LimitOrder {
    fn from(order: &Order) -> Self {
        LimitOrder {
            side: order.side.to_string(),
            energy: order.energy,
            price: order.price,
        }
    }
}

/// A page of a book's orders.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct OrderBook {
    #[serde(rename = "marketId")]
    pub market: String,
    pub epoch: u64,
    /// As in market.orders.
    pub state: String,
    #[serde(deserialize_with = "Option::deserialize")]
    pub gate_at: Option<u64>,
    #[serde(deserialize_with = "Option::deserialize")]
    pub price: Option<i64>,
    pub volume: i64,
    /// Whether the pages have the orders of all members.
    pub complete: bool,
    pub orders: Vec<FilledOrder>,
    /// The `offset` of the next page; null on the last one.
    #[serde(deserialize_with = "Option::deserialize")]
    pub next: Option<usize>,
    /// The energy ordered at each price, best price first. Only on the first page of a complete book.
    #[serde(deserialize_with = "Option::deserialize")]
    pub curves: Option<Curves>,
}

/// An order with its result.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct FilledOrder {
    #[serde(rename = "assetId")]
    pub asset: String,
    #[serde(flatten)]
    pub order: LimitOrder,
    pub filled: i64,
    pub payment: i64,
}

/// The demand and supply curves.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct Curves {
    pub demand: Vec<PriceLevel>,
    pub supply: Vec<PriceLevel>,
}

/// The energy ordered at one price.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PriceLevel {
    pub price: i64,
    pub energy: i64,
}

/// The price and volume of a clearing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "ClearingSummary")]
pub struct Summary {
    #[serde(rename = "marketId")]
    pub market: String,
    pub epoch: u64,
    /// Millionths per kWh; null if nothing was traded.
    #[serde(deserialize_with = "Option::deserialize")]
    pub price: Option<i64>,
    pub volume: i64,
    /// The sum of all payments.
    pub surplus: i64,
    /// The number of members in the book.
    pub members: u32,
    pub gate_at: u64,
    pub cleared_at: u64,
    pub block: u64,
    pub certified: bool,
}

/// A clearing with its proof.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ProvedClearing {
    #[serde(flatten)]
    pub summary: Summary,
    /// As balancing.proof, with `clearing` instead of `seal`, and `member` if the asset is in the book.
    #[schemars(with = "Object")]
    pub proof: ClearingCertificate,
}

/// The proof of a clearing, with the same additions as a seal's.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ClearingCertificate {
    #[serde(flatten)]
    pub proof: ClearingProof,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub generation: Option<GenerationProof>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub links: Option<super::proof::EncodedLinks>,
}

/// A member's result in one clearing.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct MemberFill {
    pub epoch: u64,
    #[serde(deserialize_with = "Option::deserialize")]
    pub price: Option<i64>,
    /// The revision of the orders that cleared; 0 if there were none.
    pub revision: u64,
    pub bought: i64,
    pub sold: i64,
    pub payment: i64,
    /// Whether the clearing is certified.
    pub certified: bool,
    /// Whether the member's epoch is sealed, or has all its values and leaves nothing to seal. Until then
    /// `backed` and the imbalance are null.
    pub sealed: bool,
    /// The Wh of the fill that meter values and contracts back, by the newest seal.
    #[serde(deserialize_with = "Option::deserialize")]
    pub backed: Option<i64>,
    /// The rest of the fill, in Wh.
    #[serde(deserialize_with = "Option::deserialize")]
    pub imbalance: Option<i64>,
    #[serde(deserialize_with = "Option::deserialize")]
    pub imbalance_payment: Option<i64>,
    /// Up to 16 meters whose values the fill awaits. While there are any, the imbalance is provisional and
    /// the bill is not final.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing_meters: Vec<String>,
}

//! The refusals that concern markets.

use crate::base::canonical::canonical_enum;
use crate::base::units::{Epoch, Timestamp};
use crate::model::asset::AssetId;

/// Why a market's terms, members or orders were refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "the messages explain the variants")]
pub enum MarketRefusal {
    #[error("market `{market}` is unknown; `market.list` shows the markets")]
    UnknownMarket { market: AssetId },
    #[error("`{market}` is already an asset; a new market needs an unused id")]
    AssetExists { market: AssetId },
    #[error(
        "`{term}` is {value}; with the other terms it must be from {min} to {max} (`k`, `gate` and prices in millionths)"
    )]
    InvalidTerms {
        term: String,
        value: i64,
        min: i64,
        max: i64,
    },
    #[error("`{market}` is a market, so it can't be a meter, an upstream, a contract's party or a member")]
    MarketAsset { market: AssetId },
    #[error("a market has at most 100,000 members; open another one")]
    TooManyMembers {},
    #[error("the book of epoch {epoch} would exceed 1,000,000 orders; send fewer")]
    BookFull { epoch: Epoch },
    #[error("`{asset}` is not a member of `{market}`; the market's operator admits it with `market.admit`")]
    NotAdmitted { market: AssetId, asset: AssetId },
    #[error("`{market}` doesn't trade epoch {epoch}; `market.get` shows the open epochs")]
    MarketClosed { market: AssetId, epoch: Epoch },
    #[error(
        "the gate of epoch {epoch} has closed (the ledger time is {now}); earlier orders stay, and `market.get` shows the open epochs"
    )]
    GateClosed { epoch: Epoch, now: Timestamp },
    #[error("epoch {epoch} is beyond the market's horizon, which now ends with epoch {last}")]
    BeyondHorizon { epoch: Epoch, last: u64 },
    #[error("`{asset}` has two lists for epoch {epoch}; put its orders into one")]
    RepeatedList { asset: AssetId, epoch: Epoch },
    #[error("`revision` must be from 1 to 2^53 - 1")]
    InvalidRevision {},
    #[error("an asset may have at most 1,000 orders in an epoch")]
    TooManyOrders {},
    #[error("orders[{order}] has {energy} Wh; expected at least 1. An empty list cancels")]
    InvalidEnergy { order: u32, energy: i64 },
    #[error("orders[{order}] has the price {price}; the market allows {min} to {max} millionths per kWh")]
    PriceLimit {
        order: u32,
        price: i64,
        min: i64,
        max: i64,
    },
    #[error("the orders add up to {energy} Wh; the market's `max_energy` is {max} Wh")]
    EnergyLimit { energy: i64, max: i64 },
    #[error(
        "the bid at {bid} crosses the asset's own offer at {offer}; its bids must be below all its offers"
    )]
    SelfCrossing { bid: i64, offer: i64 },
    #[error("the book has revision {revision} of these orders; replace them with a higher one")]
    StaleRevision { revision: u64 },
    #[error(
        "the asset has orders for epoch {epoch} in `{market}`, and may trade in only one market per epoch"
    )]
    OtherMarket { market: AssetId, epoch: Epoch },
    #[error("a community bills `{asset}`, and its invoices can't include a market's fills")]
    CommunityBilled { asset: AssetId },
    #[error(
        "in epoch {epoch}, an asset above `{asset}` has a contract that isn't firm and would take its energy first; trade with that asset, or end the contract"
    )]
    ContractAbove { asset: AssetId, epoch: Epoch },
    #[error(
        "`{asset}` is suspended from `{market}`, and can only cancel orders until the market's operator calls `market.admit`"
    )]
    Suspended { market: AssetId, asset: AssetId },
}

canonical_enum!(MarketRefusal {
    0 => UnknownMarket { market },
    1 => AssetExists { market },
    2 => InvalidTerms { term, value, min, max },
    3 => MarketAsset { market },
    4 => TooManyMembers {},
    5 => BookFull { epoch },
    6 => NotAdmitted { market, asset },
    7 => MarketClosed { market, epoch },
    8 => GateClosed { epoch, now },
    9 => BeyondHorizon { epoch, last },
    10 => RepeatedList { asset, epoch },
    11 => InvalidRevision {},
    12 => TooManyOrders {},
    13 => InvalidEnergy { order, energy },
    14 => PriceLimit { order, price, min, max },
    15 => EnergyLimit { energy, max },
    16 => SelfCrossing { bid, offer },
    17 => StaleRevision { revision },
    18 => OtherMarket { market, epoch },
    19 => CommunityBilled { asset },
    20 => ContractAbove { asset, epoch },
    21 => Suspended { market, asset },
});

impl MarketRefusal {
    /// The error code used in the specification and the API.
    pub fn code(&self) -> &'static str {
        match self {
            Self::UnknownMarket { .. } => "unknown_market",
            Self::AssetExists { .. } => "asset_exists",
            Self::InvalidTerms { .. } => "invalid_terms",
            Self::MarketAsset { .. } => "market_asset",
            Self::TooManyMembers { .. } | Self::BookFull { .. } => "market_full",
            Self::NotAdmitted { .. } => "not_admitted",
            Self::MarketClosed { .. } => "market_closed",
            Self::GateClosed { .. } => "gate_closed",
            Self::BeyondHorizon { .. } => "beyond_horizon",
            Self::RepeatedList { .. }
            | Self::InvalidRevision { .. }
            | Self::TooManyOrders { .. }
            | Self::InvalidEnergy { .. } => "invalid_orders",
            Self::PriceLimit { .. } | Self::EnergyLimit { .. } => "order_limit",
            Self::SelfCrossing { .. } => "self_crossing",
            Self::StaleRevision { .. } => "stale_revision",
            Self::OtherMarket { .. } => "other_market",
            Self::CommunityBilled { .. } => "community_billed",
            Self::ContractAbove { .. } => "contract_above",
            Self::Suspended { .. } => "member_suspended",
        }
    }

    /// The parameter whose value is invalid, unless the refusal depends on the ledger's state.
    pub fn field(&self) -> Option<&str> {
        match self {
            Self::InvalidTerms { term, .. } => Some(term),
            Self::RepeatedList { .. } => Some("epoch"),
            Self::InvalidRevision {} => Some("revision"),
            Self::TooManyOrders {}
            | Self::InvalidEnergy { .. }
            | Self::PriceLimit { .. }
            | Self::EnergyLimit { .. }
            | Self::SelfCrossing { .. } => Some("orders"),
            _ => None,
        }
    }
}

//! Open and sealed balances.

use std::collections::BTreeMap;

use ledger::model::merit_order::Reason;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};

use super::fields::Fields;
use super::statement::Booking;
use crate::response::{Hex, Sum, Text};

/// An asset's balance in an epoch, in Wh and grams of CO2 equivalent.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct OpenBalance {
    #[serde(rename = "assetId")]
    pub asset: String,
    pub epoch: u64,
    pub r#in: Sum,
    pub out: Sum,
    /// Net Wh from the upstream once sealed; an open balance ignores contracts. In unsealedBalance: `out`
    /// minus `in`.
    pub energy: Sum,
    pub upstream: String,
    pub upstream_from: String,
    pub upstream_to: String,
    pub upstreamenergy: Sum,
    pub balancesum: Sum,
    pub co2eq: Sum,
    pub in_co2eq: Sum,
    pub out_co2eq: Sum,
    pub upstreamco2eq: Sum,
    pub clearing: Clearing,
    pub transactions: Vec<Booking>,
    pub peers: Peers,
    /// The start of the epoch, in Unix milliseconds. Present in latestBalances.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time: Option<u64>,
    /// The number of statements left out of `transactions` and `peers`, which are then empty.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub omitted: Option<usize>,
}

/// The entry that closes the balance against the upstream.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct Clearing {
    pub from: String,
    pub to: String,
    pub epoch: u64,
    pub energy: Sum,
    pub co2eq: Sum,
}

/// The assets that delivered energy to this one (`from`), and those that received energy from it (`to`).
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Peers {
    pub from: BTreeMap<String, Peer>,
    pub to: BTreeMap<String, Peer>,
}

/// A counterparty of the asset.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct Peer {
    pub energy: Sum,
    /// The peer's energy in Wh, split among the peers on the other side; empty if there are more than 10 000
    /// pairs.
    #[schemars(with = "BTreeMap<String, Sum>")]
    pub tx: BTreeMap<Text, Sum>,
}

/// A sealed balance.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Sealed {
    #[serde(flatten)]
    pub balance: OpenBalance,
    pub audit_id: String,
    /// A compact EdDSA JWT issued by this node; null until the node has signed the seal's block.
    #[serde(deserialize_with = "Option::deserialize")]
    pub seal: Option<String>,
    pub version: u32,
    pub watermark: u64,
    pub residual: i64,
    pub position: i64,
    pub contracts: Vec<Served>,
    pub digest: Hex,
    pub previous: Hex,
    /// The log index of the seal's block.
    pub block: u64,
    pub index: u64,
    /// The asset's surplus (negative: deficit) over the whole journal, in Wh. Present only where epochs are
    /// allocated as a whole.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub standing: Option<i64>,
    /// The asset's fill in a market, if it has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub market: Option<MarketDelivery>,
}

/// A fill, in Wh.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
#[serde(rename_all = "camelCase")]
pub struct MarketDelivery {
    pub market_id: String,
    pub bought: i64,
    pub sold: i64,
    /// The Wh of the fill that were delivered under this seal.
    pub backed: i64,
}

/// What a contract delivered under a seal.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
#[serde(rename_all = "camelCase")]
pub struct Served {
    pub contract_id: String,
    /// The energy booked since the seal's previous version, in Wh; negative if reversed.
    pub energy: i64,
    /// The total energy delivered in the epoch, in Wh.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub total: Option<i64>,
    /// Why the energy is 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "String", extend("enum" = Reason::ALL))]
    pub reason: Option<String>,
}

/// The newest sealed balance, or the open one.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(inline)]
#[serde(untagged)]
pub enum AnyBalance {
    Sealed(Box<Sealed>),
    Open(Box<OpenBalance>),
}

impl AnyBalance {
    /// The fields that open and sealed balances have in common.
    pub fn totals(&self) -> &OpenBalance {
        match self {
            Self::Sealed(sealed) => &sealed.balance,
            Self::Open(open) => open,
        }
    }
}

impl<'de> Deserialize<'de> for AnyBalance {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let fields = Fields::deserialize(from)?;
        if fields.has_any(&["digest", "version"]) {
            fields.parse().map(Self::Sealed)
        } else {
            fields.parse().map(Self::Open)
        }
    }
}

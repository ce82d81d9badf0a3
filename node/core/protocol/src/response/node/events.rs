//! The data of the server-sent events of `/api/events`.
//!
//! A `statement` event has a statement, and `denied` and `unavailable` have an error. Fields are sent in
//! alphabetical order.

use ledger::NodeId;
use serde::{Deserialize, Serialize};

use crate::response::Hex;

/// `leader`: the node's view of the leadership, at the start of the stream and after each change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Leader {
    /// The leader, if the node knows one.
    #[serde(deserialize_with = "Option::deserialize")]
    pub leader: Option<NodeId>,
    /// The Raft term.
    pub term: u64,
}

/// `alarm`: the node's results can no longer be trusted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alarm {
    /// The reason.
    pub message: String,
}

/// `position`, which only carries an id, and `gap`, which says that events were skipped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Position {
    /// The log index that the stream has reached.
    pub applied: u64,
}

/// `epochs`: the range of epochs that have changed since the last such event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Epochs {
    /// The first changed epoch.
    pub first: u64,
    /// The last changed epoch.
    pub last: u64,
}

/// `seal`: an asset's epoch was sealed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Seal {
    /// The asset.
    pub asset_id: String,
    /// The log index of the block that has the seal.
    pub block: u64,
    /// The seal's digest.
    pub digest: Hex,
    /// The epoch.
    pub epoch: u64,
    /// The energy that the asset received, in Wh.
    pub r#in: i64,
    /// The energy that the asset delivered, in Wh.
    pub out: i64,
    /// The seal's version, which each correction raises.
    pub version: u32,
}

/// `certificate`: a quorum has signed a block.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Certificate {
    /// The log index of the newest certified block.
    pub block: u64,
}

/// `cleared`: a market has cleared an epoch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Cleared {
    /// The log index of the block that has the clearing.
    pub block: u64,
    /// The epoch.
    pub epoch: u64,
    /// The market.
    pub market_id: String,
    /// The price in millionths of the currency per kWh; null if nothing was traded.
    #[serde(deserialize_with = "Option::deserialize")]
    pub price: Option<i64>,
    /// The traded energy, in Wh.
    pub volume: i64,
}

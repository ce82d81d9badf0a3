//! Overviews of epochs.

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};

use super::fields::Fields;
use crate::ErrorDetail;
use crate::response::Sum;

/// How far an epoch is sealed and certified.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Epoch")]
pub struct EpochSummary {
    pub epoch: u64,
    /// The start of the epoch, in Unix milliseconds.
    pub time: u64,
    pub archived: bool,
    /// Whether all seals of the epoch are certified.
    pub certified: bool,
    /// Present in `balancing.epochs` if this node knows that the epoch needs no new seal.
    #[serde(rename = "upToDate", skip_serializing_if = "Option::is_none")]
    pub up_to_date: Option<bool>,
    /// Present if no asset is open, for a reader who may not see the count `open`.
    #[serde(rename = "allSealed", skip_serializing_if = "Option::is_none")]
    pub all_sealed: Option<bool>,
    #[serde(flatten, deserialize_with = "counts")]
    pub counts: Option<EpochCounts>,
}

/// The size of an epoch that is not archived.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct EpochCounts {
    pub statements: usize,
    /// The number of seals, counting every version.
    pub seals: usize,
    /// The number of seals that correct an earlier version.
    pub corrections: usize,
    /// The number of assets with unsealed statements.
    pub open: usize,
}

/// What an asset and its downstream exchanged with others in an epoch.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Exchanged {
    pub epoch: u64,
    /// The start of the epoch, in Unix milliseconds.
    pub time: u64,
    /// The energy received from other assets, in Wh.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub got: Option<Sum>,
    /// The energy delivered to other assets, in Wh.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gave: Option<Sum>,
}

/// The energy flows within a group in an epoch.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct EpochFlows {
    #[serde(flatten)]
    pub summary: EpochSummary,
    /// The id of the group whose flows are shown.
    pub asset_id: String,
    /// The group that contains this one.
    #[serde(deserialize_with = "Option::deserialize")]
    pub upstream: Option<String>,
    pub parties: Vec<FlowParty>,
    /// The net energy flows, in Wh. `from` and `to` are zero-based indices into `parties`.
    pub flows: Vec<Flow>,
    /// The deliveries under contracts.
    pub deliveries: Vec<Delivery>,
    /// The number of contracts that delivered energy.
    pub contracts: usize,
    /// The assets that are still open.
    pub held: Vec<OpenAsset>,
}

/// One end of a flow.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
#[serde(untagged)]
pub enum FlowParty {
    /// A single asset. `group` is true if it has downstream assets.
    #[serde(rename_all = "camelCase")]
    Asset { asset_id: String, group: bool },
    /// The number of assets that moved less energy and are not named.
    Others { others: usize },
    /// Everything that is not below the group.
    Outside { outside: bool },
}

/// The net energy between two parties.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct Flow {
    pub from: usize,
    pub to: usize,
    pub energy: Sum,
}

/// What a contract delivered in the epoch.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
#[serde(rename_all = "camelCase")]
pub struct Delivery {
    pub contract_id: String,
    pub asset_id: String,
    pub partner_id: String,
    pub direction: String,
    pub energy: Sum,
    pub price: i64,
}

/// An asset with unsealed statements.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
#[serde(rename_all = "camelCase")]
pub struct OpenAsset {
    pub asset_id: String,
    /// Whether statements were booked after the asset's last seal.
    pub late: bool,
    /// The reason why the asset can't be sealed.
    #[serde(deserialize_with = "Option::deserialize")]
    pub error: Option<ErrorDetail>,
}

fn counts<'de, D: Deserializer<'de>>(from: D) -> Result<Option<EpochCounts>, D::Error> {
    Fields::deserialize(from)?.parse_if_any(&["statements", "open"])
}

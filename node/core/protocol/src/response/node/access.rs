//! A cluster's settings, and the rights and limits of its keys. Keys are in base64url.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::response::Hex;

/// Settings under EAF's names, as strings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub struct Settings {
    /// The length of an epoch, in milliseconds.
    pub epoch_duration: String,
    /// The id of the root asset.
    pub root: String,
    /// The cluster's id.
    pub cluster: Hex,
    /// The header `alg` of seal tokens.
    pub jwt_algorithm: String,
    /// The header `typ` of seal tokens.
    pub jwt_type: String,
}

/// The admins, gateways, grants and sealing policy in force.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Rights {
    /// Whether several parties founded the cluster.
    pub joint: bool,
    /// Whether the caller reads only what its key's roles allow.
    pub filtered: bool,
    /// The admins' keys.
    pub admins: Vec<String>,
    /// The number of admins that must sign an admin action.
    pub threshold: usize,
    /// The keys with which nodes sign their clients' unsigned writes.
    pub gateways: Vec<String>,
    /// One page of the grants that the reader may see.
    pub grants: Vec<ListedGrant>,
    /// The sealing policy; null until an admin sets one, unless the cluster was founded jointly.
    #[serde(deserialize_with = "Option::deserialize")]
    pub policy: Option<Policy>,
    /// The `offset` of the next page of grants; null on the last one.
    #[serde(deserialize_with = "Option::deserialize")]
    pub next: Option<usize>,
}

/// A role that a key holds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct ListedGrant {
    /// The key.
    pub key: String,
    /// The role, as in `access.grant`.
    pub role: String,
    /// The asset or the prefix of assets that the role applies to.
    pub scope: String,
}

/// The sealing policy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct Policy {
    /// Whether the nodes seal due epochs.
    pub auto: bool,
    /// An epoch is due this many epochs after its end.
    pub grace_epochs: u64,
    /// Values older than this many epochs need the consent of the meter's counterparties.
    pub correction_epochs: u64,
}

/// Limits by the name of their [`ledger::Limit`].
pub type Limits = BTreeMap<String, u64>;

/// The limits of keys with roles, named as in `access.setLimits`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct KeyLimits {
    /// Whether the horizon and the budgets apply, which needs rules 4.
    pub in_force: bool,
    /// The limits of a key that has none of its own.
    pub defaults: Limits,
    /// One page of the keys that the reader may see.
    pub keys: Vec<ListedKey>,
    /// The `offset` of the next page of keys; null on the last one.
    #[serde(deserialize_with = "Option::deserialize")]
    pub next: Option<usize>,
}

/// A key with its limits.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct ListedKey {
    /// The key.
    pub key: String,
    /// The limits that apply to it.
    pub limits: Limits,
    /// How much of its budgets it uses.
    pub usage: Usage,
}

/// How much of its budgets a key uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct Usage {
    /// The bytes charged for assets, terms and unsealed epochs.
    pub memory_bytes: u64,
    /// The part of `memory_bytes` that sealing frees.
    pub unsealed_bytes: u64,
    /// The oldest epoch of that part.
    #[serde(deserialize_with = "Option::deserialize")]
    pub oldest_unsealed_epoch: Option<u64>,
    /// The bytes charged for outcomes that are kept for retries.
    pub outcome_bytes: u64,
}

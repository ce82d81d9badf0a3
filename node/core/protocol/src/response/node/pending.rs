//! The response of `access.pending`.

use causes::Command;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::response::Hex;
use crate::response::books::contract::Contract;
use crate::response::books::write::Missing;

/// What waits for a signature.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Waiting {
    /// The actions that lack signatures.
    pub actions: Vec<WaitingAction>,
    /// The proposed contracts that lack a confirmation.
    pub proposals: Vec<Contract>,
    /// The seals that lack an auditor's approval.
    pub approvals: Vec<WaitingSeal>,
    /// The `offset` of the next page; null if no list has more.
    #[serde(deserialize_with = "Option::deserialize")]
    pub next: Option<usize>,
}

/// An action that lacks signatures.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct WaitingAction {
    /// The action's name: its digest, or from rules 6 on an alias if it has meter values.
    pub digest: Hex,
    /// The action's canonical bytes in base64url; null if they exceed 4 KiB and `digest` was not given, or if
    /// they are `withheld`.
    #[serde(deserialize_with = "Option::deserialize")]
    pub action: Option<String>,
    /// With `action`, if `digest` is an alias: the salt that leads to it from the action's digest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub salt: Option<ledger::crypto::salt::Salt>,
    /// A one-sentence description of the action.
    pub summary: String,
    /// The epochs that `summary` names, if `action` is null.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub epochs: Vec<u64>,
    /// The keys that have signed it, in base64url.
    pub signers: Vec<String>,
    /// Who has yet to sign.
    pub missing: Missing,
    /// The time at which the pending action expires, in Unix milliseconds.
    pub expires: u64,
    /// Whether the action contains values that the reader may not read. It can be signed by its name with
    /// `Cosign`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub withheld: bool,
    /// The sums of the action's values for each meter that the reader may read. Present if the request gives
    /// `digest`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub values: Option<Vec<PendingValues>>,
    /// The epoch from which the action applies even without the missing signatures.
    #[serde(rename = "deferredUntil", skip_serializing_if = "Option::is_none")]
    pub deferred_until: Option<u64>,
    /// For a change of a contract: what a third party needs to know of that contract, which excludes its
    /// price. For an admin action: a warning if it is already in force. For a merit order: a warning if
    /// it would be refused because of a pool.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub about: Option<String>,
    /// The commands in `about`, each as its arguments after `gridseal`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<Vec<String>>")]
    pub mentions: Vec<Command>,
}

/// A seal that lacks an auditor's approval.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
#[serde(rename_all = "camelCase")]
pub struct WaitingSeal {
    /// The asset to be sealed.
    pub asset_id: String,
    /// The epoch to be sealed.
    pub epoch: u64,
}

/// The change that a pending action would make to one meter's values. Sums are in Wh.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PendingValues {
    /// The meter.
    pub meter_id: String,
    /// The epoch of the first value.
    pub first: u64,
    /// The epoch of the last value.
    pub last: u64,
    /// The number of values.
    pub count: u64,
    /// The sums before the change.
    pub old: Flows,
    /// The sums after the change.
    pub new: Flows,
    /// Whether `old` was declared by the metering party rather than read from the ledger.
    pub declared: bool,
}

/// A meter's energy in both directions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
#[serde(rename_all = "camelCase")]
pub struct Flows {
    /// The energy drawn, in Wh.
    pub drawn: u64,
    /// The energy fed in, in Wh.
    pub fed_in: u64,
}

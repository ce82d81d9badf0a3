//! The results of writes. `index` is always the log index of the entry.

use causes::Command;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::statement::Booking;
use crate::ErrorDetail;
use crate::response::Hex;

/// The write took effect in the log entry `index`.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Written {
    pub index: u64,
    /// The first epoch that a change of terms applies to, where terms belong to epochs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub valid_from: Option<u64>,
}

/// An approval was recorded; `approvals` counts those so far.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Approved {
    pub index: u64,
    pub approvals: u32,
}

/// The signature was recorded, but the action has not taken effect.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Pending {
    pub index: u64,
    /// The action's name: its digest, or from rules 6 on an alias if it has meter values.
    pub pending: Hex,
    pub missing: Missing,
    /// If the change was deferred: the epoch from which it applies even without the missing signatures.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub valid_from: Option<u64>,
}

/// The signatures that a pending action still needs.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Missing {
    /// The assets whose operators have yet to sign; at most 16 are listed.
    pub parties: Vec<String>,
    /// The number of further admin signatures that would complete the action instead; 0 if admins can't
    /// complete it.
    pub admins: u32,
}

/// The rules version that the cluster adopted.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Rules {
    pub index: u64,
    pub rules: u32,
}

/// The digest that names a registered list of meters.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Roster {
    pub index: u64,
    pub roster: Hex,
}

/// The statement that a settlement booked.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Settled {
    pub index: u64,
    #[schemars(with = "Booking")]
    #[serde(deserialize_with = "Option::deserialize")]
    pub statement: Option<Booking>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub autoseal: Option<AutosealResult>,
}

/// A batch was booked.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Accepted {
    pub index: u64,
    pub accepted: u32,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub autoseals: Vec<AutosealResult>,
    /// Only for orders; see market.setOrders.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
}

/// All items of a batch took effect.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct AcceptedItems {
    pub index: u64,
    pub accepted: u32,
}

/// Order lists were placed.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct AcceptedOrders {
    pub index: u64,
    /// The number of order lists.
    pub accepted: u32,
    /// A warning if a contract may leave nothing to back a fill.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
}

/// A batch of contracts was created.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AcceptedContracts {
    pub index: u64,
    pub accepted: u32,
    /// The ids of all contracts in the order of the items, including generated ones.
    pub contract_ids: Vec<String>,
    /// A warning about effects of these contracts that may be unexpected.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
    /// The commands in `note`, each as its arguments after `gridseal`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<Vec<String>>")]
    pub mentions: Vec<Command>,
}

/// The seal that a settlement's `autoseal` created, or why there is none.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct AutosealResult {
    pub settlement: u32,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seal: Option<SealId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<ErrorDetail>,
}

/// The statements that brought a total to its new value.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Set {
    pub index: u64,
    pub statements: Vec<Booking>,
}

/// How many totals of a batch changed.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct SetMany {
    pub index: u64,
    pub accepted: usize,
    pub booked: u32,
    /// The number of values in `booked` that replaced an earlier value.
    pub corrected: usize,
    pub unchanged: usize,
    pub late: u32,
}

/// Identifies a seal.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct SealId {
    #[serde(rename = "assetId")]
    pub asset: String,
    pub epoch: u64,
    pub version: u32,
}

impl From<&ledger::log::outcome::Missing> for Missing {
    fn from(missing: &ledger::log::outcome::Missing) -> Self {
        Missing {
            parties: missing
                .parties
                .iter()
                .take(ledger::log::outcome::Missing::LISTED)
                .map(ToString::to_string)
                .collect(),
            admins: missing.admins,
        }
    }
}

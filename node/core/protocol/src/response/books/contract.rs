//! Contracts and proposals.

use std::ops::Not;

use causes::Command;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};

use super::fields::Fields;
use crate::response::{Hex, Sum};

/// A contract's terms and status. Energies are in Wh, and the price is in millionths per kWh.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ContractFields {
    #[serde(rename = "contractId")]
    pub id: String,
    #[serde(rename = "assetId")]
    pub asset: String,
    #[serde(rename = "partnerId")]
    pub partner: String,
    pub direction: String,
    pub status: String,
    pub priority: i64,
    pub delivery: String,
    pub energy: i64,
    pub load_min: i64,
    #[serde(deserialize_with = "Option::deserialize")]
    pub load_max: Option<i64>,
    #[serde(deserialize_with = "Option::deserialize")]
    pub energy_total: Option<i64>,
    #[serde(deserialize_with = "Option::deserialize")]
    pub valid_from: Option<u64>,
    #[serde(deserialize_with = "Option::deserialize")]
    pub valid_until: Option<u64>,
    pub price: i64,
    pub balanced: Sum,
    /// The contract's share, or null to share by need. Present only for the delivery `shared`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(default, deserialize_with = "nullable")]
    #[schemars(extend("nullable" = true))]
    pub share: Option<Option<f64>>,
}

/// A contract, as reads return it.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Contract {
    #[serde(flatten)]
    pub fields: ContractFields,
    /// The contract's zero-based number in creation order. Sellers with the same claim take turns in this
    /// order.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub age: Option<u32>,
    /// The version whose price and energy are shown, if that isn't `contractId`. Statements, seals and bills
    /// name this id.
    #[serde(rename = "versionId", skip_serializing_if = "Option::is_none")]
    pub version_id: Option<String>,
    /// Only from meritorder.set: a warning about effects that may be unexpected.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
    /// The commands in `note`, each as its arguments after `gridseal`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<Vec<String>>")]
    pub mentions: Vec<Command>,
    #[serde(flatten, deserialize_with = "offer")]
    pub offer: Option<Offer>,
}

/// The additional fields of a contract that was created with `contract.propose`.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Offer {
    /// The notice period, in epochs.
    pub notice: u64,
    /// What a confirmation names: the digest of the terms and the notice period, or with `salt` its alias.
    pub terms: Hex,
    /// Under rules 6: the salt that leads to `terms` from that digest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub salt: Option<ledger::crypto::salt::Salt>,
    /// The asset whose side must confirm the proposal.
    pub offered_to: String,
    /// Whether the proposal was confirmed. `status` stays `proposed` until the contract's first epoch.
    pub confirmed: bool,
    /// Whether the proposal has lapsed and can no longer be confirmed.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub lapsed: bool,
    /// The proposer's existing commitments. Present for an open proposal in contract.get and access.pending.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub disclosure: Option<Disclosure>,
}

/// The proposer's existing commitments. Energies are upper bounds, in Wh per epoch.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Disclosure {
    /// The energy of competing contracts that are firm, or have the same or a better priority.
    pub ahead: Sum,
    /// If the proposer sells: the energy of its firm purchases, which need not be backed by a meter.
    pub firm_supply: Sum,
    /// The first later epoch for which another balancing rule is set already.
    #[serde(deserialize_with = "Option::deserialize")]
    pub rules_change: Option<u64>,
}

/// A contract that was just created or changed.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct WrittenContract {
    #[serde(flatten)]
    pub fields: ContractFields,
    pub index: u64,
    /// A warning about effects of this contract that may be unexpected.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
    /// The commands in `note`, each as its arguments after `gridseal`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<Vec<String>>")]
    pub mentions: Vec<Command>,
    #[serde(flatten, deserialize_with = "offer")]
    pub offer: Option<Offer>,
}

fn offer<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Offer>, D::Error> {
    Fields::deserialize(from)?.parse_if_any(&["terms", "offeredTo"])
}

/// Distinguishes a null from an absent field.
fn nullable<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Option<f64>>, D::Error> {
    Option::deserialize(from).map(Some)
}

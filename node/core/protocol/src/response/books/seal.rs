//! The results of sealing whole epochs.

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};

use super::balance::Sealed;
use super::fields::Fields;
use crate::response::{Hex, Text};

/// A seal's id and digest.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct SealName {
    #[serde(rename = "assetId")]
    pub asset: Text,
    pub digest: Hex,
    pub epoch: u64,
    pub version: u32,
}

/// An asset that could not be sealed, with the code of the refusal.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
#[serde(rename_all = "camelCase")]
pub struct Held {
    pub asset_id: String,
    pub code: String,
}

/// The result of sealing an epoch.
// A client that only counts the seals can skip decoding them with `serde::de::IgnoredAny`.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct EpochSealed<Seal = AnySeal> {
    #[serde(deserialize_with = "Option::deserialize")]
    pub block: Option<u64>,
    pub held: Vec<Held>,
    pub index: u64,
    pub seals: Vec<Seal>,
}

/// A whole seal, or with `brief` only its id and digest.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(inline)]
#[serde(untagged)]
pub enum AnySeal {
    Full(Box<Sealed>),
    Brief(SealName),
}

/// A summary of sealing one epoch.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct EpochResult {
    pub epoch: u64,
    /// The index of the log entry, which is also the block's index if seals were created.
    pub index: u64,
    /// The number of seals created.
    pub seals: usize,
    /// The assets that are still open.
    pub held: Vec<Held>,
}

impl<'de> Deserialize<'de> for AnySeal {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let fields = Fields::deserialize(from)?;
        if fields.has_any(&["watermark"]) {
            fields.parse().map(Self::Full)
        } else {
            fields.parse().map(Self::Brief)
        }
    }
}

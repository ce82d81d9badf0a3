//! Blocks, the log, and the approvals that a seal needs.

use ledger::PublicKey;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::response::{Hex, Object};

/// A block's header, and how many nodes have signed it.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Block {
    pub index: u64,
    pub count: u32,
    pub root: Hex,
    pub previous: Hex,
    pub state: Hex,
    pub digest: Hex,
    pub signatures: usize,
    pub certified: bool,
}

/// The approvals that a seal needs.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Approval {
    pub service: String,
    pub success: bool,
    pub r#type: String,
    #[schemars(with = "Object")]
    pub payload: ApprovalPayload,
    pub audit_id: String,
}

/// The audit rule for the next seal. All fields are absent if the request named no asset.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ApprovalPayload {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub asset_id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub epoch: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<usize>,
    /// The number of approvals needed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub want: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub auditors: Option<Vec<PublicKey>>,
}

/// A part of the cluster's log.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LogChunk {
    /// The chunk's records, compressed with gzip and encoded in base64url.
    pub content: String,
    /// Whether this is the last chunk, which holds the newest records and still grows.
    pub last: bool,
    /// The index and digest of the newest certified block. The last chunk includes its signatures.
    #[serde(deserialize_with = "Option::deserialize")]
    pub certified: Option<(u64, String)>,
    /// Where reads are private, the log ends before the first order of a book that is still open: at this
    /// index. `certified` is then null.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub withheld_from: Option<u64>,
}

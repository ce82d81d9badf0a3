//! A seal's proof and token. The private types describe the ledger's own types in the OpenAPI document.

use ledger::NodeId;
use ledger::log::generation::GenerationProof;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::response::{Hex, Object};

/// Everything needed to verify a seal offline, except the node keys.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Proof")]
pub struct SealProof {
    #[serde(flatten)]
    #[schemars(with = "ProofSchema")]
    pub proof: ledger::query::certificate::Proof,
    /// After a recovery: the generation that the header's state commits to.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "GenerationSchema")]
    pub generation: Option<GenerationProof>,
}

#[derive(JsonSchema)]
#[expect(dead_code, reason = "schema only")]
struct ProofSchema {
    /// The seal's content: everything that its digest covers.
    seal: Object,
    /// The Merkle path: `leaf_index`, `hashes`.
    path: Object,
    header: HeaderSchema,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    chain: Vec<HeaderSchema>,
    certificate: CertificateSchema,
    voters: Vec<Value>,
}

#[derive(JsonSchema)]
#[expect(dead_code, reason = "schema only")]
#[schemars(inline)]
struct HeaderSchema {
    cluster: Hex,
    index: u64,
    count: u32,
    root: Hex,
    previous: Hex,
    state: Hex,
    voters: Hex,
}

/// A JWS in general JSON serialization.
#[derive(JsonSchema)]
#[expect(dead_code, reason = "schema only")]
#[schemars(inline)]
struct CertificateSchema {
    payload: String,
    signatures: Vec<SignatureSchema>,
}

#[derive(JsonSchema)]
#[expect(dead_code, reason = "schema only")]
#[schemars(inline)]
struct SignatureSchema {
    protected: String,
    signature: String,
}

#[derive(JsonSchema)]
#[expect(dead_code, reason = "schema only")]
#[schemars(inline)]
struct GenerationSchema {
    lineage: Vec<RecoverySchema>,
    state: Hex,
}

#[derive(JsonSchema)]
#[expect(dead_code, reason = "schema only")]
#[schemars(inline)]
struct RecoverySchema {
    block: u64,
    head: Hex,
    recovery: Hex,
}

/// The token's claims, and which node signed it.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct DecodedSeal {
    // First, so that the fields below win over claims of the same name.
    #[serde(flatten)]
    #[schemars(with = "Object")]
    pub claims: Value,
    pub verified: bool,
    #[serde(deserialize_with = "Option::deserialize")]
    pub node: Option<NodeId>,
}

//! A seal's proof and token. The private types describe the ledger's own types in the OpenAPI document.

use ledger::NodeId;
use ledger::base::canonical::Canonical;
use ledger::crypto::jws::{base64url, base64url_decode};
use ledger::log::generation::GenerationProof;
use ledger::query::trust::Links;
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
    /// After a change of members or keys: what links the voters to the genesis.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "EncodedLinks")]
    pub links: Option<EncodedLinks>,
}

/// The endorsements and recoveries, as in a bill's proof: each is its canonical bytes in base64url.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct EncodedLinks {
    endorsements: Vec<String>,
    recoveries: Vec<String>,
}

impl EncodedLinks {
    /// Encodes a ledger's links.
    pub fn new(links: &Links) -> Self {
        fn encode<T: Canonical>(link: &T) -> String {
            base64url(&link.to_bytes())
        }
        Self {
            endorsements: links.endorsements.iter().map(encode).collect(),
            recoveries: links.recoveries.iter().map(encode).collect(),
        }
    }

    /// The links, or `None` if one is malformed. Their signatures are not checked.
    pub fn decode(&self) -> Option<Links> {
        fn all<T: Canonical>(links: &[String]) -> Option<Vec<T>> {
            let one = |link: &String| T::from_bytes(&base64url_decode(link)?).ok();
            links.iter().map(one).collect()
        }
        Some(Links {
            endorsements: all(&self.endorsements)?,
            recoveries: all(&self.recoveries)?,
        })
    }
}

#[derive(JsonSchema)]
#[expect(dead_code, reason = "schema only")]
struct ProofSchema {
    /// The seal's content: everything that its digest covers.
    seal: Object,
    /// The Merkle path: `leaf_index`, `hashes`, and from rules 6 on the leaf's `salt`.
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

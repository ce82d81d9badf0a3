//! Third-party verification: `balancing.proof`, and EAF's `balancing.decodeSeal`.

use ledger::crypto::jws::thumbprint;
use ledger::log::generation::GenerationProof;
use ledger::{NodeId, PublicKey, Refusal};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

use crate::api::http::parse::whole;
use crate::api::http::request::require_asset;
use crate::api::http::spec::{ASSET, ReadScope, optional, required, schema};
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Route, parse};
use crate::api::wire::{Hex, Object};
use crate::keys::jwt;

pub(crate) const ROUTES: &[Route] = &[
    Route {
        name: "balancing.proof",
        scope: ReadScope::Asset,
        about: "Everything needed to verify a seal offline, except the node keys: content, Merkle path, block header, \
                signatures (a JWS), voters; and the headers between, where a later block carries the signatures. Right after \
                sealing it waits a few seconds for the signatures; retry if there are still too few.",
        params: &[
            ASSET,
            required("epoch", schema::EPOCH, "the epoch"),
            optional("version", schema::COUNT, "the newest if not given"),
        ],
        response: schema::of::<Proof>,
        refusals: &["not_sealed", "unknown_version"],
        handler: |request| Box::pin(proof(request)),
        ..Route::READ_SEALED
    },
    Route {
        name: "balancing.decodeSeal",
        scope: ReadScope::KnownKey,
        about: "Decodes a seal's token. `verified` is true if one of the cluster's nodes (`node`) signed it.",
        params: &[required("seal", schema::STRING, "the token: a compact JWT")],
        response: schema::of::<DecodedSeal>,
        handler: |request| Box::pin(decode(request)),
        ..Route::READ
    },
];

#[derive(Serialize, JsonSchema)]
struct Proof {
    #[serde(flatten)]
    #[schemars(with = "ProofSchema")]
    proof: ledger::query::certificate::Proof,
    /// After a recovery: the generation that the header's state commits to.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "GenerationSchema")]
    generation: Option<GenerationProof>,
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
#[derive(Serialize, JsonSchema)]
struct DecodedSeal {
    // First, so that the fields below win over claims of the same name.
    #[serde(flatten)]
    #[schemars(with = "Object")]
    claims: Value,
    verified: bool,
    node: Option<NodeId>,
}

async fn proof(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let (asset, epoch) = request.params.asset_and_epoch()?;
    let version = request
        .params
        .optional("version", whole(0, i64::from(u32::MAX)))?;
    let version = version.and_then(|version| u32::try_from(version).ok());
    let block = {
        let ledger = request.ledger_at(epoch).await?;
        require_asset(&ledger, &asset)?;
        if ledger.seals(&asset, epoch).is_empty() {
            return Err(Refusal::NotSealed { asset, epoch }.into());
        }
        ledger
            .seal_record(&asset, epoch, version)
            .map(|record| record.index)
    };
    // Right after sealing, the nodes are still signing the block.
    if let Some(block) = block {
        request.backend.certified(block).await;
    }
    let ledger = request.ledger_at(epoch).await?;
    match ledger.proof(&asset, epoch, version) {
        Some(proof) => {
            let generation = ledger.generation_proof(proof.header.index);
            Ok(ApiResponse::json(Proof { proof, generation }))
        }
        None => Err(ApiError::NotFound {
            code: "unknown_version",
            message: format!("`{asset}` epoch {epoch} has no such version"),
            field: "version",
        }),
    }
}

async fn decode(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let token = request.params.required("seal", parse::string)?;
    let Some(token) = jwt::decode(&token) else {
        return Err(request
            .params
            .invalid("seal", "a compact JWT with a JSON object in it, of at most 8 KiB"));
    };
    let is_signer = |(_, key): &(NodeId, PublicKey)| token.kid.as_deref() == Some(&*thumbprint(key));
    let signer = request.ledger().node_keys().clone().into_iter().find(is_signer);
    let node = signer.filter(|(_, key)| token.verify(key)).map(|(node, _)| node);
    Ok(ApiResponse::json(DecodedSeal {
        claims: token.payload,
        verified: node.is_some(),
        node,
    }))
}

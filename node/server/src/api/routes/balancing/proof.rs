//! What convinces a stranger: `balancing.proof`, and EAF's `balancing.decodeSeal`.

use ledger::crypto::jws::thumbprint;
use ledger::{NodeId, PublicKey, Refusal};
use serde_json::{Value, json};

use crate::api::http::parse::whole;
use crate::api::http::request::require_asset;
use crate::api::http::spec::{Access, Body, Methods, optional, required, schema};
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Route, parse};
use crate::keys::jwt;

pub(crate) const ROUTES: &[Route] = &[
    Route {
        name: "balancing.proof",
        methods: Methods::GetPost,
        access: Access::ReadSealed,
        body: Body::Fields,
        about: "All that offline verification of a seal needs but the node keys: content, Merkle path, block header, \
                signatures (a JWS), voters; and the headers between, where a later block carries the signatures. Right after \
                sealing it waits some seconds for the signatures; if it has too few all the same, ask again.",
        params: &[
            required("assetId", schema::ID, "the asset"),
            required("epoch", schema::EPOCH, "the epoch"),
            optional("version", schema::COUNT, "the newest if not given"),
        ],
        answer: r##"{"$ref":"#/components/schemas/Proof"}"##,
        refusals: &["not_sealed", "unknown_version"],
        handler: |request| Box::pin(proof(request)),
    },
    Route {
        name: "balancing.decodeSeal",
        methods: Methods::GetPost,
        access: Access::Read,
        body: Body::Fields,
        about: "What a seal's token says, and in `verified` whether one of the cluster's nodes signed it (`node`).",
        params: &[required("seal", schema::STRING, "the token: a compact JWT")],
        answer: r##"{"$ref":"#/components/schemas/DecodedSeal"}"##,
        refusals: &[],
        handler: |request| Box::pin(decode(request)),
    },
];

async fn proof(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let asset = request.params.required("assetId", parse::asset)?;
    let epoch = request.params.required("epoch", parse::epoch)?;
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
    // Who has just sealed asks for what the nodes are about to sign.
    if let Some(block) = block {
        request.backend.certified(block).await;
    }
    let ledger = request.ledger_at(epoch).await?;
    match ledger.proof(&asset, epoch, version) {
        Some(proof) => {
            let opening = ledger.generation_proof(proof.header.index);
            let mut proof = serde_json::to_value(proof).unwrap_or_default();
            if let Some(opening) = opening {
                proof["generation"] = json!(opening);
            }
            Ok(proof.into())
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
    let signer: Option<(NodeId, PublicKey)> = {
        let ledger = request.ledger();
        let keys = ledger.node_keys().iter();
        keys.map(|(node, key)| (*node, *key))
            .find(|(_, key)| token.kid.as_deref() == Some(&*thumbprint(key)))
    };
    let node = signer.filter(|(_, key)| token.verify(key)).map(|(node, _)| node);
    let mut body: Value = token.payload;
    body["verified"] = node.is_some().into();
    body["node"] = json!(node);
    Ok(body.into())
}

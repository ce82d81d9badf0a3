//! Third-party verification: `balancing.proof`, and EAF's `balancing.decodeSeal`.

use ledger::crypto::jws::thumbprint;
use ledger::{NodeId, PublicKey, Refusal};
use protocol::request;
use protocol::response::books::proof::{DecodedSeal, SealProof};

use crate::api::http::parse::whole;
use crate::api::http::request::require_asset;
use crate::api::http::spec::ReadScope;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Route, parse};
use crate::api::wire::links;
use crate::keys::jwt;

pub(crate) const ROUTES: &[Route] = &[
    Route::new::<request::balancing::Proof>(|request| Box::pin(proof(request)))
        .scope(ReadScope::Asset)
        .refusals(&["not_sealed", "unknown_version"]),
    Route::new::<request::balancing::DecodeSeal>(|request| Box::pin(decode(request)))
        .scope(ReadScope::KnownKey),
];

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
    let Some(proof) = ledger.proof(&asset, epoch, version) else {
        return Err(ApiError::NotFound {
            code: "unknown_version",
            message: format!("`{asset}` epoch {epoch} has no such version"),
            field: "version",
        });
    };

    // With these, a verifier needs only the genesis (docs/internals/rules.md, "Digests, blocks and
    // certificates").
    let generation = ledger.generation_proof(proof.header.index);
    let links = links::for_voters(&ledger, &proof.voters);
    Ok(ApiResponse::json(SealProof {
        proof,
        generation,
        links,
    }))
}

async fn decode(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let token = request.params.required("seal", parse::string)?;
    let Some(token) = jwt::decode(&token) else {
        return Err(request
            .params
            .invalid("seal", "a compact JWT with a JSON object in it, of at most 8 KiB")
            .into());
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

//! Asks a node for the proof of a bill and its causes.

use causes::{Failure, Remedy, Report};
use gridseal_client::{ApiRequest, ApiResponse, Client};
use proofs::bill::{Cause, Kind, Proof};
use protocol::request::balancing;
use protocol::response::books::bill::ProofWithCauses;
use serde::de::DeserializeOwned;

/// A node's bill. The proof isn't marked as a draft, and accepts nothing.
pub struct Fetched {
    /// The proof as the node made it.
    pub proof: Proof,
    /// What can make its amount wrong.
    pub causes: Vec<Report>,
    /// What explains a small amount, but can't make it wrong.
    pub notes: Vec<String>,
}

/// Fetches a proof with its causes. A node that checks no bills is a cause itself.
pub async fn fetch(client: &Client, request: balancing::Bill) -> Result<Fetched, Failure> {
    // The command has causes of its own, so it gets a draft, and then decides on all of them at once.
    let as_draft = request.clone().format("proof_with_causes").draft(true);
    if let Some(ProofWithCauses {
        mut proof,
        causes,
        notes,
    }) = call(client, &as_draft).await?
    {
        proof.set_draft(false);
        return Ok(Fetched { proof, causes, notes });
    }

    let proof = call(client, &request.format("proof")).await?;
    let unchecked = Report::of(
        &Cause::new(Kind::Unchecked),
        "the node runs an older release, which doesn't check bills",
    )
    .remedy(Remedy::new("Upgrade it, or name an upgraded node with --node"));
    Ok(Fetched {
        proof: proof
            .ok_or_else(|| Failure::Refused("the node doesn't know how to make this bill".to_owned()))?,
        causes: vec![unchecked],
        notes: Vec::new(),
    })
}

/// `None` if the node doesn't know a parameter.
async fn call<Body: DeserializeOwned>(
    client: &Client,
    request: &balancing::Bill,
) -> Result<Option<Body>, Failure> {
    let request = ApiRequest::of(request);
    let (node, response) = client.call_raw(0, &request).await?;
    if !response.is_ok() {
        let response = ApiResponse::of(response.clone(), client.address(node));
        if response.code() == "unknown_parameter" {
            return Ok(None);
        }
        if response.status == 422 && response.refusal().is_some() {
            return Err(Failure::Usage(response.printed_message()));
        }
        response.ok(&request.action)?;
    }

    // A malformed proof is a failed verification, and gets that exit code.
    serde_json::from_slice(&response.body)
        .map(Some)
        .map_err(|error| Failure::Refused(format!("the node returned no proof of a bill: {error}")))
}

//! Asks a node for the proof of a bill and its causes.

use causes::{Failure, Report};
use gridseal_client::{ApiRequest, ApiResponse, Client};
use proofs::bill::Proof;
use protocol::request::balancing;
use protocol::response::books::bill::ProofWithCauses;

/// A node's bill. The proof isn't marked as a draft, and accepts nothing.
pub struct Fetched {
    /// The proof as the node made it.
    pub proof: Proof,
    /// What can make its amount wrong.
    pub causes: Vec<Report>,
    /// What explains a small amount, but can't make it wrong.
    pub notes: Vec<String>,
}

/// Fetches a proof with its causes.
pub async fn fetch(client: &Client, request: balancing::Bill) -> Result<Fetched, Failure> {
    // The command has causes of its own, so it gets a draft, and then decides on all of them at once.
    let request = ApiRequest::of(&request.format("proof_with_causes").draft(true));
    let (node, response) = client.call_raw(0, &request).await?;
    if !response.is_ok() {
        let response = ApiResponse::of(response.clone(), client.address(node));
        if response.status == 422 && response.refusal().is_some() {
            return Err(Failure::Usage(response.printed_message()));
        }
        response.ok(&request.action)?;
    }

    // A malformed proof is a failed verification, and gets that exit code.
    let ProofWithCauses {
        mut proof,
        causes,
        notes,
    } = serde_json::from_slice(&response.body)
        .map_err(|error| Failure::Refused(format!("the node returned no proof of a bill: {error}")))?;
    proof.set_draft(false);
    Ok(Fetched { proof, causes, notes })
}

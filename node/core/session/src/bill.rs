//! Asks a node for the proof of a bill and its causes.

use causes::Report;
use gridseal_client::{ApiRequest, ApiResponse};
use proofs::bill::Proof;
use protocol::request::balancing;
use protocol::response::books::bill::ProofWithCauses;

use crate::{Error, Session};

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
pub async fn fetch(session: &Session, request: balancing::Bill) -> Result<Fetched, Error> {
    // The command has causes of its own, so it gets a draft, and then decides on all of them at once.
    let request = ApiRequest::of(&request.format("proof_with_causes").draft(true));
    let (node, response) = session.call_raw(0, &request).await?;
    if !response.is_ok() {
        let refusal = session.response(ApiResponse::of(response.clone(), session.address(node)));
        if refusal.status == 422 && refusal.refusal().is_some() {
            return Err(Error::InvalidBill {
                reason: refusal.reason(),
            });
        }
        refusal.ok(&request.action)?;
    }

    let ProofWithCauses {
        mut proof,
        causes,
        notes,
    } = serde_json::from_slice(&response.body).map_err(|error| Error::MalformedProof {
        why: error.to_string(),
    })?;
    proof.set_draft(false);
    Ok(Fetched { proof, causes, notes })
}

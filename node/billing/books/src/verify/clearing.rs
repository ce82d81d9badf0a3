//! Verifies a response of `market.clearing`.

use ledger::query::certificate::{ClearingProof, verify_clearing};
use protocol::response::books::market::Summary;
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};

use super::error::Error;
use super::trust::{Additions, TrustedKeys, Verified};

/// Selects the field `proof`. Parsing an untrusted file as `ProvedClearing` would buffer all its unknown
/// fields, at many times their size.
#[derive(Deserialize)]
struct Response<T> {
    proof: T,
}

fn parse<T: DeserializeOwned>(json: &str) -> Result<T, Error> {
    serde_json::from_str(json).map_err(Error::NoClearing)
}

/// Whether a file begins with a clearing's proof.
pub fn is_proof(json: &str) -> bool {
    #[derive(Deserialize)]
    struct Leaf {
        clearing: Option<IgnoredAny>,
    }
    Response::<Leaf>::deserialize(&mut serde_json::Deserializer::from_str(json))
        .is_ok_and(|response| response.proof.clearing.is_some())
}

/// A response that holds.
pub struct Cleared {
    /// The clearing, and a member's fill.
    pub proof: ClearingProof,
    /// Its figures.
    pub summary: Summary,
    /// Who certified it.
    pub verified: Verified,
}

/// Verifies a response.
///
/// # Errors
/// The part that fails.
pub fn check(json: &str, trusted: &TrustedKeys) -> Result<Cleared, Error> {
    let proof = parse::<Response<ClearingProof>>(json)?.proof;
    let additions = parse::<Response<Additions>>(json)?.proof;
    let verified = trusted.verify(&proof.header, &proof.voters, additions, |keys| {
        verify_clearing(&proof, keys)
    })?;
    trusted
        .recoveries()
        .check_block(&verified.lineage, proof.header.index)?;

    let clearing = &proof.clearing;
    // No signature covers the figures beside the proof, so compare them with it.
    let claimed: Summary = parse(json)?;
    let proved = Summary {
        market: clearing.market.to_string(),
        epoch: clearing.epoch.get(),
        price: clearing.price,
        volume: clearing.volume,
        surplus: clearing.surplus,
        members: clearing.members,
        gate_at: clearing.gate_at.get(),
        cleared_at: clearing.cleared_at.get(),
        block: proof.header.index,
        certified: claimed.certified,
    };
    if claimed != proved {
        return Err(Error::invalid(
            "the figures beside `proof` differ from the certified ones in it",
        ));
    }

    Ok(Cleared {
        proof,
        summary: proved,
        verified,
    })
}

//! Test support: a ledger with matching keys, and the script language.

pub mod script;

use ledger::NodeId;
use ledger::crypto::jws::{TYP_BLOCK, base64url, protected, signing_input};
use ledger::log::voters::{Voter, Voters};
use ledger::query::certificate::{JwsSignature, Proof};
pub use loggen::cluster::*;

/// Replaces a proof's header with one that declares these voters and is signed with these nodes' keys.
pub fn made_up(mut proof: Proof, voters: Vec<Vec<Voter>>, signers: &[NodeId]) -> Proof {
    proof.chain.clear();
    proof.voters = Voters(voters);
    proof.header.voters = proof.voters.digest();
    let payload = proof.header.to_json();
    proof.certificate.payload = base64url(payload.as_bytes());
    let sign = |node: &NodeId| {
        let key = node_key(*node);
        let input = signing_input(&public(&key), payload.as_bytes());
        JwsSignature {
            protected: base64url(protected(&public(&key), TYP_BLOCK).as_bytes()),
            signature: base64url(&ed25519_dalek::Signer::sign(&key, input.as_bytes()).to_bytes()),
        }
    };
    proof.certificate.signatures = signers.iter().map(sign).collect();
    proof
}

//! Compares the signed seals with the study.

use futures::{StreamExt as _, TryStreamExt as _, stream};
use ledger::query::certificate::{self, Proof, VerifyError};
use ledger::{ClusterId, NodeId, PublicKey};
use serde_json::json;
use study::{Group, Seals};

use super::super::super::Failure;
use super::super::super::verify::results::figures;
use server::client::{ApiRequest, Client};

/// Requests at once.
const AT_ONCE: usize = 8;
/// Differences that are named.
const NAMED: usize = 10;
/// How often a certificate is asked for that has too few signatures yet; each time the node waits for them.
const TRIES: usize = 10;

/// What came of comparing.
#[derive(Default)]
pub(super) struct Compared {
    pub(super) count: u64,
    pub(super) different: u64,
    /// The first of them, in words.
    pub(super) differences: Vec<String>,
    /// Whose certificates they are.
    pub(super) cluster: Option<ClusterId>,
}

impl Compared {
    /// Compares a quarter-hour's seals with the study, and returns their proofs, a line each.
    pub(super) async fn add(
        &mut self,
        client: &Client,
        group: &Group<'_>,
        epoch: u64,
    ) -> Result<Vec<String>, Failure> {
        let assets = group.sealed_assets();
        let asked = stream::iter(assets.iter().map(|asset| proof(client, asset, epoch)));
        let proofs: Vec<(String, Proof)> = asked.buffered(AT_ONCE).try_collect().await?;
        let seals = proofs.iter().map(|(_, proof)| &proof.seal);
        let seals: Seals = seals
            .map(|seal| (seal.asset.as_str().to_owned(), figures(seal)))
            .collect();
        let comparison = group.compare(epoch, &seals);
        self.cluster = proofs.first().map(|(_, proof)| proof.seal.cluster);
        self.count += comparison.count;
        self.different += comparison.differences.len() as u64;
        self.differences.extend(comparison.differences);
        self.differences.truncate(NAMED);
        Ok(proofs.into_iter().map(|(line, _)| line).collect())
    }
}

/// The proof of an asset's newest seal, as it came and as it is understood; it holds.
pub(super) async fn proof(client: &Client, asset: &str, epoch: u64) -> Result<(String, Proof), Failure> {
    let ask = ApiRequest::new("balancing.proof", &json!({"assetId": asset, "epoch": epoch}));
    let mut tries = 0;
    loop {
        let answer = client.call(0, &ask).await?;
        let answer = answer.ok(&ask.action)?;
        let line = answer.to_string();
        let broken = |error: &dyn std::fmt::Display| {
            Failure::Broken(format!("the proof of {asset}, epoch {epoch}: {error}"))
        };
        let proof: Proof = serde_json::from_value(answer).map_err(|error| broken(&error))?;
        // By the keys that it names itself: whether those are the right ones is for others to say.
        let named = proof.voters.0.first().into_iter().flatten();
        let keys: Vec<(NodeId, PublicKey)> =
            named.filter_map(|voter| Some((voter.node, voter.key?))).collect();
        match certificate::verify(&proof, &keys) {
            Ok(_) => return Ok((line, proof)),
            Err(VerifyError::Quorum { .. }) if tries < TRIES => tries += 1,
            Err(error) => return Err(broken(&error)),
        }
    }
}

//! Compares the signed seals with the study.

use futures::{StreamExt as _, TryStreamExt as _, stream};
use ledger::query::certificate::{self, Proof, VerifyError};
use ledger::{ClusterId, NodeId, PublicKey};
use protocol::request::balancing;
use session::Session;
use study::{Group, Seals};

use crate::Error;
use crate::results::figures;

/// The maximum number of concurrent requests.
const AT_ONCE: usize = 8;
/// The maximum number of differences that a message lists.
const NAMED: usize = 10;
/// How often to fetch a proof again while it has too few signatures. The node waits for them in each request.
const TRIES: usize = 10;

/// The result of the comparison so far.
#[derive(Debug, Default)]
pub struct Compared {
    /// The number of quantities that were compared.
    pub count: u64,
    pub(crate) different: u64,
    /// Descriptions of the first few differences.
    pub(crate) differences: Vec<String>,
    /// The cluster that signed the seals.
    pub cluster: Option<ClusterId>,
}

impl Compared {
    /// Compares a quarter-hour's seals with the study, and returns their proofs, a line each.
    pub async fn add(
        &mut self,
        session: &Session,
        group: &Group<'_>,
        epoch: u64,
    ) -> Result<Vec<String>, Error> {
        let assets = group.sealed_assets();
        let asked = stream::iter(assets.iter().map(|asset| proof(session, asset, epoch)));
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

/// Fetches and verifies the proof of an asset's newest seal. Returns it both as a line of JSON and parsed.
pub(crate) async fn proof(session: &Session, asset: &str, epoch: u64) -> Result<(String, Proof), Error> {
    let request = balancing::Proof::new(asset, epoch);
    let mut tries = 0;
    loop {
        let response = session.fetch(0, &request).await?;
        let line = serde_json::json!(response).to_string();
        let proof = response.proof;
        // This uses the keys in the proof itself. `gridseal verify` checks them against the genesis.
        let named = proof.voters.0.first().into_iter().flatten();
        let keys: Vec<(NodeId, PublicKey)> =
            named.filter_map(|voter| Some((voter.node, voter.key?))).collect();
        match certificate::verify(&proof, &keys) {
            Ok(_) => return Ok((line, proof)),
            Err(VerifyError::Quorum { .. }) if tries < TRIES => tries += 1,
            Err(error) => {
                let asset = asset.to_owned();
                return Err(Error::InvalidProof { asset, epoch, error });
            }
        }
    }
}

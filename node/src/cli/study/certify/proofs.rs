//! Compares the signed seals with the study.

use std::collections::BTreeMap;

use futures::{StreamExt as _, TryStreamExt as _, stream};
use ledger::model::seal::Seal;
use ledger::query::certificate::{self, Proof, VerifyError};
use ledger::{ClusterId, NodeId, PublicKey};
use serde_json::json;
use study::EpochAllocation;

use super::super::super::Failure;
use super::group::Group;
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
    fn add(&mut self, epoch: u64, what: impl Fn() -> String, study: i64, sealed: i64) {
        self.count += 1;
        if study != sealed {
            self.different += 1;
            if self.differences.len() < NAMED {
                let words = format!(
                    "epoch {epoch}, {}: {study} in the study, {sealed} in the cluster",
                    what()
                );
                self.differences.push(words);
            }
        }
    }
}

impl Group {
    /// Compares a quarter-hour's seals with the study, and returns their proofs, a line each.
    pub(super) async fn compare(
        &self,
        client: &Client,
        epoch: u64,
        dealt: &EpochAllocation,
        compared: &mut Compared,
    ) -> Result<Vec<String>, Failure> {
        let assets = self
            .members
            .iter()
            .flat_map(|member| [Some(&member.drawn), member.fed_in.as_ref()]);
        let assets: Vec<&String> = assets.flatten().chain([&self.id]).collect();
        let asked = stream::iter(assets.iter().map(|asset| proof(client, asset, epoch)));
        let proofs: Vec<Option<(String, Proof)>> = asked.buffered(AT_ONCE).try_collect().await?;
        // The group has no seal of a night in which nobody fed anything in.
        let proofs: Vec<(String, Proof)> = proofs.into_iter().flatten().collect();
        let seals = || proofs.iter().map(|(_, proof)| &proof.seal);
        let by_asset: BTreeMap<&str, &Seal> = seals().map(|seal| (seal.asset.as_str(), seal)).collect();
        let served = seals().flat_map(|seal| &seal.contracts);
        let by_contract: BTreeMap<&str, i64> = served
            .map(|served| (served.contract.as_str(), served.total.unwrap_or_default().get()))
            .collect();
        let delivered = |contract: &String| by_contract.get(&**contract).copied().unwrap_or_default();
        // What came in less what went out.
        let net = |asset: &String| {
            let seal = by_asset.get(&**asset);
            let energy = seal.map_or(0, |seal| seal.energy_in.get() - seal.energy_out.get());
            (
                energy,
                seal.map_or(0, |seal| seal.co2_in.get() - seal.co2_out.get()),
            )
        };
        compared.cluster = seals().next().map(|seal| seal.cluster);
        for (member, quantities) in self.members.iter().zip(&dealt.members) {
            let of = |what: &'static str| move || format!("{} {what}", member.name);
            let (drawn, co2) = net(&member.drawn);
            compared.add(epoch, of("drew, Wh"), quantities.drawn, drawn);
            if let Some(asset) = &member.fed_in {
                compared.add(epoch, of("fed in, Wh"), quantities.fed_in, -net(asset).0);
            }
            if let Some(contract) = &member.shared {
                compared.add(
                    epoch,
                    of("received from sharing, Wh"),
                    quantities.shared,
                    delivered(contract),
                );
            }
            if !dealt.is_oversold {
                compared.add(epoch, of("has CO2, g"), quantities.co2, co2);
            }
        }
        for (agreement, energy) in self.agreements.iter().zip(&dealt.agreements) {
            compared.add(
                epoch,
                || format!("{} delivered, Wh", agreement.id),
                *energy,
                delivered(&agreement.id),
            );
        }
        Ok(proofs.into_iter().map(|(line, _)| line).collect())
    }
}

/// The proof of an asset's newest seal, as it came and as it is understood; it holds. Nothing if there is no seal.
async fn proof(client: &Client, asset: &str, epoch: u64) -> Result<Option<(String, Proof)>, Failure> {
    let ask = ApiRequest::new("balancing.proof", &json!({"assetId": asset, "epoch": epoch}));
    let mut tries = 0;
    loop {
        let answer = client.call(0, &ask).await?;
        if answer.code() == "not_sealed" {
            return Ok(None);
        }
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
            Ok(_) => return Ok(Some((line, proof))),
            Err(VerifyError::Quorum { .. }) if tries < TRIES => tries += 1,
            Err(error) => return Err(broken(&error)),
        }
    }
}

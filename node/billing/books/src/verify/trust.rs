//! Decides whether the voters of a seal's or a clearing's proof are trusted.

use std::cell::RefCell;

use ledger::log::block::Header;
use ledger::log::generation::{GenerationProof, Lineage};
use ledger::log::voters::{Voter, Voters};
use ledger::query::certificate::{Verdict, VerifyError};
use ledger::query::trust::Trust;
use ledger::{Genesis, NodeId, PublicKey};
use protocol::response::books::proof::EncodedLinks;
use serde::Deserialize;

use super::error::Error;
use super::recoveries::Recoveries;

type KeyList = Vec<(NodeId, PublicKey)>;

/// What a proof is verified against.
#[derive(Default)]
pub struct TrustedKeys {
    /// Lists of voters' keys. A proof must fit one of them, unless its links lead from the genesis to its
    /// voters.
    lists: Vec<KeyList>,
    /// It also names the cluster: another one may have the same keys.
    genesis: Option<Genesis>,
    recoveries: Recoveries,
    /// The last links that were followed. A study has thousands of proofs with the same ones.
    followed: RefCell<Option<(EncodedLinks, Trust)>>,
}

/// The fields that a proof has after a recovery, or after a change of members or keys. They are read in a
/// second pass, because parsing an untrusted file as `SealProof` would buffer all its unknown fields, at many
/// times their size.
#[derive(Deserialize)]
pub(super) struct Additions {
    generation: Option<GenerationProof>,
    #[serde(default)]
    links: EncodedLinks,
}

/// A proof that holds.
pub struct Verified {
    /// Who signed what.
    pub verdict: Verdict,
    /// The recoveries before its block.
    pub lineage: Lineage,
    /// Whether its voters are on no list, but linked to the genesis.
    pub is_endorsed: bool,
}

impl TrustedKeys {
    /// The keys that a proof names itself. They show that it is intact, not who signed it.
    pub fn named_in(voters: &Voters) -> Self {
        Self {
            lists: voters.0.iter().map(|config| keys_of(config)).collect(),
            ..Self::default()
        }
    }

    /// The node keys of a genesis, and those that they have endorsed.
    pub fn by_genesis(genesis: Genesis, recoveries: Recoveries) -> Self {
        Self {
            lists: vec![genesis.nodes.clone()],
            genesis: Some(genesis),
            recoveries,
            ..Self::default()
        }
    }

    /// The genesis, if it is among what is trusted.
    pub fn genesis(&self) -> Option<&Genesis> {
        self.genesis.as_ref()
    }

    /// The recoveries of the genesis's cluster.
    pub fn recoveries(&self) -> &Recoveries {
        &self.recoveries
    }

    /// Also trusts these voters.
    pub fn add_list(&mut self, keys: KeyList) {
        self.lists.push(keys);
    }

    /// Checks the cluster and generation of a proof's block, and that `verify` accepts a trusted list of
    /// keys.
    pub(super) fn verify(
        &self,
        header: &Header,
        voters: &Voters,
        Additions { generation, links }: Additions,
        verify: impl Fn(&[(NodeId, PublicKey)]) -> Result<Verdict, VerifyError>,
    ) -> Result<Verified, Error> {
        if let Some(own) = self.genesis.as_ref().map(Genesis::cluster)
            && own != header.cluster
        {
            return Err(Error::OtherCluster {
                named: header.cluster,
                own,
            });
        }

        // One list that fits is enough. Otherwise, a fault of the proof says more than a wrong list.
        let results = self.lists.iter().map(|keys| verify(keys));
        let best = results.min_by_key(|result| (result.is_err(), result.as_ref().is_err_and(is_wrong_list)));
        let best = best.ok_or_else(|| Error::invalid("no keys are trusted"))?;

        // If no list fits, the proof's links may still lead from the genesis to its voters.
        let (result, is_endorsed) = match (best, &self.genesis) {
            (Err(error), Some(genesis)) if is_wrong_list(&error) => {
                let keys = self.linked(genesis, links, voters)?;
                let keys = keys.ok_or(Error::Unlinked(error))?;
                (verify(&keys), true)
            }
            (result, _) => (result, false),
        };
        let verdict = result.map_err(Error::invalid)?;

        let lineage = match generation {
            Some(generation) if generation.opens(header) => generation.lineage,
            Some(_) => {
                return Err(Error::invalid(
                    "its `generation` is not the one that the block's header commits to",
                ));
            }
            None => Lineage::default(),
        };
        Ok(Verified {
            verdict,
            lineage,
            is_endorsed,
        })
    }

    /// The keys of a configuration of these voters to which the links lead from the genesis.
    fn linked(
        &self,
        genesis: &Genesis,
        links: EncodedLinks,
        voters: &Voters,
    ) -> Result<Option<KeyList>, Error> {
        let trust = match self.followed.take() {
            Some((followed, trust)) if followed == links => trust,
            _ => {
                let decoded = links
                    .decode()
                    .ok_or_else(|| Error::invalid("its `links` are damaged"))?;
                Trust::of(genesis, &decoded).map_err(Error::invalid)?
            }
        };
        let config = voters.0.iter().find(|config| trust.has_voters(config));
        self.followed.replace(Some((links, trust)));
        Ok(config.map(|config| keys_of(config)))
    }
}

fn keys_of(config: &[Voter]) -> KeyList {
    let keyed = config.iter().filter_map(|voter| Some((voter.node, voter.key?)));
    keyed.collect()
}

fn is_wrong_list(error: &VerifyError) -> bool {
    matches!(error, VerifyError::Untrusted { .. } | VerifyError::Listed { .. })
}

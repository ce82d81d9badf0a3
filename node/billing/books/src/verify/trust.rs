//! Decides whether the voters of a seal's or a clearing's proof are trusted.

use std::cell::RefCell;
use std::path::Path;

use ledger::log::block::Header;
use ledger::log::generation::{GenerationProof, Lineage};
use ledger::log::voters::{Voter, Voters};
use ledger::query::certificate::{Verdict, VerifyError};
use ledger::query::trust::Trust;
use ledger::{Genesis, NodeId, PublicKey};
use protocol::response::books::proof::EncodedLinks;
use serde::Deserialize;

use crate::cli::Failure;
use server::keys::identity;

const NOT_LINKED: &str = "No endorsement in the proof links its voters to the genesis. If members or keys have changed, fetch the \
    proof again, after the admins have run `gridseal member endorse` if `gridseal status` asks for it. Or pass the list of \
    `gridseal keys voters --proof FILE`, from a source that you trust, with --keys";

type KeyList = Vec<(NodeId, PublicKey)>;

/// What a proof is verified against.
#[derive(Default)]
pub(in crate::cli) struct TrustedKeys {
    /// Lists of voters' keys. A proof must fit one of them, unless its links lead from the genesis to its
    /// voters.
    lists: Vec<KeyList>,
    /// It also names the cluster: another one may have the same keys.
    genesis: Option<Genesis>,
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
pub(super) struct Verified {
    pub(super) verdict: Verdict,
    pub(super) lineage: Lineage,
    /// Whether its voters are on no list, but linked to the genesis.
    pub(super) is_endorsed: bool,
}

impl TrustedKeys {
    /// The keys that a proof names itself. They show that it is intact, not who signed it.
    pub(super) fn named_in(voters: &Voters) -> Self {
        Self {
            lists: voters.0.iter().map(|config| keys_of(config)).collect(),
            ..Self::default()
        }
    }

    /// The node keys of a genesis, and those that they have endorsed.
    pub(in crate::cli) fn by_genesis(file: &Path) -> Result<Self, Failure> {
        let genesis = identity::read_genesis(file)?;
        Ok(Self {
            lists: vec![genesis.nodes.clone()],
            genesis: Some(genesis),
            ..Self::default()
        })
    }

    pub(super) fn add_list(&mut self, keys: KeyList) {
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
    ) -> Result<Verified, Failure> {
        if let Some(own) = self.genesis.as_ref().map(Genesis::cluster)
            && own != header.cluster
        {
            return Err(Failure::Refused(format!(
                "the proof belongs to cluster {}, but the genesis belongs to cluster {own}",
                header.cluster
            )));
        }

        // One list that fits is enough. Otherwise, a fault of the proof says more than a wrong list.
        let results = self.lists.iter().map(|keys| verify(keys));
        let best = results.min_by_key(|result| (result.is_err(), result.as_ref().is_err_and(is_wrong_list)));
        let best = best.ok_or_else(|| broken(&"no keys are trusted"))?;

        // If no list fits, the proof's links may still lead from the genesis to its voters.
        let (result, is_endorsed) = match (best, &self.genesis) {
            (Err(error), Some(genesis)) if is_wrong_list(&error) => {
                let keys = self.linked(genesis, links, voters)?;
                let keys = keys.ok_or_else(|| broken(&format!("{error}. {NOT_LINKED}")))?;
                (verify(&keys), true)
            }
            (result, _) => (result, false),
        };
        let verdict = result.map_err(|error| broken(&error))?;

        let lineage = match generation {
            Some(generation) if generation.opens(header) => generation.lineage,
            Some(_) => {
                return Err(broken(
                    &"its `generation` is not the one that the block's header commits to",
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
    ) -> Result<Option<KeyList>, Failure> {
        let trust = match self.followed.take() {
            Some((followed, trust)) if followed == links => trust,
            _ => {
                let decoded = links.decode().ok_or_else(|| broken(&"its `links` are damaged"))?;
                Trust::of(genesis, &decoded).map_err(|error| broken(&error))?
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

/// Why the signers' keys count, for a verdict.
pub(super) fn whose_keys(is_endorsed: bool) -> &'static str {
    if is_endorsed {
        "keys that can be traced to your genesis file"
    } else {
        "keys on your list"
    }
}

pub(super) fn broken(why: &dyn std::fmt::Display) -> Failure {
    Failure::Refused(format!("the proof is invalid: {why}"))
}

//! The sets of voters and admins that a verifier can trust, given only the genesis.
//!
//! A set is trusted if it is the genesis's, or if the quorum of a trusted set of voters or the threshold of a
//! trusted set of admins [endorsed](Action::Endorse) it. Signing a recovery endorses its members
//! (docs/internals/rules.md, "Endorsements").

use crate::crypto::digest::ClusterId;
use crate::crypto::key::PublicKey;
use crate::log::action::Action;
use crate::log::envelope::Envelope;
use crate::log::generation::Recovery;
use crate::log::genesis::Genesis;
use crate::log::voters::{NodeId, Voter, quorum};
use crate::state::ledger::Ledger;
use std::collections::{BTreeMap, BTreeSet};

type Keys = BTreeSet<PublicKey>;

/// The links that lead from the genesis to later sets.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Links {
    /// Envelopes with [`Action::Endorse`].
    pub endorsements: Vec<Envelope>,
    /// The recoveries, oldest first.
    pub recoveries: Vec<Recovery>,
}

/// An invalid link, with its zero-based index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LinkError {
    /// The endorsement has the wrong action, or its signature is invalid.
    #[error("endorsement {0} (from 0) is not a valid endorsement for this cluster")]
    Endorsement(usize),
    /// The recovery belongs to another cluster, or its signature is invalid.
    #[error("recovery {0} (from 0) is not a validly signed recovery of this cluster")]
    Recovery(usize),
}

/// The trusted sets of voters and admins.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Trust {
    voters: BTreeSet<Vec<Voter>>,
    admins: BTreeSet<Keys>,
}

/// The voters and admins that an envelope endorses.
pub fn endorsed(envelope: &Envelope) -> Option<(&[Voter], &Keys)> {
    match &envelope.action {
        Action::Endorse { voters, admins } => Some((voters, admins)),
        _ => None,
    }
}

/// The keys that signed a recovery of this cluster; `None` if it is invalid. They count as endorsing its
/// members.
fn recovery_signers(recovery: &Recovery, cluster: ClusterId) -> Option<Keys> {
    let is_signed = recovery.admin.verify(&recovery.digest().0, &recovery.signature);
    (recovery.cluster == cluster && is_signed).then(|| [recovery.admin].into())
}

pub(crate) fn voters_of(nodes: impl Iterator<Item = (NodeId, PublicKey)>) -> Vec<Voter> {
    let mut voters: Vec<Voter> = nodes.map(|(node, key)| Voter { node, key: Some(key) }).collect();
    voters.sort();
    voters
}

fn is_quorum(voters: &[Voter], signers: &Keys) -> bool {
    // A key that is listed twice counts once.
    let keys: Keys = voters.iter().filter_map(|voter| voter.key).collect();
    keys.intersection(signers).count() >= quorum(voters.len())
}

impl Trust {
    /// Computes the trusted sets by following the links from the genesis. The links may be in any order.
    ///
    /// # Errors
    /// Returns the first invalid link. A valid link that leads nowhere is not an error.
    pub fn of(genesis: &Genesis, links: &Links) -> Result<Trust, LinkError> {
        let founders = Trust {
            voters: [voters_of(genesis.nodes.iter().copied())].into(),
            admins: [genesis.admins.iter().copied().collect()].into(),
        };
        founders.follow(genesis, links)
    }

    /// The sets that checkpoints trust. They differ in a cluster that was founded with one voter, which alone
    /// could certify any state: it counts only up to the endorsement that links three voters. So the
    /// endorsements must be in the ledger's order.
    ///
    /// # Errors
    /// Returns the first invalid link.
    pub fn for_checkpoints(genesis: &Genesis, links: &Links) -> Result<Trust, LinkError> {
        let has_grown = |trust: &Trust| trust.voters.iter().any(|voters| voters.len() >= 3);
        let all = Trust::of(genesis, links)?;
        if genesis.nodes.len() > 1 || !has_grown(&all) {
            return Ok(all);
        }

        // Find the fewest endorsements that link three voters, and start again from there without the
        // founder alone.
        let trust_after = |count: usize| {
            let mut first = links.clone();
            first.endorsements.truncate(count);
            Trust::of(genesis, &first)
        };
        let counts = Vec::from_iter(0..links.endorsements.len());
        let count = counts.partition_point(|count| !trust_after(*count).is_ok_and(|trust| has_grown(&trust)));
        let mut grown = trust_after(count)?;
        grown.voters.retain(|voters| voters.len() > 1);
        grown.follow(genesis, links)
    }

    /// Trusts this set of voters as well.
    pub(crate) fn add_voters(&mut self, voters: Vec<Voter>) {
        self.voters.insert(voters);
    }

    /// Follows the links from these sets.
    pub(crate) fn follow(self, genesis: &Genesis, links: &Links) -> Result<Trust, LinkError> {
        let cluster = genesis.cluster();

        // Collect who endorsed each set.
        let mut endorsed_voters: BTreeMap<Vec<Voter>, Keys> = BTreeMap::new();
        let mut endorsed_admins: BTreeMap<&Keys, Keys> = BTreeMap::new();
        for (place, envelope) in links.endorsements.iter().enumerate() {
            let (voters, admins) = endorsed(envelope).ok_or(LinkError::Endorsement(place))?;
            if !envelope.verify(cluster) {
                return Err(LinkError::Endorsement(place));
            }
            endorsed_voters
                .entry(voters.to_vec())
                .or_default()
                .insert(envelope.signer);
            endorsed_admins.entry(admins).or_default().insert(envelope.signer);
        }
        for (place, recovery) in links.recoveries.iter().enumerate() {
            let signers = recovery_signers(recovery, cluster).ok_or(LinkError::Recovery(place))?;
            let members = recovery.members.iter().map(|member| (member.node, member.key));
            endorsed_voters
                .entry(voters_of(members))
                .or_default()
                .extend(signers);
        }

        // Each round finds the sets for which those of the last round vouch.
        let mut trust = Trust::default();
        let mut newest = self;
        while newest != Trust::default() {
            let voters =
                endorsed_voters.extract_if(.., |_, signers| newest.is_convinced_by(signers, genesis));
            let admins =
                endorsed_admins.extract_if(.., |_, signers| newest.is_convinced_by(signers, genesis));
            let next = Trust {
                voters: voters.map(|(set, _)| set).collect(),
                admins: admins.map(|(set, _)| set.clone()).collect(),
            };
            trust.voters.extend(newest.voters);
            trust.admins.extend(newest.admins);
            newest = next;
        }
        Ok(trust)
    }

    /// Whether these keys are a quorum of a trusted set of voters, or enough of a trusted set of admins for
    /// an admin action.
    fn is_convinced_by(&self, signers: &Keys, genesis: &Genesis) -> bool {
        let have_signed = |admins: &Keys| {
            let needed = if genesis.is_joint() {
                admins.len() / 2 + 1
            } else {
                1
            };
            admins.intersection(signers).count() >= needed
        };
        self.certifies(signers) || self.admins.iter().any(have_signed)
    }

    /// Whether these keys are a quorum of a trusted set of voters.
    pub fn certifies(&self, signers: &Keys) -> bool {
        self.voters.iter().any(|voters| is_quorum(voters, signers))
    }

    /// Whether this set of voters is trusted, or differs from a trusted one only by revoked keys.
    pub fn has_voters(&self, voters: &[Voter]) -> bool {
        let same = |(voter, trusted): (&Voter, &Voter)| {
            voter.node == trusted.node && (voter.key.is_none() || voter.key == trusted.key)
        };
        let covers = |set: &Vec<Voter>| set.len() == voters.len() && voters.iter().zip(set).all(same);
        self.voters.iter().any(covers)
    }

    /// Whether this set of admins is trusted.
    pub fn has_admins(&self, admins: &Keys) -> bool {
        self.admins.contains(admins)
    }

    /// Whether this key is in a trusted set of admins.
    pub(crate) fn has_admin(&self, key: &PublicKey) -> bool {
        self.admins.iter().any(|admins| admins.contains(key))
    }

    /// Whether this node is in a trusted set of voters.
    pub fn has_node(&self, node: NodeId) -> bool {
        self.voters.iter().flatten().any(|voter| voter.node == node)
    }

    /// The node that has this key in a trusted set of voters.
    pub fn node_of(&self, key: &PublicKey) -> Option<NodeId> {
        let mut voters = self.voters.iter().flatten();
        voters
            .find(|voter| voter.key == Some(*key))
            .map(|voter| voter.node)
    }
}

impl Ledger {
    /// All endorsements and recoveries.
    pub fn links(&self) -> Links {
        Links {
            endorsements: self.access.endorsements.clone(),
            recoveries: self.generations.recoveries.clone(),
        }
    }

    /// The sets of voters in force, then those of all blocks, newest first and with repetitions.
    pub fn voter_sets(&self) -> impl Iterator<Item = &[Voter]> {
        let past = self.chain.blocks.values().rev().map(|block| block.voters());
        let all = std::iter::once(self.voters()).chain(past);
        all.flat_map(|voters| &voters.0).map(Vec::as_slice)
    }
}

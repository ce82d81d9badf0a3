//! The signatures under a checkpoint, and who may give them.

use crate::base::canonical::{Canonical, DecodeError, Decoder, canonical_struct};
use crate::crypto::digest::{Digest, digest};
use crate::crypto::key::{PublicKey, Signature};
use crate::log::envelope::Envelope;
use crate::log::generation::{Lineage, Recovery};
use crate::log::genesis::Genesis;
use crate::log::voters::{Voter, Voters};
use crate::query::trust::{LinkError, Links, Trust, voters_of};
use crate::state::ledger::Ledger;
use std::collections::{BTreeMap, BTreeSet};

/// The first byte of a node's snapshot that has a certificate. A ledger's snapshot begins with its version,
/// which is far lower.
const MARKER: u8 = 0xa1;

/// The evidence that a snapshot holds the state that the voters computed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Certificate {
    /// The result of [`super::Checkpoint::digest`].
    pub digest: Digest,
    /// Signatures over [`Context::message`].
    pub signatures: BTreeMap<PublicKey, Signature>,
    /// The endorsements that link the signers to the genesis. They may be newer than the checkpoint.
    pub endorsements: Vec<Envelope>,
}

canonical_struct!(Certificate {
    digest,
    signatures,
    endorsements
});

impl Certificate {
    /// Assembles a certificate without checking it.
    pub fn new(
        digest: Digest,
        signatures: BTreeMap<PublicKey, Signature>,
        endorsements: Vec<Envelope>,
    ) -> Certificate {
        Certificate {
            digest,
            signatures,
            endorsements,
        }
    }

    /// The bytes that precede the state in a node's snapshot.
    pub fn to_prefix(&self) -> Vec<u8> {
        [vec![MARKER], self.to_bytes()].concat()
    }

    /// Splits a node's snapshot into its certificate, if it has one, and the state.
    ///
    /// # Errors
    /// The certificate can't be decoded.
    pub fn split(snapshot: &[u8]) -> Result<(Option<Certificate>, &[u8]), DecodeError> {
        let Some(rest) = snapshot.strip_prefix(&[MARKER]) else {
            return Ok((None, snapshot));
        };
        let mut from = Decoder::new(rest);
        let certificate = Certificate::decode(&mut from)?;
        Ok((Some(certificate), &rest[rest.len() - from.remaining()..]))
    }
}

/// Why a certificate proves nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CertificateError {
    /// An endorsement or a recovery is invalid.
    #[error(transparent)]
    Link(#[from] LinkError),
    /// The checkpoint's voters aren't trusted.
    #[error("no endorsements link its voters to the genesis")]
    Unendorsed,
    /// Too few signatures are valid.
    #[error("it is not signed by a majority of its voters with valid keys")]
    NoMajority,
}

/// The place of a checkpoint in a cluster's history, and the voters there.
#[derive(Clone, Debug)]
pub struct Context {
    /// The cluster, the generation and Raft's position.
    place: [[u8; 32]; 3],
    voters: Voters,
    recoveries: Vec<Recovery>,
}

impl Context {
    /// The context of a checkpoint of this ledger. `position` is the digest of Raft's log id and membership.
    pub fn new(ledger: &Ledger, position: [u8; 32]) -> Context {
        Context {
            place: [ledger.cluster.0, ledger.lineage().id().0, position],
            voters: ledger.voters().clone(),
            recoveries: ledger.generations.recoveries.clone(),
        }
    }

    /// What a voter signs that has computed this digest.
    pub fn message(&self, state: Digest) -> Digest {
        digest("checkpoint", &[self.place.as_flattened(), &state.0[..]].concat())
    }

    /// The voters in force at the checkpoint.
    pub fn voters(&self) -> &Voters {
        &self.voters
    }

    /// Whether the keys that have signed are a majority of every configuration.
    pub fn is_majority(&self, has_signed: impl Fn(&PublicKey) -> bool) -> bool {
        let suffice = |config: &Vec<Voter>| {
            let keys: BTreeSet<PublicKey> = config.iter().filter_map(|voter| voter.key).collect();
            2 * keys.into_iter().filter(&has_signed).count() > config.len()
        };
        !self.voters.0.is_empty() && self.voters.0.iter().all(suffice)
    }
}

/// What a node knows by itself, and checks certificates against.
#[derive(Clone, Debug)]
pub struct Anchor {
    genesis: Genesis,
    lineage: Lineage,
    has_ledger: bool,
    /// These come from the node's own ledger, and are empty without one.
    endorsements: Vec<Envelope>,
    revoked: BTreeSet<PublicKey>,
}

impl Anchor {
    /// The knowledge of a node without a ledger: its genesis and its generation.
    pub fn new(genesis: Genesis, lineage: Lineage) -> Anchor {
        Anchor {
            genesis,
            lineage,
            has_ledger: false,
            endorsements: Vec::new(),
            revoked: BTreeSet::new(),
        }
    }

    /// Adds what the node's ledger knows. The result is only for checkpoints after that ledger's last entry.
    #[must_use]
    pub fn knowing(&self, own: &Ledger) -> Anchor {
        Anchor {
            has_ledger: own.genesis().is_some(),
            endorsements: own.access.endorsements.clone(),
            revoked: own.revoked_keys() | &own.access.revoked,
            ..self.clone()
        }
    }

    /// The node's genesis.
    pub fn genesis(&self) -> &Genesis {
        &self.genesis
    }

    /// The node's generation.
    pub fn lineage(&self) -> &Lineage {
        &self.lineage
    }

    /// Checks that a majority of trusted voters signed, or else the admin whose recovery began the
    /// generation.
    ///
    /// # Errors
    /// See [`CertificateError`].
    pub fn verify(&self, context: &Context, certificate: &Certificate) -> Result<(), CertificateError> {
        let message = context.message(certificate.digest);
        let has_signed = |key: &PublicKey| {
            let signature = certificate.signatures.get(key);
            !self.revoked.contains(key)
                && signature.is_some_and(|signature| key.verify(&message.0, signature))
        };
        let recovery = self.check_voters(context, &certificate.endorsements)?;
        // A node with a ledger is already past the generation's first snapshot.
        let is_first = !self.has_ledger && recovery.is_some_and(|recovery| has_signed(&recovery.admin));
        (is_first || context.is_majority(has_signed))
            .then_some(())
            .ok_or(CertificateError::NoMajority)
    }

    /// Whether these endorsements link a checkpoint's voters to this anchor.
    pub fn trusts(&self, context: &Context, endorsements: &[Envelope]) -> bool {
        self.check_voters(context, endorsements).is_ok()
    }

    /// Checks that the voters are trusted. Returns the recovery that began their generation, if it is
    /// authentic.
    fn check_voters<'a>(
        &self,
        context: &'a Context,
        endorsements: &[Envelope],
    ) -> Result<Option<&'a Recovery>, CertificateError> {
        // Ignore received endorsements by revoked keys: this ledger already has those made before the
        // revocation.
        let is_new = |envelope: &&Envelope| !self.revoked.contains(&envelope.signer);
        // The node's own endorsements come first, so that the sender's can't take precedence.
        let endorsements = self.endorsements.iter().chain(endorsements.iter().filter(is_new));
        let links = Links {
            endorsements: endorsements.cloned().collect(),
            recoveries: context.recoveries.clone(),
        };
        let mut trust = Trust::for_checkpoints(&self.genesis, &links)?;
        let recovery = context
            .recoveries
            .last()
            .filter(|recovery| self.lineage.0.contains(&recovery.link()) || trust.has_admin(&recovery.admin));
        if let Some(recovery) = recovery {
            trust.add_voters(voters_of(
                recovery.members.iter().map(|member| (member.node, member.key)),
            ));
            trust = trust.follow(&self.genesis, &links)?;
        }
        let is_trusted = context.voters.0.iter().all(|config| trust.has_voters(config));
        is_trusted.then_some(recovery).ok_or(CertificateError::Unendorsed)
    }
}

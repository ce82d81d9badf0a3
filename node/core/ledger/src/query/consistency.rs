//! Checks that several proofs belong to one history.
//!
//! [`crate::query::certificate::verify`] shows that a quorum signed one seal. It can't show that the same nodes signed nothing else, for
//! example after their disks were rolled back. [`History`] compares proofs that each verify, and reports those that can't all be final.

use crate::base::id::NodeId;
use crate::base::units::Epoch;
use crate::crypto::digest::{ClusterId, Digest};
use crate::log::block::Header;
use crate::log::generation::Lineage;
use crate::model::asset::AssetId;
use crate::query::certificate::{Proof, Verdict};
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

/// The subject of a conflict between two proofs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    /// The seal of one asset, epoch and version.
    Seal(AssetId, Epoch, u32),
    /// The block at a log index.
    Block(u64),
    /// The block that follows the header with this digest.
    Successor(Digest),
    /// The recovery that ended the generation with this number.
    Recovery(u32),
}

/// Why proofs can't all be final. Proofs are numbered from 0 in the order in which they were added.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Conflict {
    /// Two proofs of one generation differ, or two generations continue the same one.
    Contradiction {
        /// The indices of the two proofs.
        proofs: [usize; 2],
        /// The subject of the conflict.
        subject: Subject,
        /// The nodes that signed both.
        signers: BTreeSet<NodeId>,
    },
    /// A proof's block is after the cut of a recovery that another proof shows.
    Abandoned {
        /// The index of the abandoned proof.
        proof: usize,
        /// The index of a proof of the later generation.
        later: usize,
        /// The index of the last block that the recovery kept.
        last_kept: u64,
    },
}

/// The retained data of an added proof.
#[derive(Debug)]
struct Added {
    generation: Generation,
    block: u64,
    signers: BTreeSet<NodeId>,
}

/// A cluster and the id of one of its generations.
type Generation = (ClusterId, Digest);

/// A set of verified proofs.
#[derive(Debug, Default)]
pub struct History {
    proofs: Vec<Added>,
    /// The first claim about each subject, and the proof that made it.
    claims: BTreeMap<(Generation, Subject), (Digest, usize)>,
    /// The last block that was kept of each generation, and the proof that shows it.
    last_kept: BTreeMap<Generation, (u64, usize)>,
    contradictions: Vec<Conflict>,
}

impl History {
    /// Adds a proof that has been verified, with the generation of its seal's block.
    pub fn add(&mut self, proof: &Proof, verdict: &Verdict, lineage: &Lineage) {
        let this = self.proofs.len();
        let cluster = proof.header.cluster;
        let generation = (cluster, lineage.id());
        self.proofs.push(Added {
            generation,
            block: proof.header.index,
            signers: verdict.signers.clone(),
        });
        let seal = &proof.seal;
        let version = |version| (generation, Subject::Seal(seal.asset.clone(), seal.epoch, version));
        let mut claims = vec![(version(seal.version), verdict.digest)];
        if let Some(before) = seal.version.checked_sub(1) {
            claims.push((version(before), seal.previous));
        }
        // The headers after the seal's block may belong to later generations, which the proof doesn't name.
        let Header { index, previous, .. } = proof.header;
        let header = proof.header.digest();
        claims.push(((generation, Subject::Block(index)), header));
        claims.push(((generation, Subject::Successor(previous)), header));
        let mut parent = Lineage::default();
        for link in &lineage.0 {
            let ended = (cluster, parent.id());
            claims.push(((ended, Subject::Recovery(parent.number())), link.recovery));
            claims.push(((ended, Subject::Block(link.block)), link.head));
            let earliest = self.last_kept.entry(ended).or_insert((link.block, this));
            *earliest = (link.block, this).min(*earliest);
            parent.0.push(*link);
        }
        // One contradiction for each proof is enough; the first is the most specific.
        let mut found = None;
        for (key, value) in claims {
            match self.claims.entry(key) {
                Entry::Vacant(vacant) => drop(vacant.insert((value, this))),
                Entry::Occupied(claim) if claim.get().0 != value => {
                    found.get_or_insert((claim.get().1, claim.key().1.clone()));
                }
                Entry::Occupied(_) => {}
            }
        }
        if let Some((other, subject)) = found {
            self.contradictions.push(Conflict::Contradiction {
                proofs: [other, this],
                subject,
                signers: &self.proofs[other].signers & &verdict.signers,
            });
        }
    }

    /// All conflicts, contradictions first. Empty if the proofs fit one history.
    pub fn conflicts(&self) -> Vec<Conflict> {
        let abandoned = self.proofs.iter().enumerate().filter_map(|(proof, added)| {
            let (last_kept, later) = *self.last_kept.get(&added.generation)?;
            (added.block > last_kept).then_some(Conflict::Abandoned {
                proof,
                later,
                last_kept,
            })
        });
        self.contradictions.iter().cloned().chain(abandoned).collect()
    }
}

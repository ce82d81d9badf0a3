//! Checks that several proofs belong to one history (docs/internals/rules.md, "Digests, blocks and
//! certificates").
//!
//! [`crate::query::certificate::verify`] shows that a quorum signed one seal. It can't show that the same
//! nodes signed nothing else, for example after their disks were rolled back. [`History`] compares proofs
//! that each verify, and reports those that can't all be final.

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

/// What a proof states: in this generation, the subject has this digest.
struct Claim {
    generation: Generation,
    subject: Subject,
    digest: Digest,
}

/// The digest that was first claimed for a subject, and the index of the proof that claimed it.
#[derive(Debug)]
struct FirstClaim {
    digest: Digest,
    proof: usize,
}

/// The last block that a recovery kept, and the index of the proof that shows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Cut {
    last_kept: u64,
    proof: usize,
}

/// A set of verified proofs.
#[derive(Debug, Default)]
pub struct History {
    proofs: Vec<Added>,
    claims: BTreeMap<(Generation, Subject), FirstClaim>,
    /// The earliest cut that is shown for each generation.
    cuts: BTreeMap<Generation, Cut>,
    contradictions: Vec<Conflict>,
}

/// What a proof states about its own generation, the most specific first.
fn claims_of(proof: &Proof, verdict: &Verdict, generation: Generation) -> Vec<Claim> {
    let claim = |subject, digest| Claim {
        generation,
        subject,
        digest,
    };

    let seal = &proof.seal;
    let version = |version| Subject::Seal(seal.asset.clone(), seal.epoch, version);
    let mut claims = vec![claim(version(seal.version), verdict.digest)];
    if let Some(before) = seal.version.checked_sub(1) {
        claims.push(claim(version(before), seal.previous));
    }

    // The headers after the seal's block may belong to later generations, which the proof doesn't name.
    let Header { index, previous, .. } = proof.header;
    let header = proof.header.digest();
    claims.push(claim(Subject::Block(index), header));
    claims.push(claim(Subject::Successor(previous), header));
    claims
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
        let mut claims = claims_of(proof, verdict, generation);

        // The lineage also shows how each earlier generation ended.
        let mut parent = Lineage::default();
        for link in &lineage.0 {
            let ended = (cluster, parent.id());
            let claim = |subject, digest| Claim {
                generation: ended,
                subject,
                digest,
            };
            claims.push(claim(Subject::Recovery(parent.number()), link.recovery));
            claims.push(claim(Subject::Block(link.block), link.head));

            let cut = Cut {
                last_kept: link.block,
                proof: this,
            };
            let earliest = self.cuts.entry(ended).or_insert(cut);
            *earliest = cut.min(*earliest);
            parent.0.push(*link);
        }

        if let Some((other, subject)) = self.record_claims(claims, this) {
            self.contradictions.push(Conflict::Contradiction {
                proofs: [other, this],
                subject,
                signers: &self.proofs[other].signers & &verdict.signers,
            });
        }
    }

    /// Records a proof's claims. If an earlier proof contradicts one, returns its index and the subject.
    fn record_claims(&mut self, claims: Vec<Claim>, proof: usize) -> Option<(usize, Subject)> {
        let mut contradiction = None;
        for Claim {
            generation,
            subject,
            digest,
        } in claims
        {
            match self.claims.entry((generation, subject)) {
                Entry::Vacant(vacant) => {
                    vacant.insert(FirstClaim { digest, proof });
                }
                // One contradiction for each proof is enough; the first is the most specific.
                Entry::Occupied(first) if first.get().digest != digest => {
                    let (_, subject) = first.key();
                    contradiction.get_or_insert((first.get().proof, subject.clone()));
                }
                Entry::Occupied(_) => {}
            }
        }
        contradiction
    }

    /// All conflicts, contradictions first. Empty if the proofs fit one history.
    pub fn conflicts(&self) -> Vec<Conflict> {
        let abandoned = self.proofs.iter().enumerate().filter_map(|(proof, added)| {
            let Cut {
                last_kept,
                proof: later,
            } = *self.cuts.get(&added.generation)?;
            (added.block > last_kept).then_some(Conflict::Abandoned {
                proof,
                later,
                last_kept,
            })
        });
        self.contradictions.iter().cloned().chain(abandoned).collect()
    }
}

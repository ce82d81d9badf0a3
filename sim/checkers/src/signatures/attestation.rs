//! Attestation: a node signs only headers of committed entries, only the header that replay produces, and
//! never two for one index. It persists the header before it sends the signature. It must also sign every
//! block it computed that its own snapshot doesn't cover: a node that silently stopped signing would go
//! unnoticed while the others form a quorum.
//!
//! A seal's token is a signature too: a node issues none for a block it has not signed, or that it received
//! in a snapshot.

use std::collections::{BTreeMap, BTreeSet};

use super::tokens;
use crate::Checker;
use crate::NO_TIME;
use crate::consensus::raft::Finding;
use crate::evidence::Evidence;
use crate::history::History;
use crate::oracle::book::Book;
use crate::oracle::digest::Hash;
use crate::oracle::entry::{self, Body};
use crate::wording::{list, or_none, short};

/// The position of an entry's kind in its bytes. It follows the version and the timestamp.
const KIND_OFFSET: usize = 9;
/// The kind of an entry with attestations.
const KIND_ATTESTATIONS: u8 = 2;

/// Tracks and checks the headers that nodes sign.
#[derive(Clone, Debug, Default)]
pub struct Attestations {
    /// Nodes that are not checked, because they may sign anything or have a corrupted disk.
    excused: BTreeSet<u64>,
    /// Nodes that deliberately sign wrong headers.
    faulty_signers: BTreeSet<u64>,
    /// Headers by node and index.
    signed: BTreeMap<(u64, u64), BTreeSet<Hash>>,
    /// The last signed index that each node's own disk records.
    on_disk: BTreeMap<u64, u64>,
    /// Whether the disks acknowledge syncs without being durable, which makes their signing records
    /// meaningless.
    disks_untrusted: bool,
    /// The history of each node's signing record, as `(time, index)` in chronological order.
    recorded: BTreeMap<u64, Vec<(u64, u64)>>,
    /// The entries that each node had, on its disk or in memory.
    had: BTreeMap<u64, BTreeSet<u64>>,
    findings: Vec<Finding>,
}

impl Attestations {
    /// Creates the checker. `excused` nodes are not checked.
    pub fn new(excused: BTreeSet<u64>) -> Self {
        Attestations {
            excused,
            ..Attestations::default()
        }
    }

    /// Stops checking a node.
    pub(crate) fn excuse(&mut self, node: u64) {
        self.excused.insert(node);
    }

    /// Declares that the disks acknowledge syncs without being durable, which disables the token checks.
    pub fn distrust_disks(&mut self) {
        self.disks_untrusted = true;
    }

    /// Declares that a node deliberately signs wrong headers. It must still persist the header that it
    /// computed before it signs.
    pub fn distrust_signer(&mut self, node: u64) {
        self.faulty_signers.insert(node);
    }

    /// Returns the violations detected since the last call.
    pub fn take_found(&mut self) -> Vec<Finding> {
        std::mem::take(&mut self.findings)
    }

    /// Adds what has been examined so far.
    pub(crate) fn add_evidence(&self, evidence: &mut Evidence) {
        let signed = self.signed.len() as u64;
        evidence.add(Checker::Attestation, signed, "signature(s) of committed blocks");
        evidence.add(Checker::OneHeader, signed, "signature(s) persisted first");
    }

    /// Checks the last signed header that a node's disk now records. The log is committed up to `committed`.
    pub fn on_disk(&mut self, at_ms: u64, node: u64, (index, header): (u64, Hash), committed: Option<u64>) {
        let before = self.on_disk.insert(node, index);
        if before != Some(index) {
            self.recorded.entry(node).or_default().push((at_ms, index));
        }

        if let Some(before) = before
            && before > index
        {
            let message =
                format!("the last signed block on the disk of n{node} went back from {before} to {index}");
            self.findings.push((Checker::OneHeader, message));
        }
        self.sign(node, index, header, committed);
    }

    /// Records that the entry at `index` was on a node's disk.
    pub fn had(&mut self, node: u64, index: u64) {
        self.had.entry(node).or_default().insert(index);
    }

    /// Records that a node received all entries after its snapshot (`covered`) up to `applied`. They may
    /// never reach its disk: the other nodes can commit them while that disk is slow, and it may then fail.
    pub fn applied(&mut self, node: u64, covered: Option<u64>, applied: u64) {
        let had = self.had.entry(node).or_default();
        let first = covered.map_or(0, |covered| covered + 1);

        // This is called at every observation, so go back only as far as the first entry that is already
        // known.
        for index in (first..=applied).rev() {
            if !had.insert(index) {
                break;
            }
        }
    }

    /// Checks the attestations in a log entry that was seen on some disk.
    pub fn entry(&mut self, bytes: &[u8], committed: Option<u64>) {
        // Skip other entries without decoding them.
        if bytes.get(KIND_OFFSET) != Some(&KIND_ATTESTATIONS) {
            return;
        }
        let Some(entry::Entry {
            body: Body::Attestations(all),
            ..
        }) = entry::decode(bytes)
        else {
            return;
        };

        for attestation in all {
            let node = attestation.node;
            let index = attestation.index;
            if self.excused.contains(&node) {
                continue;
            }

            if self.on_disk.get(&node).is_none_or(|recorded| *recorded < index) {
                let message = format!("n{node} sent a signature for block {index} before persisting it");
                self.findings.push((Checker::OneHeader, message));
            }
            if !self.faulty_signers.contains(&node) {
                self.sign(node, index, attestation.header, committed);
            }
        }
    }

    /// Checks a header that a node has signed, the first time that it is seen on the node's disk or in a log.
    fn sign(&mut self, node: u64, index: u64, header: Hash, committed: Option<u64>) {
        let headers = self.signed.entry((node, index)).or_default();
        if !headers.insert(header) {
            return;
        }

        if headers.len() > 1 {
            let headers = list(
                headers
                    .iter()
                    .map(|header| short(&hex::encode(header)).to_owned()),
            );
            self.findings.push((
                Checker::OneHeader,
                format!("n{node} signed several headers for block {index}: {headers}"),
            ));
        }
        if committed.is_none_or(|committed| committed < index) {
            let message = format!(
                "n{node} signed block {index}, but the log is committed only up to entry {}",
                or_none(committed)
            );
            self.findings.push((Checker::Attestation, message));
        }
    }

    /// Reports tokens that a node issued before its disk recorded the block as signed.
    pub fn tokens(&self, history: &History) -> Vec<(u64, Finding)> {
        if self.disks_untrusted {
            return Vec::new();
        }

        let mut findings = Vec::new();
        for seal in history
            .seals
            .iter()
            .filter(|seal| !self.excused.contains(&seal.node))
        {
            let Some(block) = seal.token else {
                continue;
            };

            // Disks are observed once per millisecond.
            let signed = self.last_signed_at(seal.node, seal.at_ms + 1);
            if signed < Some(block) {
                let message = format!(
                    "n{} issued a token for {} in epoch {}, of block {block}, but its last signed block was {}",
                    seal.node,
                    seal.asset,
                    seal.epoch,
                    or_none(signed)
                );
                findings.push((seal.at_ms, (Checker::Attestation, message)));
            }
        }
        findings
    }

    /// The highest block that a node's disk had recorded as signed by this time.
    fn last_signed_at(&self, node: u64, at_ms: u64) -> Option<u64> {
        let recorded = self.recorded.get(&node)?.iter();
        let by_then = recorded.take_while(|(since_ms, _)| *since_ms <= at_ms);
        by_then.map(|(_, index)| *index).max()
    }

    /// Reports tokens for blocks whose entries the node never had, including tokens returned in the final
    /// checks.
    pub fn uncomputed(&self, history: &History) -> Vec<(u64, Finding)> {
        if self.disks_untrusted {
            return Vec::new();
        }

        let mut findings = Vec::new();
        for IssuedToken { at_ms, node, block } in issued_tokens(history) {
            let had_entry = self.had.get(&node).is_some_and(|had| had.contains(&block));
            if !had_entry && !self.excused.contains(&node) {
                let message = format!("n{node} issued a token for block {block}, whose entry it never had");
                findings.push((at_ms, (Checker::Attestation, message)));
            }
        }
        findings
    }

    /// Reports nodes whose newest block in the final checks is later than the last one that their disk
    /// records as signed. `covered` gives a node's snapshot index: the node need not have computed the blocks
    /// up to there itself.
    pub fn idle(&self, history: &History, covered: impl Fn(u64) -> Option<u64>) -> Vec<Finding> {
        let mut findings = Vec::new();
        for (node, shown) in &history.shown {
            let Some(newest) = shown.blocks.last().and_then(|block| block["index"].as_u64()) else {
                continue;
            };
            if self.excused.contains(node) || covered(*node) >= Some(newest) {
                continue;
            }

            let signed = self.on_disk.get(node).copied();
            if signed < Some(newest) {
                let message = format!(
                    "n{node} returns block {newest}, but its last signed block is {}",
                    or_none(signed)
                );
                findings.push((Checker::Attestation, message));
            }
        }
        findings
    }

    /// Checks every signed header against the replayed one.
    pub fn check(&self, book: &Book) -> Vec<Finding> {
        let mut findings = Vec::new();
        for ((node, index), headers) in &self.signed {
            let replayed = book.blocks.get(index).map(|block| block.digest);
            if let Some(wrong) = headers.iter().find(|header| Some(**header) != replayed) {
                let message = format!(
                    "n{node} signed the header {} for block {index}, but replay gives {}",
                    short(&hex::encode(wrong)),
                    short(&or_none(replayed.map(hex::encode)))
                );
                findings.push((Checker::Attestation, message));
            }
        }
        findings
    }
}

/// A token that a node returned for a seal in this block.
struct IssuedToken {
    at_ms: u64,
    node: u64,
    block: u64,
}

/// The tokens that clients received during the run, followed by those of the final checks.
fn issued_tokens(history: &History) -> impl Iterator<Item = IssuedToken> {
    let during_run = history.seals.iter().filter_map(|seal| {
        Some(IssuedToken {
            at_ms: seal.at_ms,
            node: seal.node,
            block: seal.token?,
        })
    });

    let at_the_end = history.shown.iter().flat_map(|(node, shown)| {
        let seals = shown.asked.iter().flat_map(|asked| tokens::seals(&asked.body));
        let with_token = seals.filter(|seal| seal["seal"].is_string());
        with_token.filter_map(|seal| {
            Some(IssuedToken {
                at_ms: NO_TIME,
                node: *node,
                block: seal["block"].as_u64()?,
            })
        })
    });
    during_run.chain(at_the_end)
}

//! Attestation: a node signs only headers of committed entries, only the header that replay produces, and never two for one index. It
//! persists the header before it sends the signature. It must also sign every block it computed that its own snapshot doesn't cover:
//! a node that silently stopped signing would go unnoticed while the others form a quorum.
//!
//! A seal's token is a signature too: a node issues none for a block it has not signed, or that it received in a snapshot.

use std::collections::{BTreeMap, BTreeSet};

use super::tokens;
use crate::consensus::raft::Finding;
use crate::evidence::Evidence;
use crate::history::{History, Shown};
use crate::oracle::book::Book;
use crate::oracle::digest::{Hash, hex};
use crate::oracle::entry::{self, Body};
use crate::wording::{list, or_none, short};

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
    /// Whether the disks acknowledge syncs without being durable, which makes their signing records meaningless.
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

    /// Declares that a node deliberately signs wrong headers. It must still persist the header that it computed before it signs.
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
        evidence.add("attestation", signed, "signature(s) of committed blocks");
        evidence.add("one header", signed, "signature(s) persisted first");
    }

    /// Checks the last signed header that a node's disk now records. The log is committed up to `committed`.
    pub fn on_disk(&mut self, at_ms: u64, node: u64, (index, header): (u64, Hash), committed: Option<u64>) {
        if self.on_disk.get(&node) != Some(&index) {
            self.recorded.entry(node).or_default().push((at_ms, index));
        }
        if let Some(before) = self.on_disk.insert(node, index).filter(|before| *before > index) {
            let message =
                format!("the last signed block on the disk of n{node} went back from {before} to {index}");
            self.findings.push(("one header", message));
        }
        self.sign(node, index, header, committed);
    }

    /// Records that the entry at `index` was on a node's disk.
    pub fn had(&mut self, node: u64, index: u64) {
        self.had.entry(node).or_default().insert(index);
    }

    /// Records that a node received all entries after its snapshot (`covered`) up to `applied`. They may never reach its disk: the other
    /// nodes can commit them while that disk is slow, and it may then fail.
    pub fn applied(&mut self, node: u64, covered: Option<u64>, applied: u64) {
        let had = self.had.entry(node).or_default();
        let between = covered.map_or(0, |covered| covered + 1)..=applied;
        between
            .rev()
            .take_while(|index| had.insert(*index))
            .for_each(drop);
    }

    /// Checks the attestations in a log entry that was seen on some disk.
    pub fn entry(&mut self, bytes: &[u8], committed: Option<u64>) {
        // Skip other entries without decoding them: the kind byte follows the version and the timestamp.
        if bytes.get(9) != Some(&2) {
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
            if self.excused.contains(&attestation.node) {
                continue;
            }
            let (node, index) = (attestation.node, attestation.index);
            if self.on_disk.get(&node).is_none_or(|recorded| *recorded < index) {
                let message = format!("n{node} sent a signature for block {index} before persisting it");
                self.findings.push(("one header", message));
            }
            if !self.faulty_signers.contains(&node) {
                self.sign(node, index, attestation.header, committed);
            }
        }
    }

    fn sign(&mut self, node: u64, index: u64, header: Hash, committed: Option<u64>) {
        let headers = self.signed.entry((node, index)).or_default();
        if !headers.insert(header) {
            return;
        }
        if headers.len() > 1 {
            let headers = list(headers.iter().map(|header| short(&hex(header)).to_owned()));
            self.findings.push((
                "one header",
                format!("n{node} signed several headers for block {index}: {headers}"),
            ));
        }
        if committed.is_none_or(|committed| committed < index) {
            let message = format!(
                "n{node} signed block {index}, but the log is committed only up to entry {}",
                or_none(committed)
            );
            self.findings.push(("attestation", message));
        }
    }

    /// Reports tokens that a node issued before its disk recorded the block as signed.
    pub fn tokens(&self, history: &History) -> Vec<(u64, Finding)> {
        if self.disks_untrusted {
            return Vec::new();
        }
        let early = history.seals.iter().filter_map(|seal| {
            let token = seal.token.filter(|_| !self.excused.contains(&seal.node))?;
            let recorded = self.recorded.get(&seal.node).into_iter().flatten();
            // Disks are observed once per millisecond.
            let known = recorded.take_while(|(since, _)| *since <= seal.at_ms + 1);
            let signed = known.map(|(_, index)| *index).max();
            let (node, asset, epoch) = (seal.node, &seal.asset, seal.epoch);
            let message = format!(
                "n{node} issued a token for {asset} in epoch {epoch}, of block {token}, but its last signed block was {}", or_none(signed)
            );
            (signed < Some(token)).then_some((seal.at_ms, ("attestation", message)))
        });
        early.collect()
    }

    /// Reports tokens for blocks whose entries the node never had, including tokens returned in the final checks.
    pub fn uncomputed(&self, history: &History) -> Vec<(u64, Finding)> {
        if self.disks_untrusted {
            return Vec::new();
        }
        let during_run = history.seals.iter();
        let during_run = during_run.filter_map(|seal| Some((seal.at_ms, seal.node, seal.token?)));
        let shown = history.shown.iter().flat_map(|(node, shown)| {
            let seals = shown.asked.iter().flat_map(|asked| tokens::seals(&asked.body));
            let with_token = seals.filter(|seal| seal["seal"].is_string());
            with_token.filter_map(|seal| Some((0, *node, seal["block"].as_u64()?)))
        });
        let had = |node, block| self.had.get(&node).is_some_and(|had| had.contains(&block));
        let unjustified = during_run
            .chain(shown)
            .filter(|(_, node, block)| !self.excused.contains(node) && !had(*node, *block));
        unjustified
            .map(|(at_ms, node, block)| {
                let message = format!("n{node} issued a token for block {block}, whose entry it never had");
                (at_ms, ("attestation", message))
            })
            .collect()
    }

    /// Reports nodes whose newest block in the final checks is later than the last one that their disk records as signed. `covered`
    /// gives a node's snapshot index: the node need not have computed the blocks up to there itself.
    pub fn idle(&self, history: &History, covered: impl Fn(u64) -> Option<u64>) -> Vec<Finding> {
        let newest = |shown: &Shown| shown.blocks.last().and_then(|block| block["index"].as_u64());
        let shown = history
            .shown
            .iter()
            .filter(|(node, _)| !self.excused.contains(node));
        shown
            .filter_map(|(node, shown)| Some((*node, newest(shown)?)))
            .filter(|(node, newest)| covered(*node) < Some(*newest))
            .filter_map(|(node, newest)| {
                let signed = self.on_disk.get(&node).copied();
                let message = format!(
                    "n{node} returns block {newest}, but its last signed block is {}",
                    or_none(signed)
                );
                (signed < Some(newest)).then_some(("attestation", message))
            })
            .collect()
    }

    /// Checks every signed header against the replayed one.
    pub fn check(&self, book: &Book) -> Vec<Finding> {
        let mut findings = Vec::new();
        for ((node, index), headers) in &self.signed {
            let replayed = book.blocks.get(index).map(|block| block.digest);
            if let Some(wrong) = headers.iter().find(|header| Some(**header) != replayed) {
                let (wrong, replayed) = (hex(wrong), or_none(replayed.map(|digest| hex(&digest))));
                findings.push((
                    "attestation",
                    format!(
                        "n{node} signed the header {} for block {index}, but replay gives {}",
                        short(&wrong),
                        short(&replayed)
                    ),
                ));
            }
        }
        findings
    }
}

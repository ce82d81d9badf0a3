//! Attestation: a node signs only headers of committed entries, only the header that replay produces, and never two for one index. It
//! persists the header before it sends the signature. It must also sign every block it computed that its own snapshot doesn't cover:
//! a node that silently stopped signing would go unnoticed while the others form a quorum.
//!
//! A seal's token is a signature too: a node issues none for a block it has not signed, or that it received in a snapshot.

use std::collections::{BTreeMap, BTreeSet};

use super::tokens;
use crate::consensus::raft::Finding;
use crate::history::{History, Shown};
use crate::oracle::book::Book;
use crate::oracle::digest::{Hash, hex};
use crate::oracle::entry::{self, Body};

/// What nodes were seen to sign.
#[derive(Clone, Debug, Default)]
pub struct Attestations {
    /// Known to sign anything, or to have a damaged disk.
    excused: BTreeSet<u64>,
    /// Those that sign falsely on purpose.
    liars: BTreeSet<u64>,
    /// Headers by node and index.
    signed: BTreeMap<(u64, u64), BTreeSet<Hash>>,
    /// The newest index that a node's own disk says it has signed.
    on_disk: BTreeMap<u64, u64>,
    /// The disks lie about what is durable, and so say nothing of what was signed.
    disks_lie: bool,
    /// When each node's disk began to say so, in order of time.
    recorded: BTreeMap<u64, Vec<(u64, u64)>>,
    /// The entries that each node had, on its disk or in memory.
    had: BTreeMap<u64, BTreeSet<u64>>,
    found: Vec<Finding>,
}

impl Attestations {
    /// Nothing seen yet; of the excused nodes nothing is asked.
    pub fn new(excused: BTreeSet<u64>) -> Self {
        Attestations {
            excused,
            ..Attestations::default()
        }
    }

    /// No disk is to be believed.
    pub fn distrust_disks(&mut self) {
        self.disks_lie = true;
    }

    /// This node signs falsely on purpose. Its disk must say all the same what it computed, and before anything is signed.
    pub fn distrust_signer(&mut self, node: u64) {
        self.liars.insert(node);
    }

    /// What was found broken since the last call.
    pub fn take_found(&mut self) -> Vec<Finding> {
        std::mem::take(&mut self.found)
    }

    /// A node's disk says, from this moment on, that this is the last header it signed; the log is committed up to `committed`.
    pub fn on_disk(&mut self, at_ms: u64, node: u64, (index, header): (u64, Hash), committed: Option<u64>) {
        if self.on_disk.get(&node) != Some(&index) {
            self.recorded.entry(node).or_default().push((at_ms, index));
        }
        if let Some(before) = self.on_disk.insert(node, index).filter(|before| *before > index) {
            let what =
                format!("the last signed block on the disk of n{node} went back from {before} to {index}");
            self.found.push(("one header", what));
        }
        self.sign(node, index, header, committed);
    }

    /// This entry was on a node's disk.
    pub fn had(&mut self, node: u64, index: u64) {
        self.had.entry(node).or_default().insert(index);
    }

    /// A node has applied so much, and its snapshots cover so much. What lies between came to it as entries, which others may
    /// have committed while its own disk was slow: if that fails, they never get there.
    pub fn applied(&mut self, node: u64, covered: Option<u64>, applied: u64) {
        let had = self.had.entry(node).or_default();
        let between = covered.map_or(0, |covered| covered + 1)..=applied;
        between
            .rev()
            .take_while(|index| had.insert(*index))
            .for_each(drop);
    }

    /// An entry was seen on some disk.
    pub fn entry(&mut self, bytes: &[u8], committed: Option<u64>) {
        // Most entries are no attestations: the kind stands behind version and time.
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
                let what = format!("n{node} sent a signature for block {index} before persisting it");
                self.found.push(("one header", what));
            }
            if !self.liars.contains(&node) {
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
            let headers: Vec<String> = headers.iter().map(|header| hex(header)).collect();
            self.found.push((
                "one header",
                format!("n{node} signed several headers for block {index}: {headers:?}"),
            ));
        }
        if committed.is_none_or(|committed| committed < index) {
            let what =
                format!("n{node} signed block {index}, but the log is committed only up to {committed:?}");
            self.found.push(("attestation", what));
        }
    }

    /// Tokens that clients were given for blocks which the node's disk did not yet say it had signed.
    pub fn tokens(&self, history: &History) -> Vec<(u64, Finding)> {
        if self.disks_lie {
            return Vec::new();
        }
        let early = history.seals.iter().filter_map(|seal| {
            let token = seal.token.filter(|_| !self.excused.contains(&seal.node))?;
            let recorded = self.recorded.get(&seal.node).into_iter().flatten();
            // Disks are looked at once a millisecond.
            let known = recorded.take_while(|(since, _)| *since <= seal.at_ms + 1);
            let signed = known.map(|(_, index)| *index).max();
            let (node, asset, epoch) = (seal.node, &seal.asset, seal.epoch);
            let what = format!(
                "n{node} issued a token for {asset}/{epoch} of block {token}, but its last signed block was {signed:?}"
            );
            (signed < Some(token)).then_some((seal.at_ms, ("attestation", what)))
        });
        early.collect()
    }

    /// Tokens for blocks whose entries the node never had, those included that it gives in the end.
    pub fn uncomputed(&self, history: &History) -> Vec<(u64, Finding)> {
        if self.disks_lie {
            return Vec::new();
        }
        let heard = history.seals.iter();
        let heard = heard.filter_map(|seal| Some((seal.at_ms, seal.node, seal.token?)));
        let shown = history.shown.iter().flat_map(|(node, shown)| {
            let seals = shown.asked.iter().flat_map(|asked| tokens::seals(&asked.body));
            let given = seals.filter(|seal| seal["seal"].is_string());
            given.filter_map(|seal| Some((0, *node, seal["block"].as_u64()?)))
        });
        let had = |node, block| self.had.get(&node).is_some_and(|had| had.contains(&block));
        let strange = heard
            .chain(shown)
            .filter(|(_, node, block)| !self.excused.contains(node) && !had(*node, *block));
        strange
            .map(|(at_ms, node, block)| {
                let what = format!("n{node} issued a token for block {block}, whose entry it never had");
                (at_ms, ("attestation", what))
            })
            .collect()
    }

    /// Nodes that show a newer block in the end than the last one that their disk says they signed. `covered` says up to
    /// where a node has a snapshot: what came with one it need not have computed itself.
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
                let what = format!("n{node} returns block {newest}, but its last signed block is {signed:?}");
                (signed < Some(newest)).then_some(("attestation", what))
            })
            .collect()
    }

    /// Everything that was signed is what replay gives.
    pub fn check(&self, book: &Book) -> Vec<Finding> {
        let mut found = Vec::new();
        for ((node, index), headers) in &self.signed {
            let replayed = book.blocks.get(index).map(|block| block.digest);
            if let Some(wrong) = headers.iter().find(|header| Some(**header) != replayed) {
                let (wrong, replayed) = (hex(wrong), replayed.map(|digest| hex(&digest)));
                found.push((
                    "attestation",
                    format!("n{node} signed {wrong} for block {index}; replay gives {replayed:?}"),
                ));
            }
        }
        found
    }
}

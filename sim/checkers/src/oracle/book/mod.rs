//! The oracle's state machine: authorization, expiry and deduplication (docs/internals/rules.md, section 8)
//! and blocks (section 7), around [`super::model`].
//!
//! A header's running digest `state` is taken from the ledger, since its input is unspecified. Other checkers
//! compare it across nodes.

mod blocks;
mod envelopes;
mod execution;
mod nodes;
mod salts;

use std::collections::{BTreeMap, BTreeSet};

use super::answer::Answer;
use super::digest::{self, Hash};
use super::entry::{self, Action, Body, Genesis, Key, Nonce};
use super::market::results::Results;
use super::model::{Oracle, Rules, Statement};
use super::orders::Clearing;
use super::parties::{AssetFields, Parties, View};

/// The oracle's ledger.
#[derive(Clone, Default)]
pub struct Book {
    /// Assets, terms, statements and seals.
    pub oracle: Oracle,
    /// The cluster's id, once the genesis is applied.
    pub cluster: Option<Hash>,
    /// The ledger's time.
    pub now: u64,
    /// Keys, roles and pending actions.
    pub parties: Parties,
    /// Describes each past delivery that an action changed without the signatures of both sides.
    pub unconsented: Vec<String>,
    genesis: Option<Genesis>,
    nonces: BTreeMap<(Key, Nonce), NonceEntry>,
    /// The source of the blocks' salts. It is zeros before rules 6.
    secret: Hash,
    fields: AssetFields,
    /// The digests of each journal's statements, by asset and epoch.
    journals: BTreeMap<(String, u64), Vec<Hash>>,
    /// The digests of each seal's versions, by asset and epoch.
    seals: BTreeMap<(String, u64), Vec<Hash>>,
    /// The id of each of the oracle's statements.
    statement_ids: Vec<StatementId>,
    /// Raft's voters: one configuration, or two during a joint configuration.
    configs: Vec<BTreeSet<u64>>,
    /// Each node's current key.
    node_keys: BTreeMap<u64, Key>,
    /// Every key that a node ever had.
    pub all_keys: BTreeSet<(u64, Key)>,
    revoked_node_keys: BTreeSet<Key>,
    removed_nodes: BTreeSet<u64>,
    /// The founders and the nodes that the admins have promoted, unless they were removed.
    appointed_voters: BTreeSet<u64>,
    /// The newest version of the rules that each node has announced.
    known_rules: BTreeMap<u64, u64>,
    rule_changes: Vec<RuleChange>,
    /// For each asset, the index of the last entry that booked a statement on it.
    pub booked_last: BTreeMap<String, u64>,
    /// For each entry that certified blocks, the newest of them.
    pub(crate) certified_by: BTreeMap<u64, u64>,
    /// The seal blocks, by log index.
    pub blocks: BTreeMap<u64, Block>,
    /// The books that the newest entry cleared, in order; `None` if that kind of entry clears none.
    pub(super) cleared: Option<Vec<Clearing>>,
    /// What the markets of the ledger under test did, as a comparison records it.
    pub markets: Results,
}

/// The first outcome of an envelope, which its retries get too.
#[derive(Clone)]
struct NonceEntry {
    not_after: u64,
    action: Hash,
    answer: Answer,
    index: u64,
}

#[derive(Clone)]
struct StatementId {
    /// The index of the log entry that booked it.
    index: u64,
    /// Its position in that entry.
    position: u64,
}

/// A change of a balancing rule.
#[derive(Clone)]
struct RuleChange {
    valid_from: u64,
    /// How many statements had been booked by then.
    statements_before: usize,
}

/// A seal block.
#[derive(Clone, Debug)]
pub struct Block {
    /// The header's bytes, as they are signed.
    pub header: String,
    /// The header's digest.
    pub digest: Hash,
    /// The digests of its seals.
    pub seals: Vec<Hash>,
    /// The voters at its index and their keys, for each configuration.
    pub voters: Vec<Vec<(u64, Option<Key>)>>,
    /// The nodes whose signatures count.
    pub signers: BTreeSet<u64>,
    /// Whether it is certified, which makes its seals final.
    pub certified: bool,
}

/// The outcome of an envelope.
#[derive(Clone, Debug, PartialEq)]
pub struct Answered {
    /// The envelope's signer.
    pub signer: Key,
    /// The envelope's nonce.
    pub nonce: Nonce,
    /// The outcome of its action.
    pub answer: Answer,
    /// The index of the entry that first produced this outcome.
    pub index: u64,
    /// Whether it is a retry, which has no effect.
    pub duplicate: bool,
    /// Whether it was admitted. A rejected envelope doesn't use up its nonce, and may be sent again.
    pub let_in: bool,
}

/// The effects of an entry on the oracle.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Applied {
    /// One outcome per envelope.
    pub answers: Vec<Answered>,
    /// The action of each envelope.
    pub asked: Vec<Action>,
    /// The booked statements, each with its position in the entry.
    pub booked: Vec<(u64, Statement)>,
    /// The digests of the created seals, in order.
    pub seals: Vec<Hash>,
    /// One result per attestation: `None` if it counts, else its refusal code.
    pub attested: Vec<Option<&'static str>>,
    /// The blocks that it certified.
    pub certified: Vec<u64>,
    /// The number of attestations that were refused because their node's key was replaced while they were in
    /// flight.
    pub overtaken: u64,
    /// The cases of section 8 that the entry exercised, for coverage counters.
    pub reached: Vec<&'static str>,
}

impl Book {
    /// Applies an encoded entry. `state` is the ledger's running digest after that entry.
    pub fn apply(&mut self, index: u64, bytes: &[u8], state: Hash) -> Applied {
        let mut applied = Applied::default();
        self.cleared = None;
        let Some(entry) = entry::decode(bytes) else {
            return applied;
        };

        // The order is that of section 11, "Clearing": time, then the due books, then the entry's content.
        if entry.body == Body::Jump {
            self.extend_nonces(entry.at.saturating_sub(self.now));
        }
        self.advance_time(entry.at);
        let mut leaves = match entry.body {
            Body::Envelopes(_) | Body::Tick | Body::Jump => self.clear_markets(index),
            Body::Genesis(_) | Body::Attestations(_) | Body::EmptyBlock => Vec::new(),
        };
        match entry.body {
            Body::Genesis(genesis) => self.apply_genesis(genesis),
            Body::Envelopes(envelopes) => self.apply_envelopes(index, envelopes, &mut applied),
            Body::Attestations(attestations) => self.apply_attestations(index, &attestations, &mut applied),
            Body::EmptyBlock => self.apply_empty_block(index, state),
            Body::Tick | Body::Jump => {}
        }

        leaves.extend_from_slice(&applied.seals);
        if !leaves.is_empty() {
            self.create_block(index, &leaves, applied.seals.clone(), state);
        }
        applied
    }

    /// Keeps the nonces across an outage, so that retries after it are still recognized.
    fn extend_nonces(&mut self, skipped_ms: u64) {
        for remembered in self.nonces.values_mut() {
            remembered.not_after += skipped_ms;
        }
    }

    /// Moves the ledger's time, which never runs backwards, and drops the expired nonces.
    fn advance_time(&mut self, at_ms: u64) {
        self.now = self.now.max(at_ms);
        self.oracle.clock = (self.now, self.oracle.epoch_ms());
        self.nonces
            .retain(|_, remembered| remembered.not_after >= self.now);
    }

    /// Clears the books whose gate has come, and returns the clearings' digests.
    fn clear_markets(&mut self, index: u64) -> Vec<Hash> {
        let cleared = self.oracle.clear_due(index, &self.cluster.unwrap_or_default());
        if !cleared.is_empty() {
            self.parties.usage.free_closed_epochs(&self.oracle);
        }

        let (clearings, digests) = cleared.into_iter().unzip();
        self.cleared = Some(clearings);
        digests
    }

    /// Whether a rule was set for an epoch after something had been booked in it.
    pub(crate) fn rules_changed_since(&self, epoch: u64) -> bool {
        let Some(first) = self.oracle.statements.iter().position(|s| s.epoch == epoch) else {
            return false;
        };
        let mut changes = self.rule_changes.iter();
        changes.any(|change| change.valid_from <= epoch && first < change.statements_before)
    }

    /// Whether a block exists, and its voters or their keys differ from those of the genesis.
    pub(crate) fn has_other_voters(&self, block: u64) -> bool {
        let founders = self.genesis.iter().flat_map(|genesis| &genesis.nodes);
        let founders = Vec::from_iter(founders.map(|(node, key)| (*node, Some(*key))));
        self.blocks
            .get(&block)
            .is_some_and(|block| block.voters != [founders])
    }

    /// The voters: one configuration, or two during a joint configuration.
    pub(crate) fn configs(&self) -> &[BTreeSet<u64>] {
        &self.configs
    }

    /// The (signer, nonce) pairs that are currently in the nonce table.
    pub(crate) fn nonces(&self) -> impl Iterator<Item = &(Key, Nonce)> {
        self.nonces.keys()
    }

    /// All statements in booking order, each with the index of its log entry and its position in that entry.
    pub fn booked(&self) -> impl Iterator<Item = ((u64, u64), &Statement)> {
        let ids = self.statement_ids.iter().map(|id| (id.index, id.position));
        ids.zip(&self.oracle.statements)
    }

    /// The digests of the versions of a seal.
    pub fn versions(&self, asset: &str, epoch: u64) -> &[Hash] {
        self.seals
            .get(&(asset.to_owned(), epoch))
            .map_or(&[], Vec::as_slice)
    }

    /// An asset's metadata fields, as they were given.
    pub fn metadata(&self, asset: &str) -> impl Iterator<Item = (&str, &str)> {
        let fields = self.fields.metadata.get(asset).into_iter().flatten();
        fields.map(|(name, text)| (name.as_str(), text.as_str()))
    }

    /// An asset's type, if one was ever set.
    pub(crate) fn type_of(&self, asset: &str) -> Option<&str> {
        self.fields.types.get(asset).map(String::as_str)
    }

    /// When an epoch begins, in milliseconds since 1970.
    pub fn time(&self, epoch: u64) -> u64 {
        epoch * self.genesis.as_ref().map_or(0, |genesis| genesis.epoch_ms)
    }

    fn apply_genesis(&mut self, genesis: Genesis) {
        if self.genesis.is_some() {
            return;
        }

        self.cluster = Some(digest::digest("genesis", &genesis.bytes));
        self.node_keys = genesis.nodes.iter().copied().collect();
        self.all_keys.extend(genesis.nodes.iter().copied());
        self.appointed_voters = self.node_keys.keys().copied().collect();
        if self.configs.is_empty() {
            self.configs = vec![self.appointed_voters.clone()];
        }

        self.oracle.clock = (self.oracle.now_ms(), genesis.epoch_ms);
        if let Some(rules) = Rules::from_number(genesis.rules) {
            self.oracle.in_force = rules;
        }
        self.parties = Parties::of(&genesis);
        self.genesis = Some(genesis);
    }

    fn view(&self) -> View<'_> {
        View {
            parties: &self.parties,
            oracle: &self.oracle,
            nodes: &self.node_keys,
        }
    }
}

impl Block {
    /// Whether its own signatures are a quorum of every configuration.
    pub(crate) fn has_quorum(&self) -> bool {
        !self.voters.is_empty()
            && self.voters.iter().all(|config| {
                let signed = config
                    .iter()
                    .filter(|(node, _)| self.signers.contains(node))
                    .count();
                !config.is_empty() && signed >= quorum(config.len())
            })
    }
}

/// The number of signatures that certify a block among `n` voters. It is the smallest size at which any two
/// quorums share more voters than can be Byzantine, which is fewer than a third of `n`.
pub fn quorum(n: usize) -> usize {
    let byzantine = n.saturating_sub(1) / 3;
    (0..=n).find(|q| 2 * q > n + byzantine).unwrap_or(n)
}

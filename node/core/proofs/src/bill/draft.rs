//! Assembles a proof from an asset's journals and fills, one epoch at a time.
//!
//! The ledger keeps applying entries meanwhile. Journals only grow, so a draft ignores whatever came after
//! the entry of its [`Query`], and every node that has applied that entry assembles the same content.

use std::collections::{BTreeMap, BTreeSet};

use ledger::crypto::merkle::{self, Path};
use ledger::crypto::salt::BlockKey;
use ledger::log::block::Block;
use ledger::market::ClearingRecord;
use ledger::model::statement::Kind;
use ledger::state::archive::Row;
use ledger::state::journal::SealRecord;
use ledger::state::salts::BlockKeys;
use ledger::{AssetId, ContractId, Digest, Epoch, Ledger, Statement};
use serde::{Deserialize, Serialize};

use super::causes::Findings;
use super::caveats::Caveats;
use super::period::Period;
use super::proof::{
    Chain, Cleared, ContractProof, Encoded, EpochProof, FORMAT, Fills, Pending, Proof, Sealed, Signed,
};

/// The maximum number of statements and fills in one proof.
const MAX_STATEMENTS: usize = 300_000;

/// The maximum number of leaves whose trees are kept. Neighbouring epochs often share a block.
const MAX_CACHED_LEAVES: usize = 100_000;

/// The maximum number of trees that are kept.
const MAX_CACHED_TREES: usize = 64;

/// Up to this many unneeded headers are cheaper than another certificate.
const BRIDGED_HEADERS: usize = 2;

/// The error for a bill that exceeds a node's resource limits.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a shorter period: {0}; make several bills")]
pub struct TooLarge(#[doc(hidden)] pub String);

/// Identifies a bill and a state of the ledger. Nodes send this to each other.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct Query {
    pub asset: AssetId,
    pub period: Period,
    /// The index of the last log entry that the bill takes into account.
    pub entry: u64,
    /// The index of the newest block that was certified at that entry; 0 if there was none.
    pub block: u64,
}

impl Query {
    /// The bill at the ledger's present state.
    pub fn now(ledger: &Ledger, asset: AssetId, period: Period) -> Query {
        Query {
            asset,
            period,
            entry: ledger.applied().unwrap_or(0),
            block: ledger.certified().unwrap_or(0),
        }
    }

    /// The epochs of the period in which the asset has a journal or may have fills, ascending.
    pub fn epochs(&self, ledger: &Ledger) -> Vec<Epoch> {
        let end = Epoch::new(self.period.last.get() + 1).ok();
        let max_epochs = usize::try_from(self.period.epochs()).unwrap_or(usize::MAX);
        let mut epochs = ledger.epochs_of(&self.asset, end, max_epochs);
        epochs.retain(|epoch| *epoch >= self.period.first);
        epochs.extend(ledger.fill_epochs(&self.asset, self.period.range()));
        epochs.sort_unstable();
        epochs.dedup();
        epochs
    }

    /// The members whose fills in a clearing are on this bill: the asset itself, or all if it is the market.
    fn traders<'a>(&'a self, record: &'a ClearingRecord) -> impl Iterator<Item = &'a AssetId> {
        let is_market = record.cleared.clearing.market == self.asset;
        let fills = record.cleared.positions.iter().map(|position| &position.fill);
        fills
            .filter(move |fill| fill.bought != fill.sold && (is_market || fill.asset == self.asset))
            .map(|fill| &fill.asset)
    }

    /// Whether the asset traded in a clearing that the bill takes into account.
    pub fn has_traded(&self, record: &ClearingRecord) -> bool {
        record.index <= self.entry && self.traders(record).next().is_some()
    }

    /// Completes such a clearing with the leaves of its block and the rows of its epoch.
    pub fn trade(
        &self,
        ledger: &Ledger,
        record: ClearingRecord,
        leaves: Vec<Digest>,
        rows: impl Iterator<Item = Row>,
    ) -> Trade {
        let clearing = &record.cleared.clearing;
        let is_member = clearing.market != self.asset;
        let missing =
            ledger.missing_meters_in(self.traders(&record), clearing.epoch, rows, self.entry, is_member);
        Trade {
            record,
            leaves,
            is_metered: missing.is_empty(),
            // Under earlier rules, a voter may run a build that doesn't name them.
            missing_meters: if ledger.rules() >= 5 { missing } else { Vec::new() },
        }
    }
}

/// A clearing in which the billed asset traded.
#[derive(Debug)]
#[doc(hidden)]
pub struct Trade {
    record: ClearingRecord,
    leaves: Vec<Digest>,
    /// Whether the members of all billed fills have all their meter values.
    is_metered: bool,
    missing_meters: Vec<AssetId>,
}

/// An asset's journal of one epoch.
#[derive(Debug)]
#[doc(hidden)]
pub struct Journal {
    pub epoch: Epoch,
    pub statements: Vec<Statement>,
    /// All versions, oldest first.
    pub seals: Vec<SealRecord>,
    /// The leaves of the block that [`Draft::lacks_leaves`] names.
    pub leaves: Vec<Digest>,
    pub trade: Option<Trade>,
}

impl Journal {
    /// The number of Merkle leaves that are hashed to add it to a draft.
    pub fn weight(&self) -> usize {
        let of_trade = |trade: &Trade| trade.leaves.len() + trade.record.cleared.positions.len();
        self.leaves.len() + self.trade.as_ref().map_or(0, of_trade)
    }
}

/// A proof under construction.
#[derive(Debug)]
#[doc(hidden)]
pub struct Draft {
    pub query: Query,
    epochs: Vec<EpochProof>,
    contracts: BTreeSet<ContractId>,
    /// The number of statements and fills so far.
    statement_count: usize,
    /// By block index.
    trees: BTreeMap<u64, Tree>,
    keys: BlockKeys,
}

impl Draft {
    /// `keys` must be those of a ledger that has the query's block.
    pub fn new(query: Query, keys: BlockKeys) -> Draft {
        Draft {
            query,
            epochs: Vec::new(),
            contracts: BTreeSet::new(),
            statement_count: 0,
            trees: BTreeMap::new(),
            keys,
        }
    }

    /// The unconfirmed proof out of a ledger without an archive; `None` before the genesis.
    pub fn of_resident(ledger: &Ledger, query: Query) -> Result<Option<Proof>, TooLarge> {
        let caveats = Caveats::of_resident(ledger, &query.asset, &query.period);
        let mut draft = Draft::new(query, ledger.block_keys().clone());
        for epoch in draft.query.epochs(ledger) {
            draft.add(draft.copy(ledger, epoch))?;
        }
        Ok(draft.finish(ledger).map(|proof| proof.with_caveats(caveats)))
    }

    /// The newest seal that was certified as of the bill's block.
    fn certified<'a>(&self, seals: &'a [SealRecord]) -> Option<&'a SealRecord> {
        seals.iter().rfind(|record| record.index <= self.query.block)
    }

    /// The block whose leaves are needed to add a journal with these seals.
    pub fn lacks_leaves(&self, seals: &[SealRecord]) -> Option<u64> {
        let block = self.certified(seals)?.index;
        (!self.trees.contains_key(&block)).then_some(block)
    }

    /// Copies the journal of an epoch that is in memory or cached.
    pub fn copy(&self, ledger: &Ledger, epoch: Epoch) -> Journal {
        let seals = ledger.seals(&self.query.asset, epoch).to_vec();
        let leaves = self
            .lacks_leaves(&seals)
            .and_then(|block| ledger.block_leaves(block, epoch));

        // One statement more than the limit lets `add` notice a journal that exceeds it.
        let page = ledger.journal_page(&self.query.asset, epoch, 0, MAX_STATEMENTS + 1);

        let record = ledger
            .clearings_in(epoch)
            .find(|record| self.query.has_traded(record));
        let trade = record.map(|record| {
            let leaves = ledger
                .block_leaves(record.index, epoch)
                .unwrap_or_default()
                .to_vec();
            let resident = ledger.resident_epoch(epoch);
            let rows = resident.iter().flat_map(|resident| resident.rows());
            self.query.trade(ledger, record.clone(), leaves, rows)
        });

        Journal {
            epoch,
            trade,
            statements: page.unwrap_or_default().statements,
            leaves: leaves.unwrap_or_default().to_vec(),
            seals,
        }
    }

    /// Adds the journal of the next epoch.
    pub fn add(&mut self, mut journal: Journal) -> Result<(), TooLarge> {
        journal
            .statements
            .retain(|statement| statement.id.index <= self.query.entry);
        journal.seals.retain(|record| record.index <= self.query.entry);
        if journal.statements.is_empty() && journal.seals.is_empty() && journal.trade.is_none() {
            return Ok(());
        }

        let cleared = journal.trade.as_ref().and_then(|trade| self.cleared(trade));
        let fills = cleared
            .as_ref()
            .map_or(0, |cleared| cleared.fills.as_slice().len());
        self.statement_count += journal.statements.len() + fills;
        if self.statement_count > MAX_STATEMENTS {
            return Err(TooLarge(format!(
                "a bill may have {MAX_STATEMENTS} statements and fills, and this one exceeds that in epoch {}",
                journal.epoch
            )));
        }

        let pending = self.pending(&journal, cleared.as_deref());
        let sealed = self.add_seal(&journal.seals, journal.statements, &journal.leaves);
        let missing_meters = match (pending, journal.trade) {
            (Some(Pending::Unmetered), Some(trade)) => trade.missing_meters,
            _ => Vec::new(),
        };
        self.epochs.push(EpochProof {
            epoch: journal.epoch,
            sealed,
            pending,
            missing_meters,
            cleared,
        });
        Ok(())
    }

    /// What a journal waits for. `cleared` is the certified clearing of its trade.
    fn pending(&self, journal: &Journal, cleared: Option<&Cleared>) -> Option<Pending> {
        let newest_seal = journal.seals.last();
        let has_uncertified_seal = newest_seal.is_some_and(|record| record.index > self.query.block);
        let has_uncertified_trade = journal.trade.is_some() && cleared.is_none();

        if has_uncertified_seal || has_uncertified_trade {
            Some(Pending::Uncertified)
        } else if journal.trade.as_ref().is_some_and(|trade| !trade.is_metered) {
            Some(Pending::Unmetered)
        } else if newest_seal.map_or(0, watermark) < journal.statements.len() {
            Some(Pending::Unsealed)
        } else {
            None
        }
    }

    /// Returns the proof of a journal's newest certified seal, and notes the contracts that deliver in it.
    fn add_seal(
        &mut self,
        seals: &[SealRecord],
        mut statements: Vec<Statement>,
        leaves: &[Digest],
    ) -> Option<Sealed> {
        let record = self.certified(seals)?;
        statements.truncate(watermark(record));
        for statement in &statements {
            if let Kind::Contract { contract, .. } = &statement.kind {
                self.contracts.insert(contract.clone());
            }
        }

        Some(Sealed {
            seal: (*record.seal).clone(),
            block: record.index,
            path: self.tree(record.index, leaves).path(record.leaf),
            statements: statements.into_iter().map(Encoded).collect(),
        })
    }

    /// The proof of the asset's fills, if their clearing is certified.
    fn cleared(&self, Trade { record, leaves, .. }: &Trade) -> Option<Box<Cleared>> {
        if record.index > self.query.block {
            return None;
        }
        let clearing = record.cleared.clearing.clone();
        let positions = &record.cleared.positions;
        let fills = if clearing.market == self.query.asset {
            Fills::All(positions.iter().map(|position| position.fill.clone()).collect())
        } else {
            Fills::Own(record.cleared.fill_proof(&self.query.asset)?)
        };
        Some(Box::new(Cleared {
            clearing,
            block: record.index,
            path: Tree::of(leaves, self.keys.get(record.index)).path(record.leaf),
            fills,
        }))
    }

    /// A block's tree. `leaves` may be empty if it is cached, so the cache is cleared only for a new block.
    fn tree(&mut self, block: u64, leaves: &[Digest]) -> &Tree {
        let is_full = self.trees.len() >= MAX_CACHED_TREES
            || self.trees.values().map(Tree::leaves).sum::<usize>() > MAX_CACHED_LEAVES;
        if is_full && !self.trees.contains_key(&block) {
            self.trees.clear();
        }
        self.trees
            .entry(block)
            .or_insert_with(|| Tree::of(leaves, self.keys.get(block)))
    }

    /// Adds terms, headers and links. The proof has no confirmations yet. `None` before the genesis.
    pub fn finish(self, ledger: &Ledger) -> Option<Proof> {
        let sealed = self.epochs.iter().filter_map(|epoch| epoch.sealed.as_ref());
        let cleared = self.epochs.iter().filter_map(|epoch| epoch.cleared.as_ref());
        let blocks = sealed
            .map(|sealed| sealed.block)
            .chain(cleared.map(|cleared| cleared.block));

        let contracts = self.contracts.iter().filter_map(|id| contract_proof(ledger, id));
        let links = ledger.links();
        Some(Proof {
            format: FORMAT.to_owned(),
            genesis: ledger.genesis()?.clone(),
            asset: self.query.asset,
            period: self.query.period,
            as_of: self.query.block,
            contracts: contracts.collect(),
            chains: chains(ledger, blocks.collect()),
            epochs: self.epochs,
            caveats: Caveats::default(),
            findings: Findings::default(),
            accepted: BTreeSet::new(),
            draft: false,
            confirmations: Vec::new(),
            endorsements: links.endorsements.into_iter().map(Encoded).collect(),
            recoveries: links.recoveries.into_iter().map(Encoded).collect(),
            since: None,
        })
    }
}

/// The number of statements that a seal covers.
fn watermark(record: &SealRecord) -> usize {
    usize::try_from(record.seal.watermark).unwrap_or(usize::MAX)
}

fn contract_proof(ledger: &Ledger, id: &ContractId) -> Option<ContractProof> {
    let (proposal, confirmation) = match (ledger.access().agreement(id), ledger.version_signatures(id)) {
        (Some(agreement), _) => (Some(&agreement.proposal), agreement.confirmation.as_ref()),
        (None, Some((first, second))) => (Some(first), Some(second)),
        (None, None) => (None, None),
    };
    Some(ContractProof {
        terms: Encoded(ledger.contract(id)?.terms.clone()),
        ppa: Some(ledger.ppa(id)?.terms().id.clone()).filter(|ppa| ppa != id),
        proposal: proposal.cloned().map(Encoded),
        confirmation: confirmation.cloned().map(Encoded),
    })
}

/// Covers these certified blocks with few chains, each of which ends in a block with a quorum of its own.
fn chains(ledger: &Ledger, mut needed: BTreeSet<u64>) -> Vec<Chain> {
    let has_quorum = |block: &Block| {
        block
            .voters
            .certified_by(&block.signatures.keys().copied().collect())
    };

    let mut chains = Vec::new();
    while let Some(first) = needed.pop_first() {
        let mut headers = Vec::new();
        for block in ledger.blocks(first, usize::MAX) {
            let index = block.header.index;
            headers.push(block.header.clone());
            needed.remove(&index);

            // The chain goes on if another needed block is near, or if this one has no quorum of its own.
            let mut ahead = ledger.blocks(index + 1, BRIDGED_HEADERS + 1);
            if !ahead.any(|next| needed.contains(&next.header.index)) && has_quorum(block) {
                let signatures = block.signatures.iter().filter_map(|(node, &signature)| {
                    let key = block.voters.key(*node)?;
                    Some(Signed { key, signature })
                });
                let signatures = signatures.collect();
                chains.push(Chain { headers, signatures });
                break;
            }
        }
    }
    chains
}

/// All levels of a Merkle tree, from the leaves up. A node without a sibling moves up unchanged, which gives
/// the tree of RFC 6962.
#[derive(Debug)]
struct Tree {
    levels: Vec<Vec<Digest>>,
    key: Option<BlockKey>,
}

impl Tree {
    fn of(leaves: &[Digest], key: Option<&BlockKey>) -> Tree {
        let parent = |pair: &[Digest]| pair.get(1).map_or(pair[0], |right| merkle::node(&pair[0], right));
        let mut levels = vec![merkle::block_leaf_hashes(leaves, key)];
        while let Some(top) = levels.last()
            && top.len() > 1
        {
            levels.push(top.chunks(2).map(parent).collect());
        }
        Tree {
            levels,
            key: key.copied(),
        }
    }

    fn leaves(&self) -> usize {
        self.levels.first().map_or(0, Vec::len)
    }

    fn path(&self, leaf: u32) -> Path {
        // The leaf's ancestor has the index `leaf >> height`, and its sibling differs in the last bit.
        let levels = self.levels.iter().enumerate();
        let siblings = levels.filter_map(|(height, level)| level.get((leaf as usize >> height) ^ 1));
        Path {
            leaf_index: leaf.into(),
            hashes: siblings.copied().collect(),
            salt: self.key.map(|key| key.salt(leaf)),
        }
    }
}

#[cfg(test)]
mod tests {
    use ledger::crypto::salt::Secret;

    use super::*;

    #[test]
    fn cached_trees_give_the_paths_of_the_ledger() {
        let leaves: Vec<Digest> = (0..40).map(|byte| Digest([byte; 32])).collect();
        for count in 1..=40 {
            let leaves = &leaves[..count as usize];
            for key in [None, Some(&Secret::default().block_key(7))] {
                let tree = Tree::of(leaves, key);
                for leaf in 0..count {
                    assert_eq!(
                        Some(tree.path(leaf)),
                        merkle::block_path(leaves, leaf as usize, key)
                    );
                }
            }
        }
    }
}

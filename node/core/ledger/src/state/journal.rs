//! Journals: the statements of `(asset, epoch)` in booking order.
//!
//! A statement is stored once, in its epoch's book ([`crate::state::stored`]), and the journals of its two
//! sides refer to it by number. Journals are append-only. The sealed prefix (the watermark) only grows, and
//! statements beyond it are *late*.

use crate::base::chunks::Chunks;
use crate::base::multimap::{List, MultiMap};
use crate::base::radix_map::RadixMap;
use crate::base::small_list::{LONG, SmallList};
use crate::base::units::Epoch;
use crate::crypto::digest::Digest;
use crate::crypto::key::PublicKey;
use crate::crypto::leaf_cache::LeafHashCache;
use crate::crypto::merkle::{Forest, Frontier};
use crate::market::ClearingRecord;
use crate::model::asset::{AssetId, Handle, ROOT_HANDLE};
use crate::model::balance::Balance;
use crate::model::seal::Seal;
use crate::model::{asset, contract};
use crate::state::rules_version::Rules;
use crate::state::stored::{Statements, Stored};
use crate::state::symbols::{Labels, SymbolTable};
use smallvec::SmallVec;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A seal and its location in the chain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SealRecord {
    /// The seal's content.
    pub seal: Arc<Seal>,
    /// The seal's digest.
    pub digest: Digest,
    /// The index of the entry that created the seal, which is also its block's index.
    pub index: u64,
    /// The seal's zero-based index in its block.
    pub leaf: u32,
    /// The number of statements that the sealing itself booked. They are the last ones before its watermark.
    pub booked: u32,
}

crate::base::canonical::canonical_struct!(SealRecord {
    seal,
    digest,
    index,
    leaf,
    booked
});

/// The journal of one asset in one epoch, once it has more than one statement or is sealed.
#[derive(Clone, Debug, Default)]
pub(crate) struct Journal {
    /// The numbers of its statements in the epoch's book.
    entries: SmallList<Tally>,
    /// The part covered by the newest seal, if any.
    prefix: Option<Box<Prefix>>,
}

/// A borrowed journal. Most consist of a single statement number.
pub(crate) type JournalRef<'a> = List<'a, Journal>;

/// Running totals of a long journal, so that sealing only processes its newest statements.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tally {
    /// The balance of the open part.
    open: Balance,
    /// The Merkle frontier over the statements hashed so far.
    ahead: Frontier,
}

/// The statements of a long journal that are hashed per append. Short journals are hashed when sealed.
const HASHED_AT_ONCE: usize = 3;
/// Up to this many statements per asset are hashed in batches, while their epoch is prepared or sealed.
pub(crate) const HASHED_PER_ASSET: usize = 4;
/// A journal of this length is hashed as it grows even in such an epoch, so that sealing it alone stays
/// quick.
const VERY_LONG: usize = 1024;

/// The sealed part of a journal.
#[derive(Clone, Debug)]
pub(crate) struct Prefix {
    /// The number of sealed statements, at least 1.
    pub(crate) watermark: usize,
    /// The sealed balance of a long journal. For a short one it is summed on demand, which saves 128 bytes
    /// per seal.
    balance: Option<Box<Balance>>,
    /// The Merkle frontier over the sealed statements.
    pub(crate) frontier: Frontier,
    /// All seal versions, starting at 0. Never empty.
    pub(crate) seals: SmallVec<SealRecord, 1>,
}

impl<'a> JournalRef<'a> {
    fn full(self) -> Option<&'a Journal> {
        match self {
            List::One(_) => None,
            List::Full(journal) => Some(journal),
        }
    }

    /// The numbers of all its statements, in booking order.
    pub(crate) fn entries(self) -> &'a [u32] {
        match self {
            List::One(number) => std::slice::from_ref(number),
            List::Full(journal) => journal.entries.as_slice(),
        }
    }

    fn tally(self) -> Option<&'a Tally> {
        self.full()?.entries.tally()
    }

    /// The sealed part, if there is one.
    pub(crate) fn prefix(self) -> Option<&'a Prefix> {
        self.full()?.prefix.as_deref()
    }

    /// The number of sealed statements.
    pub(crate) fn watermark(self) -> usize {
        self.prefix().map_or(0, |prefix| prefix.watermark)
    }

    /// All seal versions, starting at 0.
    pub(crate) fn seals(self) -> &'a [SealRecord] {
        self.prefix().map_or(&[], |prefix| &prefix.seals)
    }

    pub(crate) fn is_sealed(self) -> bool {
        self.prefix().is_some()
    }

    /// The Merkle frontier over the sealed part.
    pub(crate) fn frontier(self) -> Frontier {
        self.prefix()
            .map(|prefix| prefix.frontier.clone())
            .unwrap_or_default()
    }

    /// The Merkle frontier over the statements that are hashed already, and the numbers of the others.
    fn split_hashed(self) -> (Frontier, &'a [u32]) {
        let ahead = self.tally().map(|tally| &tally.ahead);
        let frontier = match ahead.filter(|ahead| ahead.len() > self.watermark() as u64) {
            Some(ahead) => ahead.clone(),
            None => self.frontier(),
        };
        let rest = unhashed(&frontier, self.entries());
        (frontier, rest)
    }

    /// The numbers of the statements past the watermark.
    pub(crate) fn open_entries(self) -> &'a [u32] {
        self.entries().get(self.watermark()..).unwrap_or_default()
    }
}

impl Journal {
    /// Creates a journal with one statement, or an empty one.
    pub(crate) fn of(number: Option<u32>) -> Journal {
        let mut journal = Journal::default();
        if let Some(number) = number {
            // The callbacks are only needed for long lists, and this one has a single entry.
            journal.entries.push(number, |_| {}, |_| Tally::default());
        }
        journal
    }

    /// Appends a statement to the journal of `asset`.
    fn push(&mut self, number: u32, asset: Handle, statements: &Statements) {
        let prefix = self.prefix.as_deref();
        let watermark = prefix.map_or(0, |prefix| prefix.watermark);
        self.entries.push(
            number,
            |tally| statements.add_to(&mut tally.open, number, asset),
            |numbers| Tally {
                open: statements.sum(numbers.get(watermark..).unwrap_or_default(), asset),
                ahead: prefix.map(|prefix| prefix.frontier.clone()).unwrap_or_default(),
            },
        );
    }

    /// Hashes a few more statements if the journal has at least `shortest`, to spread the cost of sealing.
    fn hash_ahead(&mut self, shortest: usize, mut leaf: impl FnMut(u32) -> Digest) {
        if let Some((numbers, tally)) = self.entries.tally_mut()
            && numbers.len() >= shortest
        {
            for number in unhashed(&tally.ahead, numbers).iter().take(HASHED_AT_ONCE) {
                tally.ahead.push_leaf(leaf(*number));
            }
        }
    }

    /// Seals the whole journal.
    pub(crate) fn seal(&mut self, record: SealRecord, balance: Balance, frontier: Frontier) {
        let mut seals = self.prefix.take().map(|prefix| prefix.seals).unwrap_or_default();
        seals.push(record);
        self.prefix = Some(Box::new(Prefix {
            watermark: self.entries.as_slice().len(),
            balance: (self.entries.as_slice().len() >= LONG).then(|| Box::new(balance)),
            frontier,
            seals,
        }));
        let prefix = &self.prefix;
        self.entries.set_tally(|_| Tally {
            open: Balance::default(),
            ahead: prefix
                .as_ref()
                .map(|prefix| prefix.frontier.clone())
                .unwrap_or_default(),
        });
    }
}

/// Those of a journal's statements that follow the prefix which the frontier covers.
fn unhashed<'a>(frontier: &Frontier, numbers: &'a [u32]) -> &'a [u32] {
    let done = usize::try_from(frontier.len()).unwrap_or(usize::MAX);
    numbers.get(done..).unwrap_or_default()
}

/// Everything booked in one epoch.
#[derive(Clone, Debug, Default)]
pub(crate) struct Book {
    pub(crate) statements: Statements,
    /// The labels of the metered statements.
    pub(crate) labels: Labels,
    pub(crate) journals: MultiMap<Journal>,
    /// The assets whose journals have unsealed statements.
    pub(crate) open: RadixMap<()>,
    /// Approvals for the next seals.
    pub(crate) approvals: BTreeMap<Handle, BTreeSet<PublicKey>>,
    /// The number of seals, counting all versions.
    pub(crate) sealed: usize,
    /// The number of seals that are corrections.
    pub(crate) corrections: usize,
    /// The index of the newest block with a seal or clearing of this epoch.
    pub(crate) newest_block: u64,
    /// The rules version of the epoch's first seal.
    pub(crate) rules: Option<Rules>,
    /// By market.
    pub(crate) clearings: BTreeMap<AssetId, ClearingRecord>,
    /// The sum of their weights.
    pub(crate) cleared_weight: usize,
}

impl Book {
    pub(crate) fn add_clearing(&mut self, record: ClearingRecord) {
        self.newest_block = self.newest_block.max(record.index);
        self.cleared_weight += record.cleared.weight();
        self.clearings
            .insert(record.cleared.clearing.market.clone(), record);
    }

    /// Whether the epoch was traded, but nothing was booked. It is archived without a seal.
    pub(crate) fn has_only_clearings(&self) -> bool {
        self.statements.is_empty() && !self.clearings.is_empty()
    }

    /// Whether any asset has statements that no seal covers. The root is never sealed, so it doesn't count.
    pub(crate) fn has_unsealed(&self) -> bool {
        self.open.len() > usize::from(self.open.contains(ROOT_HANDLE))
    }

    /// Whether the epoch can be archived once its blocks are certified.
    pub(crate) fn is_closed(&self) -> bool {
        (self.sealed > 0 || self.has_only_clearings()) && !self.has_unsealed()
    }

    /// Appends a statement to the book and to both journals.
    pub(crate) fn push(
        &mut self,
        epoch: Epoch,
        stored: Stored,
        assets: &Chunks<asset::Record>,
        contracts: &Chunks<contract::Record>,
        leaves: &mut LeafHashCache,
    ) {
        let new = self.put(stored);
        let symbols = SymbolTable {
            assets,
            contracts,
            labels: self.labels.all(),
        };
        let statements = &self.statements;
        let mut hash = |number| leaves.of(number, || symbols.digest(epoch, &statements.get(number)));
        // Hash the new statement lazily, at most once for both sides.
        let mut made = None;
        let mut leaf = |number| {
            if number == new {
                *made.get_or_insert_with(|| hash(number))
            } else {
                hash(number)
            }
        };
        let is_batched = statements.len() <= self.open.len() * HASHED_PER_ASSET;
        let shortest = if is_batched { VERY_LONG } else { LONG };
        // Skip the root, whose long journals are never sealed and so need no hashes.
        for side in [stored.from, stored.to]
            .into_iter()
            .filter(|side| *side != ROOT_HANDLE)
        {
            if let Some(journal) = self.journals.full_mut(side) {
                journal.hash_ahead(shortest, &mut leaf);
            }
        }
    }

    /// Like `push`, without hashing, for statements that are sealed or about to be. Returns the statement's
    /// number.
    pub(crate) fn put(&mut self, stored: Stored) -> u32 {
        let number = self.statements.push(&stored);
        for asset in [stored.from, stored.to] {
            self.enter(number, asset);
        }
        number
    }

    /// Adds a statement to one side's journal.
    fn enter(&mut self, number: u32, asset: Handle) {
        let Some(journal) = self.journals.first(asset, number, Journal::of) else {
            self.open.entry(asset);
            return;
        };
        if List::Full(&*journal).open_entries().is_empty() {
            self.open.entry(asset);
        }
        journal.push(number, asset, &self.statements);
    }

    /// The Merkle frontier over a whole journal of this book.
    pub(crate) fn frontier(
        &self,
        epoch: Epoch,
        asset: Handle,
        assets: &Chunks<asset::Record>,
        contracts: &Chunks<contract::Record>,
        leaves: &mut LeafHashCache,
    ) -> Frontier {
        let symbols = SymbolTable {
            assets,
            contracts,
            labels: self.labels.all(),
        };
        let (mut frontier, rest) = self.split_hashed(asset);
        for &number in rest {
            frontier.push_leaf(leaves.of(number, || symbols.digest(epoch, &self.statements.get(number))));
        }
        frontier
    }

    /// The Merkle trees over the whole journals of these assets.
    pub(crate) fn forest(
        &self,
        epoch: Epoch,
        assets: impl Iterator<Item = Handle>,
        symbols: SymbolTable<'_>,
        leaves: &mut LeafHashCache,
    ) -> Forest {
        let journals = Vec::from_iter(assets.map(|asset| self.split_hashed(asset)));
        let needed = journals.iter().flat_map(|(_, rest)| rest.iter().copied());
        leaves.fill(needed, |number, out| {
            symbols.write_preimage(epoch, &self.statements.get(*number), out);
        });
        let mut leaf =
            |number: u32| leaves.of(number, || symbols.digest(epoch, &self.statements.get(number)));
        let mut forest = Forest::default();
        for (frontier, rest) in journals {
            forest.add(frontier, rest.iter().copied().map(&mut leaf));
        }
        forest
    }

    fn split_hashed(&self, asset: Handle) -> (Frontier, &[u32]) {
        let journal = self.journals.get(asset);
        journal.map(JournalRef::split_hashed).unwrap_or_default()
    }

    /// The balance of the sealed part of a journal of this book.
    pub(crate) fn sealed_balance(&self, asset: Handle, journal: JournalRef<'_>) -> Balance {
        match journal.prefix().and_then(|prefix| prefix.balance.as_deref()) {
            Some(balance) => *balance,
            None => self
                .statements
                .sum(&journal.entries()[..journal.watermark()], asset),
        }
    }

    /// The balance past the watermark of a journal of this book.
    pub(crate) fn open_balance(&self, asset: Handle, journal: JournalRef<'_>) -> Balance {
        match journal.tally() {
            Some(tally) => tally.open,
            None => self.statements.sum(journal.open_entries(), asset),
        }
    }

    /// Restores a journal's sealed part from a snapshot. Returns `false` if the part doesn't fit the journal.
    pub(crate) fn restore_prefix(
        &mut self,
        asset: Handle,
        watermark: usize,
        frontier: Frontier,
        seals: Vec<SealRecord>,
    ) -> bool {
        let Some(sealed) = self
            .journals
            .get(asset)
            .and_then(|journal| journal.entries().get(..watermark))
        else {
            return false;
        };
        let balance = (watermark >= LONG).then(|| Box::new(self.statements.sum(sealed, asset)));
        self.sealed += seals.len();
        self.corrections += seals.len().saturating_sub(1);
        let newest = seals.last().map_or(0, |record| record.index);
        self.newest_block = self.newest_block.max(newest);
        self.rules = seals
            .first()
            .map(|record| Rules::of_seal(&record.seal))
            .or(self.rules);
        let statements = &self.statements;
        let journal = self.journals.filled(asset, Journal::of);
        journal.entries.set_tally(|numbers| Tally {
            open: statements.sum(&numbers[watermark..], asset),
            ahead: frontier.clone(),
        });
        journal.prefix = Some(Box::new(Prefix {
            watermark,
            balance,
            frontier,
            seals: seals.into_iter().collect(),
        }));
        if journal.entries.as_slice().len() == watermark {
            self.open.remove(asset);
        }
        true
    }

    /// A journal's statements past the watermark, in booking order.
    pub(crate) fn open_statements<'a>(&'a self, journal: JournalRef<'a>) -> impl Iterator<Item = Stored> {
        let open = journal.open_entries().iter();
        open.map(|number| self.statements.get(*number))
    }
}

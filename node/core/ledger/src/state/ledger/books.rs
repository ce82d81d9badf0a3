//! Access to an epoch's book, whether it is in memory or cached from the archive.

use crate::base::units::Epoch;
use crate::crypto::digest::Digest;
use crate::crypto::merkle::Frontier;
use crate::log::event::Event;
use crate::market::ClearingRecord;
use crate::model::asset::{AssetId, Handle, ROOT_HANDLE, Record};
use crate::model::contract::ContractId;
use crate::model::statement::{Kind, Statement};
use crate::state::journal::{Book, JournalRef};
use crate::state::ledger::{ApplyContext, Ledger};
use crate::state::rules_version::Rules;
use crate::state::stored::{Stored, Tag};
use crate::state::symbols::SymbolTable;
use std::ops::Bound;
use std::sync::Arc;

/// The number of an owner's contracts whose ids are compared before an id is looked up.
const MAX_COMPARED_CONTRACTS: usize = 8;

impl Ledger {
    /// Returns the handle of an asset, creating the asset if it doesn't exist.
    pub(crate) fn named(&mut self, work: &mut ApplyContext, id: &AssetId) -> Handle {
        if let Some(handle) = self.assets.handle(id.as_str()) {
            return handle;
        }
        let handle = self.assets.push(Record::new(id.clone(), work.index));
        work.event(Event::AssetAdded { asset: id.clone() });
        handle
    }

    /// The book of an epoch, if it is in memory or cached.
    pub(crate) fn book(&self, epoch: Epoch) -> Option<&Book> {
        match self.epochs.get(&epoch) {
            Some(book) => Some(book),
            None => self.archive.cached(epoch).map(|archived| &*archived.book),
        }
    }

    /// The clearings of an epoch that is in memory or cached, by market id.
    pub fn clearings_in(&self, epoch: Epoch) -> impl Iterator<Item = &ClearingRecord> {
        let book = self.book(epoch).into_iter();
        book.flat_map(|book| book.clearings.values())
    }

    /// A mutable reference to the book of an epoch.
    pub(crate) fn book_mut(&mut self, epoch: Epoch) -> &mut Book {
        self.archive.assert_live(epoch);
        Arc::make_mut(self.epochs.entry(epoch))
    }

    /// The symbol table for a book's statements.
    pub(crate) fn symbols<'a>(&'a self, book: &'a Book) -> SymbolTable<'a> {
        SymbolTable {
            assets: self.assets.records(),
            contracts: self.contracts.records(),
            labels: book.labels.all(),
        }
    }

    /// The Merkle frontier over an asset's whole journal in an epoch that is in memory.
    pub(crate) fn frontier_of(&mut self, asset: Handle, epoch: Epoch) -> Frontier {
        let assets = self.assets.records();
        let contracts = self.contracts.records();
        let hashed = |book: &Arc<Book>| book.frontier(epoch, asset, assets, contracts, &mut self.leaves);
        self.epochs.get(&epoch).map(hashed).unwrap_or_default()
    }

    /// Like [`Ledger::append`], for a statement whose leaf hash is known.
    pub(crate) fn append_hashed(&mut self, epoch: Epoch, stored: Stored, leaf: Digest) {
        let count = self.epochs.get(&epoch).map_or(0, |book| book.statements.len());
        if let Ok(number) = u32::try_from(count) {
            self.leaves.insert(number, leaf);
        }
        self.append(epoch, stored);
    }

    /// Appends a statement to its epoch's book and both journals. It is late for a side that is sealed.
    /// Returns the symbol table that resolves its numbers.
    pub(crate) fn append(&mut self, epoch: Epoch, stored: Stored) -> SymbolTable<'_> {
        self.archive.assert_live(epoch);
        self.allocations.booked(epoch, &stored);
        if self.in_force.rules >= Rules::Five
            && let Some(meter) = stored.meter()
        {
            self.first_values.record(meter, epoch);
        }
        self.assets.booked(stored.from, stored.id.index);
        self.assets.booked(stored.to, stored.id.index);

        let book = Arc::make_mut(self.epochs.entry(epoch));
        let assets = self.assets.records();
        let contracts = self.contracts.records();
        if self.leaves.is_enabled() {
            // The whole epoch is being sealed, which hashes each journal in its turn.
            book.put(stored);
        } else {
            book.push(epoch, stored, assets, contracts, &mut self.leaves);
        }
        SymbolTable {
            assets,
            contracts,
            labels: book.labels.all(),
        }
    }

    /// Resolves a book's stored statement to a statement with names.
    pub(crate) fn statement_of(&self, epoch: Epoch, book: &Book, stored: &Stored) -> Statement {
        self.symbols(book).statement(epoch, stored)
    }

    /// Converts a statement of a sealing under rules 1 to stored form. `asset` must be one side, and
    /// all names must exist.
    pub(crate) fn stored(&self, asset: Handle, statement: &Statement) -> Option<Stored> {
        let contract = |id: &ContractId| self.own_contract(asset, id);
        // A side is usually the asset, an upstream or the partner. Comparing these names is faster than a
        // lookup.
        let [from, to] = self.assets.links(asset).upstreams();
        let traded = statement.contract().and_then(contract);
        let partner = traded.map_or(asset, |number| self.contracts.get(number).partner);
        let number = |id: &AssetId| {
            let near = [asset, partner, from, to];
            let found = near.into_iter().find(|handle| self.assets.id(*handle) == id);
            found.or_else(|| self.assets.handle(id.as_str()))
        };

        Some(Stored {
            id: statement.id,
            energy: statement.energy.get(),
            co2: statement.co2eq.get(),
            from: number(&statement.from)?,
            to: number(&statement.to)?,
            tag: match &statement.kind {
                Kind::Metered { meter, label } => Tag::Metered {
                    meter: *meter,
                    label: self.book(statement.epoch)?.labels.known(label)?,
                },
                Kind::Residual => Tag::Residual,
                Kind::Market { member } => Tag::Market { member: *member },
                Kind::Closing { by, net } => Tag::Closing { by: *by, net: *net },
                Kind::Contract { .. } => Tag::Contract {
                    contract: traded?,
                    odd: 0,
                },
                Kind::Counter { .. } => Tag::Counter { contract: traded? },
            },
            back: statement.back,
        })
    }

    /// The number of a contract that belongs to `owner`.
    pub(crate) fn own_contract(&self, owner: Handle, id: &ContractId) -> Option<u32> {
        // Most owners have few contracts, and comparing their ids is faster than a lookup.
        let mut few = self
            .assets
            .get(owner)
            .contracts
            .iter()
            .copied()
            .take(MAX_COMPARED_CONTRACTS);
        let found = few.find(|number| self.contracts.get(*number).contract.terms.id == *id);
        found.or_else(|| self.contracts.number(id.as_str()))
    }

    /// The journal of `(asset, epoch)`, if anything was ever booked in it.
    pub(crate) fn journal_of(&self, asset: Handle, epoch: Epoch) -> Option<(&Book, JournalRef<'_>)> {
        let book = self.book(epoch)?;
        Some((book, book.journals.get(asset)?))
    }

    /// The statements past the watermark.
    pub(crate) fn open_part<'a>(
        &'a self,
        epoch: Epoch,
        book: &'a Book,
        journal: JournalRef<'a>,
    ) -> impl Iterator<Item = Statement> + 'a {
        book.open_statements(journal)
            .map(move |stored| self.statement_of(epoch, book, &stored))
    }

    /// Whether an asset has statements past its watermark, in an epoch that is in memory.
    pub(crate) fn has_open(&self, asset: Handle, epoch: Epoch) -> bool {
        self.epochs
            .get(&epoch)
            .is_some_and(|book| book.open.contains(asset))
    }

    /// The energy that a contract booked in an archived epoch that is cached.
    pub(crate) fn cached_booked(&self, contract: u32, epoch: Epoch) -> Option<i128> {
        let booked = &self.archive.cached(epoch)?.booked;
        self.contracts.by_ppa(booked).get(&contract).copied()
    }

    /// The leaves of a block, for a seal of `epoch`.
    pub(crate) fn leaves(&self, index: u64, epoch: Epoch) -> Option<&[Digest]> {
        let block = self.chain.blocks.get(&index)?;
        if !block.seals.is_empty() {
            return Some(&block.seals);
        }

        // The block has dropped its leaves, which are archived with its epochs.
        let (_, leaves) = self.archive.cached(epoch)?.blocks.get(&index)?;
        Some(leaves)
    }

    /// The archived epochs in which an asset has a journal, ascending.
    pub(crate) fn archived_epochs_of(
        &self,
        asset: Handle,
        range: (Bound<Epoch>, Bound<Epoch>),
    ) -> impl DoubleEndedIterator<Item = Epoch> {
        let epochs = self.archive.epochs.range(range);
        epochs
            .filter(move |(_, reference, _)| reference.bitmap.contains(asset))
            .map(|(epoch, ..)| epoch)
    }

    /// Whether the root has a journal in an archived epoch. No other journal can be open there.
    pub(crate) fn archived_root_open(&self, epoch: Epoch) -> bool {
        let assets = self.archive.assets_in(epoch);
        assets.is_some_and(|assets| assets.contains(ROOT_HANDLE))
    }
}

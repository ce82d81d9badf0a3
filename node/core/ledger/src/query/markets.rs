//! Reads markets, orders and clearings. Like seals, a cleared book is readable while its epoch is in memory
//! or cached.

use crate::base::units::{Epoch, Timestamp};
use crate::market::{BookState, ClearingRecord, Placed, Position};
use crate::model::asset::AssetId;
use crate::model::contract::ContractId;
use crate::query::resealing::bounds;
use crate::state::ledger::Ledger;
use crate::state::markets::Market;
use crate::state::stored::Tag;
use std::collections::BTreeSet;
use std::ops::Range;

impl Ledger {
    /// All markets, in id order.
    pub fn markets(&self) -> impl Iterator<Item = (&AssetId, &Market)> {
        self.markets.all.iter().map(|(id, market)| (id, &**market))
    }

    /// Looks up a market by id.
    pub fn market(&self, id: &AssetId) -> Option<&Market> {
        self.markets.all.get(id).map(|market| &**market)
    }

    /// Whether a market has suspended a member.
    pub fn is_suspended(&self, market: &AssetId, asset: &AssetId) -> bool {
        let suspended = &self.markets.suspended;
        !suspended.is_empty() && suspended.contains(&(market.clone(), asset.clone()))
    }

    /// The earliest gate of an uncleared book. From then on, a tick clears it.
    pub fn next_gate(&self) -> Option<Timestamp> {
        self.markets.gates.first().map(|(gate, _, _)| *gate)
    }

    /// The index of the first entry with accepted orders for a book that has not cleared.
    pub fn first_open_order(&self) -> Option<u64> {
        let books = self.markets.books.values().flatten();
        books.map(|(_, book)| book.since).min()
    }

    /// The gate of an epoch that the market trades.
    pub fn gate_at(&self, market: &AssetId, epoch: Epoch) -> Option<Timestamp> {
        let terms = self.market(market)?.terms(epoch)?;
        self.in_force
            .allows_markets(epoch)
            .then_some(terms.gate_at(epoch, self.epoch_ms()?))
    }

    /// The epochs that take orders at a time, ascending, with their gates.
    pub fn open_epochs(&self, market: &AssetId, at: Timestamp) -> impl Iterator<Item = (Epoch, Timestamp)> {
        let current = at.get() / self.epoch_ms().unwrap_or(1).max(1);
        self.market(market)
            .into_iter()
            .flat_map(move |market| market.within_horizon(current).flatten())
            .flat_map(Epoch::new)
            .filter_map(move |epoch| Some((epoch, self.gate_at(market, epoch)?)))
            .filter(move |(epoch, gate)| at < *gate && self.book_state(market, *epoch) != BookState::Void)
    }

    /// The state of a book at the ledger's time.
    pub fn book_state(&self, market: &AssetId, epoch: Epoch) -> BookState {
        match self.market(market) {
            Some(known) if known.clearings().contains_key(&epoch) => BookState::Cleared,
            Some(known) if known.voided.contains(&epoch) => BookState::Void,
            _ if self.gate_at(market, epoch) > Some(self.now) => BookState::Open,
            _ => BookState::Closed,
        }
    }

    /// An asset's orders, before or after the gate.
    pub fn orders(&self, market: &AssetId, asset: &AssetId, epoch: Epoch) -> Option<&Placed> {
        let cleared = || Some(&self.position(market, asset, epoch)?.placed);
        self.markets.list(market, asset, epoch).or_else(cleared)
    }

    /// An asset's part of a cleared book.
    pub fn position(&self, market: &AssetId, asset: &AssetId, epoch: Epoch) -> Option<&Position> {
        let ranks = &self.market(market)?.ranks;
        let positions = &self.clearing(market, epoch)?.cleared.positions;

        // Positions are in the order of admission.
        let index = positions.binary_search_by_key(&ranks.get(asset), |one| ranks.get(&one.fill.asset));
        positions.get(index.ok()?)
    }

    /// A market's clearing of an epoch.
    pub fn clearing(&self, market: &AssetId, epoch: Epoch) -> Option<&ClearingRecord> {
        self.book(epoch)?.clearings.get(market)
    }

    /// The watt-hours of a member's fill that a version of its seal backs, by default the newest. `None`
    /// without that seal.
    pub fn backed(&self, asset: &AssetId, epoch: Epoch, version: Option<u32>) -> Option<i64> {
        let watermark = usize::try_from(self.seal_record(asset, epoch, version)?.seal.watermark).ok()?;
        let (book, journal) = self.journal_of(self.assets.handle(asset.as_str())?, epoch)?;
        let sealed = journal.entries().iter().take(watermark);
        let energy: i128 = sealed
            .map(|number| book.statements.get(*number))
            .filter(|stored| matches!(stored.tag, Tag::Market { .. }))
            .map(|stored| stored.signed())
            .sum();
        energy.try_into().ok()
    }

    /// The epochs of a range in which a member or a market may have fills. It needs no archived data, and
    /// misses none.
    pub fn fill_epochs(&self, asset: &AssetId, epochs: Range<u64>) -> BTreeSet<Epoch> {
        let mut found = BTreeSet::new();
        for (id, market) in self.markets() {
            let span = match market.traded.get(asset) {
                Some((first, last)) => epochs.start.max(first.get())..epochs.end.min(last.get() + 1),
                None if id == asset => epochs.clone(),
                None => continue,
            };
            let clearings = market.clearings().range(bounds(&span));
            found.extend(clearings.filter_map(|(epoch, summary)| (summary.volume > 0).then_some(*epoch)));
        }
        found
    }

    /// Whether a member or a market has uncleared orders in a range of epochs.
    pub fn has_open_orders(&self, asset: &AssetId, epochs: Range<u64>) -> bool {
        let mut books = self
            .markets
            .books
            .range(bounds(&epochs))
            .flat_map(|(_, books)| books);
        books.any(|(market, book)| match book.lists.get(asset) {
            Some(placed) => !placed.orders.is_empty(),
            None => market == asset && book.orders > 0,
        })
    }

    /// An asset's valid non-firm contracts, oldest first. They are served before its fills are backed.
    pub fn contracts_by_need(&self, asset: &AssetId, epoch: Epoch) -> Vec<&ContractId> {
        let asset = self.assets.handle(asset.as_str()).into_iter();
        let valid = asset.flat_map(|asset| self.contract_sides.valid(&self.contracts, asset, epoch));
        valid.map(|record| &record.contract.terms.id).collect()
    }
}

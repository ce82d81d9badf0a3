//! The reads that the API uses. None of them scans data that was not requested.

use crate::base::units::Epoch;
use crate::log::block::Block;
use crate::model::asset::{Asset, AssetId, Handle};
use crate::model::balance::Balance;
use crate::model::contract::{Contract, ContractId, Status};
use crate::model::merit_order::rank;
use crate::model::statement::{Statement, StatementId};
use crate::state::journal::{Book, SealRecord};
use crate::state::ledger::Ledger;
use crate::state::stored::Tag;
use std::ops::Bound;

/// The result of reading a journal.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct JournalView {
    /// The journal's statements, or a page of them, in booking order.
    pub statements: Vec<Statement>,
    /// The number of statements that the newest seal covers; 0 without a seal.
    pub watermark: usize,
    /// The newest seal's version, if there is one.
    pub version: Option<u32>,
}

/// The balance of a journal, split into its sealed and open parts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BalanceView {
    /// The balance up to the watermark.
    pub sealed: Balance,
    /// The balance after the watermark.
    pub open: Balance,
    /// The balance of the whole journal.
    pub all: Balance,
    /// Whether the journal has a seal.
    pub is_sealed: bool,
}

/// The figures that EAF shows for a balance: up to the version's watermark if sealed, or over all statements
/// if open.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct EafFigures {
    /// The total incoming energy, in watt-hours.
    pub energy_in: i128,
    /// The total outgoing energy, in watt-hours.
    pub energy_out: i128,
    /// The incoming CO2, in grams.
    pub co2_in: i128,
    /// The outgoing CO2, in grams.
    pub co2_out: i128,
    /// `upstreamenergy` after the contracts: Σ(from = upstream_from) − Σ(to = upstream_to).
    pub upstream_energy: i128,
    /// The CO2 of `upstream_energy`, summed the same way, in grams.
    pub upstream_co2: i128,
    /// `|out| > |in| ? −|out| : |in|` before step 3, so without what this version's sealing booked.
    pub balance_sum: i128,
    /// The CO2 of the residual that this version booked; towards the asset is positive.
    pub closing_co2: i128,
}

impl Ledger {
    /// Looks up an asset by id.
    pub fn asset(&self, id: &AssetId) -> Option<&Asset> {
        self.assets
            .handle(id.as_str())
            .map(|handle| &self.assets.get(handle).asset)
    }

    /// All assets in id order, including the root.
    pub fn assets(&self) -> impl Iterator<Item = &Asset> {
        self.assets
            .ordered()
            .map(|(_, handle)| &self.assets.get(handle).asset)
    }

    /// The direct downstream assets, whose rules name this asset, in id order.
    pub fn downstream(&self, id: &AssetId) -> Vec<AssetId> {
        let Some(handle) = self.assets.handle(id.as_str()) else {
            return Vec::new();
        };
        let mut found: Vec<AssetId> = self
            .assets
            .get(handle)
            .downstream
            .iter()
            .map(|handle| self.assets.id(*handle).clone())
            .collect();
        found.sort();
        found
    }

    /// Up to `limit` assets with the most recent bookings, newest first.
    pub fn recent_assets(&self, limit: usize) -> Vec<&Asset> {
        let mut assets: Vec<(u64, &Asset)> = self
            .assets
            .records()
            .iter()
            .zip(0..)
            .filter_map(|(record, handle)| Some((self.assets.links(handle).booked()?, &record.asset)))
            .collect();
        let newest_first = |(a_booked, a): &(u64, &Asset), (b_booked, b): &(u64, &Asset)| {
            b_booked.cmp(a_booked).then_with(|| a.id.cmp(&b.id))
        };

        // The caller holds the ledger's lock, so sort only the assets that are returned.
        if let Some(last) = limit.checked_sub(1).filter(|last| *last < assets.len()) {
            assets.select_nth_unstable_by(last, newest_first);
        }
        assets.truncate(limit);
        assets.sort_by(newest_first);
        assets.into_iter().map(|(_, asset)| asset).collect()
    }

    /// Looks up a contract by id. Of a PPA's later version, only the terms are current; see
    /// [`Ledger::contract_in`].
    pub fn contract(&self, id: &ContractId) -> Option<&Contract> {
        self.contracts
            .number(id.as_str())
            .map(|number| &self.contracts.get(number).contract)
    }

    /// A PPA's state in an epoch. The id of a later version selects that version's terms.
    pub fn contract_in(&self, id: &ContractId, epoch: Epoch) -> Option<Contract> {
        Some(self.as_version(id, self.ppa(id)?.as_of(epoch)))
    }

    /// The energy that all versions of a PPA booked in an epoch, in watt-hours.
    pub fn contract_booked(&self, id: &ContractId, epoch: Epoch) -> i128 {
        let Ok(number) = self.contracts.known(id) else {
            return 0;
        };

        // The bookings of an archived epoch are stored with the epoch.
        let booked = self.contracts.get(number).booked.get(epoch);
        booked
            .or_else(|| self.cached_booked(number, epoch))
            .unwrap_or_default()
    }

    /// The contracts in id order, optionally filtered by owner, partner and status.
    pub fn contracts<'a>(
        &'a self,
        asset: Option<&'a AssetId>,
        partner: Option<&'a AssetId>,
        status: Option<Status>,
    ) -> impl Iterator<Item = &'a Contract> {
        self.contracts
            .ordered()
            .map(|record| &record.contract)
            .filter(move |contract| {
                asset.is_none_or(|asset| contract.terms.asset == *asset)
                    && partner.is_none_or(|partner| contract.terms.partner == *partner)
                    && status.is_none_or(|status| contract.status == status)
            })
    }

    /// An asset's own contracts in the order they are served, whatever their status.
    pub fn merit_order(&self, asset: &AssetId) -> Vec<&Contract> {
        let Some(handle) = self.assets.handle(asset.as_str()) else {
            return Vec::new();
        };
        let numbers = self.assets.get(handle).contracts.iter();
        let mut contracts: Vec<&Contract> = numbers
            .map(|number| &self.contracts.get(*number).contract)
            .collect();
        contracts.sort_by(|a, b| rank(a).cmp(&rank(b)));
        contracts
    }

    /// The journal of `(asset, epoch)`; `None` if nothing was ever booked in it.
    pub fn journal(&self, asset: &AssetId, epoch: Epoch) -> Option<JournalView> {
        self.journal_page(asset, epoch, 0, usize::MAX)
    }

    /// A journal with at most `limit` statements from `offset`. Only those are built, since the reader holds
    /// the ledger's lock.
    pub fn journal_page(
        &self,
        asset: &AssetId,
        epoch: Epoch,
        offset: usize,
        limit: usize,
    ) -> Option<JournalView> {
        let handle = self.assets.handle(asset.as_str())?;
        let (book, journal) = self.journal_of(handle, epoch)?;
        let statement = |number: &u32| self.statement_of(epoch, book, &book.statements.get(*number));
        let page = journal.entries().iter().skip(offset).take(limit);
        Some(JournalView {
            statements: page.map(statement).collect(),
            watermark: journal.watermark(),
            version: journal.seals().last().map(|newest| newest.seal.version),
        })
    }

    /// The number of statements in a journal.
    pub fn journal_len(&self, asset: &AssetId, epoch: Epoch) -> usize {
        let handle = self.assets.handle(asset.as_str());
        let journal = handle.and_then(|handle| self.journal_of(handle, epoch));
        journal.map_or(0, |(_, journal)| journal.entries().len())
    }

    /// Looks up a statement by epoch and id.
    pub fn statement(&self, epoch: Epoch, id: StatementId) -> Option<Statement> {
        let book = self.book(epoch)?;
        let stored = book.statements.find(id)?;
        Some(self.statement_of(epoch, book, &stored))
    }

    /// The statements `index.first` up to `index.(first + count − 1)` of an epoch, as reported by
    /// [`crate::Event::RosterBooked`].
    pub fn booked(
        &self,
        epoch: Epoch,
        index: u64,
        first: u32,
        count: u32,
    ) -> impl Iterator<Item = Statement> {
        let book = self.book(epoch);
        let id = |position| StatementId { index, position };
        let from = id(first);
        let to = id(first.saturating_add(count));
        book.into_iter().flat_map(move |book| {
            let stored = book.statements.from(book.statements.before(from));
            stored
                .take_while(move |stored| stored.id < to)
                .map(move |stored| self.statement_of(epoch, book, &stored))
        })
    }

    /// All statements of an epoch, in booking order.
    pub fn statements(&self, epoch: Epoch) -> impl Iterator<Item = Statement> {
        let book = self.book(epoch);
        book.into_iter().flat_map(move |book| {
            let stored = book.statements.iter();
            stored.map(move |stored| self.statement_of(epoch, book, &stored))
        })
    }

    /// The epochs in which anything was booked, ascending.
    pub fn epochs(&self) -> impl DoubleEndedIterator<Item = Epoch> {
        let mut all: Vec<Epoch> = self.resident_epochs().collect();
        all.extend(self.archive.booked_epochs(..));
        all.sort();
        all.into_iter()
    }

    /// The epochs with statements that are in memory.
    pub fn resident_epochs(&self) -> impl DoubleEndedIterator<Item = Epoch> {
        self.epochs
            .iter()
            .filter(|(_, book)| !book.statements.is_empty())
            .map(|(epoch, _)| *epoch)
    }

    /// The epochs of an asset before `before` (or all), newest first, at most `limit`.
    pub fn epochs_of(&self, asset: &AssetId, before: Option<Epoch>, limit: usize) -> Vec<Epoch> {
        let Some(handle) = self.assets.handle(asset.as_str()) else {
            return Vec::new();
        };
        let before = before.map_or(Bound::Unbounded, Bound::Excluded);
        let range = (Bound::Unbounded, before);

        let live = self.epochs.range(range).rev();
        let live = live.filter(|(_, book)| book.journals.contains(handle));
        let mut live = live.map(|(epoch, _)| *epoch).peekable();
        let mut archived = self.archived_epochs_of(handle, range).rev().peekable();

        let newest_first = std::iter::from_fn(|| match (live.peek(), archived.peek()) {
            (Some(live_epoch), Some(archived_epoch)) if live_epoch < archived_epoch => archived.next(),
            (None, _) => archived.next(),
            _ => live.next(),
        });
        newest_first.take(limit).collect()
    }

    /// All versions of the seal of `(asset, epoch)`, from 0.
    pub fn seals(&self, asset: &AssetId, epoch: Epoch) -> &[SealRecord] {
        let handle = self.assets.handle(asset.as_str());
        handle
            .and_then(|handle| self.journal_of(handle, epoch))
            .map_or(&[], |(_, journal)| journal.seals())
    }

    /// The given version of a seal, or the newest if `version` is `None`.
    pub fn seal_record(&self, asset: &AssetId, epoch: Epoch, version: Option<u32>) -> Option<&SealRecord> {
        let seals = self.seals(asset, epoch);
        match version {
            None => seals.last(),
            Some(version) => seals.get(usize::try_from(version).ok()?),
        }
    }

    /// The balance of `(asset, epoch)`; `None` if nothing was ever booked in it.
    pub fn balance(&self, asset: &AssetId, epoch: Epoch) -> Option<BalanceView> {
        let handle = self.assets.handle(asset.as_str())?;
        let (book, journal) = self.journal_of(handle, epoch)?;
        let sealed = book.sealed_balance(handle, journal);
        let open = book.open_balance(handle, journal);
        let mut all = sealed;
        all.merge(&open);
        Some(BalanceView {
            sealed,
            open,
            all,
            is_sealed: journal.is_sealed(),
        })
    }

    /// EAF's figures for a seal. Takes time linear in its watermark.
    pub fn eaf_figures(&self, record: &SealRecord) -> EafFigures {
        let seal = &record.seal;
        let watermark = usize::try_from(seal.watermark).unwrap_or(usize::MAX);
        let before_sealing = watermark.saturating_sub(record.booked as usize);
        let upstreams = [&seal.upstream_from, &seal.upstream_to];
        self.figures(&seal.asset, seal.epoch, upstreams, watermark, before_sealing)
    }

    /// EAF's figures for a journal without a seal. Takes time linear in its length.
    pub fn open_figures(&self, asset: &AssetId, epoch: Epoch) -> EafFigures {
        let [from, to] = self.upstreams_in(asset, epoch);
        let len = self.journal_len(asset, epoch);
        self.figures(asset, epoch, [&from, &to], len, len)
    }

    /// Computes the figures over a journal's first `watermark` statements, and the balance sum over the first
    /// `before_sealing`, which the sealing found there.
    fn figures(
        &self,
        asset: &AssetId,
        epoch: Epoch,
        upstreams: [&AssetId; 2],
        watermark: usize,
        before_sealing: usize,
    ) -> EafFigures {
        let mut figures = EafFigures::default();
        let Some(handle) = self.assets.handle(asset.as_str()) else {
            return figures;
        };
        let Some((book, journal)) = self.journal_of(handle, epoch) else {
            return figures;
        };

        let [upstream_from, upstream_to] = upstreams.map(|upstream| self.assets.handle(upstream.as_str()));
        let mut in_before_sealing_wh = 0;
        let mut out_before_sealing_wh = 0;
        for (place, number) in journal.entries().iter().take(watermark).enumerate() {
            let stored = book.statements.get(*number);
            // A reversal is subtracted from the flow in the original direction.
            let (from, to, sign) = if stored.back {
                (stored.to, stored.from, -1)
            } else {
                (stored.from, stored.to, 1)
            };
            let energy = sign * i128::from(stored.energy);
            let co2 = sign * i128::from(stored.co2);

            if place >= before_sealing && matches!(stored.tag, Tag::Residual | Tag::Closing { .. }) {
                figures.closing_co2 += if to == handle { co2 } else { -co2 };
            }
            if to == handle {
                figures.energy_in += energy;
                figures.co2_in += co2;
                if Some(from) == upstream_from {
                    figures.upstream_energy += energy;
                    figures.upstream_co2 += co2;
                }
            } else {
                figures.energy_out += energy;
                figures.co2_out += co2;
                if Some(to) == upstream_to {
                    figures.upstream_energy -= energy;
                    figures.upstream_co2 -= co2;
                }
            }

            if place + 1 == before_sealing {
                in_before_sealing_wh = figures.energy_in;
                out_before_sealing_wh = figures.energy_out;
            }
        }

        figures.balance_sum = if out_before_sealing_wh > in_before_sealing_wh {
            -out_before_sealing_wh
        } else {
            in_before_sealing_wh
        };
        figures
    }

    /// The assets whose journals of `epoch` have an unsealed part, in id order, including the root.
    pub fn open_assets(&self, epoch: Epoch) -> Vec<AssetId> {
        if self.archived_root_open(epoch) {
            return vec![crate::ROOT.clone()];
        }
        let open = self.epochs.get(&epoch).map(|book| &book.open);
        let mut assets: Vec<AssetId> = open
            .into_iter()
            .flat_map(|open| open.handles())
            .map(|handle| self.assets.id(handle).clone())
            .collect();
        assets.sort();
        assets
    }

    /// Whether an asset has statements past its watermark in an epoch that is in memory. In archived epochs
    /// only the root does.
    pub fn is_open(&self, asset: &AssetId, epoch: Epoch) -> bool {
        let handle = self.assets.handle(asset.as_str());
        handle.is_some_and(|handle| self.has_open(handle, epoch))
    }

    /// Up to `limit` late statements (past a seal's watermark), each with the asset for which it is late,
    /// optionally filtered by asset and epoch. Sorted by epoch, id and booking order.
    pub fn late(
        &self,
        asset: Option<&AssetId>,
        epoch: Option<Epoch>,
        limit: usize,
    ) -> Vec<(AssetId, Statement)> {
        self.late_from(asset, epoch, 0, limit)
    }

    /// Like `late`, but skips the first `offset` statements.
    pub fn late_from(
        &self,
        asset: Option<&AssetId>,
        epoch: Option<Epoch>,
        offset: usize,
        limit: usize,
    ) -> Vec<(AssetId, Statement)> {
        let only_asset = match asset {
            None => None,
            Some(id) => match self.assets.handle(id.as_str()) {
                Some(handle) => Some(handle),
                None => return Vec::new(),
            },
        };
        let bound = epoch.map_or(Bound::Unbounded, Bound::Included);

        // Only an epoch with a seal can have late statements.
        let sealed = self
            .epochs
            .range((bound, bound))
            .filter(|(_, book)| book.sealed > 0);
        let mut to_skip = offset;
        let mut late = Vec::new();
        for (epoch, book) in sealed {
            let candidates = match only_asset {
                Some(handle) => vec![handle],
                None => self.assets_with_late_statements(book),
            };
            for handle in candidates {
                let Some(journal) = book.journals.get(handle).filter(|journal| journal.is_sealed()) else {
                    continue;
                };

                // Skip whole journals without building their statements.
                let count = journal.open_entries().len();
                let skipped = count.min(to_skip);
                to_skip -= skipped;
                if skipped == count {
                    continue;
                }

                for statement in self.open_part(*epoch, book, journal).skip(skipped) {
                    if late.len() == limit {
                        return late;
                    }
                    late.push((self.assets.id(handle).clone(), statement));
                }
            }
        }
        late
    }

    /// The assets that have both a seal and statements past it, in id order.
    fn assets_with_late_statements(&self, book: &Book) -> Vec<Handle> {
        let is_sealed = |handle: &Handle| {
            book.journals
                .get(*handle)
                .is_some_and(|journal| journal.is_sealed())
        };
        let mut assets: Vec<Handle> = book.open.handles().filter(is_sealed).collect();
        assets.sort_by_key(|handle| self.assets.id(*handle));
        assets
    }

    /// The block that the entry at `index` made.
    pub fn block(&self, index: u64) -> Option<&Block> {
        self.chain.blocks.get(&index).map(|block| &**block)
    }

    /// The blocks from the index `from` on, at most `limit`.
    pub fn blocks(&self, from: u64, limit: usize) -> impl Iterator<Item = &Block> {
        self.chain
            .blocks
            .range(from..)
            .map(|(_, block)| &**block)
            .take(limit)
    }

    /// The index and the number of leaves of each block from `from` on. Unlike [`Ledger::blocks`], it keeps
    /// old blocks packed.
    pub fn block_sizes(&self, from: u64) -> impl Iterator<Item = (u64, u32)> {
        let blocks = self.chain.blocks.range(from..);
        blocks.map(|(index, block)| (*index, block.peek().header.count))
    }

    /// The newest blocks from the index `from` on, at most `limit`, oldest first.
    pub fn newest_blocks(&self, from: u64, limit: usize) -> Vec<&Block> {
        let newest = self.chain.blocks.range(from..).rev().take(limit);
        let mut blocks: Vec<&Block> = newest.map(|(_, block)| &**block).collect();
        blocks.reverse();
        blocks
    }

    /// The newest block.
    pub fn head(&self) -> Option<&Block> {
        self.chain.blocks.last_key_value().map(|(_, block)| &**block)
    }

    /// The index up to which blocks are certified.
    pub fn certified(&self) -> Option<u64> {
        self.chain.certified
    }
}

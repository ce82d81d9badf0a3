//! An epoch's data outside the ledger, while it is written to files or after it was read from them.

use super::asset_bitmap::AssetBitmap;
use crate::base::canonical::{Canonical, Decoder, Encoder};
use crate::base::units::Epoch;
use crate::crypto::digest::Digest;
use crate::crypto::key::PublicKey;
use crate::crypto::merkle::Frontier;
use crate::market::ClearingRecord;
use crate::model::asset::Handle;
use crate::model::statement::Label;
use crate::state::archive_row::{Bounds, Row, SealRow};
use crate::state::journal::{Book, SealRecord};
use crate::state::snapshot::{SnapshotError, book_digest, inconsistent, restore_clearings, restore_seals};
use crate::state::stored::Tag;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// All leaves of some blocks, by the blocks' indexes.
pub type BlockLeaves = BTreeMap<u64, Arc<[Digest]>>;

/// An epoch's book outside of the ledger.
#[derive(Clone, Debug)]
pub struct ArchivedEpoch {
    pub(crate) epoch: Epoch,
    pub(crate) book: Arc<Book>,
    /// The blocks with seals or clearings of this epoch, each with their number and all its leaves.
    pub(crate) blocks: BTreeMap<u64, (u32, Arc<[Digest]>)>,
    /// The energy booked by each contract, in watt-hours.
    pub(crate) booked: BTreeMap<u32, i128>,
    pub(crate) bitmap: AssetBitmap,
    digest: Option<Digest>,
}

impl ArchivedEpoch {
    pub(crate) fn new(epoch: Epoch, book: Arc<Book>) -> ArchivedEpoch {
        ArchivedEpoch {
            epoch,
            book,
            blocks: BTreeMap::new(),
            booked: BTreeMap::new(),
            bitmap: AssetBitmap::default(),
            digest: None,
        }
    }

    /// The epoch's number.
    pub fn epoch(&self) -> Epoch {
        self.epoch
    }

    /// The number of statements.
    pub fn len(&self) -> usize {
        self.book.statements.len()
    }

    /// Whether the epoch has no statements.
    pub fn is_empty(&self) -> bool {
        self.book.statements.is_empty()
    }

    /// The number of seals, counting all versions.
    pub fn seal_count(&self) -> usize {
        self.book.sealed
    }

    /// The epoch's clearings, by market id.
    pub fn clearings(&self) -> impl Iterator<Item = &ClearingRecord> {
        self.book.clearings.values()
    }

    /// Collects the data needed to evict the epoch, in time linear in its size.
    #[must_use]
    pub fn scan(self) -> ArchivedEpoch {
        self.scan_with(None)
    }

    /// Like [`ArchivedEpoch::scan`], with the book's digest if that is known.
    pub(crate) fn scan_with(mut self, digest: Option<Digest>) -> ArchivedEpoch {
        self.digest = digest.or_else(|| Some(book_digest(&self.book)));
        self.bitmap = AssetBitmap::of(self.book.journals.iter().map(|(asset, _)| asset));
        self.tally()
    }

    /// The digest of the epoch's content, once it is scanned or restored.
    pub fn digest(&self) -> Option<Digest> {
        self.digest
    }

    /// Sums the contracts' energy and counts the blocks' leaves.
    pub(crate) fn tally(mut self) -> ArchivedEpoch {
        for stored in self.book.statements.iter() {
            if let Tag::Contract { contract, .. } = stored.tag {
                *self.booked.entry(contract).or_default() += stored.signed();
            }
        }
        for record in self.book.clearings.values() {
            self.blocks.entry(record.index).or_default().0 += 1;
        }
        for (_, journal) in self.book.journals.iter() {
            for record in journal.seals() {
                self.blocks.entry(record.index).or_default().0 += 1;
            }
        }
        self
    }

    /// The label of one of its statements, if it is metered.
    pub fn label(&self, row: &Row) -> Option<&Label> {
        let labels = row.is_metered().then(|| self.book.labels.all())?;
        labels.get(row.subject as usize)
    }

    /// The epoch's statements, in booking order.
    pub fn rows(&self) -> impl ExactSizeIterator<Item = Row> + '_ {
        self.book.statements.iter().map(|stored| Row::of(&stored))
    }

    /// The epoch's seals, sorted by asset number and version.
    pub fn seals(&self) -> impl Iterator<Item = SealRow> + '_ {
        self.borrowed_seals().map(|(asset, record, frontier)| SealRow {
            asset,
            record: record.clone(),
            frontier: frontier.cloned(),
        })
    }

    /// The fields of [`ArchivedEpoch::seals`], without copying them.
    pub fn borrowed_seals(&self) -> impl Iterator<Item = (u32, &SealRecord, Option<&Frontier>)> {
        let sealed = self
            .book
            .journals
            .iter()
            .filter_map(|(handle, journal)| Some((handle, journal.prefix()?)));
        sealed.flat_map(|(asset, prefix)| {
            let newest = prefix.seals.len() - 1;
            prefix.seals.iter().enumerate().map(move |(version, record)| {
                (asset, record, (version == newest).then_some(&prefix.frontier))
            })
        })
    }

    /// Whether a later version of this epoch begins with all its statements, and has just its seals up to its
    /// newest block.
    pub(crate) fn is_beginning_of(&self, later: &ArchivedEpoch) -> bool {
        let is_same_row = |(own, other): (Row, Row)| own == other && self.label(&own) == later.label(&other);
        let has_same_rows = self.len() <= later.len() && self.rows().zip(later.rows()).all(is_same_row);

        // A version that lacked a seal of its blocks would have the extent of a complete one.
        let mut own_seals = self.borrowed_seals();
        let mut expected_seals = later
            .borrowed_seals()
            .filter(|(_, record, _)| record.index <= self.book.newest_block);
        let has_expected_seals = expected_seals.all(|(asset, record, frontier)| {
            own_seals
                .next()
                .is_some_and(|(own_asset, own_record, own_frontier)| {
                    // Only an asset's newest seal keeps its frontier.
                    (own_asset, own_record) == (asset, record)
                        && (frontier.is_none() || own_frontier == frontier)
                })
        });

        has_same_rows && has_expected_seals && own_seals.next().is_none()
    }

    /// The blocks whose leaves don't follow from this epoch's seals, with all their leaves.
    pub fn shared_blocks(&self) -> impl Iterator<Item = (u64, &Arc<[Digest]>)> {
        let cleared = BTreeSet::from_iter(self.clearings().map(|record| record.index));
        self.blocks
            .iter()
            .filter(move |(index, (own, leaves))| leaves.len() != *own as usize || cleared.contains(*index))
            .map(|(index, (_, leaves))| (*index, leaves))
    }

    /// Encodes the data beyond statements and seals: approvals, the leaves of blocks that have more than this
    /// epoch's seals, and clearings if there are any.
    pub fn rest(&self) -> Vec<u8> {
        self.rest_after(0)
    }

    /// Like [`ArchivedEpoch::rest`] without any leaves, for a caller that stores them once for many epochs.
    pub fn rest_without_leaves(&self) -> Vec<u8> {
        self.rest_after(u64::MAX)
    }

    /// Like [`ArchivedEpoch::rest`], with only the leaves of the blocks after this one.
    pub fn rest_after(&self, block: u64) -> Vec<u8> {
        let mut out = Encoder::new();
        self.book.approvals.encode(&mut out);

        let newer = || self.shared_blocks().filter(|(index, _)| *index > block);
        out.count(newer().count());
        for (index, leaves) in newer() {
            index.encode(&mut out);
            leaves.encode(&mut out);
        }

        if !self.book.clearings.is_empty() {
            Vec::from_iter(self.clearings().cloned()).encode(&mut out);
        }
        out.into_bytes()
    }

    /// Restores an epoch from the contents of its files. Metered statements come with their labels, which are
    /// renumbered. `omitted` has the leaves of the blocks that `rest` leaves out.
    ///
    /// # Errors
    /// [`SnapshotError`] if the data is inconsistent or exceeds the ledger's bounds.
    pub fn restore(
        bounds: Bounds,
        epoch: Epoch,
        rows: impl Iterator<Item = (Row, Option<Label>)>,
        seals: impl Iterator<Item = SealRow>,
        rest: &[u8],
        omitted: &BlockLeaves,
    ) -> Result<ArchivedEpoch, SnapshotError> {
        let mut book = Book::default();
        for (mut row, label) in rows {
            if label.is_some() != row.is_metered() {
                return Err(inconsistent("labels"));
            }
            if let Some(label) = label {
                row.subject = book.labels.number(&label);
            }
            let labels = book.labels.all().len();
            let stored = row.stored(bounds, labels).ok_or(inconsistent("statements"))?;
            if book.statements.last().is_some_and(|last| last.id >= stored.id) {
                return Err(inconsistent("statements"));
            }
            book.put(stored);
        }
        let mut own: BTreeMap<u64, BTreeMap<u32, Digest>> = BTreeMap::new();
        let mut versions = Vec::new();
        for SealRow {
            asset,
            record,
            frontier,
        } in seals
        {
            let leaves = own.entry(record.index).or_default();
            leaves.insert(record.leaf, record.digest);
            versions.push(record);
            if let Some(frontier) = frontier {
                let seals = std::mem::take(&mut versions);
                restore_seals(&mut book, asset, epoch, frontier, seals)?;
            }
        }
        if !versions.is_empty() {
            return Err(inconsistent("seals without a newest version"));
        }
        let mut from = Decoder::new(rest);
        book.approvals = BTreeMap::<Handle, BTreeSet<PublicKey>>::decode(&mut from)?;
        if book.approvals.keys().any(|handle| *handle >= bounds.assets) {
            return Err(inconsistent("approvals"));
        }
        let mut mixed = BTreeMap::new();
        for _ in 0..from.count()? {
            mixed.insert(u64::decode(&mut from)?, Arc::<[Digest]>::decode(&mut from)?);
        }
        if from.remaining() > 0 {
            restore_clearings(&mut book, epoch, &mut from)?;
        }
        from.finish()?;
        let mut archived = ArchivedEpoch::new(epoch, Arc::new(book)).scan();
        for (index, (_, leaves)) in &mut archived.blocks {
            let own = own.remove(index).unwrap_or_default();
            *leaves = match mixed.remove(index).or_else(|| omitted.get(index).cloned()) {
                Some(all) => all,
                // All of the block's leaves belong to this epoch, so their indexes must be consecutive
                // from 0.
                None if own.keys().copied().eq((0..).take(own.len())) => own.into_values().collect(),
                None => return Err(inconsistent("leaves of a block")),
            };
        }
        Ok(archived)
    }
}

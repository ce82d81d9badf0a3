//! Snapshots: the whole state at one log index, as bytes.
//!
//! A restored ledger behaves exactly like the original, retries included, so a snapshot plus the rest of the
//! log equals the whole log.
//!
//! # Layout
//!
//! A version byte, [`crate::base::canonical`] fields, and their CRC-32C; before version 12, their SHA-256
//! (domain `snapshot`). A statement is: index (8 bytes), position, from, to (4 each, assets by handle),
//! energy, co2 (8 each), kind (1 byte: 0 metered feed-in, 1 metered draw, 2 residual, 3 contract, 4 counter)
//! and the number of its label or contract (4). Derived data (journal entries, balances, indexes) is rebuilt,
//! except Merkle frontiers, which would require hashing every sealed statement. Archived epochs
//! ([`crate::state::archive`]) are referred to by their files. Compression and encryption are left to the
//! storage layer.
//!
//! With rules 3 in force, the ranges of completely sealed epochs follow the data of rules 2. Older builds
//! refuse those rules first.
//!
//! | version | difference |
//! | --- | --- |
//! | 2 | read only; one label table for all epochs, before the rosters |
//! | 3 | each book starts with its own labels |
//! | 4 | appends the data of rules 2: the rules in force and known to nodes; upstreams, contract status and priority by epoch |
//! | 5 | appends each meter's last reading |
//! | 6 | appends the generations |
//! | 7 | appends the groups of archived epochs, whose files older builds can't read |
//! | 8 | appends the keys' rights, pending actions and signatures of contracts |
//! | 9 | appends the data of rules 3: open proposals, deferred actions, meters' directions and allowances |
//! | 10 | appends the records |
//! | 11 | appends the data of rules 4: the digests of archived epochs, the keys' limits and usage, the markets; each book ends with its clearings |
//! | 12 | appends the data of rules 5: suspended members, each meter's first epoch; the rules in force end with the epochs that were sealed before them |
//! | 13 | the map from later versions to their PPAs precedes the assets; appends the versions' envelopes |
//! | 14 | appends whether a replacement was ever admitted, which version 13 implies, and the index from which the archive is compact |
//! | 15 | that index becomes optional; appends the data of rules 6 |
//! | 16 | consecutive archived epochs with the same files share their entries |
//!
//! A ledger is written in version 16 under rules 6, and otherwise in the oldest of versions 3 to 14 that can
//! represent it.

use crate::base::canonical::{Canonical, DecodeError, Decoder, Encoder};
use crate::base::chunks::Chunks;
use crate::base::epoch_map::EpochMap;
use crate::base::units::Epoch;
use crate::crypto::checksum::Checksum;
use crate::crypto::digest::{Digest, digest_each, finish, hasher, write_domain};
use crate::crypto::merkle::Frontier;
use crate::market::ClearingRecord;
use crate::model::asset;
use crate::model::asset::{AssetId, Handle, Links};
use crate::model::contract::Record;
use crate::state::archive_row::Row;
use crate::state::journal::{Book, SealRecord};
use crate::state::nonce::CapturedNonces;
use crate::state::stored::Stored;
use sha256::LANES;
use std::ops::Range;
use std::sync::Arc;

pub use crate::state::archive_row::Bounds;

/// The newest snapshot format version.
pub const VERSION: u8 = 16;

/// The last version with an entry for each archived epoch. It is only read.
pub(crate) const BEFORE_ARCHIVE_RUNS: u8 = 15;
/// The version that is written once the archive is compact, until rules 6 are in force.
pub(crate) const BEFORE_RULES_6: u8 = 14;
/// The version that is written from the first replacement of a contract, until the archive is compact.
pub(crate) const BEFORE_COMPACT_ARCHIVE: u8 = 13;
/// The version that is written under rules 5, until the first replacement of a contract.
pub(crate) const BEFORE_REPLACEMENTS: u8 = 12;
/// The version that is written under rules 4.
pub(crate) const BEFORE_RULES_5: u8 = 11;
/// The version that is written before rules 4.
pub(crate) const BEFORE_BUDGETS: u8 = 10;
/// The version that is written while no asset has records.
pub(crate) const BEFORE_RECORDS: u8 = 9;
/// The version that is written while rules 3 have recorded nothing.
pub(crate) const BEFORE_SAFEGUARDS: u8 = 8;
/// The version that is written while one party founded the cluster and all rights are those of the genesis.
pub(crate) const BEFORE_ACCESS: u8 = 7;
/// The version that is written while no archived epochs share their files.
pub(crate) const BEFORE_GROUPS: u8 = 6;
/// The version that is written in generation 0.
pub(crate) const BEFORE_GENERATIONS: u8 = 5;
/// The format version written while there are no meter readings.
pub(crate) const BEFORE_READINGS: u8 = 4;
/// The format version written while the ledger has no data of rules 2 or later.
pub(crate) const BEFORE_RULES: u8 = 3;
/// The oldest readable format version.
pub(crate) const OLDEST: u8 = 2;

/// An error decoding a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SnapshotError {
    /// The format version is not supported.
    #[error("the snapshot has version {found}; this program reads versions {OLDEST} to {VERSION}")]
    Version {
        /// The snapshot's version.
        found: u8,
    },
    /// The checksum doesn't match.
    #[error("the snapshot is corrupt: checksum mismatch")]
    Checksum,
    /// The checksum matches, but the fields don't decode.
    #[error("the snapshot can't be decoded: {0}")]
    Decode(#[from] DecodeError),
    /// The fields contradict each other.
    #[error("the snapshot is inconsistent: {what}")]
    Inconsistent {
        /// The inconsistent part.
        what: &'static str,
    },
}

/// A captured state that is yet to be encoded as a snapshot.
#[derive(Debug)]
pub struct Captured {
    /// The encoded fields that precede the assets.
    pub(crate) out: Encoder,
    pub(crate) assets: (Chunks<asset::Record>, Vec<Links>),
    pub(crate) contracts: Chunks<Record>,
    pub(crate) rosters: Vec<Arc<[AssetId]>>,
    pub(crate) books: EpochMap<Arc<Book>>,
    /// Whether the format version has the books' clearings.
    pub(crate) has_clearings: bool,
    pub(crate) nonces: CapturedNonces,
    /// The encoded fields that follow the nonces.
    pub(crate) behind: Vec<u8>,
    /// The ranges of `behind` that depend on what this node has evicted, in ascending order.
    pub(crate) local: Vec<Range<usize>>,
}

impl Captured {
    /// Encodes the snapshot and passes it to `give` in chunks.
    pub fn encode(self, give: &mut dyn FnMut(Vec<u8>)) {
        let mut checksum = Checksum::new(self.out.as_bytes()[0]);
        self.encode_fields(&mut |piece| {
            checksum.update(&piece);
            give(piece);
        });
        give(checksum.finish());
    }

    fn encode_fields(self, give: &mut dyn FnMut(Vec<u8>)) {
        let mut out = ChunkedEncoder::new(give);
        out.copy(self.out.as_bytes());
        self.encode_tables(true, &mut out);
        out.next().count(self.books.iter().len());
        for (epoch, book) in self.books.iter() {
            epoch.encode(out.next());
            encode_book(book, &mut out);
            if self.has_clearings {
                encode_clearings(book, &mut out);
            }
        }
        self.nonces.encode(|bytes| out.copy(bytes));
        out.append(self.behind);
        out.finish();
    }

    /// Encodes assets, contracts and rosters. `booked` adds the contracts' energy in the epochs that are in
    /// memory.
    pub(crate) fn encode_tables(&self, booked: bool, out: &mut ChunkedEncoder<'_>) {
        let (assets, links) = &self.assets;
        out.next().count(assets.len());
        for (record, links) in assets.iter().zip(links) {
            let out = out.next();
            record.asset.encode(out);
            links.booked().encode(out);
        }
        out.next().count(self.contracts.len());
        for record in self.contracts.iter() {
            let out = out.next();
            record.contract.encode(out);
            if booked {
                record.booked.encode(out);
            }
        }
        out.next().count(self.rosters.len());
        for meters in &self.rosters {
            out.next().count(meters.len());
            meters.iter().for_each(|meter| meter.encode(out.next()));
        }
    }
}

/// The approximate size of a chunk, in bytes.
const PIECE: usize = 1 << 20;
/// The size of a chunk that is only hashed. Its buffer is reused, and fits into the CPU's first cache.
const HASHED_PIECE: usize = 8 << 10;

/// Encodes into chunks that are never reallocated once they are large. Snapshots are encoded at low priority,
/// and an allocator that moves tens of megabytes holds a lock that other threads would wait for.
pub(crate) struct ChunkedEncoder<'a> {
    sink: Sink<'a>,
    open: Encoder,
}

enum Sink<'a> {
    Chunks(&'a mut dyn FnMut(Vec<u8>)),
    /// Only reads each chunk, so that the buffer can be reused.
    Borrowed(&'a mut dyn FnMut(&[u8])),
}

impl<'a> ChunkedEncoder<'a> {
    fn new(give: &'a mut dyn FnMut(Vec<u8>)) -> ChunkedEncoder<'a> {
        ChunkedEncoder {
            sink: Sink::Chunks(give),
            open: Encoder::new(),
        }
    }

    /// Returns the encoder for the next value, which should be small.
    #[inline]
    pub(crate) fn next(&mut self) -> &mut Encoder {
        let limit = match self.sink {
            Sink::Chunks(_) => PIECE,
            Sink::Borrowed(_) => HASHED_PIECE,
        };
        if self.open.as_bytes().len() >= limit {
            self.start_chunk();
        }
        &mut self.open
    }

    #[cold]
    fn start_chunk(&mut self) {
        match &mut self.sink {
            Sink::Chunks(_) => self.cut(Encoder::with_capacity(PIECE + PIECE / 16)),
            Sink::Borrowed(read) => {
                read(self.open.as_bytes());
                self.open.clear();
            }
        }
    }

    /// The digest of what `fill` encodes.
    pub(crate) fn digest(kind: &str, fill: impl FnOnce(&mut ChunkedEncoder<'_>)) -> Digest {
        let mut hash = hasher(kind);
        ChunkedEncoder::stream(&mut |bytes| hash.update(bytes), fill);
        finish(hash)
    }

    /// Passes what `fill` encodes to `read`, in small chunks.
    fn stream(read: &mut dyn FnMut(&[u8]), fill: impl FnOnce(&mut ChunkedEncoder<'_>)) {
        let mut out = ChunkedEncoder {
            sink: Sink::Borrowed(read),
            open: Encoder::with_capacity(2 * HASHED_PIECE),
        };
        fill(&mut out);
        out.finish();
    }

    /// Appends a copy of raw bytes.
    pub(crate) fn copy(&mut self, bytes: &[u8]) {
        bytes.chunks(PIECE / 16).for_each(|part| self.next().raw(part));
    }

    /// Appends raw bytes.
    fn append(&mut self, bytes: Vec<u8>) {
        self.cut(Encoder::new());
        self.give(bytes);
    }

    fn cut(&mut self, next: Encoder) {
        let full = std::mem::replace(&mut self.open, next).into_bytes();
        if !full.is_empty() {
            self.give(full);
        }
    }

    fn give(&mut self, piece: Vec<u8>) {
        match &mut self.sink {
            Sink::Chunks(give) => give(piece),
            Sink::Borrowed(read) => read(&piece),
        }
    }

    /// Emits the remaining bytes.
    fn finish(mut self) {
        self.cut(Encoder::new());
    }
}

pub(crate) fn inconsistent(what: &'static str) -> SnapshotError {
    SnapshotError::Inconsistent { what }
}

/// The domain of [`book_digest`], which hashes a book's bytes in a snapshot of version 11.
pub(crate) const BOOK_DOMAIN: &str = "checkpoint-epoch";

/// The digest that stands for a book in a [checkpoint](crate::checkpoint). Certificates sign it, so its bytes
/// must never change.
pub(crate) fn book_digest(book: &Book) -> Digest {
    ChunkedEncoder::digest(BOOK_DOMAIN, |out| encode_hashed_book(book, out))
}

/// The [`book_digest`] of each book.
pub(crate) fn book_digests(books: &[&Book]) -> Vec<Digest> {
    // Books that are hashed together are first encoded completely, so each may only have about a megabyte.
    let is_small = |book: &&Book| book.statements.len() + 10 * (book.sealed + book.cleared_weight) <= 25_000;
    let hash = |books: &[&Book]| {
        if sha256::prefers_batches() && books.iter().all(is_small) {
            digest_each(books, |book, out| {
                write_domain(BOOK_DOMAIN, 1, out);
                ChunkedEncoder::stream(&mut |bytes| out.raw(bytes), |out| encode_hashed_book(book, out));
            })
        } else {
            books.iter().copied().map(book_digest).collect()
        }
    };
    books.chunks(LANES).flat_map(hash).collect()
}

fn encode_hashed_book(book: &Book, out: &mut ChunkedEncoder<'_>) {
    encode_book(book, out);
    encode_clearings(book, out);
}

fn encode_book(book: &Book, out: &mut ChunkedEncoder<'_>) {
    out.next().count(book.labels.all().len());
    for label in book.labels.all() {
        label.encode(out.next());
    }
    out.next().count(book.statements.len());
    for stored in book.statements.iter() {
        encode_stored(&stored, out.next());
    }
    let sealed = || {
        book.journals
            .iter()
            .filter_map(|(handle, journal)| Some((handle, journal.prefix()?)))
    };
    // An unsealed epoch needs no pass over its journals.
    let count = if book.sealed == 0 { 0 } else { sealed().count() };
    out.next().count(count);
    for (handle, prefix) in sealed().take(count) {
        let out = out.next();
        handle.encode(out);
        prefix.frontier.encode(out);
        out.count(prefix.seals.len());
        prefix.seals.iter().for_each(|record| record.encode(out));
    }
    book.approvals.encode(out.next());
}

fn encode_clearings(book: &Book, out: &mut ChunkedEncoder<'_>) {
    out.next().count(book.clearings.len());
    for record in book.clearings.values() {
        out.copy(&record.to_bytes());
    }
}

pub(crate) fn restore_clearings(
    book: &mut Book,
    epoch: Epoch,
    from: &mut Decoder<'_>,
) -> Result<(), SnapshotError> {
    for record in Vec::<ClearingRecord>::decode(from)? {
        let clearing = &record.cleared.clearing;
        if clearing.epoch != epoch || book.clearings.keys().next_back() >= Some(&clearing.market) {
            return Err(inconsistent("clearings"));
        }
        book.add_clearing(record);
    }
    Ok(())
}

/// Restores a journal's sealed part.
pub(crate) fn restore_seals(
    book: &mut Book,
    asset: Handle,
    epoch: Epoch,
    frontier: Frontier,
    seals: Vec<SealRecord>,
) -> Result<(), SnapshotError> {
    let journal = book
        .journals
        .get(asset)
        .ok_or(inconsistent("seals without a journal"))?;
    let watermark = usize::try_from(frontier.len()).map_err(|_| inconsistent("watermark"))?;
    let dense = seals
        .iter()
        .zip(0..)
        .all(|(record, version)| record.seal.version == version && record.seal.epoch == epoch);
    let newest = seals
        .last()
        .is_some_and(|newest| newest.seal.watermark == frontier.len());
    if !dense || !newest || watermark > journal.entries().len() || journal.is_sealed() {
        return Err(inconsistent("seals"));
    }
    if book.restore_prefix(asset, watermark, frontier, seals) {
        Ok(())
    } else {
        Err(inconsistent("seals"))
    }
}

fn encode_stored(stored: &Stored, out: &mut Encoder) {
    let row = Row::of(stored);
    // One write is much faster than one for each field.
    let mut bytes = [0; 41];
    bytes[..8].copy_from_slice(&row.index.to_be_bytes());
    bytes[8..12].copy_from_slice(&row.position.to_be_bytes());
    bytes[12..16].copy_from_slice(&row.from.to_be_bytes());
    bytes[16..20].copy_from_slice(&row.to.to_be_bytes());
    bytes[20..28].copy_from_slice(&row.energy.to_be_bytes());
    bytes[28..36].copy_from_slice(&row.co2eq.to_be_bytes());
    bytes[36] = row.kind;
    bytes[37..].copy_from_slice(&row.subject.to_be_bytes());
    out.raw(&bytes);
}

pub(crate) fn decode_stored(
    bounds: Bounds,
    labels: usize,
    from: &mut Decoder<'_>,
) -> Result<Stored, SnapshotError> {
    let number = |from: &mut Decoder<'_>| from.array().map(u32::from_be_bytes);
    let row = Row {
        index: from.uint()?,
        position: number(from)?,
        from: number(from)?,
        to: number(from)?,
        energy: from.int()?,
        co2eq: from.int()?,
        kind: from.byte()?,
        subject: number(from)?,
    };
    row.stored(bounds, labels).ok_or(inconsistent("statements"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::crypto::digest::digest;

    #[test]
    fn a_digest_covers_all_chunks() {
        for count in [0, 1, 1_024, 1_025, 50_000] {
            let whole: Vec<u8> = (0..count).flat_map(u64::to_be_bytes).collect();
            let chunked = ChunkedEncoder::digest("test", |out| {
                (0..count).for_each(|n| out.next().uint(n));
                out.copy(&whole);
            });
            assert_eq!(chunked, digest("test", &whole.repeat(2)), "{count}");
        }
    }

    #[test]
    fn chunks_keep_the_byte_order_and_stay_within_their_capacity() {
        let (mut encoded, mut whole) = (Vec::new(), Encoder::new());
        let mut give = |piece| encoded.push(piece);
        let mut pieces = ChunkedEncoder::new(&mut give);
        for n in 0..400_000 {
            pieces.next().uint(n);
            whole.uint(n);
            if n == 150_000 {
                pieces.append(vec![7; 5]);
                whole.raw(&[7; 5]);
            }
        }
        pieces.finish();
        assert!(encoded.len() > 3, "{} pieces", encoded.len());
        let longest = encoded.iter().map(Vec::capacity).max();
        assert!(longest.is_some_and(|longest| longest < 2 * PIECE), "{longest:?}");
        assert_eq!(encoded.concat(), whole.as_bytes());
    }
}

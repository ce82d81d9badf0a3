//! The digest of a ledger's state, whichever epochs are archived.
//!
//! It covers a snapshot's fields except the format's version, the contracts' energy by epoch, the blocks'
//! leaves and the references to files. Each epoch counts as the digest of its book and the bitmap of its
//! assets, which both stay in memory after eviction.
//!
//! Stored certificates sign this digest. A later snapshot format must keep these bytes, or add a domain
//! beside `checkpoint-state/v1`.

use crate::apply::restore::ChecksumCheck;
use crate::base::canonical::Canonical;
use crate::base::units::Epoch;
use crate::crypto::digest::{Digest, digest};
use crate::state::archive::{ArchiveFile, ArchivedEpoch, AssetBitmap};
use crate::state::journal::Book;
use crate::state::ledger::Ledger;
use crate::state::snapshot::{BOOK_DOMAIN, Captured, ChunkedEncoder, SnapshotError, book_digests};
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

type EpochSummary = (Digest, AssetBitmap);

/// A captured state that can be hashed without the ledger or any file.
#[derive(Debug)]
pub struct Checkpoint {
    captured: Captured,
    archived: Vec<(Epoch, EpochSummary)>,
}

/// The digests of the books that were in memory at the last checkpoint. A book that changes moves, so its
/// address identifies it.
#[derive(Clone, Debug, Default)]
pub struct DigestCache(BTreeMap<Epoch, (Weak<Book>, EpochSummary)>);

impl DigestCache {
    /// Copies what is known of these epochs.
    pub fn subset(&self, epochs: &[ArchivedEpoch]) -> DigestCache {
        let known = |archived: &ArchivedEpoch| Some((archived.epoch, self.0.get(&archived.epoch)?.clone()));
        DigestCache(epochs.iter().filter_map(known).collect())
    }

    /// Like [`ArchivedEpoch::scan`] for each epoch, but doesn't hash a book again that is unchanged since the
    /// last checkpoint.
    pub fn scan(mut self, epochs: Vec<ArchivedEpoch>) -> Vec<ArchivedEpoch> {
        self.add_missing(epochs.iter().map(|archived| (&archived.epoch, &archived.book)));
        let scan = |archived: ArchivedEpoch| {
            let digest = self.get(archived.epoch, &archived.book);
            archived.scan_with(digest)
        };
        epochs.into_iter().map(scan).collect()
    }

    fn get(&self, epoch: Epoch, book: &Arc<Book>) -> Option<Digest> {
        let (known, (digest, _)) = self.0.get(&epoch)?;
        (known.as_ptr() == Arc::as_ptr(book)).then_some(*digest)
    }

    fn add_missing<'a>(&mut self, books: impl Iterator<Item = (&'a Epoch, &'a Arc<Book>)>) {
        let missing = Vec::from_iter(books.filter(|(epoch, book)| self.get(**epoch, book).is_none()));
        let books: Vec<&Book> = missing.iter().map(|(_, book)| &***book).collect();
        for (&(epoch, book), digest) in missing.iter().zip(book_digests(&books)) {
            self.insert(*epoch, book, digest);
        }
    }

    fn insert(&mut self, epoch: Epoch, book: &Arc<Book>, digest: Digest) {
        let bitmap = AssetBitmap::of(book.journals.iter().map(|(asset, _)| asset));
        self.0.insert(epoch, (Arc::downgrade(book), (digest, bitmap)));
    }

    fn update(&mut self, captured: &Captured) {
        self.0
            .retain(|epoch, (known, _)| captured.books.get(epoch).map(Arc::as_ptr) == Some(known.as_ptr()));
        self.add_missing(captured.books.iter());
    }
}

impl Checkpoint {
    /// The digest of the state and of `kept_log`, the digests of the parts of the log if the cluster keeps
    /// it.
    pub fn digest(&self, kept_log: &[Digest], cache: &mut DigestCache) -> Digest {
        let captured = &self.captured;
        cache.update(captured);
        let resident = cache.0.iter().map(|(epoch, (_, summary))| (epoch, summary));
        let archived = self.archived.iter().map(|(epoch, summary)| (epoch, summary));
        let epochs: BTreeMap<&Epoch, &EpochSummary> = archived.chain(resident).collect();
        ChunkedEncoder::digest("checkpoint-state", |out| {
            kept_log.to_vec().encode(out.next());
            out.next().raw(&captured.out.as_bytes()[1..]);
            captured.encode_tables(false, out);
            out.next().count(epochs.len());
            let mut before = None;
            for (epoch, (digest, bitmap)) in epochs {
                let out = out.next();
                epoch.encode(out);
                digest.encode(out);
                bitmap.encode(before.replace(bitmap), out);
            }
            captured.nonces.encode(|bytes| out.copy(bytes));
            let mut start = 0;
            for local in &captured.local {
                out.copy(&captured.behind[start..local.start]);
                start = local.end;
            }
            out.copy(&captured.behind[start..]);
        })
    }

    /// The same state, to be written as a snapshot.
    pub fn into_captured(self) -> Captured {
        self.captured
    }
}

impl Ledger {
    /// Like [`Ledger::restore`] without the checksum, for a caller that compares the checkpoint's digest
    /// instead. The books are hashed as they are read, which saves encoding them again.
    ///
    /// # Errors
    /// The bytes can't be decoded.
    pub fn restore_unchecked(bytes: &[u8]) -> Result<(Ledger, DigestCache), SnapshotError> {
        let mut cache = DigestCache::default();
        let ledger = Ledger::restore_with(bytes, ChecksumCheck::Skip, &mut |epoch, book, bytes| {
            cache.insert(epoch, book, digest(BOOK_DOMAIN, bytes));
        })?;
        Ok((ledger, cache))
    }

    /// Captures the state for a checkpoint; `None` while there are
    /// [epochs without a digest](Ledger::epochs_without_digest).
    pub fn checkpoint(&self) -> Option<Checkpoint> {
        let archived = self.archive.epochs.iter();
        let archived =
            archived.map(|(epoch, stored, digest)| Some((epoch, ((*digest)?, stored.bitmap.clone()))));
        Some(Checkpoint {
            archived: archived.collect::<Option<_>>()?,
            captured: self.capture(),
        })
    }

    /// The archived epochs that came from a snapshot of earlier rules, and whose files must be read once.
    pub fn epochs_without_digest(&self) -> impl Iterator<Item = Epoch> {
        let epochs = self.archive.epochs.iter();
        epochs
            .filter(|(.., digest)| digest.is_none())
            .map(|(epoch, ..)| epoch)
    }

    /// Records the digest of an epoch that was read from these files, if it is still archived in them and has
    /// none.
    pub fn add_epoch_digest(&mut self, archived: &ArchivedEpoch, files: &[ArchiveFile]) {
        if let Some((stored, digest)) = self.archive.epochs.get_mut(archived.epoch)
            && *stored.files == *files
        {
            *digest = digest.or(archived.digest());
        }
    }
}

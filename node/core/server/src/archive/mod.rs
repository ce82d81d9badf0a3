//! The archive: old sealed epochs are stored in files instead of memory.
//!
//! Each node decides for itself what to archive ([`ledger::state::archive`]); its responses, seals and
//! signatures don't depend on it. The [`archiver`] writes an epoch as two Parquet tables ([`mod@format`]),
//! most often in the files of a [`group`], and evicts it once they are durable. An epoch is loaded before an
//! entry that needs it is applied ([`Archive::load`]), or cached for readers ([`Archive::show`]). After a
//! correction, the [`rewriter`] replaces the files of a small group.
//!
//! The ledger and snapshots refer only to durable files, and every read is checked against a SHA-256. A
//! damaged file is fetched from another node; meanwhile reads of its epoch are refused and an entry that
//! needs it waits. If no node has it, the entry waits on, unless a peer's snapshot replaces it. So the
//! gateway logs only entries that a majority can apply.
//!
//! The shadow ledger trusts an epoch that is loaded from this node's archive.

mod archiver;
mod cap_history;
mod compact_cache;
mod content;
mod dry_run;
pub(crate) mod estimates;
mod file_names;
pub(crate) mod file_set;
pub(crate) mod forgery;
mod format;
mod group;
mod history;
mod journals;
mod loading;
pub(crate) mod meter_history;
pub(crate) mod meter_shape;
mod metered;
pub(crate) mod observations;
mod pass;
mod rewriter;
mod source;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use bytes::Bytes;
use config::Archiving;
use ledger::state::archive::{ArchiveFile, ArchivedEpoch, EvictionPolicy};
use ledger::{AssetId, ClusterId, Digest, Epoch, Ledger};
use parking_lot::{Mutex, RwLock};
use raft::{Attachment, AttachmentError, AttachmentGuard, AttachmentReader, Attachments, BoxFuture};
use tokio::sync::{Notify, mpsc, oneshot, watch};

use self::compact_cache::CompactCache;
use self::content::Content;
pub use self::file_names::is_own_file;
use self::rewriter::RewriteSchedule;
use self::source::Source;
pub(crate) use self::source::attachment;
use crate::runtime::checkpoints::Checkpoints;
use crate::runtime::feed::{ApplyEvent, Backlog};
use crate::runtime::read_view::ReadView;
use crate::runtime::status::CachedCount;

/// The archive of one node.
pub(crate) struct Archive {
    ledger: Arc<RwLock<Ledger>>,
    /// The same ledger, for queries.
    view: ReadView,
    attachments: Attachments,
    limits: Archiving,
    cluster: ClusterId,
    /// The channel to the actors. It is weak so that they stop with the state machine, which holds the
    /// sender.
    actors: mpsc::WeakUnboundedSender<ApplyEvent>,
    backlog: Arc<Backlog>,
    /// Has the digests of the epochs that the last checkpoint covered.
    checkpoints: Arc<Checkpoints>,
    /// Serializes loading, so that readers of the same epoch share one load.
    loading: tokio::sync::Mutex<()>,
    /// Set while an entry is about to be applied. The epochs that it needs are in memory and must not be
    /// evicted.
    applying: AtomicBool,
    /// Notified when an epoch may have become evictable.
    due: Notify,
    /// Set if the current batch of entries planned new archiving work.
    planned: AtomicBool,
    /// Set if epochs were loaded for the current entries, which may leave them unchanged.
    loaded: AtomicBool,
    /// Whether the archiver has started and not stopped.
    running: AtomicBool,
    /// Whether the archiver is evicting epochs, or has been woken to do so.
    at_work: AtomicBool,
    /// Whether entries must wait for an eviction. Set only while `at_work` is; both change only under the
    /// ledger's lock or after the archiver has stopped.
    full: watch::Sender<bool>,
    /// Epochs that are in files now, and leave memory as soon as no entry is about to be applied.
    leaving: Mutex<Option<PendingEviction>>,
    /// The number of archived epochs, and their files' size in bytes.
    archived: CachedCount<(u64, u64)>,
    /// See [`Archive::take_written`].
    written: AtomicU64,
    loads: AtomicU64,
    thaws: AtomicU64,
    waits: AtomicU64,
    rewrites: AtomicU64,
    supplements: AtomicU64,
    rewrite_schedule: Mutex<RewriteSchedule>,
    /// The first epochs of the groups whose rewrite has failed because no peer has their old files.
    lost_groups: watch::Sender<BTreeSet<Epoch>>,
    /// Held by the task that writes files and evicts epochs, which is nearly always the archiver.
    writing: tokio::sync::Mutex<()>,
    compact_tables: CompactCache,
    /// Cached energy exchanges. Charts request them repeatedly.
    exchanged: Mutex<BTreeMap<ExchangeKey, (i128, i128)>>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ExchangeKey {
    epoch: Epoch,
    asset: u32,
    /// The digest of the epoch's last table of statements, which a correction replaces or adds.
    table: Digest,
}

/// The approximate archived size of a statement and its share of the seals, in bytes.
pub(crate) const ARCHIVED_STATEMENT_BYTES: u64 = 64;

/// What writing an epoch to files of its own counts towards a snapshot. The files cost more than their size.
const WRITTEN_EPOCH_BYTES: u64 = 8 << 10;

/// The capacity of the exchange cache, in entries.
const REMEMBERED: usize = 10_000;

/// Archived epochs that wait to be evicted from memory.
struct PendingEviction {
    epochs: Arc<[ArchivedEpoch]>,
    /// The files of each epoch.
    files: Vec<Vec<ArchiveFile>>,
    /// Receives the number of evicted epochs.
    told: oneshot::Sender<usize>,
}

/// Archive statistics for monitoring.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ArchiveStatus {
    /// The number of archived epochs.
    pub epochs: u64,
    /// The total size of the files, in bytes.
    pub bytes: u64,
    /// The number of epochs read from files since startup, for readers or for an entry.
    pub loads: u64,
    /// The number of epochs moved back into memory since startup.
    pub thaws: u64,
    /// The number of entry batches that waited for an eviction since startup.
    pub waits: u64,
    /// The number of times since startup that a corrected group was written again.
    pub rewrites: u64,
    /// The number of supplements written since startup.
    pub supplements: u64,
    /// The number of damaged or missing files not yet fetched from another node.
    pub damaged: u64,
    /// The number of files fetched again from another node since startup.
    pub mended: u64,
}

impl Archive {
    /// Creates the archive for this ledger's epochs.
    pub(crate) fn new(
        view: ReadView,
        attachments: Attachments,
        limits: Archiving,
        cluster: ClusterId,
        actors: mpsc::WeakUnboundedSender<ApplyEvent>,
        backlog: Arc<Backlog>,
        checkpoints: Arc<Checkpoints>,
    ) -> Archive {
        Archive {
            ledger: Arc::clone(view.ledger()),
            view,
            attachments,
            limits,
            cluster,
            actors,
            backlog,
            checkpoints,
            archived: CachedCount::default(),
            loading: tokio::sync::Mutex::default(),
            applying: AtomicBool::new(false),
            due: Notify::new(),
            planned: AtomicBool::new(false),
            loaded: AtomicBool::new(false),
            running: AtomicBool::new(false),
            at_work: AtomicBool::new(false),
            full: watch::Sender::new(false),
            leaving: Mutex::default(),
            written: AtomicU64::new(0),
            loads: AtomicU64::new(0),
            thaws: AtomicU64::new(0),
            waits: AtomicU64::new(0),
            rewrites: AtomicU64::new(0),
            supplements: AtomicU64::new(0),
            rewrite_schedule: Mutex::default(),
            lost_groups: watch::Sender::default(),
            writing: tokio::sync::Mutex::default(),
            compact_tables: CompactCache::default(),
            exchanged: Mutex::default(),
        }
    }

    /// The store of the archive's files.
    pub(crate) fn attachments(&self) -> &Attachments {
        &self.attachments
    }

    pub(crate) fn policy(&self) -> EvictionPolicy {
        self.limits.policy()
    }

    /// The current statistics.
    pub(crate) fn status(&self) -> ArchiveStatus {
        let (damaged, mended) = self.attachments.health();
        let count = |ledger: &Ledger, _| {
            let bytes = ledger.snapshot_files().map(|file| file.bytes).sum();
            (ledger.archived_epochs().count() as u64, bytes)
        };
        let (epochs, bytes) = self.archived.count(&self.ledger, count);
        ArchiveStatus {
            epochs,
            bytes,
            damaged,
            mended,
            loads: self.loads.load(Ordering::Relaxed),
            thaws: self.thaws.load(Ordering::Relaxed),
            waits: self.waits.load(Ordering::Relaxed),
            rewrites: self.rewrites.load(Ordering::Relaxed),
            supplements: self.supplements.load(Ordering::Relaxed),
        }
    }

    /// Suspends eviction until [`Archive::applied`]. Must be called with the ledger locked.
    pub(crate) fn pause_evictions(&self) {
        self.applying.store(true, Ordering::Release);
    }

    /// Plans the archiving that an entry has made due. Call it after every entry, because batches differ
    /// between nodes.
    pub(crate) fn plan(&self, ledger: &mut Ledger) {
        if ledger.plan_archive(&self.limits.archive_policy()) {
            self.planned.store(true, Ordering::Release);
        }
    }

    /// Records that entries were applied. `certified` is true if they certified any blocks.
    pub(crate) fn applied(&self, ledger: &mut Ledger, certified: bool) {
        self.applying.store(false, Ordering::Release);
        self.leave(ledger);
        let loaded = self.loaded.swap(false, Ordering::AcqRel);
        let planned = self.planned.swap(false, Ordering::AcqRel);
        if certified || planned || loaded || ledger.has_supplements_to_merge() {
            self.wake_archiver(ledger);
        }
    }

    /// Wakes the archiver. If memory is full and it has a task, entries wait from now on: on a busy machine,
    /// many batches could be applied before it is scheduled.
    fn wake_archiver(&self, ledger: &Ledger) {
        self.due.notify_one();
        let idle = self.running.load(Ordering::Acquire) && !self.at_work.load(Ordering::Acquire);
        if idle && ledger.next_archive_task().is_some() {
            self.at_work.store(true, Ordering::Release);
        }
        self.measure(ledger);
    }

    /// Returns a future that waits for capacity for more entries, or `None` if there is capacity now.
    pub(crate) fn room(&self) -> Option<BoxFuture<'static, ()>> {
        if !*self.full.borrow() {
            return None;
        }
        self.waits.fetch_add(1, Ordering::Relaxed);
        let mut full = self.full.subscribe();
        Some(Box::pin(async move {
            // The wait can't fail, because the waiting state machine keeps the sender alive.
            let _ = full.wait_for(|full| !full).await;
        }))
    }

    /// Updates whether there is capacity for more entries.
    fn measure(&self, ledger: &Ledger) {
        let full = self.at_work.load(Ordering::Acquire) && self.limits.is_full(ledger.memory_usage());
        self.full
            .send_if_modified(|was| std::mem::replace(was, full) != full);
    }

    /// Evicts the epochs that wait for this, except those that have changed. No entry must be about to be
    /// applied.
    fn leave(&self, ledger: &mut Ledger) {
        let Some(PendingEviction { epochs, files, told }) = self.leaving.lock().take() else {
            return;
        };

        let mut evicted = Vec::new();
        for (archived, files) in epochs.iter().zip(files) {
            if ledger.evict(archived, files) {
                evicted.push(archived.epoch());
            }
        }
        let count = evicted.len();
        self.feed(ApplyEvent::Evicted {
            index: ledger.applied().unwrap_or(0),
            epochs: evicted,
        });

        // Drop this reference before replying, so that the archiver does the slow freeing of the books.
        // Sending fails only if it has stopped.
        drop(epochs);
        let _ = told.send(count);
    }

    /// Whether there is memory to load archived epochs for late values. Loaded epochs stay until they are
    /// corrected, and nothing else can free that memory.
    pub(crate) fn has_room_for_late(&self, ledger: &Ledger) -> bool {
        !self.limits.is_full_of_late(ledger.memory_usage())
    }

    fn is_applying(&self) -> bool {
        self.applying.load(Ordering::Acquire)
    }

    /// Records that the ledger was replaced from a snapshot.
    pub(crate) fn restored(&self, ledger: &mut Ledger) {
        self.plan(ledger);
        self.wake_archiver(ledger);
    }

    fn feed(&self, event: ApplyEvent) {
        if let Some(actors) = self.actors.upgrade() {
            self.backlog.add(event.bytes());
            // Sending fails only if the actors have stopped, as they do at shutdown.
            let _ = actors.send(event);
        }
    }

    /// What the files of single epochs and of rewrites since the last call count towards a snapshot, in
    /// bytes. Without one, a restart writes them again, and the files that they replace stay.
    pub(crate) fn take_written(&self) -> u64 {
        self.written.swap(0, Ordering::Relaxed)
    }

    /// Makes an epoch readable.
    pub(crate) async fn show(&self, epoch: Epoch) -> Result<(), AttachmentError> {
        let _alone = self.loading.lock().await;
        if let Some((archived, files)) = self.read_epoch(epoch).await? {
            let max = self.limits.cache_statements;
            threads::block_in_place(|| {
                let gone = self
                    .view
                    .write_cache()
                    .cache_archived(Arc::new(archived), &files, max);
                drop(gone);
            });
        }
        Ok(())
    }

    /// The energy that an asset received from and delivered to others in an epoch; see [`Ledger::exchanged`].
    /// For an archived epoch only this data is read, a fiftieth of the work.
    pub(crate) async fn exchanged(
        &self,
        epoch: Epoch,
        asset: &AssetId,
    ) -> Result<(i128, i128), AttachmentError> {
        let (statements, number, held) = {
            let ledger = self.view.read();
            let Some((statements, number)) =
                Source::statements(&ledger, epoch).zip(ledger.asset_number(asset))
            else {
                return Ok(ledger.exchanged(epoch, asset));
            };
            let held = self.hold(&statements);
            (statements, number, held)
        };
        let key = ExchangeKey {
            epoch,
            asset: number,
            table: statements.last().map_or(Digest::ZERO, Source::digest),
        };
        if let Some(known) = self.exchanged.lock().get(&key) {
            return Ok(*known);
        }
        let contents = self.read(&statements, AttachmentReader::Guest).await?;
        drop(held);
        let nets = threads::block_in_place(|| format::nets(epoch, &contents, number))?;
        let exchanged = self.view.read().exchanged_with(epoch, number, nets.into_iter());
        let mut remembered = self.exchanged.lock();
        if remembered.len() >= REMEMBERED {
            remembered.clear();
        }
        remembered.insert(key, exchanged);
        Ok(exchanged)
    }

    /// Protects files from deletion. The ledger must refer to them at this moment.
    fn hold(&self, tables: &[Source]) -> AttachmentGuard {
        self.attachments
            .hold(tables.iter().map(|table| table.file.name.clone()))
    }

    async fn read(
        &self,
        tables: &[Source],
        reader: AttachmentReader,
    ) -> Result<Vec<Content>, AttachmentError> {
        Source::read_all(tables, &self.attachments, &self.compact_tables, reader).await
    }
}

/// Converts a Raft attachment to the ledger's description of an archive file.
fn file(attachment: &Attachment) -> ArchiveFile {
    ArchiveFile {
        name: attachment.name.clone(),
        bytes: attachment.bytes,
        digest: Digest(attachment.digest),
    }
}

/// Decodes an archived epoch from its whole files, for tools that inspect a node's disk.
///
/// # Errors
/// The bytes are not valid archive files.
pub fn decode(
    epoch: Epoch,
    bounds: ledger::state::snapshot::Bounds,
    contents: &[Bytes],
) -> io::Result<ArchivedEpoch> {
    let tables = contents.iter().map(|content| group::content_of(epoch, content));
    format::decode(epoch, bounds, &tables.collect::<io::Result<Vec<_>>>()?)
}

#[cfg(test)]
mod tests;

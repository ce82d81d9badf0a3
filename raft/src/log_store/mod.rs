//! Adapts the write-ahead log to openraft: entries are readable once appended, and durable once the writer
//! confirms them.
//!
//! # Invariants
//!
//! - Changes enter the single queue of `wal::Writer` in the order in which openraft requested them, while the
//!   in-memory index changes immediately. An entry is never evicted from the cache before it is on disk.
//! - A vote is on disk before `save_vote` returns. `append` returns immediately, and its callback runs after
//!   the sync. Truncations and purges return immediately too: anything reported durable later follows them in
//!   the queue.
//! - `save_committed` doesn't wake the writer: the commit mark is written with the next batch, or after 100
//!   ms of idleness. After a crash the state machine is replayed to the last saved mark; for newer state a
//!   node must query the leader ([`crate::Replica::read_barrier`]).

mod index;
mod placeholder;
mod read;

use std::io;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;
use std::time::Duration;

use futures::{Stream, stream};
use openraft::OptionalSend;
use openraft::errors::LeaderChanged;
use openraft::storage::{IOFlushed, LeaderBoundedStreamError, LogState, RaftLogReader, RaftLogStorage};
use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};
use tokio::time::Instant;

use self::index::Index;
use crate::codec;
use crate::config::LogPolicy;
use crate::disk::Disk;
use crate::types::{Entry, LeaderId, LogId, TypeConfig, Vote};
use crate::wal::{self, Identity, Op, Writer, WriterHandle};

/// The target of the `TRACE` events that tell up to which entry a node knows its log to be committed.
pub const COMMITS: &str = "raft::commits";

/// A handle to the log; clones share it.
#[derive(Clone)]
pub(crate) struct LogStore {
    index: Arc<Mutex<Index>>,
    writer: WriterHandle,
    identity: Identity,
    /// The maximum payload size of one read, in bytes.
    chunk_bytes: usize,
    vote_write: Arc<Mutex<VoteWrite>>,
    /// Wakes its waiters whenever the writer has synced a batch.
    batch_synced: Arc<Notify>,
}

/// The latest write of a vote by this process.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) enum VoteWrite {
    #[default]
    Never,
    Running,
    Done {
        at: Instant,
        took: Duration,
    },
}

/// The callback for a disk failure.
pub(crate) type OnPoison = Box<dyn Fn(&io::Error) + Send>;

impl LogStore {
    /// Recovers the log and starts its writer. `new_disk` becomes the disk's id if it is empty.
    ///
    /// # Errors
    /// A disk error, or `InvalidData` with file and offset if the log is damaged or foreign.
    pub(crate) async fn open(
        disk: Arc<dyn Disk>,
        cluster: [u8; 32],
        node: u64,
        new_disk: u128,
        policy: &LogPolicy,
        on_poison: OnPoison,
    ) -> io::Result<LogStore> {
        let mut recovered = wal::recover(&disk, &cluster, node, wal::Purpose::Run).await?;
        let identity = recovered.identity.unwrap_or(Identity {
            cluster,
            node,
            disk: new_disk,
        });
        let index = Arc::new(Mutex::new(Index::new(&mut recovered, policy.cache_bytes)));

        let batch_synced = Arc::new(Notify::new());
        let on_written = {
            let index = Arc::clone(&index);
            let batch_synced = Arc::clone(&batch_synced);
            move |places| {
                index.lock().written(places);
                batch_synced.notify_waiters();
            }
        };

        let (writer, task) = Writer::open(
            Arc::clone(&disk),
            identity,
            policy.segment_bytes,
            &mut recovered,
            Box::new(on_written),
            on_poison,
        )
        .await?;
        disk.run_writer(Box::pin(task))?;
        Ok(LogStore {
            index,
            writer,
            identity,
            chunk_bytes: policy.max_batch_bytes,
            vote_write: Arc::default(),
            batch_synced,
        })
    }

    pub(crate) fn vote_write(&self) -> VoteWrite {
        *self.vote_write.lock()
    }

    /// The last index to purge so that about `bytes` remain up to `last`; `None` if the log is within that
    /// size.
    pub(crate) fn beyond(&self, last: u64, bytes: usize) -> Option<u64> {
        self.index.lock().beyond(last, bytes)
    }

    /// The payload size of the cached entries, in bytes.
    #[cfg(test)]
    pub(crate) fn cached_bytes(&self) -> usize {
        self.index.lock().cached_bytes
    }

    /// Whether the log has never had an entry.
    pub(crate) fn is_empty(&self) -> bool {
        self.index.lock().last_log_id().is_none()
    }

    /// Whether the log has this entry.
    pub(crate) fn contains(&self, log_id: LogId) -> bool {
        self.index.lock().contains(log_id)
    }

    /// Entry 0, if it is readable and at most a leader's blank entry follows it.
    pub(crate) async fn founding_entry(&self) -> Option<Entry> {
        let last = self.index.lock().last_log_id()?;
        if last.index() > 1 {
            return None;
        }
        self.read(0, 1, usize::MAX).await.ok()?.pop()
    }

    /// Refuses a log that doesn't connect to the newest snapshot, which covers entries up to `covered`.
    pub(crate) fn check_snapshot(&self, covered: Option<LogId>) -> io::Result<()> {
        match self.index.lock().purged().map(|purged| purged.index()) {
            Some(purged) if Some(purged) > covered.map(|last| last.index()) => Err(io::Error::new(
                io::ErrorKind::InvalidData,
                format!(
                    "the snapshot that covers entry {purged} is missing from snapshot/: put it back, or replace this node"
                ),
            )),
            _ => Ok(()),
        }
    }

    /// The durable vote, and the last entry known to be committed.
    pub(crate) fn vote_and_committed(&self) -> (Option<Vote>, Option<LogId>) {
        let index = self.index.lock();
        (index.vote, index.committed)
    }

    /// The cluster, node and disk that the log belongs to.
    pub(crate) fn identity(&self) -> &Identity {
        &self.identity
    }

    /// Waits until all log operations queued so far are durable.
    ///
    /// # Errors
    /// Returns the error that prevents the queued operations from becoming durable.
    pub(crate) async fn flush(&self) -> io::Result<()> {
        let (tx, rx) = oneshot::channel();
        self.writer.send(Op::Flush(tx))?;
        rx.await.map_err(|_| gone())?
    }

    /// Waits until an entry is on disk, or is no longer in the log. Unlike [`LogStore::flush`], it doesn't
    /// wait for later entries. It never returns if the entry's write fails, which stops the replica.
    pub(crate) async fn wait_until_synced(&self, log_id: LogId) {
        loop {
            // Subscribe first, or a sync between the check and the wait would be missed.
            let next_sync = self.batch_synced.notified();
            if !self.index.lock().awaits_sync(log_id) {
                return;
            }
            next_sync.await;
        }
    }

    /// Makes everything queued durable, commit mark included, and stops the writer.
    ///
    /// # Errors
    /// Returns the error that prevents the queued operations from becoming durable.
    pub(crate) async fn close(&self) -> io::Result<()> {
        let (tx, rx) = oneshot::channel();
        self.writer.send(Op::Close(tx))?;
        rx.await.map_err(|_| gone())?
    }

    /// Makes the record of the log's end durable.
    pub(crate) async fn sync_end(&self) -> io::Result<()> {
        self.writer.end_file.sync().await
    }

    /// The first of these consecutive entries, up to about `max_bytes` but at least one.
    /// [Placeholders](placeholder) are read from the log.
    ///
    /// # Errors
    /// A disk error, or the log no longer has an entry.
    pub(crate) async fn first_batch(&self, entries: &[Entry], max_bytes: usize) -> io::Result<Vec<Entry>> {
        let Some(first) = entries.first() else {
            return Ok(Vec::new());
        };
        if !placeholder::is(first) {
            let mut bytes = 0;
            let fitting = entries.iter().take_while(|entry| {
                bytes += codec::entry_bytes(entry);
                bytes <= max_bytes && !placeholder::is(entry)
            });
            return Ok(entries[..fitting.count().max(1)].to_vec());
        }
        let start = first.log_id.index();
        let batch = self.read(start, start + entries.len() as u64, max_bytes).await?;
        let differs = batch
            .iter()
            .zip(entries)
            .any(|(read, wanted)| read.log_id != wanted.log_id);
        if batch.is_empty() || differs {
            return Err(io::Error::other(format!(
                "the log lacks committed entries from index {start} on"
            )));
        }
        Ok(batch)
    }

    /// The entries of a range that exist, up to about `max_bytes` of payload but at least one.
    pub(crate) async fn read(&self, start: u64, end: u64, max_bytes: usize) -> io::Result<Vec<Entry>> {
        let found = self.index.lock().find(start, end, max_bytes);
        read::load(found).await
    }
}

fn gone() -> io::Error {
    io::Error::other("the log's writer has stopped")
}

/// A range as `start..end`.
fn bounds(range: &impl RangeBounds<u64>) -> (u64, u64) {
    let start = match range.start_bound() {
        Bound::Included(start) => *start,
        Bound::Excluded(before) => before.saturating_add(1),
        Bound::Unbounded => 0,
    };
    let end = match range.end_bound() {
        Bound::Included(last) => last.saturating_add(1),
        Bound::Excluded(end) => *end,
        Bound::Unbounded => u64::MAX,
    };
    (start, end)
}

impl RaftLogReader<TypeConfig> for LogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + std::fmt::Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> io::Result<Vec<Entry>> {
        let (start, end) = bounds(&range);
        self.read(start, end, usize::MAX).await
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        self.read(start, end, self.chunk_bytes).await
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        Ok(self.index.lock().vote)
    }

    /// Yields [placeholders](placeholder). openraft calls this only to pass entries on to the applier.
    async fn entries_stream<RB>(&mut self, range: RB) -> impl Stream<Item = io::Result<Entry>> + OptionalSend
    where
        RB: RangeBounds<u64> + Clone + std::fmt::Debug + OptionalSend,
    {
        let (start, end) = bounds(&range);
        let entries = self.index.lock().placeholders(start, end);
        let entries: Vec<io::Result<Entry>> = entries.into_iter().map(Ok).collect();
        stream::iter(entries)
    }

    async fn leader_bounded_stream<RB>(
        &mut self,
        leader: LeaderId,
        range: RB,
    ) -> impl Stream<Item = Result<Entry, LeaderBoundedStreamError<TypeConfig>>> + OptionalSend
    where
        RB: RangeBounds<u64> + Clone + std::fmt::Debug + OptionalSend,
    {
        let (start, end) = bounds(&range);
        let log = self.clone();
        Box::pin(chunks(start, move |next| {
            let log = log.clone();
            async move {
                let leads =
                    |vote: Option<Vote>| vote.is_some_and(|vote| vote.leader_id == leader && vote.committed);
                let check = || {
                    let vote = log.index.lock().vote;
                    if leads(vote) {
                        Ok(())
                    } else {
                        Err(LeaderChanged::new(leader, vote))
                    }
                };
                check()?;
                let entries = log.read(next, end, log.chunk_bytes).await?;
                // Check again: if the leader changed during the read, the entries may be another leader's.
                check()?;
                Ok::<_, LeaderBoundedStreamError<TypeConfig>>(entries)
            }
        }))
    }
}

/// Streams entries from `start` on, chunk by chunk, until a chunk is empty or fails.
fn chunks<E, F>(start: u64, read: impl Fn(u64) -> F) -> impl Stream<Item = Result<Entry, E>>
where
    F: Future<Output = Result<Vec<Entry>, E>>,
{
    let state = (Some(start), Vec::new().into_iter(), read);
    stream::unfold(state, |(mut next, mut chunk, read)| async move {
        loop {
            if let Some(entry) = chunk.next() {
                return Some((Ok(entry), (next, chunk, read)));
            }
            match read(next?).await {
                Ok(entries) => {
                    next = Some(entries.last()?.log_id.index() + 1);
                    chunk = entries.into_iter();
                }
                Err(error) => return Some((Err(error), (None, chunk, read))),
            }
        }
    })
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = LogStore;

    async fn get_log_state(&mut self) -> io::Result<LogState<TypeConfig>> {
        let index = self.index.lock();
        Ok(LogState {
            last_purged_log_id: index.purged(),
            last_log_id: index.last_log_id(),
        })
    }

    async fn get_log_reader(&mut self) -> LogStore {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        let (tx, rx) = oneshot::channel();
        let began = Instant::now();
        *self.vote_write.lock() = VoteWrite::Running;
        self.writer.send(Op::Vote(*vote, tx))?;
        rx.await.map_err(|_| gone())??;
        let at = Instant::now();
        let took = began.elapsed();
        *self.vote_write.lock() = VoteWrite::Done { at, took };
        self.index.lock().vote = Some(*vote);
        Ok(())
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        let Some(committed) = committed else { return Ok(()) };
        self.index.lock().committed = Some(committed);
        tracing::trace!(
            target: COMMITS,
            index = committed.index(),
            term = committed.leader_id.term,
            leader = committed.leader_id.node_id,
        );
        self.writer.committed(committed)
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        Ok(self.index.lock().committed)
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<Entry> = entries.into_iter().collect();
        self.index.lock().append(&entries)?;
        self.writer.append(entries, callback).await
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        self.index.lock().truncate_after(last);
        self.writer.send(Op::Truncate(last))
    }

    async fn purge(&mut self, upto: LogId) -> io::Result<()> {
        self.index.lock().purge(upto);
        self.writer.send(Op::Purge(upto))
    }
}

//! The log's only writer: drains the queue, writes it as one batch with one sync, and notifies the waiters.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use openraft::storage::IOFlushed;
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::task::JoinHandle;

use super::end::{End, EndRecorder};
use super::extent::Extent;
use super::frame::{self, FRAME_OVERHEAD};
use super::record::{Checkpoint, Record};
use super::recovery::LiveSegment;
use super::segment::{self, FrameLocation, Identity, Segment};
use super::{DIR, Recovered};
use crate::codec;
use crate::disk::{Disk, DiskFile};
use crate::types::{Entry, LogId, TypeConfig, Vote};

/// The maximum number of bytes collected for one batch. The rest is left for the next batch.
const BATCH_BYTES: usize = 8 << 20;

/// The maximum bytes of entries waiting to be written. Followers can commit without the leader's disk, so a
/// slow leader would run out of memory. Blocked here, it stops sending heartbeats and is replaced.
const UNWRITTEN_BYTES: u32 = 64 << 20;

/// The number of zero bytes written and synced at once when a segment is prepared.
const PREPARE_BYTES: u64 = 1 << 20;

/// Roughly how long a commit mark waits for a batch before it is written alone.
const COMMIT_LINGER: Duration = Duration::from_millis(100);

/// A request to the writer.
pub(crate) enum Op {
    Vote(Vote, oneshot::Sender<io::Result<()>>),
    /// Appends entries, which hold their queue capacity until they are written.
    Append(
        Vec<Entry>,
        IOFlushed<TypeConfig>,
        #[expect(dead_code, reason = "it is given back when it is dropped")] OwnedSemaphorePermit,
    ),
    /// Removes the entries after this one.
    Truncate(Option<LogId>),
    /// Removes the entries up to and including this one.
    Purge(LogId),
    /// Responds once all earlier operations are durable.
    Flush(oneshot::Sender<io::Result<()>>),
    /// Responds like `Flush`, after which the writer has stopped and no longer accesses the disk.
    Close(oneshot::Sender<io::Result<()>>),
}

/// The callback for written entries, which may then be evicted from the cache.
pub(crate) type OnWritten = Box<dyn Fn(Vec<(LogId, FrameLocation)>) + Send>;

/// The callback for a disk failure.
pub(crate) type OnPoison = Box<dyn Fn(&io::Error) + Send>;

/// Reports the first disk failure of the writer or of the task that prepares its spare segment.
#[derive(Clone)]
struct Poison(Arc<Mutex<Option<OnPoison>>>);

impl Poison {
    fn report(&self, error: &io::Error) {
        let callback = self.0.lock().take();
        if let Some(callback) = callback {
            callback(error);
        }
    }

    /// Fails if a failure has been reported.
    fn check(&self) -> io::Result<()> {
        if self.0.lock().is_some() {
            Ok(())
        } else {
            Err(io::Error::other("an earlier sync of the log has failed"))
        }
    }
}

/// The writing end of the log.
pub(crate) struct Writer {
    disk: Arc<dyn Disk>,
    identity: Identity,
    segment_bytes: u64,
    /// The state for the next segment's checkpoint.
    state: Checkpoint,
    marks: Marks,
    /// The number of changes taken from the queue.
    received: u64,
    /// Whether there is a commit mark that no batch has written yet.
    unsaved_commit: bool,
    /// The index of the last entry written since the log was opened.
    last_written: Option<u64>,
    /// The segments, oldest first. Writes go to the last one.
    segments: VecDeque<LiveSegment>,
    /// The extent of the segments according to the manifest.
    extent: Option<Extent>,
    end: EndRecorder,
    offset: u64,
    next_segment: u64,
    next_seq: u64,
    spare: Option<JoinHandle<Result<Spare, Unprepared>>>,
    on_written: OnWritten,
    poison: Poison,
}

/// A file of zeros, ready to become a segment.
struct Spare {
    path: String,
    file: Arc<dyn DiskFile>,
}

/// Why a spare segment could not be prepared.
enum Unprepared {
    /// A possibly temporary failure, such as a lack of space or file descriptors.
    Refused(io::Error),
    /// A sync failed: the disk is not to be trusted any more.
    Unsynced(io::Error),
}

impl From<Unprepared> for io::Error {
    fn from(why: Unprepared) -> Self {
        let (Unprepared::Refused(error) | Unprepared::Unsynced(error)) = why;
        error
    }
}

/// The newest commit mark, kept outside the queue so that it doesn't wake the writer. It is ordered after the
/// changes queued before it, so that it never reaches the disk before its entries.
type Marks = Arc<Mutex<Mark>>;

#[derive(Default)]
struct Mark {
    /// The number of changes queued so far.
    sent: u64,
    /// The commit mark and the number of changes queued before it.
    committed: Option<(u64, LogId)>,
}

/// A handle to the writer's queue. The writer stops when it is closed or the last handle is dropped.
#[derive(Clone)]
pub(crate) struct WriterHandle {
    queue: mpsc::UnboundedSender<Op>,
    marks: Marks,
    /// The remaining queue capacity for entries, in bytes.
    room: Arc<Semaphore>,
    /// The record of the log's end, which the writer never syncs.
    pub(crate) end_file: Arc<dyn DiskFile>,
}

impl WriterHandle {
    /// Queues entries, waiting for capacity if necessary.
    pub(crate) async fn append(&self, entries: Vec<Entry>, flushed: IOFlushed<TypeConfig>) -> io::Result<()> {
        let bytes: usize = entries.iter().map(codec::entry_bytes).sum();
        let bytes = u32::try_from(bytes).map_or(UNWRITTEN_BYTES, |bytes| bytes.min(UNWRITTEN_BYTES));
        let room = Arc::clone(&self.room).acquire_many_owned(bytes).await;
        self.send(Op::Append(entries, flushed, room.map_err(io::Error::other)?))
    }

    /// Queues a change. All changes except entries are small, and openraft waits for votes.
    pub(crate) fn send(&self, op: Op) -> io::Result<()> {
        // Count the change before queueing it, so that a concurrent commit mark is never written ahead of it.
        self.marks.lock().sent += 1;
        self.queue
            .send(op)
            .map_err(|_| io::Error::other("the log's writer has stopped"))
    }

    /// Sets the commit mark, replacing the previous one.
    pub(crate) fn committed(&self, log_id: LogId) -> io::Result<()> {
        let mut marks = self.marks.lock();
        marks.committed = Some((marks.sent, log_id));
        if self.queue.is_closed() {
            return Err(io::Error::other("the log's writer has stopped"));
        }
        Ok(())
    }
}

impl Writer {
    /// Starts a new segment after the recovered log. Returns the writer's queue and the task to run.
    pub(crate) async fn open(
        disk: Arc<dyn Disk>,
        identity: Identity,
        segment_bytes: u64,
        recovered: &mut Recovered,
        on_written: OnWritten,
        on_poison: OnPoison,
    ) -> io::Result<(WriterHandle, impl Future<Output = ()> + Send + 'static)> {
        let mut writer = Writer {
            end: EndRecorder::open(&*disk).await?,
            disk,
            identity,
            segment_bytes,
            state: recovered.state.clone(),
            marks: Marks::default(),
            received: 0,
            unsaved_commit: false,
            last_written: None,
            segments: std::mem::take(&mut recovered.segments),
            extent: recovered.extent.take().and_then(|check| check.recorded),
            offset: 0,
            next_segment: recovered.next_segment,
            next_seq: recovered.next_seq,
            spare: None,
            on_written,
            poison: Poison(Arc::new(Mutex::new(Some(on_poison)))),
        };
        writer.rotate().await?;
        let (tx, rx) = mpsc::unbounded_channel();
        let handle = WriterHandle {
            queue: tx,
            end_file: Arc::clone(&writer.end.file),
            marks: Arc::clone(&writer.marks),
            room: Arc::new(Semaphore::new(UNWRITTEN_BYTES as usize)),
        };
        Ok((handle, writer.run(rx)))
    }

    async fn run(mut self, mut queue: mpsc::UnboundedReceiver<Op>) {
        loop {
            let first = if self.awaits_commit() || self.end.pending.is_some() {
                tokio::time::timeout(COMMIT_LINGER, queue.recv()).await
            } else {
                Ok(queue.recv().await)
            };
            let (ops, close) = match first {
                Ok(None) => break,
                Ok(Some(first)) => {
                    let (ops, close) = gather(first, &mut queue);
                    self.received += ops.len() as u64;
                    (ops, close)
                }
                // No batch arrived in time to carry the commit mark, so write the mark alone.
                Err(_) if self.take_mark() => (vec![Op::Flush(oneshot::channel().0)], None),
                Err(_) => (Vec::new(), None),
            };
            let mut result = if ops.is_empty() {
                Ok(())
            } else {
                self.write(ops).await
            };
            if self.end.is_due() || close.is_some() || result.is_err() {
                let recorded = self.end.write().await;
                result = result.and_then(|()| recorded.inspect_err(|error| self.poison.report(error)));
            }
            if let Err(error) = result {
                self.drop_spare().await;
                return poisoned(error, close, queue).await;
            }
            if let Some(closed) = close {
                self.drop_spare().await;
                // Sending fails only if the caller has stopped waiting.
                let _ = closed.send(Ok(()));
                return;
            }
        }
        // All handles were dropped without a close. As in a crash, the last commit mark may be lost.
        self.drop_spare().await;
    }

    /// Whether a commit mark is unsaved, or is expected because written entries are not committed yet.
    fn awaits_commit(&self) -> bool {
        self.unsaved_commit || self.last_written > self.state.committed.map(|committed| committed.index())
    }

    /// Adopts a new commit mark if all earlier changes are written or in the current batch. Returns whether a
    /// mark is unsaved.
    fn take_mark(&mut self) -> bool {
        let mut marks = self.marks.lock();
        if let Some((before, log_id)) = marks.committed
            && before <= self.received
        {
            marks.committed = None;
            self.unsaved_commit |= self.state.committed != Some(log_id);
            self.state.committed = Some(log_id);
        }
        self.unsaved_commit
    }

    async fn drop_spare(&mut self) {
        if let Some(task) = self.spare.take() {
            task.abort();
            // Wait until the task has really ended; its result doesn't matter.
            let _ = task.await;
        }
    }

    /// Writes and syncs one batch, then notifies the waiters.
    async fn write(&mut self, ops: Vec<Op>) -> io::Result<()> {
        let result = self
            .write_records(&ops)
            .await
            .map(|written| (self.on_written)(written));
        if let Err(error) = &result {
            self.poison.report(error);
        }
        let mut purged = false;
        for op in ops {
            purged |= matches!(op, Op::Purge(_));
            complete(op, result.as_ref().err());
        }
        result?;
        if purged {
            self.unlink()
                .await
                .inspect_err(|error| self.poison.report(error))?;
        }
        Ok(())
    }

    async fn write_records(&mut self, ops: &[Op]) -> io::Result<Vec<(LogId, FrameLocation)>> {
        self.poison.check()?;

        let bytes = ops.iter().map(op_bytes).sum::<usize>() + 128;
        let used = self.offset > segment::UNUSED_BYTES;
        if used && self.offset + bytes as u64 > self.segment_bytes {
            self.rotate().await?;
        }
        // Take the commit mark only after the rotation. The new segment's checkpoint is synced before this
        // batch, so it must not mark the batch's entries as committed.
        self.take_mark();

        let mut batch = Batch {
            buffer: BytesMut::with_capacity(bytes),
            base: self.offset,
            seq: self.next_seq,
            segment: Arc::clone(&self.current().segment),
        };
        let mut written = Vec::new();
        for op in ops {
            match op {
                Op::Vote(vote, _) => {
                    batch.put(&Record::Vote(*vote));
                    self.state.vote = Some(*vote);
                }
                Op::Append(entries, ..) => {
                    for entry in entries {
                        let place = batch.put(&Record::Entry(entry.clone()));
                        written.push((entry.log_id, place));
                        self.last_written = Some(entry.log_id.index());
                    }
                }
                Op::Truncate(last) => {
                    batch.put(&Record::Truncate(*last));
                    self.last_written = last.map(|last| last.index());
                }
                Op::Purge(upto) => {
                    batch.put(&Record::Purge(*upto));
                    self.state.purged = Some(*upto);
                }
                Op::Flush(_) | Op::Close(_) => {}
            }
        }
        let ride = !batch.buffer.is_empty() || ops.iter().any(|op| matches!(op, Op::Flush(_)));
        if self.unsaved_commit
            && ride
            && let Some(committed) = self.state.committed
        {
            batch.put(&Record::Committed(committed));
            self.unsaved_commit = false;
        }
        if batch.buffer.is_empty() {
            return Ok(written);
        }

        let file = Arc::clone(&self.current().segment.file);
        self.next_seq = batch.seq;
        self.offset += batch.buffer.len() as u64;
        file.write_and_sync(batch.base, batch.buffer.freeze()).await?;
        self.note_end();
        if let Some((log_id, _)) = written.iter().max_by_key(|(log_id, _)| log_id.index()) {
            let kept = self.current();
            kept.last_index = kept.last_index.max(Some(log_id.index()));
        }
        // Only a batch larger than a whole segment makes the file grow.
        if self.offset > self.segment_bytes {
            self.record_extent(0).await?;
        }
        Ok(written)
    }

    /// Notes that everything written so far is synced.
    fn note_end(&mut self) {
        self.end.pending = Some(End {
            segment: self.next_segment - 1,
            offset: self.offset,
        });
    }

    /// Records the segments in the manifest, except for the `obsolete` oldest ones.
    async fn record_extent(&mut self, obsolete: usize) -> io::Result<()> {
        let extent = Extent {
            oldest: self.segments[obsolete].segment.id,
            newest: self.next_segment - 1,
            bytes: self.offset.max(self.segment_bytes),
        };
        extent.write(&*self.disk, &mut self.extent).await
    }

    fn current(&mut self) -> &mut LiveSegment {
        // `open` creates the first segment, so there always is one.
        self.segments
            .back_mut()
            .expect("a log has a segment from its opening on")
    }

    /// Starts the next segment. The previous segment is fully synced.
    async fn rotate(&mut self) -> io::Result<()> {
        let id = self.next_segment;
        let ahead = match self.spare.take() {
            Some(task) => Some(task.await.map_err(io::Error::other)?),
            None => None,
        };
        let spare = match ahead {
            Some(Ok(spare)) => spare,
            Some(Err(Unprepared::Unsynced(error))) => return Err(error),
            Some(Err(Unprepared::Refused(_))) | None => {
                prepare(Arc::clone(&self.disk), id, self.segment_bytes).await?
            }
        };
        let salt = self.identity.salt(id);
        let mut head = segment::encode_head(&self.identity, id, self.next_seq);
        let base = head.len() as u64;
        let checkpoint = Record::Checkpoint(self.state.clone());
        frame::put(&mut head, salt, self.next_seq, base, &checkpoint);
        let offset = head.len() as u64;
        spare.file.write_and_sync(0, head.freeze()).await?;

        let segment = Segment {
            id,
            salt,
            file: spare.file,
        };
        self.disk.rename(&spare.path, &segment.path()).await?;
        self.disk.sync_dir(DIR).await?;

        self.segments.push_back(LiveSegment {
            segment: Arc::new(segment),
            last_index: None,
        });
        self.offset = offset;
        self.next_segment = id + 1;
        self.next_seq += 1;
        self.unsaved_commit = false;
        self.record_extent(0).await?;
        self.note_end();
        self.end.write().await?;
        self.prepare_spare();
        Ok(())
    }

    /// Prepares the next segment in the background. A failed sync is reported at once, since the next
    /// rotation may be weeks away.
    fn prepare_spare(&mut self) {
        let preparing = prepare(Arc::clone(&self.disk), self.next_segment, self.segment_bytes);
        let poison = self.poison.clone();

        self.spare = Some(tokio::spawn(async move {
            let prepared = preparing.await;
            if let Err(Unprepared::Unsynced(error)) = &prepared {
                poison.report(error);
            }
            prepared
        }));
    }

    /// Removes the segments fully covered by a synced purge, oldest first. Each removal is durable before the
    /// next, because a crash must not restore a segment without its successor.
    async fn unlink(&mut self) -> io::Result<()> {
        let purged = self.state.purged.map(|purged| purged.index());
        let older = self.segments.range(..self.segments.len() - 1);
        let obsolete = older.take_while(|kept| kept.last_index <= purged).count();
        if obsolete > 0 {
            self.record_extent(obsolete).await?;
        }
        for _ in 0..obsolete {
            let Some(kept) = self.segments.front() else { break };
            let path = kept.segment.path();
            // A failed removal only wastes space, and is retried at the next purge.
            if let Err(error) = self.disk.remove(&path).await {
                tracing::warn!(%path, %error, "can't remove a purged segment");
                break;
            }
            self.disk.sync_dir(DIR).await?;
            self.segments.pop_front();
        }
        Ok(())
    }
}

/// A batch being assembled.
struct Batch {
    buffer: BytesMut,
    /// The batch's offset in the segment.
    base: u64,
    seq: u64,
    segment: Arc<Segment>,
}

impl Batch {
    fn put(&mut self, record: &Record) -> FrameLocation {
        let offset = self.base + self.buffer.len() as u64;
        let len = frame::put(&mut self.buffer, self.segment.salt, self.seq, self.base, record);
        self.seq += 1;
        // A frame holds one payload, whose size the configuration limits to far below 4 GiB.
        let len = u32::try_from(len).expect("a frame fits 32 bits");
        FrameLocation {
            segment: Arc::clone(&self.segment),
            offset,
            len,
        }
    }
}

/// Creates or resumes a zero-filled file. Its name need not be durable; the rename's directory sync covers
/// it.
async fn prepare(disk: Arc<dyn Disk>, id: u64, bytes: u64) -> Result<Spare, Unprepared> {
    let path = format!("{DIR}/{id:016x}.spare");
    let file = disk.open(&path, true).await.map_err(Unprepared::Refused)?;
    // Allocate and sync in small steps, because one large sync would delay the log's own syncs.
    let mut end = 0;
    while end < bytes {
        end = (end + PREPARE_BYTES).min(bytes);
        file.allocate(end).await.map_err(Unprepared::Refused)?;
        file.sync().await.map_err(Unprepared::Unsynced)?;
    }
    Ok(Spare { path, file })
}

/// Drains the queue, up to a full batch or a close request.
fn gather(
    first: Op,
    queue: &mut mpsc::UnboundedReceiver<Op>,
) -> (Vec<Op>, Option<oneshot::Sender<io::Result<()>>>) {
    let mut bytes = 0;
    let mut ops = Vec::new();
    let mut next = Some(first);
    while let Some(op) = next {
        if let Op::Close(closed) = op {
            ops.push(Op::Flush(oneshot::channel().0));
            return (ops, Some(closed));
        }
        bytes += op_bytes(&op);
        ops.push(op);
        next = if bytes < BATCH_BYTES {
            queue.try_recv().ok()
        } else {
            None
        };
    }
    (ops, None)
}

fn op_bytes(op: &Op) -> usize {
    match op {
        Op::Append(entries, ..) => entries
            .iter()
            .map(|entry| codec::entry_bytes(entry) + FRAME_OVERHEAD + 1)
            .sum(),
        _ => 64,
    }
}

fn complete(op: Op, error: Option<&io::Error>) {
    let result = match error {
        None => Ok(()),
        Some(error) => Err(copy(error)),
    };
    match op {
        // Sending fails only if the caller has stopped waiting.
        Op::Vote(_, tx) | Op::Flush(tx) | Op::Close(tx) => drop(tx.send(result)),
        Op::Append(_, flushed, _) => flushed.io_completed(result),
        Op::Truncate(_) | Op::Purge(_) => {}
    }
}

/// Fails all further operations until the writer is closed.
async fn poisoned(
    error: io::Error,
    close: Option<oneshot::Sender<io::Result<()>>>,
    mut queue: mpsc::UnboundedReceiver<Op>,
) {
    let mut next = match close {
        Some(closed) => Some(Op::Close(closed)),
        None => queue.recv().await,
    };
    while let Some(op) = next {
        let last = matches!(op, Op::Close(_));
        complete(op, Some(&error));
        next = if last { None } else { queue.recv().await };
    }
}

fn copy(error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), error.to_string())
}

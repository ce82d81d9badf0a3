//! The [`StateMachine`] trait, which interprets committed payloads. Users of this crate implement it.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;

use crate::attachments::{Attachment, AttachmentError, Attachments};
use crate::checkpoint::{Forger, Position, SnapshotVerifier};

/// A committed entry, as passed to the state machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Committed {
    /// The log index. Indexes are consecutive and start at 0; the first entry of a group is a membership.
    pub index: u64,
    /// The term of the leader that appended the entry.
    pub term: u64,
    /// The id of that leader. Within a term, a leader with a higher id may supersede one that has committed
    /// nothing (openraft orders leaders by term and id), so only the pair identifies a leadership.
    pub leader: u64,
    /// The entry's content.
    pub payload: Payload,
}

/// The payload of a log entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Payload {
    /// The no-op entry that a new leader appends first.
    Blank,
    /// Data proposed by the application.
    App(Bytes),
    /// The voters from this index on: one set, or two while a change is under way, when a majority of each
    /// is needed.
    Membership(Vec<BTreeSet<u64>>),
}

/// Encodes a state, passing each chunk to a callback.
pub type Encode = dyn FnOnce(&mut dyn FnMut(Bytes)) + Send;

/// A state captured at one log index, still to be encoded.
pub struct Capture {
    /// Encodes the state, passing each chunk to a callback that may block. It runs while entries are applied,
    /// so it must own its data.
    pub encode: Box<Encode>,
    /// The files that the state refers to, all of them durable.
    pub attachments: Vec<Attachment>,
}

impl Capture {
    /// A capture that refers to no files.
    pub fn new(encode: impl FnOnce() -> Bytes + Send + 'static) -> Capture {
        Capture {
            encode: Box::new(|give| give(encode())),
            attachments: Vec::new(),
        }
    }
}

/// The state machine can't be restored from a snapshot.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct RestoreError(pub String);

/// The application's replicated state, to which committed entries are applied.
///
/// The same entries in the same order must give the same state on every node: no clock, no randomness, no
/// I/O, no panic on any bytes. A refusal is a result like any other; `apply` can't fail.
pub trait StateMachine: Send + 'static {
    /// Backpressure: returns a future that resolves when the state machine can take more entries, or `None`
    /// if it already can. The future must not depend on further entries being applied.
    fn room(&mut self) -> Option<BoxFuture<'static, ()>> {
        None
    }

    /// Loads the data that the next batch needs from files, since `apply` can't do I/O. Returns `None` if
    /// there is nothing to load.
    ///
    /// If the future returns [`AttachmentError::Damaged`], the entries wait: the call is repeated once the
    /// file is repaired, unless a peer's snapshot has replaced them by then. Any other error stops the
    /// replica.
    fn prepare(&mut self, batch: &[Committed]) -> Option<BoxFuture<'static, Result<(), AttachmentError>>> {
        let _ = batch;
        None
    }

    /// Applies committed entries in log order, each exactly once between two calls of `restore`. After a
    /// restart, entries are replayed from after the newest snapshot, or from index 0, so side effects outside
    /// the state must tolerate repetition.
    fn apply(&mut self, batch: Vec<Committed>);

    /// Work since the last call that the entries' sizes don't reflect, as bytes of log that take equally long
    /// to apply. It counts towards the next snapshot, so that short but expensive entries don't make a
    /// restart slow. A batch counts for one snapshot at most.
    fn take_extra_work(&mut self) -> u64 {
        0
    }

    /// Whether a snapshot should end at the last applied entry. A member that installs a snapshot skips its
    /// entries, so return `false` while every member should still apply them. The snapshot is postponed only
    /// up to a limit.
    fn is_settled(&self) -> bool {
        true
    }

    /// Captures the state after the last applied entry. This call blocks `apply`; the returned encoder runs
    /// concurrently with it.
    fn snapshot(&mut self) -> Capture;

    /// Replaces the state by that of a snapshot, whose last applied entry has this index. The next entry
    /// applied is `index + 1`.
    ///
    /// # Errors
    /// The bytes are not a snapshot of this machine: the replica stops with a machine fault.
    fn restore(&mut self, snapshot: Bytes, index: u64) -> Result<(), RestoreError>;

    /// Like [`StateMachine::restore`], with the snapshot's whole position. The replica calls this one.
    ///
    /// # Errors
    /// As [`StateMachine::restore`].
    fn restore_at(&mut self, snapshot: Bytes, position: &Position) -> Result<(), RestoreError> {
        self.restore(snapshot, position.index())
    }

    /// Called when a snapshot is due. If it returns `true`, the replica takes none: the application has a
    /// checkpoint appended to the log, and passes the state there to [`crate::Replica::save_snapshot`]. The
    /// request is repeated only after another interval.
    fn request_checkpoint(&mut self) -> bool {
        false
    }

    /// Whether an entry is a checkpoint, and therefore ends its batch. Earlier entries may not be applied
    /// yet.
    fn is_checkpoint(&self, entry: &Committed) -> bool {
        let _ = entry;
        false
    }

    /// Called right after a checkpoint was applied, so that the state can be captured.
    fn checkpoint(&mut self, position: Position) {
        let _ = position;
    }

    /// The check of the peers' snapshots. Without one, all are accepted. Called once, at startup.
    fn verifier(&self) -> Option<Arc<dyn SnapshotVerifier>> {
        None
    }

    /// For tests and the simulator. Called once, at startup.
    fn forger(&self) -> Option<Arc<dyn Forger>> {
        None
    }

    /// The store of the files that snapshots refer to. Called once, at startup.
    fn attachments(&self) -> Option<Attachments> {
        None
    }

    /// The names of the files that the state refers to now. Others are removed, once no snapshot refers to
    /// them.
    fn attached(&self) -> BTreeSet<String> {
        BTreeSet::new()
    }
}

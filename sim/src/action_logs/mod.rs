//! Records what Raft does in a run: each node's action log over time, and the messages between the nodes.
//!
//! The entries and votes are read from the nodes' disks. The messages, the commits and the ledger's refusals
//! come from the `TRACE` events that a real node logs too. The recording only watches: nothing of it enters
//! the trace's hash, and a run that nobody looks at records nothing.

mod content;
mod disk_watch;
mod entry;
mod events;
mod message;
#[cfg(test)]
pub(crate) mod tests;
mod windows;
mod wires;

use std::cell::RefCell;
use std::collections::BTreeMap;

use checkers::wal::{DiskView, Leader};

pub(crate) use self::content::{EntryKind, Part, PartKind, TEST_WRITE_EPOCH};
use self::disk_watch::DiskWatch;
pub(crate) use self::entry::{Entries, Entry, NoEffect, RemovalCause, StoredCopy};
pub(crate) use self::events::layer;
pub(crate) use self::message::{Delivery, Message, index_range};
pub(crate) use self::windows::Gaps;
pub(crate) use self::wires::Socket;
use self::wires::Wires;

thread_local! {
    static CURRENT: RefCell<Option<Recorder>> = const { RefCell::new(None) };
}

/// What has been recorded of a run.
#[derive(Clone, Debug, Default)]
pub(crate) struct Recording {
    pub(crate) entries: Entries,
    /// In chronological order.
    pub(crate) votes: Vec<StoredVote>,
    /// In chronological order.
    pub(crate) purges: Vec<Purge>,
    /// By a number that grows with each message.
    pub(crate) messages: BTreeMap<u64, Message>,
    /// The messages that were read, but match none that was sent. Each is a bug in the recording.
    pub(crate) unmatched_reads: u64,
    /// The times of which a long run has kept no details.
    pub(crate) gaps: Gaps,
}

/// A vote on a node's disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct StoredVote {
    pub(crate) at_ms: u64,
    pub(crate) node: u64,
    pub(crate) candidate: Leader,
    /// Whether the node knows that the candidate has won.
    pub(crate) is_elected: bool,
}

/// The start of a node's log has moved, because a snapshot covers the earlier entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Purge {
    pub(crate) at_ms: u64,
    pub(crate) node: u64,
    /// `None` if the node has lost its snapshot with its disk.
    pub(crate) up_to: Option<u64>,
    /// The node that sent the snapshot, unless this node made the snapshot itself.
    pub(crate) sender: Option<u64>,
}

/// A node's disk at the end of a step.
pub(crate) struct NodeDisk<'a> {
    pub(crate) node: u64,
    /// The number of the node's process, if one is running.
    pub(crate) process: Option<u64>,
    /// Changes whenever the contents may have changed.
    pub(crate) version: u64,
    pub(crate) contents: &'a dyn DiskView,
}

#[derive(Default)]
struct Recorder {
    recording: Recording,
    disks: BTreeMap<u64, DiskWatch>,
    wires: Wires,
    limit: windows::MemoryLimit,
}

impl Recorder {
    fn disk(&mut self, node: u64) -> &mut DiskWatch {
        self.disks.entry(node).or_insert_with(|| DiskWatch::new(node))
    }
}

fn with_recorder(record: impl FnOnce(&mut Recorder)) {
    CURRENT.with_borrow_mut(|recorder| {
        if let Some(recorder) = recorder {
            record(recorder);
        }
    });
}

/// Starts a recording on this thread. Its [`layer`] must be installed too.
pub(crate) fn begin() {
    CURRENT.set(Some(Recorder::default()));
}

/// Ends the recording of this thread, if there is one.
pub(crate) fn end() -> Option<Recording> {
    let mut recorder = CURRENT.take()?;
    recorder.wires.close_all(&mut recorder.recording.messages);
    Some(recorder.recording)
}

pub(crate) fn is_recording() -> bool {
    CURRENT.with_borrow(Option::is_some)
}

/// Call this for each node after every step of the world.
pub(crate) fn look_at_disk(now_ms: u64, disk: &NodeDisk<'_>) {
    with_recorder(|recorder| {
        let watch = recorder.disks.entry(disk.node);
        let watch = watch.or_insert_with(|| DiskWatch::new(disk.node));
        watch.look(&mut recorder.recording, now_ms, disk);

        let records = recorder.wires.recorded() + recorder.recording.entries.len() as u64;
        recorder.limit.enforce(&mut recorder.recording, now_ms, records);
    });
}

/// Call this whenever a process reads or writes a socket.
pub(crate) fn socket_used(socket: Socket) {
    with_recorder(|recorder| recorder.wires.socket_used(socket));
}

/// Call this when a cut holds back what was written to `sender` at `sent_ms`.
pub(crate) fn data_held(sender: Socket, sent_ms: u64) {
    with_recorder(|recorder| recorder.wires.hold(sender, sent_ms));
}

/// Call this when both ends of a connection are closed.
pub(crate) fn connection_closed(connection: u64) {
    with_recorder(|recorder| recorder.wires.close(&mut recorder.recording.messages, connection));
}

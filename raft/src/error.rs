//! One error type per operation. Only a [`FatalError`] stops the replica.

use std::{fmt, io};

/// Why a replica stopped permanently. After a restart of the process, it recovers from what is on disk.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{kind} fault: {message}")]
pub struct FatalError {
    /// The component that failed.
    pub kind: FatalErrorKind,
    /// A description of the error, with the file and offset if applicable.
    pub message: String,
}

impl FatalError {
    /// Wraps a disk error, with advice if the disk is full.
    pub(crate) fn disk(error: &io::Error) -> FatalError {
        let remedy = match error.kind() {
            io::ErrorKind::StorageFull => ": free some disk space and restart the node",
            _ => "",
        };
        FatalError {
            kind: FatalErrorKind::Disk,
            message: format!("{error}{remedy}"),
        }
    }
}

/// The component that failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FatalErrorKind {
    /// A write, sync or read failed, the disk is full, or its data is damaged or belongs to another node or
    /// cluster.
    Disk,
    /// The leader's log contradicts an entry that this node has committed.
    Fork,
    /// The state machine could not be restored from a snapshot.
    Machine,
    /// openraft stopped by itself: a broken invariant or a panic.
    Core,
}

impl fmt::Display for FatalErrorKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            FatalErrorKind::Disk | FatalErrorKind::Fork => "disk",
            FatalErrorKind::Machine => "machine",
            FatalErrorKind::Core => "core",
        })
    }
}

/// An error starting a replica. The disk is unchanged, except that an empty one may have been initialized.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// A setting is invalid.
    #[error("configuration: {0}")]
    Config(String),
    /// Another process has locked the directory.
    #[error("the directory is locked by another process: {0}")]
    Locked(io::Error),
    /// The listen address can't be bound.
    #[error("can't listen on {addr}: {source}")]
    Listen {
        /// The requested listen address.
        addr: String,
        /// The underlying error.
        source: io::Error,
    },
    /// The disk failed, is damaged, or belongs to another node or cluster.
    #[error("{0}")]
    Fault(FatalError),
}

impl From<FatalError> for StartError {
    fn from(fault: FatalError) -> Self {
        StartError::Fault(fault)
    }
}

/// An error returned by [`crate::Replica::propose`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// This node is not the leader and proposed nothing. Retry on `leader`.
    #[error("not the leader (the leader is {leader:?})")]
    NotLeader {
        /// The current leader, if known.
        leader: Option<u64>,
    },
    /// A payload is larger than [`crate::LogPolicy::max_payload_bytes`]. Nothing was proposed.
    #[error("a payload of {bytes} bytes is larger than the {limit} allowed")]
    TooLarge {
        /// The payload's size in bytes.
        bytes: usize,
        /// The maximum size in bytes.
        limit: usize,
    },
    /// Leadership was lost or the deadline passed. Some or all payloads may still commit, now or later.
    #[error("the outcome is unknown: {0}")]
    Unknown(String),
    /// The replica has stopped. The outcome of in-flight proposals is unknown.
    #[error("the replica has stopped")]
    Stopped,
}

/// An error establishing a read barrier. Nothing was read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// This node is not the leader. Forward the request to `leader`.
    #[error("not the leader (the leader is {leader:?})")]
    NotLeader {
        /// The current leader, if known.
        leader: Option<u64>,
    },
    /// No majority confirmed the leadership in time.
    #[error("no majority confirmed the leadership in time")]
    NoQuorum,
    /// The replica has stopped.
    #[error("the replica has stopped")]
    Stopped,
}

/// The reason why [`crate::Replica::wait_applied`] returned early.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum WaitError {
    /// The deadline passed.
    #[error("the entry was not applied in time")]
    Deadline,
    /// The replica has stopped.
    #[error("the replica has stopped")]
    Stopped,
}

/// An error changing the membership or transferring leadership.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ChangeError {
    /// This node is not the leader.
    #[error("not the leader (the leader is {leader:?})")]
    NotLeader {
        /// The current leader, if known.
        leader: Option<u64>,
    },
    /// The change was rejected: another is in progress, an id is unknown, or no voter would be left.
    #[error("refused: {0}")]
    Refused(String),
    /// The change may or may not have taken effect; check the status.
    #[error("the outcome is unknown: {0}")]
    Unknown(String),
    /// The replica has stopped.
    #[error("the replica has stopped")]
    Stopped,
}

/// An error returned by [`crate::Replica::call`]. In all cases but `UnknownPeer` and `TooLarge` the peer may
/// have served the request.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// No address is known for this id.
    #[error("node {0} is not a member")]
    UnknownPeer(u64),
    /// The request exceeds the maximum frame size.
    #[error("a request of {0} bytes is too large")]
    TooLarge(usize),
    /// The connection failed or broke before the response. The peer may have received the request.
    #[error("node {peer} can't be reached: {message}")]
    Unreachable {
        /// The peer's id.
        peer: u64,
        /// The cause of the failure.
        message: String,
    },
    /// The deadline passed. The peer may have received the request.
    #[error("node {0} did not answer in time")]
    Deadline(u64),
    /// The replica has stopped. The peer may have received the request.
    #[error("the replica has stopped")]
    Stopped,
}

//! Replicates a log of opaque payloads with openraft: every node applies the same bytes in the same order.
//!
//! A [`Replica`] is one member of a group. It keeps a durable log on a [`Disk`], talks to its peers over a
//! [`Network`], and applies committed entries to a [`StateMachine`], which knows nothing of Raft. openraft
//! implements the protocol. All I/O goes through these three traits, so a simulator can replace them and run
//! the same code deterministically.
//!
//! # Invariants
//!
//! - A vote is on disk before it is sent; an entry is on a majority's disks before it is applied.
//! - The state machine sees every committed entry once, in log order; after a restart it loads the newest
//!   snapshot and sees the later entries again.
//! - Corruption is reported with file and offset, never skipped. A failed sync is never retried: the replica
//!   stops, and [`Replica::fault`] returns the cause.
//! - A timeout means *unknown*, not *failed*. [`ProposeError::NotLeader`] guarantees that nothing was
//!   proposed.
//! - Runs are reproducible: all randomness comes from [`Config::seed`], and all timers are tokio's.
//!
//! # Out of scope
//!
//! - Interpreting payloads. Clients, retries and signatures are the caller's concern.
//! - Lease reads, which assume that all clocks run at the same speed. [`Replica::read_barrier`] confirms
//!   leadership with a majority instead, and shares one round among concurrent readers, so it costs little
//!   more.
//! - Byzantine leaders. Raft assumes honest members; the seals built on top of it and a [`SnapshotVerifier`]
//!   don't.
//!
//! # Where to look
//!
//! [`Config`] for the settings, `wal` for the disk format, `transport` for the wire format, [`PeerTls`] for
//! encryption, `replica` for how the components are connected.

mod address_race;
mod applier;
mod attachments;
mod checkpoint;
mod codec;
mod config;
mod disk;
mod disk_pins;
mod error;
mod fatal;
mod group;
mod log_store;
mod manifest;
mod network;
pub mod offline;
mod port_guard;
mod replica;
mod resolver;
mod runtime;
mod service;
mod snapshot;
mod state_machine;
mod status;
pub mod tap;
#[cfg(test)]
mod testing;
mod threads;
mod tls;
mod transport;
mod types;
mod wal;

pub use attachments::{Attachment, AttachmentError, AttachmentGuard, AttachmentReader, Attachments};
pub use checkpoint::{Forger, Offer, Outgoing, Position, SnapshotVerifier, VerifyError};
pub use config::{Config, LogPolicy, Secret, SnapshotPolicy, Timing};
pub use disk::{Disk, DiskFile, DiskLock, DiskWork, FileDisk, MonitoredDisk, rewrite_dir};
pub use error::{
    CallError, ChangeError, FatalError, FatalErrorKind, ProposeError, ReadError, StartError, WaitError,
};
pub use futures::future::BoxFuture;
pub use group::{generation_of, group_id};
pub use log_store::COMMITS;
pub use manifest::require_file;
pub use network::{BoxStream, Listener, Network, Stream, TcpNetwork};
pub use replica::{DamagedSnapshot, FailingVoters, LeaderLink, Replica, StartOptions, StorageCheck};
pub use service::{NoService, Service};
pub use state_machine::{Capture, Committed, Encode, Payload, RestoreError, StateMachine};
pub use status::{Role, Status};
pub use threads::{Priority, block_in_place, block_in_place_if, spawn_background};
pub use tls::{KeyRegistry, NodeKey, PeerTls};
pub use transport::{Candidacy, Quarantine, Rejection, is_quorum};
pub use types::PeerAddr;

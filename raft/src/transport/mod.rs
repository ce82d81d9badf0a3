//! The peer protocol: one port, and one connection per purpose (a *lane*).
//!
//! # Invariants
//!
//! - A connection starts with a hello that names the cluster, both nodes, the sender's disk (see `disk_pins`)
//!   and the lane, and proves knowledge of the peers' secret. On a mismatch the receiver refuses with a
//!   reason and closes.
//! - The node that needs a connection sends the hello, also if it had to ask the peer to open that connection
//!   (see `call_back`).
//! - Responses come in request order or carry the request's number. A connection abandoned with a request
//!   outstanding is closed, so a response is never matched to the wrong request.
//! - Every wait has a timeout, starting with the dial. Retries back off.
//! - Frame lengths are limited, to a few hundred bytes before the handshake.
//!
//! # Format, version 4 (integers big-endian)
//!
//! ```text
//! frame     length u32 · CRC32C of body u32 · body
//! hello     "GSPEER" · oldest version u16 · newest version u16 ·
//!           lane u8 · cluster [32] · from u64 · to u64 · disk u128 · HMAC [32]
//! welcome   0 · version u16 · disk u128 · HMAC [32]   or   1 · reason (UTF-8), and then a code frame
//! code      0 other; 1 no common version; 2 lost disk · pinned disk u128; 3 superseded · HMAC [8]; 4 removed
//! append    vote · optional prev log id · optional committed log id · count u32 ·
//!           count × (entry head · payload length u32 · payload)
//!   answer  0 · optional matching log id   or   1 · conflicting log id   or   2 · higher vote
//! control   1 vote, 2 pre-vote, 3 transfer, 6 survey or 7 links · postcard; 4 probe; 5 keys; 8 standing   (sent right behind the hello)
//!   answer  0 · postcard, or 1 · error text; a build that doesn't know the request closes the connection
//! standing  0 ping; 1 call back · ticket [16]; 2 failed · ticket [16]     (after the control request 8 and its answer)
//! call-back a hello with lane 0, the ticket in place of the disk, and no MAC; the receiver's hello follows
//! snapshot  1 begin · vote · body length u64 · body crc u32 · postcard meta
//!           4 list · postcard attachments                      answer: 0 · postcard indexes of those wanted, or 1 · …
//!           5 file · postcard index                            one wanted; its chunks and an end follow
//!           2 chunk · bytes                                    answer: 0, or 1 · error text
//!           3 end                                              answer: 0 · vote, or 1 · error text
//! call      number u64 · bytes                                 answer: number u64 · bytes
//! attachment  postcard attachment                              answer: 0, and file, chunks and end as in a snapshot, or 1 · …
//! fetch     postcard (vote, optional log id) · optional 1      answer: 0, and a newer snapshot as above, or 1 · …
//! ```
//!
//! The 1 at the end of a fetch asks a member without a newer snapshot to take one.
//!
//! The version fields keep their position in all future hellos. The listener picks the newest version that
//! both sides support, so consecutive builds interoperate.
//!
//! Frames have a CRC because TCP's checksum is weak, and an entry corrupted in transit would be synced,
//! checksummed and applied in its corrupt form.
//!
//! # TLS, version 5
//!
//! ```text
//! hello     as above, with newest version 5 · hints · TLS ClientHello     (if TLS is required: oldest 5, disk and HMAC zero)
//! welcome   0 · 5 u16 · hints                                             TLS records follow, with version 4 inside
//! hints     count u8 · count × the first 8 bytes of a key that is accepted for the other side
//! ```
//!
//! Without TLS an eavesdropper can read everything and replay a hello.

mod append;
mod attachment;
mod call;
mod call_back;
mod client;
mod dial;
mod election_cause;
mod fork_check;
mod frame;
mod frame_labels;
mod greeting;
mod handshake;
mod key_lookup;
mod leader_failure;
mod pacing;
mod quarantine;
mod reachability;
mod server;
mod snapshot;
mod standing;
mod survey;
mod transfer;
mod unelectable;
mod wire;

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::Duration;

use bytes::Bytes;
use openraft::raft::AppendEntriesRequest;
use openraft::{EntryPayload, Membership};
use tokio::time::timeout;

use self::frame_labels::Conversation;
use self::handshake::hello::Lane;
use crate::attachments::Attachments;
use crate::checkpoint::{Forger, SnapshotVerifier};
use crate::config::Config;
use crate::disk_pins::DiskPins;
use crate::fatal::FatalReporter;
use crate::log_store::LogStore;
use crate::network::Network;
use crate::runtime::SeededSpawner;
use crate::tap::{CallLabeller, End, Tap, Taps, Unsent};
use crate::tls::PeerTls;
use crate::types::{PeerAddr, TypeConfig};
use crate::wal::Identity;

pub(crate) use append::AppendFailures;
pub(crate) use attachment::repair::run as repair_attachments;
pub(crate) use call::CallClient;
pub(crate) use call_back::CallBacks;
pub(crate) use client::{ClientFactory, PreVoteConnections};
pub(crate) use dial::{Addresses, LastDials};
pub(crate) use election_cause::{Cause, ElectionCause};
pub(crate) use greeting::{greet, run as greet_members};
pub use handshake::rejection::Rejection;
pub(crate) use handshake::rejection::Rejections;
pub(crate) use key_lookup::{follow_members, look_up as look_up_keys};
pub use pacing::Candidacy;
pub(crate) use pacing::Pacing;
pub use quarantine::Quarantine;
pub(crate) use quarantine::run as quarantine;
pub(crate) use reachability::Reachability;
pub(crate) use server::{Server, serve};
pub(crate) use snapshot::install::Installer;
pub(crate) use standing::run as keep_standing_connections;
pub use survey::is_quorum;
pub(crate) use survey::{LastHeard, Leadership, Links, Query, Survey};

/// How far a node takes part in Raft. Only a node in `quarantine` passes through the stages before the last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stage {
    /// Neither follows a leader nor votes.
    Isolated,
    /// Follows a leader.
    CatchingUp,
    /// Also grants votes.
    Voting,
    /// Also asks for votes.
    Campaigning,
    /// Not in quarantine.
    Trusted,
}

/// The state shared by all connections.
pub(crate) struct Context {
    pub(crate) config: Config,
    pub(crate) identity: Identity,
    pub(crate) network: Arc<dyn Network>,
    pub(crate) tls: Option<PeerTls>,
    pub(crate) pre_voted: PreVoteConnections,
    pub(crate) seeds: SeededSpawner,
    pub(crate) pins: DiskPins,
    pub(crate) reachability: Reachability,
    pub(crate) last_heard: LastHeard,
    pub(crate) pacing: Pacing,
    pub(crate) election_cause: ElectionCause,
    pub(crate) append_failures: AppendFailures,
    pub(crate) addresses: Addresses,
    pub(crate) last_dials: LastDials,
    pub(crate) call_backs: CallBacks,
    pub(crate) rejections: Rejections,
    pub(crate) taps: Taps,
    pub(crate) label_call: CallLabeller,
    pub(crate) stage: parking_lot::Mutex<Stage>,
    /// Describes the lost file for which the node started in quarantine, unless its disk is a copy.
    pub(crate) loss: Option<String>,
    /// The node that last confirmed its leadership during the quarantine.
    pub(crate) confirmed_leader: parking_lot::Mutex<Option<u64>>,
    /// Whether this node has stopped sending snapshots to peers.
    pub(crate) withheld: tokio::sync::watch::Sender<bool>,
    /// The last indexes of the snapshots being sent. The log after them must be kept, or the peers would need
    /// another one.
    pub(crate) sending: tokio::sync::watch::Sender<Vec<u64>>,
    /// The log up to this index is not retained for lagging peers.
    pub(crate) floor: AtomicU64,
    /// Whether this node's disk hangs, so that it can't store a vote.
    pub(crate) disk_hung: AtomicBool,
    pub(crate) attachments: Attachments,
    pub(crate) verifier: Option<Arc<dyn SnapshotVerifier>>,
    pub(crate) forger: Option<Arc<dyn Forger>>,
    pub(crate) faults: FatalReporter,
}

impl Context {
    pub(crate) fn stage(&self) -> Stage {
        *self.stage.lock()
    }

    /// Whether entries and snapshots from `peer` are accepted. A node that has forgotten its vote can't tell
    /// a deposed leader by its term.
    fn may_follow(&self, peer: u64) -> bool {
        self.stage() > Stage::CatchingUp || *self.confirmed_leader.lock() == Some(peer)
    }

    /// See [`Pacing::is_election_open`].
    fn is_election_open(&self, log: &LogStore) -> bool {
        self.pacing
            .is_election_open(log.vote_write(), self.config.timing.append)
    }

    /// Moves on to a stage, unless the node is past it.
    pub(crate) fn advance(&self, to: Stage) {
        let mut stage = self.stage.lock();
        *stage = to.max(*stage);
    }

    /// See [`Taps::open`].
    fn open_tap(&self, peer: u64, lane: Lane, end: End) -> Tap {
        self.taps
            .open(peer, lane, end, Conversation::new(lane, self.label_call))
    }

    /// See [`Taps::unsent`].
    fn unsent(&self, peer: u64, lane: Lane, frame: impl FnOnce() -> Vec<Bytes>) -> Unsent {
        self.taps
            .unsent(peer, Conversation::new(lane, self.label_call), frame)
    }

    /// Reports that a peer has sent an invalid snapshot or file.
    fn refused(&self, sender: u64, reason: &str) {
        if let Some(verifier) = &self.verifier {
            verifier.refused(sender, reason);
        }
    }

    /// The changed request that a simulated dishonest leader sends to `target`.
    fn forge_entries(
        &self,
        target: u64,
        request: &AppendEntriesRequest<TypeConfig>,
    ) -> Option<AppendEntriesRequest<TypeConfig>> {
        let forger = self.forger.as_ref()?;
        let mut forged = request.clone();
        for entry in &mut forged.entries {
            let index = entry.log_id.index();
            match &mut entry.payload {
                EntryPayload::Normal(data) => {
                    if let Some(other) = forger.entry(target, index, &data.0) {
                        data.0 = other;
                    }
                }
                EntryPayload::Blank if forger.drops_voters(index) => {
                    let members = self.config.addresses.iter();
                    let members: BTreeMap<u64, PeerAddr> =
                        members.map(|(id, addr)| (*id, PeerAddr(addr.clone()))).collect();
                    let voters = vec![[self.identity.node].into()];
                    entry.payload = EntryPayload::Membership(Membership::new(voters, members).ok()?);
                }
                _ => {}
            }
        }
        Some(forged)
    }

    /// The maximum size of a peer's frame in bytes: a batch, or one payload beyond it, plus the framing
    /// overhead.
    fn max_frame(&self) -> usize {
        self.config.log.max_batch_bytes
            + self.config.log.max_payload_bytes
            + self.config.snapshots.chunk_bytes
            + (64 << 10)
    }
}

/// Runs an I/O operation with a timeout.
///
/// # Errors
/// `TimedOut`, naming the operation, or the operation's own error.
async fn within<T>(
    deadline: Duration,
    what: &str,
    wait: impl Future<Output = io::Result<T>>,
) -> io::Result<T> {
    match timeout(deadline, wait).await {
        Ok(result) => result,
        Err(_) => Err(io::Error::new(
            io::ErrorKind::TimedOut,
            format!("{what} took over {deadline:?}"),
        )),
    }
}

//! Lets the application certify snapshots, and verify those of its peers.
//!
//! Instead of taking snapshots independently, all members capture their state at one log entry, a
//! *checkpoint*. The application certifies that state, puts the certificate into the snapshot's body and
//! calls [`crate::Replica::save_snapshot`]. Only then is the snapshot sent to peers, or the log purged. This
//! crate knows neither keys nor the certificate's format.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use bytes::{BufMut, Bytes, BytesMut};
use futures::future::BoxFuture;
use openraft::Membership;
use sha256::Sha256;

use crate::attachments::{Attachment, Attachments};
use crate::codec;
use crate::types::{LeaderId, LogId, PeerAddr, SnapshotMeta, StoredMembership};

/// Raft's own part of a snapshot: the id of the last entry, and the membership there. It is equal on all
/// members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Position {
    pub(crate) last: LogId,
    pub(crate) membership: StoredMembership,
}

impl Position {
    /// The position of the snapshot that [`crate::offline::Image::seed`] writes.
    ///
    /// # Errors
    /// There are no voters.
    pub fn seed(index: u64, voters: BTreeMap<u64, PeerAddr>) -> io::Result<Position> {
        let last = LogId::new(LeaderId { term: 0, node_id: 0 }, index);
        let membership =
            Membership::new(vec![voters.keys().copied().collect()], voters).map_err(io::Error::other)?;
        Ok(Position {
            last,
            membership: StoredMembership::new(Some(last), membership),
        })
    }

    /// Returns `None` for a snapshot that covers no entry.
    pub(crate) fn of(meta: &SnapshotMeta) -> Option<Position> {
        Some(Position {
            last: meta.last_log_id?,
            membership: meta.last_membership.clone(),
        })
    }

    pub(crate) fn into_meta(self) -> SnapshotMeta {
        SnapshotMeta {
            last_log_id: Some(self.last),
            last_membership: self.membership,
        }
    }

    /// The index of the last entry.
    pub fn index(&self) -> u64 {
        self.last.index()
    }

    /// The voters: one set, or two in a joint configuration.
    pub fn voters(&self) -> &[BTreeSet<u64>] {
        self.membership.membership().get_joint_config()
    }

    /// A digest of the whole position, including learners and addresses. It is signed, so its encoding must
    /// not change.
    pub fn digest(&self) -> [u8; 32] {
        let mut out = BytesMut::from(&b"gridseal/position/v1\0"[..]);
        codec::put_log_id(&mut out, &self.last);
        codec::put_opt_log_id(&mut out, self.membership.log_id().as_ref());
        let members: Vec<(&u64, &PeerAddr)> = self.membership.nodes().collect();
        out.put_slice(&codec::encode_postcard(&(self.voters(), members)));
        Sha256::digest(&out)
    }
}

/// A snapshot that a peer has sent. Nothing on this node has changed yet.
pub struct Offer<'a> {
    /// The peer.
    pub sender: u64,
    /// The claimed position, which is beyond this node's last applied entry.
    pub position: &'a Position,
    /// The state machine's bytes.
    pub body: Bytes,
    /// The files that the sender listed. Those that were transferred get these names once the snapshot is
    /// accepted.
    pub attachments: &'a [Attachment],
    pub(crate) store: &'a Attachments,
}

impl Offer<'_> {
    /// Reads a listed file, and checks its length and SHA-256.
    ///
    /// # Errors
    /// The disk failed, or this node has different bytes under that name. The next transfer then includes the
    /// file.
    pub async fn read(&self, attachment: &Attachment) -> io::Result<Bytes> {
        self.store.read_offered(attachment).await
    }

    /// Whether this node's own copy of a listed file is damaged or missing, and no member has supplied it.
    /// Such a file is transferred only after an attempt to read it.
    pub fn is_lost(&self, attachment: &Attachment) -> bool {
        self.store.is_lost(attachment)
    }
}

/// The reason why an [`Offer`] is not accepted.
#[derive(Debug, thiserror::Error)]
pub enum VerifyError {
    /// The snapshot is forged or uncertified. The replica reports the sender and asks the other members for
    /// theirs.
    #[error("{0}")]
    Invalid(String),
    /// The snapshot can't be checked now. The sender will retry.
    #[error(transparent)]
    Unavailable(#[from] io::Error),
}

/// Decides whether a peer's snapshot may be installed.
pub trait SnapshotVerifier: Send + Sync + 'static {
    /// Checks a snapshot. It must refuse whatever [`crate::StateMachine::restore`] would, because a failure
    /// there stops the replica.
    fn verify<'a>(&'a self, offer: &'a Offer<'a>) -> BoxFuture<'a, Result<(), VerifyError>>;

    /// Reports that a peer has sent an invalid snapshot, or a file with the wrong content.
    fn refused(&self, sender: u64, reason: &str);

    /// Whether this node's snapshot at `index` may be sent. If not, a peer that needs one waits for the next.
    fn may_send(&self, index: u64) -> bool {
        let _ = index;
        true
    }
}

/// The content of a snapshot that a [`Forger`] changes.
pub struct Outgoing {
    /// The digest of its [`Position`], which is sent unchanged.
    pub position: [u8; 32],
    /// The state machine's bytes.
    pub body: Bytes,
    /// The files to list.
    pub attachments: Vec<Attachment>,
    /// The contents of the listed files that are not on disk.
    pub contents: BTreeMap<Attachment, Bytes>,
}

/// For tests and the simulator: changes what this node sends to its peers, but not what it stores.
pub trait Forger: Send + Sync + 'static {
    /// Changes a snapshot.
    fn snapshot<'a>(&'a self, outgoing: &'a mut Outgoing) -> BoxFuture<'a, io::Result<()>>;

    /// Changes a file that a peer has requested for a repair.
    fn file(&self, content: &mut [u8]);

    /// Returns the payload that `target` gets instead of a log entry's, if any.
    fn entry(&self, target: u64, index: u64, payload: &[u8]) -> Option<Bytes> {
        let _ = (target, index, payload);
        None
    }

    /// Whether the blank entry at `index` is sent as a membership in which only this node votes.
    fn drops_voters(&self, index: u64) -> bool {
        let _ = index;
        false
    }
}

//! Requests between nodes besides Raft's own: forwarded proposals, read points and clock probes.
//!
//! Without TLS a peer is authenticated only by the shared secret (crate `raft`). Payloads are signed
//! separately, so a peer can drop or replay an envelope but not forge one.

pub(super) mod labels;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::backend::ChangeRefusal;
use crate::bill::{Caveats, Query};

/// A request to another node, usually the leader. The first encoded byte is the version of this enum.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Request {
    /// Proposes envelopes and attestations, given as canonical bytes.
    Propose {
        /// The encoded `ledger::Envelope`s.
        envelopes: Vec<Bytes>,
        /// `ledger::log::block::Attestation`s.
        attestations: Vec<Bytes>,
    },
    /// Requests a read point: an index that, once applied, reflects every write acknowledged before this
    /// request.
    ReadPoint,
    /// Check and propose this `ledger::Envelope` with an admin action.
    ChangeMembers(Bytes),
    /// [`Request::ConfirmBillWith`] without caveats. Only release 0.13.0 sends it.
    ConfirmBill(Query),
    /// Asks any member for its [`Progress`].
    Progress,
    /// [`Request::ConfirmBillWithFindings`] without findings. Only release 0.13.0 sends it.
    ConfirmBillWith(Query, Caveats),
    /// [`Request::ConfirmRunWith`] without accepted causes. Only release 0.13.0 sends it.
    ConfirmRun(crate::community::Query),
    /// Tells any member what the sender is low on, if anything. It is answered like a probe.
    Shortage(Option<crate::runtime::host::Resource>),
    /// Asks the leader to log a checkpoint, unless there is one at this index or later. Sent only under
    /// rules 4.
    Checkpoint(u64),
    /// Asks any member for the signatures that it has under the checkpoint at this index. Sent only under
    /// rules 4.
    CheckpointSignatures(u64),
    /// Asks any member whether its rules require certified snapshots.
    RequiresCertificates,
    /// Asks any member for the newest entry version that it has seen all members read.
    SeenVersion,
    /// Asks a member that only dials out for its `cluster.status`.
    Status,
    /// Asks any voter to assemble this bill and sign its reference. The findings are given as JSON.
    ConfirmBillWithFindings(Query, Caveats, String),
    /// Asks any voter to compute this billing run, which records these accepted causes, and sign its header.
    ConfirmRunWith(crate::community::Query, causes::Accepted),
    /// Asks any voter whether it has intact files for those of these epochs that it has archived.
    CheckFiles(Vec<u64>),
    /// Asks any voter whether it has archived each of these epochs with this digest, in exactly these files.
    UsesFiles(Vec<(u64, Option<[u8; 32]>, Vec<raft::Attachment>)>),
    /// Asks any voter for the content of the files that have this epoch. It answers `Busy` if it can't send
    /// them.
    EpochFiles(u64),
}

impl Request {
    /// Asks any member for its [`Report`]. On the wire, a probe is an empty proposal.
    pub(crate) const PROBE: Request = Request::Propose {
        envelopes: Vec::new(),
        attestations: Vec::new(),
    };
}

/// A member's response to a probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Report {
    /// The member's wall clock, in milliseconds since 1970.
    pub(crate) clock_ms: u64,
    /// The highest version of log entries that it reads.
    pub(crate) entry_version: u8,
    /// Whether the node that asks was removed from the cluster.
    pub(crate) asker_removed: bool,
    /// Always true, and never read. Release 0.13.0 sends it, and can't decode a report without it.
    pub(crate) all_upgraded: bool,
}

/// How much of the log a member may have shown to clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Progress {
    /// The member's Raft term.
    pub(crate) term: u64,
    /// The index of the newest membership entry in its log.
    pub(crate) membership_at: Option<u64>,
    /// The member has applied no later entry, not even before a restart.
    pub(crate) applied: u64,
}

/// A node's response to a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Response {
    /// Committed and applied on the leader, except for items that it did not admit.
    Proposed,
    /// The read point.
    ReadPoint(u64),
    /// The node is not the leader and proposed nothing. The sender should try another node.
    NotLeader,
    /// Not proposed: the node is overloaded, or would currently admit none of the items.
    Busy,
    /// The request exceeds the maximum entry size. Nothing was proposed.
    TooLarge,
    /// The proposal may still commit, now or later.
    Unknown,
    /// The bytes are not a valid request.
    Malformed,
    /// The answer to a probe.
    Report(Report),
    /// The membership change was not proposed. Sent only in response to [`Request::ChangeMembers`].
    ChangeRefused(ChangeRefusal),
    /// The answer to a request to confirm a bill or a run; a node that doesn't sign answers `Busy`.
    BillConfirmed(ledger::Signature),
    /// The answer to [`Request::Progress`]; a node that is starting answers `Busy`.
    Progress(Progress),
    /// The canonical bytes of [`crate::runtime::checkpoints::Signatures`].
    CheckpointSignatures(Bytes),
    /// The answer to [`Request::RequiresCertificates`].
    RequiresCertificates(bool),
    /// The answer to [`Request::SeenVersion`].
    SeenVersion(u8),
    /// The answer to [`Request::Status`], as JSON; a node that is starting answers `Busy`.
    Status(Bytes),
    /// The answer to [`Request::CheckFiles`]: the name of a lost file, if there is one. A node that can't tell
    /// in time answers `Busy`.
    LostFile(Option<String>),
    /// The answer to [`Request::UsesFiles`].
    UsesFiles(bool),
    /// The answer to [`Request::EpochFiles`].
    EpochFiles(Vec<Bytes>),
}

const VERSION: u8 = 1;

/// Encodes a request or response.
pub(crate) fn encode(message: &impl Serialize) -> Bytes {
    // Serializing these types into a vector can't fail. If it did, the receiver would reject the empty
    // message.
    postcard::to_vec(&(VERSION, message))
        .map(Bytes::from)
        .unwrap_or_default()
}

/// Decodes a request or response. Returns `None` unless the bytes are exactly one message of this version.
pub(crate) fn decode<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Option<T> {
    let (version, body) = bytes.split_first()?;
    if *version != VERSION {
        return None;
    }
    match postcard::take_from_bytes(body) {
        Ok((message, [])) => Some(message),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_round_trip_and_nothing_else_decodes() {
        let request = Request::Propose {
            envelopes: vec![Bytes::from_static(b"x")],
            attestations: vec![],
        };
        let bytes = encode(&request);
        assert_eq!(decode::<Request>(&bytes), Some(request));
        for cut in 0..bytes.len() {
            assert_eq!(decode::<Request>(&bytes[..cut]), None, "cut at {cut}");
        }
        let mut longer = bytes.to_vec();
        longer.push(0);
        assert_eq!(decode::<Request>(&longer), None);
        assert_eq!(
            decode::<Response>(&encode(&Response::ReadPoint(7))),
            Some(Response::ReadPoint(7))
        );
    }
}

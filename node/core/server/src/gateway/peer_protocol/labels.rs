//! Describes the [requests between nodes](super) for the log of messages. A label has counts
//! and ids, and nothing of an action.

use std::collections::BTreeSet;

use bytes::Bytes;
use ledger::Envelope;
use ledger::base::canonical::Canonical as _;
use ledger::log::block::Attestation;
use raft::tap::{CallPart, Label, MessageKind};

use super::{Request, Response, decode};

/// The number of request ids or blocks that a label lists at most.
const MAX_LISTED: usize = 16;

/// Identifies a request in all its attempts, which share their signer, their nonce and their action. The id
/// reveals none of the three.
#[must_use]
pub fn request_id(envelope: &Envelope) -> u64 {
    let mut hash = sha256::Sha256::new();
    hash.update(envelope.signer.0);
    hash.update(envelope.nonce);
    hash.update(envelope.action.to_bytes());

    let digest = hash.finalize();
    u64::from_be_bytes(std::array::from_fn(|at| digest[at]))
}

pub(in crate::gateway) fn label(part: CallPart, bytes: &[u8]) -> Label {
    let label = match part {
        CallPart::Request => decode(bytes).map(request),
        CallPart::Response => decode(bytes).map(response),
    };
    label.unwrap_or_else(|| Label::new(MessageKind::Malformed, ""))
}

fn request(request: Request) -> Label {
    let subject = match request {
        Request::Propose { envelopes, .. } if !envelopes.is_empty() => return forward(&envelopes),
        Request::Propose { attestations, .. } if !attestations.is_empty() => {
            return signatures(&attestations);
        }
        Request::ChangeMembers(envelope) => return forward(&[envelope]),
        Request::Propose { .. } => "probe",
        Request::ReadPoint => "read point",
        Request::ConfirmBill(_) | Request::ConfirmBillWith(..) | Request::ConfirmBillWithFindings(..) => {
            "confirmation of a bill"
        }
        Request::ConfirmRun(_) | Request::ConfirmRunWith(..) => "confirmation of a billing run",
        Request::Progress => "progress",
        Request::Shortage(_) => "shortage",
        Request::Checkpoint(_) => "checkpoint",
        Request::CheckpointSignatures(_) => "signatures of a checkpoint",
        Request::RequiresCertificates => "need for certified snapshots",
        Request::SeenVersion => "entry version",
        Request::Status => "status",
        Request::CheckFiles(_) => "check of archive files",
        Request::UsesFiles(_) => "files of archived epochs",
        Request::EpochFiles(_) => "content of an epoch's files",
    };
    Label::new(MessageKind::Query, subject)
}

fn forward(envelopes: &[Bytes]) -> Label {
    let listed = envelopes.iter().take(MAX_LISTED);
    let decoded = listed.filter_map(|bytes| Envelope::from_bytes(bytes).ok());

    let mut label = Label::new(
        MessageKind::Forward,
        formatting::counted(envelopes.len(), "request"),
    );
    label.requests = decoded.map(|envelope| request_id(&envelope)).collect();
    label
}

fn signatures(attestations: &[Bytes]) -> Label {
    let listed = attestations.iter().take(MAX_LISTED);
    let decoded = listed.filter_map(|bytes| Attestation::from_bytes(bytes).ok());
    let blocks = BTreeSet::from_iter(decoded.map(|attestation| attestation.index));

    let plural = formatting::plural(blocks.len());
    let detail = format!("for block{plural} {}", formatting::list(blocks));
    Label::new(MessageKind::Signature, detail)
}

fn response(response: Response) -> Label {
    let detail = match response {
        Response::Proposed => "committed",
        Response::NotLeader => "not the leader",
        Response::Busy => "busy",
        Response::TooLarge => "too large",
        Response::Unknown => "outcome unknown",
        Response::Malformed => "malformed request",
        Response::ChangeRefused(_) => "change refused",
        Response::ReadPoint(_)
        | Response::Report(_)
        | Response::BillConfirmed(_)
        | Response::Progress(_)
        | Response::CheckpointSignatures(_)
        | Response::RequiresCertificates(_)
        | Response::SeenVersion(_)
        | Response::LostFile(_)
        | Response::UsesFiles(_)
        | Response::EpochFiles(_)
        | Response::Status(_) => "ok",
    };
    Label::new(MessageKind::Answer, detail)
}

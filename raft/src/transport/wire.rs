//! Encodes and decodes requests and responses.

use bytes::{BufMut, Bytes, BytesMut};
use openraft::raft::{AppendEntriesRequest, AppendError, AppendResult};
use serde::{Deserialize, Serialize};

use crate::codec::{self, Malformed, Reader};
use crate::types::{Entry, LogId, TypeConfig, Vote};

/// Payloads up to this size in bytes are copied into one buffer; larger ones are sent without copying.
const COPY_BYTES: usize = 2 << 10;

/// A request for a vote or a pre-vote. Unlike openraft's, it doesn't name the leader that has transferred its
/// leadership.
#[derive(Serialize, Deserialize)]
pub(super) struct VoteRequest {
    pub(super) vote: Vote,
    pub(super) last_log_id: Option<LogId>,
    is_transfer: bool,
}

impl From<openraft::raft::VoteRequest<TypeConfig>> for VoteRequest {
    fn from(request: openraft::raft::VoteRequest<TypeConfig>) -> Self {
        VoteRequest {
            vote: request.vote,
            last_log_id: request.last_log_id,
            is_transfer: request.leadership_transfer_from.is_some(),
        }
    }
}

impl VoteRequest {
    /// Converts the request for a receiver whose vote is `own`. A transfer overrides the lease of a leader
    /// from an earlier term.
    pub(super) fn into_openraft(self, own: Vote) -> openraft::raft::VoteRequest<TypeConfig> {
        let overrides_lease = self.is_transfer && own.leader_id.term < self.vote.leader_id.term;
        openraft::raft::VoteRequest {
            vote: self.vote,
            last_log_id: self.last_log_id,
            leadership_transfer_from: overrides_lease.then_some(own),
        }
    }
}

/// Encodes an append in parts that share the entries' payloads.
pub(super) fn encode_append(request: &AppendEntriesRequest<TypeConfig>) -> Vec<Bytes> {
    let mut parts = Vec::new();
    let mut out = BytesMut::with_capacity(256);
    codec::put_vote(&mut out, &request.vote);
    codec::put_opt_log_id(&mut out, request.prev_log_id.as_ref());
    codec::put_opt_log_id(&mut out, request.leader_commit.as_ref());

    // openraft limits entries per append, the log limits bytes per entry: both far below 32 bits.
    out.put_u32(u32::try_from(request.entries.len()).expect("a bounded batch"));
    for entry in &request.entries {
        let (head, payload) = codec::entry_parts(entry);
        out.put_slice(&head);
        out.put_u32(u32::try_from(payload.len()).expect("a bounded payload"));
        if payload.len() <= COPY_BYTES {
            out.put_slice(&payload);
        } else {
            parts.push(out.split().freeze());
            parts.push(payload);
        }
    }
    parts.push(out.freeze());
    parts
}

pub(super) fn decode_append(frame: Bytes) -> Result<AppendEntriesRequest<TypeConfig>, Malformed> {
    let mut reader = Reader::new(frame);
    let vote = reader.vote()?;
    let prev_log_id = reader.opt_log_id()?;
    // Ignore a commit id from a later leader than the sender. Only a faulty peer sends one, and this log
    // may hold different entries up to that index.
    let leader_commit = reader
        .opt_log_id()?
        .filter(|commit| commit.leader_id <= vote.leader_id);

    let count = reader.u32("entry count")?;
    let mut entries: Vec<Entry> = Vec::new();
    for _ in 0..count {
        // On the wire, the payload's length sits between the entry's header and its payload.
        let head = reader.take(codec::ENTRY_HEAD_BYTES, "entry head")?;
        let len = reader.u32("payload length")? as usize;
        entries.push(codec::entry_from_parts(head, reader.take(len, "payload")?)?);
    }

    reader.end("append")?;
    Ok(AppendEntriesRequest {
        vote,
        prev_log_id,
        entries,
        leader_commit,
    })
}

pub(super) fn encode_append_answer(answer: &AppendResult<TypeConfig>) -> Bytes {
    let mut out = BytesMut::with_capacity(32);
    match answer {
        Ok(matching) => {
            out.put_u8(0);
            codec::put_opt_log_id(&mut out, matching.as_ref());
        }
        // The protocol has no field for the hint, so the leader finds the last matching entry by binary
        // search.
        Err(AppendError::Conflict { log_id, hint: _ }) => {
            out.put_u8(1);
            codec::put_log_id(&mut out, log_id);
        }
        Err(AppendError::HigherVote(vote)) => {
            out.put_u8(2);
            codec::put_vote(&mut out, vote);
        }
    }
    out.freeze()
}

pub(super) fn decode_append_answer(frame: Bytes) -> Result<AppendResult<TypeConfig>, Malformed> {
    let mut reader = Reader::new(frame);
    let answer = match reader.u8("append answer")? {
        0 => Ok(reader.opt_log_id()?),
        1 => Err(AppendError::Conflict {
            log_id: reader.log_id()?,
            hint: None,
        }),
        2 => Err(AppendError::HigherVote(reader.vote()?)),
        _ => return Err(Malformed("append answer")),
    };
    reader.end("append answer")?;
    Ok(answer)
}

/// A success response: 0, then the content.
pub(super) fn good(content: Bytes) -> [Bytes; 2] {
    [Bytes::from_static(&[0]), content]
}

/// An error response: 1, then the message.
pub(super) fn failed(what: &str) -> [Bytes; 2] {
    [Bytes::from_static(&[1]), Bytes::copy_from_slice(what.as_bytes())]
}

/// Decodes a response into its content or error message.
pub(super) fn open(answer: Bytes) -> Result<Bytes, String> {
    let mut reader = Reader::new(answer);
    match reader.u8("answer") {
        Ok(0) => Ok(reader.rest()),
        Ok(1) => Err(String::from_utf8_lossy(&reader.rest()).into_owned()),
        _ => Err("malformed response".into()),
    }
}

#[cfg(test)]
mod tests {
    use openraft::EntryPayload as Kind;
    use openraft::raft::{TransferLeaderError, TransferLeaderRequest, TransferLeaderResponse, VoteResponse};

    use super::*;
    use crate::codec::encode_postcard;
    use crate::types::{AppData, LeaderId};

    fn append() -> AppendEntriesRequest<TypeConfig> {
        let leader = LeaderId { term: 7, node_id: 2 };
        let entry = |index, payload| Entry {
            log_id: LogId::new(leader, index),
            payload,
        };
        AppendEntriesRequest {
            vote: Vote {
                leader_id: leader,
                committed: true,
            },
            prev_log_id: Some(LogId::new(leader, 4)),
            leader_commit: None,
            entries: vec![
                entry(5, Kind::Blank),
                entry(6, Kind::Normal(AppData(Bytes::from(vec![1; 10])))),
                entry(7, Kind::Normal(AppData(Bytes::from(vec![2; 10_000])))),
            ],
        }
    }

    #[test]
    fn control_messages_have_the_bytes_of_release_0_4_0() {
        let (leader, last) = (append().vote, append().prev_log_id);
        let candidate = Vote::new(8, 3);
        let mut request = openraft::raft::VoteRequest::<TypeConfig>::new(candidate, last);
        assert_eq!(
            *encode_postcard(&VoteRequest::from(request.clone())),
            [8, 3, 0, 1, 7, 2, 4, 0]
        );
        request.leadership_transfer_from = Some(leader);
        assert_eq!(
            *encode_postcard(&VoteRequest::from(request)),
            [8, 3, 0, 1, 7, 2, 4, 1]
        );
        let granted = VoteResponse::<TypeConfig>::new(candidate, last, true);
        assert_eq!(*encode_postcard(&granted), [8, 3, 0, 1, 1, 7, 2, 4]);
        let transfer = TransferLeaderRequest::<TypeConfig>::new(leader, 3, last);
        assert_eq!(*encode_postcard(&transfer), [7, 2, 1, 3, 1, 7, 2, 4]);
        let response = |response: TransferLeaderResponse<TypeConfig>| encode_postcard(&response);
        assert_eq!(*response(Ok(())), [0]);
        let changed = TransferLeaderError::VoteChanged {
            expected: leader,
            actual: candidate,
        };
        assert_eq!(*response(Err(changed)), [1, 0, 7, 2, 1, 8, 3, 0]);
        let behind = TransferLeaderError::LogNotFlushed {
            expected: last,
            actual: None,
        };
        assert_eq!(*response(Err(behind)), [1, 1, 1, 7, 2, 4, 0]);
    }

    #[test]
    fn a_transfer_overrides_only_the_lease_of_an_earlier_term() {
        for (is_transfer, term, overrides) in [(1, 7, true), (1, 8, false), (0, 7, false)] {
            let request: VoteRequest = postcard::from_bytes(&[8, 3, 0, 0, is_transfer]).expect("well-formed");
            let own = Vote::new_committed(term, 2);
            assert_eq!(
                request.into_openraft(own).leadership_transfer_from,
                overrides.then_some(own)
            );
        }
    }

    #[test]
    fn a_commit_id_from_a_later_leader_than_the_sender_is_ignored() {
        let decoded = |term, node_id| {
            let mut request = append();
            request.leader_commit = Some(LogId::new(LeaderId { term, node_id }, 4));
            let frame: Bytes = encode_append(&request).concat().into();
            let decoded = decode_append(frame).expect("well-formed");
            (
                decoded.leader_commit == request.leader_commit,
                decoded.leader_commit,
            )
        };
        assert_eq!(decoded(8, 1), (false, None));
        assert!(decoded(7, 2).0 && decoded(6, 3).0, "those of his own and before");
    }

    #[test]
    fn an_append_request_round_trips() {
        let request = append();
        let frame: Bytes = encode_append(&request).concat().into();
        let back = decode_append(frame).expect("what was written can be read");
        assert_eq!(format!("{back:?}"), format!("{request:?}"));
        assert_eq!(back.entries[2].payload, request.entries[2].payload);
    }

    #[test]
    fn an_append_request_truncated_at_any_byte_is_refused() {
        let frame: Bytes = encode_append(&append()).concat().into();
        for cut in 0..frame.len() {
            assert!(decode_append(frame.slice(..cut)).is_err(), "cut at {cut}");
        }
    }

    #[test]
    fn append_responses_round_trip() {
        let log_id = LogId::new(LeaderId { term: 7, node_id: 2 }, 4);
        let vote = Vote {
            leader_id: LeaderId { term: 8, node_id: 3 },
            committed: false,
        };
        for answer in [
            Ok(None),
            Ok(Some(log_id)),
            Err(AppendError::Conflict { log_id, hint: None }),
            Err(AppendError::HigherVote(vote)),
        ] {
            assert_eq!(decode_append_answer(encode_append_answer(&answer)), Ok(answer));
        }
    }
}

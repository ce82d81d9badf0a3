//! Decodes a frame as far as its [`Label`] needs. The parent module describes the formats.

use bytes::Bytes;
use openraft::raft::{AppendError, TransferLeaderRequest, VoteResponse};

use super::call::KEEP_ALIVE_NUMBER;
use super::call_back::{self, STANDING};
use super::client::{PRE_VOTE, TRANSFER, VOTE, split_control};
use super::handshake::hello::Lane;
use super::key_lookup::KEYS;
use super::quarantine::PROBE;
use super::survey::{LINKS, SURVEY};
use super::transfer::{BEGIN, CHUNK, END, FILE, LIST};
use super::{snapshot, wire};
use crate::codec::Reader;
use crate::tap::{CallLabeller, CallPart, End, FrameLabeller, Label, MessageKind};
use crate::types::{LogId, TypeConfig};

/// What one connection has carried so far, as far as the meaning of its next frame depends on that.
#[derive(Clone)]
pub(super) struct Conversation {
    lane: Lane,
    label_call: CallLabeller,
    /// The first byte of the newest control request.
    control_request: Option<u8>,
}

impl FrameLabeller for Conversation {
    fn label(&mut self, sender: End, number: u64, frame: Bytes) -> Label {
        let label = match (self.lane, sender) {
            (Lane::Append, End::Initiator) => append(frame),
            (Lane::Append, End::Acceptor) => answering(number, append_answer(frame)),
            (Lane::Control, _) => self.control(sender, number, frame),
            (Lane::Call, _) => self.call(sender, frame),
            (Lane::Snapshot, End::Initiator) => transfer_request(frame),
            (Lane::Snapshot, End::Acceptor) => answering(number, transfer_answer(frame)),
            (Lane::Fetch, _) => download("a snapshot", sender, number, frame),
            (Lane::Attachment, _) => download("an archive file", sender, number, frame),
        };
        label.unwrap_or_else(|| Label::new(MessageKind::Malformed, ""))
    }

    fn duplicate(&self) -> Box<dyn FrameLabeller> {
        Box::new(self.clone())
    }
}

impl Conversation {
    pub(super) fn new(lane: Lane, label_call: CallLabeller) -> Conversation {
        Conversation {
            lane,
            label_call,
            control_request: None,
        }
    }

    fn control(&mut self, sender: End, number: u64, frame: Bytes) -> Option<Label> {
        if self.control_request == Some(STANDING) && number > 1 {
            return standing(&frame);
        }

        match sender {
            End::Initiator => {
                self.control_request = frame.first().copied();
                control_request(&frame)
            }
            End::Acceptor if matches!(self.control_request, Some(VOTE | PRE_VOTE)) => {
                answering(number, vote_answer(frame))
            }
            End::Acceptor => {
                let detail = if wire::open(frame).is_ok() { "ok" } else { "failed" };
                answering(number, Some(Label::new(MessageKind::Answer, detail)))
            }
        }
    }

    /// Calls are answered in any order. A call's number is also that of its request's frame.
    fn call(&self, sender: End, frame: Bytes) -> Option<Label> {
        let mut reader = Reader::new(frame);
        let call = reader.u64("number").ok()?;
        let content = reader.rest();

        match sender {
            End::Initiator => Some((self.label_call)(CallPart::Request, &content)),
            End::Acceptor if call == KEEP_ALIVE_NUMBER => Some(Label::new(MessageKind::KeepAlive, "")),
            End::Acceptor => answering(call, Some((self.label_call)(CallPart::Response, &content))),
        }
    }
}

fn answering(request: u64, label: Option<Label>) -> Option<Label> {
    Some(Label {
        answers: Some(request),
        ..label?
    })
}

fn entry(id: Option<LogId>) -> String {
    match id {
        Some(id) => format!("entry {} of term {}", id.index(), id.leader_id.term),
        None => "no entry".to_owned(),
    }
}

fn append(frame: Bytes) -> Option<Label> {
    let request = wire::decode_append(frame).ok()?;
    let kind = if request.entries.is_empty() {
        MessageKind::Heartbeat
    } else {
        MessageKind::Append
    };

    let mut detail = format!("after {}", entry(request.prev_log_id));
    if let Some(committed) = request.leader_commit {
        detail += &format!(", committed up to {}", committed.index());
    }
    Some(Label {
        term: Some(request.vote.leader_id.term),
        first: request.entries.first().map(|entry| entry.log_id.index()),
        last: request.entries.last().map(|entry| entry.log_id.index()),
        ..Label::new(kind, detail)
    })
}

fn append_answer(frame: Bytes) -> Option<Label> {
    Some(match wire::decode_append_answer(frame).ok()? {
        Ok(matching) => Label::new(MessageKind::Accepted, format!("up to {}", entry(matching))),
        Err(AppendError::Conflict { log_id, .. }) => {
            Label::new(MessageKind::Conflict, format!("lacks {}", entry(Some(log_id))))
        }
        Err(AppendError::HigherVote(vote)) => {
            let candidate = vote.leader_id.node_id;
            Label {
                term: Some(vote.leader_id.term),
                ..Label::new(MessageKind::Outdated, format!("has voted for node {candidate}"))
            }
        }
    })
}

fn control_request(frame: &Bytes) -> Option<Label> {
    let query = |detail: &str| Some(Label::new(MessageKind::Query, detail));
    let Some((kind, content)) = split_control(frame) else {
        // A dial whose request isn't known yet.
        return query("contact");
    };

    match kind {
        VOTE => vote_request(MessageKind::Vote, &content),
        PRE_VOTE => vote_request(MessageKind::PreVote, &content),
        TRANSFER => {
            let request: TransferLeaderRequest<TypeConfig> = postcard::from_bytes(&content).ok()?;
            let detail = format!("node {} is to lead", request.to_node_id());
            Some(Label::new(MessageKind::Transfer, detail))
        }
        PROBE => query("probe of a quarantined node"),
        KEYS => query("keys"),
        SURVEY => query("survey"),
        LINKS => query("links"),
        STANDING => query("standing connection"),
        _ => None,
    }
}

fn vote_request(kind: MessageKind, content: &[u8]) -> Option<Label> {
    let request: wire::VoteRequest = postcard::from_bytes(content).ok()?;
    Some(Label {
        term: Some(request.vote.leader_id.term),
        ..Label::new(kind, format!("its log ends with {}", entry(request.last_log_id)))
    })
}

fn vote_answer(frame: Bytes) -> Option<Label> {
    let content = match wire::open(frame) {
        Ok(content) => content,
        Err(reason) => return Some(Label::new(MessageKind::Refused, reason)),
    };

    let response: VoteResponse<TypeConfig> = postcard::from_bytes(&content).ok()?;
    let kind = if response.vote_granted {
        MessageKind::Granted
    } else {
        MessageKind::Refused
    };
    let detail = format!("its log ends with {}", entry(response.last_log_id));
    Some(Label::new(kind, detail))
}

fn standing(frame: &[u8]) -> Option<Label> {
    Some(match call_back::Message::decode(frame).ok()? {
        call_back::Message::Ping => Label::new(MessageKind::KeepAlive, ""),
        call_back::Message::Request(_) => Label::new(MessageKind::CallBack, "asks for a connection"),
        call_back::Message::Failed(_) => Label::new(MessageKind::CallBack, "has failed"),
    })
}

/// After the first request and its answer, the acceptor sends what was asked for, and the initiator answers.
fn download(what: &str, sender: End, number: u64, frame: Bytes) -> Option<Label> {
    match (sender, number) {
        (End::Initiator, 1) => Some(Label::new(MessageKind::Query, what)),
        (End::Acceptor, 2..) => transfer_request(frame),
        _ => answering(number, transfer_answer(frame)),
    }
}

fn transfer_request(frame: Bytes) -> Option<Label> {
    let step = |detail: &str| Some(Label::new(MessageKind::Chunk, detail));
    let Some(kind) = frame.first().copied() else {
        // A dial whose request isn't known yet.
        return Some(Label::new(MessageKind::Snapshot, ""));
    };

    match kind {
        BEGIN => {
            let begin = snapshot::read_begin(frame).ok()?;
            let last = begin.meta.last_log_id;
            Some(Label {
                term: Some(begin.vote.leader_id.term),
                last: last.map(|id| id.index()),
                ..Label::new(MessageKind::Snapshot, format!("up to {}", entry(last)))
            })
        }
        LIST => step("list of files"),
        FILE => step("start of a file"),
        CHUNK => step(&format!("{} bytes", frame.len() - 1)),
        END => step("end"),
        _ => None,
    }
}

/// The reason for a refusal is left out, because it may quote the snapshot. Both nodes log it elsewhere.
fn transfer_answer(frame: Bytes) -> Option<Label> {
    Some(match wire::open(frame) {
        Ok(_) => Label::new(MessageKind::Answer, "ok"),
        Err(_) => Label::new(MessageKind::Refused, "the transfer ends"),
    })
}

#[cfg(test)]
mod tests {
    use rand_xoshiro::Xoshiro256PlusPlus;
    use rand_xoshiro::rand_core::{Rng as _, SeedableRng as _};

    use super::*;

    fn conversation(lane: Lane) -> Conversation {
        Conversation::new(lane, |_, _| Label::new(MessageKind::Query, ""))
    }

    #[test]
    fn any_bytes_on_any_lane_get_a_label() {
        let mut rng = Xoshiro256PlusPlus::seed_from_u64(1);
        let lanes = [
            Lane::Append,
            Lane::Control,
            Lane::Snapshot,
            Lane::Call,
            Lane::Attachment,
            Lane::Fetch,
        ];
        for lane in lanes {
            let mut conversation = conversation(lane);
            for _ in 0..2_000 {
                // Small bytes reach the decoders' branches more often.
                let length = rng.next_u32() % 60;
                let frame = Bytes::from_iter((0..length).map(|_| (rng.next_u32() % 9) as u8));
                let sender = [End::Initiator, End::Acceptor][rng.next_u32() as usize % 2];
                let label = conversation.label(sender, 1 + rng.next_u64() % 3, frame);
                assert_eq!(MessageKind::from_name(label.kind.name()), Some(label.kind));
            }
        }
    }

    #[test]
    fn a_standing_connection_carries_no_votes() {
        let mut control = conversation(Lane::Control);
        control.label(End::Initiator, 1, Bytes::from_static(&[STANDING]));
        let accepted = control.label(End::Acceptor, 1, Bytes::from_static(&[0]));
        assert_eq!((accepted.kind, accepted.answers), (MessageKind::Answer, Some(1)));

        // Both begin with the bytes that mean a vote and a pre-vote elsewhere.
        for (sender, first_byte) in [(End::Acceptor, 1), (End::Initiator, 2)] {
            let label = control.label(sender, 2, Bytes::from(vec![first_byte; 17]));
            assert_eq!((label.kind, label.answers), (MessageKind::CallBack, None));
        }
    }

    #[test]
    fn the_roles_swap_after_the_request_for_a_file() {
        let mut download = conversation(Lane::Attachment);
        let frames = [
            (End::Initiator, 1, vec![9], MessageKind::Query, None),
            (End::Acceptor, 1, vec![0], MessageKind::Answer, Some(1)),
            (End::Acceptor, 2, vec![FILE, 0], MessageKind::Chunk, None),
            (End::Initiator, 2, vec![1], MessageKind::Refused, Some(2)),
        ];
        for (sender, number, frame, kind, answers) in frames {
            let label = download.label(sender, number, frame.into());
            assert_eq!((label.kind, label.answers), (kind, answers));
        }
    }
}

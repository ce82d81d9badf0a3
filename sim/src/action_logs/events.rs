//! Reads the nodes' `TRACE` events about messages, commits, and requests that had no effect.

use std::fmt;

use checkers::wal::{Leader, LogId};
use raft::COMMITS;
use raft::tap::{MESSAGES, MessageKind, Step};
use server::runtime::no_effect::NO_EFFECT;
use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::{Context, Layer};
use tracing_subscriber::registry::LookupSpan;

use super::wires::TapId;
use super::{Delivery, Message, Recorder, is_recording, with_recorder};
use crate::support::trace::{self, Origin};

/// Returns the layer that feeds the recording. Without a recording it enables nothing.
///
/// An absent layer (`None`) would not do: it has no maximum level, and so turns on all of openraft's spans.
pub(crate) fn layer<S: Subscriber + for<'a> LookupSpan<'a>>() -> impl Layer<S> {
    let mut targets = Targets::new();
    if is_recording() {
        targets = targets.with_targets([MESSAGES, COMMITS, NO_EFFECT].map(|target| (target, Level::TRACE)));
    }
    Listener.with_filter(targets)
}

struct Listener;

impl<S: Subscriber> Layer<S> for Listener {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let mut fields = Fields::default();
        event.record(&mut fields);

        let (now_ms, origin) = trace::current();
        with_recorder(|recorder| match (event.metadata().target(), origin) {
            (MESSAGES, _) => record_message(recorder, now_ms, fields),
            (COMMITS, Origin::Node(node)) => recorder.disk(node).note_commit(fields.log_id()),
            (NO_EFFECT, Origin::Node(node)) => {
                let position = fields
                    .position
                    .and_then(|position| usize::try_from(position).ok());
                let disk = recorder.disk(node);
                disk.note_no_effect(fields.index, now_ms, position, fields.refusal);
            }
            _ => {}
        });
    }
}

fn record_message(recorder: &mut Recorder, now_ms: u64, fields: Fields) {
    let tap = TapId {
        node: fields.node,
        connection: fields.connection,
    };
    if fields.step == Some(Step::Opened) {
        return recorder.wires.open(tap);
    }

    let mut message = Message {
        from: fields.node,
        to: fields.peer,
        sent_ms: now_ms,
        delivery: Delivery::UnderWay,
        kind: fields.kind.unwrap_or(MessageKind::Malformed),
        term: fields.term,
        entries: fields.first.zip(fields.last).map(|(first, last)| first..=last),
        detail: fields.detail,
        requests: fields.requests,
        answers: None,
    };
    let wires = &mut recorder.wires;
    let messages = &mut recorder.recording.messages;
    match fields.step {
        Some(Step::Sent) => wires.send(messages, tap, fields.number, fields.answers, message),
        Some(Step::Read) => {
            if !wires.read(messages, tap, fields.number, fields.answers.is_some(), &message) {
                recorder.recording.unmatched_reads += 1;
                let what = format_args!(
                    "reads from n{}: {message}, which matches no sent message",
                    fields.peer
                );
                trace::annotate(fields.node, what);
            }
            if let (MessageKind::Snapshot, Some(last_index)) = (message.kind, fields.last) {
                recorder.disk(fields.node).note_snapshot(fields.peer, last_index);
            }
        }
        Some(Step::NoConnection) => {
            message.sent_ms = now_ms.saturating_sub(fields.waited_ms);
            message.delivery = Delivery::NoConnection;
            wires.give_up(messages, message);
        }
        Some(Step::Opened) | None => {}
    }
}

/// The fields of all three kinds of events.
#[derive(Default)]
struct Fields {
    step: Option<Step>,
    node: u64,
    peer: u64,
    connection: u64,
    number: u64,
    answers: Option<u64>,
    waited_ms: u64,
    kind: Option<MessageKind>,
    term: Option<u64>,
    first: Option<u64>,
    last: Option<u64>,
    detail: String,
    requests: Vec<u64>,
    index: u64,
    leader: u64,
    position: Option<u64>,
    refusal: Option<String>,
}

impl Fields {
    fn log_id(&self) -> LogId {
        LogId {
            leader: Leader {
                term: self.term.unwrap_or(0),
                node: self.leader,
            },
            index: self.index,
        }
    }
}

impl Visit for Fields {
    fn record_u64(&mut self, field: &Field, value: u64) {
        match field.name() {
            "node" => self.node = value,
            "peer" => self.peer = value,
            "connection" => self.connection = value,
            "number" => self.number = value,
            "answers" => self.answers = Some(value),
            "waited_ms" => self.waited_ms = value,
            "term" => self.term = Some(value),
            "first" => self.first = Some(value),
            "last" => self.last = Some(value),
            "index" => self.index = value,
            "leader" => self.leader = value,
            "position" => self.position = Some(value),
            _ => {}
        }
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        match field.name() {
            "step" => self.step = Step::from_name(value),
            "kind" => self.kind = MessageKind::from_name(value),
            "detail" => self.detail = value.to_owned(),
            "refusal" => self.refusal = Some(value.to_owned()),
            "requests" => {
                let ids = value.split(' ').map(|id| u64::from_str_radix(id, 16));
                self.requests = ids.flatten().collect();
            }
            _ => {}
        }
    }

    fn record_debug(&mut self, _: &Field, _: &dyn fmt::Debug) {}
}

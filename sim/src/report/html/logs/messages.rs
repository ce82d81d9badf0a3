//! The messages as the page's diagram has them, each with a short caption.

use std::collections::{BTreeMap, BTreeSet};

use raft::tap::MessageKind;
use serde::Serialize;
use serde_json::{Value, json};

use super::Texts;
use crate::action_logs::{Delivery, Entry, Message, Part, Recording, StoredCopy, index_range};

/// What a message is about, which decides its colour, and whether it is shown without being asked for.
#[derive(Clone, Copy, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
enum Topic {
    Log,
    Election,
    /// A follower objects to an append.
    Objection,
    /// Only about test writes or ticks.
    Filler,
    /// Heartbeats and probes.
    Routine,
}

struct Caption {
    topic: Topic,
    text: String,
}

impl Caption {
    fn new(topic: Topic, text: impl Into<String>) -> Caption {
        Caption {
            topic,
            text: text.into(),
        }
    }
}

struct Captions<'a> {
    recording: &'a Recording,
    /// The requests of all entries, by their ids.
    requests: BTreeMap<u64, &'a Part>,
    /// The keys of the appends and heartbeats that their receivers have rejected.
    rejected: BTreeSet<u64>,
}

/// Returns `[sent, from, to, topic, caption, delivery, read]` for each message, in the order of sending.
pub(super) fn rows(recording: &Recording, texts: &mut Texts) -> Value {
    let captions = Captions::new(recording);
    let shown = recording
        .messages
        .iter()
        .filter(|(_, message)| !recording.gaps.hides(message));
    let mut shown = Vec::from_iter(shown);
    shown.sort_by_key(|(_, message)| message.sent_ms);

    let mut rows = Vec::new();
    for (key, message) in shown {
        let caption = captions.of(*key, message);
        let delivery = match message.delivery {
            Delivery::Read { .. } => "read",
            Delivery::Stuck { .. } => "stuck",
            Delivery::UnderWay | Delivery::NeverRead => "neverRead",
            Delivery::NoConnection => "noConnection",
        };
        let text = texts.number(&caption.text);
        rows.push(json!([
            message.sent_ms,
            message.from,
            message.to,
            caption.topic,
            text,
            delivery,
            message.read_ms()
        ]));
    }
    Value::from(rows)
}

impl<'a> Captions<'a> {
    fn new(recording: &'a Recording) -> Self {
        let mut requests = BTreeMap::new();
        for part in recording.entries.iter().flat_map(|entry| &entry.parts) {
            if let Some(request) = part.request
                && (!part.text.is_empty() || !requests.contains_key(&request))
            {
                requests.insert(request, part);
            }
        }

        let is_objection =
            |message: &&Message| matches!(message.kind, MessageKind::Conflict | MessageKind::Outdated);
        let objections = recording.messages.values().filter(is_objection);
        Captions {
            recording,
            requests,
            rejected: objections.filter_map(|objection| objection.answers).collect(),
        }
    }

    fn of(&self, key: u64, message: &Message) -> Caption {
        let term = message.term.unwrap_or(0);
        let detail = &message.detail;
        let request = message
            .answers
            .and_then(|key| Some((key, self.recording.messages.get(&key)?)));
        let request_topic = || request.map_or(Topic::Routine, |(key, request)| self.of(key, request).topic);

        match message.kind {
            MessageKind::Append => self.append(key, message),
            MessageKind::Heartbeat if self.rejected.contains(&key) => {
                Caption::new(Topic::Log, format!("heartbeat in term {term}"))
            }
            MessageKind::Heartbeat => Caption::new(Topic::Routine, format!("heartbeat in term {term}")),
            MessageKind::Accepted => Caption::new(request_topic(), format!("has stored {detail}")),
            MessageKind::Conflict => Caption::new(Topic::Objection, format!("no: {detail}")),
            MessageKind::Outdated => Caption::new(Topic::Objection, format!("no: term {term} has begun")),

            MessageKind::PreVote => {
                Caption::new(Topic::Election, format!("pre-vote: could I win term {term}?"))
            }
            MessageKind::Vote => Caption::new(Topic::Election, format!("vote for me in term {term}")),
            MessageKind::Granted | MessageKind::Refused => {
                let subject = request.map_or("request", |(_, request)| request.kind.name());
                Caption::new(
                    Topic::Election,
                    format!("{subject} {}: {detail}", message.kind.name()),
                )
            }
            MessageKind::Transfer => Caption::new(Topic::Election, format!("handover: {detail}")),

            MessageKind::Forward => self.forward(message),
            MessageKind::Signature | MessageKind::Snapshot => {
                Caption::new(Topic::Log, format!("{} {detail}", message.kind.name()))
            }
            MessageKind::Answer => Caption::new(request_topic(), format!("answer: {detail}")),
            _ => Caption::new(Topic::Routine, message.to_string()),
        }
    }

    fn append(&self, key: u64, message: &Message) -> Caption {
        let Some(indexes) = &message.entries else {
            return Caption::new(Topic::Log, message.to_string());
        };

        let rivals = self.recording.entries.rivals(indexes.clone());
        let carried = Vec::from_iter(rivals.map(|rivals| carried_entry(rivals, message)));
        let has_only_fillers =
            !carried.is_empty() && carried.iter().all(|entry| entry.is_some_and(Entry::is_filler));
        let topic = if has_only_fillers && !self.rejected.contains(&key) {
            Topic::Filler
        } else {
            Topic::Log
        };

        let mut text = format!("append {}", index_range(indexes));
        if let [Some(entry)] = carried[..]
            && indexes.start() == indexes.end()
        {
            text += &first_request(entry.parts.iter());
        }
        Caption::new(topic, text)
    }

    fn forward(&self, message: &Message) -> Caption {
        let parts = Vec::from_iter(message.requests.iter().map(|id| self.requests.get(id).copied()));
        if parts.iter().all(|part| part.is_some_and(Part::is_filler)) {
            return Caption::new(Topic::Filler, "forward: Test write");
        }

        // Nothing is known of a request that has reached no log.
        let known = first_request(parts.iter().flatten().copied().filter(|part| !part.is_filler()));
        if known.is_empty() {
            return Caption::new(Topic::Log, format!("forward {}", message.detail));
        }
        Caption::new(Topic::Log, format!("forward{known}"))
    }
}

/// The entry that an append has at the index of these rivals, unless a forgery leaves that open.
fn carried_entry<'a>(rivals: &'a [Entry], append: &Message) -> Option<&'a Entry> {
    // A leader may send an entry before it has stored it.
    let is_senders = |copy: &StoredCopy| {
        copy.node == append.from && copy.removal.is_none_or(|removal| removal.at_ms >= append.sent_ms)
    };
    let candidates = rivals
        .iter()
        .filter(|entry| Some(entry.id.leader.term) <= append.term);
    let entry = candidates
        .filter(|entry| entry.copies.iter().any(is_senders))
        .max_by_key(|entry| entry.id)?;

    let has_twin = rivals.iter().filter(|rival| rival.id == entry.id).count() > 1;
    (!has_twin).then_some(entry)
}

/// `: Seal epoch 4`, with an ellipsis if there is more. Test writes give way to other parts.
fn first_request<'a>(parts: impl Iterator<Item = &'a Part>) -> String {
    let mut parts = Vec::from_iter(parts.filter(|part| !part.text.is_empty()));
    if !parts.iter().all(|part| part.is_filler()) {
        parts.retain(|part| !part.is_filler());
    }

    match parts[..] {
        [] => String::new(),
        [only] => format!(": {}", only.text),
        [first, ..] => format!(": {}; …", first.text),
    }
}

//! What the heading of each node's column says over time.

use std::collections::BTreeMap;

use checkers::wording::short;
use raft::tap::MessageKind;
use serde_json::{Value, json};

use crate::action_logs::{Recording, StoredVote};
use crate::faults::timeline::{EventKind, Role, Timeline};
use crate::support::trace::Origin;

/// Returns `[time, node, field, value]` for each change of a node's state, in chronological order.
pub(super) fn changes(recording: &Recording, timeline: &Timeline) -> Value {
    // Of the changes of a field within one millisecond, or within one gap, only the last can be seen.
    let mut visible = BTreeMap::new();
    let mut change = |at_ms: u64, node: u64, field: &'static str, value: Value| {
        visible.insert((recording.gaps.postpone(at_ms), node, field), value);
    };

    for role in roles(recording, timeline) {
        let value = json!({"text": role.text, "term": role.term, "leads": role.role == Role::Leads});
        change(role.at_ms, role.node, "role", value);
    }
    for purge in &recording.purges {
        change(purge.at_ms, purge.node, "snapshot", json!(purge.up_to));
    }
    for event in &timeline.events {
        let Origin::Node(node) = event.who else { continue };
        if event.what == EventKind::Up {
            // A new process loads or computes its blocks anew, and its disk may have lost some.
            change(event.at_ms, node, "block", Value::Null);
        }

        let (field, value) = match &event.what {
            EventKind::Up => ("isUp", json!(true)),
            EventKind::Down | EventKind::Stopped(_) => ("isUp", json!(false)),
            EventKind::Paused(until_ms) => ("pausedUntilMs", json!(until_ms)),
            EventKind::CutOff(is_cut_off) => ("isCutOff", json!(is_cut_off)),
            EventKind::NewestBlock { index, digest, .. } => ("block", json!([index, short(digest)])),
            _ => continue,
        };
        change(event.at_ms, node, field, value);
    }

    let rows = visible.into_iter();
    Value::from_iter(rows.map(|((at_ms, node, field), value)| json!([at_ms, node, field, value])))
}

struct RoleChange {
    at_ms: u64,
    node: u64,
    role: Role,
    /// `None` while a new process has said nothing yet.
    term: Option<u64>,
    text: String,
    /// Whether it comes from the node's status, which is only sampled and doesn't name the leader.
    is_sampled: bool,
}

/// A stored vote gives a role to the millisecond. The status adds what changes no vote, such as a restart.
fn roles(recording: &Recording, timeline: &Timeline) -> Vec<RoleChange> {
    let mut changes = Vec::from_iter(recording.votes.iter().map(|vote| of_vote(recording, vote)));
    for event in &timeline.events {
        let Origin::Node(node) = event.who else { continue };
        let (role, term) = match event.what {
            EventKind::Up => (Role::Seeks, None),
            EventKind::Role { role, term } => (role, Some(term)),
            _ => continue,
        };

        let vote = recording
            .votes
            .iter()
            .rfind(|vote| vote.node == node && vote.at_ms <= event.at_ms);
        let text = match (role, vote) {
            _ if term.is_none() => "starts".to_owned(),
            (Role::Leads, _) => "leads".to_owned(),
            (Role::Seeks, _) => "knows no leader".to_owned(),
            (Role::Follows, Some(vote)) if vote.is_elected && Some(vote.candidate.term) == term => {
                format!("follows n{}", vote.candidate.node)
            }
            (Role::Follows, _) => "follows".to_owned(),
        };
        changes.push(RoleChange {
            at_ms: event.at_ms,
            node,
            role,
            term,
            text,
            is_sampled: term.is_some(),
        });
    }
    changes.sort_by_key(|change| change.at_ms);

    let mut current = BTreeMap::new();
    let mut news = Vec::new();
    for change in changes {
        let previous = current.insert(change.node, (change.role, change.term));
        if !change.is_sampled || previous != Some((change.role, change.term)) {
            news.push(change);
        }
    }
    news
}

fn of_vote(recording: &Recording, vote: &StoredVote) -> RoleChange {
    let candidate = vote.candidate.node;
    let (role, text) = match (candidate == vote.node, vote.is_elected) {
        (true, true) => (Role::Leads, "leads".to_owned()),
        (true, false) => (Role::Seeks, "asks for votes".to_owned()),
        (false, true) => (Role::Follows, format!("follows n{candidate}")),
        (false, false) if has_granted(recording, vote) => {
            (Role::Seeks, format!("has voted for n{candidate}"))
        }
        (false, false) => (Role::Seeks, "knows no leader".to_owned()),
    };
    RoleChange {
        at_ms: vote.at_ms,
        node: vote.node,
        role,
        term: Some(vote.candidate.term),
        text,
        is_sampled: false,
    }
}

/// A node also stores a candidate's vote that it has only heard of in a refusal.
fn has_granted(recording: &Recording, vote: &StoredVote) -> bool {
    let grants = recording.messages.values().filter(|message| {
        message.kind == MessageKind::Granted && message.from == vote.node && message.sent_ms >= vote.at_ms
    });
    let mut requests = grants.filter_map(|grant| recording.messages.get(&grant.answers?));
    requests.any(|request| {
        request.kind == MessageKind::Vote
            && request.from == vote.candidate.node
            && request.term == Some(vote.candidate.term)
    })
}

//! The entries as the page has them. Consecutive entries from a gap share one row of the data.

use std::collections::{BTreeMap, BTreeSet};

use checkers::wording::{counted, list, nodes};
use serde::Serialize;
use serde_json::{Value, json};

use super::Texts;
use crate::action_logs::{
    Entry, EntryKind, Gaps, NoEffect, Part, PartKind, Recording, RemovalCause, StoredCopy,
};
use crate::faults::timeline::{EventKind, Timeline};
use crate::support::trace::Origin;

/// The number of an entry's parts that are listed, besides those that are retries of discarded requests.
const MAX_PARTS: usize = 4;

/// How readily the page gives an entry a row of its own.
#[derive(Clone, Copy, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
enum Rank {
    Notable,
    NewLeader,
    /// A request to seal, or a tick of the ledger's time, that has made no block.
    Idle,
    /// Only test writes.
    Filler,
    Abridged,
}

/// One entry, or consecutive abridged ones that no window tells apart.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Row {
    first: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    last: Option<u64>,
    term: u64,
    #[serde(skip)]
    leader: u64,
    rank: Rank,
    #[serde(skip_serializing_if = "Option::is_none")]
    committed_ms: Option<u64>,
    /// Whether the leader has stored other content under the same id.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    is_forged: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    makes_block: bool,
    copies: Vec<Value>,
    parts: Vec<PartRow>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct PartRow {
    text: usize,
    /// A number that the attempts of a request share, if one of them was never committed.
    #[serde(skip_serializing_if = "Option::is_none")]
    request: Option<usize>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    remarks: Vec<Value>,
}

impl Row {
    fn continues(&self, earlier: &Row) -> bool {
        self.rank == Rank::Abridged
            && earlier.rank == Rank::Abridged
            && self.first == earlier.last.unwrap_or(earlier.first) + 1
            && self.term == earlier.term
            && self.leader == earlier.leader
            && self.committed_ms == earlier.committed_ms
            && self.copies == earlier.copies
    }
}

struct Context<'a> {
    gaps: &'a Gaps,
    /// Each node with the indexes of its blocks.
    blocks: BTreeSet<(Origin, u64)>,
    /// A small number for each request of an entry that was never committed.
    retried: BTreeMap<u64, usize>,
    texts: &'a mut Texts,
}

pub(super) fn rows(recording: &Recording, timeline: &Timeline, texts: &mut Texts) -> Value {
    let blocks = timeline.events.iter().filter_map(|event| match event.what {
        EventKind::NewestBlock { index, .. } => Some((event.who, index)),
        _ => None,
    });
    let uncommitted = recording
        .entries
        .iter()
        .filter(|entry| entry.committed_ms.is_none());
    let parts = uncommitted.flat_map(|entry| &entry.parts);
    let retried = parts
        .filter(|part| !part.is_filler())
        .filter_map(|part| part.request);
    let mut context = Context {
        gaps: &recording.gaps,
        blocks: blocks.collect(),
        retried: retried.zip(0..).collect(),
        texts,
    };

    let mut rows: Vec<Row> = Vec::new();
    for rivals in recording.entries.rivals(0..=u64::MAX) {
        for entry in rivals {
            let row = context.row(entry, rivals);
            match rows.last_mut() {
                Some(earlier) if row.continues(earlier) => earlier.last = Some(row.first),
                _ => rows.push(row),
            }
        }
    }
    json!(rows)
}

impl Context<'_> {
    fn row(&mut self, entry: &Entry, rivals: &[Entry]) -> Row {
        // A forged entry may make no block where its rival does.
        let has_block = |copy: &StoredCopy| self.blocks.contains(&(Origin::Node(copy.node), entry.id.index));
        let makes_block =
            !entry.is_abridged && entry.committed_ms.is_some() && entry.copies.iter().any(has_block);

        // The order of storing would keep alike entries from sharing a row.
        let mut copies = entry.copies.clone();
        copies.sort_by_key(|copy| copy.node);
        Row {
            first: entry.id.index,
            last: None,
            term: entry.id.leader.term,
            leader: entry.id.leader.node,
            rank: rank(entry, makes_block),
            committed_ms: entry.committed_ms.map(|at_ms| self.gaps.postpone(at_ms)),
            is_forged: entry.is_forged(rivals),
            makes_block,
            copies: copies.iter().map(|copy| self.copy(entry, copy)).collect(),
            parts: self.parts(entry),
        }
    }

    /// `[node, stored]`, and for a removed copy also the time and the cause.
    fn copy(&self, entry: &Entry, copy: &StoredCopy) -> Value {
        let stored_ms = self.gaps.postpone(copy.stored_ms);
        let Some(removal) = copy.removal else {
            return json!([copy.node, stored_ms]);
        };

        let cause = match removal.cause {
            // Each founder writes an entry 0 of its own, which that of the first leader replaces.
            RemovalCause::Discarded if entry.id.index == 0 => "replaced",
            RemovalCause::Discarded => "discarded",
            RemovalCause::Purged => "purged",
            RemovalCause::Lost => "lost",
        };
        json!([copy.node, stored_ms, self.gaps.postpone(removal.at_ms), cause])
    }

    fn parts(&mut self, entry: &Entry) -> Vec<PartRow> {
        if entry.is_abridged {
            return Vec::new();
        }

        if let Some(text) = signatures(entry) {
            return vec![self.plain_part(&text)];
        }

        let has_only_fillers = entry.is_filler();
        let mut rows = Vec::new();
        let mut unlisted = 0;
        for (position, part) in entry.parts.iter().enumerate() {
            if part.is_filler() && !has_only_fillers {
                continue;
            }

            let request = part
                .request
                .and_then(|request| self.retried.get(&request).copied());
            if rows.len() >= MAX_PARTS && request.is_none() {
                unlisted += 1;
                continue;
            }

            let no_effects = entry.no_effects.iter();
            let own = no_effects.filter(|no_effect| no_effect.position.is_none_or(|own| own == position));
            rows.push(PartRow {
                request,
                remarks: own.map(|no_effect| self.remark(entry, no_effect)).collect(),
                ..self.plain_part(&part.text)
            });
        }

        if unlisted > 0 {
            rows.push(self.plain_part(&format!("and {}", counted(unlisted, "other(s)"))));
        }
        rows
    }

    fn plain_part(&mut self, text: &str) -> PartRow {
        PartRow {
            text: self.texts.number(text),
            request: None,
            remarks: Vec::new(),
        }
    }

    /// `[time, text, whether it is a refusal]`.
    fn remark(&mut self, entry: &Entry, no_effect: &NoEffect) -> Value {
        // A node with a wrong ledger refuses what the others accept.
        let holders = BTreeSet::from_iter(entry.copies.iter().map(|copy| copy.node));
        let is_minority = 2 * no_effect.nodes.len() <= holders.len();
        let text = match &no_effect.refusal {
            Some(code) if is_minority => {
                format!("refused by the ledger of {}: {code}", nodes(&no_effect.nodes))
            }
            Some(code) => format!("refused by the ledger: {code}"),
            None => "a repeated request, which has no second effect".to_owned(),
        };

        let at_ms = self.gaps.postpone(no_effect.at_ms);
        json!([at_ms, self.texts.number(&text), no_effect.refusal.is_some()])
    }
}

/// One text for an entry of signatures, unless a ledger has refused one of them.
fn signatures(entry: &Entry) -> Option<String> {
    if !entry.no_effects.is_empty() {
        return None;
    }

    let mut signers: BTreeMap<u64, BTreeSet<u64>> = BTreeMap::new();
    for part in &entry.parts {
        let PartKind::Signature { node, block } = part.kind else {
            return None;
        };
        signers.entry(block).or_default().insert(node);
    }

    let blocks = signers
        .iter()
        .map(|(block, signers)| format!("of {} for block {block}", nodes(signers)));
    let plural = formatting::plural(entry.parts.len());
    Some(format!("Signature{plural} {}", list(blocks)))
}

fn rank(entry: &Entry, makes_block: bool) -> Rank {
    let is_minor = |part: &Part| part.is_filler() || matches!(part.kind, PartKind::Seal { .. });
    let is_refused = entry
        .no_effects
        .iter()
        .any(|no_effect| no_effect.refusal.is_some());
    if entry.is_abridged {
        Rank::Abridged
    } else if entry.kind == EntryKind::NewLeader {
        Rank::NewLeader
    } else if makes_block {
        Rank::Notable
    } else if entry.parts.iter().all(|part| part.kind == PartKind::TestWrite) {
        Rank::Filler
    } else if entry.committed_ms.is_some() && !is_refused && entry.parts.iter().all(is_minor) {
        Rank::Idle
    } else {
        Rank::Notable
    }
}

//! Tells how logs were repaired: which entries a node discarded or lost, what became of the requests in them,
//! and when a node installed a snapshot.

use std::collections::{BTreeMap, BTreeSet};

use checkers::wording::{counted, list};

use super::Item;
use crate::action_logs::{Entry, Part, PartKind, Recording, RemovalCause, index_range};

/// The number of discarded requests that get a line each.
const MAX_NAMED: usize = 3;

/// One node's removal of entries in one millisecond.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Repair {
    at_ms: u64,
    node: u64,
    cause: RemovalCause,
}

/// A user's request in a discarded entry.
struct DiscardedRequest<'a> {
    entry: &'a Entry,
    part: &'a Part,
    /// The committed entry that has the same request.
    committed_as: Option<&'a Entry>,
}

pub(super) fn items(recording: &Recording) -> Vec<Item> {
    let mut items = Vec::new();
    for purge in &recording.purges {
        if let (Some(sender), Some(up_to)) = (purge.sender, purge.up_to) {
            let what = format!("installs a snapshot from n{sender} in place of the entries up to {up_to}");
            items.push(Item::of_node(purge.at_ms, purge.node, what));
        }
    }

    let committed = recording.entries.committed_requests();
    let mut corrections = BTreeMap::new();
    for (repair, entries) in repairs(recording) {
        if repair.cause == RemovalCause::Lost {
            let what = format!("has lost {} from its disk", indexes(&entries));
            items.push(Item::of_node(repair.at_ms, repair.node, what));
            continue;
        }

        let requests = discarded_requests(&entries, &committed);
        items.extend(first_request_stored(repair.node, &requests));
        items.push(discard(repair, &entries, &requests));

        // Several nodes may discard the same request.
        let correction = requests
            .iter()
            .take(MAX_NAMED)
            .find_map(|request| correction(recording, request));
        corrections.extend(correction.map(|item| (item.line.at_ms, item)));
    }

    items.extend(corrections.into_values());
    items
}

fn repairs(recording: &Recording) -> BTreeMap<Repair, Vec<&Entry>> {
    let mut repairs: BTreeMap<Repair, Vec<&Entry>> = BTreeMap::new();
    for entry in recording.entries.iter() {
        for copy in &entry.copies {
            let Some(removal) = copy.removal else { continue };
            // Each founder writes an entry 0 of its own, which that of the first leader replaces.
            let is_founding = entry.id.index == 0 && removal.cause == RemovalCause::Discarded;
            if is_founding || removal.cause == RemovalCause::Purged {
                continue;
            }

            let repair = Repair {
                at_ms: removal.at_ms,
                node: copy.node,
                cause: removal.cause,
            };
            repairs.entry(repair).or_default().push(entry);
        }
    }
    repairs
}

/// `entry 128`, or `entries 128–130`.
fn indexes(entries: &[&Entry]) -> String {
    let first = entries.first().map_or(0, |entry| entry.id.index);
    let last = entries.last().map_or(0, |entry| entry.id.index);
    let noun = if first == last { "entry" } else { "entries" };
    format!("{noun} {}", index_range(&(first..=last)))
}

/// The users' requests in the entries that were never committed, each once.
fn discarded_requests<'a>(
    entries: &[&'a Entry],
    committed: &BTreeMap<u64, &'a Entry>,
) -> Vec<DiscardedRequest<'a>> {
    let mut seen = BTreeSet::new();
    let mut requests = Vec::new();
    for entry in entries.iter().filter(|entry| entry.committed_ms.is_none()) {
        for part in &entry.parts {
            if let Some(request) = part.request
                && part.kind != PartKind::TestWrite
                && seen.insert(request)
            {
                let committed_as = committed.get(&request).copied();
                requests.push(DiscardedRequest {
                    entry,
                    part,
                    committed_as,
                });
            }
        }
    }
    requests
}

/// The moment at which a leader took the first of the requests that it discards later.
fn first_request_stored(node: u64, requests: &[DiscardedRequest<'_>]) -> Option<Item> {
    let first = requests.first()?;
    if first.entry.id.leader.node != node {
        return None;
    }

    let copy = first.entry.copies.iter().find(|copy| copy.node == node)?;
    let what = format!(
        "stores \"{}\" as entry {}, but won't get it committed",
        first.part.text, first.entry.id.index
    );
    Some(Item::of_node(copy.stored_ms, node, what))
}

/// The seal that takes in discarded meter values, if their epoch was sealed before they were committed.
fn correction(recording: &Recording, request: &DiscardedRequest<'_>) -> Option<Item> {
    let PartKind::Values { epoch } = request.part.kind else {
        return None;
    };
    let booking = request.committed_as?;

    let seals_epoch = |entry: &&Entry| {
        entry.committed_ms.is_some()
            && entry
                .parts
                .iter()
                .any(|part| part.kind == PartKind::Seal { epoch })
    };
    let seals = Vec::from_iter(recording.entries.iter().filter(seals_epoch));
    let (earlier, later) = seals.split_at(seals.partition_point(|seal| seal.id.index < booking.id.index));
    let seal = later.first()?;

    // An abridged entry no longer tells whether it was refused.
    let took_effect = |entry: &Entry| !entry.is_abridged && entry.no_effects.is_empty();
    if earlier.is_empty() || seal.id == booking.id || !took_effect(booking) || !took_effect(seal) {
        return None;
    }

    let what = format!(
        "commits entry {}, which seals epoch {epoch} again, now with the late values of entry {}",
        seal.id.index, booking.id.index
    );
    Some(Item::of_node(seal.committed_ms?, seal.id.leader.node, what))
}

fn discard(repair: Repair, entries: &[&Entry], requests: &[DiscardedRequest<'_>]) -> Item {
    let terms = BTreeSet::from_iter(entries.iter().map(|entry| entry.id.leader.term));
    let term_noun = if terms.len() == 1 { "term" } else { "terms" };
    let committed = entries
        .iter()
        .filter(|entry| entry.committed_ms.is_some())
        .count();
    let outcome = match (committed, entries.len()) {
        (0, 1) => "which was never committed".to_owned(),
        (0, _) => "which were never committed".to_owned(),
        (_, 1) => "although it is committed in the end".to_owned(),
        (committed, _) => format!("although the cluster commits {committed} of them in the end"),
    };
    let what = format!(
        "discards {} of {term_noun} {}, {outcome}",
        indexes(entries),
        list(terms)
    );

    let (named, others) = requests.split_at(requests.len().min(MAX_NAMED));
    let mut notes = Vec::from_iter(named.iter().map(request_note));
    if !others.is_empty() {
        let again = others
            .iter()
            .filter(|request| request.committed_as.is_some())
            .count();
        let more = counted(others.len() as u64, "more request(s)");
        notes.push(format!("and {more}; committed in other entries: {again}"));
    }

    Item {
        notes,
        discards_request: !requests.is_empty(),
        ..Item::of_node(repair.at_ms, repair.node, what)
    }
}

fn request_note(request: &DiscardedRequest<'_>) -> String {
    let verb = if request.entry.parts.len() == 1 {
        "was"
    } else {
        "had"
    };
    let outcome = match request.committed_as {
        Some(entry) => format!("the same request is committed as entry {}", entry.id.index),
        None => "no committed entry has that request".to_owned(),
    };
    format!(
        "entry {} {verb} \"{}\"; {outcome}",
        request.entry.id.index, request.part.text
    )
}

//! Bounds a long run's recording: messages and the texts of entries are kept only in windows around the
//! run's events. All windows have the same radius, which is the largest that fits a budget.
//!
//! In the gaps between the windows, the recording keeps what the timeline needs: the messages of elections,
//! and when each entry was stored, committed and removed.

use std::collections::BTreeSet;
use std::ops::Range;

use super::{Delivery, Entry, Message, Recording, RemovalCause};
use crate::faults::timeline::{self, EventKind, Role};

/// The [size](Recording::detail_bytes) that a run's details are reduced to while it lasts. It exceeds a page's,
/// because only the end of the run knows all events.
const MAX_BYTES_IN_MEMORY: usize = 3_000_000;
/// The number of new messages and entries after which the size is checked again.
const RECORDS_PER_CHECK: u64 = 10_000;

// What the numbers of each item take on a page, roughly.
const MESSAGE_BYTES: usize = 50;
const ENTRY_BYTES: usize = 50;
const COPY_BYTES: usize = 24;
const PART_BYTES: usize = 12;

/// Periods in milliseconds, sorted and apart from each other.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Gaps(Vec<Range<u64>>);

impl Gaps {
    pub(crate) fn periods(&self) -> &[Range<u64>] {
        &self.0
    }

    fn around(&self, at_ms: u64) -> Option<&Range<u64>> {
        let later = self.0.partition_point(|gap| gap.end <= at_ms);
        self.0.get(later).filter(|gap| gap.contains(&at_ms))
    }

    pub(crate) fn contains(&self, at_ms: u64) -> bool {
        self.around(at_ms).is_some()
    }

    /// Moves a time in a gap to the start of the next window. Within the windows, that changes no state.
    pub(crate) fn postpone(&self, at_ms: u64) -> u64 {
        self.around(at_ms).map_or(at_ms, |gap| gap.end)
    }

    /// Whether a message was neither sent nor read in a window.
    pub(crate) fn hides(&self, message: &Message) -> bool {
        self.contains(message.sent_ms) && message.read_ms().is_none_or(|read_ms| self.contains(read_ms))
    }

    /// Adds the times before the last event that are further than `radius_ms` from every event.
    fn widened(&self, events_ms: &BTreeSet<u64>, radius_ms: u64) -> Gaps {
        let mut periods = self.0.clone();
        let mut covered_until_ms = 0;
        for at_ms in events_ms {
            periods.push(covered_until_ms..at_ms.saturating_sub(radius_ms));
            covered_until_ms = at_ms + radius_ms + 1;
        }
        periods.retain(|period| !period.is_empty());
        periods.sort_by_key(|period| period.start);

        let mut merged: Vec<Range<u64>> = Vec::new();
        for period in periods {
            match merged.last_mut() {
                Some(last) if period.start <= last.end => last.end = last.end.max(period.end),
                _ => merged.push(period),
            }
        }
        Gaps(merged)
    }
}

/// Keeps a recording small while its run lasts.
#[derive(Default)]
pub(super) struct MemoryLimit {
    checked_at_records: u64,
}

impl MemoryLimit {
    /// `records` is the number of messages and entries so far.
    pub(super) fn enforce(&mut self, recording: &mut Recording, now_ms: u64, records: u64) {
        if records < self.checked_at_records + RECORDS_PER_CHECK {
            return;
        }
        self.checked_at_records = records;

        // The present counts as an event, because the next one will want its past.
        let mut events_ms = recording.events_so_far();
        events_ms.insert(now_ms);
        recording.keep_windows(&events_ms, MAX_BYTES_IN_MEMORY);
    }
}

impl Recording {
    /// Drops the details that are furthest from the events, until the rest takes at most `max_bytes`.
    pub(crate) fn keep_windows(&mut self, events_ms: &BTreeSet<u64>, max_bytes: usize) {
        let mut gaps = self.gaps.clone();
        let mut radius_ms = events_ms.last().copied().unwrap_or(0);
        while radius_ms > 0 && self.detail_bytes(&gaps) > max_bytes {
            radius_ms = radius_ms * 3 / 4;
            gaps = self.gaps.widened(events_ms, radius_ms);
        }

        let is_needed =
            |message: &Message| message.is_about_votes() || message.delivery == Delivery::UnderWay;
        self.messages
            .retain(|_, message| is_needed(message) || !gaps.hides(message));
        self.abridge_entries(&gaps);
        self.gaps = gaps;
    }

    /// The size of the messages and entries outside these gaps.
    fn detail_bytes(&self, gaps: &Gaps) -> usize {
        let messages = self.messages.values().filter(|message| !gaps.hides(message));
        let message_bytes: usize = messages.map(|message| MESSAGE_BYTES + message.detail.len()).sum();

        let entries = self
            .entries
            .iter()
            .filter(|entry| !gaps.contains(entry.first_stored_ms()));
        message_bytes + entries.map(entry_bytes).sum::<usize>()
    }

    /// Drops the texts of the entries that were stored in a gap, unless a repair of a log may name them.
    fn abridge_entries(&mut self, gaps: &Gaps) {
        let uncommitted = self.entries.iter().filter(|entry| entry.committed_ms.is_none());
        let parts = uncommitted.flat_map(|entry| &entry.parts);
        let retried = BTreeSet::from_iter(parts.filter_map(|part| part.request));

        for rivals in self.entries.rivals_mut() {
            let [entry] = rivals else { continue };
            let mut requests = entry.parts.iter().filter_map(|part| part.request);
            let is_retry = requests.any(|request| retried.contains(&request));
            if entry.committed_ms.is_none() || is_retry || !gaps.contains(entry.first_stored_ms()) {
                continue;
            }

            entry.is_abridged = true;
            entry.no_effects = Vec::new();
            for part in &mut entry.parts {
                part.text = String::new();
            }
        }
    }

    /// The times of the faults, elections and repairs so far. The run's timeline must still be active.
    fn events_so_far(&self) -> BTreeSet<u64> {
        let mut events_ms = BTreeSet::new();
        timeline::read(|timeline| {
            let notable = timeline.events.iter().filter(|event| is_notable(&event.what));
            events_ms.extend(notable.map(|event| event.at_ms));
        });

        let installed = self.purges.iter().filter(|purge| purge.sender.is_some());
        events_ms.extend(installed.map(|purge| purge.at_ms));
        events_ms.extend(self.votes.iter().map(|vote| vote.at_ms));

        let copies = self.entries.iter().flat_map(|entry| &entry.copies);
        let removals = copies.filter_map(|copy| copy.removal);
        let repairs = removals.filter(|removal| removal.cause != RemovalCause::Purged);
        events_ms.extend(repairs.map(|removal| removal.at_ms));
        events_ms
    }
}

fn entry_bytes(entry: &Entry) -> usize {
    let texts = entry.parts.iter().map(|part| PART_BYTES + part.text.len());
    ENTRY_BYTES + COPY_BYTES * entry.copies.len() + texts.sum::<usize>()
}

fn is_notable(event: &EventKind) -> bool {
    matches!(
        event,
        EventKind::Step(_)
            | EventKind::Quiet
            | EventKind::Up
            | EventKind::Stopped(_)
            | EventKind::CutOff(_)
            | EventKind::Alarm(_)
            | EventKind::Refuses { .. }
            | EventKind::Sync { failed: true, .. }
            | EventKind::Role {
                role: Role::Leads,
                ..
            }
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gaps_only_grow_and_spare_the_windows() {
        let first = Gaps::default().widened(&BTreeSet::from([100, 500]), 50);
        assert_eq!(first.periods(), [0..50, 151..450]);

        // An event in a gap can't bring back what was dropped.
        let second = first.widened(&BTreeSet::from([100, 300, 500, 900]), 20);
        assert_eq!(second.periods(), [0..80, 121..480, 521..880]);
        assert_eq!(
            [79, 80, 120, 121, 900].map(|at_ms| second.postpone(at_ms)),
            [80, 80, 120, 480, 900]
        );
    }
}

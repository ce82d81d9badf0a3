//! The in-memory index of the log: which entries exist, and whether each is cached, on disk, or both.

use std::collections::VecDeque;
use std::io;

use openraft::EntryPayload as Kind;

use super::placeholder;
use crate::codec;
use crate::types::{Entry, LogId, Vote};
use crate::wal::{FrameLocation, Recovered};

/// One entry of the log.
struct Slot {
    log_id: LogId,
    /// The entry's location on disk, once it is written.
    place: Option<FrameLocation>,
    /// The cached entry, until it is evicted.
    entry: Option<Entry>,
    /// A copy that is never evicted, if the entry changes the membership and was appended since the start.
    membership: Option<Box<Entry>>,
    bytes: usize,
}

/// The result of looking up an entry.
pub(super) enum Found {
    Here(Entry),
    OnDisk(LogId, FrameLocation),
}

/// The consecutive entries after `purged`, with the vote and the commit mark.
pub(super) struct Index {
    pub(super) vote: Option<Vote>,
    pub(super) committed: Option<LogId>,
    purged: Option<LogId>,
    slots: VecDeque<Slot>,
    /// The position of the first slot whose entry may be cached.
    cached_from: usize,
    pub(super) cached_bytes: usize,
    cache_limit: usize,
}

impl Index {
    pub(super) fn new(recovered: &mut Recovered, cache_limit: usize) -> Self {
        let slots: VecDeque<Slot> = std::mem::take(&mut recovered.entries)
            .into_iter()
            .map(|(log_id, place)| Slot {
                log_id,
                bytes: place.len as usize,
                place: Some(place),
                entry: None,
                membership: None,
            })
            .collect();
        Index {
            vote: recovered.state.vote,
            committed: recovered.state.committed,
            purged: recovered.state.purged,
            cached_from: slots.len(),
            slots,
            cached_bytes: 0,
            cache_limit,
        }
    }

    pub(super) fn purged(&self) -> Option<LogId> {
        self.purged
    }

    pub(super) fn last_log_id(&self) -> Option<LogId> {
        self.slots.back().map(|slot| slot.log_id).or(self.purged)
    }

    /// The index of the first slot.
    fn first(&self) -> u64 {
        self.slots
            .front()
            .map_or_else(|| self.next(), |slot| slot.log_id.index())
    }

    /// The index that the next entry must have.
    fn next(&self) -> u64 {
        self.last_log_id().map_or(0, |last| last.index() + 1)
    }

    /// The position of an index at or after the first slot; past the end if the entry doesn't exist.
    fn position(&self, index: u64) -> usize {
        usize::try_from(index.saturating_sub(self.first()))
            .unwrap_or(usize::MAX)
            .min(self.slots.len())
    }

    pub(super) fn append(&mut self, entries: &[Entry]) -> io::Result<()> {
        for entry in entries {
            let index = entry.log_id.index();
            let next = self.next();
            if index != next && !(self.slots.is_empty() && self.purged.is_none()) {
                return Err(io::Error::other(format!(
                    "entry {index} appended, but {next} was expected"
                )));
            }
            let bytes = codec::entry_bytes(entry);
            self.cached_bytes += bytes;
            self.slots.push_back(Slot {
                log_id: entry.log_id,
                place: None,
                entry: Some(entry.clone()),
                membership: matches!(entry.payload, Kind::Membership(_)).then(|| Box::new(entry.clone())),
                bytes,
            });
        }
        Ok(())
    }

    pub(super) fn truncate_after(&mut self, last: Option<LogId>) {
        let keep = last.map_or(0, |last| self.position(last.index() + 1));
        while self.slots.len() > keep {
            self.drop_cached(self.slots.len() - 1);
            self.slots.pop_back();
        }
        self.cached_from = self.cached_from.min(self.slots.len());
    }

    pub(super) fn purge(&mut self, upto: LogId) {
        if self.purged.is_some_and(|purged| purged.index() >= upto.index()) {
            return;
        }
        for _ in 0..self.position(upto.index() + 1) {
            self.drop_cached(0);
            self.slots.pop_front();
            self.cached_from = self.cached_from.saturating_sub(1);
        }
        self.purged = Some(upto);
    }

    /// The last index to purge so that about `bytes` remain up to `last`; `None` if the log is within that
    /// size.
    pub(super) fn beyond(&self, last: u64, bytes: usize) -> Option<u64> {
        let mut kept = 0usize;
        let slots = self.slots.range(..self.position(last.saturating_add(1)));
        slots.rev().find_map(|slot| {
            kept = kept.saturating_add(slot.bytes);
            (kept > bytes).then(|| slot.log_id.index())
        })
    }

    pub(super) fn contains(&self, log_id: LogId) -> bool {
        let slot = self.slots.get(self.position(log_id.index()));
        slot.is_some_and(|slot| slot.log_id == log_id)
    }

    /// Whether the log has this entry only in memory.
    pub(super) fn awaits_sync(&self, log_id: LogId) -> bool {
        match self.slots.get(self.position(log_id.index())) {
            Some(slot) => slot.log_id == log_id && slot.place.is_none(),
            None => false,
        }
    }

    /// Records the disk locations of entries, which may then be evicted from the cache.
    pub(super) fn written(&mut self, places: Vec<(LogId, FrameLocation)>) {
        for (log_id, place) in places {
            // Compare the log id, because the entry may have been purged, or truncated and replaced, while it
            // was being written.
            let position = self.position(log_id.index());
            if log_id.index() >= self.first()
                && let Some(slot) = self.slots.get_mut(position)
                && slot.log_id == log_id
            {
                slot.place = Some(place);
            }
        }
        while self.cached_bytes > self.cache_limit
            && self
                .slots
                .get(self.cached_from)
                .is_some_and(|slot| slot.place.is_some())
        {
            self.drop_cached(self.cached_from);
            self.cached_from += 1;
        }
    }

    fn drop_cached(&mut self, position: usize) {
        if let Some(slot) = self.slots.get_mut(position)
            && slot.entry.take().is_some()
        {
            self.cached_bytes -= slot.bytes;
        }
    }

    /// Placeholders for the entries of `start..end` that exist. A membership change that a caller may be
    /// waiting for is returned whole, because openraft builds its response from the entry.
    pub(super) fn placeholders(&self, start: u64, end: u64) -> Vec<Entry> {
        let slots = self
            .slots
            .range(self.position(start)..self.position(end.max(start)));
        slots
            .map(|slot| match &slot.membership {
                Some(entry) => Entry::clone(entry),
                None => placeholder::of(slot.log_id),
            })
            .collect()
    }

    /// The entries of `start..end` that exist, up to about `max_bytes` but at least one.
    pub(super) fn find(&self, start: u64, end: u64, max_bytes: usize) -> Vec<Found> {
        let from = self.position(start);
        let to = if end < self.first() { 0 } else { self.position(end) };
        let mut bytes = 0usize;
        let mut found = Vec::new();
        for slot in self.slots.range(from..to.max(from)) {
            bytes = bytes.saturating_add(slot.bytes);
            if bytes > max_bytes && !found.is_empty() {
                break;
            }
            match (&slot.entry, &slot.place) {
                (Some(entry), _) => found.push(Found::Here(entry.clone())),
                (None, Some(place)) => found.push(Found::OnDisk(slot.log_id, place.clone())),
                // An entry is evicted from the cache only after it has been written.
                (None, None) => unreachable!("entry {} is neither in memory nor on disk", slot.log_id),
            }
        }
        found
    }
}

//! Event ids: a log index and, on a restored node, a checksum that distinguishes histories with the same
//! index.

use std::collections::VecDeque;
use std::fmt;

use ledger::Digest;

/// `INDEX` or `INDEX.CHECK`. Both read as decimal numbers, and sort like their indexes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct EventId {
    pub(crate) index: u64,
    /// The first four bytes of the running digest at that index.
    pub(crate) check: Option<u32>,
}

impl EventId {
    pub(crate) fn parse(text: &str) -> Option<EventId> {
        let (index, check) = match text.split_once('.') {
            Some((index, check)) => (index, Some(check.parse().ok()?)),
            None => (text, None),
        };
        let index = index.parse().ok()?;
        Some(EventId { index, check })
    }
}

impl fmt::Display for EventId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.check {
            Some(check) => write!(f, "{}.{check:010}", self.index),
            None => write!(f, "{}", self.index),
        }
    }
}

/// The checksums of the entries whose events are buffered, in log order.
#[derive(Debug, Default)]
pub(super) struct Checks(VecDeque<(u64, u32)>);

impl Checks {
    pub(super) fn push(&mut self, index: u64, state: Digest) {
        let [a, b, c, d, ..] = state.0;
        self.0.push_back((index, u32::from_be_bytes([a, b, c, d])));
    }

    pub(super) fn forget_before(&mut self, index: u64) {
        let older = self.0.partition_point(|(at, _)| *at < index);
        self.0.drain(..older);
    }

    /// The checksum at an index. Raft's own entries have the checksum of the preceding entry.
    pub(super) fn at(&self, index: u64) -> Option<u32> {
        let after = self.0.partition_point(|(at, _)| *at <= index);
        Some(self.0[after.checked_sub(1)?].1)
    }
}

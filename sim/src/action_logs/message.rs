//! A message between two nodes, and what became of it.

use std::fmt;
use std::ops::RangeInclusive;

use raft::tap::MessageKind;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Message {
    pub(crate) from: u64,
    pub(crate) to: u64,
    /// For a message without a connection: when the sender began to dial.
    pub(crate) sent_ms: u64,
    pub(crate) delivery: Delivery,
    pub(crate) kind: MessageKind,
    pub(crate) term: Option<u64>,
    /// The indexes of the entries of an append.
    pub(crate) entries: Option<RangeInclusive<u64>>,
    /// What else the sender says of it, for people.
    pub(crate) detail: String,
    /// The ids of the clients' requests that it forwards.
    pub(crate) requests: Vec<u64>,
    /// The number of the request that it answers, among the recording's messages.
    pub(crate) answers: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Delivery {
    /// Only while the run lasts.
    UnderWay,
    Read {
        at_ms: u64,
    },
    /// A cut held it back. TCP delivered it afterwards, and it was read at this time.
    Stuck {
        read_ms: u64,
    },
    /// Its connection or the run ended first.
    NeverRead,
    /// The sender gave up, because it couldn't connect.
    NoConnection,
}

impl Message {
    pub(crate) fn read_ms(&self) -> Option<u64> {
        match self.delivery {
            Delivery::Read { at_ms } => Some(at_ms),
            Delivery::Stuck { read_ms } => Some(read_ms),
            Delivery::UnderWay | Delivery::NeverRead | Delivery::NoConnection => None,
        }
    }

    /// Whether both say the same, whoever has sent them and when.
    pub(super) fn has_label_of(&self, other: &Message) -> bool {
        self.kind == other.kind
            && self.term == other.term
            && self.entries == other.entries
            && self.detail == other.detail
            && self.requests == other.requests
    }

    pub(crate) fn is_about_votes(&self) -> bool {
        use MessageKind::{Granted, PreVote, Refused, Vote};
        matches!(self.kind, PreVote | Vote | Granted | Refused)
    }
}

/// `128`, or `128–130`.
pub(crate) fn index_range(indexes: &RangeInclusive<u64>) -> String {
    if indexes.start() == indexes.end() {
        indexes.start().to_string()
    } else {
        format!("{}–{}", indexes.start(), indexes.end())
    }
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.kind.name())?;
        if let Some(entries) = &self.entries {
            write!(f, " {}", index_range(entries))?;
        }
        if let Some(term) = self.term {
            write!(f, " in term {term}")?;
        }
        if !self.detail.is_empty() {
            write!(f, " ({})", self.detail)?;
        }
        Ok(())
    }
}

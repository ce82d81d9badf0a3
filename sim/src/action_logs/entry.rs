//! The entries that any node has stored, each with its copies on the nodes' disks.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::{Index, IndexMut, RangeInclusive};

use checkers::oracle::comparison::Payload;
use checkers::wal::LogId;
use sha256::Sha256;

use super::content::{self, EntryKind, Part};

/// An entry. Two with the same id are different entries if their contents differ, as after a forgery.
#[derive(Clone, Debug)]
pub(crate) struct Entry {
    pub(crate) id: LogId,
    /// The digest of its content.
    digest: [u8; 32],
    pub(crate) kind: EntryKind,
    pub(crate) parts: Vec<Part>,
    /// Whether the texts of its parts were dropped, because it was stored in a gap.
    pub(crate) is_abridged: bool,
    /// When a node that had stored it first knew it to be committed.
    pub(crate) committed_ms: Option<u64>,
    /// In the order in which they were stored. A node has several if it has lost one.
    pub(crate) copies: Vec<StoredCopy>,
    pub(crate) no_effects: Vec<NoEffect>,
}

/// An entry's stay on one node's disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct StoredCopy {
    pub(crate) node: u64,
    pub(crate) stored_ms: u64,
    pub(crate) removal: Option<Removal>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Removal {
    pub(crate) at_ms: u64,
    pub(crate) cause: RemovalCause,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RemovalCause {
    /// A leader's log or snapshot contradicted the entry.
    Discarded,
    /// A snapshot includes the entry.
    Purged,
    /// The disk was damaged or replaced, or had only pretended to sync.
    Lost,
}

/// Ledgers have applied a part of an entry without any effect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct NoEffect {
    /// When the first of them did.
    pub(crate) at_ms: u64,
    /// The position of the part, or `None` for the whole entry.
    pub(crate) position: Option<usize>,
    /// The code of the refusal, or `None` for a request that had been carried out before.
    pub(crate) refusal: Option<String>,
    pub(crate) nodes: BTreeSet<u64>,
}

impl Entry {
    /// Whether its leader has stored other content under the same id. `rivals` are all entries at its index.
    pub(crate) fn is_forged(&self, rivals: &[Entry]) -> bool {
        let is_leaders_own = |rival: &Entry| rival.id == self.id && rival.was_stored_by(self.id.leader.node);
        !is_leaders_own(self) && rivals.iter().any(is_leaders_own)
    }

    pub(crate) fn is_filler(&self) -> bool {
        self.parts.iter().all(Part::is_filler)
    }

    pub(crate) fn first_stored_ms(&self) -> u64 {
        self.copies.first().map_or(0, |copy| copy.stored_ms)
    }

    pub(crate) fn was_stored_by(&self, node: u64) -> bool {
        self.copies.iter().any(|copy| copy.node == node)
    }

    /// Ends the stay of the copy that a node holds.
    pub(super) fn remove_from(&mut self, node: u64, removal: Removal) {
        if let Some(copy) = self.copies.iter_mut().rfind(|copy| copy.node == node) {
            copy.removal = Some(removal);
        }
    }

    pub(super) fn add_no_effect(&mut self, new: NoEffect) {
        let is_same = |known: &&mut NoEffect| known.position == new.position && known.refusal == new.refusal;
        match self.no_effects.iter_mut().find(is_same) {
            Some(known) => known.nodes.extend(new.nodes),
            None => self.no_effects.push(new),
        }
    }
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "entry {} of term {}", self.id.index, self.id.leader.term)?;
        if self.is_abridged {
            return Ok(());
        }

        let texts = Vec::from_iter(self.parts.iter().map(|part| part.text.as_str()));
        write!(f, ": {}", texts.join("; "))
    }
}

/// Names one of the [`Entries`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct EntryKey {
    index: u64,
    /// Its position among the entries with this index.
    rival: usize,
}

/// All entries by their log index. Most indexes have one.
#[derive(Clone, Debug, Default)]
pub(crate) struct Entries(BTreeMap<u64, Vec<Entry>>);

impl Entries {
    /// The number of indexes that have an entry.
    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    /// In the order of their indexes.
    pub(crate) fn iter(&self) -> impl DoubleEndedIterator<Item = &Entry> {
        self.0.values().flatten()
    }

    /// The entries that have competed for each of these indexes.
    pub(crate) fn rivals(&self, indexes: RangeInclusive<u64>) -> impl Iterator<Item = &[Entry]> {
        self.0.range(indexes).map(|(_, rivals)| &rivals[..])
    }

    pub(super) fn rivals_mut(&mut self) -> impl Iterator<Item = &mut [Entry]> {
        self.0.values_mut().map(|rivals| &mut rivals[..])
    }

    /// The first committed entry with each request.
    pub(crate) fn committed_requests(&self) -> BTreeMap<u64, &Entry> {
        let mut first = BTreeMap::new();
        for entry in self.iter().filter(|entry| entry.committed_ms.is_some()) {
            for request in entry.parts.iter().filter_map(|part| part.request) {
                first.entry(request).or_insert(entry);
            }
        }
        first
    }

    /// Finds the entry with this id and content, or adds it.
    pub(super) fn key_of(&mut self, id: LogId, payload: &Payload) -> EntryKey {
        let digest = match payload {
            Payload::App(bytes) => Sha256::digest(bytes),
            other => Sha256::digest(format!("{other:?}")),
        };
        let index = id.index;
        let rivals = self.0.entry(index).or_insert_with(|| Vec::with_capacity(1));
        if let Some(rival) = rivals
            .iter()
            .position(|known| known.id == id && known.digest == digest)
        {
            return EntryKey { index, rival };
        }

        let (kind, parts) = content::describe(id, payload);
        rivals.push(Entry {
            id,
            digest,
            kind,
            parts,
            is_abridged: false,
            committed_ms: None,
            copies: Vec::new(),
            no_effects: Vec::new(),
        });
        let rival = rivals.len() - 1;
        EntryKey { index, rival }
    }
}

impl Index<EntryKey> for Entries {
    type Output = Entry;

    fn index(&self, key: EntryKey) -> &Entry {
        &self.0[&key.index][key.rival]
    }
}

impl IndexMut<EntryKey> for Entries {
    fn index_mut(&mut self, key: EntryKey) -> &mut Entry {
        let rivals = self.0.get_mut(&key.index).expect("entries are never removed");
        &mut rivals[key.rival]
    }
}

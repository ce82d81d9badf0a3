//! Duplicate detection: the outcome of each request, stored for as long as a retry can arrive.
//!
//! A retry with the same `(signer, nonce)` and action returns the first outcome and has no effect; with
//! another action it is refused. An entry expires with its `not_after`, after which the envelope itself is
//! refused. A retry signed with a later `not_after` extends the entry. Time skipped by a
//! [`crate::Body::Jump`] doesn't count, because no client could retry during the outage.

use crate::base::canonical::{Canonical, DecodeError, Decoder, Encoder};
use crate::base::units::Timestamp;
use crate::crypto::digest::Digest;
use crate::log::envelope::{Envelope, EnvelopeRef};
use crate::log::outcome::Outcome;
use crate::log::refusal::Refusal;
use crate::state::stored_outcome::{SealLists, StoredOutcome};
use std::collections::{BTreeMap, BTreeSet};

/// The stored outcome of an envelope.
#[derive(Debug)]
pub(crate) struct NonceEntry<O = StoredOutcome> {
    pub(crate) not_after: Timestamp,
    pub(crate) action: Digest,
    pub(crate) outcome: O,
}

/// The table of used nonces and their expiry order.
#[derive(Debug, Default)]
pub(crate) struct NonceTable {
    entries: BTreeMap<EnvelopeRef, NonceEntry>,
    by_time: BTreeSet<(Timestamp, EnvelopeRef)>,
    seal_lists: SealLists,
}

impl NonceTable {
    pub(crate) fn remember(&mut self, id: EnvelopeRef, remembered: NonceEntry<Outcome>) {
        self.by_time.insert((remembered.not_after, id));
        let stored = NonceEntry {
            not_after: remembered.not_after,
            action: remembered.action,
            outcome: self.seal_lists.store(remembered.outcome),
        };
        self.entries.insert(id, stored);
    }

    pub(crate) fn forget_before(&mut self, now: Timestamp) {
        while let Some((not_after, id)) = self.by_time.first().copied().filter(|(t, _)| *t < now) {
            self.by_time.remove(&(not_after, id));
            self.entries.remove(&id);
        }
        self.seal_lists.drop_unused();
    }

    /// Remembers every entry `ms` milliseconds longer.
    pub(crate) fn postpone(&mut self, ms: u64) {
        self.by_time.clear();
        for (id, known) in &mut self.entries {
            known.not_after = known.not_after.plus(ms);
            self.by_time.insert((known.not_after, *id));
        }
    }

    /// Looks up the original outcome of this envelope's `(signer, nonce)`.
    pub(crate) fn recall(&mut self, envelope: &Envelope, action: Digest) -> Result<Option<Outcome>, Refusal> {
        let id = envelope.id();
        let Some(known) = self.entries.get_mut(&id) else {
            return Ok(None);
        };
        if known.action != action {
            return Err(Refusal::NonceReused {});
        }
        if envelope.not_after > known.not_after {
            self.by_time.remove(&(known.not_after, id));
            self.by_time.insert((envelope.not_after, id));
            known.not_after = envelope.not_after;
        }
        Ok(Some(known.outcome.to_outcome()))
    }

    pub(crate) fn entries(&self) -> &BTreeMap<EnvelopeRef, NonceEntry> {
        &self.entries
    }

    /// The table for a snapshot: a map from envelopes to `not_after`, the action's digest and the outcome.
    pub(crate) fn capture(&self) -> CapturedNonces {
        let mut out = Encoder::new();
        let mut deferred = Vec::new();
        out.count(self.entries.len());
        for (id, known) in &self.entries {
            id.encode(&mut out);
            known.not_after.encode(&mut out);
            known.action.encode(&mut out);
            if known.outcome.lists_seals() {
                deferred.push((out.as_bytes().len(), known.outcome.clone()))
            } else {
                known.outcome.get().encode(&mut out)
            }
        }
        let bytes = out.into_bytes();
        CapturedNonces { bytes, deferred }
    }

    /// Reads a captured table, entry by entry, so that lists of seals are shared from the start.
    pub(crate) fn decode(from: &mut Decoder<'_>) -> Result<NonceTable, DecodeError> {
        let mut table = NonceTable::default();
        for _ in 0..from.count()? {
            let id = EnvelopeRef::decode(from)?;
            let remembered = NonceEntry {
                not_after: Canonical::decode(from)?,
                action: Canonical::decode(from)?,
                outcome: Canonical::decode(from)?,
            };
            if table
                .entries
                .last_key_value()
                .is_some_and(|(last, _)| *last >= id)
            {
                return Err(DecodeError::Invalid {
                    what: "order of a map",
                });
            }
            table.remember(id, remembered);
        }
        Ok(table)
    }
}

/// A table's canonical bytes, except for the outcomes that list seals. Those are encoded later, while the
/// ledger isn't locked.
#[derive(Debug)]
pub(crate) struct CapturedNonces {
    bytes: Vec<u8>,
    /// The outcomes still to be encoded, each with its offset in `bytes`.
    deferred: Vec<(usize, StoredOutcome)>,
}

impl CapturedNonces {
    /// Writes all bytes, in pieces.
    pub(crate) fn encode(&self, mut write: impl FnMut(&[u8])) {
        let mut out = Encoder::new();
        let mut written = 0;
        for (offset, outcome) in &self.deferred {
            write(&self.bytes[written..*offset]);
            written = *offset;
            out.clear();
            outcome.encode(&mut out);
            write(out.as_bytes());
        }
        write(&self.bytes[written..]);
    }
}

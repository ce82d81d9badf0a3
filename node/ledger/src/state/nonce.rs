//! Duplicate detection: the outcome of each request, stored for as long as a retry can arrive.
//!
//! A retry with the same `(signer, nonce)` and action returns the first outcome and has no effect; with another action it is
//! refused. An entry expires with its `not_after`, after which the envelope itself is refused. A retry signed with a later
//! `not_after` extends the entry. Time skipped by a [`crate::Body::Jump`] doesn't count, because no client could retry during the outage.

use crate::base::canonical::canonical_struct;
use crate::base::units::Timestamp;
use crate::crypto::digest::Digest;
use crate::log::envelope::{Envelope, EnvelopeRef};
use crate::log::outcome::Outcome;
use crate::log::refusal::Refusal;
use std::collections::{BTreeMap, BTreeSet};

/// The stored outcome of an envelope.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct NonceEntry {
    pub(crate) not_after: Timestamp,
    pub(crate) action: Digest,
    pub(crate) outcome: Outcome,
}

canonical_struct!(NonceEntry {
    not_after,
    action,
    outcome
});

/// The table, and its order of forgetting.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct NonceTable {
    entries: BTreeMap<EnvelopeRef, NonceEntry>,
    by_time: BTreeSet<(Timestamp, EnvelopeRef)>,
}

impl NonceTable {
    pub(crate) fn remember(&mut self, id: EnvelopeRef, remembered: NonceEntry) {
        self.by_time.insert((remembered.not_after, id));
        self.entries.insert(id, remembered);
    }

    pub(crate) fn forget_before(&mut self, now: Timestamp) {
        while let Some((not_after, id)) = self.by_time.first().copied().filter(|(t, _)| *t < now) {
            self.by_time.remove(&(not_after, id));
            self.entries.remove(&id);
        }
    }

    /// Remembers every entry `ms` milliseconds longer.
    pub(crate) fn postpone(&mut self, ms: u64) {
        self.by_time.clear();
        for (id, known) in &mut self.entries {
            known.not_after = known.not_after.plus(ms);
            self.by_time.insert((known.not_after, *id));
        }
    }

    /// The first outcome of this envelope's `(signer, nonce)`.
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
        Ok(Some(known.outcome.clone()))
    }

    pub(crate) fn entries(&self) -> &BTreeMap<EnvelopeRef, NonceEntry> {
        &self.entries
    }
}

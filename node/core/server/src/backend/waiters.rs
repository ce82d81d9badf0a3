//! The requests that wait on this node for an envelope's outcome. The state machine delivers each outcome
//! here after applying it.
//!
//! Two requests may share a `(signer, nonce)`: a retry must get the first outcome, but a mistake or forgery
//! must not. So a request receives the outcome of its own envelope, or of another with that id only if it was
//! admitted and has the same action.
//!
//! Each request holds one of a bounded number of slots and is never evicted. A coalesced request has a slot
//! but no registration.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use ledger::base::canonical::Canonical as _;
use ledger::{Digest, Envelope, EnvelopeRef, Signature};
use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::backend::Receipt;

/// The table of waiting requests. The gateway registers them, and the state machine delivers their outcomes.
#[derive(Debug)]
pub(crate) struct Waiters {
    max_slots: usize,
    taken_slots: AtomicUsize,
    table: Mutex<Table>,
}

#[derive(Debug, Default)]
struct Table {
    /// The waiters by envelope. The number distinguishes registrations of the same envelope.
    waiting: BTreeMap<EnvelopeRef, BTreeMap<u64, Waiting>>,
    next_number: u64,
}

#[derive(Debug)]
struct Waiting {
    signature: Signature,
    /// The encoded envelope.
    bytes: Bytes,
    receipt: oneshot::Sender<Receipt>,
}

impl Waiting {
    fn matches(&self, completion: &Completion<'_>) -> bool {
        if completion.signature == Some(&self.signature) {
            return true;
        }

        // A retry has the same action under another signature. That is rare, so decoding here costs little.
        completion.action.is_some_and(|action| self.has_action(action))
    }

    fn has_action(&self, action: &Digest) -> bool {
        Envelope::from_bytes(&self.bytes).is_ok_and(|envelope| envelope.action_digest() == *action)
    }
}

/// Identifies the requests that an outcome completes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Completion<'a> {
    /// The envelope's id.
    pub(crate) envelope: &'a EnvelopeRef,
    /// Matches the waiters for the envelope with this signature.
    pub(crate) signature: Option<&'a Signature>,
    /// Matches the waiters for the action with this digest.
    pub(crate) action: Option<&'a Digest>,
}

/// The slot of one in-flight request, released on drop.
#[derive(Debug)]
pub(crate) struct Slot {
    waiters: Arc<Waiters>,
}

/// A registration for an outcome, cancelled on drop.
#[derive(Debug)]
pub(crate) struct Waiter {
    waiters: Arc<Waiters>,
    envelope: EnvelopeRef,
    number: u64,
    /// Receives the receipt once the envelope is applied locally.
    pub(crate) receipt: oneshot::Receiver<Receipt>,
}

impl Waiters {
    /// Creates a table with slots for `max_slots` requests.
    pub(crate) fn new(max_slots: usize) -> Arc<Self> {
        Arc::new(Waiters {
            max_slots,
            taken_slots: AtomicUsize::new(0),
            table: Mutex::default(),
        })
    }

    /// Reserves a slot for a request. Returns `None` if all are taken.
    pub(crate) fn reserve_slot(self: &Arc<Self>) -> Option<Slot> {
        // Increment before checking, so that two requests can't both take the last slot. The `Slot` is made
        // even if none is free, because dropping it decrements again.
        let taken_before = self.taken_slots.fetch_add(1, Ordering::Relaxed);
        let slot = Slot {
            waiters: Arc::clone(self),
        };
        (taken_before < self.max_slots).then_some(slot)
    }

    /// Registers a waiter for an envelope, encoded as `bytes`. Retries may register several waiters with one
    /// id.
    pub(crate) fn register(self: &Arc<Self>, envelope: &Envelope, bytes: Bytes) -> Waiter {
        let (sender, receipt) = oneshot::channel();
        let waiting = Waiting {
            signature: envelope.signature,
            bytes,
            receipt: sender,
        };
        let envelope = envelope.id();

        let mut table = self.table.lock();
        let number = table.next_number;
        table.next_number += 1;
        table.waiting.entry(envelope).or_default().insert(number, waiting);
        Waiter {
            waiters: Arc::clone(self),
            envelope,
            number,
            receipt,
        }
    }

    /// Delivers an outcome to all matching waiters. `receipt` is called only if there is one.
    pub(crate) fn deliver(&self, completion: &Completion<'_>, receipt: impl FnOnce() -> Receipt) {
        let completed = self.take_matching(completion);
        if completed.is_empty() {
            return;
        }

        let receipt = receipt();
        for waiting in completed {
            // Sending fails only if the request has stopped waiting.
            let _ = waiting.receipt.send(receipt.clone());
        }
    }

    /// Removes the waiters that an outcome completes, and returns them.
    fn take_matching(&self, completion: &Completion<'_>) -> Vec<Waiting> {
        let mut table = self.table.lock();
        let Some(registrations) = table.waiting.get_mut(completion.envelope) else {
            return Vec::new();
        };

        let matching = registrations
            .extract_if(.., |_, waiting| waiting.matches(completion))
            .map(|(_, waiting)| waiting)
            .collect();
        if registrations.is_empty() {
            table.waiting.remove(completion.envelope);
        }
        matching
    }

    /// All envelopes that have a waiter, in order.
    pub(crate) fn pending(&self) -> Vec<EnvelopeRef> {
        self.table.lock().waiting.keys().copied().collect()
    }

    /// The number of each waiter, and whether a stored outcome matches it. `outcome` returns the action
    /// digest of the outcome stored for an envelope id.
    pub(crate) fn waiting(&self, outcome: impl Fn(&EnvelopeRef) -> Option<Digest>) -> Vec<(u64, bool)> {
        let table = self.table.lock();
        let mut all = Vec::new();
        for (envelope, registrations) in &table.waiting {
            let stored_action = outcome(envelope);
            for (number, waiting) in registrations {
                let has_outcome = stored_action.is_some_and(|action| waiting.has_action(&action));
                all.push((*number, has_outcome));
            }
        }
        all
    }

    /// The number of requests that hold a slot.
    pub(crate) fn len(&self) -> usize {
        self.taken_slots.load(Ordering::Relaxed)
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.waiters.taken_slots.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Drop for Waiter {
    fn drop(&mut self) {
        let mut table = self.waiters.table.lock();
        let Some(registrations) = table.waiting.get_mut(&self.envelope) else {
            return;
        };
        if registrations.remove(&self.number).is_some() && registrations.is_empty() {
            table.waiting.remove(&self.envelope);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_are_refused_while_all_slots_are_taken() {
        let waiters = Waiters::new(2);
        let first = waiters.reserve_slot().expect("room for two");
        let second = waiters.reserve_slot().expect("room for two");
        assert!(waiters.reserve_slot().is_none());
        assert!(waiters.reserve_slot().is_none(), "a refusal takes no place");
        drop(first);
        let third = waiters.reserve_slot().expect("one has left");
        assert_eq!(waiters.len(), 2);
        drop((second, third));
        assert_eq!(waiters.len(), 0);
    }

    /// An envelope with a fixed id that seals epoch `seals` and expires at `not_after`.
    fn envelope(seals: u64, not_after: u64) -> Envelope {
        let key = ed25519_dalek::SigningKey::from_bytes(&[7; 32]);
        let action = ledger::Action::SealEpoch {
            epoch: ledger::Epoch::new(seals).expect("an epoch"),
            under: None,
        };
        let not_after = ledger::Timestamp::new(not_after).expect("a time");
        config::identity::sign_envelope(&key, Digest::ZERO, [1; 16], not_after, action)
    }

    #[test]
    fn a_waiter_never_gets_the_outcome_of_another_action_with_the_same_envelope_id() {
        let waiters = Waiters::new(9);
        let wait = |envelope: &Envelope| waiters.register(envelope, envelope.to_bytes().into());
        let (first, retry, other) = (envelope(5, 100), envelope(5, 200), envelope(6, 100));
        assert!(first.id() == retry.id() && first.id() == other.id());
        let receipt = |index| Receipt {
            index,
            position: 0,
            outcome: ledger::Refusal::NonceReused {}.into(),
            duplicate: false,
            now: ledger::Timestamp::ZERO,
        };
        let tell = |envelope: &Envelope, let_in: bool, index| {
            let (id, action) = (envelope.id(), envelope.action_digest());
            let completion = Completion {
                envelope: &id,
                signature: Some(&envelope.signature),
                action: let_in.then_some(&action),
            };
            waiters.deliver(&completion, || receipt(index));
        };
        let index = |waiter: &mut Waiter| waiter.receipt.try_recv().ok().map(|receipt| receipt.index);

        let (mut a, mut b, mut c) = (wait(&first), wait(&retry), wait(&other));
        tell(&first, false, 1);
        assert_eq!(
            [index(&mut a), index(&mut b), index(&mut c)],
            [Some(1), None, None]
        );
        let mut a = wait(&first);
        // Two of the three waiters have the action that the ledger has recorded under this envelope id.
        let action = first.action_digest();
        let known = waiters.waiting(|id| (*id == first.id()).then_some(action));
        assert_eq!(
            known.iter().map(|(_, known)| *known).collect::<Vec<_>>(),
            [true, false, true]
        );
        assert!(waiters.waiting(|_| None).iter().all(|(_, known)| !known));
        tell(&retry, true, 2);
        assert_eq!(
            [index(&mut a), index(&mut b), index(&mut c)],
            [Some(2), Some(2), None]
        );
        tell(&other, false, 3);
        assert_eq!(index(&mut c), Some(3));
        assert!(waiters.pending().is_empty());
    }
}

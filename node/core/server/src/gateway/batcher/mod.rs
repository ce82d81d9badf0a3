//! Group commit: offers that arrive while batches are in flight form the next batch.
//!
//! On the leader a batch becomes one timestamped log entry of envelopes (and one of attestations); on a
//! follower it is one request to the leader. There is no timer: an idle batcher sends a single envelope at
//! once. Only signatures are held back ([`Signatures`]).
//!
//! Clients' offers are proposed only after the genesis is applied, and only while the ledger's time is near
//! the clocks.
//!
//! The batcher never retries; the caller decides that ([`super::delivery`]).

mod duplicates;
mod entry_builder;
mod gate_timer;
mod signature_buffer;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::stream::{FuturesUnordered, StreamExt};
use ledger::state::archive::EvictionPolicy;
use ledger::{Body, Entry, Epoch, Genesis, Ledger, NodeId, Timestamp};
use parking_lot::RwLock;
use raft::{BoxFuture, CallError, ProposeError, Replica, Role};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, MissedTickBehavior};

use self::duplicates::Duplicates;
use self::entry_builder::BodyKind;
use self::gate_timer::GateTimer;
use self::signature_buffer::Signatures;
use super::offer::{Answers, NotProposed, Offer};
use super::peer_prober::PeerProber;
use super::peer_protocol::{self, Request, Response};
use super::timestamp::{Stamper, TimePolicy};
use crate::runtime::status;

/// The maximum number of batches in flight, so that disk and network work overlap.
const MAX_IN_FLIGHT: usize = 3;
/// The maximum size of a batch in bytes, unless a single offer is larger.
const MAX_BATCH_BYTES: usize = 1 << 20;
/// An idle leader advances the ledger's time at least this often, so that a client can derive a valid
/// `not_after` from `now`.
const TICK: Duration = Duration::from_secs(20);
/// An idle leader checks the clocks at least this often ([`super::timestamp`]).
const CLOCK_CHECK: Duration = Duration::from_secs(1);
/// The delay before a leader retries proposing the genesis or a time jump.
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// The state of the task that batches offers into log entries.
pub(crate) struct Batcher {
    pub(crate) replica: Replica,
    pub(crate) ledger: Arc<RwLock<Ledger>>,
    pub(crate) prober: Arc<PeerProber>,
    /// The genesis, which the first leader proposes.
    pub(crate) genesis: Genesis,
    /// Tells which epochs will be archived together, and so may share a block.
    pub(crate) archiving: EvictionPolicy,
    pub(crate) offers: mpsc::Receiver<Offer>,
    /// Whether an alarm is raised, in which case this node proposes nothing.
    pub(crate) alarmed: watch::Receiver<bool>,
}

/// A batch in flight, which resolves to its waiters and its result.
type Flight = BoxFuture<'static, (Answers, Result<(), NotProposed>)>;

/// The envelopes, attestations and result channels of one batch.
#[derive(Default)]
struct Batch {
    envelopes: Vec<Bytes>,
    attestations: Vec<Bytes>,
    answers: Answers,
}

impl Batch {
    fn add(&mut self, mut offer: Offer) {
        self.envelopes.append(&mut offer.envelopes);
        self.attestations.append(&mut offer.attestations);
        self.answers.push(offer.answer);
    }
}

impl Batcher {
    /// Runs until all senders of offers are dropped or the replica stops.
    pub(crate) async fn run(mut self) {
        let id = self.replica.status().id;
        let mut status = self.replica.watch_status();

        let mut flights: FuturesUnordered<Flight> = FuturesUnordered::new();
        let mut queue: VecDeque<Offer> = VecDeque::new();
        // Signatures are tracked separately: the leader may buffer them, which must not delay clients'
        // batches.
        let mut signing: FuturesUnordered<Flight> = FuturesUnordered::new();
        let mut signatures = Signatures::default();
        // At most one entry for a market's gate is in flight, and it doesn't count towards `MAX_IN_FLIGHT`.
        let mut clearing: FuturesUnordered<Flight> = FuturesUnordered::new();
        let mut gate_timer = GateTimer::default();
        let mut duplicates = Duplicates::default();

        // There is a stamper exactly while this node acts as the leader.
        let mut leading: Option<Stamper> = None;
        // When `propose_first_entry` was last tried.
        let mut tried_at = Instant::now();
        let mut clock_check = tokio::time::interval(CLOCK_CHECK);
        clock_check.set_missed_tick_behavior(MissedTickBehavior::Delay);

        loop {
            duplicates.forget_answered();

            // Wait for one event. Most timers only wake the loop, and the steps below find out what is due.
            let mut is_clock_check = false;
            let gate_at = gate_timer.wake_at.take();
            tokio::select! {
                biased;
                Some((answers, result)) = flights.next() => tell(answers, result),
                Some((answers, result)) = signing.next() => tell(answers, result),
                Some((_, result)) = clearing.next() => {
                    if result.is_err() { gate_timer.back_off(Instant::now()); }
                }
                changed = status.changed() => {
                    if changed.is_err() { return; }
                }
                offer = self.offers.recv(), if flights.len() < MAX_IN_FLIGHT => {
                    let Some(offer) = offer else { return };
                    self.gather(offer, &mut queue, &mut signatures, &mut duplicates);
                }
                () = tokio::time::sleep_until(signatures.wait_until()), if leading.is_some() && !signatures.is_empty() => {}
                () = tokio::time::sleep_until(gate_at.unwrap_or(tried_at)), if gate_at.is_some() => {}
                _ = clock_check.tick() => is_clock_check = true,
                () = tokio::time::sleep_until(tried_at + RETRY_DELAY),
                    if flights.is_empty() && leading.is_some_and(|stamper| !self.serves(&stamper)) => {}
            }

            let (role, leader) = {
                let status = status.borrow_and_update();
                (status.role, status.leader)
            };
            let may_lead = role == Role::Leader && leader == Some(id) && !*self.alarmed.borrow();
            let other_leader = leader.filter(|leader| *leader != id);

            // Update the timestamp first, because all entries below carry it.
            if let Some(stamper) = &mut leading {
                let next_gate = self.update_stamper(stamper);
                if let Some(gate) = next_gate
                    && may_lead
                    && clearing.is_empty()
                    && stamper.policy().serves()
                    && gate_timer.is_due(gate, stamper.stamp(), Instant::now())
                {
                    clearing.push(self.tick_at(stamper.stamp()));
                }
            }

            match &leading {
                // This node has lost the leadership, or raised an alarm.
                Some(_) if !may_lead => leading = None,
                // It has become the leader.
                None if may_lead => {
                    let now = status::read(&self.ledger).now();
                    let stamper = Stamper::new(self.prober.policy(now), now);
                    flights.extend(self.propose_first_entry(&stamper));
                    leading = Some(stamper);
                    tried_at = Instant::now();
                }
                // It leads, but the genesis or a time jump is still missing.
                Some(stamper)
                    if flights.is_empty() && !self.serves(stamper) && tried_at.elapsed() >= RETRY_DELAY =>
                {
                    flights.extend(self.propose_first_entry(stamper));
                    tried_at = Instant::now();
                }
                // It leads, and is idle.
                Some(stamper) if is_clock_check && flights.is_empty() => {
                    flights.extend(self.tick_if_due(stamper))
                }
                _ => {}
            }

            self.send_offers(leading.as_ref(), other_leader, &mut queue, &mut flights);
            signing.extend(self.send_signatures(leading.as_ref(), other_leader, &mut signatures));
        }
    }

    /// Brings the leader's timestamp up to date. Returns the next gate of a market, as of the same state of
    /// the ledger.
    fn update_stamper(&self, stamper: &mut Stamper) -> Option<Timestamp> {
        // The block releases the ledger's lock before the prober takes its own.
        let (now, next_gate) = {
            let ledger = status::read(&self.ledger);
            (ledger.now(), ledger.next_gate())
        };
        *stamper = Stamper::new(self.prober.policy(now), now);
        next_gate
    }

    /// Sends as many batches of queued offers as may be in flight: to the log if this node is `leading`, or
    /// else to the leader.
    fn send_offers(
        &self,
        leading: Option<&Stamper>,
        other_leader: Option<NodeId>,
        queue: &mut VecDeque<Offer>,
        flights: &mut FuturesUnordered<Flight>,
    ) {
        if let Some(stamper) = leading {
            // Hold offers back until the genesis is applied, because the ledger would refuse them.
            if !self.has_genesis() {
                return;
            }

            // Reject offers while the ledger's time may be far behind the clocks. Their senders retry.
            if !stamper.policy().serves() {
                let answers = queue.drain(..).map(|offer| offer.answer).collect();
                tell(answers, Err(NotProposed::NoLeader));
                return;
            }
        }

        while !queue.is_empty() && flights.len() < MAX_IN_FLIGHT {
            let offers = take_batch(queue);
            match leading {
                Some(stamper) => flights.push(self.propose(stamper, offers)),
                None => flights.extend(self.forward(other_leader, offers)),
            }
        }
    }

    /// Sends the buffered signatures that are due. They needn't wait for the genesis, because no block can
    /// exist before it.
    fn send_signatures(
        &self,
        leading: Option<&Stamper>,
        other_leader: Option<NodeId>,
        signatures: &mut Signatures,
    ) -> Option<Flight> {
        if signatures.is_empty() {
            return None;
        }
        let Some(stamper) = leading else {
            return self.forward(other_leader, signatures.take());
        };

        let (needless, due) = signatures.sort_out(&status::read(&self.ledger));
        tell(needless, Ok(()));
        due.map(|offers| self.propose(stamper, offers))
    }

    /// Collects further queued offers, up to the size of one batch.
    fn gather(
        &mut self,
        first: Offer,
        queue: &mut VecDeque<Offer>,
        signatures: &mut Signatures,
        duplicates: &mut Duplicates,
    ) {
        let mut bytes = 0;
        let mut next = Some(first);
        while let Some(offer) = next {
            bytes += offer.bytes();
            if offer.envelopes.is_empty() {
                signatures.add(offer);
            } else {
                queue.extend(duplicates.admit(offer));
            }

            if bytes >= MAX_BATCH_BYTES {
                return;
            }
            next = self.offers.try_recv().ok();
        }
    }

    fn has_genesis(&self) -> bool {
        status::read(&self.ledger).genesis().is_some()
    }

    /// Whether this node, as the leader, may propose clients' offers.
    fn serves(&self, stamper: &Stamper) -> bool {
        stamper.policy().serves() && self.has_genesis()
    }

    /// Proposes a new leader's first entry: the genesis if the log has none, else a tick or a jump. `None` if
    /// it must wait.
    fn propose_first_entry(&self, stamper: &Stamper) -> Option<Flight> {
        let status = self.replica.status();
        let (at, body) = match stamper.policy() {
            // The unapplied entries may include a genesis. A second one would be refused, but its timestamp
            // would expire all nonces.
            _ if !self.has_genesis() && status.applied < status.last_log => return None,
            // Start at the majority's time, because the genesis's `created` comes from one machine's clock
            // and may be days old.
            policy if !self.has_genesis() => (policy.target()?, Body::founding(self.genesis.clone())),
            TimePolicy::Jump(at) => {
                tracing::info!(from = %stamper.stamp(), to = %at, "advancing the ledger's time to the majority's clocks");
                (at, Body::Jump {})
            }
            TimePolicy::Follow(_) => (stamper.stamp(), Body::Tick {}),
            TimePolicy::Wait => return None,
        };
        Some(self.propose_entries(vec![Entry { at, body }.encode().into()], Vec::new()))
    }

    /// Advances the ledger's time if it lags by a tick.
    fn tick_if_due(&self, stamper: &Stamper) -> Option<Flight> {
        let at = stamper.stamp();
        let lag = Duration::from_millis(at.get().saturating_sub(status::read(&self.ledger).now().get()));
        (lag >= TICK).then(|| self.tick_at(at))
    }

    /// Proposes an entry that only carries the time.
    fn tick_at(&self, at: Timestamp) -> Flight {
        let body = Body::Tick {};
        self.propose_entries(vec![Entry { at, body }.encode().into()], Vec::new())
    }

    /// On the leader: proposes offers as log entries with the current timestamp.
    fn propose(&self, stamper: &Stamper, offers: Vec<Offer>) -> Flight {
        let at = stamper.stamp();
        let mut batch = Batch::default();
        for offer in offers {
            batch.add(offer);
        }

        let may_share = |earlier: &[Epoch], next| {
            status::read(&self.ledger).may_share_block(earlier, next, &self.archiving)
        };
        let mut entries = Vec::new();
        for envelopes in entry_builder::split(&batch.envelopes, may_share) {
            entries.push(entry_builder::entry(at, BodyKind::Envelopes, envelopes));
        }
        if !batch.attestations.is_empty() {
            entries.push(entry_builder::entry(
                at,
                BodyKind::Attestations,
                &batch.attestations,
            ));
        }
        self.propose_entries(entries, batch.answers)
    }

    fn propose_entries(&self, entries: Vec<Bytes>, answers: Answers) -> Flight {
        let replica = self.replica.clone();
        Box::pin(async move {
            let result = match replica.propose(entries).await {
                Ok(_) => Ok(()),
                Err(ProposeError::NotLeader { .. }) => Err(NotProposed::NoLeader),
                Err(ProposeError::TooLarge { .. }) => Err(NotProposed::TooLarge),
                // A proposal that was in flight when the replica stopped may already be in the log.
                Err(ProposeError::Unknown(_) | ProposeError::Stopped) => Err(NotProposed::Unknown),
            };
            (answers, result)
        })
    }

    /// On a follower: sends offers to the leader in one request, and rejects those that it can't send.
    fn forward(&self, leader: Option<NodeId>, offers: Vec<Offer>) -> Option<Flight> {
        let mut batch = Batch::default();
        for offer in offers {
            if offer.forwarded || leader.is_none() {
                tell(vec![offer.answer], Err(NotProposed::NoLeader));
            } else {
                batch.add(offer);
            }
        }
        let leader = leader?;
        if batch.answers.is_empty() {
            return None;
        }

        let Batch {
            envelopes,
            attestations,
            answers,
        } = batch;
        let request = peer_protocol::encode(&Request::Propose {
            envelopes,
            attestations,
        });
        let replica = self.replica.clone();
        Some(Box::pin(async move {
            let called = call_leader(&replica, leader, request).await;
            (answers, propose_result(called))
        }))
    }
}

/// Forwards a proposal, which travels to the leader and from there to the followers.
pub(super) async fn call_leader(replica: &Replica, leader: u64, request: Bytes) -> Result<Bytes, CallError> {
    let within = replica.timing().propose + 2 * replica.timing().transfer(request.len());
    call_while_leader(replica, leader, request, within).await
}

/// Calls the leader, and gives up when it loses leadership: a dead leader must not hold a request until the
/// deadline.
pub(super) async fn call_while_leader(
    replica: &Replica,
    leader: u64,
    request: Bytes,
    within: Duration,
) -> Result<Bytes, CallError> {
    let mut status = replica.watch_status();
    tokio::select! {
        called = replica.call(leader, request, within) => called,
        _ = status.wait_for(|status| status.leader != Some(leader)) => Err(CallError::Deadline(leader)),
    }
}

/// Interprets the leader's response to a forwarded proposal.
pub(super) fn propose_result(called: Result<Bytes, CallError>) -> Result<(), NotProposed> {
    match called {
        Ok(bytes) => match peer_protocol::decode(&bytes) {
            Some(Response::Proposed) => Ok(()),
            Some(Response::NotLeader) => Err(NotProposed::NoLeader),
            Some(Response::Busy) => Err(NotProposed::Busy),
            Some(Response::TooLarge) => Err(NotProposed::TooLarge),
            Some(Response::ChangeRefused(refusal)) => Err(NotProposed::Refused(refusal)),
            _ => Err(NotProposed::Unknown),
        },
        Err(CallError::UnknownPeer(_)) => Err(NotProposed::NoLeader),
        Err(CallError::TooLarge(_)) => Err(NotProposed::TooLarge),
        // The leader may have received the proposal before the call failed.
        Err(CallError::Unreachable { .. } | CallError::Deadline(_) | CallError::Stopped) => {
            Err(NotProposed::Unknown)
        }
    }
}

/// Takes offers up to the size of one batch, at least one.
fn take_batch(queue: &mut VecDeque<Offer>) -> Vec<Offer> {
    let mut taken = Vec::new();
    let mut bytes = 0;
    while let Some(offer) = queue.front() {
        bytes += offer.bytes();
        if !taken.is_empty() && bytes > MAX_BATCH_BYTES {
            break;
        }
        taken.extend(queue.pop_front());
    }
    taken
}

/// Gives all offers of a batch the same result.
fn tell(answers: Answers, result: Result<(), NotProposed>) {
    for answer in answers {
        // The caller may have timed out, which doesn't affect the proposal.
        let _ = answer.send(result.clone());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unanswered_proposal_to_the_leader_has_an_unknown_outcome() {
        let unreachable = CallError::Unreachable {
            peer: 2,
            message: "the connection broke".into(),
        };
        for error in [unreachable, CallError::Deadline(2), CallError::Stopped] {
            assert_eq!(propose_result(Err(error)), Err(NotProposed::Unknown));
        }
        assert_eq!(
            propose_result(Err(CallError::UnknownPeer(2))),
            Err(NotProposed::NoLeader)
        );
    }
}

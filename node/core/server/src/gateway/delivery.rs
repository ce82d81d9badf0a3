//! Signs an envelope and retries it until it is applied or times out.
//!
//! - Every attempt at a request has the same signer and nonce, so the ledger executes at most one (see
//!   [`super`]).
//! - Once an attempt may have reached the log, the request ends only with its receipt or with `Unknown`.
//! - Envelopes go through the batcher. An admin action that the leader checks goes there alone, so that its
//!   refusal can be returned.

use std::time::Duration;

use bytes::Bytes;
use config::identity::sign_envelope;
use ed25519_dalek::SigningKey;
use ledger::base::canonical::Canonical;
use ledger::log::envelope::LIFETIME_MS;
use ledger::{Action, Envelope, Nonce, Refusal, Timestamp};
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::batcher::{call_leader, propose_result};
use super::needed_files::IntactFiles;
use super::offer::{NotProposed, Offer};
use super::peer_protocol::{self, Request};
use super::{Deadlines, Gateway, membership_check};
use crate::backend::{Receipt, RequestError, late_signature};

/// The number of entries by which the actors may lag before the node stops accepting writes.
const MAX_BACKLOG: u64 = 4_096;

/// The lifetime in milliseconds that an idempotency key may lose between signing and applying before it is
/// renewed.
const MAX_LOST_LIFETIME_MS: u64 = 120_000;

/// The pause between two attempts starts at this, and doubles up to [`MAX_PAUSE`].
const FIRST_PAUSE: Duration = Duration::from_millis(10);
const MAX_PAUSE: Duration = Duration::from_millis(500);

/// The result of a successful attempt.
enum Sent {
    /// The envelope is committed. Its receipt follows when this node applies it.
    Committed,
    /// The envelope must stay out of the log, and this is its receipt.
    Answered(Box<Receipt>),
}

impl Gateway {
    /// Delivers an action in an envelope signed with the gateway key.
    pub(super) async fn deliver_as_gateway(
        &self,
        action: Action,
        caller_nonce: Option<Nonce>,
        until: Deadlines,
    ) -> Result<Receipt, RequestError> {
        let Some(key) = &self.inner.gateway_key else {
            return Err(RequestError::UnsignedRefused);
        };
        self.sign_and_deliver(key, action, caller_nonce, until).await
    }

    /// Signs an action and delivers it. A caller that may retry the request passes its own nonce, such as
    /// that of an idempotency key.
    ///
    /// The envelope gets the longest lifetime allowed, by this node's view of the ledger's time.
    async fn sign_and_deliver(
        &self,
        key: &SigningKey,
        mut action: Action,
        caller_nonce: Option<Nonce>,
        until: Deadlines,
    ) -> Result<Receipt, RequestError> {
        // The nonce is chosen once, so that the ledger treats every envelope signed below as the same
        // request.
        let nonce = caller_nonce.unwrap_or_else(|| self.inner.entropy.nonce());
        let sign = |action, now: Timestamp| {
            sign_envelope(key, self.inner.cluster, nonce, now.plus(LIFETIME_MS), action)
        };

        let mut signed_at = self.read_ledger().await.now();
        loop {
            let envelope = sign(action, signed_at);
            let receipt = self.deliver(&envelope, until).await?;
            action = envelope.action;

            // This node's view of the time was wrong, so sign again with the time of the refusal.
            if is_untimely(&receipt) && receipt.now != signed_at {
                signed_at = receipt.now;
                continue;
            }

            // A time jump has shortened the time for which the caller's retries are recognised. Sending the
            // action again with a later expiry extends it, and doesn't change the outcome.
            if caller_nonce.is_some() && receipt.now > signed_at.plus(MAX_LOST_LIFETIME_MS) {
                let renewal = sign(action, receipt.now);
                let _ = self.deliver(&renewal, until).await;
            }
            return Ok(receipt);
        }
    }

    /// Delivers one client's request without merging it.
    pub(super) async fn deliver_alone(
        &self,
        action: Action,
        caller_nonce: Option<Nonce>,
    ) -> Result<Receipt, RequestError> {
        let (_slot, until) = self.begin()?;

        // An idempotency key's expiry is computed from this node's ledger time, so catch up first if that may
        // be stale.
        if caller_nonce.is_some() && !self.inner.freshness.holds(self.read_ledger().await.now()) {
            let caught_up = tokio::time::timeout_at(until.first, self.barrier()).await;
            caught_up.unwrap_or(Err(RequestError::NoLeader))?;
        }

        self.deliver_as_gateway(action, caller_nonce, until).await
    }

    /// Fails if an alarm is raised, because the node then accepts no writes.
    pub(super) fn check_alarms(&self) -> Result<(), RequestError> {
        if !self.alarms().raised() {
            return Ok(());
        }
        let first = self.alarms().list().into_iter().next();
        let reason = first.map(|alarm| alarm.message).unwrap_or_default();
        Err(RequestError::Alarmed { reason })
    }

    /// Waits until this node can accept an envelope, and offers it to the leader until it is applied here or
    /// the deadline passes.
    pub(super) async fn deliver(
        &self,
        envelope: &Envelope,
        mut until: Deadlines,
    ) -> Result<Receipt, RequestError> {
        self.check_alarms()?;
        self.check_resources(envelope).await?;
        if self.inner.backlog.messages() > MAX_BACKLOG {
            return Err(RequestError::Busy {
                retry_after: Duration::from_secs(1),
            });
        }

        // The leader's check may take longer than an ordinary request is allowed to.
        if self.needs_leader_check(envelope) {
            until = Deadlines::one(until.last.max(Instant::now() + membership_check::MIN_TIMEOUT));
        }

        self.await_readable(&envelope.action, until.first).await?;
        self.pace_sealing(&envelope.action, until).await;
        let _archive_budget = self.room_for_archived(&envelope.action, until).await?;
        let needs_files = !self
            .read_ledger()
            .await
            .needs_on_any_node(&envelope.action)
            .is_empty();
        if needs_files {
            // Boxed, so that the futures of ordinary writes stay small.
            let mut intact = IntactFiles::default();
            Box::pin(self.check_needed_files(&envelope.action, &mut intact, until.first)).await?;
        }

        self.offer_until_applied(envelope, until).await
    }

    /// The retry loop. Each attempt sends the same bytes.
    async fn offer_until_applied(
        &self,
        envelope: &Envelope,
        until: Deadlines,
    ) -> Result<Receipt, RequestError> {
        // Register before the first attempt, because the envelope may be applied here before the leader's
        // response arrives.
        let bytes = Bytes::from(envelope.to_bytes());
        let mut waiter = self.inner.waiters.register(envelope, bytes.clone());

        // Whether any attempt had an unknown outcome. Until then, a failure guarantees that the envelope had
        // no effect.
        let mut may_be_in_log = false;
        let mut pause = FIRST_PAUSE;
        loop {
            let attempt = self.send(envelope, bytes.clone());
            let sent = tokio::select! {
                biased;
                receipt = &mut waiter.receipt => return receipt.map_err(|_| RequestError::Unknown),
                sent = attempt => sent,
                () = tokio::time::sleep_until(until.last) => return Err(RequestError::Unknown),
            };

            match sent {
                Ok(Sent::Answered(receipt)) => return Ok(*receipt),
                Ok(Sent::Committed) => {
                    let receipt = tokio::time::timeout_at(until.last, &mut waiter.receipt).await;
                    return receipt.ok().and_then(Result::ok).ok_or(RequestError::Unknown);
                }

                // These failures may be temporary, so try again.
                Err(NotProposed::Unknown) => may_be_in_log = true,
                Err(NotProposed::NoLeader | NotProposed::Busy) => {}

                // After an attempt with an unknown outcome, a later rejection no longer proves that nothing
                // was committed.
                Err(_) if may_be_in_log => return Err(RequestError::Unknown),
                Err(NotProposed::TooLarge) => return Err(RequestError::TooLarge),
                Err(NotProposed::Stopping) => return Err(RequestError::Stopping),
                Err(NotProposed::Refused(why)) => return Err(RequestError::ChangeRefused(why)),
            }

            // Wait for the outcome, a new leader, or a little while; then offer it again.
            let mut status = self.inner.replica.watch_status();
            let leader = status.borrow_and_update().leader;
            let deadline = if may_be_in_log { until.last } else { until.first };
            tokio::select! {
                biased;
                receipt = &mut waiter.receipt => return receipt.map_err(|_| RequestError::Unknown),
                () = tokio::time::sleep_until(deadline) => {
                    return Err(if may_be_in_log { RequestError::Unknown } else { RequestError::NoLeader });
                }
                // Once the replica has stopped this fails at once, and only the pause keeps the loop from
                // spinning.
                Ok(_) = status.wait_for(|status| status.leader != leader) => {}
                () = tokio::time::sleep(pause) => {}
            }
            pause = (pause * 2).min(MAX_PAUSE);
        }
    }

    /// Checks that every member can decode the action, by what this node or its peers know.
    async fn await_readable(&self, action: &Action, deadline: Instant) -> Result<(), RequestError> {
        let prober = self.prober();
        match prober.await_readable(action, deadline).await {
            Err(RequestError::MemberVersionUnknown { .. }) => {
                Box::pin(prober.learn_seen_version(self.replica())).await;
                prober.check_readable(action)
            }
            Err(RequestError::MemberTooOld { nodes }) => {
                Box::pin(prober.probe_again(self.replica(), &nodes)).await;
                prober.check_readable(action)
            }
            checked => checked,
        }
    }

    /// Signs an action with the node's own key and offers it until it is applied.
    pub(crate) async fn act_as_node(&self, action: Action) -> Result<Receipt, RequestError> {
        // This takes no request slot, because each of the node's few tasks has only one request at a time.
        self.check_member()?;
        let until = Deadlines::one(Instant::now() + self.inner.request_timeout);
        self.sign_and_deliver(&self.inner.node_key, action, None, until)
            .await
    }

    /// Offers encoded envelopes or attestations to the current leader, without retrying.
    pub(crate) async fn offer(
        &self,
        envelopes: Vec<Bytes>,
        attestations: Vec<Bytes>,
    ) -> Result<(), NotProposed> {
        let (answer, outcome) = oneshot::channel();
        let offer = Offer {
            envelopes,
            attestations,
            forwarded: false,
            answer,
        };
        self.enqueue(offer, outcome).await
    }

    /// Offers encoded envelopes to this node's own log. They never go to another leader.
    pub(super) async fn offer_as_leader(&self, envelopes: Vec<Bytes>) -> Result<(), NotProposed> {
        let (answer, outcome) = oneshot::channel();
        let offer = Offer {
            envelopes,
            attestations: Vec::new(),
            // The batcher forwards no offer that has this mark.
            forwarded: true,
            answer,
        };
        self.enqueue(offer, outcome).await
    }

    async fn enqueue(
        &self,
        offer: Offer,
        outcome: oneshot::Receiver<Result<(), NotProposed>>,
    ) -> Result<(), NotProposed> {
        let queued = self.inner.offers.send(offer).await;
        queued.map_err(|_| NotProposed::Stopping)?;
        outcome.await.unwrap_or(Err(NotProposed::Unknown))
    }

    fn needs_leader_check(&self, envelope: &Envelope) -> bool {
        membership_check::is_checked(&envelope.action, self.inner.is_joint)
    }

    /// Makes one attempt at getting an envelope into the log. `bytes` is its canonical encoding.
    async fn send(&self, envelope: &Envelope, bytes: Bytes) -> Result<Sent, NotProposed> {
        if !self.needs_leader_check(envelope) {
            self.offer(vec![bytes], Vec::new()).await?;
            return Ok(Sent::Committed);
        }

        // Boxed, so that the futures of ordinary writes stay small.
        Box::pin(async {
            if let Some(receipt) = self.receipt_if_late(envelope).await? {
                return Ok(Sent::Answered(Box::new(receipt)));
            }
            self.send_change(envelope, bytes).await?;
            Ok(Sent::Committed)
        })
        .await
    }

    /// The receipt of an admin's signature that can change nothing, according to the up-to-date ledger.
    async fn receipt_if_late(&self, envelope: &Envelope) -> Result<Option<Receipt>, NotProposed> {
        // If this node's ledger is behind, the leader notices.
        if late_signature::outcome(&*self.read_ledger().await, envelope).is_none() {
            return Ok(None);
        }

        self.barrier().await.map_err(|_| NotProposed::NoLeader)?;
        let ledger = self.read_ledger().await;
        Ok(late_signature::outcome(&ledger, envelope).map(|outcome| Receipt {
            index: ledger.applied().unwrap_or(0),
            position: 0,
            outcome,
            duplicate: false,
            now: ledger.now(),
        }))
    }

    /// Sends an admin action to the leader, which checks it before proposing it.
    async fn send_change(&self, envelope: &Envelope, bytes: Bytes) -> Result<(), NotProposed> {
        let replica = self.replica();
        let status = replica.status();
        let leader = status.leader.ok_or(NotProposed::NoLeader)?;
        if leader == status.id {
            return self.inner.peers.change_members(envelope).await;
        }

        let request = peer_protocol::encode(&Request::ChangeMembers(bytes));
        propose_result(call_leader(replica, leader, request).await)
    }
}

/// Whether an envelope was refused because of its expiry time.
fn is_untimely(receipt: &Receipt) -> bool {
    matches!(
        receipt.outcome.refusal(),
        Some(Refusal::Expired { .. } | Refusal::NotAfterTooFar { .. })
    )
}

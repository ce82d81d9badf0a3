//! Signs an envelope and retries it until it is applied or times out. Envelopes go through the batcher; an admin action that
//! the leader checks goes there alone, so that its refusal can be returned.

use std::time::Duration;

use bytes::Bytes;
use ed25519_dalek::SigningKey;
use ledger::base::canonical::Canonical;
use ledger::log::envelope::LIFETIME_MS;
use ledger::{Action, Envelope, Nonce, Refusal};
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::batcher::{call_leader, propose_result};
use super::offer::{NotProposed, Offer};
use super::peer_protocol::{self, Request, Response};
use super::{Deadlines, Gateway, membership_check};
use crate::backend::{Backend as _, Receipt, RequestError, late_signature};
use crate::keys::identity::sign_envelope;

/// The number of entries by which the actors may lag before the node stops accepting writes.
const BACKLOG_LIMIT: u64 = 4_096;

/// The lifetime in milliseconds that an idempotency key may lose between signing and applying before it is renewed.
const SHORTENED_MS: u64 = 120_000;

impl Gateway {
    /// Delivers an action in an envelope signed by the gateway, and returns the action to the caller.
    ///
    /// The envelope gets the longest lifetime allowed, by this node's view of the ledger's time. If the envelope
    /// is refused as untimely, it is resent with the same nonce, based on the time of the refusal.
    pub(super) async fn deliver_own(
        &self,
        action: Action,
        nonce: Option<Nonce>,
        until: Deadlines,
    ) -> (Action, Result<Receipt, RequestError>) {
        match &self.inner.gateway_key {
            Some(key) => self.deliver_with(key, action, nonce, until).await,
            None => (action, Err(RequestError::UnsignedRefused)),
        }
    }

    async fn deliver_with(
        &self,
        key: &SigningKey,
        mut action: Action,
        nonce: Option<Nonce>,
        until: Deadlines,
    ) -> (Action, Result<Receipt, RequestError>) {
        let is_keyed = nonce.is_some();
        let nonce = nonce.unwrap_or_else(|| self.inner.entropy.nonce());
        let mut now = self.read_ledger().await.now();
        loop {
            let not_after = now.plus(LIFETIME_MS);
            let envelope = sign_envelope(key, self.inner.cluster, nonce, not_after, action);
            let delivered = self.deliver(&envelope, until).await;
            action = envelope.action;
            match delivered {
                Ok(receipt) if is_untimely(&receipt) && receipt.now != now => now = receipt.now,
                Ok(receipt) if is_keyed && receipt.now > now.plus(SHORTENED_MS) => {
                    // A time jump has shortened the idempotency key's lifetime. Resending extends it, and doesn't change the outcome.
                    let not_after = receipt.now.plus(LIFETIME_MS);
                    let renewal = sign_envelope(key, self.inner.cluster, nonce, not_after, action);
                    let _ = self.deliver(&renewal, until).await;
                    return (renewal.action, Ok(receipt));
                }
                delivered => return (action, delivered),
            }
        }
    }

    /// Delivers one client's request without merging it.
    pub(super) async fn deliver_alone(
        &self,
        action: Action,
        nonce: Option<Nonce>,
    ) -> Result<Receipt, RequestError> {
        let (_place, until) = self.begin()?;
        // An idempotency key's expiry is computed from this node's ledger time, so catch up first if that may be stale.
        if nonce.is_some() && !self.inner.freshness.holds(self.read_ledger().await.now()) {
            let caught_up = tokio::time::timeout_at(until.first, self.barrier()).await;
            caught_up.unwrap_or(Err(RequestError::NoLeader))?;
        }
        self.deliver_own(action, nonce, until).await.1
    }

    pub(super) fn check_alarms(&self) -> Result<(), RequestError> {
        if !self.alarms().raised() {
            return Ok(());
        }
        let first = self.alarms().list().into_iter().next();
        let reason = first.map(|alarm| alarm.message).unwrap_or_default();
        Err(RequestError::Alarmed { reason })
    }

    /// Offers an envelope to the leader until it is applied on this node or the deadline passes.
    pub(super) async fn deliver(
        &self,
        envelope: &Envelope,
        until: Deadlines,
    ) -> Result<Receipt, RequestError> {
        let inner = &*self.inner;
        self.check_alarms()?;
        self.check_resources(envelope).await?;
        if inner.backlog.messages() > BACKLOG_LIMIT {
            return Err(RequestError::Busy {
                retry_after: Duration::from_secs(1),
            });
        }
        let until = match self.is_checked(envelope) {
            true => Deadlines::one(until.last.max(Instant::now() + membership_check::PATIENCE)),
            false => until,
        };
        self.await_readable(&envelope.action, until.first).await?;
        self.pace_sealing(&envelope.action, until).await;
        let _room = self.room_for_archived(&envelope.action, until).await?;
        let bytes = Bytes::from(envelope.to_bytes());
        let mut waiter = inner.waiters.register(envelope, bytes.clone());
        // Whether any attempt had an unknown outcome. Until then, a failure guarantees that the envelope had no effect.
        let mut uncertain = false;
        let mut pause = Duration::from_millis(10);
        loop {
            let offer = self.send(envelope, bytes.clone());
            let why = tokio::select! {
                biased;
                receipt = &mut waiter.receipt => return receipt.map_err(|_| RequestError::Unknown),
                offered = offer => match offered {
                    Ok(Some(unlogged)) => return Ok(unlogged),
                    offered => offered.err(),
                },
                () = tokio::time::sleep_until(until.last) => return Err(RequestError::Unknown),
            };
            // After an attempt with an unknown outcome, a later rejection no longer proves that nothing was committed.
            match why {
                // The envelope is committed, so wait until this node has applied it.
                None => {
                    let receipt = tokio::time::timeout_at(until.last, &mut waiter.receipt).await;
                    return receipt.ok().and_then(Result::ok).ok_or(RequestError::Unknown);
                }
                Some(NotProposed::TooLarge) if !uncertain => return Err(RequestError::TooLarge),
                Some(NotProposed::Stopping) if !uncertain => return Err(RequestError::Stopping),
                Some(NotProposed::Refused(why)) if !uncertain => {
                    return Err(RequestError::ChangeRefused(why));
                }
                Some(NotProposed::TooLarge | NotProposed::Stopping | NotProposed::Refused(_)) => {
                    return Err(RequestError::Unknown);
                }
                Some(NotProposed::Unknown) => uncertain = true,
                Some(NotProposed::NoLeader | NotProposed::Busy) => {}
            }
            // Wait for the outcome, a new leader, or a little while; then offer it again.
            let mut status = inner.replica.watch_status();
            let leader = status.borrow_and_update().leader;
            tokio::select! {
                biased;
                receipt = &mut waiter.receipt => return receipt.map_err(|_| RequestError::Unknown),
                () = tokio::time::sleep_until(if uncertain { until.last } else { until.first }) => {
                    return Err(if uncertain { RequestError::Unknown } else { RequestError::NoLeader });
                }
                // Once the replica has stopped this fails at once, and only the pause keeps the loop from spinning.
                Ok(_) = status.wait_for(|status| status.leader != leader) => {}
                () = tokio::time::sleep(pause) => {}
            }
            pause = (pause * 2).min(Duration::from_millis(500));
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
            checked => checked,
        }
    }

    /// Signs a scheduler's action with the gateway's key and offers it until it is applied.
    pub(crate) async fn act(&self, action: Action, nonce: Nonce) -> Result<Receipt, RequestError> {
        self.deliver_alone(action, Some(nonce)).await
    }

    /// Signs an action with the node's own key and offers it until it is applied.
    pub(crate) async fn act_as_node(&self, action: Action) -> Result<Receipt, RequestError> {
        // This takes no request slot, because each of the node's few tasks has only one request at a time.
        self.check_member()?;
        let until = Deadlines::one(Instant::now() + self.inner.patience);
        let delivered = self.deliver_with(&self.inner.node_key, action, None, until);
        delivered.await.1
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
        self.inner
            .offers
            .send(offer)
            .await
            .map_err(|_| NotProposed::Stopping)?;
        outcome.await.unwrap_or(Err(NotProposed::Unknown))
    }

    fn is_checked(&self, envelope: &Envelope) -> bool {
        membership_check::is_checked(&envelope.action, self.is_joint())
    }

    /// Reads are private in exactly the jointly founded clusters.
    fn is_joint(&self) -> bool {
        self.inner.is_private
    }

    /// Offers an envelope once, or returns its receipt if it must stay out of the log. `bytes` is its canonical encoding.
    async fn send(&self, envelope: &Envelope, bytes: Bytes) -> Result<Option<Receipt>, NotProposed> {
        if !self.is_checked(envelope) {
            return self.offer(vec![bytes], Vec::new()).await.map(|()| None);
        }
        // Boxed, so that the futures of ordinary writes stay small.
        Box::pin(async {
            match self.receipt_if_late(envelope).await? {
                None => self.send_change(envelope, bytes).await.map(|()| None),
                late => Ok(late),
            }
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

    async fn send_change(&self, envelope: &Envelope, bytes: Bytes) -> Result<(), NotProposed> {
        let replica = self.replica();
        let status = replica.status();
        let leader = status.leader.ok_or(NotProposed::NoLeader)?;
        if leader == status.id {
            return self.inner.peers.change_members(envelope).await;
        }
        let request = peer_protocol::encode(&Request::ChangeMembers(bytes.clone()));
        let called = call_leader(replica, leader, request).await;
        if called.as_deref().ok().and_then(peer_protocol::decode) != Some(Response::Malformed) {
            return propose_result(called);
        }
        // The leader runs an older build.
        self.barrier().await.map_err(|_| NotProposed::NoLeader)?;
        membership_check::check_as_follower(replica, &self.inner.ledger, envelope).await?;
        self.offer(vec![bytes], Vec::new()).await
    }
}

/// Whether an envelope was refused because of its expiry time.
fn is_untimely(receipt: &Receipt) -> bool {
    matches!(
        receipt.outcome.refusal(),
        Some(Refusal::Expired { .. } | Refusal::NotAfterTooFar { .. })
    )
}

//! From a request to its receipt: sign, offer to the leader, wait until it is applied here.
//!
//! ```text
//! submit ─ sign ─ register ─┬─ batcher ─ propose (leader) ─ Raft ─┐
//!                           └─ batcher ─ call the leader ─────────┤
//!          receipt ◄─ waiters ◄─────────── state machine here ◄───┘
//! ```
//!
//! What always holds: an answer leaves only after the entry was applied on this node. An envelope whose fate is
//! not certain is offered again, to whoever leads then, until the client's patience ends; the ledger's nonces
//! make that safe. [`Unanswered`] other than `Unknown` promises that nothing happened and nothing will.
//!
//! Absent on purpose: knowledge of what actions mean.

mod archived;
mod assemble;
mod barrier;
mod batcher;
mod changes;
mod fresh;
mod majority;
mod merging;
mod orders;
mod peers;
mod protocol;
mod sending;
mod signatures;
mod stamp;
mod survey;

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use ed25519_dalek::{Signer, SigningKey};
use ledger::base::canonical::Canonical;
use ledger::log::envelope::LIFETIME_MS;
use ledger::log::generation::Lineage;
use ledger::{
    Action, AssetId, ClusterId, Envelope, EnvelopeRef, Epoch, Ledger, NodeId, Nonce, PublicKey, Refusal,
    Settlement, Signature,
};
use parking_lot::{RwLock, RwLockReadGuard};
use raft::{BoxFuture, Disk, Replica, Unreadable};
use tokio::sync::{Semaphore, SemaphorePermit, mpsc, oneshot, watch};
use tokio::time::Instant;

pub use crate::backend::{Backend, NodeStatus, Receipt, Unanswered};
pub use crate::keys::identity::sign_envelope;
pub(crate) use archived::SHARES;
pub(crate) use batcher::{Batcher, NotProposed, Offer};
pub(crate) use changes::{has_majority, roll_call};
pub(crate) use fresh::Fresh;
pub(crate) use majority::Majority;
pub(crate) use merging::Merging;
pub(crate) use orders::Given;
pub(crate) use peers::Peers;
pub(crate) use survey::Survey;

use crate::archive::{Archive, ArchiveStatus};
use crate::backend::Health;
use crate::backend::waiters::{Place, Waiters};
use crate::base::seams::Entropy;
use crate::fault_injection::Parent;
use crate::keys::last_signed::Own;
use crate::runtime::admin_command::{Done, NotDone, Order};
use crate::runtime::alarm::Alarms;
use crate::runtime::events::Events;
use crate::runtime::feed::Backlog;
use crate::runtime::notices::Notices;
use crate::runtime::status::{self, Board, Glance};
use crate::runtime::supervisor::Parts;

/// How long a client waits for this node's signature under a block.
const SIGNATURE_PATIENCE: Duration = Duration::from_secs(1);
/// How long a proof waits for the signatures of the others.
const CERTIFICATE_PATIENCE: Duration = Duration::from_secs(5);
/// Entries that the actors may lag behind before the node takes no more writes.
const BACKLOG_LIMIT: u64 = 4_096;

/// How much of its lifetime an idempotency key may lose between signing and applying.
const SHORTENED_MS: u64 = 120_000;

/// Until when requests that travel together wait.
#[derive(Clone, Copy, Debug)]
struct Until {
    /// When the first of them has waited long enough. If nothing has come of them by then, and nothing will, that is said.
    first: Instant,
    /// When nobody waits any more.
    last: Instant,
}

impl Until {
    fn one(deadline: Instant) -> Self {
        Until {
            first: deadline,
            last: deadline,
        }
    }
}

/// The gateway of one node; clones are the same one.
#[derive(Clone)]
pub struct Gateway {
    inner: Arc<Inner>,
}

/// What a gateway is made of.
pub(crate) struct Inner {
    pub(crate) replica: Replica,
    pub(crate) ledger: Arc<RwLock<Ledger>>,
    pub(crate) board: Board,
    pub(crate) events: Events,
    pub(crate) parent: OnceLock<Parent>,
    pub(crate) archive: Arc<Archive>,
    /// Room for archived epochs that requests under way bring back ([`archived`]).
    pub(crate) archived: Semaphore,
    pub(crate) cluster: ClusterId,
    /// Checks membership changes on the leader, and holds the survey of the members.
    pub(crate) peers: Arc<Peers>,
    pub(crate) node_key: SigningKey,
    /// Signs what the scheduler proposes, and unsigned requests; absent if the cluster doesn't know this gateway.
    pub(crate) gateway_key: Option<SigningKey>,
    /// Whether clients may leave the signing to this node.
    pub(crate) signs_for_all: bool,
    /// Up to when this node is known not to have been behind.
    pub(crate) fresh: Fresh,
    /// Whether a majority answers this node.
    pub(crate) majority: Majority,
    pub(crate) parts: Parts,
    pub(crate) waiters: Arc<Waiters>,
    pub(crate) merging: Merging,
    pub(crate) offers: mpsc::Sender<Offer>,
    pub(crate) readers: mpsc::Sender<barrier::Reader>,
    pub(crate) entropy: Arc<dyn Entropy>,
    /// Asked only for what it counts.
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) alarms: Alarms,
    pub(crate) notices: Notices,
    pub(crate) lineage: Lineage,
    /// The blocks that this node computed and signed.
    pub(crate) signed: watch::Receiver<Option<Own>>,
    /// Entries applied but not yet worked off by the actors.
    pub(crate) backlog: Arc<Backlog>,
    /// See [`NodeStatus::ready_at`].
    pub(crate) ready_at: watch::Sender<Option<u64>>,
    /// Orders that admins have given this process.
    pub(crate) given: Given,
    /// How long a client waits.
    pub(crate) patience: Duration,
}

/// Starts the task that answers readers; returns where to ask.
pub(crate) fn start_barrier(
    parts: &Parts,
    replica: Replica,
    majority: Majority,
    survey: Arc<Survey>,
    patience: Duration,
) -> mpsc::Sender<barrier::Reader> {
    let (readers, queue) = mpsc::channel(1024);
    parts.run(
        "barrier",
        barrier::run(queue, replica, majority, survey, patience),
    );
    readers
}

impl Gateway {
    pub(crate) fn new(inner: Inner) -> Self {
        Gateway {
            inner: Arc::new(inner),
        }
    }

    /// Lets the one who started this node break it on purpose.
    pub fn let_break(&self, parent: Parent) {
        // It has one parent.
        let _ = self.inner.parent.set(parent);
    }

    /// Asks again and again whether a majority answers. The first answer is what was committed when the node started, so that it can say
    /// when it is ready.
    pub(crate) async fn listen(&self) {
        loop {
            let pause = match self.read_point().await {
                Ok(index) => {
                    let first = |known: &mut Option<u64>| known.is_none() && known.replace(index).is_none();
                    self.inner.ready_at.send_if_modified(first);
                    majority::EVERY
                }
                Err(Unanswered::Stopping) => return,
                // The round itself waited; the next one may find a leader.
                Err(_) => Duration::from_millis(50),
            };
            tokio::time::sleep(pause).await;
        }
    }

    /// Delivers an action in an envelope of the gateway's own, and gives the action back.
    ///
    /// What is signed here lives as long as the ledger lets it, by the ledger's time as this node knows it. If the node is
    /// behind by more than that, or has no ledger yet, or time jumps meanwhile, the envelope
    /// is not let in, and goes again, under the same nonce, with the time at which it was refused.
    async fn deliver_own(
        &self,
        action: Action,
        nonce: Option<Nonce>,
        until: Until,
    ) -> (Action, Result<Receipt, Unanswered>) {
        match &self.inner.gateway_key {
            Some(key) => self.deliver_with(key, action, nonce, until).await,
            None => (action, Err(Unanswered::UnsignedRefused)),
        }
    }

    async fn deliver_with(
        &self,
        key: &SigningKey,
        mut action: Action,
        nonce: Option<Nonce>,
        until: Until,
    ) -> (Action, Result<Receipt, Unanswered>) {
        let is_keyed = nonce.is_some();
        let nonce = nonce.unwrap_or_else(|| self.inner.entropy.nonce());
        let mut now = self.look().await.now();
        loop {
            let not_after = now.plus(LIFETIME_MS);
            let envelope = sign_envelope(key, self.inner.cluster, nonce, not_after, action);
            let delivered = self.deliver(&envelope, until).await;
            action = envelope.action;
            match delivered {
                Ok(receipt) if is_untimely(&receipt) && receipt.now != now => now = receipt.now,
                Ok(receipt) if is_keyed && receipt.now > now.plus(SHORTENED_MS) => {
                    // Signed before a jump and applied after it. A retry renews the key; the first outcome stands either way.
                    let not_after = receipt.now.plus(LIFETIME_MS);
                    let renewal = sign_envelope(key, self.inner.cluster, nonce, not_after, action);
                    let _ = self.deliver(&renewal, until).await;
                    return (renewal.action, Ok(receipt));
                }
                delivered => return (action, delivered),
            }
        }
    }

    pub(crate) async fn look(&self) -> RwLockReadGuard<'_, Ledger> {
        status::look(&self.inner.ledger).await
    }

    /// A removed node gets no more entries: it would show old data, and never learn the outcome of a write.
    fn check_member(&self) -> Result<(), Unanswered> {
        match self.survey().is_removed() {
            true => Err(Unanswered::Removed),
            false => Ok(()),
        }
    }

    pub(crate) fn survey(&self) -> &Survey {
        &self.inner.peers.survey
    }

    /// A place among the requests under way, and when the client's patience ends.
    fn begin(&self) -> Result<(Place, Until), Unanswered> {
        self.check_member()?;
        let place = self.inner.waiters.place().ok_or(Unanswered::Busy {
            retry_after: Duration::from_secs(1),
        })?;
        Ok((place, Until::one(Instant::now() + self.inner.patience)))
    }

    /// Delivers what one client asked.
    async fn deliver_alone(&self, action: Action, nonce: Option<Nonce>) -> Result<Receipt, Unanswered> {
        let (_place, until) = self.begin()?;
        // How long a client's key is remembered is counted from the time that this node knows.
        if nonce.is_some() && !self.inner.fresh.holds(self.look().await.now()) {
            let caught_up = tokio::time::timeout_at(until.first, self.barrier()).await;
            caught_up.unwrap_or(Err(Unanswered::NoLeader))?;
        }
        self.deliver_own(action, nonce, until).await.1
    }

    /// Offers an envelope until it is applied here or nobody waits for it any more.
    async fn deliver(&self, envelope: &Envelope, until: Until) -> Result<Receipt, Unanswered> {
        let inner = &*self.inner;
        if inner.alarms.raised() {
            let reason = inner
                .alarms
                .list()
                .first()
                .map(|alarm| alarm.message.clone())
                .unwrap_or_default();
            return Err(Unanswered::Alarmed { reason });
        }
        if inner.backlog.messages() > BACKLOG_LIMIT {
            return Err(Unanswered::Busy {
                retry_after: Duration::from_secs(1),
            });
        }
        let until = match changes::is_change(&envelope.action) {
            true => Until::one(until.last.max(Instant::now() + changes::PATIENCE)),
            false => until,
        };
        let _room = self.room_for_archived(&envelope.action, until).await?;
        let bytes = Bytes::from(envelope.to_bytes());
        let mut waiter = inner.waiters.register(envelope, bytes.clone());
        // Until an offer was made whose fate isn't certain, giving up is without effect.
        let mut uncertain = false;
        let mut pause = Duration::from_millis(10);
        loop {
            let offer = self.send(envelope, bytes.clone());
            let why = tokio::select! {
                biased;
                receipt = &mut waiter.receipt => return receipt.map_err(|_| Unanswered::Unknown),
                offered = offer => offered.err(),
                () = tokio::time::sleep_until(until.last) => return Err(Unanswered::Unknown),
            };
            // An offer that was cut off by the deadline may be under way; so may one that is not answered.
            match why {
                // Committed. It is applied here as soon as this node hears so.
                None => {
                    let receipt = tokio::time::timeout_at(until.last, &mut waiter.receipt).await;
                    return receipt.ok().and_then(Result::ok).ok_or(Unanswered::Unknown);
                }
                Some(NotProposed::TooLarge) if !uncertain => return Err(Unanswered::TooLarge),
                Some(NotProposed::Stopping) if !uncertain => return Err(Unanswered::Stopping),
                Some(NotProposed::Refused(why)) if !uncertain => return Err(Unanswered::ChangeRefused(why)),
                Some(NotProposed::TooLarge | NotProposed::Stopping | NotProposed::Refused(_)) => {
                    return Err(Unanswered::Unknown);
                }
                Some(NotProposed::Unknown) => uncertain = true,
                Some(NotProposed::NoLeader | NotProposed::Busy) => {}
            }
            // Wait for the outcome, a new leader, or a little while; then offer it again.
            let mut status = inner.replica.watch_status();
            let leader = status.borrow_and_update().leader;
            tokio::select! {
                biased;
                receipt = &mut waiter.receipt => return receipt.map_err(|_| Unanswered::Unknown),
                () = tokio::time::sleep_until(if uncertain { until.last } else { until.first }) => {
                    return Err(if uncertain { Unanswered::Unknown } else { Unanswered::NoLeader });
                }
                _ = status.wait_for(|status| status.leader != leader) => {}
                () = tokio::time::sleep(pause) => {}
            }
            pause = (pause * 2).min(Duration::from_millis(500));
        }
    }

    /// Offers envelopes or attestations, in canonical bytes, once, to whoever leads.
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

    /// Waits until all is applied here that was committed when the node started.
    pub(crate) async fn wait_ready(&self) -> Result<(), Unanswered> {
        let index = match self.inner.ready_at.subscribe().wait_for(Option::is_some).await {
            Ok(index) => index.unwrap_or(0),
            Err(_) => return Err(Unanswered::Stopping),
        };
        loop {
            match self.inner.replica.wait_applied(index, self.inner.patience).await {
                Ok(()) => return Ok(()),
                Err(raft::WaitError::Stopped) => return Err(Unanswered::Stopping),
                Err(raft::WaitError::Deadline) => {}
            }
        }
    }

    async fn read_point(&self) -> Result<u64, Unanswered> {
        let (reader, point) = oneshot::channel();
        self.inner
            .readers
            .send(reader)
            .await
            .map_err(|_| Unanswered::Stopping)?;
        point.await.map_err(|_| Unanswered::Stopping)?
    }

    /// The replica underneath, for membership and shutdown.
    pub(crate) fn replica(&self) -> &Replica {
        &self.inner.replica
    }

    /// This node's alarms.
    pub fn alarms(&self) -> &Alarms {
        &self.inner.alarms
    }

    /// All requests that wait for their outcome here, by a number that no other of this process has, and whether the ledger has it: those
    /// who waited before it had must be told at once.
    pub fn waiting(&self) -> Vec<(u64, bool)> {
        let ledger = self.inner.ledger.read();
        let action = |envelope: &EnvelopeRef| ledger.remembered(envelope).map(|(action, _)| action);
        self.inner.waiters.waiting(action)
    }

    /// A scheduler's action: signed by the gateway, offered until applied.
    pub(crate) async fn act(&self, action: Action, nonce: Nonce) -> Result<Receipt, Unanswered> {
        self.deliver_alone(action, Some(nonce)).await
    }

    /// What a node says of itself: signed with its own key, offered until applied.
    pub(crate) async fn act_as_node(&self, action: Action) -> Result<Receipt, Unanswered> {
        let (_place, until) = self.begin()?;
        let delivered = self.deliver_with(&self.inner.node_key, action, None, until);
        delivered.await.1
    }

    /// Whether the node ends.
    pub(crate) fn is_stopping(&self) -> bool {
        *self.inner.parts.stopping().borrow() || self.inner.replica.status().role == raft::Role::Stopped
    }

    /// Whether any of these settlements is of an archived epoch. Such travel alone: what they need is bounded by request.
    async fn is_late(&self, settlements: &[Settlement]) -> bool {
        let ledger = self.look().await;
        let is_frozen = |settlement: &Settlement| ledger.frozen_bytes(settlement.epoch).is_some();
        settlements.iter().any(is_frozen)
    }

    /// Waits until there is room for the archived epochs that an action needs, and takes it.
    ///
    /// # Errors
    /// It needs too many, or too many have come back already.
    async fn room_for_archived(
        &self,
        action: &Action,
        until: Until,
    ) -> Result<Option<SemaphorePermit<'_>>, Unanswered> {
        let busy = Unanswered::ArchiveBusy {
            retry_after: Duration::from_secs(5),
        };
        let share = {
            let ledger = self.look().await;
            let share = archived::needed(&ledger, action)?;
            // To seal or correct is how room is made.
            let adds = matches!(
                action,
                Action::Settle { .. }
                    | Action::SettleRoster { .. }
                    | Action::SetTotals { .. }
                    | Action::SetRosterTotals { .. }
                    | Action::UpdateReading { .. }
            );
            if adds && share > 0 && !self.inner.archive.has_room_for_late(&ledger) {
                return Err(busy);
            }
            share
        };
        if share == 0 {
            return Ok(None);
        }
        let room = tokio::time::timeout_at(until.first, self.inner.archived.acquire_many(share)).await;
        room.ok().and_then(Result::ok).map(Some).ok_or(busy)
    }

    /// How many shares of the room for archived epochs requests under way have taken; none while there are no requests.
    pub fn room_taken(&self) -> usize {
        (SHARES as usize).saturating_sub(self.inner.archived.available_permits())
    }

    /// What this envelope would be answered if it were not let in, as far as this node knows.
    async fn turn_away(&self, envelope: &Envelope) -> Option<Receipt> {
        let ledger = self.look().await;
        let refusal = ledger.check_envelope(envelope).err()?;
        Some(Receipt {
            index: ledger.applied().unwrap_or(0),
            position: 0,
            outcome: refusal.into(),
            duplicate: false,
            now: ledger.now(),
        })
    }

    /// The first outcome in place of `expired`, for a retry of an envelope whose nonce has outlived it through a jump.
    async fn recall_expired(&self, envelope: &Envelope, receipt: Receipt) -> Receipt {
        if !matches!(receipt.outcome.refusal(), Some(Refusal::Expired { .. })) {
            return receipt;
        }
        match self.look().await.remembered(&envelope.id()) {
            Some((action, outcome)) if action == envelope.action_digest() => Receipt {
                outcome: outcome.clone(),
                duplicate: true,
                ..receipt
            },
            _ => receipt,
        }
    }
}

/// Whether an envelope was not let in because of its time.
fn is_untimely(receipt: &Receipt) -> bool {
    matches!(
        receipt.outcome.refusal(),
        Some(Refusal::Expired { .. } | Refusal::NotAfterTooFar { .. })
    )
}

impl Backend for Gateway {
    fn submit(&self, action: Action, nonce: Option<Nonce>) -> BoxFuture<'_, Result<Receipt, Unanswered>> {
        Box::pin(async move {
            if !self.inner.signs_for_all {
                return Err(Unanswered::UnsignedRefused);
            }
            let settlements = match action {
                Action::Settle { settlements } if nonce.is_none() && merging::merges(&settlements) => {
                    settlements
                }
                action => return self.deliver_alone(action, nonce).await,
            };
            match self.is_late(&settlements).await {
                true => self.deliver_alone(Action::Settle { settlements }, nonce).await,
                false => self.merge(settlements).await,
            }
        })
    }

    fn submit_envelope(&self, envelope: Envelope) -> BoxFuture<'_, Result<Receipt, Unanswered>> {
        Box::pin(async move {
            // What can't be let in never reaches the log. Applying it will check the same again.
            if let Some(refused) = self.turn_away(&envelope).await {
                // No time and no other signer makes a bad signature good. Else this node may be behind: the signer may have
                // been named since, the time be later, and the envelope be a retry of what was done.
                if refused.outcome.refusal() == Some(&Refusal::BadSignature {}) {
                    return Ok(refused);
                }
                self.barrier().await?;
                if let Some(refused) = self.turn_away(&envelope).await {
                    return Ok(self.recall_expired(&envelope, refused).await);
                }
            }
            let (_place, until) = self.begin()?;
            let receipt = self.deliver(&envelope, until).await?;
            Ok(self.recall_expired(&envelope, receipt).await)
        })
    }

    fn readable(&self, epoch: Epoch) -> BoxFuture<'_, Result<(), Unanswered>> {
        Box::pin(async move {
            let shown = self.inner.archive.show(epoch).await;
            shown.map_err(|why| match why {
                // A disk that fails ends the node.
                Unreadable::Disk(_) => Unanswered::Stopping,
                Unreadable::Damaged { .. } => Unanswered::Damaged { why: why.to_string() },
            })
        })
    }

    fn exchanged<'a>(&'a self, epoch: Epoch, asset: &'a AssetId) -> BoxFuture<'a, Option<(i128, i128)>> {
        Box::pin(async move { self.inner.archive.exchanged(epoch, asset).await.ok() })
    }

    fn events(&self) -> Events {
        self.inner.events.clone()
    }

    fn parent(&self) -> Option<&Parent> {
        self.inner.parent.get()
    }

    fn lineage(&self) -> Lineage {
        self.inner.lineage.clone()
    }

    fn notices(&self) -> Vec<String> {
        self.inner.notices.list()
    }

    fn archive(&self) -> ArchiveStatus {
        self.inner.archive.status()
    }

    fn barrier(&self) -> BoxFuture<'_, Result<(), Unanswered>> {
        Box::pin(async move {
            self.check_member()?;
            let index = self.read_point().await?;
            let applied = self.inner.replica.wait_applied(index, self.inner.patience).await;
            applied.map_err(|error| match error {
                raft::WaitError::Stopped => Unanswered::Stopping,
                raft::WaitError::Deadline => Unanswered::NoLeader,
            })?;
            self.inner.fresh.renew(self.look().await.now());
            Ok(())
        })
    }

    fn ledger(&self) -> &Arc<RwLock<Ledger>> {
        &self.inner.ledger
    }

    fn glance(&self) -> Glance {
        self.inner.board.look()
    }

    fn health(&self) -> Health {
        let status = self.inner.replica.status();
        Health {
            changing: status.voters.len() > 1 || status.membership_at > status.committed,
            ..self.survey().health()
        }
    }

    fn status(&self) -> NodeStatus {
        let status = self.inner.replica.status();
        let voters: std::collections::BTreeSet<NodeId> = status.voters.iter().flatten().copied().collect();
        NodeStatus {
            node: status.id,
            leader: status.leader,
            silent_for: self.inner.majority.silent_for(),
            term: status.term,
            applied: status.applied.unwrap_or(0),
            committed: status.committed.unwrap_or(0),
            ready_at: *self.inner.ready_at.borrow(),
            voters: voters.into_iter().collect(),
            configs: status.voters,
            learners: status.learners.into_iter().collect(),
            alarms: self
                .inner
                .alarms
                .list()
                .into_iter()
                .map(|alarm| alarm.message)
                .collect(),
            pending: self.inner.waiters.len(),
            backlog: self.inner.backlog.messages(),
            disk: self.inner.disk.work(),
        }
    }

    fn signed(&self, index: u64) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            let mut signed = self.inner.signed.clone();
            let mut alarmed = self.inner.alarms.watch();
            tokio::select! {
                biased;
                _ = alarmed.wait_for(|raised| *raised) => {}
                _ = signed.wait_for(|own| own.is_some_and(|own| own.last() >= index)) => {}
                () = tokio::time::sleep(SIGNATURE_PATIENCE) => {}
            }
            self.has_signed(index)
        })
    }

    fn has_signed(&self, index: u64) -> bool {
        let own = *self.inner.signed.borrow();
        let Some(own) = own.filter(|own| own.last() >= index) else {
            return false;
        };
        // A block that it signed before it was restarted has its signature in the log.
        let node = self.inner.replica.status().id;
        let in_log = || {
            let ledger = status::read(&self.inner.ledger);
            let block = ledger.block(index);
            block.is_some_and(|block| block.signatures.contains_key(&node))
        };
        !*self.inner.alarms.watch().borrow() && (own.contains(index) || in_log())
    }

    fn certified(&self, index: u64) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            let deadline = Instant::now() + CERTIFICATE_PATIENCE;
            loop {
                let applied = {
                    let ledger = status::read(&self.inner.ledger);
                    if ledger.block(index).is_some_and(|block| block.certified) {
                        return true;
                    }
                    ledger.applied().unwrap_or(0)
                };
                // Signatures come in an entry of their own.
                let left = deadline.saturating_duration_since(Instant::now());
                if self.inner.replica.wait_applied(applied + 1, left).await.is_err() {
                    return false;
                }
            }
        })
    }

    fn obey(&self, order: Order) -> BoxFuture<'_, Result<Done, NotDone>> {
        Box::pin(async move {
            let now = self.look().await.now();
            if !self.inner.given.is_new(order.digest(), order.not_after, now) {
                return Err(NotDone::Repeated);
            }
            tracing::info!(task = ?order.order, nonce = order.nonce, "an admin's order");
            orders::carry_out(&self.inner.replica, order.order).await
        })
    }

    fn node_key(&self) -> PublicKey {
        PublicKey(self.inner.node_key.verifying_key().to_bytes())
    }

    fn sign(&self, message: &[u8]) -> Signature {
        Signature(self.inner.node_key.sign(message).to_bytes())
    }

    fn nonce(&self) -> Nonce {
        self.inner.entropy.nonce()
    }
}

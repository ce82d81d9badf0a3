//! [`Replica`], the handle to one member of a group. `start` connects its components:
//!
//! ```text
//! propose ──► openraft ──► log_store ──► wal ──► Disk
//!    ▲          │   ▲
//!    │          │   └──► transport ──► Network        peers' appends, votes, snapshots, calls
//!    │          ▼
//!    └────── applier ──► StateMachine, snapshot ──► Disk
//! ```
//!
//! A supervisor task holds the directory lock, which is released last, and stops the components in order:
//! openraft, this crate's tasks, then the log writer.
//!
//! Futures that call openraft are boxed here. The body of an `async fn` is compiled in the crate that awaits
//! it, so without the boxes every dependent crate would compile all of openraft again.

mod admission;
mod barrier;
mod check_quorum;
mod handover;
mod leader_log;
mod lease_gate;
mod links;
mod membership;
mod stall;
mod start;
mod storage_check;
mod successor;
mod supervisor;

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt;
use futures::future::BoxFuture;
use openraft::Raft;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{ClientWriteError, Fatal, ForwardReason, InitializeError, RaftError};
use openraft::raft::WriteOption;
use tokio::sync::{MutexGuard, watch};
use tokio::time::{Instant, timeout, timeout_at};

use self::barrier::Barrier;
use self::check_quorum::CheckQuorum;
use self::lease_gate::LeaseGate;
pub use self::links::LeaderLink;
pub use self::stall::FailingVoters;
pub use self::start::StartOptions;
pub use self::storage_check::{DamagedSnapshot, StorageCheck};
use crate::applier::Applier;
use crate::attachments::AttachmentError;
use crate::checkpoint::Position;
use crate::config::{Config, Timing};
use crate::error::{CallError, ChangeError, FatalError, FatalErrorKind, ProposeError, ReadError, WaitError};
use crate::fatal::FatalReporter;
use crate::runtime::SeededSpawner;
use crate::state_machine::Capture;
use crate::status::{Role, Status};
use crate::transport::{CallClient, Context};
use crate::types::{AppData, PeerAddr, TypeConfig};

/// One member of a group. Cheap to clone; all clones are the same replica.
///
/// The replica runs until [`Replica::shutdown`] or a fault. Dropping every handle is not a graceful shutdown:
/// tasks end as in a crash, which the log is designed to survive.
#[derive(Clone)]
pub struct Replica(Arc<Inner>);

struct Inner {
    config: Config,
    raft: Raft<TypeConfig, Applier>,
    applier: Applier,
    purge: supervisor::Purge,
    seeds: SeededSpawner,
    barrier: Barrier,
    check_quorum: CheckQuorum,
    lease_gate: LeaseGate,
    caller: CallClient,
    context: Arc<Context>,
    status: watch::Receiver<Status>,
    faults: FatalReporter,
    applied: watch::Receiver<Option<u64>>,
    supervisor: supervisor::Handle,
    listen: String,
    started_empty: bool,
}

impl Replica {
    /// Forms a group of these voters. To be called on every one of them at the first start, with the same
    /// members; does nothing if the log is not empty.
    ///
    /// # Errors
    /// `Refused` if this node is not among the members.
    pub fn initialize(&self, members: BTreeMap<u64, PeerAddr>) -> BoxFuture<'_, Result<(), ChangeError>> {
        Box::pin(async move {
            match self.0.seeds.scope(self.0.raft.initialize(members)).await {
                Ok(()) | Err(RaftError::APIError(InitializeError::NotAllowed(_))) => Ok(()),
                Err(RaftError::APIError(refused)) => Err(ChangeError::Refused(refused.to_string())),
                Err(RaftError::Fatal(_)) => Err(ChangeError::Stopped),
            }
        })
    }

    /// Appends payloads consecutively and in order, and returns their indexes once all are committed and
    /// applied locally. Calls may run concurrently. While the leader's majority is slow to respond they wait,
    /// and then proceed in arrival order.
    ///
    /// # Errors
    /// See [`ProposeError`]; dropping the future leaves the outcome unknown too.
    pub fn propose(&self, payloads: Vec<Bytes>) -> BoxFuture<'_, Result<Vec<u64>, ProposeError>> {
        Box::pin(async move {
            let limit = self.0.config.log.max_payload_bytes;
            if let Some(large) = payloads.iter().find(|payload| payload.len() > limit) {
                return Err(ProposeError::TooLarge {
                    bytes: large.len(),
                    limit,
                });
            }

            let bytes = payloads.iter().map(Bytes::len).sum();
            let deadline = Instant::now() + self.timing().propose + self.timing().transfer(bytes);
            loop {
                let Some(turn) = self.0.lease_gate.pass(deadline).await else {
                    return Err(ProposeError::NotLeader { leader: None });
                };

                let writing = self.0.seeds.scope(self.write(&payloads, turn));
                match timeout_at(deadline, writing).await {
                    Ok(Some(result)) => return result,
                    // The lease expired just after the gate was passed. Nothing was appended, so wait for the
                    // renewal and retry.
                    Ok(None) => {}
                    Err(_) => return Err(ProposeError::Unknown("not applied before the deadline".into())),
                }
            }
        })
    }

    /// Submits payloads to openraft, and waits until they are applied. `None` if the leader's lease has
    /// lapsed, in which case nothing was appended.
    async fn write(
        &self,
        payloads: &[Bytes],
        turn: MutexGuard<'_, ()>,
    ) -> Option<Result<Vec<u64>, ProposeError>> {
        let data = payloads.iter().cloned().map(AppData);
        let Ok(mut results) = self.0.raft.client_write_many(data, WriteOption::default()).await else {
            return Some(Err(ProposeError::Stopped));
        };

        // The payloads now have their place in openraft's queue, so the next proposal can't overtake them.
        drop(turn);

        let mut indexes = Vec::with_capacity(payloads.len());
        while let Some(result) = results.next().await {
            let refused = match result {
                Ok(Ok(written)) => {
                    indexes.push(written.log_id.index());
                    continue;
                }
                // openraft takes or rejects a call's payloads together, before any is appended.
                Ok(Err(ClientWriteError::ForwardToLeader(forward))) if indexes.is_empty() => {
                    if forward.reason == ForwardReason::LeaseExpired {
                        return None;
                    }
                    ProposeError::NotLeader {
                        leader: forward.leader_id,
                    }
                }
                Ok(Err(error)) => ProposeError::Unknown(error.to_string()),
                Err(_) => ProposeError::Stopped,
            };
            return Some(Err(refused));
        }

        // The results end early if openraft stops.
        if indexes.len() != payloads.len() {
            return Some(Err(ProposeError::Stopped));
        }
        Some(Ok(indexes))
    }

    /// On the leader: returns an index that, once applied, reflects every write acknowledged by any node
    /// before this call. Does not wait for it to be applied; see [`Replica::wait_applied`].
    ///
    /// This is ReadIndex: a majority confirms, after the call, that this node still leads. Calls made during
    /// a round share the next one.
    pub async fn read_barrier(&self) -> Result<u64, ReadError> {
        self.0.barrier.pass().await
    }

    /// Waits until the local state machine has applied `index`.
    pub async fn wait_applied(&self, index: u64, deadline: Duration) -> Result<(), WaitError> {
        let mut applied = self.0.applied.clone();
        let waiting = async {
            tokio::select! {
                biased;
                reached = applied.wait_for(|applied| *applied >= Some(index)) => {
                    reached.map(drop).map_err(|_| WaitError::Stopped)
                }
                () = self.0.seeds.stopped() => Err(WaitError::Stopped),
            }
        };
        match timeout(deadline, waiting).await {
            Ok(reached) => reached,
            Err(_) => Err(WaitError::Deadline),
        }
    }

    /// Sends a request to a member's [`Service`](crate::Service) and waits for the answer.
    pub async fn call(&self, peer: u64, request: Bytes, deadline: Duration) -> Result<Bytes, CallError> {
        if self.0.seeds.is_stopped() {
            return Err(CallError::Stopped);
        }

        let addr = self.0.status.borrow().addrs.get(&peer).cloned();
        // A new node has no membership yet, so fall back to the configured addresses.
        let addr = addr.or_else(|| self.0.context.addresses.configured().remove(&peer).map(PeerAddr));
        let Some(addr) = addr else {
            return Err(CallError::UnknownPeer(peer));
        };

        self.0.caller.call(peer, &addr.0, request, deadline).await
    }

    /// Sets the members' current addresses, overriding those they were added with and those of the last call.
    /// An address in [`Config::addresses`] is tried as well. Open connections are kept.
    pub fn register_addresses(&self, addresses: BTreeMap<u64, String>) {
        self.0.context.addresses.register(addresses);
    }

    /// Adds or replaces an entry of [`Config::addresses`]. A node that only dials out can't learn from the
    /// log where its peers have moved, because it gets the log from them.
    pub fn configure_address(&self, peer: u64, addr: String) {
        self.0.context.addresses.configure(peer, addr);
    }

    /// Stops sending snapshots to peers and aborts any transfer in progress, for a node that no longer trusts
    /// its own state. The replica still votes and replicates the log, but leadership is not transferred to
    /// it.
    pub fn withhold_snapshots(&self) {
        self.0.context.withheld.send_replace(true);
    }

    /// Watches whether snapshots are withheld.
    pub fn watch_withheld(&self) -> watch::Receiver<bool> {
        self.0.context.withheld.subscribe()
    }

    /// Takes a snapshot of everything applied so far, once [`is_settled`](crate::StateMachine::is_settled)
    /// allows it. Returns the last index of the newest snapshot when it is durable, or `None` if nothing was
    /// applied yet.
    pub fn trigger_snapshot(&self, deadline: Duration) -> BoxFuture<'_, Result<Option<u64>, WaitError>> {
        Box::pin(async move {
            let Some(applied) = *self.0.applied.borrow() else {
                return Ok(None);
            };

            let mut status = self.0.status.clone();
            let taking = async {
                loop {
                    let before = status.borrow_and_update().snapshot;
                    if before >= Some(applied) {
                        return Ok(before);
                    }

                    self.0
                        .seeds
                        .scope(self.0.raft.trigger().snapshot())
                        .await
                        .map_err(|_| WaitError::Stopped)?;

                    // openraft ignores the trigger while it builds a snapshot. If that one covers too little,
                    // the loop triggers another.
                    let taken =
                        status.wait_for(|status| status.snapshot > before || status.role == Role::Stopped);
                    let role = taken.await.map_err(|_| WaitError::Stopped)?.role;
                    if role == Role::Stopped {
                        return Err(WaitError::Stopped);
                    }
                }
            };

            timeout(deadline, taking)
                .await
                .unwrap_or(Err(WaitError::Deadline))
        })
    }

    /// Makes the state captured at a checkpoint the newest snapshot, unless there is a newer one. Its files
    /// must still be held or referred to. Returns immediately; see [`Status::snapshot`].
    pub fn save_snapshot(&self, position: Position, capture: Capture) {
        self.0.applier.queue_certified(position, capture);
    }

    /// Purges the log up to `index`, as far as a durable snapshot covers it. Returns immediately; see
    /// [`Status::purged`].
    ///
    /// # Errors
    /// `Stopped` if the replica has stopped.
    pub fn purge(&self, index: u64) -> BoxFuture<'_, Result<(), WaitError>> {
        Box::pin(async move {
            self.0
                .seeds
                .scope(self.0.purge.up_to(index))
                .await
                .map_err(|_| WaitError::Stopped)
        })
    }

    /// Checks the newest snapshot's file that has this SHA-256, if there is one, and fetches it again if it
    /// is damaged.
    ///
    /// # Errors
    /// The file is damaged, and no member has supplied it.
    pub async fn repair_attachment(&self, digest: [u8; 32]) -> Result<(), AttachmentError> {
        let Some(attachment) = self.0.applier.attachment(digest) else {
            return Ok(());
        };
        let attachments = &self.0.context.attachments;
        let _held = attachments.hold([attachment.name.clone()]);
        attachments.repair(&attachment).await
    }

    /// The attachment that the next committed entry needs, if no member has supplied it. The replica applies
    /// nothing until it gets that file or a newer snapshot, and keeps asking for both.
    pub fn awaited_file(&self) -> Option<String> {
        self.0.applier.awaited_file()
    }

    /// The replica's heartbeat interval and timeouts.
    pub fn timing(&self) -> &Timing {
        &self.0.config.timing
    }

    /// The replica's current status.
    pub fn status(&self) -> Status {
        let shown = self.0.status.borrow();
        if shown.role == Role::Stopped {
            return shown.clone();
        }

        let metrics = self.0.raft.metrics();
        let metrics = metrics.borrow_watched();
        supervisor::to_status(&metrics, *self.0.applied.borrow())
    }

    /// The term and the index of the last log entry, whether or not it is synced or committed.
    pub fn last_entry(&self) -> Option<(u64, u64)> {
        let last = self.0.raft.data_metrics().borrow_watched().last_log?;
        Some((last.leader_id.term, last.index()))
    }

    /// Watches the status. Leader and membership changes appear immediately, progress within tens of
    /// milliseconds.
    pub fn watch_status(&self) -> watch::Receiver<Status> {
        self.0.status.clone()
    }

    /// Watches the last applied index. Only the latest value is kept; it changes after the state machine's
    /// `apply` returns.
    pub fn watch_applied(&self) -> watch::Receiver<Option<u64>> {
        self.0.applied.clone()
    }

    /// Watches for a fatal error. The value becomes `Some` once one has stopped the replica.
    pub fn fault(&self) -> watch::Receiver<Option<FatalError>> {
        self.0.faults.watch()
    }

    /// Stops the replica as if its log had failed. For callers that keep other essential data on the same
    /// disk.
    pub fn disk_failed(&self, error: &io::Error) {
        self.0.faults.disk(error);
    }

    /// Makes openraft's core panic.
    #[cfg(test)]
    pub(crate) async fn panic(&self) {
        let panicked = self
            .0
            .raft
            .with_raft_state(|_| -> () { panic!("injected") })
            .await;
        assert!(panicked.is_err());
    }

    /// Makes one of this crate's tasks panic.
    #[cfg(test)]
    pub(crate) async fn panic_in_task(&self) {
        let task = self.0.seeds.spawn(async { panic!("injected") });
        task.await.expect("the panic is kept from it");
    }

    /// The bound address, including the assigned port.
    pub fn listen_addr(&self) -> &str {
        &self.0.listen
    }

    /// Transfers leadership if this node leads, stops accepting requests, flushes, closes, and releases the
    /// directory. Idempotent; all callers wait for the same shutdown.
    ///
    /// # Errors
    /// Returns the fatal error that stopped the replica, if any.
    pub fn shutdown(&self) -> BoxFuture<'_, Result<(), FatalError>> {
        Box::pin(async move {
            if self.0.faults.watch().borrow().is_none() && !self.0.seeds.is_stopped() {
                self.hand_over_before_shutdown().await;
            }

            // Sending fails only if a stop was already requested or the supervisor has exited.
            let _ = self.0.supervisor.stop.try_send(());
            let mut stopped = self.0.supervisor.stopped.clone();
            // An error means that the supervisor has exited and released its resources, which is what we wait
            // for.
            let _ = stopped.wait_for(|stopped| *stopped).await;

            match &*self.0.faults.watch().borrow() {
                Some(fault) => Err(fault.clone()),
                None => Ok(()),
            }
        })
    }
}

/// Converts openraft's fatal error.
fn fault_of(fatal: &Fatal<TypeConfig>) -> FatalError {
    let kind = if matches!(fatal, Fatal::StorageError(_)) {
        FatalErrorKind::Disk
    } else {
        FatalErrorKind::Core
    };
    FatalError {
        kind,
        message: fatal.to_string(),
    }
}

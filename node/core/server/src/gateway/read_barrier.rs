//! Linearizable reads: one ReadIndex round serves all readers that were waiting when it began.
//!
//! A reader joins the *next* round. A round that began earlier may have fixed its index before a write that
//! the reader's client already saw acknowledged.

use std::sync::Arc;
use std::time::Duration;

use ledger::NodeId;
use raft::{BoxFuture, ReadError, Replica};
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use super::batcher::call_while_leader;
use super::majority_monitor::MajorityMonitor;
use super::peer_prober::PeerProber;
use super::peer_protocol::{self, Request, Response};
use super::{Gateway, RequestError};
use crate::runtime::supervisor::Supervisor;

/// The delay before retrying a failed round, unless the state changes first.
const PAUSE: Duration = Duration::from_millis(50);

/// A reader that waits for a read point.
pub(crate) type Reader = oneshot::Sender<Result<u64, RequestError>>;

/// Runs barrier rounds against the leader until the queue closes. Failed rounds are retried; requests older
/// than `request_timeout` then get a no-leader error.
async fn run(
    mut readers: mpsc::Receiver<Reader>,
    replica: Replica,
    majority: MajorityMonitor,
    prober: Arc<PeerProber>,
    request_timeout: Duration,
) {
    let mut status = replica.watch_status();
    // The readers of the current round, each with the start of its first round.
    let mut waiting: Vec<(Instant, Reader)> = Vec::new();
    let mut new = Vec::new();

    loop {
        // Collect the readers before asking, so that each gets an index that was fixed after it arrived.
        if waiting.is_empty() && readers.recv_many(&mut new, usize::MAX).await == 0 {
            return;
        }
        while let Ok(reader) = readers.try_recv() {
            new.push(reader);
        }
        let begun = Instant::now();
        waiting.extend(new.drain(..).map(|reader| (begun, reader)));

        let leader = status.borrow_and_update().leader;
        let point = match ask_leader(&replica, &prober, leader, request_timeout).await {
            Ok(index) => {
                majority.answered(begun);
                Ok(index)
            }
            Err(Retry::Never(why)) => Err(why),
            Err(Retry::WhenChanged) => {
                majority.silent(replica.status().committed);

                // Retry when Raft's status changes, or after a short pause at the latest.
                let changed = tokio::time::timeout(PAUSE.min(request_timeout), status.changed()).await;
                let has_stopped = matches!(changed, Ok(Err(_)));
                if !has_stopped {
                    fail_overdue(&mut waiting, request_timeout);
                    continue;
                }

                // The status channel is closed, so retrying would spin.
                Err(RequestError::Stopping)
            }
        };

        for (_, reader) in waiting.drain(..) {
            let _ = reader.send(point.clone());
        }
    }
}

/// Gives a no-leader error to the readers that have waited for `request_timeout`.
fn fail_overdue(waiting: &mut Vec<(Instant, Reader)>, request_timeout: Duration) {
    for (_, reader) in waiting.extract_if(.., |(since, _)| since.elapsed() >= request_timeout) {
        let _ = reader.send(Err(RequestError::NoLeader));
    }
}

/// What to do after a failed round.
enum Retry {
    WhenChanged,
    Never(RequestError),
}

/// Asks the leader, which may be this node, once for a read point.
async fn ask_leader(
    replica: &Replica,
    prober: &PeerProber,
    leader: Option<NodeId>,
    request_timeout: Duration,
) -> Result<u64, Retry> {
    let leader = leader.ok_or(Retry::WhenChanged)?;
    if leader != replica.status().id {
        return remote(replica, leader, request_timeout).await;
    }

    // After an outage, wait for the time jump, or nodes would report ready while their ledger's time is far
    // behind.
    if !prober.is_on_time() {
        return Err(Retry::WhenChanged);
    }
    local(replica, request_timeout).await
}

async fn local(replica: &Replica, left: Duration) -> Result<u64, Retry> {
    match tokio::time::timeout(left, replica.read_barrier()).await {
        Ok(Ok(index)) => Ok(index),
        Ok(Err(ReadError::Stopped)) => Err(Retry::Never(RequestError::Stopping)),
        Ok(Err(ReadError::NotLeader { .. } | ReadError::NoQuorum)) | Err(_) => Err(Retry::WhenChanged),
    }
}

async fn remote(replica: &Replica, leader: NodeId, left: Duration) -> Result<u64, Retry> {
    // Limit each attempt, so that there is time to try a new leader if this one has just died.
    let attempt = left.min(Duration::from_millis(500).max(3 * replica.timing().heartbeat));
    let request = peer_protocol::encode(&Request::ReadPoint);

    match call_while_leader(replica, leader, request, attempt).await {
        Ok(bytes) => match peer_protocol::decode(&bytes) {
            Some(Response::ReadPoint(index)) => Ok(index),
            _ => Err(Retry::WhenChanged),
        },
        Err(raft::CallError::Stopped) => Err(Retry::Never(RequestError::Stopping)),
        Err(_) => Err(Retry::WhenChanged),
    }
}

/// Starts the task that serves readers, and returns the channel to it.
pub(crate) fn start_barrier(
    supervisor: &Supervisor,
    replica: Replica,
    majority: MajorityMonitor,
    prober: Arc<PeerProber>,
    request_timeout: Duration,
) -> mpsc::Sender<Reader> {
    let (readers, queue) = mpsc::channel(1024);
    supervisor.spawn(
        "read barrier",
        run(queue, replica, majority, prober, request_timeout),
    );
    readers
}

/// How far a barrier waits.
#[derive(Clone, Copy, PartialEq, Eq)]
enum CatchUp {
    /// Wait for all committed entries.
    Committed,
    /// Wait for the entries that a client may have seen ([`super::visible_index`]).
    Visible,
}

impl Gateway {
    /// See [`Reads::barrier`](crate::backend::Reads::barrier).
    pub(crate) fn barrier(&self) -> BoxFuture<'_, Result<(), RequestError>> {
        Box::pin(self.catch_up(CatchUp::Committed))
    }

    /// See [`Reads::query_barrier`](crate::backend::Reads::query_barrier).
    pub(crate) fn query_barrier(&self) -> BoxFuture<'_, Result<(), RequestError>> {
        Box::pin(self.catch_up(CatchUp::Visible))
    }

    /// Waits until this node's ledger reflects every write that was acknowledged before the call.
    async fn catch_up(&self, goal: CatchUp) -> Result<(), RequestError> {
        self.check_member()?;
        let index = self.read_point().await?;

        let applied = tokio::select! {
            biased;
            applied = self.inner.replica.wait_applied(index, self.inner.request_timeout) => applied,
            () = self.wait_visible(index), if goal == CatchUp::Visible => return Ok(()),
        };
        applied.map_err(|error| match error {
            raft::WaitError::Stopped => RequestError::Stopping,
            raft::WaitError::Deadline => RequestError::NoLeader,
        })?;

        self.inner.freshness.renew(self.inner.status_cell.get().now);
        Ok(())
    }

    /// Records the index at which this node is ready, unless that is known already.
    pub(crate) fn note_first_read_point(&self, index: u64) {
        self.inner.ready_at.send_if_modified(|ready_at| {
            let is_first = ready_at.is_none();
            if is_first {
                *ready_at = Some(index);
            }
            is_first
        });
    }

    /// Waits until all entries that were committed when the node started are applied locally.
    pub(crate) async fn wait_ready(&self) -> Result<(), RequestError> {
        let index = match self.inner.ready_at.subscribe().wait_for(Option::is_some).await {
            Ok(index) => index.unwrap_or(0),
            Err(_) => return Err(RequestError::Stopping),
        };
        loop {
            match self
                .inner
                .replica
                .wait_applied(index, self.inner.request_timeout)
                .await
            {
                Ok(()) => return Ok(()),
                Err(raft::WaitError::Stopped) => return Err(RequestError::Stopping),
                Err(raft::WaitError::Deadline) => {}
            }
        }
    }

    /// Joins the next round, and returns its index.
    pub(crate) async fn read_point(&self) -> Result<u64, RequestError> {
        let (reader, point) = oneshot::channel();
        self.inner
            .readers
            .send(reader)
            .await
            .map_err(|_| RequestError::Stopping)?;
        point.await.map_err(|_| RequestError::Stopping)?
    }
}

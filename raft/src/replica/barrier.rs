//! Batched read barriers. Requests that arrive during a round share the next one, so every round starts after
//! the requests that it serves.

use std::time::Duration;

use openraft::Raft;
use openraft::errors::{LinearizableReadError, RaftError};
use openraft::raft::ReadPolicy;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use super::check_quorum::CheckQuorum;
use crate::applier::Applier;
use crate::error::ReadError;
use crate::runtime::SeededSpawner;
use crate::types::TypeConfig;

/// The capacity of the request queue.
const QUEUE: usize = 4096;

type Waiter = oneshot::Sender<Result<u64, ReadError>>;

/// The queue of read barrier requests.
pub(super) struct Barrier(mpsc::Sender<Waiter>);

impl Barrier {
    pub(super) fn start(
        seeds: &SeededSpawner,
        raft: Raft<TypeConfig, Applier>,
        check_quorum: CheckQuorum,
        deadline: Duration,
    ) -> Self {
        let (tx, mut queue) = mpsc::channel::<Waiter>(QUEUE);
        seeds.spawn(async move {
            while let Some(first) = queue.recv().await {
                let mut waiters = vec![first];
                while let Ok(waiter) = queue.try_recv() {
                    waiters.push(waiter);
                }

                // A ReadIndex round acts as a heartbeat, so none is sent while heartbeats are suspended.
                let result = if check_quorum.is_silent() {
                    Err(ReadError::NoQuorum)
                } else {
                    round(&raft, deadline).await
                };

                for waiter in waiters {
                    // Sending fails only if the reader has stopped waiting.
                    let _ = waiter.send(result.clone());
                }
            }
        });
        Barrier(tx)
    }

    /// Waits for the result of a round that starts after this call.
    pub(super) async fn pass(&self) -> Result<u64, ReadError> {
        let (tx, rx) = oneshot::channel();
        self.0.send(tx).await.map_err(|_| ReadError::Stopped)?;
        rx.await.unwrap_or(Err(ReadError::Stopped))
    }
}

/// Has a majority confirm that this node leads, and returns the index that a read must wait for.
async fn round(raft: &Raft<TypeConfig, Applier>, deadline: Duration) -> Result<u64, ReadError> {
    match timeout(deadline, raft.get_read_linearizer(ReadPolicy::ReadIndex)).await {
        Err(_) => Err(ReadError::NoQuorum),
        Ok(Ok(linearizer)) => Ok(linearizer.read_log_id().index()),
        Ok(Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(forward)))) => {
            Err(ReadError::NotLeader {
                leader: forward.leader_id,
            })
        }
        Ok(Err(RaftError::APIError(LinearizableReadError::QuorumNotEnough(_)))) => Err(ReadError::NoQuorum),
        Ok(Err(RaftError::Fatal(_))) => Err(ReadError::Stopped),
    }
}

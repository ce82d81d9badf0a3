//! The hashing actors, which hash batches of seals for the balancing actor, and the distribution of batches
//! among them.

use std::collections::VecDeque;

use actix::{Actor, Addr, Context, Handler, Message};
use shadow::{Batch, Hashed};
use tokio::sync::oneshot;

use crate::runtime::arbiter::Placement;

/// The maximum number of unfinished batches per actor. If all have this many, the balancing actor hashes the
/// next batch itself.
const QUEUED: usize = 4;
/// A node uses one actor per core by default, but no more than this: the balancing actor can't keep more of
/// them busy.
const MAX_BY_DEFAULT: usize = 4;
/// The default on a single thread, where it must not depend on the machine.
const LOCAL_DEFAULT: usize = 3;

/// The number and placement of the actors that recompute seals: one balancing actor, and the rest hashing
/// actors.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Team {
    pub(crate) actors: usize,
    pub(crate) placement: Placement,
}

impl Team {
    /// The configured number of actors; 0 selects the default.
    pub(crate) fn new(configured: usize) -> Team {
        let placement = Placement::of_runtime();
        let actors = match (configured, placement) {
            (0, Placement::Local) => LOCAL_DEFAULT,
            (0, Placement::Arbiter) => {
                std::thread::available_parallelism().map_or(1, |cores| cores.get().min(MAX_BY_DEFAULT))
            }
            (actors, _) => actors,
        };
        Team { actors, placement }
    }

    /// The minimum number of statements in a batch. On a single thread it is low, so that the simulator's
    /// small epochs are distributed too.
    pub(super) fn smallest_batch(self) -> usize {
        match self.placement {
            Placement::Local => 16,
            Placement::Arbiter => 1024,
        }
    }
}

/// An actor has stopped.
#[derive(Debug)]
pub(crate) struct Gone;

/// A batch's hashes, or its first mismatch with the ledger.
type BatchResult = Result<Vec<Hashed>, String>;

#[derive(Message)]
#[rtype(result = "()")]
struct Hash(Batch, oneshot::Sender<BatchResult>);

/// A stateless actor that hashes batches of seals.
pub(super) struct Hasher;

impl Actor for Hasher {
    type Context = Context<Self>;
}

impl Handler<Hash> for Hasher {
    type Result = ();

    fn handle(&mut self, Hash(batch, reply): Hash, _ctx: &mut Self::Context) {
        // Sending fails only if the balancing actor no longer waits for the result.
        let _ = reply.send(batch.hash());
    }
}

/// Starts the hashing actors. The work of one that gets no thread is done by the others.
pub(super) fn start(team: Team) -> Vec<Addr<Hasher>> {
    let started = (1..team.actors).map(|number| team.placement.start(&format!("hashing-{number}"), Hasher));
    let warn = |error: &std::io::Error| tracing::warn!(%error, "can't start a hashing actor");
    started.filter_map(|addr| addr.inspect_err(warn).ok()).collect()
}

/// The batches of one entry.
#[derive(Default)]
pub(super) struct Distribution {
    /// The pending batch results of each actor, oldest first.
    queued: Vec<VecDeque<oneshot::Receiver<BatchResult>>>,
    done: Vec<BatchResult>,
}

impl Distribution {
    /// Sends a batch to the actor with the shortest queue, or hashes it here if all are busy.
    pub(super) fn hand_out(&mut self, batch: Batch, hashers: &[Addr<Hasher>]) {
        self.queued.resize_with(hashers.len(), VecDeque::new);
        for queue in &mut self.queued {
            // Collect the finished batches. The channel of a crashed actor stays queued, so that `results`
            // reports the crash.
            while let Some(oldest) = queue.front_mut()
                && !oldest.is_empty()
                && let Ok(result) = oldest.try_recv()
            {
                self.done.push(result);
                queue.pop_front();
            }
        }
        let shortest = self
            .queued
            .iter_mut()
            .zip(hashers)
            .min_by_key(|(queue, _)| queue.len());
        match shortest.filter(|(queue, _)| queue.len() < QUEUED) {
            Some((queue, hasher)) => {
                let (reply, result) = oneshot::channel();
                hasher.do_send(Hash(batch, reply));
                queue.push_back(result);
            }
            None => self.done.push(batch.hash()),
        }
    }

    /// Waits for the results of all batches.
    pub(super) async fn results(mut self) -> Result<Vec<BatchResult>, Gone> {
        for result in self.queued.into_iter().flatten() {
            self.done.push(result.await.map_err(|_| Gone)?);
        }
        Ok(self.done)
    }
}

//! Seeded randomness for every task that calls openraft.
//!
//! openraft takes its randomness, and the seeds of the tasks it spawns, from a task-local, and panics without
//! one. So this crate spawns all tasks through [`SeededSpawner`], which gives each its own seed and reports
//! panics.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use openraft_rt::deterministic_rng::DeterministicRng;
use openraft_rt_tokio::TokioRuntime;
use parking_lot::Mutex;
use rand_xoshiro::SplitMix64;
use rand_xoshiro::rand_core::{Rng as _, SeedableRng as _};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::fatal::FatalReporter;

/// Spawns tasks, each with its own seed. Clones share one seed sequence, so on a single thread the assignment
/// is reproducible.
#[derive(Clone)]
pub(crate) struct SeededSpawner {
    rng: Arc<Mutex<SplitMix64>>,
    tasks: TaskTracker,
    stop: CancellationToken,
    faults: FatalReporter,
}

impl SeededSpawner {
    pub(crate) fn new(seed: u64, faults: FatalReporter) -> Self {
        SeededSpawner {
            rng: Arc::new(Mutex::new(SplitMix64::seed_from_u64(seed))),
            tasks: TaskTracker::new(),
            stop: CancellationToken::new(),
            faults,
        }
    }

    /// Returns the next number of the seeded SplitMix64 stream, which all clones share.
    pub(crate) fn draw(&self) -> u64 {
        self.rng.lock().next_u64()
    }

    /// Runs a future with randomness for openraft to draw from.
    pub(crate) async fn scope<F: Future>(&self, future: F) -> F::Output {
        DeterministicRng::<TokioRuntime>::scope(self.draw(), future).await
    }

    /// Spawns a critical task, whose panic stops the replica. The task is cancelled by
    /// [`SeededSpawner::stop`].
    pub(crate) fn spawn<F>(&self, future: F) -> JoinHandle<()>
    where
        F: Future<Output = ()> + Send + 'static,
    {
        self.spawn_boxed(Box::pin(future))
    }

    /// Spawns a boxed task. This isn't generic, because tokio's task code is compiled for each task type.
    fn spawn_boxed(&self, future: BoxFuture<'static, ()>) -> JoinHandle<()> {
        let faults = self.faults.clone();
        self.spawn_for_peer(Box::pin(async move {
            if AssertUnwindSafe(future).catch_unwind().await.is_err() {
                faults.panic("a task of the replica");
            }
        }))
    }

    /// Spawns a task that serves one peer. A panic breaks only that connection, and the next connection gets
    /// a new task.
    pub(crate) fn spawn_for_peer(&self, future: BoxFuture<'static, ()>) -> JoinHandle<()> {
        let stop = self.stop.clone();
        let stoppable = async move {
            tokio::select! {
                biased;
                () = stop.cancelled() => {}
                () = future => {}
            }
        };
        self.tasks
            .spawn(DeterministicRng::<TokioRuntime>::scope(self.draw(), stoppable))
    }

    /// Stops all tasks and waits for them to finish.
    pub(crate) async fn stop(&self) {
        self.stop.cancel();
        self.tasks.close();
        self.tasks.wait().await;
    }

    /// Waits until [`SeededSpawner::stop`] is called.
    pub(crate) async fn stopped(&self) {
        self.stop.cancelled().await;
    }

    /// Whether [`SeededSpawner::stop`] was called.
    pub(crate) fn is_stopped(&self) -> bool {
        self.stop.is_cancelled()
    }
}

//! Runs the tasks of one simulated process: a tokio runtime with a paused clock and a seeded scheduler, and a
//! `LocalSet`.
//!
//! The clock moves only when the world says so. Tokio doesn't reveal its next deadline, and its clock can't
//! go back when a packet arrives before that deadline. A turn therefore advances the timer wheel first, and
//! ends there unless a task has been woken.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Wake, Waker};
use std::time::Duration;

use causes::Message;
use futures::FutureExt as _;
use futures::future::LocalBoxFuture;
use tokio::runtime::{Builder, RngSeed, Runtime, RuntimeMetrics};
use tokio::task::{JoinHandle, LocalSet};

/// The limit on polls per turn; a few hundred are typical. Above it, tasks are assumed to wake each other
/// endlessly, which would stop virtual time.
pub(super) const MAX_POLLS_PER_TURN: u64 = 1_000_000;

/// What happened in a turn.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Turn {
    /// No task was ready.
    Idle,
    /// Tasks ran until all of them were waiting.
    Worked,
    /// The main task returned or panicked.
    Exited(Result<(), Message>),
    Livelocked,
}

/// A waker that only records that it was called.
struct WakeFlag(AtomicBool);

impl Wake for WakeFlag {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}

pub(super) struct Executor {
    tasks: Tasks,
    runtime: Runtime,
}

struct Tasks {
    main: JoinHandle<Result<(), Message>>,
    local: LocalSet,
    /// Set when a task of `local` is ready.
    local_flag: Arc<WakeFlag>,
    metrics: RuntimeMetrics,
}

impl Executor {
    /// Creates an executor whose main task is first polled in the next turn.
    pub(super) fn new(
        seed: u64,
        main: impl FnOnce() -> LocalBoxFuture<'static, Result<(), Message>>,
    ) -> io::Result<Self> {
        let runtime = Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .rng_seed(RngSeed::from_bytes(&seed.to_le_bytes()))
            .build()?;
        let local = LocalSet::new();
        let main = {
            let _entered = runtime.enter();
            local.spawn_local(main())
        };
        let tasks = Tasks {
            main,
            local,
            local_flag: Arc::new(WakeFlag(AtomicBool::new(true))),
            metrics: runtime.metrics(),
        };
        Ok(Executor { tasks, runtime })
    }

    /// Whether a task has been woken from outside since the last turn, for example by a packet.
    pub(super) fn is_woken(&self) -> bool {
        self.tasks.any_ready()
    }

    /// Advances the clock by `elapsed`, and runs tasks until none is ready.
    pub(super) fn turn(&mut self, elapsed: Duration) -> Turn {
        self.runtime.block_on(self.tasks.turn(elapsed))
    }

    /// Drops all tasks.
    pub(super) fn shut_down(self) {
        // Destructors may need the runtime context.
        let entered = self.runtime.enter();
        drop(self.tasks);
        drop(entered);
    }
}

impl Tasks {
    fn any_ready(&self) -> bool {
        self.local_flag.0.load(Ordering::Relaxed)
            || self.metrics.global_queue_depth() > 0
            || self.metrics.worker_local_queue_depth(0) > 0
    }

    /// At each yield, the runtime polls its ready tasks and fires the expired timers. This future waits for
    /// nothing else, so the runtime is never idle, and never advances the clock by itself.
    async fn turn(&mut self, elapsed: Duration) -> Turn {
        let polls_before = self.metrics.worker_poll_count(0);
        let mut local_polls = 0;
        tokio::time::advance(elapsed).await;
        loop {
            let polls = self.metrics.worker_poll_count(0) - polls_before + local_polls;
            if !self.any_ready() {
                return if polls == 0 { Turn::Idle } else { Turn::Worked };
            }
            if polls >= MAX_POLLS_PER_TURN {
                return Turn::Livelocked;
            }
            if self.local_flag.0.swap(false, Ordering::Relaxed) {
                local_polls += 1;
                let waker = Waker::from(Arc::clone(&self.local_flag));
                // The set is complete only if the main task is.
                let _ = self.local.poll_unpin(&mut Context::from_waker(&waker));
                if self.main.is_finished() {
                    let joined = (&mut self.main).await;
                    return Turn::Exited(joined.unwrap_or_else(|error| Err(error.to_string().into())));
                }
            }
            tokio::task::yield_now().await;
        }
    }
}

//! Spawns and supervises the tasks and actors that a node can't run without.
//!
//! If one panics or exits early, an alarm names it. The node then refuses writes, signs nothing, hands over
//! leadership and is not ready until it is restarted. Tasks that serve a single client or peer are not
//! supervised.

use std::any::Any;
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use actix::{Actor, Addr, Context};
use futures::FutureExt as _;
use raft::Replica;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::runtime::alarm::Alarms;
use crate::runtime::arbiter::Placement;
use crate::runtime::status::StatusCell;

/// How long to wait for the shutdown cause before reporting a task's exit.
const SHUTDOWN_GRACE: Duration = Duration::from_secs(5);

/// Spawns the tasks of one node. Clones share state.
#[derive(Clone)]
pub(crate) struct Supervisor {
    alarms: Alarms,
    status_cell: StatusCell,
    stopping: Arc<watch::Sender<bool>>,
    /// The replica, set once it has started. It may stop on its own.
    replica: Arc<OnceLock<Replica>>,
}

impl Supervisor {
    pub(crate) fn new(alarms: Alarms, status_cell: StatusCell, replica: Arc<OnceLock<Replica>>) -> Self {
        Supervisor {
            alarms,
            status_cell,
            stopping: Arc::default(),
            replica,
        }
    }

    /// Spawns a task that must run until the node stops.
    pub(crate) fn spawn(
        &self,
        name: &'static str,
        task: impl Future<Output = ()> + Send + 'static,
    ) -> JoinHandle<()> {
        tokio::spawn(self.clone().supervise(name, task.boxed()))
    }

    /// Like [`Supervisor::spawn`], on this thread's `LocalSet`.
    pub(crate) fn spawn_local(&self, name: &'static str, task: impl Future<Output = ()> + 'static) {
        tokio::task::spawn_local(self.clone().supervise(name, task.boxed_local()));
    }

    /// Like [`Supervisor::spawn_local`], in the given place. Returns whether the task could be started.
    pub(crate) fn spawn_at<F: Future<Output = ()> + 'static>(
        &self,
        placement: Placement,
        name: &'static str,
        make: impl FnOnce() -> F + Send + 'static,
    ) -> bool {
        let supervisor = self.clone();
        let task = move || supervisor.supervise(name, async move { make().await }.boxed_local());
        let started = placement.spawn(name, task);
        started
            .inspect_err(|error| self.raise(name, &format!("got no thread ({error})")))
            .is_ok()
    }

    /// Runs an actor, like [`Supervisor::spawn_local`].
    pub(crate) fn spawn_actor<A: Actor<Context = Context<A>>>(
        &self,
        name: &'static str,
        actor: A,
    ) -> Addr<A> {
        let task = Context::new().into_future(actor);
        let addr = task.address();
        self.spawn_local(name, task);
        addr
    }

    /// Spawns a task that may finish; only a panic raises an alarm.
    pub(crate) fn spawn_once(&self, name: &'static str, task: impl Future<Output = ()> + Send + 'static) {
        let supervisor = self.clone();
        tokio::spawn(async move {
            if let Err(panic) = AssertUnwindSafe(task).catch_unwind().await {
                supervisor.panicked(name, &*panic);
            }
        });
    }

    /// The node's alarms.
    pub(crate) fn alarms(&self) -> &Alarms {
        &self.alarms
    }

    /// Begins shutdown: from now on tasks may exit.
    pub(crate) fn stop(&self) {
        self.stopping.send_replace(true);
    }

    /// Becomes `true` when shutdown begins.
    pub(crate) fn stopping(&self) -> watch::Receiver<bool> {
        self.stopping.subscribe()
    }

    /// Tasks arrive boxed, so that this is compiled twice rather than once per task.
    async fn supervise(self, name: &'static str, task: impl Future<Output = ()>) {
        let mut task = Box::pin(AssertUnwindSafe(task).catch_unwind());
        let ended = (&mut task).await;
        if let Err(panic) = ended {
            // Raise the alarm before dropping the task: an actor runs once more when dropped, and may panic
            // again.
            self.panicked(name, &*panic);
        }
        // Release the task's channels and locks before waiting below.
        drop(task);
        // Some tasks exit on purpose after an alarm, which needs no second alarm.
        if !self.alarms.raised() && !self.node_ends().await {
            self.raise(name, "ended");
        }
    }

    async fn node_ends(&self) -> bool {
        let mut stopping = self.stopping();
        let fault = async {
            match self.replica.get() {
                Some(replica) => drop(replica.fault().wait_for(Option::is_some).await),
                None => std::future::pending().await,
            }
        };
        let ends = async {
            tokio::select! {
                _ = stopping.wait_for(|stopping| *stopping) => {}
                () = fault => {}
            }
        };
        tokio::time::timeout(SHUTDOWN_GRACE, ends).await.is_ok()
    }

    fn panicked(&self, name: &str, panic: &(dyn Any + Send)) {
        let text = panic.downcast_ref::<&str>().copied();
        let text = text.or_else(|| panic.downcast_ref::<String>().map(String::as_str));
        self.raise(name, &format!("panicked ({})", text.unwrap_or("no message")));
    }

    fn raise(&self, name: &str, how: &str) {
        let message = format!("the {name} {how}; restart the node");
        self.alarms.raise(self.status_cell.get().applied, message);
    }
}

#[cfg(test)]
mod tests {
    use actix::{Handler, Message};
    use phrases::{Says as _, phrase};

    use super::*;

    fn supervisor() -> Supervisor {
        let alarms = Alarms::default();
        Supervisor::new(alarms, StatusCell::new(), Arc::default())
    }

    /// Waits for an alarm and returns its message.
    async fn alarm(supervisor: &Supervisor) -> String {
        let mut raised = supervisor.alarms.watch();
        let raised = tokio::time::timeout(2 * SHUTDOWN_GRACE, raised.wait_for(|raised| *raised)).await;
        raised.expect("an alarm").expect("it is there");
        supervisor.alarms.list().remove(0).message
    }

    struct Fragile;

    #[derive(Message)]
    #[rtype(result = "()")]
    struct Fall;

    impl Actor for Fragile {
        type Context = Context<Self>;
    }

    impl Handler<Fall> for Fragile {
        type Result = ();

        fn handle(&mut self, _: Fall, _: &mut Self::Context) {
            panic!("it fell");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_task_that_exits_or_panics_early_raises_an_alarm_with_its_name() {
        let local = tokio::task::LocalSet::new();
        let falls = async {
            let ends = supervisor();
            ends.spawn("clerk", std::future::ready(()));
            assert!(alarm(&ends).await.says_first(phrase!("the clerk ended")));

            let falls = supervisor();
            falls.spawn_actor("vase", Fragile).do_send(Fall);
            assert!(
                alarm(&falls)
                    .await
                    .says_first(phrase!("the vase panicked (it fell)"))
            );

            let errs = supervisor();
            errs.spawn_once("messenger", async { panic!("{}", 7) });
            assert!(
                alarm(&errs)
                    .await
                    .says_first(phrase!("the messenger panicked (7)"))
            );
        };
        local.run_until(falls).await;
    }

    #[tokio::test(start_paused = true)]
    async fn a_finished_one_off_task_or_an_exit_during_shutdown_raises_no_alarm() {
        let supervisor = supervisor();
        supervisor.spawn_once("messenger", std::future::ready(()));
        let clerk = supervisor.spawn("clerk", std::future::ready(()));
        // A task may exit shortly before the supervisor learns of the shutdown.
        tokio::time::sleep(SHUTDOWN_GRACE / 2).await;
        supervisor.stop();
        clerk.await.expect("no panic");
        assert!(!supervisor.alarms.raised());
    }
}

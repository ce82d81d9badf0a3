//! The parts of a node that it can't do without: tasks and actors that run as long as it does.
//!
//! All of them are started here, so that none ends unnoticed. One that panics, or ends before the node, is an alarm that names it: the
//! node takes no more writes, signs nothing, hands leadership over and isn't ready, whatever the part was for. A restart mends that.
//!
//! Absent on purpose: what serves a single client or peer. If that ends, only they are concerned, and they notice.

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
use crate::runtime::status::Board;

/// When a node ends, its parts do so in any order, and the reason may be told last: so much later at most.
const LAST_WORD: Duration = Duration::from_secs(5);

/// Starts the parts of one node. Clones are the same.
#[derive(Clone)]
pub(crate) struct Parts {
    alarms: Alarms,
    board: Board,
    stopping: Arc<watch::Sender<bool>>,
    /// Unknown until it has started; it may stop by itself.
    replica: Arc<OnceLock<Replica>>,
}

impl Parts {
    pub(crate) fn new(alarms: Alarms, board: Board, replica: Arc<OnceLock<Replica>>) -> Self {
        Parts {
            alarms,
            board,
            stopping: Arc::default(),
            replica,
        }
    }

    /// Runs a task that ends only with the node.
    pub(crate) fn run(
        &self,
        name: &'static str,
        part: impl Future<Output = ()> + Send + 'static,
    ) -> JoinHandle<()> {
        tokio::spawn(self.clone().keep(name, part.boxed()))
    }

    /// The same on this thread, which must run a `LocalSet`.
    pub(crate) fn run_here(&self, name: &'static str, part: impl Future<Output = ()> + 'static) {
        tokio::task::spawn_local(self.clone().keep(name, part.boxed_local()));
    }

    /// Runs an actor, like [`Parts::run_here`].
    pub(crate) fn act<A: Actor<Context = Context<A>>>(&self, name: &'static str, actor: A) -> Addr<A> {
        let part = Context::new().into_future(actor);
        let addr = part.address();
        self.run_here(name, part);
        addr
    }

    /// Runs a task that ends when it is done, while others rely on its being done.
    pub(crate) fn errand(&self, name: &'static str, errand: impl Future<Output = ()> + Send + 'static) {
        let parts = self.clone();
        tokio::spawn(async move {
            if let Err(panic) = AssertUnwindSafe(errand).catch_unwind().await {
                parts.panicked(name, &*panic);
            }
        });
    }

    /// Where it is raised when one ends.
    pub(crate) fn alarms(&self) -> &Alarms {
        &self.alarms
    }

    /// From now on parts may end.
    pub(crate) fn stop(&self) {
        self.stopping.send_replace(true);
    }

    /// Whether they may.
    pub(crate) fn stopping(&self) -> watch::Receiver<bool> {
        self.stopping.subscribe()
    }

    /// Parts come boxed, so that this and tokio's machinery around it are compiled twice, and not for each of them.
    async fn keep(self, name: &'static str, part: impl Future<Output = ()>) {
        let mut part = Box::pin(AssertUnwindSafe(part).catch_unwind());
        let ended = (&mut part).await;
        if let Err(panic) = ended {
            // Before it is dropped: an actor runs once more then, and may panic again.
            self.panicked(name, &*panic);
        }
        // Others may wait for what it holds.
        drop(part);
        // Some end when there is an alarm.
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
        tokio::time::timeout(LAST_WORD, ends).await.is_ok()
    }

    fn panicked(&self, name: &str, panic: &(dyn Any + Send)) {
        let text = panic.downcast_ref::<&str>().copied();
        let text = text.or_else(|| panic.downcast_ref::<String>().map(String::as_str));
        self.raise(name, &format!("panicked ({})", text.unwrap_or("without a word")));
    }

    fn raise(&self, name: &str, how: &str) {
        let message = format!("the {name} {how}, and this node can't do without it: restart the node");
        self.alarms.raise(self.board.look().applied, message);
    }
}

#[cfg(test)]
mod tests {
    use actix::{Handler, Message};

    use super::*;

    fn parts() -> Parts {
        let alarms = Alarms::default();
        Parts::new(alarms, Board::new(), Arc::default())
    }

    /// What it says once it says something.
    async fn alarm(parts: &Parts) -> String {
        let mut raised = parts.alarms.watch();
        let raised = tokio::time::timeout(2 * LAST_WORD, raised.wait_for(|raised| *raised)).await;
        raised.expect("an alarm").expect("it is there");
        parts.alarms.list().remove(0).message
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
    async fn whatever_ends_before_the_node_is_named() {
        let local = tokio::task::LocalSet::new();
        let falls = async {
            let ends = parts();
            ends.run("clerk", std::future::ready(()));
            assert!(alarm(&ends).await.starts_with("the clerk ended"));

            let falls = parts();
            falls.act("vase", Fragile).do_send(Fall);
            assert!(alarm(&falls).await.starts_with("the vase panicked (it fell)"));

            let errs = parts();
            errs.errand("messenger", async { panic!("{}", 7) });
            assert!(alarm(&errs).await.starts_with("the messenger panicked (7)"));
        };
        local.run_until(falls).await;
    }

    #[tokio::test(start_paused = true)]
    async fn what_ends_with_the_node_or_is_done_is_no_alarm() {
        let parts = parts();
        parts.errand("messenger", std::future::ready(()));
        let clerk = parts.run("clerk", std::future::ready(()));
        // The first to go may do so before the node is known to stop.
        tokio::time::sleep(LAST_WORD / 2).await;
        parts.stop();
        clerk.await.expect("no panic");
        assert!(!parts.alarms.raised());
    }
}

//! Where actors run: each on an actix arbiter (a thread with an event loop) of its own, or all on the node's
//! `LocalSet`.

use std::io;

use actix::{Actor, Addr, Context};
use tokio::runtime::{Builder, Handle, RuntimeFlavor};

/// The capacity of an actor's mailbox, in messages; actix's default.
const MAILBOX: usize = 16;

/// The placement of actors on threads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Placement {
    /// On the caller's `LocalSet`, in a deterministic order.
    Local,
    /// On a new arbiter.
    Arbiter,
}

impl Placement {
    /// Arbiters, unless the node's runtime has only one thread, as in the simulator.
    pub(crate) fn of_runtime() -> Placement {
        match Handle::try_current().map(|runtime| runtime.runtime_flavor()) {
            Ok(RuntimeFlavor::MultiThread) => Placement::Arbiter,
            _ => Placement::Local,
        }
    }

    /// Runs the task that `make` returns. Its arbiter ends with it, and so do the actors that it started
    /// there.
    ///
    /// # Errors
    /// The operating system refused a thread.
    pub(crate) fn spawn<F: Future<Output = ()> + 'static>(
        self,
        name: &str,
        make: impl FnOnce() -> F + Send + 'static,
    ) -> io::Result<()> {
        if self == Placement::Local {
            tokio::task::spawn_local(make());
            return Ok(());
        }
        let run = move || match Builder::new_current_thread().enable_time().build() {
            // `Arbiter::new` needs a system on the calling thread; a system of its own has one arbiter, on
            // this thread.
            Ok(runtime) => actix::System::with_tokio_rt(|| runtime).block_on(async {
                // As a task, so that a panic is caught before the actor is dropped.
                let _ = tokio::task::spawn_local(make()).await;
            }),
            Err(error) => tracing::error!(%error, "can't start an arbiter"),
        };
        std::thread::Builder::new().name(name.to_owned()).spawn(run)?;
        Ok(())
    }

    /// Starts an actor, which ends when its last address is dropped or it panics.
    ///
    /// # Errors
    /// The operating system refused a thread.
    pub(crate) fn start<A: Actor<Context = Context<A>> + Send>(
        self,
        name: &str,
        actor: A,
    ) -> io::Result<Addr<A>> {
        let (sender, receiver) = actix::dev::channel::channel(MAILBOX);
        self.spawn(name, move || Context::with_receiver(receiver).into_future(actor))?;
        Ok(Addr::new(sender))
    }
}

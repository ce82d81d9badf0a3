//! The balancing actor, which owns the [`ShadowLedger`]. It receives entries in log order, shares the hashing
//! of their seals with the hashing actors ([`super::hasher`]), and sends the results to the attestor.

use std::sync::Arc;

use actix::{Actor, ActorFutureExt as _, Addr, Context, Handler, Message, ResponseActFuture, fut};
use ledger::crypto::salt::Secret;
use ledger::query::export::Export;
use ledger::{Applied, ClusterId, Entry, Epoch, Event};

use super::attestor::{Attestor, Contradiction, Recomputed};
use super::hasher::{self, Distribution, Gone, Hasher, Team};
use super::recompute::{Hashed, PendingSeals, ShadowLedger};

/// A message to the balancing actor, sent in log order. Await the response before sending the next one.
#[derive(Message)]
#[rtype(result = "Result<(), Gone>")]
pub(crate) enum Work {
    /// A log entry and the result of applying it.
    Entry {
        entry: Arc<Entry>,
        applied: Arc<Applied>,
    },
    /// A chunk of the events that rebuild the shadow ledger, or some epochs of it, as of this entry.
    Restored { index: u64, events: Vec<Event> },
    /// The secret as of the entry from which the shadow ledger is rebuilt.
    Secret(Secret),
    /// An epoch of a snapshot, to be rebuilt when an entry touches it.
    Defer { epoch: Epoch, export: Box<Export> },
    /// Epochs were archived.
    Forget { epochs: Vec<Epoch> },
}

/// The actor that recomputes the ledger's bookings and seals.
pub(crate) struct Balancing {
    shadow: ShadowLedger,
    attestor: Addr<Attestor>,
    hashers: Vec<Addr<Hasher>>,
    smallest_batch: usize,
}

impl Balancing {
    /// Creates the actor with an empty shadow ledger, and starts the hashing actors, which stop with it.
    pub(crate) fn new(cluster: ClusterId, attestor: Addr<Attestor>, team: Team) -> Self {
        Balancing {
            shadow: ShadowLedger::new(cluster),
            attestor,
            hashers: hasher::start(team),
            smallest_batch: team.smallest_batch(),
        }
    }

    fn entry(&mut self, entry: &Entry, applied: Arc<Applied>) -> ResponseActFuture<Self, Result<(), Gone>> {
        let mut batches = Distribution::default();
        let mut hand_out = |batch| batches.hand_out(batch, &self.hashers);
        let begun = self
            .shadow
            .begin(entry, &applied, self.smallest_batch, &mut hand_out);
        let results = fut::wrap_future(batches.results());
        Box::pin(results.map(move |results, this: &mut Self, _| {
            let results = results?;
            let index = applied.index;
            let done = begun.and_then(|seals| this.finish(applied, seals, results));
            this.report(index, done);
            Ok(())
        }))
    }

    fn finish(
        &mut self,
        applied: Arc<Applied>,
        mut pending: PendingSeals,
        results: Vec<Result<Vec<Hashed>, String>>,
    ) -> Result<(), String> {
        let batches = results.into_iter().collect::<Result<_, _>>()?;
        let leaves = self.shadow.finish(&applied, &mut pending, batches)?;
        if let Some(header) = applied.block.clone() {
            tracing::debug!(index = header.index, results = leaves.len(), "recomputed");
            self.attestor.do_send(Recomputed {
                key: self.shadow.block_key(header.index),
                header,
                leaves,
                clearings: pending.clearings(),
            });
        }
        // Free the events first, so that packing the sealed epoch in `release` can reuse their memory.
        drop(applied);
        self.shadow.release(pending);
        self.shadow.prepare();
        Ok(())
    }

    fn report(&self, index: u64, done: Result<(), String>) {
        if let Err(message) = done {
            self.attestor.do_send(Contradiction { index, message });
        }
    }
}

impl Actor for Balancing {
    type Context = Context<Self>;
}

impl Handler<Work> for Balancing {
    type Result = ResponseActFuture<Self, Result<(), Gone>>;

    fn handle(&mut self, work: Work, _ctx: &mut Self::Context) -> Self::Result {
        match work {
            Work::Entry { entry, applied } => return self.entry(&entry, applied),
            Work::Restored { index, events } => {
                let taken = events.into_iter().try_for_each(|event| self.shadow.take(event));
                self.report(index, taken);
            }
            Work::Secret(secret) => self.shadow.restore_secret(secret),
            Work::Defer { epoch, export } => self.shadow.defer(epoch, *export),
            Work::Forget { epochs } => {
                for epoch in epochs {
                    self.shadow.forget(epoch);
                }
            }
        }
        Box::pin(fut::ready(Ok(())))
    }
}

/// Stops an actor, as a panic would.
#[cfg(test)]
#[derive(Message)]
#[rtype(result = "()")]
pub(super) struct Die;

#[cfg(test)]
impl Handler<Die> for Balancing {
    type Result = ();

    fn handle(&mut self, _: Die, ctx: &mut Self::Context) {
        actix::ActorContext::stop(ctx);
    }
}

/// Replaces the hashing actors with one that has stopped.
#[cfg(test)]
#[derive(Message)]
#[rtype(result = "()")]
pub(super) struct LoseHashers;

#[cfg(test)]
impl Handler<LoseHashers> for Balancing {
    type Result = ();

    fn handle(&mut self, _: LoseHashers, _: &mut Self::Context) {
        self.hashers = vec![Addr::new(actix::dev::channel::channel(1).0)];
    }
}

//! The actor around [`ShadowLedger`]: receives entries in log order and sends its results to the attestor.

use std::sync::Arc;

use actix::{Actor, Addr, Context, Handler, Message};
use ledger::{Applied, ClusterId, Entry, Epoch, Event};

use super::attestor::{Attestor, Contradiction, Recomputed};
use super::recompute::ShadowLedger;

/// Something to recompute or to remember, in log order.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) enum Work {
    /// An entry as it stands in the log, and what the ledger made of it.
    Entry {
        entry: Arc<Entry>,
        applied: Arc<Applied>,
    },
    /// Some of what recreates the memory after this entry, or an epoch of it.
    Restored { index: u64, events: Vec<Event> },
    /// An epoch went into the archive.
    Forget { epoch: Epoch },
}

/// The actor.
pub(crate) struct Balancing {
    shadow: ShadowLedger,
    attestor: Addr<Attestor>,
}

impl Balancing {
    /// An actor that remembers nothing yet.
    pub(crate) fn new(cluster: ClusterId, attestor: Addr<Attestor>) -> Self {
        Balancing {
            shadow: ShadowLedger::new(cluster),
            attestor,
        }
    }
}

impl Actor for Balancing {
    type Context = Context<Self>;
}

impl Handler<Work> for Balancing {
    type Result = ();

    fn handle(&mut self, work: Work, _ctx: &mut Self::Context) {
        let (index, done) = match work {
            Work::Entry { entry, applied } => {
                let done = self.shadow.entry(&entry, &applied).map(|seals| {
                    if let Some(header) = applied.block.clone() {
                        tracing::trace!(index = header.index, seals = seals.len(), "recomputed");
                        self.attestor.do_send(Recomputed { header, seals });
                    }
                });
                (applied.index, done)
            }
            Work::Restored { index, events } => {
                let taken = events.into_iter().try_for_each(|event| self.shadow.take(event));
                (index, taken)
            }
            Work::Forget { epoch } => return self.shadow.forget(epoch),
        };
        if let Err(message) = done {
            self.attestor.do_send(Contradiction { index, message });
        }
    }
}

/// Has an actor end, as a panic would.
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

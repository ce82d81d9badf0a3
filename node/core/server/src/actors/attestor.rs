//! The actor around [`Attestation`]: sends verified headers to the signer and raises an alarm on a mismatch.

use std::sync::Arc;

use actix::{Actor, Context, Handler, Message};
use ledger::crypto::salt::BlockKey;
use ledger::log::block::Header;
use ledger::{ClusterId, Digest};
use parking_lot::Mutex;
use tokio::sync::mpsc;

use super::attestation::{Attestation, Verdict};
use crate::base::seal_events::{SealEvent, SealObserver};
use crate::runtime::alarm::Alarms;
use crate::runtime::feed::ActorResults;

/// A block from the ledger, with the leaves that the balancing actor recomputed for it.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct Recomputed {
    pub(crate) header: Header,
    pub(crate) leaves: Vec<Digest>,
    /// The source of their salts, from rules 6 on.
    pub(crate) key: Option<BlockKey>,
    /// The number of leaves that are clearings. The others are seals.
    pub(crate) clearings: usize,
}

/// A mismatch with the ledger outside a block.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct Contradiction {
    pub(crate) index: u64,
    pub(crate) message: String,
}

/// The shadow ledger restarts after this entry and header.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct Restart {
    pub(crate) index: u64,
    pub(crate) head: Digest,
}

/// The actor that verifies block headers before they are signed.
pub(crate) struct Attestor {
    core: Attestation,
    /// The channel to the signer. Unbounded, because headers are small and the ledger keeps a block for each
    /// anyway.
    verified: mpsc::UnboundedSender<Header>,
    alarms: Alarms,
    results: Arc<Mutex<ActorResults>>,
    seal_observer: SealObserver,
}

impl Attestor {
    pub(crate) fn new(
        cluster: ClusterId,
        verified: mpsc::UnboundedSender<Header>,
        alarms: Alarms,
        results: Arc<Mutex<ActorResults>>,
        seal_observer: SealObserver,
    ) -> Self {
        Attestor {
            core: Attestation::new(cluster),
            verified,
            alarms,
            results,
            seal_observer,
        }
    }

    fn perform(&mut self, verdict: Option<Verdict>) {
        match verdict {
            None => {}
            // Sending fails only if the signer has stopped, after an alarm or at shutdown.
            Some(Verdict::Verified(header)) => drop(self.verified.send(header)),
            Some(Verdict::Contradicted { index, message }) => {
                self.results.lock().mismatch_at = Some(index);
                self.alarms.raise(index, message);
            }
        }
    }
}

impl Actor for Attestor {
    type Context = Context<Self>;
}

impl Handler<Recomputed> for Attestor {
    type Result = ();

    fn handle(&mut self, block: Recomputed, _ctx: &mut Self::Context) {
        let index = block.header.index;
        self.seal_observer.report(SealEvent::Recomputed { block: index });

        let verdict = self.core.verify(block.header, &block.leaves, block.key.as_ref());
        if matches!(verdict, Some(Verdict::Verified(_))) {
            let mut results = self.results.lock();
            results.seals += (block.leaves.len() - block.clearings) as u64;
            results.clearings += block.clearings as u64;
        }
        self.perform(verdict);
    }
}

impl Handler<Contradiction> for Attestor {
    type Result = ();

    fn handle(&mut self, contradiction: Contradiction, _ctx: &mut Self::Context) {
        let verdict = self.core.contradict(contradiction.index, contradiction.message);
        self.perform(verdict);
    }
}

impl Handler<Restart> for Attestor {
    type Result = ();

    fn handle(&mut self, restart: Restart, _ctx: &mut Self::Context) {
        self.core.restart(restart.index, restart.head);
    }
}

//! The actor around [`Attestation`]: sends verified headers to the signer and raises an alarm on a mismatch.

use actix::{Actor, Context, Handler, Message};
use ledger::log::block::Header;
use ledger::{ClusterId, Digest};
use tokio::sync::mpsc;

use super::attestation::{Attestation, Verdict};
use crate::runtime::alarm::Alarms;

/// The ledger made a block, and the balancing actor these seals.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct Recomputed {
    pub(crate) header: Header,
    pub(crate) seals: Vec<Digest>,
}

/// The ledger is contradicted in something else than a block.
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

/// The actor.
pub(crate) struct Attestor {
    core: Attestation,
    /// To the signer. Not bounded: a header is small, and there is one for each block that the ledger keeps anyway.
    verified: mpsc::UnboundedSender<Header>,
    alarms: Alarms,
}

impl Attestor {
    pub(crate) fn new(cluster: ClusterId, verified: mpsc::UnboundedSender<Header>, alarms: Alarms) -> Self {
        Attestor {
            core: Attestation::new(cluster),
            verified,
            alarms,
        }
    }

    fn perform(&mut self, verdict: Option<Verdict>) {
        match verdict {
            None => {}
            // The signer ends only with the node.
            Some(Verdict::Verified(header)) => drop(self.verified.send(header)),
            Some(Verdict::Contradicted { index, message }) => self.alarms.raise(index, message),
        }
    }
}

impl Actor for Attestor {
    type Context = Context<Self>;
}

impl Handler<Recomputed> for Attestor {
    type Result = ();

    fn handle(&mut self, Recomputed { header, seals }: Recomputed, _ctx: &mut Self::Context) {
        let verdict = self.core.verify(header, &seals);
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

//! Connects [`Billing`] and a community's billing runs with the other voters, who confirm both.

mod runs;
mod voters;

use std::sync::Arc;

use ed25519_dalek::{Signer as _, SigningKey};
use ledger::{ClusterId, Signature};
use raft::Replica;

use self::runs::Runs;
use crate::archive::Archive;
use crate::billing::Billing;
use crate::gateway::PeerProber;
use crate::runtime::alarm::Alarms;
use crate::runtime::read_view::ReadView;
use crate::runtime::supervisor::Supervisor;

/// Makes bills and billing runs for this node's clients, and confirms those of its peers.
pub(crate) struct Biller {
    pub(crate) bills: Billing,
    pub(crate) runs: Runs,
    pub(crate) view: ReadView,
    pub(crate) archive: Arc<Archive>,
    pub(crate) replica: Replica,
    pub(crate) prober: Arc<PeerProber>,
    pub(crate) supervisor: Supervisor,
    /// A node with an alarm confirms nothing.
    pub(crate) alarms: Alarms,
    pub(crate) cluster: ClusterId,
    pub(crate) node_key: SigningKey,
}

impl Biller {
    fn sign(&self, message: &[u8]) -> Signature {
        Signature(self.node_key.sign(message).to_bytes())
    }
}

//! The actors that recompute every seal, compare it with the ledger's, and sign the blocks that match.
//!
//! ```text
//! state machine ─ ApplyEvent ─► router ─ Work ─► balancing actor ─ Recomputed ─► attestor ─► signer ─► log
//!                                                       └────── Contradiction ────┘└─► alarm
//! ```
//!
//! The logic is in pure modules ([`recompute`], [`attestation`]); the actors only wrap them. No actor waits for another, modifies
//! the ledger, or holds state across an await.
//!
//! After a restart the shadow ledger starts from the snapshot's journals, written by this node or by a peer without an alarm, and
//! trusts them. It likewise trusts an epoch that is loaded back from the archive.

mod attestation;
mod attestor;
mod balancing;
mod mismatch;
mod recompute;
mod router;
mod scheduler;
mod signer;

use std::sync::Arc;

use ed25519_dalek::SigningKey;
use ledger::log::block::Header;
use ledger::{ClusterId, Ledger, NodeId};
use parking_lot::RwLock;
use tokio::sync::{mpsc, watch};

use crate::base::config::Sealing;
use crate::byzantine::ByzantineConfig;
use crate::gateway::Gateway;
use crate::keys::last_signed::{LastSigned, SignedRange};
use crate::runtime::alarm::Alarms;
use crate::runtime::feed::{ApplyEvent, Backlog};
use crate::runtime::supervisor::Supervisor;

/// What those who sign and seal are started with.
pub(crate) struct Setup {
    pub(crate) supervisor: Supervisor,
    pub(crate) node: NodeId,
    pub(crate) key: SigningKey,
    pub(crate) record: LastSigned,
    pub(crate) gateway: Gateway,
    pub(crate) alarms: Alarms,
    pub(crate) verified: mpsc::UnboundedReceiver<Header>,
    pub(crate) signed: watch::Sender<Option<SignedRange>>,
    pub(crate) sealing: Sealing,
    pub(crate) falsify: Option<ByzantineConfig>,
}

/// Starts the recomputation and returns the verified headers. Call it on a `LocalSet` before anything is applied, or the backlog fills
/// and blocks the state machine. It ends with the `LocalSet` or the state machine.
pub(crate) fn start_recomputing(
    supervisor: &Supervisor,
    cluster: ClusterId,
    ledger: Arc<RwLock<Ledger>>,
    feed: mpsc::UnboundedReceiver<ApplyEvent>,
    backlog: Arc<Backlog>,
) -> mpsc::UnboundedReceiver<Header> {
    let (headers, verified) = mpsc::unbounded_channel();
    let attestor = supervisor.spawn_actor(
        "attestor",
        attestor::Attestor::new(cluster, headers, supervisor.alarms().clone()),
    );
    let router = router::Router::new(cluster, ledger, attestor, backlog);
    supervisor.spawn_local("router", router.run(feed));
    verified
}

/// Starts those who sign and seal. Must be called on a `LocalSet` like [`start_recomputing`]; they end with it, or when the gateway is gone.
pub(crate) fn start(setup: Setup) {
    let signer = signer::Signer {
        node: setup.node,
        key: setup.key,
        record: setup.record,
        verified: setup.verified,
        gateway: setup.gateway.clone(),
        alarms: setup.alarms,
        signed: setup.signed,
        falsify: setup.falsify,
    };
    setup.supervisor.spawn_local("signer", signer.run());
    if setup.sealing.auto {
        let scheduler = scheduler::Scheduler::new(setup.gateway, setup.sealing.grace_epochs);
        setup.supervisor.spawn_actor("scheduler", scheduler);
    }
}

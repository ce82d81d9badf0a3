//! The actors that recompute every seal and clearing, compare it with the ledger's, and sign the blocks that
//! match.
//!
//! ```text
//!                                                 hashing actors
//!                                               Batch ▲  ▼ Hashed
//! state machine ─ ApplyEvent ─► router ─ Work ─► balancing actor ─ Recomputed ─► attestor ─► signer ─► log
//!                                                       └────── Contradiction ────┘└─► alarm
//! ```
//!
//! The balancing actor owns the only shadow ledger and computes allocations and figures in log order, because
//! lifetime caps tie epochs together. It shares the hashing of an entry's seals with the stateless hashing
//! actors. Each of these has its own thread, and the balancing actor shares one with the router; in the
//! simulator all run on the node's `LocalSet`.
//!
//! The logic is in the pure crate [`shadow`] and in [`attestation`]; the actors only wrap them. No actor
//! blocks on another or modifies the ledger.
//!
//! After a restart the shadow ledger starts from the snapshot's journals, written by this node or by a peer
//! without an alarm, and trusts them. It likewise trusts an epoch that is loaded back from the archive.

mod attestation;
mod attestor;
mod balancing;
mod hasher;
mod router;
mod scheduler;
mod signer;

use std::sync::Arc;

use config::Sealing;
use ed25519_dalek::SigningKey;
use ledger::log::block::Header;
use ledger::{ClusterId, Ledger, NodeId};
use parking_lot::RwLock;
use tokio::sync::{mpsc, watch};

use crate::base::seal_events::SealObserver;
use crate::fault_injection::byzantine::ByzantineConfig;
use crate::gateway::Gateway;
use crate::health::Health;
use crate::keys::last_signed::{LastSigned, SignedRange};
use crate::runtime::alarm::Alarms;
use crate::runtime::feed::{ApplyEvent, Backlog};
use crate::runtime::supervisor::Supervisor;

/// The dependencies of the signer and the scheduler.
pub(crate) struct Setup {
    pub(crate) supervisor: Supervisor,
    pub(crate) node: NodeId,
    pub(crate) key: SigningKey,
    pub(crate) record: LastSigned,
    pub(crate) gateway: Gateway,
    pub(crate) health: Health,
    pub(crate) alarms: Alarms,
    pub(crate) seal_observer: SealObserver,
    pub(crate) verified: mpsc::UnboundedReceiver<Header>,
    pub(crate) signed: watch::Sender<Option<SignedRange>>,
    pub(crate) sealing: Sealing,
    pub(crate) epoch_ms: u64,
    pub(crate) falsify: Option<ByzantineConfig>,
}

/// Starts the recomputation and returns the verified headers. Call it on a `LocalSet` before anything is
/// applied, or the backlog fills and blocks the state machine. It ends with the state machine. `actors`
/// counts the balancing actor and the hashing actors; 0 selects the default.
pub(crate) fn start_recomputing(
    supervisor: &Supervisor,
    cluster: ClusterId,
    ledger: Arc<RwLock<Ledger>>,
    feed: mpsc::UnboundedReceiver<ApplyEvent>,
    backlog: Arc<Backlog>,
    actors: usize,
    seal_observer: SealObserver,
) -> mpsc::UnboundedReceiver<Header> {
    let (headers, verified) = mpsc::unbounded_channel();
    let attestor = supervisor.spawn_actor(
        "attestor",
        attestor::Attestor::new(
            cluster,
            headers,
            supervisor.alarms().clone(),
            Arc::clone(&backlog.results),
            seal_observer,
        ),
    );
    let team = hasher::Team::new(actors);
    let waiting = Arc::clone(&backlog);
    let router = move || router::Router::new(cluster, ledger, attestor, backlog, team).run(feed);
    if !supervisor.spawn_at(team.placement, "router", router) {
        waiting.end();
    }
    verified
}

/// Starts the signer and the scheduler. Must be called on a `LocalSet` like [`start_recomputing`]; they stop
/// with it or with the gateway.
pub(crate) fn start(setup: Setup) {
    let signer = signer::Signer {
        node: setup.node,
        key: setup.key,
        record: setup.record,
        verified: setup.verified,
        gateway: setup.gateway.clone(),
        alarms: setup.alarms,
        seal_observer: setup.seal_observer,
        signed: setup.signed,
        falsify: setup.falsify,
    };
    setup.supervisor.spawn_local("signer", signer.run());
    let update_notice = move || setup.health.update_held_notice();
    let resealing = setup.gateway.clone().reseal(setup.sealing, update_notice);
    setup.supervisor.spawn("resealer", resealing);
    let scheduler = scheduler::Scheduler::new(setup.gateway, setup.sealing, setup.epoch_ms);
    setup.supervisor.spawn_actor("scheduler", scheduler);
}

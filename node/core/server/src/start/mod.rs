//! Starts a node, for `main` and for the simulator.
//!
//! [`start`] opens the disk and log, the last-signed record and the HTTP port, in that order, then joins the
//! cluster. Its tasks end when the [`Node`] shuts down, or with the runtime, as in a crash.
//!
//! The future is boxed so that it is compiled once, in this crate.

mod checked_epochs;
mod disk_check;
mod encryption;
mod error;
#[cfg(test)]
mod node_tests;
mod replication;
mod services;
mod setup;
mod state;

use std::sync::Arc;
use std::time::Duration;

use causes::Message;
use config::Cluster;
use ed25519_dalek::SigningKey;
use futures::future::LocalBoxFuture;
use gridseal_client::Connector;
use ledger::log::generation::Lineage;
use ledger::{Genesis, NodeId};
use raft::Disk;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;

pub use self::encryption::Encryption;
pub use self::error::StartError;
use self::error::reason_of;
use self::setup::Setup;
use self::state::SharedState;
use crate::base::seal_events::SealObserver;
use crate::base::seams::{LocalUsers, Seams};
use crate::fault_injection::byzantine::ByzantineConfig;
use crate::node_backend::NodeBackend;
use crate::runtime::supervisor::Supervisor;

/// The grace period for open requests at shutdown.
const SHUTDOWN_GRACE: Duration = Duration::from_secs(2);

/// A node's configuration.
#[derive(Clone, Debug)]
pub struct NodeConfig {
    /// The node's id.
    pub id: NodeId,
    /// The cluster file.
    pub cluster: Cluster,
    /// The first entry of the log; its digest is the cluster's id.
    pub genesis: Genesis,
    /// The key that signs block headers.
    pub node_key: SigningKey,
    /// The key that signs this node's own proposals and, in a development cluster, unsigned requests.
    pub gateway_key: Option<SigningKey>,
    /// The shared secret that authenticates peers.
    pub peers_secret: raft::Secret,
    /// For demonstrations: how this node misbehaves.
    pub falsify: Option<ByzantineConfig>,
}

/// The state that a node keeps next to its key, outside its disk.
#[derive(Clone, Default)]
pub struct Home {
    /// The generation of the cluster that the node belongs to.
    pub lineage: Lineage,
    /// The directory in which the node records that it has run. Without it, only its peers notice that it has
    /// lost its disk.
    pub directory: Option<Arc<dyn Disk>>,
    /// Whether the node must not found the cluster. With an empty log, it then waits for a leader.
    pub lacks_permit: bool,
    /// The IANA name of the cluster's time zone, which the node only reports.
    pub time_zone: Option<String>,
}

/// The settings that have a default, unlike those of [`NodeConfig`].
#[derive(Clone, Default)]
pub struct NodeOptions {
    /// The state outside the node's disk.
    pub home: Home,
    /// TLS for peers and clients.
    pub encryption: Encryption,
    /// Without it, a development cluster takes every caller on loopback for its owner.
    pub local_users: Option<Arc<dyn LocalUsers>>,
    /// Is told how far the node has got with each block.
    pub seal_observer: SealObserver,
    /// How it reaches the other nodes' APIs.
    pub connector: Connector,
}

/// A running node.
pub struct Node {
    backend: NodeBackend,
    #[cfg(test)]
    api_addr: String,
    supervisor: Supervisor,
    http: JoinHandle<()>,
    /// Set to the reason if the node's data doesn't belong to this cluster or generation.
    foreign: watch::Receiver<Option<Message>>,
}

/// Starts a node. Must be called on a `LocalSet`, where some of its actors run.
///
/// # Errors
/// See [`StartError`]. Nothing is left running after an error.
pub fn start(
    options: NodeOptions,
    config: NodeConfig,
    seams: Seams,
) -> LocalBoxFuture<'static, Result<Node, StartError>> {
    let NodeOptions {
        home,
        encryption,
        local_users,
        seal_observer,
        connector,
    } = options;

    Box::pin(async move {
        let setup = Setup::check(home, encryption, config, seams, seal_observer).await?;

        let (feed_sender, feed) = mpsc::unbounded_channel();
        let state = SharedState::new(&setup, &feed_sender).await?;
        let checked_epochs = checked_epochs::read(&setup).await;
        let machine = state.machine(&setup, feed_sender, checked_epochs);

        let running = replication::start(&setup, &state, machine, feed).await?;
        let replica = running.replica.clone();
        replication::monitor_tls(&setup, &state);

        let serving = async {
            replication::record_disk(&setup, &state, &replica).await;
            services::start(&setup, &state, running, local_users, connector).await
        };
        // On a slow disk, the remaining steps would keep a node alive long after its replica has failed.
        let node = tokio::select! {
            biased;
            node = serving => node,
            Some(fault) = fault_of(&replica) => Err(raft::StartError::from(fault).into()),
        };

        if node.is_ok() {
            checked_epochs::keep(&setup, &state, replica.clone());
            replication::join_cluster(setup, state, replica);
        } else {
            state.supervisor.stop();
            // The caller needs the reason why the start failed, not a later error of the shutdown.
            let _ = replica.shutdown().await;
        }
        node
    })
}

/// Waits until the replica fails; `None` if it is gone without a fault.
async fn fault_of(replica: &raft::Replica) -> Option<raft::FatalError> {
    replica.fault().wait_for(Option::is_some).await.ok()?.clone()
}

impl Node {
    /// What is behind the HTTP API, for in-process callers.
    pub fn backend(&self) -> &NodeBackend {
        &self.backend
    }

    #[cfg(test)]
    fn gateway(&self) -> &crate::gateway::Gateway {
        self.backend.gateway()
    }

    /// The address of the HTTP API, including the assigned port.
    #[cfg(test)]
    fn api_addr(&self) -> &str {
        &self.api_addr
    }

    /// Waits until the node fails, and returns the reason: its disk failed or was lost, its log is another
    /// cluster's, or its generation was superseded.
    pub async fn stopped(&self) -> Message {
        let mut foreign_reason = self.foreign.clone();
        let fault = async {
            match fault_of(self.backend.gateway().replica()).await {
                Some(fault) => reason_of(&fault),
                None => "the replica has stopped".into(),
            }
        };
        let foreign = async {
            match foreign_reason.wait_for(Option::is_some).await {
                Ok(message) => message.clone().unwrap_or_default(),
                // The channel closes when the replica stops. Let the other branch report the replica's error.
                Err(_) => std::future::pending().await,
            }
        };

        tokio::select! {
            message = fault => message,
            message = foreign => message,
        }
    }

    /// Stops accepting requests, finishes those in flight, transfers leadership if this node leads, and
    /// closes the log.
    ///
    /// # Errors
    /// Returns the fatal error that stopped the replica, if any.
    pub async fn shutdown(self) -> Result<(), Message> {
        self.supervisor.stop();
        // Limit the wait for open requests: without a leader they would only run into their timeouts.
        let _ = tokio::time::timeout(SHUTDOWN_GRACE, self.http).await;
        let closed = self.backend.gateway().replica().shutdown().await;
        closed.map_err(|fault| reason_of(&fault))
    }
}

//! Starts a node, for `main` and for the simulator.
//!
//! [`start`] opens the disk and log, the last-signed record and the HTTP port, in that order, then joins the cluster. Its tasks
//! end when the [`Node`] shuts down, or with the runtime, as in a crash.
//!
//! The future is boxed so that it is compiled once, in this crate.

mod disk_check;
mod encryption;
mod error;
#[cfg(test)]
mod node_tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use ed25519_dalek::SigningKey;
use futures::future::LocalBoxFuture;
use ledger::checkpoint::Anchor;
use ledger::log::block::Header;
use ledger::log::generation::Lineage;
use ledger::{Genesis, Ledger, NodeId, PublicKey};
use parking_lot::RwLock;
use raft::{Attachments, Disk, MonitoredDisk, PeerAddr, Replica, Role, StartOptions};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;

use self::disk_check::check_disk;
pub use self::encryption::Encryption;
pub use self::error::StartError;
use crate::archive::Archive;
use crate::audit::kept_log::KeptLog;
use crate::backend::waiters::Waiters;
use crate::base::config::{Actors, Cluster};
use crate::base::seams::Seams;
use crate::checkpoint::certifier::Certifier;
use crate::checkpoint::verifier::{Local, Verifier};
use crate::cluster::founding::{FoundingGuard, RunRecord};
use crate::cluster::{membership, recovery, restored, rules_announcer};
use crate::fault_injection::byzantine::ByzantineConfig;
use crate::gateway::{self, Backend as _, Batcher, Gateway, Inner, PeerProber, PeerService};
use crate::keys::https::HttpsIdentity;
use crate::keys::last_signed::LastSigned;
use crate::keys::peer_keys::PeerKeys;
use crate::limits::rate::RateLimiter;
use crate::limits::refusal_counts::RefusalCounts;
use crate::runtime::alarm::Alarms;
use crate::runtime::checkpoints::Checkpoints;
use crate::runtime::disk_watchdog::DiskWatchdog;
use crate::runtime::events::Events;
use crate::runtime::feed::Backlog;
use crate::runtime::http_server::{self, HttpListener};
use crate::runtime::notices::Notices;
use crate::runtime::read_view::ReadView;
use crate::runtime::status::StatusCell;
use crate::runtime::supervisor::Supervisor;
use crate::state_machine::Machine;
use crate::{actors, api};

/// The capacity of the batcher's queue; senders wait when it is full.
const OFFERS: usize = 4096;
/// The grace period for open requests at shutdown.
const LAST_ANSWERS: Duration = Duration::from_secs(2);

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
    /// The directory in which the node records that it has run. Without it, only its peers notice that it has lost its disk.
    pub directory: Option<Arc<dyn Disk>>,
}

/// A running node.
pub struct Node {
    gateway: Gateway,
    api_addr: String,
    supervisor: Supervisor,
    http: JoinHandle<()>,
    foreign: watch::Receiver<Option<String>>,
}

/// [`start_at`] for a node of generation 0 that keeps nothing outside its disk.
///
/// # Errors
/// See [`StartError`]. Nothing is left running after an error.
pub fn start(config: NodeConfig, seams: Seams) -> LocalBoxFuture<'static, Result<Node, StartError>> {
    start_at(Home::default(), config, seams)
}

/// Like [`start_with`], with the default number of balancing actors.
///
/// # Errors
/// See [`StartError`]. Nothing is left running after an error.
pub fn start_at(
    home: Home,
    config: NodeConfig,
    seams: Seams,
) -> LocalBoxFuture<'static, Result<Node, StartError>> {
    start_with(home, Actors::default(), config, seams)
}

/// [`start_encrypted`] with the default [`Encryption`].
///
/// # Errors
/// See [`StartError`]. Nothing is left running after an error.
pub fn start_with(
    home: Home,
    actors: Actors,
    config: NodeConfig,
    seams: Seams,
) -> LocalBoxFuture<'static, Result<Node, StartError>> {
    start_encrypted(home, actors, Encryption::default(), config, seams)
}

/// Starts a node. Must be called on a `LocalSet`, where some of its actors run.
///
/// # Errors
/// See [`StartError`]. Nothing is left running after an error.
pub fn start_encrypted(
    home: Home,
    Actors { balancing }: Actors,
    encryption: Encryption,
    config: NodeConfig,
    seams: Seams,
) -> LocalBoxFuture<'static, Result<Node, StartError>> {
    Box::pin(async move {
        let NodeConfig {
            id,
            cluster,
            genesis,
            node_key,
            gateway_key,
            peers_secret,
            falsify,
        } = config;
        let Some(member) = cluster.node(id) else {
            return Err(StartError::UnknownNode {
                file: cluster.source.clone(),
                id,
            });
        };
        let cluster_id = genesis.cluster();
        let patience = Duration::from_millis(cluster.timing.request_ms);
        let Home { lineage, directory } = home;
        let group = recovery::group_id(&genesis, &lineage);
        let tls = encryption
            .peer_tls(&node_key, &genesis, &lineage)
            .map_err(StartError::Tls)?;
        let disk = Arc::new(MonitoredDisk::new(seams.disk));
        let seams = Seams {
            disk: Arc::<MonitoredDisk>::clone(&disk),
            ..seams
        };
        let run_record = directory.clone().map(|home| RunRecord { home, group });
        if let Some(record) = &run_record {
            check_disk(id, record, &lineage, &seams.disk).await?;
        }
        let copy = restored::state(&*seams.disk)
            .await
            .map_err(StartError::Provenance)?;

        let ledger = Arc::new(RwLock::new(Ledger::new()));
        let view = ReadView::new(Arc::clone(&ledger));
        let status_cell = StatusCell::new();
        let alarms = Alarms::new(genesis.is_joint());
        let waiters = Waiters::new(cluster.limits.pending);
        let rates = Arc::new(RateLimiter::default());
        let backlog = Backlog::new(cluster.limits.body_bytes);
        let events = Events::default();
        if copy.is_some() {
            restored::make_durable(&*seams.disk)
                .await
                .map_err(StartError::Provenance)?;
            let shared = restored::shared_up_to(&*seams.disk).await;
            events.set_rollback(Some(shared.map_err(StartError::Provenance)?));
        }
        let (fed, feed) = mpsc::unbounded_channel();
        let (foreign, foreign_seen) = watch::channel(None);
        let archive = Arc::new(Archive::new(
            view.clone(),
            Attachments::with_names(Arc::clone(&seams.disk), crate::archive::is_own_file),
            cluster.archive,
            cluster_id,
            fed.downgrade(),
            Arc::clone(&backlog),
        ));
        let kept_log = genesis
            .keeps_log()
            .then(|| KeptLog::new(archive.attachments().clone()));
        let (known_replica, notices) = (Arc::new(OnceLock::new()), Notices::default());
        let checkpoints = Arc::new(Checkpoints::new(notices.clone()));
        let local = Arc::new(Local {
            node: id,
            anchor: Anchor::new(genesis.clone(), lineage.clone()),
            ledger: Arc::clone(&ledger),
            kept_log: kept_log.clone(),
            checkpoints: Arc::clone(&checkpoints),
            replica: Arc::downgrade(&known_replica),
        });
        let certifier = Arc::new(Certifier::new(Arc::clone(&local), archive.attachments().clone()));
        let listed = cluster.nodes.iter().map(|node| node.id).collect();
        let machine = Machine {
            certifier: Arc::clone(&certifier),
            verifier: Arc::new(Verifier::new(local, listed, directory)),
            forger: crate::fault_injection::forger::new(falsify, archive.attachments()),
            kept_log: kept_log.clone(),
            view: view.clone(),
            ledger: Arc::clone(&ledger),
            status_cell: status_cell.clone(),
            events: events.clone(),
            archive: Arc::clone(&archive),
            decoded: VecDeque::new(),
            sealing_work: 0,
            waiters: Arc::clone(&waiters),
            rates: Arc::clone(&rates),
            actors: fed,
            backlog: Arc::clone(&backlog),
            alarms: alarms.clone(),
            cluster: cluster_id,
            foreign: foreign.clone(),
            contradicted: BTreeMap::new(),
            peer_keys: PeerKeys::new(tls.clone()),
            falsify: falsify.zip(gateway_key.clone()),
        };

        let supervisor = Supervisor::new(alarms.clone(), status_cell.clone(), Arc::clone(&known_replica));
        let disk_watchdog = DiskWatchdog::default();
        supervisor.spawn("disk watchdog", disk_watchdog.clone().run(disk));
        // Starting the replica replays the log. The actors begin after that, or as soon as their backlog is full.
        backlog.pause();
        let verified = actors::start_recomputing(
            &supervisor,
            cluster_id,
            Arc::clone(&ledger),
            feed,
            Arc::clone(&backlog),
            balancing,
        );
        // And who makes room for it in memory.
        let (ready_at, ready_seen) = watch::channel(None);
        let (begun, replica_seen) = watch::channel(None);
        supervisor.spawn("archiver", Arc::clone(&archive).keep(ready_seen, replica_seen));
        let (offers, offered) = mpsc::channel(OFFERS);
        let prober = PeerProber::new(
            id,
            Arc::clone(&seams.clock),
            Arc::clone(&ledger),
            status_cell.clone(),
            cluster.seal,
        );
        let peers = Arc::new(PeerService::new(
            offers.clone(),
            view,
            Arc::clone(&known_replica),
            prober,
            checkpoints,
        ));
        let mut raft_config = raft_config(
            id,
            &cluster,
            member.bind_peer.clone(),
            group,
            seams.entropy.seed(),
        );
        raft_config.secret = peers_secret;
        raft_config.addresses = cluster
            .nodes
            .iter()
            .map(|node| (node.id, node.peer.clone()))
            .collect();
        let replica = Replica::start_with(
            StartOptions {
                quarantine: copy.and_then(|state| state.quarantine(&seams.disk)),
                tls: tls.clone(),
            },
            raft_config,
            Arc::clone(&seams.disk),
            Arc::clone(&seams.network),
            Box::new(machine),
            Arc::<PeerService>::clone(&peers),
        )
        .await;
        backlog.resume();
        let replica = replica.inspect_err(|_| supervisor.stop())?;
        let _ = known_replica.set(replica.clone());
        begun.send_replace(Some(replica.clone()));
        supervisor.spawn(
            "certifier",
            certifier.run(
                replica.clone(),
                node_key.clone(),
                alarms.clone(),
                ready_at.subscribe(),
            ),
        );
        if let Some(tls) = tls {
            if let Some(keys) = encryption.spare_keys {
                supervisor.spawn_once("key monitor", encryption::follow_spare_keys(tls.clone(), keys));
            }
            supervisor.spawn(
                "TLS monitor",
                encryption::report_plain_peers(tls, notices.clone()),
            );
        }
        let guard = FoundingGuard {
            replica: replica.clone(),
            founders: is_founder(id, &genesis, &lineage).then(|| founders(&cluster, &genesis)),
            is_new: replica.started_empty(),
            record: run_record,
            notices: notices.clone(),
        };
        if let Some(record) = &guard.record {
            record.write(replica.disk_id()).await;
        }
        if copy.is_some() {
            let watching = restored::run(
                Arc::clone(&seams.disk),
                replica.clone(),
                notices.clone(),
                events.clone(),
            );
            supervisor.spawn_once("copy monitor", watching);
        }
        if replica.data_loss().is_some() {
            supervisor.spawn_once(
                "data loss monitor",
                restored::report_loss(replica.clone(), notices.clone()),
            );
        }
        let started = finish(
            Starting {
                supervisor: supervisor.clone(),
                id,
                cluster,
                genesis,
                node_key,
                gateway_key,
                ledger,
                status_cell,
                events,
                archive,
                kept_log,
                alarms,
                waiters,
                rates,
                backlog,
                offers,
                peers,
                ready_at,
                patience,
                falsify,
                lineage,
                notices,
                https: encryption.https,
                disk_watchdog,
            },
            &seams,
            replica.clone(),
            offered,
            verified,
            foreign_seen,
        )
        .await;
        if started.is_err() {
            supervisor.stop();
            // The error at hand says more than what stopping might add.
            let _ = replica.shutdown().await;
            return started;
        }
        supervisor.spawn_once("founding guard", async move {
            if let Some(reason) = guard.run().await {
                foreign.send_replace(Some(reason));
            }
        });
        started
    })
}

struct Starting {
    supervisor: Supervisor,
    id: NodeId,
    cluster: Cluster,
    genesis: Genesis,
    node_key: SigningKey,
    gateway_key: Option<SigningKey>,
    ledger: Arc<RwLock<Ledger>>,
    status_cell: StatusCell,
    events: Events,
    archive: Arc<Archive>,
    kept_log: Option<Arc<KeptLog>>,
    alarms: Alarms,
    waiters: Arc<Waiters>,
    rates: Arc<RateLimiter>,
    backlog: Arc<Backlog>,
    offers: mpsc::Sender<gateway::Offer>,
    peers: Arc<PeerService>,
    ready_at: watch::Sender<Option<u64>>,
    patience: Duration,
    falsify: Option<ByzantineConfig>,
    lineage: Lineage,
    notices: Notices,
    https: Option<HttpsIdentity>,
    disk_watchdog: DiskWatchdog,
}

/// Completes startup once the replica runs. If this fails, the caller must stop the replica.
async fn finish(
    begun: Starting,
    seams: &Seams,
    replica: Replica,
    offered: mpsc::Receiver<gateway::Offer>,
    verified: mpsc::UnboundedReceiver<Header>,
    foreign: watch::Receiver<Option<String>>,
) -> Result<Node, StartError> {
    let Starting {
        supervisor,
        id,
        cluster,
        genesis,
        node_key,
        gateway_key,
        ledger,
        status_cell,
        events,
        archive,
        kept_log,
        alarms,
        waiters,
        rates,
        backlog,
        offers,
        peers,
        ready_at,
        patience,
        falsify,
        lineage,
        notices,
        https,
        disk_watchdog,
    } = begun;
    let cluster_id = genesis.cluster();
    let record = LastSigned::open(Arc::clone(&seams.disk))
        .await
        .map_err(StartError::Record)?;
    // Checked by the caller.
    let bind_api = cluster
        .node(id)
        .map(|member| member.bind_api.clone())
        .unwrap_or_default();
    let listener = seams
        .network
        .listen(&bind_api)
        .await
        .map_err(|source| StartError::Listen {
            addr: bind_api.clone(),
            source,
        })?;
    let listener = HttpListener::new(listener, https);

    // Some of the founders would form a group of their own.
    if is_founder(id, &genesis, &lineage)
        && replica.started_empty()
        && let Some((missing, _)) = genesis.nodes.iter().find(|(id, _)| cluster.node(*id).is_none())
    {
        return Err(StartError::MissingFounder {
            file: cluster.source.clone(),
            id: *missing,
        });
    }
    let gateway_key = gateway_key.filter(|key| {
        let public = PublicKey(key.verifying_key().to_bytes());
        genesis.gateways.contains(&public)
    });
    if cluster.seal.auto && gateway_key.is_none() && !genesis.is_joint() {
        tracing::warn!(
            "this node has no gateway key of the genesis, so automatic sealing is off while it leads"
        );
    }
    let (signed, signed_seen) = watch::channel(None);
    let majority = gateway::MajorityMonitor::new(replica.timing());
    let prober = Arc::clone(&peers.prober);
    let gateway = Gateway::new(Inner {
        replica: replica.clone(),
        ledger: Arc::clone(&ledger),
        view: peers.view.clone(),
        older_build_seen: Default::default(),
        status_cell,
        events: events.clone(),
        parent: OnceLock::new(),
        archive: Arc::clone(&archive),
        kept_log,
        archived: tokio::sync::Semaphore::new(gateway::ARCHIVE_SHARES as usize),
        cluster: cluster_id,
        peers,
        node_key: node_key.clone(),
        gateway_key,
        sealing: cluster.seal,
        signs_for_all: genesis.development,
        is_private: genesis.is_joint(),
        freshness: gateway::Freshness::default(),
        waiters,
        rates,
        coalescer: gateway::Coalescer::default(),
        offers,
        readers: gateway::start_barrier(
            &supervisor,
            replica.clone(),
            majority.clone(),
            Arc::clone(&prober),
            patience,
        ),
        majority,
        supervisor: supervisor.clone(),
        entropy: Arc::clone(&seams.entropy),
        disk: Arc::clone(&seams.disk),
        disk_watchdog: disk_watchdog.clone(),
        alarms: alarms.clone(),
        notices,
        lineage,
        timing: cluster.timing,
        host: Default::default(),
        unendorsed: Default::default(),
        signed: signed_seen,
        backlog: Arc::clone(&backlog),
        ready_at,
        seen_commands: gateway::SeenCommands::default(),
        refusal_counts: RefusalCounts::default(),
        patience,
    });
    let probing = Arc::clone(&prober).run(
        replica.clone(),
        Arc::clone(&seams.disk),
        genesis.rules() > Some(1) || gateway.lineage().number() > 0,
        genesis.is_joint(),
    );
    supervisor.spawn("peer prober", probing);
    let batcher = Batcher {
        replica: replica.clone(),
        ledger: Arc::clone(&ledger),
        prober,
        genesis,
        offers: offered,
        alarmed: alarms.watch(),
    };
    supervisor.spawn("batcher", batcher.run());
    supervisor.spawn("inbound monitor", gateway.clone().resign_when_undiallable());
    supervisor.spawn("leader link monitor", gateway.clone().watch_leader_link());
    supervisor.spawn("member link monitor", gateway.clone().resign_for_better_links());
    supervisor.spawn("membership", membership::run(gateway.clone()));
    supervisor.spawn_once("endorser", crate::cluster::endorser::run(gateway.clone()));
    supervisor.spawn_once("rules announcer", rules_announcer::run(gateway.clone()));
    supervisor.spawn(
        "event publisher",
        events.publish_status(replica.clone(), alarms.clone(), supervisor.stopping()),
    );
    supervisor.spawn(
        "leadership handover task",
        resign_when_alarmed(replica.clone(), alarms.clone()),
    );
    supervisor.spawn("disk reporter", disk_watchdog.clone().report_to(replica.clone()));
    supervisor.spawn(
        "disk handover task",
        disk_watchdog.resign_when_hung(replica.clone()),
    );
    let learner = gateway.clone();
    supervisor.spawn("majority monitor", async move { learner.listen().await });
    actors::start(actors::Setup {
        supervisor: supervisor.clone(),
        node: id,
        key: node_key,
        record,
        gateway: gateway.clone(),
        alarms,
        verified,
        signed,
        sealing: cluster.seal,
        falsify,
    });

    let api_addr = listener.addr();
    let app = api::router(Arc::new(gateway.clone()), &cluster);
    let http = supervisor.spawn(
        "HTTP server",
        http_server::serve(listener, app, supervisor.stopping()),
    );
    tracing::info!(node = id, cluster = %cluster_id, api = api_addr, peers = replica.listen_addr(), "started");
    Ok(Node {
        gateway,
        api_addr,
        supervisor,
        http,
        foreign,
    })
}

impl Node {
    /// The gateway behind the HTTP API, for in-process callers.
    pub fn gateway(&self) -> &Gateway {
        &self.gateway
    }

    /// The address of the HTTP API, including the assigned port.
    pub fn api_addr(&self) -> &str {
        &self.api_addr
    }

    /// Waits until the node fails, and returns the reason: its disk failed or was lost, its log is another cluster's, or its
    /// generation was superseded.
    pub async fn stopped(&self) -> String {
        let mut fault = self.gateway.replica().fault();
        let mut foreign = self.foreign.clone();
        let fault = async {
            match fault.wait_for(Option::is_some).await {
                Ok(fault) => fault.as_ref().map(ToString::to_string).unwrap_or_default(),
                Err(_) => "the replica has stopped".to_owned(),
            }
        };
        let foreign = async {
            match foreign.wait_for(Option::is_some).await {
                Ok(message) => message.clone().unwrap_or_default(),
                // The machine ends with the replica, whose fault says more.
                Err(_) => std::future::pending().await,
            }
        };
        tokio::select! {
            message = fault => message,
            message = foreign => message,
        }
    }

    /// Stops accepting requests, finishes those in flight, transfers leadership if this node leads, and closes the log.
    ///
    /// # Errors
    /// Returns the fatal error that stopped the replica, if any.
    pub async fn shutdown(self) -> Result<(), raft::FatalError> {
        self.supervisor.stop();
        // Without a leader they would take longer, and learn nothing more.
        let _ = tokio::time::timeout(LAST_ANSWERS, self.http).await;
        self.gateway.replica().shutdown().await
    }
}

/// Once an alarm is raised, withholds snapshots and transfers leadership whenever this node becomes the leader.
async fn resign_when_alarmed(replica: Replica, alarms: Alarms) {
    if alarms.watch().wait_for(|raised| *raised).await.is_err() {
        return;
    }
    replica.withhold_snapshots();
    let mut status = replica.watch_status();
    while status
        .wait_for(|status| status.role == Role::Leader)
        .await
        .is_ok()
    {
        if let Err(error) = replica.transfer_leader(None).await {
            tracing::warn!(%error, "can't hand leadership over");
            // Each attempt tests the voters' links.
            tokio::time::sleep(replica.timing().election_max).await;
        }
        // The role may lag behind the transfer; asking again at once would only spin.
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}

/// Whether a node forms the group when its log is empty. After a recovery none does: the group exists already.
fn is_founder(id: NodeId, genesis: &Genesis, lineage: &Lineage) -> bool {
    lineage.0.is_empty() && genesis.nodes.iter().any(|(founder, _)| *founder == id)
}

/// The founders' peer addresses. The cluster file takes precedence, so a move must be entered there on every node.
fn founders(cluster: &Cluster, genesis: &Genesis) -> BTreeMap<u64, PeerAddr> {
    let ids: BTreeSet<NodeId> = genesis.nodes.iter().map(|(id, _)| *id).collect();
    let founders = cluster.nodes.iter().filter(|member| ids.contains(&member.id));
    founders
        .map(|member| (member.id, PeerAddr(member.peer.clone())))
        .collect()
}

fn raft_config(
    id: NodeId,
    cluster: &Cluster,
    listen: String,
    cluster_id: [u8; 32],
    seed: u64,
) -> raft::Config {
    let mut config = raft::Config::new(id, cluster_id, listen, seed);
    config.timing = raft::Timing::new(
        Duration::from_millis(cluster.timing.heartbeat_ms),
        Duration::from_millis(cluster.timing.election_min_ms),
        Duration::from_millis(cluster.timing.election_max_ms),
    );
    config.snapshots.every_entries = cluster.log.snapshot_after_entries;
    config.snapshots.every_bytes = cluster.log.snapshot_after_bytes;
    config.snapshots.keep_entries = cluster.log.keep_entries;
    config.snapshots.keep_bytes = usize::try_from(cluster.log.keep_bytes).unwrap_or(usize::MAX);
    config.log.segment_bytes = cluster.log.segment_bytes;
    config.log.max_batch_bytes = cluster.log.batch_bytes;
    config
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::config::{Log, Timing};

    #[test]
    fn raft_is_told_what_the_cluster_file_says() {
        let cluster = Cluster {
            timing: Timing {
                heartbeat_ms: 1,
                election_min_ms: 2,
                election_max_ms: 3,
                request_ms: 4,
            },
            log: Log {
                snapshot_after_entries: 5,
                snapshot_after_bytes: 6,
                keep_entries: 7,
                keep_bytes: 8,
                segment_bytes: 9,
                batch_bytes: 10,
            },
            ..Cluster::shipped()
        };
        let told = raft_config(1, &cluster, String::new(), [0; 32], 0);
        let timing = [
            told.timing.heartbeat,
            told.timing.election_min,
            told.timing.election_max,
        ];
        assert_eq!(timing, [1, 2, 3].map(Duration::from_millis));
        let snapshots = told.snapshots;
        assert_eq!((snapshots.every_entries, snapshots.every_bytes), (5, 6));
        assert_eq!((snapshots.keep_entries, snapshots.keep_bytes), (7, 8));
        assert_eq!((told.log.segment_bytes, told.log.max_batch_bytes), (9, 10));
    }
}

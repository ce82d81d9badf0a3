//! The last phase of a start: the gateway, the node's health and their tasks, the signer and the HTTP server.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use ed25519_dalek::SigningKey;
use gridseal_client::Connector;
use ledger::PublicKey;
use raft::Replica;
use tokio::sync::{mpsc, watch};

use super::replication::Replication;
use super::setup::Setup;
use super::state::SharedState;
use super::{Node, NodeConfig, StartError};
use crate::base::seams::LocalUsers;
use crate::billing::Billing;
use crate::cluster::{compact_archive, empty_block, endorser, membership, rules_announcer, seal_monitor};
use crate::gateway::{self, Batcher, Gateway, Inner, MajorityMonitor, Offer, PeerProber};
use crate::health::{self, Health};
use crate::keys::last_signed::{LastSigned, SignedRange};
use crate::leadership::{Leadership, Sources};
use crate::limits::refusal_counts::RefusalCounts;
use crate::node_backend::{Biller, NodeBackend, Parts, SeenCommands};
use crate::runtime::alarm::Alarms;
use crate::runtime::caller::Owner;
use crate::runtime::http_server::{self, HttpListener};
use crate::{actors, api};

/// Starts serving clients. If this fails, the caller must stop the replica.
pub(super) async fn start(
    setup: &Setup,
    state: &SharedState,
    replication: Replication,
    local_users: Option<Arc<dyn LocalUsers>>,
    connector: Connector,
) -> Result<Node, StartError> {
    let config = &setup.config;
    let supervisor = state.supervisor.clone();

    let record = LastSigned::open(Arc::clone(&setup.seams.disk))
        .await
        .map_err(StartError::Record)?;
    let mut listener = listen(setup).await?;
    if config.cluster.serves_only_owner() {
        listener.identify_callers(Owner { users: local_users });
    }
    check_founders(setup, &replication.replica)?;

    let (signed_sender, signed) = watch::channel(None);
    let majority = MajorityMonitor::new(replication.replica.timing());
    let gateway = new_gateway(setup, state, &replication, majority.clone(), signed.clone());
    let health = new_health(setup, state, &gateway, majority);
    let backend = new_backend(setup, state, &replication, &gateway, &health, signed);
    // This can't fail, because each peer service is started only once.
    let _ = replication.peers.witness.set(backend.witness());
    let prober = Arc::clone(&replication.peers.prober);
    spawn_tasks(setup, state, &backend, Arc::clone(&prober), replication.offered);

    let leadership = Leadership::new(Sources {
        replica: replication.replica.clone(),
        ledger: Arc::clone(&state.ledger),
        gateway: gateway.clone(),
        status_cell: state.status_cell.clone(),
        prober,
        callers: replication.peers.callers.clone(),
        disk_watchdog: state.disk_watchdog.clone(),
        alarms: state.alarms.clone(),
        notices: state.notices.clone(),
    });
    supervisor.spawn_actor("leadership actor", leadership);

    actors::start(actors::Setup {
        supervisor: supervisor.clone(),
        node: config.id,
        key: config.node_key.clone(),
        record,
        gateway,
        health,
        alarms: state.alarms.clone(),
        seal_observer: setup.seal_observer.clone(),
        verified: replication.verified,
        signed: signed_sender,
        sealing: config.cluster.seal,
        epoch_ms: config.genesis.epoch_ms,
        falsify: config.falsify,
    });

    let api_addr = listener.addr();
    let app = api::router(Arc::new(backend.clone()), &config.cluster, connector);
    let http = supervisor.spawn(
        "HTTP server",
        http_server::serve(listener, app, supervisor.stopping()),
    );

    let cluster = config.genesis.cluster();
    let peers = replication.replica.listen_addr();
    tracing::info!(node = config.id, %cluster, api = api_addr, peers, "started");
    Ok(Node {
        backend,
        #[cfg(test)]
        api_addr,
        supervisor,
        http,
        foreign: state.foreign.subscribe(),
    })
}

async fn listen(setup: &Setup) -> Result<HttpListener, StartError> {
    let listener = setup.seams.network.listen(&setup.bind_api).await;
    let listener = listener.map_err(|source| StartError::Listen {
        addr: setup.bind_api.clone(),
        source,
    })?;
    Ok(HttpListener::new(listener, setup.encryption.https.clone()))
}

/// A new founder's cluster file must list all founders. Otherwise the listed ones would form a separate Raft
/// group.
fn check_founders(setup: &Setup, replica: &Replica) -> Result<(), StartError> {
    if !setup.is_founder() || !replica.started_empty() {
        return Ok(());
    }

    let NodeConfig { cluster, genesis, .. } = &setup.config;
    match genesis.nodes.iter().find(|(id, _)| cluster.node(*id).is_none()) {
        Some((missing, _)) => Err(StartError::MissingFounder {
            file: cluster.source.clone(),
            id: *missing,
        }),
        None => Ok(()),
    }
}

/// The configured gateway key, if the genesis lists it.
fn gateway_key(config: &NodeConfig) -> Option<SigningKey> {
    let NodeConfig { cluster, genesis, .. } = config;
    let gateway_key = config.gateway_key.clone().filter(|key| {
        let public = PublicKey(key.verifying_key().to_bytes());
        genesis.gateways.contains(&public)
    });

    if cluster.seal.auto && gateway_key.is_none() && !genesis.is_joint() {
        tracing::warn!(
            "this node has no gateway key of the genesis, so automatic sealing is off while it leads"
        );
    }
    gateway_key
}

fn new_gateway(
    setup: &Setup,
    state: &SharedState,
    replication: &Replication,
    majority: MajorityMonitor,
    signed: watch::Receiver<Option<SignedRange>>,
) -> Gateway {
    let NodeConfig {
        cluster,
        genesis,
        node_key,
        ..
    } = &setup.config;
    let Replication { replica, peers, .. } = replication;
    let request_timeout = Duration::from_millis(cluster.timing.request_ms);

    Gateway::new(Inner {
        replica: replica.clone(),
        ledger: Arc::clone(&state.ledger),
        view: peers.view.clone(),
        status_cell: state.status_cell.clone(),
        archive: Arc::clone(&state.archive),
        archived: tokio::sync::Semaphore::new(gateway::ARCHIVE_SHARES as usize),
        cluster: genesis.cluster(),
        peers: Arc::clone(peers),
        node_key: node_key.clone(),
        gateway_key: gateway_key(&setup.config),
        sealing: cluster.seal,
        signs_for_all: genesis.development,
        is_joint: genesis.is_joint(),
        is_private: cluster.has_private_reads(genesis),
        freshness: gateway::Freshness::default(),
        waiters: Arc::clone(&state.waiters),
        rates: Arc::clone(&state.rates),
        coalescer: gateway::Coalescer::default(),
        offers: replication.offers.clone(),
        readers: gateway::start_barrier(
            &state.supervisor,
            replica.clone(),
            majority,
            Arc::clone(&peers.prober),
            request_timeout,
        ),
        supervisor: state.supervisor.clone(),
        entropy: Arc::clone(&setup.seams.entropy),
        disk_watchdog: state.disk_watchdog.clone(),
        alarms: state.alarms.clone(),
        signed,
        backlog: Arc::clone(&state.backlog),
        ready_at: state.ready_at.clone(),
        refusal_counts: RefusalCounts::default(),
        request_timeout,
    })
}

fn new_health(setup: &Setup, state: &SharedState, gateway: &Gateway, majority: MajorityMonitor) -> Health {
    let NodeConfig { cluster, genesis, .. } = &setup.config;
    Health::new(health::Sources {
        gateway: gateway.clone(),
        supervisor: state.supervisor.clone(),
        status_cell: state.status_cell.clone(),
        notices: state.notices.clone(),
        majority,
        waiters: Arc::clone(&state.waiters),
        backlog: Arc::clone(&state.backlog),
        ready_at: state.ready_at.subscribe(),
        archive: Arc::clone(&state.archive),
        kept_log: state.kept_log.clone(),
        checkpoints: Arc::clone(&state.checkpoints),
        disk: Arc::clone(&setup.seams.disk),
        disk_watchdog: state.disk_watchdog.clone(),
        cluster: genesis.cluster(),
        is_private: cluster.has_private_reads(genesis),
        timing: cluster.timing,
        time_zone: setup.home.time_zone.clone(),
        tls: setup.tls.clone(),
        is_rolling_out_tls: setup.encryption.is_rolling_out(cluster, genesis),
    })
}

fn new_backend(
    setup: &Setup,
    state: &SharedState,
    replication: &Replication,
    gateway: &Gateway,
    health: &Health,
    signed: watch::Receiver<Option<SignedRange>>,
) -> NodeBackend {
    let NodeConfig {
        cluster,
        genesis,
        node_key,
        ..
    } = &setup.config;
    let Replication { replica, peers, .. } = replication;

    let biller = Biller {
        bills: Billing::new(peers.view.clone(), Arc::clone(&state.archive)),
        runs: Default::default(),
        view: peers.view.clone(),
        archive: Arc::clone(&state.archive),
        replica: replica.clone(),
        prober: Arc::clone(&peers.prober),
        supervisor: state.supervisor.clone(),
        alarms: state.alarms.clone(),
        cluster: genesis.cluster(),
        node_key: node_key.clone(),
    };

    NodeBackend::new(Parts {
        gateway: gateway.clone(),
        health: health.clone(),
        biller: Arc::new(biller),
        view: peers.view.clone(),
        status_cell: state.status_cell.clone(),
        events: state.events.clone(),
        archive: Arc::clone(&state.archive),
        kept_log: state.kept_log.clone(),
        checkpoints: Arc::clone(&state.checkpoints),
        node_key: node_key.clone(),
        signed,
        entropy: Arc::clone(&setup.seams.entropy),
        seen_commands: SeenCommands::default(),
        parent: OnceLock::new(),
        lineage: setup.home.lineage.clone(),
        is_private: cluster.has_private_reads(genesis),
        founding_rules: genesis.founding_rules(),
    })
}

/// The order of the tasks is part of what a simulation's seed reproduces.
fn spawn_tasks(
    setup: &Setup,
    state: &SharedState,
    backend: &NodeBackend,
    prober: Arc<PeerProber>,
    offered: mpsc::Receiver<Offer>,
) {
    let SharedState {
        supervisor,
        alarms,
        disk_watchdog,
        ..
    } = state;
    let genesis = &setup.config.genesis;
    let gateway = backend.gateway();
    let health = backend.health();
    let replica = gateway.replica();

    let probing = Arc::clone(&prober).run(replica.clone(), Arc::clone(&setup.seams.disk));
    supervisor.spawn("peer prober", probing);

    let batcher = Batcher {
        replica: replica.clone(),
        ledger: Arc::clone(&state.ledger),
        prober,
        genesis: genesis.clone(),
        archiving: setup.config.cluster.archive.policy(),
        offers: offered,
        alarmed: alarms.watch(),
    };
    supervisor.spawn("batcher", batcher.run());
    supervisor.spawn("leader link monitor", health.clone().watch_leader_link());

    supervisor.spawn("membership", membership::run(gateway.clone()));
    supervisor.spawn_once("endorser", endorser::run(gateway.clone()));
    supervisor.spawn_once(
        "empty block proposer",
        empty_block::run(gateway.clone(), health.clone()),
    );
    supervisor.spawn_once("compact archive proposer", compact_archive::run(gateway.clone()));
    supervisor.spawn_once(
        "seal monitor",
        seal_monitor::run(gateway.clone(), health.clone(), setup.config.cluster.seal),
    );
    supervisor.spawn_once("rules announcer", rules_announcer::run(gateway.clone()));
    supervisor.spawn_once("storage check", health.clone().check_storage_regularly());

    supervisor.spawn(
        "event publisher",
        state
            .events
            .clone()
            .publish_status(replica.clone(), alarms.clone(), supervisor.stopping()),
    );
    supervisor.spawn_once(
        "alarm reporter",
        withhold_when_alarmed(replica.clone(), alarms.clone()),
    );
    supervisor.spawn("disk reporter", disk_watchdog.clone().report_to(replica.clone()));
    let monitored = health.clone();
    supervisor.spawn("majority monitor", async move { monitored.listen().await });
}

/// Once an alarm is raised, withholds snapshots, which also keeps leadership from being handed to this node.
async fn withhold_when_alarmed(replica: Replica, alarms: Alarms) {
    if alarms.watch().wait_for(|raised| *raised).await.is_ok() {
        replica.withhold_snapshots();
    }
}

//! The last phase of a start: the gateway and its tasks, the signer and the HTTP server.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use ed25519_dalek::SigningKey;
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
use crate::gateway::{self, Batcher, Gateway, Inner, Offer, PeerProber};
use crate::keys::last_signed::{LastSigned, SignedRange};
use crate::leadership::{Leadership, Sources};
use crate::limits::refusal_counts::RefusalCounts;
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
    let gateway = new_gateway(setup, state, &replication, signed);
    // This can't fail, because each peer service is started only once.
    let _ = replication.peers.status_json.set(api::status_json);
    let prober = Arc::clone(&replication.peers.prober);
    spawn_gateway_tasks(setup, state, &gateway, Arc::clone(&prober), replication.offered);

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
        gateway: gateway.clone(),
        alarms: state.alarms.clone(),
        seal_observer: setup.seal_observer.clone(),
        verified: replication.verified,
        signed: signed_sender,
        sealing: config.cluster.seal,
        epoch_ms: config.genesis.epoch_ms,
        falsify: config.falsify,
    });

    let api_addr = listener.addr();
    let app = api::router(Arc::new(gateway.clone()), &config.cluster);
    let http = supervisor.spawn(
        "HTTP server",
        http_server::serve(listener, app, supervisor.stopping()),
    );

    let cluster = config.genesis.cluster();
    let peers = replication.replica.listen_addr();
    tracing::info!(node = config.id, %cluster, api = api_addr, peers, "started");
    Ok(Node {
        gateway,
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
    let majority = gateway::MajorityMonitor::new(replica.timing());

    Gateway::new(Inner {
        replica: replica.clone(),
        ledger: Arc::clone(&state.ledger),
        view: peers.view.clone(),
        status_cell: state.status_cell.clone(),
        events: state.events.clone(),
        parent: OnceLock::new(),
        archive: Arc::clone(&state.archive),
        billing: Billing::new(peers.view.clone(), Arc::clone(&state.archive)),
        kept_log: state.kept_log.clone(),
        archived: tokio::sync::Semaphore::new(gateway::ARCHIVE_SHARES as usize),
        cluster: genesis.cluster(),
        peers: Arc::clone(peers),
        node_key: node_key.clone(),
        gateway_key: gateway_key(&setup.config),
        sealing: cluster.seal,
        signs_for_all: genesis.development,
        is_joint: genesis.is_joint(),
        is_private: cluster.has_private_reads(genesis),
        founding_rules: genesis.founding_rules(),
        freshness: gateway::Freshness::default(),
        waiters: Arc::clone(&state.waiters),
        rates: Arc::clone(&state.rates),
        coalescer: gateway::Coalescer::default(),
        offers: replication.offers.clone(),
        readers: gateway::start_barrier(
            &state.supervisor,
            replica.clone(),
            majority.clone(),
            Arc::clone(&peers.prober),
            request_timeout,
        ),
        majority,
        supervisor: state.supervisor.clone(),
        entropy: Arc::clone(&setup.seams.entropy),
        disk: Arc::clone(&setup.seams.disk),
        disk_watchdog: state.disk_watchdog.clone(),
        alarms: state.alarms.clone(),
        notices: state.notices.clone(),
        lineage: setup.home.lineage.clone(),
        timing: cluster.timing,
        time_zone: setup.home.time_zone.clone(),
        host: Default::default(),
        joined_apis: Default::default(),
        unendorsed: Default::default(),
        stalls: Default::default(),
        storage_checked_at: Default::default(),
        tls: setup.tls.clone(),
        is_rolling_out_tls: setup.encryption.is_rolling_out(cluster, &setup.config.genesis),
        signed,
        backlog: Arc::clone(&state.backlog),
        ready_at: state.ready_at.clone(),
        seen_commands: gateway::SeenCommands::default(),
        refusal_counts: RefusalCounts::default(),
        request_timeout,
    })
}

fn spawn_gateway_tasks(
    setup: &Setup,
    state: &SharedState,
    gateway: &Gateway,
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
    supervisor.spawn("leader link monitor", gateway.clone().watch_leader_link());

    supervisor.spawn("membership", membership::run(gateway.clone()));
    supervisor.spawn_once("endorser", endorser::run(gateway.clone()));
    supervisor.spawn_once("empty block proposer", empty_block::run(gateway.clone()));
    supervisor.spawn_once("compact archive proposer", compact_archive::run(gateway.clone()));
    supervisor.spawn_once(
        "seal monitor",
        seal_monitor::run(gateway.clone(), setup.config.cluster.seal),
    );
    supervisor.spawn_once("rules announcer", rules_announcer::run(gateway.clone()));
    supervisor.spawn_once("storage check", gateway.clone().check_storage_regularly());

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
    let monitored = gateway.clone();
    supervisor.spawn("majority monitor", async move { monitored.listen().await });
}

/// Once an alarm is raised, withholds snapshots, which also keeps leadership from being handed to this node.
async fn withhold_when_alarmed(replica: Replica, alarms: Alarms) {
    if alarms.watch().wait_for(|raised| *raised).await.is_ok() {
        replica.withhold_snapshots();
    }
}

//! Starts a replica: opens what is on its disk, replays the log, and spawns the background tasks.
//!
//! - The directory is locked before anything in it is read.
//! - No peer is served until the committed entries are replayed.
//! - A node whose disk is a copy, or has lost a file, is in quarantine before it makes or accepts its first
//!   connection.
//! - Each spawned task draws its seed from one sequence, so changing their order changes every simulated run.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64};

use futures::future::BoxFuture;
use openraft::Raft;
use openraft::errors::RaftError;
use tokio::sync::watch;
use tokio_util::task::AbortOnDropHandle;

use super::barrier::Barrier;
use super::check_quorum::CheckQuorum;
use super::lease_gate::LeaseGate;
use super::{Inner, Replica, admission, fault_of, leader_log, supervisor};
use crate::applier::Applier;
use crate::attachments::Attachments;
use crate::config::Config;
use crate::disk::{Disk, DiskLock, rewrite_marked};
use crate::disk_pins::DiskPins;
use crate::error::{FatalError, StartError};
use crate::fatal::FatalReporter;
use crate::log_store::LogStore;
use crate::manifest;
use crate::network::{Listener, Network};
use crate::port_guard::PortGuard;
use crate::runtime::SeededSpawner;
use crate::service::Service;
use crate::snapshot::{self, SnapshotStore};
use crate::state_machine::StateMachine;
use crate::status::Status;
use crate::tap::Taps;
use crate::tls::PeerTls;
use crate::transport::{
    self, Addresses, AppendFailures, CallBacks, CallClient, ClientFactory, Context, ElectionCause, Installer,
    LastDials, LastHeard, Pacing, PreVoteConnections, Quarantine, Reachability, Rejections, Server, Stage,
};
use crate::types::TypeConfig;

/// Settings of a replica besides its [`Config`].
#[derive(Default)]
pub struct StartOptions {
    /// The initial quarantine, if the disk is a copy; see [`Replica::start_in`].
    pub quarantine: Option<Quarantine>,
    /// Encrypts the connections to peers, and authenticates them by their keys.
    pub tls: Option<PeerTls>,
}

impl Replica {
    /// Opens the disk, restores the state machine from the newest snapshot, replays the entries known to be
    /// committed, starts listening, and joins in the protocol.
    pub fn start(
        config: Config,
        disk: Arc<dyn Disk>,
        network: Arc<dyn Network>,
        machine: Box<dyn StateMachine>,
        service: Arc<dyn Service>,
    ) -> BoxFuture<'static, Result<Replica, StartError>> {
        Self::start_in(None, config, disk, network, machine, service)
    }

    /// [`Replica::start`], with a quarantine if the disk is a copy that may have forgotten votes and entries.
    /// The replica then takes no part in Raft until a leader confirms its leadership without it, or at least
    /// half of the voters turn out to be copies.
    pub fn start_in(
        quarantine: Option<Quarantine>,
        config: Config,
        disk: Arc<dyn Disk>,
        network: Arc<dyn Network>,
        machine: Box<dyn StateMachine>,
        service: Arc<dyn Service>,
    ) -> BoxFuture<'static, Result<Replica, StartError>> {
        let options = StartOptions {
            quarantine,
            tls: None,
        };
        Self::start_with(options, config, disk, network, machine, service)
    }

    /// [`Replica::start`], with options.
    pub fn start_with(
        options: StartOptions,
        config: Config,
        disk: Arc<dyn Disk>,
        network: Arc<dyn Network>,
        machine: Box<dyn StateMachine>,
        service: Arc<dyn Service>,
    ) -> BoxFuture<'static, Result<Replica, StartError>> {
        let faults = FatalReporter::new();
        let opening = Self::open(faults.clone(), options, config, disk, network, machine, service);

        // Background tasks already use the disk during the start, and their failure ends it too.
        Box::pin(async move {
            tokio::select! {
                biased;
                Some(fault) = faults.first() => Err(fault.into()),
                opened = opening => opened,
            }
        })
    }

    fn open(
        faults: FatalReporter,
        StartOptions { quarantine, tls }: StartOptions,
        config: Config,
        disk: Arc<dyn Disk>,
        network: Arc<dyn Network>,
        machine: Box<dyn StateMachine>,
        service: Arc<dyn Service>,
    ) -> BoxFuture<'static, Result<Replica, StartError>> {
        Box::pin(async move {
            let mut openraft_config = config.to_openraft().map_err(StartError::Config)?;
            let lock = lock_directory(&*disk).await?;
            let seeds = SeededSpawner::new(config.seed, faults.clone());
            let log = open_log(&config, &disk, &seeds, &faults)
                .await
                .map_err(disk_fault)?;

            // A copy that also lacks a file is treated as a copy, so that a cluster can be restored from it.
            let loss = manifest::check(&*disk).await.map_err(disk_fault)?;
            let is_incomplete = loss.is_some();
            let is_copy = quarantine.is_some();
            let loss = if is_copy { None } else { loss };
            let is_quarantined = is_incomplete || is_copy;
            let stage = if is_quarantined {
                Stage::Isolated
            } else {
                Stage::Trusted
            };

            // Disable elections after a data loss. The quarantine only blocks vote requests, and a sole voter
            // wins without sending any.
            openraft_config.enable_elect = loss.is_none();

            let pins = DiskPins::open(Arc::clone(&disk), faults.clone())
                .await
                .map_err(disk_fault)?;

            // Find the newest snapshot, and check that it fits the log.
            let attachments = machine
                .attachments()
                .unwrap_or_else(|| Attachments::new(Arc::clone(&disk)));
            rewrite_marked(&*disk, snapshot::DIR).await.map_err(disk_fault)?;
            let (store, newest) = SnapshotStore::open(
                Arc::clone(&disk),
                attachments.clone(),
                config.cluster_id,
                config.node_id,
            )
            .await
            .map_err(disk_fault)?;
            log.check_snapshot(newest.as_ref().and_then(|(meta, _)| meta.last_log_id))
                .map_err(disk_fault)?;
            let started_empty = newest.is_none() && log.is_empty() && !is_incomplete;

            // Restore the state machine from that snapshot.
            let verifier = machine.verifier();
            let forger = machine.forger();
            let applier = Applier::open(
                machine,
                log.clone(),
                store.clone(),
                newest,
                &config.snapshots,
                config.log.max_batch_bytes,
                faults.clone(),
            )
            .await?;
            let applied = applier.progress();

            let listener = network
                .listen(&config.listen)
                .await
                .map_err(|source| StartError::Listen {
                    addr: config.listen.clone(),
                    source,
                })?;
            let listen = listener.local_addr();

            let context = Arc::new(Context {
                config: config.clone(),
                identity: *log.identity(),
                network,
                tls: tls.clone(),
                pre_voted: PreVoteConnections::default(),
                seeds: seeds.clone(),
                pins,
                reachability: Reachability::default(),
                last_heard: LastHeard::default(),
                pacing: Pacing::default(),
                election_cause: ElectionCause::default(),
                append_failures: AppendFailures::default(),
                addresses: Addresses::new(config.addresses.clone()),
                last_dials: LastDials::default(),
                call_backs: CallBacks::default(),
                rejections: Rejections::default(),
                taps: Taps::new(log.identity().node),
                label_call: service.call_labeller(),
                stage: stage.into(),
                loss,
                confirmed_leader: None.into(),
                withheld: watch::Sender::new(false),
                sending: watch::Sender::new(Vec::new()),
                floor: AtomicU64::new(0),
                disk_hung: AtomicBool::new(false),
                attachments,
                verifier,
                forger,
                faults: faults.clone(),
            });

            // Start the repair task before the log is replayed, because the replay may need a damaged
            // attachment.
            let members = applier.clone();
            seeds.spawn(transport::repair_attachments(Arc::clone(&context), move || {
                members.members()
            }));

            let (status_tx, status) = watch::channel(Status {
                id: config.node_id,
                ..Status::default()
            });
            let raft = start_openraft(openraft_config, &context, &log, &applier, &status).await?;

            // Nothing fails or waits from here on.
            let server = serve_peers(listener, &context, &raft, &log, &applier, store, service);
            let check_quorum = CheckQuorum::watch(&seeds, raft.clone(), config.timing.election_max);
            let barrier = Barrier::start(&seeds, raft.clone(), check_quorum.clone(), config.timing.read);
            let lease_gate = LeaseGate::new(raft.clone(), config.timing.election_max, config.timing.append);
            supervisor::trigger_snapshots(&seeds, raft.clone(), applier.clone());

            let status_tx = Arc::new(status_tx);
            supervisor::mirror_status(
                &seeds,
                &raft,
                applied.clone(),
                Arc::clone(&status_tx),
                faults.clone(),
            );

            // These tasks follow the status.
            let purge = supervisor::Purge::new(raft.clone());
            supervisor::purge_behind_snapshots(
                &seeds,
                purge.clone(),
                log.clone(),
                status.clone(),
                Arc::clone(&context),
                &config.snapshots,
            );
            seeds.spawn(leader_log::run(Arc::clone(&context), status.clone()));
            contact_members(&context, server, tls, &status);
            if is_quarantined {
                let waiting =
                    transport::quarantine(Arc::clone(&context), raft.clone(), status.clone(), quarantine);
                let raft = raft.clone();
                let log = log.clone();
                let faults = faults.clone();
                seeds.spawn(async move {
                    let incomplete_disk = is_incomplete.then_some(&*disk);
                    if let Err(error) = admission::rejoin(waiting, &raft, &log, incomplete_disk).await {
                        faults.disk(&error);
                    }
                });
            }
            supervisor::forget_removed(&seeds, Arc::clone(&context), status.clone(), faults.clone());

            let supervisor =
                supervisor::start(raft.clone(), seeds.clone(), log, status_tx, faults.clone(), lock);
            Ok(Replica(Arc::new(Inner {
                caller: CallClient::new(Arc::clone(&context)),
                context,
                config,
                raft,
                applier,
                purge,
                seeds,
                barrier,
                check_quorum,
                lease_gate,
                status,
                faults,
                applied,
                supervisor,
                listen,
                started_empty,
            })))
        })
    }
}

fn disk_fault(error: io::Error) -> StartError {
    FatalError::disk(&error).into()
}

async fn lock_directory(disk: &dyn Disk) -> Result<DiskLock, StartError> {
    disk.lock().await.map_err(|error| match error.kind() {
        io::ErrorKind::WouldBlock => StartError::Locked(error),
        _ => disk_fault(error),
    })
}

/// Recovers the log, or creates it. A later failure to write it is reported to `faults`.
async fn open_log(
    config: &Config,
    disk: &Arc<dyn Disk>,
    seeds: &SeededSpawner,
    faults: &FatalReporter,
) -> io::Result<LogStore> {
    // Only a disk that has no id yet gets this one.
    let new_disk_id = (u128::from(seeds.draw()) << 64) | u128::from(seeds.draw());
    let faults = faults.clone();
    let on_poison = Box::new(move |error: &io::Error| faults.disk(error));

    LogStore::open(
        Arc::clone(disk),
        config.cluster_id,
        config.node_id,
        new_disk_id,
        &config.log,
        on_poison,
    )
    .await
}

/// Starts openraft, which replays the entries that are known to be committed.
async fn start_openraft(
    config: openraft::Config,
    context: &Arc<Context>,
    log: &LogStore,
    applier: &Applier,
    status: &watch::Receiver<Status>,
) -> Result<Raft<TypeConfig, Applier>, StartError> {
    let clients = ClientFactory {
        context: Arc::clone(context),
        log: log.clone(),
        status: status.clone(),
    };
    let starting = Raft::new(
        context.config.node_id,
        Arc::new(config),
        clients,
        log.clone(),
        applier.clone(),
    );

    // Replay in a spawned task: large batches use `block_in_place`, which isn't allowed if the caller runs on
    // a `LocalSet`.
    let seeds = context.seeds.clone();
    let replay = tokio::spawn(async move { seeds.scope(starting).await });

    match AbortOnDropHandle::new(replay).await {
        Ok(Ok(raft)) => Ok(raft),
        Ok(Err(RaftError::APIError(invalid))) => Err(StartError::Config(invalid.to_string())),
        Ok(Err(RaftError::Fatal(fatal))) => Err(fault_of(&fatal).into()),
        Err(ended) => match ended.try_into_panic() {
            Ok(panic) => std::panic::resume_unwind(panic),
            Err(cancelled) => Err(disk_fault(io::Error::other(cancelled))),
        },
    }
}

/// Spawns the task that accepts the peers' connections.
fn serve_peers(
    listener: Box<dyn Listener>,
    context: &Arc<Context>,
    raft: &Raft<TypeConfig, Applier>,
    log: &LogStore,
    applier: &Applier,
    store: SnapshotStore,
    service: Arc<dyn Service>,
) -> Arc<Server> {
    let snapshots = Installer {
        context: Arc::clone(context),
        raft: raft.clone(),
        applier: applier.clone(),
        log: log.clone(),
        store,
        installing: tokio::sync::Mutex::default(),
        refused: parking_lot::Mutex::default(),
    };
    let server = Arc::new(Server {
        context: Arc::clone(context),
        raft: raft.clone(),
        log: log.clone(),
        snapshots,
        service,
        guard: PortGuard::default(),
    });

    context
        .seeds
        .spawn(transport::serve(listener, Arc::clone(&server)));
    server
}

/// Spawns the tasks that greet the other members, keep standing connections to them, and keep their TLS keys
/// current.
fn contact_members(
    context: &Arc<Context>,
    server: Arc<Server>,
    tls: Option<PeerTls>,
    status: &watch::Receiver<Status>,
) {
    let seeds = &context.seeds;
    seeds.spawn(transport::greet_members(Arc::clone(context), status.clone()));
    seeds.spawn(transport::keep_standing_connections(server, status.clone()));

    if let Some(tls) = tls {
        seeds.spawn(transport::follow_members(tls.clone(), status.clone()));
        seeds.spawn(transport::look_up_keys(Arc::clone(context), tls, status.clone()));
    }
}

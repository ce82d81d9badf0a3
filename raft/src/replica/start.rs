//! Starts a replica: opens what is on its disk, replays the log, and spawns the background tasks.
//!
//! - The directory is locked before anything in it is read.
//! - No peer is served until the committed entries are replayed, or postponed for lack of a file.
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
use crate::checkpoint::{Forger, SnapshotVerifier};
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
    /// The initial quarantine, if the disk is a copy that may have forgotten votes and entries. The replica
    /// then takes no part in Raft until a leader confirms its leadership without it, or, if the quarantine
    /// allows it, at least half of the voters turn out to be copies.
    pub quarantine: Option<Quarantine>,
    /// Whether an empty disk starts in [`Quarantine::UntilLeader`], so that it helps nobody to form the group.
    pub quarantines_empty_disk: bool,
    /// Encrypts the connections to peers, and authenticates them by their keys.
    pub tls: Option<PeerTls>,
}

impl Replica {
    /// Opens the disk, restores the state machine from the newest snapshot, replays the entries known to be
    /// committed, starts listening, and joins in the protocol.
    pub fn start(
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
        StartOptions {
            mut quarantine,
            quarantines_empty_disk,
            tls,
        }: StartOptions,
        config: Config,
        disk: Arc<dyn Disk>,
        network: Arc<dyn Network>,
        machine: Box<dyn StateMachine>,
        service: Arc<dyn Service>,
    ) -> BoxFuture<'static, Result<Replica, StartError>> {
        Box::pin(async move {
            let mut openraft_config = config.to_openraft().map_err(StartError::Config)?;
            let mut storage = Storage::open(&config, disk, machine, quarantine.is_some(), &faults).await?;
            if quarantines_empty_disk && storage.started_empty {
                storage.condition.is_suspect = true;
                quarantine = Some(Quarantine::UntilLeader);
            }

            // The quarantine only blocks vote requests, and a sole voter wins without sending any.
            let awaits_leader =
                storage.condition.loss.is_some() || matches!(quarantine, Some(Quarantine::UntilLeader));
            openraft_config.enable_elect = !awaits_leader;

            let listener = listen(&*network, &config.listen).await?;
            let context = new_context(&config, &storage, network, tls, &*service, &faults);

            // Start the repair task before the log is replayed, because the replay may need a damaged
            // attachment.
            let applier = storage.applier.clone();
            let repair = transport::repair_attachments(Arc::clone(&context), move || applier.members());
            storage.seeds.spawn(repair);

            let (status_tx, status) = watch::channel(Status {
                id: config.node_id,
                ..Status::default()
            });
            let raft = start_openraft(openraft_config, &context, &storage, &status).await?;

            // Nothing fails or waits from here on.
            let replayed = Replayed {
                storage,
                context,
                raft,
                status_tx,
                status,
            };
            Ok(replayed.spawn_tasks(listener, service, quarantine))
        })
    }
}

/// What a replica has opened on its disk. A start that fails drops the fields in this order, which is the
/// reverse of their opening, so that the directory stays locked until the rest is closed.
struct Storage {
    /// Whether the disk had no snapshot and no entry, and had lost no file.
    started_empty: bool,
    applied: watch::Receiver<Option<u64>>,
    applier: Applier,
    forger: Option<Arc<dyn Forger>>,
    verifier: Option<Arc<dyn SnapshotVerifier>>,
    snapshots: SnapshotStore,
    pins: DiskPins,
    condition: DiskCondition,
    log: LogStore,
    seeds: SeededSpawner,
    lock: DiskLock,
    disk: Arc<dyn Disk>,
}

impl Storage {
    /// Locks the directory, recovers the log, and restores the state machine from the newest snapshot.
    async fn open(
        config: &Config,
        disk: Arc<dyn Disk>,
        machine: Box<dyn StateMachine>,
        is_copy: bool,
        faults: &FatalReporter,
    ) -> Result<Storage, StartError> {
        let lock = lock_directory(&*disk).await?;
        let seeds = SeededSpawner::new(config.seed, faults.clone());
        let log = open_log(config, &disk, &seeds, faults)
            .await
            .map_err(disk_fault)?;
        let condition = DiskCondition::check(&*disk, is_copy).await.map_err(disk_fault)?;
        let pins = DiskPins::open(Arc::clone(&disk), faults.clone())
            .await
            .map_err(disk_fault)?;

        // Find the newest snapshot, and check that it fits the log.
        let attachments = machine
            .attachments()
            .unwrap_or_else(|| Attachments::new(Arc::clone(&disk)));
        rewrite_marked(&*disk, snapshot::DIR).await.map_err(disk_fault)?;
        let (snapshots, newest) =
            SnapshotStore::open(Arc::clone(&disk), attachments, config.cluster_id, config.node_id)
                .await
                .map_err(disk_fault)?;
        log.check_snapshot(newest.as_ref().and_then(|(meta, _)| meta.last_log_id))
            .map_err(disk_fault)?;
        let started_empty = newest.is_none() && log.is_empty() && !condition.is_incomplete;

        // Restore the state machine from that snapshot.
        let verifier = machine.verifier();
        let forger = machine.forger();
        let applier = Applier::open(
            machine,
            log.clone(),
            snapshots.clone(),
            newest,
            &config.snapshots,
            config.log.max_batch_bytes,
            faults.clone(),
        )
        .await?;

        Ok(Storage {
            started_empty,
            applied: applier.progress(),
            applier,
            forger,
            verifier,
            snapshots,
            pins,
            condition,
            log,
            seeds,
            lock,
            disk,
        })
    }
}

/// Whether a disk may have forgotten votes or entries.
struct DiskCondition {
    /// Whether it is a copy, or is empty and may replace another.
    is_suspect: bool,
    /// Whether a required file is missing, now or since an earlier start.
    is_incomplete: bool,
    /// Why the disk is incomplete, unless it is a copy.
    loss: Option<String>,
}

impl DiskCondition {
    async fn check(disk: &dyn Disk, is_copy: bool) -> io::Result<DiskCondition> {
        let loss = manifest::check(disk).await?;

        // A copy that also lacks a file is treated as a copy, so that a cluster can be restored from it.
        Ok(DiskCondition {
            is_suspect: is_copy,
            is_incomplete: loss.is_some(),
            loss: if is_copy { None } else { loss },
        })
    }

    fn needs_quarantine(&self) -> bool {
        self.is_incomplete || self.is_suspect
    }
}

/// A replica that has replayed its log, and serves no peer yet.
struct Replayed {
    storage: Storage,
    context: Arc<Context>,
    raft: Raft<TypeConfig, Applier>,
    status_tx: watch::Sender<Status>,
    status: watch::Receiver<Status>,
}

impl Replayed {
    /// Spawns the remaining background tasks, and returns the running replica.
    fn spawn_tasks(
        self,
        listener: Box<dyn Listener>,
        service: Arc<dyn Service>,
        quarantine: Option<Quarantine>,
    ) -> Replica {
        let Replayed {
            storage,
            context,
            raft,
            status_tx,
            status,
        } = self;
        let config = context.config.clone();
        let faults = context.faults.clone();
        let seeds = &storage.seeds;
        let listen_addr = listener.local_addr();

        let server = serve_peers(listener, &context, &raft, &storage, service);
        let check_quorum = CheckQuorum::watch(seeds, raft.clone(), config.timing.election_max);
        let barrier = Barrier::start(seeds, raft.clone(), check_quorum.clone(), config.timing.read);
        let lease_gate = LeaseGate::new(raft.clone(), config.timing.election_max, config.timing.append);
        supervisor::trigger_snapshots(seeds, raft.clone(), storage.applier.clone());

        let status_tx = Arc::new(status_tx);
        let applied = storage.applied.clone();
        supervisor::mirror_status(seeds, &raft, applied, Arc::clone(&status_tx), faults.clone());

        // These tasks follow the status.
        let purge = supervisor::Purge::new(raft.clone());
        supervisor::purge_behind_snapshots(
            seeds,
            purge.clone(),
            storage.log.clone(),
            status.clone(),
            Arc::clone(&context),
            &config.snapshots,
        );
        seeds.spawn(leader_log::run(Arc::clone(&context), status.clone()));
        contact_members(&context, server, &status);
        if storage.condition.needs_quarantine() {
            rejoin_after_quarantine(quarantine, &context, &raft, &storage, &status);
        }
        supervisor::forget_removed(seeds, Arc::clone(&context), status.clone(), faults.clone());

        let supervisor = supervisor::start(
            raft.clone(),
            seeds.clone(),
            storage.log,
            status_tx,
            faults.clone(),
            storage.lock,
        );
        Replica(Arc::new(Inner {
            caller: CallClient::new(Arc::clone(&context)),
            context,
            config,
            raft,
            applier: storage.applier,
            purge,
            seeds: storage.seeds,
            barrier,
            check_quorum,
            lease_gate,
            status,
            faults,
            applied: storage.applied,
            supervisor,
            listen: listen_addr,
            started_empty: storage.started_empty,
        }))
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

async fn listen(network: &dyn Network, addr: &str) -> Result<Box<dyn Listener>, StartError> {
    network.listen(addr).await.map_err(|source| StartError::Listen {
        addr: addr.to_owned(),
        source,
    })
}

/// Creates the state that all connections to peers share.
fn new_context(
    config: &Config,
    storage: &Storage,
    network: Arc<dyn Network>,
    tls: Option<PeerTls>,
    service: &dyn Service,
    faults: &FatalReporter,
) -> Arc<Context> {
    let identity = *storage.log.identity();
    let stage = if storage.condition.needs_quarantine() {
        Stage::Isolated
    } else {
        Stage::Trusted
    };

    Arc::new(Context {
        config: config.clone(),
        identity,
        network,
        tls,
        pre_voted: PreVoteConnections::default(),
        seeds: storage.seeds.clone(),
        pins: storage.pins.clone(),
        reachability: Reachability::default(),
        last_heard: LastHeard::default(),
        pacing: Pacing::default(),
        election_cause: ElectionCause::default(),
        append_failures: AppendFailures::default(),
        addresses: Addresses::new(config.addresses.clone()),
        last_dials: LastDials::default(),
        call_backs: CallBacks::default(),
        rejections: Rejections::default(),
        taps: Taps::new(identity.node),
        label_call: service.call_labeller(),
        stage: stage.into(),
        loss: storage.condition.loss.clone(),
        confirmed_leader: None.into(),
        withheld: watch::Sender::new(false),
        sending: watch::Sender::new(Vec::new()),
        floor: AtomicU64::new(0),
        disk_hung: AtomicBool::new(false),
        attachments: storage.snapshots.attachments.clone(),
        verifier: storage.verifier.clone(),
        forger: storage.forger.clone(),
        faults: faults.clone(),
    })
}

/// Starts openraft, which replays the entries that are known to be committed.
async fn start_openraft(
    config: openraft::Config,
    context: &Arc<Context>,
    storage: &Storage,
    status: &watch::Receiver<Status>,
) -> Result<Raft<TypeConfig, Applier>, StartError> {
    let clients = ClientFactory {
        context: Arc::clone(context),
        log: storage.log.clone(),
        status: status.clone(),
    };
    let starting = Raft::new(
        context.config.node_id,
        Arc::new(config),
        clients,
        storage.log.clone(),
        storage.applier.clone(),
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

/// Spawns the task that accepts the peers' connections, and asks for their snapshots if entries are postponed.
fn serve_peers(
    listener: Box<dyn Listener>,
    context: &Arc<Context>,
    raft: &Raft<TypeConfig, Applier>,
    storage: &Storage,
    service: Arc<dyn Service>,
) -> Arc<Server> {
    let snapshots = Installer {
        context: Arc::clone(context),
        raft: raft.clone(),
        applier: storage.applier.clone(),
        log: storage.log.clone(),
        store: storage.snapshots.clone(),
        installing: tokio::sync::Mutex::default(),
        refused: parking_lot::Mutex::default(),
    };
    let server = Arc::new(Server {
        context: Arc::clone(context),
        raft: raft.clone(),
        log: storage.log.clone(),
        snapshots,
        service,
        guard: PortGuard::default(),
    });

    let shared = Arc::clone(&server);
    context.seeds.spawn(async move {
        let serving = transport::serve(listener, Arc::clone(&shared));
        futures::future::join(serving, shared.snapshots.resume_postponed()).await;
    });
    server
}

/// Spawns the tasks that greet the other members, keep standing connections to them, and keep their TLS keys
/// current.
fn contact_members(context: &Arc<Context>, server: Arc<Server>, status: &watch::Receiver<Status>) {
    let seeds = &context.seeds;
    seeds.spawn(transport::greet_members(Arc::clone(context), status.clone()));
    seeds.spawn(transport::keep_standing_connections(server, status.clone()));

    if let Some(tls) = context.tls.clone() {
        seeds.spawn(transport::follow_members(tls.clone(), status.clone()));
        seeds.spawn(transport::look_up_keys(Arc::clone(context), tls, status.clone()));
    }
}

/// Spawns the task that waits for the quarantine to end, and then lets the replica take part again.
fn rejoin_after_quarantine(
    quarantine: Option<Quarantine>,
    context: &Arc<Context>,
    raft: &Raft<TypeConfig, Applier>,
    storage: &Storage,
    status: &watch::Receiver<Status>,
) {
    let waiting = transport::quarantine(Arc::clone(context), raft.clone(), status.clone(), quarantine);
    let raft = raft.clone();
    let log = storage.log.clone();
    let disk = Arc::clone(&storage.disk);
    let is_incomplete = storage.condition.is_incomplete;
    let faults = context.faults.clone();

    context.seeds.spawn(async move {
        let incomplete_disk = is_incomplete.then_some(&*disk);
        if let Err(error) = admission::rejoin(waiting, &raft, &log, incomplete_disk).await {
            faults.disk(&error);
        }
    });
}

//! The second phase of a start: builds the state machine and the state that it shares with the node's tasks.

use std::io;
use std::sync::{Arc, OnceLock};

use causes::Message;
use ledger::Ledger;
use ledger::checkpoint::Anchor;
use ledger::state::ledger::CheckedEpochs;
use parking_lot::RwLock;
use raft::{Attachments, Replica};
use tokio::sync::{mpsc, watch};

use super::setup::Setup;
use super::{NodeConfig, StartError};
use crate::archive::{self, Archive};
use crate::audit::kept_log::KeptLog;
use crate::backend::waiters::Waiters;
use crate::checkpoint::certifier::Certifier;
use crate::checkpoint::verifier::{Local, Verifier};
use crate::cluster::restored;
use crate::fault_injection::forger;
use crate::fault_injection::machine::{Falsifier, MachineFaults};
use crate::keys::peer_keys::PeerKeys;
use crate::limits::rate::RateLimiter;
use crate::runtime::alarm::Alarms;
use crate::runtime::checkpoints::Checkpoints;
use crate::runtime::disk_watchdog::DiskWatchdog;
use crate::runtime::events::Events;
use crate::runtime::feed::{ApplyEvent, Backlog};
use crate::runtime::notices::Notices;
use crate::runtime::read_view::ReadView;
use crate::runtime::status::StatusCell;
use crate::runtime::supervisor::Supervisor;
use crate::state_machine::{LogCheck, Machine, Publisher, Requests, Storage};

/// The handles that the state machine, the gateway and the background tasks share.
pub(super) struct SharedState {
    pub(super) supervisor: Supervisor,
    pub(super) ledger: Arc<RwLock<Ledger>>,
    pub(super) view: ReadView,
    pub(super) status_cell: StatusCell,
    pub(super) alarms: Alarms,
    pub(super) notices: Notices,
    pub(super) events: Events,
    pub(super) waiters: Arc<Waiters>,
    pub(super) rates: Arc<RateLimiter>,
    pub(super) backlog: Arc<Backlog>,
    pub(super) archive: Arc<Archive>,
    pub(super) kept_log: Option<Arc<KeptLog>>,
    pub(super) checkpoints: Arc<Checkpoints>,
    pub(super) disk_watchdog: DiskWatchdog,
    /// Set once the replica has started.
    pub(super) replica: Arc<OnceLock<Replica>>,
    /// Passes the started replica to the archiver, which runs before it.
    pub(super) replica_started: watch::Sender<Option<Replica>>,
    /// The cluster's commit index at the node's start, once it is known.
    pub(super) ready_at: watch::Sender<Option<u64>>,
    /// Set to the reason if the node must stop because its data doesn't belong to this cluster or generation.
    pub(super) foreign: watch::Sender<Option<Message>>,
}

impl SharedState {
    /// Creates the state of a node that has applied nothing. `feed` leads to the actors.
    pub(super) async fn new(
        setup: &Setup,
        feed: &mpsc::UnboundedSender<ApplyEvent>,
    ) -> Result<SharedState, StartError> {
        let NodeConfig { cluster, genesis, .. } = &setup.config;
        let ledger = Arc::new(RwLock::new(Ledger::new()));
        let view = ReadView::new(Arc::clone(&ledger));
        let status_cell = StatusCell::new();
        let alarms = Alarms::new(cluster.has_private_reads(genesis));

        let waiters = Waiters::new(cluster.limits.pending);
        let rates = Arc::new(RateLimiter::default());
        let backlog = Backlog::new(cluster.limits.body_bytes);

        let events = event_stream(setup).await.map_err(StartError::Provenance)?;
        let replica = Arc::new(OnceLock::new());
        let notices = Notices::default();
        let checkpoints = Arc::new(Checkpoints::new(notices.clone()));

        let archive = Archive::new(
            view.clone(),
            Attachments::with_names(Arc::clone(&setup.seams.disk), archive::is_own_file),
            cluster.archive,
            genesis.cluster(),
            feed.downgrade(),
            Arc::clone(&backlog),
            Arc::clone(&checkpoints),
        );
        let archive = Arc::new(archive);

        Ok(SharedState {
            kept_log: genesis
                .keeps_log()
                .then(|| KeptLog::new(archive.attachments().clone())),
            checkpoints,
            supervisor: Supervisor::new(alarms.clone(), status_cell.clone(), Arc::clone(&replica)),
            disk_watchdog: DiskWatchdog::default(),
            replica_started: watch::Sender::new(None),
            ready_at: watch::Sender::new(None),
            foreign: watch::Sender::new(None),
            ledger,
            view,
            status_cell,
            alarms,
            notices,
            events,
            waiters,
            rates,
            backlog,
            archive,
            replica,
        })
    }

    /// Builds the state machine, which sends the applied entries to `feed`.
    pub(super) fn machine(
        &self,
        setup: &Setup,
        feed: mpsc::UnboundedSender<ApplyEvent>,
        checked_epochs: Option<CheckedEpochs>,
    ) -> Machine {
        let Setup { config, home, .. } = setup;
        let local = Arc::new(Local {
            node: config.id,
            anchor: Anchor::new(config.genesis.clone(), home.lineage.clone()),
            ledger: Arc::clone(&self.ledger),
            kept_log: self.kept_log.clone(),
            checkpoints: Arc::clone(&self.checkpoints),
            replica: Arc::downgrade(&self.replica),
        });
        let listed_nodes = config.cluster.nodes.iter().map(|node| node.id).collect();

        Machine {
            ledger: Arc::clone(&self.ledger),
            view: self.view.clone(),
            storage: Storage::new(Arc::clone(&self.archive), self.kept_log.clone(), checked_epochs),
            requests: Requests {
                waiters: Arc::clone(&self.waiters),
                rates: Arc::clone(&self.rates),
            },
            publisher: Publisher {
                status_cell: self.status_cell.clone(),
                events: self.events.clone(),
                seal_observer: setup.seal_observer.clone(),
                peer_keys: PeerKeys::new(setup.tls.clone()),
                actors: feed,
                backlog: Arc::clone(&self.backlog),
            },
            log_check: LogCheck::new(
                config.genesis.cluster(),
                self.foreign.clone(),
                self.alarms.clone(),
            ),
            certifier: Arc::new(Certifier::new(
                Arc::clone(&local),
                self.archive.attachments().clone(),
            )),
            verifier: Arc::new(Verifier::new(
                local,
                listed_nodes,
                home.directory.clone(),
                Arc::clone(&setup.seams.disk),
                self.alarms.clone(),
            )),
            sealing_work: 0,
            faults: machine_faults(config, self.archive.attachments()),
        }
    }
}

/// The faults that the node was told to inject, for demonstrations and tests.
fn machine_faults(config: &NodeConfig, attachments: &Attachments) -> MachineFaults {
    let falsifier = |(fault, gateway_key)| Falsifier {
        fault,
        gateway_key,
        cluster: config.genesis.cluster(),
    };
    MachineFaults {
        forger: forger::new(config.falsify, &config.node_key, attachments),
        falsifier: config.falsify.zip(config.gateway_key.clone()).map(falsifier),
    }
}

/// Creates the event stream. On a copied disk, it records the index after which the history may differ from
/// the original's.
async fn event_stream(setup: &Setup) -> io::Result<Events> {
    let events = Events::default();
    let disk = &*setup.seams.disk;
    if setup.copy.is_some() {
        restored::make_durable(disk).await?;
        events.set_rollback(Some(restored::shared_up_to(disk).await?));
    }
    Ok(events)
}

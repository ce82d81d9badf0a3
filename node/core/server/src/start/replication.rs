//! The third phase of a start: starts the Raft replica, which replays the log, and the tasks that accompany
//! it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ledger::log::block::Header;
use ledger::{Genesis, NodeId};
use raft::{PeerAddr, Replica, StartOptions};
use tokio::sync::mpsc;

use super::setup::Setup;
use super::state::SharedState;
use super::{StartError, encryption};
use crate::actors;
use crate::base::config::Cluster;
use crate::cluster::founding::FoundingGuard;
use crate::cluster::restored;
use crate::gateway::{Offer, PeerProber, PeerService};
use crate::runtime::feed::ApplyEvent;
use crate::state_machine::Machine;

/// The capacity of the batcher's queue; senders wait when it is full.
const MAX_QUEUED_OFFERS: usize = 4096;

/// A running replica, and the queues that the gateway and the signer take over.
pub(super) struct Replication {
    pub(super) replica: Replica,
    pub(super) peers: Arc<PeerService>,
    /// Both ends of the batcher's queue.
    pub(super) offers: mpsc::Sender<Offer>,
    pub(super) offered: mpsc::Receiver<Offer>,
    /// The headers of the blocks that the actors have recomputed.
    pub(super) verified: mpsc::UnboundedReceiver<Header>,
}

/// Starts the tasks that the replay needs, then the replica, then the certifier. Stops them all if the
/// replica can't start.
pub(super) async fn start(
    setup: &Setup,
    state: &SharedState,
    machine: Machine,
    feed: mpsc::UnboundedReceiver<ApplyEvent>,
) -> Result<Replication, StartError> {
    let supervisor = &state.supervisor;
    supervisor.spawn(
        "disk watchdog",
        state.disk_watchdog.clone().run(Arc::clone(&setup.monitored_disk)),
    );

    // Starting the replica replays the log. The actors begin after that, or as soon as their backlog is full.
    state.backlog.pause();
    let verified = actors::start_recomputing(
        supervisor,
        setup.config.genesis.cluster(),
        Arc::clone(&state.ledger),
        feed,
        Arc::clone(&state.backlog),
        setup.config.cluster.actors.balancing,
        setup.seal_observer.clone(),
    );

    // The archiver already runs during the replay, which would otherwise keep all epochs in memory.
    supervisor.spawn(
        "archiver",
        Arc::clone(&state.archive).keep(state.ready_at.subscribe(), state.replica_started.subscribe()),
    );

    let (offers, offered) = mpsc::channel(MAX_QUEUED_OFFERS);
    let peers = peer_service(setup, state, offers.clone());

    let certifier = Arc::clone(&machine.certifier);
    let replica = start_replica(setup, machine, Arc::clone(&peers)).await;
    state.backlog.resume();
    let replica = replica.inspect_err(|_| supervisor.stop())?;

    // This can't fail, because nothing else sets the replica.
    let _ = state.replica.set(replica.clone());
    state.replica_started.send_replace(Some(replica.clone()));
    supervisor.spawn(
        "certifier",
        certifier.run(
            replica.clone(),
            setup.config.node_key.clone(),
            state.alarms.clone(),
            state.ready_at.subscribe(),
        ),
    );

    Ok(Replication {
        replica,
        peers,
        offers,
        offered,
        verified,
    })
}

fn peer_service(setup: &Setup, state: &SharedState, offers: mpsc::Sender<Offer>) -> Arc<PeerService> {
    let prober = PeerProber::new(
        setup.config.id,
        Arc::clone(&setup.seams.clock),
        Arc::clone(&state.ledger),
        state.status_cell.clone(),
        setup.config.cluster.seal,
    );
    Arc::new(PeerService::new(
        offers,
        state.view.clone(),
        Arc::clone(&state.replica),
        prober,
        Arc::clone(&state.checkpoints),
    ))
}

async fn start_replica(
    setup: &Setup,
    machine: Machine,
    peers: Arc<PeerService>,
) -> Result<Replica, raft::StartError> {
    let cluster = &setup.config.cluster;
    let seams = &setup.seams;
    let mut config = raft_config(
        setup.config.id,
        cluster,
        setup.bind_peer.clone(),
        setup.group,
        seams.entropy.seed(),
    );
    config.secret = setup.config.peers_secret;
    config.addresses = cluster
        .nodes
        .iter()
        .map(|node| (node.id, node.peer.clone()))
        .collect();

    let is_development = setup.config.genesis.development;
    let options = StartOptions {
        quarantine: setup
            .copy
            .and_then(|copy| copy.quarantine(&seams.disk, is_development)),
        quarantines_empty_disk: setup.may_only_join(),
        tls: setup.tls.clone(),
    };
    Replica::start(
        options,
        config,
        Arc::clone(&seams.disk),
        Arc::clone(&seams.network),
        Box::new(machine),
        peers,
    )
    .await
}

/// If the peers use TLS, follows changes of this node's keys and reports peers that connect without it.
pub(super) fn monitor_tls(setup: &Setup, state: &SharedState) {
    let Some(tls) = &setup.tls else { return };
    if let Some(keys) = setup.encryption.spare_keys.clone() {
        state
            .supervisor
            .spawn_once("key monitor", encryption::follow_spare_keys(tls.clone(), keys));
    }
    state.supervisor.spawn(
        "TLS monitor",
        encryption::report_plain_peers(tls.clone(), state.notices.clone()),
    );
}

/// Records which disk the node runs on, and reports it if that disk is a copy or has lost data.
pub(super) async fn record_disk(setup: &Setup, state: &SharedState, replica: &Replica) {
    // A node that only waits for a leader must accept its real disk, if that is put back meanwhile.
    let is_waiting = setup.may_only_join() && replica.started_empty();
    if let Some(record) = &setup.run_record
        && !is_waiting
    {
        record.write(replica.disk_id()).await;
    }
    if setup.copy.is_some() {
        let watching = restored::run(
            Arc::clone(&setup.seams.disk),
            replica.clone(),
            state.notices.clone(),
            state.events.clone(),
        );
        state.supervisor.spawn_once("copy monitor", watching);
    }
    if replica.data_loss().is_some() {
        state.supervisor.spawn_once(
            "data loss monitor",
            restored::report_loss(replica.clone(), state.notices.clone()),
        );
    }
}

/// Forms the Raft group if this node is a new founder, and stops the node if its peers reject it.
pub(super) fn join_cluster(setup: Setup, state: SharedState, replica: Replica) {
    let guard = FoundingGuard {
        founders: setup
            .is_founder()
            .then(|| founders(&setup.config.cluster, &setup.config.genesis)),
        is_new: replica.started_empty(),
        may_only_join: setup.may_only_join(),
        replica,
        record: setup.run_record,
        notices: state.notices,
    };

    let foreign = state.foreign;
    state.supervisor.spawn_once("founding guard", async move {
        if let Some(reason) = guard.run().await {
            foreign.send_replace(Some(reason));
        }
    });
}

/// The founders' peer addresses. The cluster file takes precedence, so a move must be entered there on every
/// node.
fn founders(cluster: &Cluster, genesis: &Genesis) -> BTreeMap<NodeId, PeerAddr> {
    let founder_ids: BTreeSet<NodeId> = genesis.nodes.iter().map(|(id, _)| *id).collect();
    let founders = cluster
        .nodes
        .iter()
        .filter(|member| founder_ids.contains(&member.id));
    founders
        .map(|member| (member.id, PeerAddr(member.peer.clone())))
        .collect()
}

fn raft_config(id: NodeId, cluster: &Cluster, listen: String, group: [u8; 32], seed: u64) -> raft::Config {
    let mut config = raft::Config::new(id, group, listen, seed);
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
    fn the_raft_config_takes_its_settings_from_the_cluster_file() {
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
        let config = raft_config(1, &cluster, String::new(), [0; 32], 0);
        let timing = [
            config.timing.heartbeat,
            config.timing.election_min,
            config.timing.election_max,
        ];
        assert_eq!(timing, [1, 2, 3].map(Duration::from_millis));
        let snapshots = config.snapshots;
        assert_eq!((snapshots.every_entries, snapshots.every_bytes), (5, 6));
        assert_eq!((snapshots.keep_entries, snapshots.keep_bytes), (7, 8));
        assert_eq!((config.log.segment_bytes, config.log.max_batch_bytes), (9, 10));
    }
}

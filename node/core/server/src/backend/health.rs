//! What a node reports about itself and its cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ledger::{Epoch, Ledger, NodeId, PublicKey};
use protocol::response::node::certificate::AwaitedCertificate;
use protocol::response::node::status::LastEntry;
use raft::DiskWork;

use crate::base::config::{Sealing, Timing};
use crate::runtime::checkpoints::CheckpointStatus;
use crate::runtime::feed::ActorResults;
use crate::runtime::host::HostStatus;

/// A node's view of members, keys and clocks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Health {
    /// Whether this node was removed from the cluster.
    pub removed: bool,
    /// Whether Raft is in the middle of a membership change, which still needs a majority of the former
    /// voters.
    pub changing: bool,
    /// Members and keys according to this node's ledger.
    pub registry: Arc<Registry>,
    /// The members that this node can't reach, and why.
    pub unreachable: BTreeMap<NodeId, String>,
    /// The members that this node isn't meant to reach, because both only dial out.
    pub(crate) unlinkable: BTreeSet<NodeId>,
    /// The link with the leader, if the cluster has one and this node lacks a direction of that link.
    pub broken_link: Option<raft::LeaderLink>,
    /// The round-trip time to each member, as of its last response.
    pub round_trips: BTreeMap<NodeId, Duration>,
    /// How far the clock of each member that has responded recently is ahead of this node's, in milliseconds.
    pub(crate) clocks_ahead_ms: BTreeMap<NodeId, i64>,
    /// Whether this node takes no part in elections yet, because its disk is a copy, is empty or has lost data.
    pub(crate) is_quarantined: bool,
    /// Whether that is because it has lost data.
    pub(crate) has_lost_data: bool,
    /// Whether its disk was empty when it started.
    pub(crate) started_empty: bool,
    /// The number of damaged or missing archive files that no other node has supplied.
    pub(crate) unrepaired_files: u64,
    /// The one of them without which this node can't apply the next entry.
    pub(crate) awaited_file: Option<String>,
    /// When this process last finished checking its archive and its snapshot.
    pub(crate) storage_checked_at: Option<ledger::Timestamp>,
    /// The end of this node's log.
    pub(crate) last_entry: LastEntry,
    /// The number of elections that this node saw in the last ten minutes.
    pub recent_elections: usize,
    /// The `[timing]` settings that this node runs with.
    pub timing: Timing,
    /// The cluster's time zone according to this node's data directory.
    pub(crate) time_zone: Option<String>,
    /// Why the cluster takes no new values, if so.
    pub refusing_values: Option<String>,
    /// For each key and error code: the key, the code and the number of refusals.
    pub(crate) refused_keys: Vec<(String, &'static str, u64)>,
    /// What the balancing actor has recomputed.
    pub(crate) actors: ActorResults,
    /// The status of the node's host.
    pub host: HostStatus,
    /// The age of the oldest unfinished sync or other disk operation.
    pub disk_wait: Duration,
    /// The number of voter or admin sets that lack an endorsement.
    pub unendorsed: usize,
    /// The certification of snapshots.
    pub(crate) checkpoints: CheckpointStatus,
    /// What has stopped replication, sealing or certification.
    pub(crate) stalls: Stalls,
    /// Whether this node is set to seal automatically, and has no key that may.
    pub(crate) needs_gateway_key: bool,
    /// The keys that peers presented in TLS, and that this node refuses because it doesn't know them.
    pub(crate) unknown_keys: BTreeMap<NodeId, raft::NodeKey>,
    /// The members that connect in plain text, while TLS between hosts is only preferred.
    pub(crate) plain_peers: Option<Vec<NodeId>>,
    /// The signatures that the newest block lacks.
    pub(crate) awaited_certificate: Option<AwaitedCertificate>,
    /// The cluster's id according to this node's genesis file.
    pub(crate) configured_cluster: Option<ledger::ClusterId>,
    /// The API addresses of the members that the cluster file has gained since this node started.
    pub(crate) joined_apis: BTreeMap<NodeId, String>,
    /// The `[seal]` settings that this node runs with.
    pub sealing: Sealing,
    /// The time that a majority's clocks have reached minus the ledger's time, in milliseconds; `None` while
    /// too few are known.
    pub lag_ms: Option<i64>,
    /// This node's clock minus the time that a majority's clocks have reached, in milliseconds.
    pub skew_ms: Option<i64>,
    /// The members that last answered with an unsupported release.
    pub(crate) too_old: Vec<NodeId>,
}

/// What has stopped replication, sealing or certification, as far as a node knows.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Stalls {
    /// On a follower: the leader whose heartbeats arrive while its entries don't, and for how long that has
    /// been so.
    pub(crate) entries: Option<(NodeId, Duration)>,
    /// An epoch that is overdue for its automatic seal.
    pub(crate) overdue_epoch: Option<Epoch>,
    /// On the leader: why the blocks of former voters can't be certified.
    pub(crate) certification: Option<String>,
}

/// The node data registered in a ledger.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Registry {
    /// The keys in force.
    pub keys: BTreeMap<NodeId, PublicKey>,
    /// Keys that can never be registered again.
    pub revoked: BTreeSet<PublicKey>,
    /// Addresses given to `member add` or `member address`.
    pub addresses: BTreeMap<NodeId, String>,
    /// Nodes that were removed.
    pub removed: BTreeSet<NodeId>,
    /// The keys of which a node needs one to seal automatically; `None` before the genesis, and if a sealing
    /// policy lets it use its own.
    pub(crate) sealing_keys: Option<BTreeSet<PublicKey>>,
}

impl Registry {
    pub(crate) fn of(ledger: &Ledger) -> Registry {
        let access = ledger.access();
        let needs_sealing_key = ledger.genesis().is_some() && access.policy().is_none();

        Registry {
            keys: ledger.node_keys().clone(),
            revoked: ledger.revoked_keys().clone(),
            addresses: ledger.members().joined.clone(),
            removed: ledger.members().removed.clone(),
            sealing_keys: needs_sealing_key.then(|| access.gateways().clone()),
        }
    }
}

/// A node's current status.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeStatus {
    /// This node's id.
    pub node: NodeId,
    /// The last known leader, if any. It may be gone: see [`NodeStatus::current_leader`].
    pub leader: Option<NodeId>,
    /// The time since a majority of the voters last responded to this node through a leader; `None` while a
    /// majority responds.
    pub silent_for: Option<Duration>,
    /// The node's current term.
    pub term: u64,
    /// The last log index applied here.
    pub applied: u64,
    /// The last log index known to be committed.
    pub committed: u64,
    /// The index that must be applied before the node is ready: the commit index at its start, as far as it
    /// could determine. `None` until that is known.
    pub ready_at: Option<u64>,
    /// The voters, from both configurations during a membership change.
    pub voters: Vec<NodeId>,
    /// The voter configurations: one, or two during a membership change.
    pub configs: Vec<BTreeSet<NodeId>>,
    /// The learners, which receive the log but don't vote.
    pub learners: Vec<NodeId>,
    /// The messages of this node's alarms; empty if there are none.
    pub alarms: Vec<String>,
    /// The number of requests waiting for their outcome on this node.
    pub pending: usize,
    /// The number of log entries that the balancing actor has not processed yet.
    pub backlog: u64,
    /// Disk I/O since the node started.
    pub disk: DiskWork,
}

impl NodeStatus {
    /// The leader, or `None` while no majority responds.
    pub fn current_leader(&self) -> Option<NodeId> {
        if self.silent_for.is_some() {
            return None;
        }
        self.leader
    }
}

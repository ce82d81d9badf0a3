//! [`Backend`]: the interface between the HTTP API and a node.
//!
//! The API knows nothing of Raft, envelope signing or clocks. A node implements the trait with its gateway, and tests with a bare
//! ledger. It may be called from any task and under simulation: all I/O goes through the node's seams.
//!
//! Every implementation guarantees:
//! - a [`Receipt`] is returned only after its entry is applied to [`Backend::ledger`], so its effects can be read at once;
//! - any [`RequestError`] but [`RequestError::Unknown`] means that the action had no effect and never will;
//! - after [`Backend::barrier`] returns, the ledger has everything that was acknowledged before the call.

pub(crate) mod late_signature;
pub(crate) mod waiters;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use ledger::log::generation::Lineage;
use ledger::state::archive::EvictionPolicy;
use ledger::{
    Action, AssetId, Envelope, Epoch, Ledger, NodeId, Nonce, Outcome, PublicKey, Signature, Statement,
    Timestamp,
};
use parking_lot::{RwLock, RwLockReadGuard};
use protocol::response::node::certificate::AwaitedCertificate;
use raft::DiskWork;
use serde::{Deserialize, Serialize};

use crate::archive::ArchiveStatus;
use crate::archive::estimates::{self, AssetEpochs};
use crate::archive::observations::Observations;
use crate::audit::kept_log::Part;
use crate::base::config::{Sealing, Timing};
use crate::bill::{Draft, Period, Proof, Query, TooLarge};
use crate::community::{self, Finished, Progress, Resident, RunError, RunStatus};
use crate::fault_injection::ParentChannel;
use crate::runtime::admin_command::{AdminCommand, AdminError, AdminOutcome};
use crate::runtime::checkpoints::CheckpointStatus;
use crate::runtime::events::Events;
use crate::runtime::feed::ActorResults;
use crate::runtime::host::HostStatus;
use crate::runtime::status::{self, LedgerStatus};

#[doc(hidden)]
pub use crate::compat::backend_names::*;

/// See [`Backend::grouping`].
#[derive(Clone, Copy, Debug)]
#[doc(hidden)]
pub struct Grouping {
    /// The key that signs for clients, under which the ledger remembers their earlier attempts.
    pub(crate) signer: PublicKey,
    /// Tells which epochs will be archived together, and so may share a block.
    pub(crate) archiving: EvictionPolicy,
}

/// The interface of a node to its HTTP layer.
pub trait Backend: Send + Sync + 'static {
    /// Submits an unsigned action, which the gateway signs with its own key (development clusters only), and waits until it is
    /// applied locally. With `nonce`, a retry on any node has no effect and gets the original outcome; without it, the gateway
    /// generates a fresh nonce.
    fn submit(&self, action: Action, nonce: Option<Nonce>) -> BoxFuture<'_, Result<Receipt, RequestError>>;

    /// Submits a client's signed envelope and waits until it is applied on this node.
    fn submit_envelope(&self, envelope: Envelope) -> BoxFuture<'_, Result<Receipt, RequestError>>;

    /// What a request needs to seal several epochs with one action; `None` if this backend signs no such action.
    #[doc(hidden)]
    fn grouping(&self) -> Option<Grouping> {
        None
    }

    /// Notes for the log and the metrics that a known key's request was refused with this code.
    #[doc(hidden)]
    fn count_refusal(&self, _key: PublicKey, _code: &'static str) {}

    /// Waits until the local ledger reflects every write acknowledged by any node before the call.
    fn barrier(&self) -> BoxFuture<'_, Result<(), RequestError>>;

    /// The ledger. Take short read guards, and never hold one across an await.
    fn ledger(&self) -> &Arc<RwLock<Ledger>>;

    /// [`Backend::barrier`] for [`Backend::query`]. A node need not wait for committed entries that no client can have seen yet.
    fn query_barrier(&self) -> BoxFuture<'_, Result<(), RequestError>> {
        self.barrier()
    }

    /// A read guard for a query. During a large seal, a node gives the [state before it](Ledger::read_copy) instead of waiting.
    fn query(&self) -> RwLockReadGuard<'_, Ledger> {
        status::read(self.ledger())
    }

    /// The ledger's status. A node returns it without waiting for the ledger's lock, which may be held for seconds.
    fn glance(&self) -> LedgerStatus {
        LedgerStatus::of(&self.ledger().read())
    }

    /// Whether reads need a token, as in a jointly founded cluster. A node knows this before it has applied the genesis.
    fn is_private(&self) -> bool {
        self.ledger().read().access().is_joint()
    }

    /// Loads an epoch into the read cache if it is archived. It may be evicted again later.
    fn readable(&self, epoch: Epoch) -> BoxFuture<'_, Result<(), RequestError>>;

    /// [`Ledger::exchanged`] for an epoch that may be archived, reading only the data needed. `None` if it can't be read.
    fn exchanged<'a>(&'a self, _epoch: Epoch, _asset: &'a AssetId) -> BoxFuture<'a, Option<(i128, i128)>> {
        Box::pin(std::future::ready(None))
    }

    /// The proof of an asset's bill at the ledger's present state, confirmed by the voters that respond. Without an archive and
    /// peers, it is read from the ledger and stays unconfirmed.
    fn bill(
        &self,
        asset: AssetId,
        period: Period,
    ) -> BoxFuture<'_, Result<Result<Proof, TooLarge>, RequestError>> {
        let ledger = self.ledger().read();
        let proof = Draft::of_resident(&ledger, Query::now(&ledger, asset, period));
        Box::pin(std::future::ready(
            proof.transpose().ok_or(RequestError::NoLeader),
        ))
    }

    /// Those of the assets' epochs in which their positions rest on estimated meter values.
    #[doc(hidden)]
    fn estimated<'a>(&'a self, asked: &'a AssetEpochs) -> BoxFuture<'a, Result<AssetEpochs, RequestError>> {
        let found = estimates::of_resident(&self.ledger().read(), asked);
        Box::pin(std::future::ready(Ok(found)))
    }

    /// Reads the epochs for the diagnosis of a bill.
    #[doc(hidden)]
    fn observe<'a>(&'a self, observations: &'a mut Observations) -> BoxFuture<'a, Result<(), RequestError>> {
        observations.add_all_resident(&self.ledger().read());
        Box::pin(std::future::ready(Ok(())))
    }

    /// The meters' own statements in an archived epoch, in booking order. `None` if they are to be read from the ledger instead.
    #[doc(hidden)]
    fn archived_values<'a>(
        &'a self,
        _epoch: Epoch,
        _meters: &'a BTreeSet<AssetId>,
    ) -> BoxFuture<'a, Result<Option<Vec<Statement>>, RequestError>> {
        Box::pin(std::future::ready(Ok(None)))
    }

    /// Starts or polls a community's billing run; the voters sign a final one. Without an archive and peers, it is computed at once
    /// from the ledger, and only this node signs.
    #[doc(hidden)]
    fn billing_run(
        &self,
        query: community::Query,
        is_final: bool,
    ) -> BoxFuture<'_, Result<RunStatus, RunError>> {
        let resident = Resident(self.ledger().read().read_copy());
        Box::pin(async move {
            let computed = community::compute(&resident, &query, &Progress::default(), || ()).await?;
            let signatures = computed.signable().filter(|_| is_final).map(|run| {
                let message = run.header().signed_bytes(resident.0.cluster(), &query.community);
                [(self.node_key(), self.sign(&message))].into()
            });
            Ok(RunStatus::Finished(Arc::new(Finished { computed, signatures })))
        })
    }

    /// The chunk of the kept log with this number; `None` after the last, and if the cluster keeps no log.
    fn kept_log(&self, _chunk: usize) -> BoxFuture<'_, Result<Option<Part>, RequestError>> {
        Box::pin(std::future::ready(Ok(None)))
    }

    /// The node's event stream; empty by default.
    fn events(&self) -> Events {
        let events = Events::default();
        events.end();
        events
    }

    /// The channel to the parent process, if fault injection is enabled.
    fn parent(&self) -> Option<&ParentChannel> {
        None
    }

    /// The generation of the cluster that this node belongs to.
    fn lineage(&self) -> Lineage {
        Lineage::default()
    }

    /// Messages for the operator; the node keeps working.
    fn notices(&self) -> Vec<String> {
        Vec::new()
    }

    /// The timestamp that an entry would get now. An idle ledger's time lags behind it.
    fn clock(&self) -> Timestamp {
        self.glance().now
    }

    /// The status of the archive.
    fn archive(&self) -> ArchiveStatus;

    /// The node's status. Cheap and non-blocking.
    fn status(&self) -> NodeStatus;

    /// The node's view of members, keys and clocks. Doesn't wait for the ledger.
    fn health(&self) -> Health {
        Health::default()
    }

    /// The members that only dial out, each with its `cluster.status` as JSON if it is another node and has answered.
    #[doc(hidden)]
    fn dial_outs(&self) -> BoxFuture<'_, BTreeMap<NodeId, Option<Bytes>>> {
        Box::pin(std::future::ready(BTreeMap::new()))
    }

    /// Whether this node's actors verified the block of entry `index` and this node signed its header. Waits for up to about a
    /// second. Returns `false` on timeout, and immediately if an alarm is raised.
    fn signed(&self, index: u64) -> BoxFuture<'_, bool>;

    /// Like `signed`, but without waiting. Must not be called with the ledger locked.
    fn has_signed(&self, index: u64) -> bool;

    /// Whether the local ledger has a quorum of signatures for the block of entry `index`. Waits for up to a few seconds.
    fn certified(&self, index: u64) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            let ledger = self.ledger().read();
            ledger.block(index).is_some_and(|block| block.certified)
        })
    }

    /// Executes an admin command at most once. Its signature, target node and time have already been checked.
    fn obey(&self, order: AdminCommand) -> BoxFuture<'_, Result<AdminOutcome, AdminError>>;

    /// The key with which this node signs.
    fn node_key(&self) -> PublicKey;

    /// Signs a message with the node's key: its own reader token, or a seal's token once [`Backend::signed`] has returned `true`.
    fn sign(&self, message: &[u8]) -> Signature;

    /// 128 random bits, for ids that the HTTP layer generates.
    fn nonce(&self) -> Nonce;
}

/// The result of a submitted action.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Receipt {
    /// The index of the log entry that contains the request.
    pub index: u64,
    /// The zero-based index of the request's envelope in that entry.
    pub position: u32,
    /// The ledger's outcome, which may be a refusal.
    pub outcome: Outcome,
    /// Whether the request was a retry and had no further effect.
    pub duplicate: bool,
    /// The ledger's time after the entry.
    pub now: Timestamp,
}

/// Why a request has no receipt.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RequestError {
    /// No leader is known or reachable. The request had no effect.
    #[error(
        "no leader is known: too few nodes are reachable, or an election is in progress; reads with consistency=local still work"
    )]
    NoLeader,
    /// The node is overloaded. The request had no effect.
    #[error("too many requests are in flight")]
    Busy {
        /// The time to wait before retrying.
        retry_after: Duration,
    },
    /// The signer has exceeded a rate limit. The request had no effect.
    #[error("{why}")]
    RateLimited {
        /// The limit and the remedy.
        why: String,
        /// The time to wait before retrying.
        retry_after: Duration,
    },
    /// The cluster takes no new data, because its nodes are low on disk space or memory. The request had no effect.
    #[error("{why}")]
    LowResources {
        /// The nodes, what they lack, and the remedy.
        why: String,
    },
    /// The request may take effect, now or later. A retry with the same nonce returns the outcome.
    #[error("the outcome is unknown: it may still take effect")]
    Unknown,
    /// This node's recomputation differs from its ledger. The request had no effect.
    #[error("this node has an alarm: {reason}")]
    Alarmed {
        /// The reason for the alarm.
        reason: String,
    },
    /// The cluster accepts no unsigned requests, or this node lacks the key to sign them. The request had no effect.
    #[error(
        "unsigned requests are disabled: the cluster accepts only signed envelopes, or the node has no gateway.key; sign with your key \
         (`--key FILE`, or GRIDSEAL_KEY), or send an envelope to envelope.submit"
    )]
    UnsignedRefused,
    /// The request exceeds the maximum size of a log entry. It had no effect.
    #[error("the action is too large for a log entry")]
    TooLarge,
    /// The request needs more archived epochs than one request may load. It had no effect.
    #[error("the request touches {needed} archived epochs, and the limit is {most}; send it in parts")]
    TooManyArchived {
        /// The number of archived epochs that the request touches.
        needed: usize,
        /// The maximum number per request.
        most: usize,
    },
    /// There is no memory for the archived epochs that the request needs, because other epochs can't be evicted or other requests
    /// have used up the budget. The request had no effect.
    #[error(
        "no memory to load an archived epoch; retry after late values have been corrected or other requests for archived epochs have \
         finished"
    )]
    ArchiveBusy {
        /// The time to wait before retrying.
        retry_after: Duration,
    },
    /// The data is in a corrupt or missing file, which the node is fetching from its peers.
    #[error("{why}")]
    Damaged {
        /// The file's name and a description of the error.
        why: String,
    },
    /// The node is shutting down. The request had no effect.
    #[error("the node is shutting down")]
    Stopping,
    /// This node was removed from the cluster. The request had no effect.
    #[error(
        "this node was removed from the cluster: use another node, stop this one and delete it from the cluster files"
    )]
    Removed,
    /// This node's disk hangs, so it can neither lead nor follow. The request had no effect.
    #[error("this node's disk hangs: use another node; reads with consistency=local may still work")]
    DiskHung,
    /// The leader refused to propose this membership change. The request had no effect.
    #[error(transparent)]
    ChangeRefused(ChangeRefusal),
    /// Some members run a build that can't read the action's log entry. The request had no effect.
    #[error(
        "nodes {nodes:?} run an older build that can't read this action; upgrade them. A batch can instead be sent one by one \
         with asset.upsert and contract.add"
    )]
    MemberTooOld {
        /// The ids of the affected members.
        nodes: Vec<NodeId>,
    },
    /// Members that may run an older build don't respond; another node may know their build. The request had no effect.
    #[error(
        "nodes {nodes:?} don't respond and may run an older build that can't read this action; start them once, or remove them. \
         A batch can instead be sent one by one with asset.upsert and contract.add"
    )]
    MemberVersionUnknown {
        /// The ids of the affected members.
        nodes: Vec<NodeId>,
    },
}

/// Why a membership change is not proposed. Nodes send this to each other: add variants at the end only.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum ChangeRefusal {
    /// The change would leave the cluster without a responding majority.
    #[error(
        "this change would stop the cluster: the voters would be {voters:?}, and without {silent:?} they have no responding majority; \
         check the id, and first start or remove the nodes that don't respond"
    )]
    NoMajorityLeft {
        /// The voters after the change.
        voters: Vec<NodeId>,
        /// The voters that don't respond, or haven't caught up.
        silent: Vec<NodeId>,
    },
    /// Adding the node would revoke a member's key.
    #[error(
        "node {node} is already a member, with another key; give a new node an id that was never used, or replace this node's key with \
         `gridseal member key`"
    )]
    NodeExists {
        /// The id of the existing member.
        node: NodeId,
    },
    /// There is no such member.
    #[error(
        "there is no node {node}; `gridseal member list` shows the members, and `gridseal member add` adds one"
    )]
    UnknownNode {
        /// The unknown node id.
        node: NodeId,
    },
    /// The address can't be dialled.
    #[error("the address of node {node} is not of the form host:port")]
    BadAddress {
        /// The id of the node with the invalid address.
        node: NodeId,
    },
}

/// A node's view of members, keys and clocks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Health {
    /// Whether this node was removed from the cluster.
    pub removed: bool,
    /// Whether Raft is in the middle of a membership change, which still needs a majority of the former voters.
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
    /// Whether this node takes no part in elections yet, because its disk is a copy or has lost data.
    pub(crate) is_quarantined: bool,
    /// Whether that is because it has lost data.
    pub(crate) has_lost_data: bool,
    /// The number of damaged or missing archive files that no other node has supplied.
    pub(crate) unrepaired_files: u64,
    /// The number of elections that this node saw in the last ten minutes.
    pub recent_elections: usize,
    /// The `[timing]` settings that this node runs with.
    pub timing: Timing,
    /// Why the cluster takes no new values, if so.
    pub refusing_values: Option<String>,
    /// The number of refusals by key and error code.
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
    /// The signatures that the newest block lacks.
    pub(crate) awaited_certificate: Option<AwaitedCertificate>,
    /// The cluster's id according to this node's genesis file.
    pub(crate) configured_cluster: Option<ledger::ClusterId>,
    /// The API addresses of the members that the cluster file has gained since this node started.
    pub(crate) joined_apis: BTreeMap<NodeId, String>,
    /// The `[seal]` settings that this node runs with.
    pub sealing: Sealing,
    /// The time that a majority's clocks have reached minus the ledger's time, in milliseconds; `None` while too few are known.
    pub lag_ms: Option<i64>,
    /// This node's clock minus the time that a majority's clocks have reached, in milliseconds.
    pub skew_ms: Option<i64>,
    /// The members that keep the ledger's time from jumping: they run an older build, or were never seen to run a newer one.
    pub jump_blocked_by: Vec<NodeId>,
}

/// What has stopped replication, sealing or certification, as far as a node knows.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Stalls {
    /// On a follower: the leader whose heartbeats arrive while its entries don't, and for how long that has been so.
    pub(crate) entries: Option<(NodeId, Duration)>,
    /// An epoch that is overdue for its automatic seal.
    pub(crate) overdue_epoch: Option<Epoch>,
    /// On the leader: why the blocks of former voters can't be certified.
    pub(crate) certification: Option<String>,
}

/// The node data registered in a ledger.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Registry {
    /// The keys in force.
    pub keys: BTreeMap<NodeId, PublicKey>,
    /// Keys that can never be registered again.
    pub revoked: BTreeSet<PublicKey>,
    /// Addresses given to `member add` or `member address`.
    pub addresses: BTreeMap<NodeId, String>,
    /// Nodes that were removed.
    pub removed: BTreeSet<NodeId>,
    /// The rules in force, which the members' builds support.
    pub(crate) rules: u32,
    /// Whether the log has a replacement of a contract, which the members' builds then support.
    pub(crate) has_replacements: bool,
    /// Whether the log has switched on compact archive tables, which the members' builds then support.
    pub(crate) has_compact_archive: bool,
    /// Whether the log has a grant, an endorsement, a proposal or a sealing policy, which the members' builds then support.
    pub(crate) has_access_entries: bool,
    /// The newest rules that each node has announced.
    pub(crate) announced_rules: BTreeMap<NodeId, u32>,
    /// The keys of which a node needs one to seal automatically; `None` before the genesis, and if a sealing policy lets it use its own.
    pub(crate) sealing_keys: Option<BTreeSet<PublicKey>>,
}

impl Registry {
    pub(crate) fn of(ledger: &Ledger) -> Registry {
        let access = ledger.access();
        let has_access_entries = !access.grants().is_empty()
            || access.endorsement_count() > 0
            || access.agreements().next().is_some()
            || access.policy().is_some();
        let nodes = ledger.node_keys().keys();

        Registry {
            keys: ledger.node_keys().clone(),
            revoked: ledger.revoked_keys().clone(),
            addresses: ledger.members().joined.clone(),
            removed: ledger.members().removed.clone(),
            rules: ledger.rules(),
            has_replacements: ledger.has_replacements(),
            has_compact_archive: ledger.has_compact_archive(),
            has_access_entries,
            announced_rules: nodes.map(|node| (*node, ledger.known_rules(*node))).collect(),
            sealing_keys: (ledger.genesis().is_some() && ledger.access().policy().is_none())
                .then(|| ledger.access().gateways().clone()),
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
    /// The time since a majority of the voters last responded to this node through a leader; `None` while a majority responds.
    pub silent_for: Option<Duration>,
    /// The node's current term.
    pub term: u64,
    /// The last log index applied here.
    pub applied: u64,
    /// The last log index known to be committed.
    pub committed: u64,
    /// The index that must be applied before the node is ready: the commit index at its start, as far as it could determine. `None`
    /// until that is known.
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
        self.leader.filter(|_| self.silent_for.is_none())
    }
}

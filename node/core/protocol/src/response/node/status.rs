//! The response of `cluster.status`.

use causes::Command;
use ledger::NodeId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::certificate::AwaitedCertificate;
use crate::response::Hex;
use crate::response::books::audit::Block;

/// One node's view of itself and of the cluster.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Status {
    /// The cluster's id; zeros until the genesis is applied.
    pub cluster: Hex,
    /// The cluster's generation. Its number is 0 until the first disaster recovery.
    pub generation: Generation,
    /// Warnings for the operator; the node keeps working.
    pub notices: Vec<String>,
    /// The commands in `notices` and the status's other sentences, each as its arguments after `gridseal`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<Vec<String>>")]
    pub mentions: Vec<Command>,
    /// This node's id.
    pub node: NodeId,
    /// The leader, if this node knows one.
    #[serde(deserialize_with = "Option::deserialize")]
    pub leader: Option<NodeId>,
    /// Whether this node is in contact with a majority of the voters.
    pub majority: bool,
    /// The Raft term.
    pub term: u64,
    /// The index of the last log entry that this node has applied.
    pub applied: u64,
    /// The highest log index that this node knows to be committed.
    pub committed: u64,
    /// The members that vote.
    pub voters: Vec<NodeId>,
    /// The members that replicate the log without voting.
    pub learners: Vec<NodeId>,
    /// The ledger's running digest at `applied`; zeros where reads are private.
    pub state: Hex,
    /// The reasons why this node's results can't be trusted.
    pub alarms: Vec<String>,
    /// The reasons why this node is not ready; empty if it is.
    pub missing: Vec<String>,
    /// The newest block of seals.
    pub newest_block: Option<Block>,
    /// The rules version in force, and the support for newer ones.
    pub rules: RulesStatus,
    /// Whether this node was removed from the cluster.
    pub removed: bool,
    /// This node's signing key.
    pub key: KeyStatus,
    /// The nodes with a registered key.
    pub members: Vec<Member>,
    /// Whether a membership change is not yet committed.
    pub changing: bool,
    /// The nodes that were removed.
    pub former_members: Vec<NodeId>,
    /// When this node seals epochs by itself.
    pub seal: SealSettings,
    /// How the ledger's time and this node's clock compare with the clocks of a majority.
    pub time: TimeStatus,
    /// The number of elections that this node saw in the last ten minutes, including transfers of leadership.
    pub recent_elections: usize,
    /// This node's Raft timeouts.
    pub timing: TimingSettings,
    /// Why new values are refused for lack of disk space or memory; null if they aren't.
    pub refusing_values: Option<String>,
    /// The state of this node's machine.
    pub host: Host,
    /// The age of the oldest unfinished sync or other disk operation, in milliseconds.
    pub disk_wait_ms: u64,
    /// Whether `disk_wait_ms` has reached five seconds. The node then refuses requests and gives up
    /// leadership.
    pub disk_hung: bool,
    /// The number of voter or admin sets that lack an endorsement; `cluster.unlinked` lists them.
    pub unendorsed: usize,
    /// The work of this node's balancing actor since the process started.
    pub actors: Actors,
    /// The certification of this node's snapshots.
    pub checkpoints: Checkpoints,
    /// An epoch that has been due for its automatic seal for 30 seconds without getting one; null if there is
    /// none.
    pub overdue_epoch: Option<u64>,
    /// Whether this node is set to seal automatically, and lacks a valid gateway key to do so.
    pub needs_gateway_key: bool,
    /// Why the blocks of former voters can't be certified; null if none are waiting. Only the leader reports
    /// it.
    pub certification_blocked: Option<String>,
    /// The keys that peers presented in TLS, and that this node refuses because it doesn't know them.
    pub unknown_keys: Vec<PresentedKey>,
    /// The signatures that the newest block lacks; null if it is certified. Its certificate will also cover
    /// all earlier blocks.
    pub awaited_certificate: Option<AwaitedCertificate>,
    /// The cluster's id according to this node's genesis file. Unlike `cluster`, it is known before the first
    /// election.
    pub configured_cluster: Option<Hex>,
    /// Why this node doesn't vote until the others have a leader: it runs on a `copy` of its data, after a
    /// `loss` of some, or is `empty` and has no permit to found the cluster.
    #[schemars(extend("enum" = ["copy", "loss", "empty", null]))]
    pub quarantine: Option<String>,
    /// The number of archive files that this node has found damaged or missing, and that no other node could
    /// supply.
    pub damaged_files: u64,
    /// The name of the archive file without which this node can't apply the next log entry; null if it waits
    /// for none.
    pub awaited_file: Option<String>,
    /// When this node last finished checking its archive and its snapshot for damage, in milliseconds since
    /// 1970; null until the first check after its start has ended.
    pub storage_checked_at: Option<u64>,
    /// The last entry of this node's log, which may be uncommitted.
    pub last_entry: LastEntry,
    /// The IANA name of the cluster's time zone, in which commands read dates; null if this node has none.
    pub time_zone: Option<String>,
    /// The progress of the change to TLS between hosts; null unless this node runs with `peers = "preferred"`,
    /// and its cluster file doesn't accept `plain-text`.
    pub tls_rollout: Option<TlsRollout>,
}

/// The state of a node that prefers TLS, but still lets other hosts connect without it.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TlsRollout {
    /// The members whose newest connection with this node is in plain text.
    pub plain_peers: Vec<NodeId>,
}

impl Status {
    /// Whether the node says that it is ready.
    pub fn is_ready(&self) -> bool {
        self.missing.is_empty()
    }

    /// Whether the node considers itself the leader.
    pub fn leads(&self) -> bool {
        self.leader == Some(self.node)
    }

    /// What this node knows about a member.
    pub fn member(&self, node: NodeId) -> Option<&Member> {
        self.members.iter().find(|member| member.node == node)
    }

    /// The rules version in force.
    pub fn rules_in_force(&self) -> u32 {
        self.rules.in_force
    }
}

/// The end of a node's log. Of two logs, the newer one has the higher term, or else the higher index. Both
/// are 0 for an empty log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct LastEntry {
    /// The term of the leader that created the entry.
    pub term: u64,
    /// The entry's log index.
    pub index: u64,
}

/// A period of a cluster's history between two disaster recoveries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct Generation {
    /// The number of recoveries so far.
    pub number: u32,
    /// The generation's id.
    pub id: Hex,
}

/// The rules version in force, and the support for newer ones.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct RulesStatus {
    /// The version in force.
    pub in_force: u32,
    /// The newest version that this node supports.
    pub newest: u32,
    /// The voters that haven't announced support for `newest`.
    pub unknown_to: Vec<NodeId>,
    /// Present in a private cluster whose rules let a key guess values that it may not read.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub guessable_values: bool,
}

/// A node's signing key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct KeyStatus {
    /// The public key in base64url.
    pub x: String,
    /// Whether the cluster has revoked the key.
    pub revoked: bool,
}

/// A key that a peer presented.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct PresentedKey {
    /// The node that the peer claimed to be.
    pub node: NodeId,
    /// The public key in base64url.
    pub key: String,
}

/// A member of the cluster, as the responding node sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct Member {
    /// The member's id.
    pub node: NodeId,
    /// Its registered public key in base64url.
    pub key: String,
    /// Its registered address for other nodes.
    #[serde(deserialize_with = "Option::deserialize")]
    pub peer: Option<String>,
    /// Why this node can't reach it; null if it can.
    #[serde(deserialize_with = "Option::deserialize")]
    pub unreachable: Option<String>,
    /// The round-trip time from this node as of the member's last response, in milliseconds, rounded up.
    pub round_trip_ms: Option<u64>,
    /// How far its clock is ahead of this node's, in milliseconds; null without a recent response.
    pub clock_ahead_ms: Option<i64>,
    /// Whether it last answered with a release that is too old to be a member of this cluster.
    pub too_old: bool,
}

/// When a node seals epochs by itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct SealSettings {
    /// Whether due epochs are sealed automatically.
    pub auto: bool,
    /// An epoch is due this many epochs after its end.
    pub grace_epochs: u64,
}

/// Offsets from the time that the clocks of a majority have reached.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct TimeStatus {
    /// How far the ledger's time is behind, in milliseconds.
    #[serde(deserialize_with = "Option::deserialize")]
    pub lag_ms: Option<i64>,
    /// How far this node's clock is ahead, in milliseconds.
    #[serde(deserialize_with = "Option::deserialize")]
    pub skew_ms: Option<i64>,
    /// Always empty: no node keeps the ledger's time from jumping ahead.
    pub jump_blocked_by: Vec<NodeId>,
}

/// A node's Raft timeouts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct TimingSettings {
    /// The interval between heartbeats, in milliseconds.
    pub heartbeat_ms: u64,
    /// The shortest election timeout, in milliseconds.
    pub election_min_ms: u64,
    /// The longest election timeout, in milliseconds.
    pub election_max_ms: u64,
}

/// The state of a node's machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct Host {
    /// The disk space available to the node in its data directory, in bytes.
    #[serde(deserialize_with = "Option::deserialize")]
    pub disk_free_bytes: Option<u64>,
    /// The memory available to the node on its machine and in its control group, in bytes.
    pub memory_free_bytes: Option<u64>,
    /// The resource of which the node has only its reserve left, if any.
    #[schemars(extend("enum" = ["disk", "memory", null]))]
    pub low_on: Option<String>,
    /// The expiry time of the node's HTTPS certificate, in Unix milliseconds.
    #[serde(deserialize_with = "Option::deserialize")]
    pub certificate_expires: Option<u64>,
    /// The number of log lines that were dropped because standard error was blocked.
    pub dropped_log_lines: u64,
}

/// The work of a node's balancing actor since the process started.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct Actors {
    /// The number of seals that it recomputed and found equal to the ledger's.
    pub seals: u64,
    /// The number of market clearings that it recomputed and found equal to the ledger's.
    pub clearings: u64,
    /// The number of applied log entries that the node's actors haven't finished.
    pub lag: u64,
    /// False once a result has differed from the ledger's. The node then has an alarm and signs nothing.
    pub matched: bool,
    /// The log index of that result.
    #[serde(deserialize_with = "Option::deserialize")]
    pub mismatch_at: Option<u64>,
}

/// The certification of a node's snapshots.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct Checkpoints {
    /// Whether the rules in force require certified snapshots.
    pub required: bool,
    /// The log index of the newest certified one.
    #[serde(deserialize_with = "Option::deserialize")]
    pub certified: Option<u64>,
    /// The microseconds that the last checkpoint took to capture and hash; 0 before the first.
    pub digest_us: u64,
    /// Why a snapshot has been waiting for more than ten seconds. The log grows meanwhile.
    #[serde(deserialize_with = "Option::deserialize")]
    pub problem: Option<String>,
    /// The number of peers' snapshots and files refused since the process started. `notices` names the
    /// senders.
    pub refused: u64,
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// The fields that release 0.13.0 sends, without those that may be left out.
    fn minimal() -> Value {
        serde_json::from_str(include_str!("minimal_status.json")).expect("JSON")
    }

    #[test]
    fn the_status_of_the_oldest_supported_release_is_readable() {
        let status = Status::deserialize(minimal()).expect("a status");
        assert!(status.leads() && status.is_ready());
    }

    #[test]
    fn a_field_that_every_supported_release_sends_is_required() {
        for name in minimal().as_object().expect("an object").keys() {
            let mut status = minimal();
            status.as_object_mut().expect("an object").remove(name);
            assert!(Status::deserialize(status).is_err(), "{name}");
        }
    }

    #[test]
    fn unknown_fields_and_resources_of_a_newer_build_are_accepted() {
        let mut status = minimal();
        status["uptime_ms"] = json!(5);
        status["host"]["low_on"] = json!("inodes");
        let host = Status::deserialize(status).expect("a status").host;
        assert_eq!(host.low_on.as_deref(), Some("inodes"));
    }
}

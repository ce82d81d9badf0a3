//! A replica's configuration, which is fixed while it runs.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

/// The peers' shared secret. It is never logged or sent.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Secret(pub [u8; 32]);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(…)")
    }
}

/// A replica's settings. [`Config::new`] fills in defaults that suit three nodes on one busy machine as well
/// as five on a local network.
#[derive(Debug, Clone)]
pub struct Config {
    /// This node's id within the group. An id is permanently tied to one disk: a node that lost its disk must
    /// rejoin with a new id, because it may have lost the record of a vote.
    pub node_id: u64,
    /// The group's identity. Peers, segments and snapshots of another group are refused.
    pub cluster_id: [u8; 32],
    /// Peers must prove that they know this secret. The default, all zeros, gives no protection.
    pub secret: Secret,
    /// The address to listen on for peers, in the format of [`crate::Network::listen`] (`host:port` for TCP;
    /// port 0 picks a free one, see [`crate::Replica::listen_addr`]).
    pub listen: String,
    /// Overrides for the peer addresses in the log. The log has the addresses with which the group was
    /// formed, and a voter's address can't be changed there.
    pub addresses: BTreeMap<u64, String>,
    /// The seed of all of this replica's randomness (election timeouts, the id of a new disk). In production,
    /// draw it from the operating system, separately for each node and each start: nodes with equal seeds
    /// would time out together, and an emptied disk would get the id of the one it replaces.
    pub seed: u64,
    /// The heartbeat interval, election timeouts and deadlines.
    pub timing: Timing,
    /// The policy for taking snapshots and retaining the log that they cover.
    pub snapshots: SnapshotPolicy,
    /// The size limits of the log on disk and in memory.
    pub log: LogPolicy,
}

impl Config {
    /// A configuration with the defaults of [`Timing`], [`SnapshotPolicy`] and [`LogPolicy`].
    pub fn new(node_id: u64, cluster_id: [u8; 32], listen: impl Into<String>, seed: u64) -> Self {
        Config {
            node_id,
            cluster_id,
            secret: Secret([0; 32]),
            listen: listen.into(),
            addresses: BTreeMap::new(),
            seed,
            timing: Timing::default(),
            snapshots: SnapshotPolicy::default(),
            log: LogPolicy::default(),
        }
    }

    /// Validates the settings and converts them to openraft's.
    pub(crate) fn to_openraft(&self) -> Result<openraft::Config, String> {
        let Timing {
            heartbeat,
            election_min,
            election_max,
            ..
        } = self.timing;
        let millis = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
        if heartbeat < Duration::from_millis(5) {
            return Err(format!(
                "a heartbeat of {heartbeat:?} is too short; the minimum is 5 ms"
            ));
        }
        if self.log.max_payload_bytes > 256 << 20 || self.log.max_batch_bytes > 256 << 20 {
            return Err("payloads and batches are limited to 256 MiB".into());
        }
        if self.log.segment_bytes < 4 << 10 {
            return Err(format!(
                "a log segment of {} bytes is too small; the minimum is 4 KiB",
                self.log.segment_bytes
            ));
        }
        let snapshot_policy = match self.snapshots.every_entries {
            0 => openraft::SnapshotPolicy::Never,
            every => openraft::SnapshotPolicy::LogsSinceLast(every),
        };
        let config = openraft::Config {
            heartbeat_interval: millis(heartbeat),
            election_timeout_min: millis(election_min),
            election_timeout_max: millis(election_max),
            snapshot_policy,
            // Disable openraft's own purging; our supervisor decides how much log to keep.
            max_in_snapshot_log_to_keep: u64::MAX,
            max_payload_entries: 1024,
            // Each range that commits while the state machine is blocked takes a slot. If the queue fills,
            // openraft stops handling heartbeats.
            state_machine_channel_size: Some(1 << 16),
            // openraft uses this only when a caller waits for a learner to catch up, which we never do.
            replication_lag_threshold: u64::MAX,
            install_snapshot_timeout: millis(self.timing.snapshot_chunk),
            backoff: Some("50ms 100ms 200ms ...1s".into()),
            // With pre-vote, a node that can't win an election doesn't raise the term and depose a working
            // leader.
            enable_pre_vote: Some(true),
            // Otherwise a restarted leader would campaign at once, without a pre-vote and even in quarantine.
            enable_leader_restore: Some(false),
            ..openraft::Config::default()
        };
        config.validate().map_err(|e| e.to_string())
    }
}

/// The heartbeat interval, election timeouts and deadlines.
///
/// A follower honours its leader's lease for `election_max` after the last message, and starts an election
/// after a further `election_min..election_max` of silence. An unresponsive leader is therefore replaced
/// after about twice `election_max`, and one that stalls for less than `election_max + election_min` remains
/// leader. If the leader's process exits, its port refuses connections and it is replaced immediately. A
/// leader that has had no response from a majority for three times `election_max` stops sending heartbeats,
/// in case some followers still receive them.
///
/// Slow syncs, such as 50 ms, have no effect: a request resets the timer when it arrives, not when it is on
/// disk.
#[derive(Debug, Clone)]
pub struct Timing {
    /// The leader's heartbeat interval. Default 50 ms.
    pub heartbeat: Duration,
    /// The minimum election timeout, which starts after a lease of `election_max`. Default 250 ms.
    pub election_min: Duration,
    /// The maximum election timeout, and the length of the leader's lease. Default 350 ms.
    pub election_max: Duration,
    /// The timeout for connecting, including the handshake. Default 500 ms.
    pub connect: Duration,
    /// The timeout for a vote and for the oldest outstanding append, including the peer's sync but not the
    /// transmission. Default 2 s, to allow for slow disks; failures are detected by heartbeats.
    pub append: Duration,
    /// The timeout for sending one snapshot chunk, and for installing after the last. Default 10 s.
    pub snapshot_chunk: Duration,
    /// The timeout after which [`crate::Replica::propose`] returns `Unknown`. Default 5 s.
    pub propose: Duration,
    /// The timeout of [`crate::Replica::read_barrier`]. Default 2 s.
    pub read: Duration,
}

impl Timing {
    /// Derives the deadlines from the heartbeat interval, which must exceed the longest round trip. None is
    /// shorter than its default.
    pub fn new(heartbeat: Duration, election_min: Duration, election_max: Duration) -> Timing {
        let base = Timing {
            heartbeat,
            election_min,
            election_max,
            ..Timing::default()
        };
        let round_trip = base.round_trip();
        Timing {
            // Six round trips cover a name lookup, TCP, TLS, the hello and a retransmission.
            connect: base.connect.max(6 * round_trip),
            append: base.append.max(8 * round_trip),
            snapshot_chunk: base.snapshot_chunk.max(40 * round_trip),
            propose: base.propose.max(25 * round_trip),
            read: base.read.max(4 * round_trip),
            ..base
        }
    }

    /// The extra time allowed for sending `bytes`. Even with packet loss, TCP moves about 32 KiB per
    /// heartbeat interval.
    pub fn transfer(&self, bytes: usize) -> Duration {
        self.round_trip() * u32::try_from(bytes / (32 << 10)).unwrap_or(u32::MAX)
    }

    /// The longest round trip to allow for.
    fn round_trip(&self) -> Duration {
        self.heartbeat.min(Duration::from_secs(2))
    }
}

impl Default for Timing {
    fn default() -> Self {
        Timing {
            heartbeat: Duration::from_millis(50),
            election_min: Duration::from_millis(250),
            election_max: Duration::from_millis(350),
            connect: Duration::from_millis(500),
            append: Duration::from_secs(2),
            snapshot_chunk: Duration::from_secs(10),
            propose: Duration::from_secs(5),
            read: Duration::from_secs(2),
        }
    }
}

/// The policy for taking snapshots and retaining the log that they cover.
///
/// A snapshot is taken as soon as *either* bound is reached since the last one. Log is purged only when the
/// snapshot that covers it is durable; a follower that needs purged log catches up by snapshot.
#[derive(Debug, Clone)]
pub struct SnapshotPolicy {
    /// The number of applied entries that triggers the next snapshot. Default 20,000. 0 disables this
    /// trigger.
    pub every_entries: u64,
    /// The applied payload bytes that trigger the next snapshot. Half the last snapshot's size is used if
    /// that is more, so that snapshots write at most twice as much as the log. Default 256 MiB. 0 disables
    /// this trigger.
    pub every_bytes: u64,
    /// The number of entries retained after a snapshot covers them, so that a briefly absent follower needs
    /// no snapshot. Default 2,000.
    pub keep_entries: u64,
    /// The maximum payload size of the retained entries in bytes, regardless of their number. Default 256
    /// MiB. Up to four times as much is retained for a follower that is lagging or receiving a snapshot.
    pub keep_bytes: usize,
    /// The size of a snapshot chunk on the wire, in bytes. Default 256 KiB.
    pub chunk_bytes: usize,
}

impl Default for SnapshotPolicy {
    fn default() -> Self {
        SnapshotPolicy {
            every_entries: 20_000,
            every_bytes: 256 << 20,
            keep_entries: 2_000,
            keep_bytes: 256 << 20,
            chunk_bytes: 256 << 10,
        }
    }
}

/// The size limits of the log on disk and in memory.
#[derive(Debug, Clone)]
pub struct LogPolicy {
    /// The size of a preallocated segment file, in bytes. A larger entry gets its own segment. Default 16
    /// MiB.
    pub segment_bytes: u64,
    /// The payload size of the entries cached for replication and apply, in bytes. Older entries are read
    /// back from their segments. Default 16 MiB.
    pub cache_bytes: usize,
    /// The maximum payload size that [`crate::Replica::propose`] accepts, in bytes. Default 8 MiB.
    pub max_payload_bytes: usize,
    /// The maximum payload size of one append to a peer, and of one batch for the state machine, in bytes. A
    /// larger entry is sent on its own. Default 2 MiB.
    pub max_batch_bytes: usize,
}

impl Default for LogPolicy {
    fn default() -> Self {
        LogPolicy {
            segment_bytes: 16 << 20,
            cache_bytes: 16 << 20,
            max_payload_bytes: 8 << 20,
            max_batch_bytes: 2 << 20,
        }
    }
}

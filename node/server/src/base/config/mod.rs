//! The cluster file: nodes, timeouts and limits.
//!
//! [`Cluster::parse`] refuses an invalid file and names the file, line, field and expected value. Unknown keys are errors, so a
//! misspelt option never falls back to its default. Everything but the nodes has a default; `node/server/cluster.toml` lists all
//! options and is built into the binary ([`Cluster::shipped`]).
//!
//! Keys have their own files ([`crate::keys::identity`]). No option affects what the ledger computes, except `epoch_ms` and
//! `development`, which the genesis fixes.

mod file;
mod timing;
mod tls;

pub use self::file::check_address;
pub use self::tls::{HttpsFiles, PeerTlsMode, Tls, api_url, split_scheme};

use std::fmt;
use std::path::Path;

use ledger::state::archive::{EvictionPolicy, MemoryUsage};
use serde::Deserialize;

/// The text of the cluster file that ships with the product.
pub const SHIPPED: &str = include_str!("../../../cluster.toml");

/// The built-in configuration's name in messages.
const BUILT_IN: &str = "built-in cluster.toml";

/// A validated cluster file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cluster {
    /// Where it was read from, for messages.
    pub source: String,
    /// Length of an epoch, milliseconds; fixed by the genesis.
    pub epoch_ms: u64,
    /// Whether the gateways share one key with every role; fixed by the genesis.
    pub development: bool,
    /// The nodes, by ascending id; ids and addresses are unique, and there is at least one node.
    pub nodes: Vec<Member>,
    /// Timeouts and intervals.
    pub timing: Timing,
    /// The replicated log.
    pub log: Log,
    /// Request limits.
    pub limits: Limits,
    /// Sealing by the scheduler.
    pub seal: Sealing,
    /// When epochs move to the archive.
    pub archive: Archiving,
}

/// One node of the cluster file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    /// Its id, from 1.
    pub id: u64,
    /// `host:port` or `https://host:port` where clients reach its HTTP API.
    pub api: String,
    /// `host:port` where the other nodes reach it.
    pub peer: String,
    /// The HTTP listen address, as `host:port`. Defaults to `api`.
    pub bind_api: String,
    /// The peer listen address, as `host:port`. Defaults to `peer`.
    pub bind_peer: String,
    /// Whether it is a founder, named in the genesis. Others joined later.
    pub genesis: bool,
}

/// Timeouts and intervals, in milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Timing {
    /// Time between two heartbeats of the leader.
    pub heartbeat_ms: u64,
    /// Least time without a heartbeat after which a follower stands for election.
    pub election_min_ms: u64,
    /// The maximum election timeout.
    pub election_max_ms: u64,
    /// How long a request waits for its outcome before the answer is "unknown" (504).
    pub request_ms: u64,
}

/// The replicated log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Log {
    /// Entries between two snapshots.
    pub snapshot_after_entries: u64,
    /// Bytes of entries between two snapshots, unless the last snapshot was larger; whichever comes first.
    pub snapshot_after_bytes: u64,
    /// Entries kept behind a snapshot.
    pub keep_entries: u64,
    /// Bytes of entries kept behind a snapshot, at most.
    pub keep_bytes: u64,
    /// Size of a preallocated log file, bytes.
    pub segment_bytes: u64,
    /// Bytes of entries that go to another node at once, and that are applied at once. A larger entry goes alone.
    pub batch_bytes: usize,
}

/// Limits per request and across all requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Limits {
    /// Largest request body, bytes.
    pub body_bytes: usize,
    /// Most settlements in one request.
    pub batch: usize,
    /// Most requests waiting for their outcome on one node.
    pub pending: usize,
    /// The memory budget of all requests in flight, in bytes.
    pub memory_bytes: usize,
}

/// Sealing by the scheduler.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Sealing {
    /// Whether the leader seals every epoch that is over.
    pub auto: bool,
    /// Whole epochs it waits after an epoch's end.
    pub grace_epochs: u64,
}

/// The `[actors]` table. It is read apart from [`Cluster`], whose fields are fixed for programs that construct one.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Actors {
    /// Balancing actors per node; 0 means one per core, at most four.
    pub balancing: usize,
}

impl Actors {
    /// Reads the table from a cluster file.
    ///
    /// # Errors
    /// As [`Cluster::read`].
    pub fn read(path: &Path) -> Result<Self, ConfigError> {
        Self::parse(&path.display().to_string(), &read_text(path)?)
    }
}

impl Tls {
    /// Reads the settings from a cluster file. Paths in it are relative to its directory.
    ///
    /// # Errors
    /// As [`Cluster::read`].
    pub fn read(path: &Path) -> Result<Self, ConfigError> {
        Ok(Self::parse(&path.display().to_string(), &read_text(path)?)?.beside(path))
    }
}

fn read_text(path: &Path) -> Result<String, ConfigError> {
    std::fs::read_to_string(path).map_err(|error| ConfigError {
        file: path.display().to_string(),
        line: 0,
        field: String::new(),
        message: format!("can't be read: {error}"),
    })
}

/// When epochs move from memory to the archive.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Archiving {
    /// Sealed epochs older than this many are archived.
    pub after_epochs: u64,
    /// The oldest epochs are also archived while more than this many seals are in memory, or will be once a large epoch is
    /// sealed.
    pub keep_seals: usize,
    /// And the oldest, while more statements of sealed epochs than this are in memory.
    pub keep_statements: usize,
    /// Entries wait to be applied while more seals than this are in memory and some can go,
    pub most_seals: usize,
    /// or more statements of sealed epochs.
    pub most_statements: usize,
    /// Statements of archived epochs that stay in memory for the next reader; one epoch does, however many it has.
    pub cache_statements: usize,
}

impl Archiving {
    /// The same in the ledger's words.
    pub fn policy(&self) -> EvictionPolicy {
        EvictionPolicy {
            after_epochs: self.after_epochs,
            keep_seals: self.keep_seals,
            keep_statements: self.keep_statements,
        }
    }

    /// Whether archiving should no longer give way to what else is done: it is a quarter of the way from what is kept to
    /// the most there may be.
    pub(crate) fn is_late(&self, held: MemoryUsage) -> bool {
        let late = |keep: usize, most: usize| keep + most.saturating_sub(keep) / 4;
        held.exceeds(
            late(self.keep_seals, self.most_seals),
            late(self.keep_statements, self.most_statements),
        )
    }

    /// Whether nothing should be added before something has gone.
    pub(crate) fn is_full(&self, held: MemoryUsage) -> bool {
        held.exceeds(self.most_seals, self.most_statements)
    }

    /// Whether nothing should come back into memory for late values before some have been corrected. Room for as much as
    /// is kept by default there is on any machine.
    pub(crate) fn is_full_of_late(&self, held: MemoryUsage) -> bool {
        let least = Self::default();
        held.exceeds(
            self.most_seals.max(least.keep_seals),
            self.most_statements.max(least.keep_statements),
        )
    }
}

impl Default for Archiving {
    fn default() -> Self {
        Self {
            after_epochs: 96,
            keep_seals: 150_000,
            keep_statements: 1_000_000,
            most_seals: 450_000,
            most_statements: 3_000_000,
            cache_statements: 300_000,
        }
    }
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            heartbeat_ms: 50,
            election_min_ms: 250,
            election_max_ms: 350,
            request_ms: 10_000,
        }
    }
}

impl Default for Log {
    fn default() -> Self {
        Self {
            snapshot_after_entries: 10_000,
            snapshot_after_bytes: 32 << 20,
            keep_entries: 2_000,
            keep_bytes: 256 << 20,
            segment_bytes: 32 << 20,
            batch_bytes: 2 << 20,
        }
    }
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            body_bytes: 8 << 20,
            batch: 10_000,
            pending: 4_096,
            memory_bytes: 256 << 20,
        }
    }
}

impl Default for Sealing {
    fn default() -> Self {
        Self {
            auto: false,
            grace_epochs: 1,
        }
    }
}

/// What is wrong with a cluster file, and where.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub struct ConfigError {
    /// The file, or "built-in cluster.toml".
    pub file: String,
    /// The line, from 1; 0 where the file could not be read at all.
    pub line: usize,
    /// The field, as `timing.heartbeat_ms` or `node[2].api`; empty where no one field is to blame.
    pub field: String,
    /// What was expected, and what was found.
    pub message: String,
}

impl fmt::Display for ConfigError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.file)?;
        if self.line > 0 {
            write!(f, ":{}", self.line)?;
        }
        if !self.field.is_empty() {
            write!(f, ": {}", self.field)?;
        }
        write!(f, ": {}", self.message)
    }
}

impl Cluster {
    /// Reads and checks a cluster file.
    ///
    /// # Errors
    /// If it can't be read, or as [`Cluster::parse`].
    pub fn read(path: &Path) -> Result<Self, ConfigError> {
        Self::parse(&path.display().to_string(), &read_text(path)?)
    }

    /// The cluster that ships with the product: three nodes on this machine.
    #[must_use]
    pub fn shipped() -> Self {
        #[expect(clippy::expect_used, reason = "a test parses the very same constant")]
        Self::parse(BUILT_IN, SHIPPED).expect("the built-in cluster file is valid")
    }

    /// Whether it is the built-in one.
    #[must_use]
    pub fn is_shipped(&self) -> bool {
        self.source == BUILT_IN
    }

    /// The node with that id.
    #[must_use]
    pub fn node(&self, id: u64) -> Option<&Member> {
        self.nodes.iter().find(|node| node.id == id)
    }

    /// Ids of the founders, ascending.
    pub fn founders(&self) -> impl Iterator<Item = u64> + '_ {
        self.nodes.iter().filter(|node| node.genesis).map(|node| node.id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ONE: &str = "[[node]]\nid = 1\napi = \"127.0.0.1:3000\"\npeer = \"127.0.0.1:4000\"\n";

    #[test]
    fn late_values_have_room_up_to_the_most_that_may_be_or_what_a_default_cluster_keeps() {
        let full = |archive: Archiving, seals, statements| {
            archive.is_full_of_late(MemoryUsage { seals, statements })
        };
        let defaults = Archiving::default();
        assert!(!full(defaults, defaults.most_seals, defaults.most_statements));
        assert!(full(defaults, defaults.most_seals + 1, 0));
        assert!(full(defaults, 0, defaults.most_statements + 1));
        let small = Archiving {
            most_seals: 0,
            most_statements: 0,
            ..defaults
        };
        assert!(!full(small, defaults.keep_seals, defaults.keep_statements));
        assert!(full(small, defaults.keep_seals + 1, 0));
        assert!(full(small, 0, defaults.keep_statements + 1));
    }

    #[test]
    fn the_ledger_is_told_what_the_file_says_of_the_archive() {
        let archive = Archiving {
            after_epochs: 1,
            keep_seals: 2,
            keep_statements: 3,
            ..Archiving::default()
        };
        let told = EvictionPolicy {
            after_epochs: 1,
            keep_seals: 2,
            keep_statements: 3,
        };
        assert_eq!(archive.policy(), told);
    }

    #[test]
    fn the_shipped_file_has_three_nodes_quarter_hours_and_every_default() {
        let shipped = Cluster::shipped();
        assert_eq!(
            shipped.nodes.iter().map(|node| node.id).collect::<Vec<_>>(),
            [1, 2, 3]
        );
        assert_eq!(shipped.nodes[2].api, "127.0.0.1:3002");
        assert_eq!(shipped.nodes[2].bind_peer, "127.0.0.1:4002");
        assert_eq!(shipped.epoch_ms, 900_000);
        assert!(shipped.development);
        // What the file shows as defaults are the defaults.
        let bare = Cluster::parse("c.toml", ONE).expect("one node is enough");
        assert_eq!(bare.timing, shipped.timing);
        assert_eq!(bare.log, shipped.log);
        assert_eq!(bare.limits, shipped.limits);
        assert_eq!(bare.seal, shipped.seal);
        assert_eq!(bare.archive, shipped.archive);
        assert_eq!(Actors::parse("c.toml", SHIPPED), Ok(Actors::default()));
        assert_eq!(Tls::parse("c.toml", SHIPPED), Ok(Tls::default()));
        assert_eq!(bare.epoch_ms, 3_600_000);
        assert!(!bare.development, "development is never a default");
    }
}

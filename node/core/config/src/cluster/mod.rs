//! The cluster file: nodes, timeouts and limits.
//!
//! [`Cluster::parse`] refuses an invalid file and names the file, line, field and expected value. Unknown
//! keys are errors, so a misspelt option never falls back to its default. Everything but the nodes has a
//! default; `node/core/config/cluster.toml` lists all options and is built into the binary
//! ([`Cluster::shipped`]).
//!
//! Keys have their own files ([`crate::identity`]). No option affects what the ledger computes, except
//! `epoch_ms` and `development`, which the genesis fixes.

mod exposure;
mod file;
mod timing;
mod tls;

pub use self::exposure::Exposure;
pub use self::file::check_address;
pub use self::tls::{HttpsFiles, PeerTlsMode, Tls, api_url, split_scheme};

use std::fmt;
use std::path::Path;

use causes::Accepted;
use ledger::state::archive::{ArchivePolicy, EvictionPolicy, MemoryUsage};
use serde::Deserialize;

/// The text of the cluster file that ships with the product.
pub const SHIPPED: &str = include_str!("../../cluster.toml");

/// The built-in configuration's name in messages.
const BUILT_IN: &str = "built-in cluster.toml";

/// A validated cluster file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cluster {
    /// The source of the file, for error messages.
    pub source: String,
    /// The length of an epoch, in milliseconds. Fixed by the genesis.
    pub epoch_ms: u64,
    /// Whether the gateways share one key with every role; fixed by the genesis.
    pub development: bool,
    /// The names of the [`Exposure`]s that the operator has accepted.
    pub accept: Accepted,
    /// The nodes, by ascending id; ids and addresses are unique, and there is at least one node.
    pub nodes: Vec<Member>,
    /// Timeouts and intervals.
    pub timing: Timing,
    /// The settings of the replicated log.
    pub log: Log,
    /// Request limits.
    pub limits: Limits,
    /// The settings for automatic sealing by the scheduler.
    pub seal: Sealing,
    /// When epochs move to the archive.
    pub archive: Archiving,
    /// The actors that check seals.
    pub actors: Actors,
}

/// One node of the cluster file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    /// The node's id, at least 1.
    pub id: u64,
    /// `host:port` or `https://host:port` where clients reach its HTTP API.
    pub api: String,
    /// The `host:port` at which the other nodes reach this node.
    pub peer: String,
    /// The HTTP listen address, as `host:port`. Defaults to `api`.
    pub bind_api: String,
    /// The peer listen address, as `host:port`. Defaults to `peer`.
    pub bind_peer: String,
    /// Whether the node is a founder, named in the genesis. Others joined later.
    pub genesis: bool,
}

/// Timeouts and intervals, in milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Timing {
    /// The interval between the leader's heartbeats, in milliseconds.
    pub heartbeat_ms: u64,
    /// The minimum time without a heartbeat before a follower starts an election, in milliseconds.
    pub election_min_ms: u64,
    /// The maximum election timeout, in milliseconds.
    pub election_max_ms: u64,
    /// The request timeout in milliseconds, after which the outcome is reported as "unknown" (504).
    pub request_ms: u64,
}

/// The settings of the replicated log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Log {
    /// The number of entries after which a snapshot is taken.
    pub snapshot_after_entries: u64,
    /// The bytes of entries after which a snapshot is taken, unless the last snapshot was larger. Either
    /// limit triggers one.
    pub snapshot_after_bytes: u64,
    /// The number of entries retained in the log after a snapshot covers them.
    pub keep_entries: u64,
    /// The maximum size of the entries retained after a snapshot covers them, in bytes.
    pub keep_bytes: u64,
    /// The size of a preallocated log file, in bytes.
    pub segment_bytes: u64,
    /// The maximum size of a batch of entries to replicate or apply, in bytes. A larger entry forms its own
    /// batch.
    pub batch_bytes: usize,
}

/// Limits per request and across all requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Limits {
    /// The maximum size of a request body, in bytes.
    pub body_bytes: usize,
    /// The maximum number of settlements in one request.
    pub batch: usize,
    /// The maximum number of requests waiting for their outcome on one node.
    pub pending: usize,
    /// The memory budget of all requests in flight, in bytes.
    pub memory_bytes: usize,
}

/// The settings for automatic sealing by the scheduler.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Sealing {
    /// Whether the leader seals every epoch that has ended.
    pub auto: bool,
    /// The number of whole epochs to wait after an epoch ends before sealing it.
    pub grace_epochs: u64,
}

/// The `[actors]` table.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Actors {
    /// The number of actors per node that check seals: the balancing actor plus its hashing actors.
    /// 0 means one per core, at most four.
    pub balancing: usize,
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
    gridseal_table::toml_file::read(path).map_err(|error| ConfigError {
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
    /// The age, in epochs, after which a sealed epoch is archived.
    pub after_epochs: u64,
    /// Small days stay in memory while their values may be corrected, until they have more seals than this
    /// together.
    pub correctable_seals: usize,
    /// The oldest epochs are also archived while more than this many seals are in memory, or will be once a
    /// large epoch is sealed.
    pub keep_seals: usize,
    /// The oldest epochs are also archived while more than this many statements of sealed epochs are in
    /// memory.
    pub keep_statements: usize,
    /// Applying entries pauses while more than this many seals are in memory and some can be evicted.
    pub most_seals: usize,
    /// Like `most_seals`, for the number of statements of sealed epochs.
    pub most_statements: usize,
    /// The maximum number of archived statements cached for readers. One epoch is always cached, regardless
    /// of its size.
    pub cache_statements: usize,
}

impl Archiving {
    /// The eviction policy together with its exception for correctable days.
    pub fn archive_policy(&self) -> ArchivePolicy {
        ArchivePolicy {
            eviction: self.policy(),
            correctable_seals: self.correctable_seals,
        }
    }

    /// Converts the settings to the ledger's eviction policy.
    pub fn policy(&self) -> EvictionPolicy {
        EvictionPolicy {
            after_epochs: self.after_epochs,
            keep_seals: self.keep_seals,
            keep_statements: self.keep_statements,
        }
    }

    /// Whether archiving should stop yielding to other work: memory usage is a quarter of the way from the
    /// retention target to the maximum.
    pub fn is_late(&self, held: MemoryUsage) -> bool {
        let late = |keep: usize, max: usize| keep + max.saturating_sub(keep) / 4;
        held.exceeds(
            late(self.keep_seals, self.most_seals),
            late(self.keep_statements, self.most_statements),
        )
    }

    /// Whether epochs must be evicted before more data is added.
    pub fn is_full(&self, held: MemoryUsage) -> bool {
        held.exceeds(self.most_seals, self.most_statements)
    }

    /// Whether late values must be corrected before more epochs are loaded for them. The limit is at least
    /// the default retention target, which fits on any machine.
    pub fn is_full_of_late(&self, held: MemoryUsage) -> bool {
        let min = Self::default();
        held.exceeds(
            self.most_seals.max(min.keep_seals),
            self.most_statements.max(min.keep_statements),
        )
    }
}

impl Default for Archiving {
    fn default() -> Self {
        Self {
            after_epochs: 96,
            // About 50 MB, or the correction window of a few meters.
            correctable_seals: 50_000,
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

/// An error in a cluster file, with its location.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub struct ConfigError {
    /// The file, or "built-in cluster.toml".
    pub file: String,
    /// The line number, starting at 1; 0 if the file could not be read.
    pub line: usize,
    /// The field, such as `timing.heartbeat_ms` or `node[2].api`; empty if the error is not about a single
    /// field.
    pub field: String,
    /// A description of the expected and the actual value.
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
    /// The file can't be read, or [`Cluster::parse`] fails.
    pub fn read(path: &Path) -> Result<Self, ConfigError> {
        Self::parse(&path.display().to_string(), &read_text(path)?)
    }

    /// The cluster that ships with the product: three nodes on this machine.
    #[must_use]
    pub fn shipped() -> Self {
        #[expect(clippy::expect_used, reason = "a test parses the very same constant")]
        Self::parse(BUILT_IN, SHIPPED).expect("the built-in cluster file is valid")
    }

    /// Whether this is the built-in cluster file.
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

impl causes::Explain for ConfigError {
    fn explain(&self) -> causes::Failure {
        let text = causes::Message::from(self.to_string());
        causes::Failure::usage(text.mentioning(&causes::Command::new("keys")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ONE: &str = "[[node]]\nid = 1\napi = \"127.0.0.1:3000\"\npeer = \"127.0.0.1:4000\"\n";

    #[test]
    fn the_limit_for_late_values_is_the_maximum_but_at_least_the_default_retention() {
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
    fn archive_settings_convert_to_the_ledgers_eviction_policy() {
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
        // The defaults that the shipped file documents must equal the built-in ones.
        let bare = Cluster::parse("c.toml", ONE).expect("one node is enough");
        assert_eq!(bare.timing, shipped.timing);
        assert_eq!(bare.log, shipped.log);
        assert_eq!(bare.limits, shipped.limits);
        assert_eq!(bare.seal, shipped.seal);
        assert_eq!(bare.archive, shipped.archive);
        assert_eq!(bare.actors, shipped.actors);
        assert_eq!(Tls::parse("c.toml", SHIPPED), Ok(Tls::default()));
        assert_eq!(bare.epoch_ms, 3_600_000);
        assert!(!bare.development, "development is never a default");
    }
}

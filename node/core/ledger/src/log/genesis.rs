//! The genesis, the first entry of a log. Its digest is the cluster's id.
//!
//! The texts of [`Genesis::fault`] are stored in refusals and hashed, so they must never change.

use crate::base::canonical::{Canonical, canonical_struct};
use crate::base::id::NodeId;
use crate::base::units::Timestamp;
use crate::crypto::digest::{ClusterId, digest};
use crate::crypto::key::PublicKey;
use serde::{Deserialize, Serialize};

/// The prefix of a salt that encodes the initial rules version, which follows as a big-endian `u32`.
const RULES_TAG: &[u8; 8] = b"gs:rules";

/// The tag after the rules version in the salt of a jointly founded cluster.
const JOINT_TAG: &[u8; 8] = b"gs:joint";

/// The tag after [`JOINT_TAG`] if the cluster doesn't keep its log.
const NO_LOG_TAG: &[u8; 4] = b"drop";
/// The tag after the rules version in the salt of a single-party cluster that keeps its log.
const KEEP_LOG_TAG: &[u8; 8] = b"gs:audit";

/// A cluster's initial configuration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Genesis {
    /// Random bytes that make the cluster's id unique. Up to 24 leading bytes encode settings; see
    /// [`Genesis::with_rules`].
    pub salt: [u8; 32],
    /// The time at which the genesis was created.
    pub created: Timestamp,
    /// The length of an epoch, in milliseconds. Must not be 0.
    pub epoch_ms: u64,
    /// The founding nodes and their signing keys. They are the voters until the Raft membership changes.
    pub nodes: Vec<(NodeId, PublicKey)>,
    /// The first admins. Each may do everything, unless the cluster is [jointly founded](Genesis::is_joint).
    pub admins: Vec<PublicKey>,
    /// The keys that sign on behalf of unsigned development requests.
    pub gateways: Vec<PublicKey>,
    /// Whether unsigned requests are accepted. A production configuration refuses such a genesis.
    pub development: bool,
}

canonical_struct!(Genesis {
    salt,
    created,
    epoch_ms,
    nodes,
    admins,
    gateways,
    development
});

impl Genesis {
    /// The cluster's id.
    pub fn cluster(&self) -> ClusterId {
        digest("genesis", &self.to_bytes())
    }

    /// Returns the genesis of a cluster that is to be founded under these rules.
    ///
    /// They are written into the salt, of which 20 random bytes remain. So the cluster's id covers them, and
    /// every stored genesis has the same layout.
    #[must_use]
    pub fn with_rules(mut self, rules: u32) -> Genesis {
        self.salt[..8].copy_from_slice(RULES_TAG);
        self.salt[8..12].copy_from_slice(&rules.to_be_bytes());
        self
    }

    /// The initial rules version, if the salt encodes one. The first log entry ([`crate::Body::founding`]) is
    /// authoritative: a build that ignores the salt founds the cluster under rules 1.
    pub fn rules(&self) -> Option<u32> {
        let number = self.salt.strip_prefix(RULES_TAG)?.first_chunk()?;
        Some(u32::from_be_bytes(*number))
    }

    /// The rules under which this genesis founds a cluster. One that names none means rules 1.
    pub fn founding_rules(&self) -> u32 {
        self.rules().unwrap_or(1)
    }

    /// Marks the cluster as jointly founded under these rules. The last 12 bytes of the salt are unchanged.
    #[must_use]
    pub fn jointly(self, rules: u32) -> Genesis {
        let mut genesis = self.with_rules(rules);
        genesis.salt[12..20].copy_from_slice(JOINT_TAG);
        genesis
    }

    /// Whether several parties founded the cluster together. Then its admins act by majority and book
    /// nothing, reads need a token, peers use TLS, and the sealing policy is in the log.
    pub fn is_joint(&self) -> bool {
        self.salt.starts_with(RULES_TAG) && self.salt[12..20] == *JOINT_TAG
    }

    /// Sets whether the cluster keeps its whole log for audits. Call it after [`Genesis::with_rules`] or
    /// [`Genesis::jointly`].
    #[must_use]
    pub fn keeping_log(mut self, keep: bool) -> Genesis {
        match (self.is_joint(), keep) {
            (true, false) => self.salt[20..24].copy_from_slice(NO_LOG_TAG),
            (false, true) => self.salt[12..20].copy_from_slice(KEEP_LOG_TAG),
            _ => {}
        }
        self
    }

    /// Whether every node keeps the whole log. The genesis decides, since a snapshot from a node without the
    /// log would erase it.
    pub fn keeps_log(&self) -> bool {
        if self.is_joint() {
            self.salt[20..24] != *NO_LOG_TAG
        } else {
            self.salt.starts_with(RULES_TAG) && self.salt[12..20] == *KEEP_LOG_TAG
        }
    }

    /// The validation error, if any.
    pub fn fault(&self) -> Option<&'static str> {
        let ids: std::collections::BTreeSet<_> = self.nodes.iter().map(|(node, _)| node).collect();
        let keys: std::collections::BTreeSet<_> = self.nodes.iter().map(|(_, key)| key).collect();
        if self.epoch_ms == 0 {
            Some("epoch_ms is 0")
        } else if self.nodes.is_empty() {
            Some("there are no nodes")
        } else if ids.len() != self.nodes.len() {
            Some("a node is named twice")
        } else if keys.len() != self.nodes.len() {
            Some("two nodes share a key")
        } else if self.is_joint() && (self.development || !self.gateways.is_empty()) {
            Some("a jointly founded cluster has no gateway key and is no development cluster")
        } else if self.is_joint() && (self.admins.is_empty() || self.rules() < Some(2)) {
            Some("a jointly founded cluster needs an admin and rules 2")
        } else {
            None
        }
    }
}

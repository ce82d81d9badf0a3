//! The causes that a cluster file can accept.

use causes::Cause;
use ledger::Genesis;
use serde::Serialize;

use super::Cluster;

/// A way in which a cluster would hand its data to strangers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "name", rename_all = "kebab-case")]
pub enum Exposure {
    /// A caller without a key reads the ledger.
    PublicReads,
    /// Data or credentials cross the network without TLS.
    PlainText {
        /// The address beyond loopback.
        address: String,
    },
    /// A development cluster, which signs for its callers, serves others than its owner.
    OpenDevelopment {
        /// The address beyond loopback, or that of the caller.
        address: String,
    },
}

impl Exposure {
    /// The name of [`Exposure::PublicReads`].
    pub const PUBLIC_READS: &'static str = "public-reads";
    /// The name of [`Exposure::PlainText`].
    pub const PLAIN_TEXT: &'static str = "plain-text";
    /// The name of [`Exposure::OpenDevelopment`].
    pub const OPEN_DEVELOPMENT: &'static str = "open-development";
}

impl Cause for Exposure {
    const NAMES: &'static [&'static str] = &[Self::PUBLIC_READS, Self::PLAIN_TEXT, Self::OPEN_DEVELOPMENT];

    fn name(&self) -> &'static str {
        match self {
            Self::PublicReads => Self::PUBLIC_READS,
            Self::PlainText { .. } => Self::PLAIN_TEXT,
            Self::OpenDevelopment { .. } => Self::OPEN_DEVELOPMENT,
        }
    }
}

impl Cluster {
    /// Whether reads need a key. No single party can waive that for a jointly founded cluster.
    #[must_use]
    pub fn has_private_reads(&self, genesis: &Genesis) -> bool {
        let is_public = genesis.development || self.accept.contains(Exposure::PUBLIC_READS);
        genesis.is_joint() || !is_public
    }

    /// Whether this is a development cluster that strangers may not call.
    #[must_use]
    pub fn serves_only_owner(&self) -> bool {
        self.development && !self.accept.contains(Exposure::OPEN_DEVELOPMENT)
    }
}

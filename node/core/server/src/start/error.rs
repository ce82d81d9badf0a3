//! Errors that keep a node from starting.

use std::io;

use ledger::NodeId;

use crate::cluster::founding::lost_disk_remedy;

/// An error starting a node.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The cluster file has no such node.
    #[error("{file} has no node {id}")]
    UnknownNode {
        /// The cluster file.
        file: String,
        /// The requested node id.
        id: NodeId,
    },
    /// A founder's first start needs all founders in the cluster file.
    #[error(
        "{file} has no node {id}, which genesis.json names as a founder; at a founder's first start the file must list all founders"
    )]
    MissingFounder {
        /// The cluster file.
        file: String,
        /// The id of the missing founder.
        id: NodeId,
    },
    /// The replica failed to start because of its log, its disk or the peer port.
    #[error(transparent)]
    Raft(#[from] raft::StartError),
    /// The Raft group could not be initialized.
    #[error("can't form the group: {0}")]
    Form(raft::ChangeError),
    /// The record of signed headers can't be read.
    #[error("can't read the last-signed record: {0}")]
    Record(io::Error),
    /// The node has run before, with another disk.
    #[error("node {0} has run before, and its disk is now empty or another one. {remedy}", remedy = lost_disk_remedy(*.0))]
    LostDisk(NodeId),
    /// The disk belongs to another generation of the cluster.
    #[error(
        "the disk belongs to generation {found} of the cluster, and not to the generation {expected} of generation.json"
    )]
    OtherGeneration {
        /// The number of the disk's generation.
        found: u32,
        /// The number of the node's generation.
        expected: u32,
    },
    /// The record of earlier runs, or the mark of a copy, can't be read.
    #[error("can't read this node's run record or copy mark: {0}")]
    Provenance(io::Error),
    /// The TLS library refuses the node's key.
    #[error("can't use this node's key for TLS: {0}")]
    Tls(io::Error),
    /// The HTTP port could not be bound.
    #[error("can't listen on {addr} for HTTP: {source}")]
    Listen {
        /// The requested listen address.
        addr: String,
        /// The underlying error.
        source: io::Error,
    },
}

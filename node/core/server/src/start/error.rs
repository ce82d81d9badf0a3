//! Errors that keep a node from starting.

use std::io;

use causes::{Command, Message};
use ledger::NodeId;
use raft::{FatalError, FatalErrorKind};

use crate::checkpoint::verifier;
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

impl StartError {
    /// Its text, with the commands that it mentions.
    pub fn message(&self) -> Message {
        match self {
            StartError::Raft(raft::StartError::Fault(fault)) => reason_of(fault),
            StartError::LostDisk(node) => {
                Message::from(self.to_string()).mentioning(&lost_disk_remedy(*node))
            }
            _ => self.to_string().into(),
        }
    }
}

/// A fault's text with its command. `raft` knows nothing of commands, so the fault's kind decides.
pub(super) fn reason_of(fault: &FatalError) -> Message {
    let reason = Message::from(fault.to_string());
    match fault.kind {
        FatalErrorKind::Fork => reason.mentioning(&Command::new("recover")),
        FatalErrorKind::Machine => reason.mentioning(&verifier::replacement()),
        FatalErrorKind::Disk | FatalErrorKind::Core => reason,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn commands(error: &StartError) -> Vec<String> {
        let mentions = error.message().mentions;
        Vec::from_iter(mentions.iter().map(|command| command.arguments().join(" ")))
    }

    #[test]
    fn a_failed_start_lists_only_the_commands_that_it_advises() {
        let fault = |kind| {
            let message = String::new();
            StartError::Raft(FatalError { kind, message }.into())
        };

        assert_eq!(
            commands(&StartError::LostDisk(3)),
            ["member remove --id 3", "member add", "recover"]
        );
        assert_eq!(commands(&fault(FatalErrorKind::Fork)), ["recover"]);
        assert_eq!(commands(&fault(FatalErrorKind::Machine)), ["member"]);
        assert_eq!(commands(&fault(FatalErrorKind::Disk)), [""; 0]);
    }
}

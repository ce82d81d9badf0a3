//! Why a node gives no receipt for a request.

use std::time::Duration;

use causes::Command;
use ledger::NodeId;
use raft::AttachmentError;
use serde::{Deserialize, Serialize};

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
    /// The cluster takes no new data, because its nodes are low on disk space or memory. The request had no
    /// effect.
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
    /// The cluster accepts no unsigned requests, or this node lacks the key to sign them. The request had no
    /// effect.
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
    /// There is no memory for the archived epochs that the request needs, because other epochs can't be
    /// evicted or other requests have used up the budget. The request had no effect.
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
    /// The request needs an archive file of which no responding node has an intact copy. It had no effect.
    #[error(
        "archive/{file} is {what}. Start the nodes that may have it, or restore that file from a backup into disk/archive in this \
         node's folder"
    )]
    FileLost {
        /// The file's name.
        file: String,
        /// Its defect, and the other nodes' answers.
        what: String,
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
    #[error("nodes {nodes:?} run an older build that can't read this action; upgrade them")]
    MemberTooOld {
        /// The ids of the affected members.
        nodes: Vec<NodeId>,
    },
    /// Members that may run an older build don't respond; another node may know their build. The request had
    /// no effect.
    #[error(
        "nodes {nodes:?} don't respond and may run an older build that can't read this action; start them once, or remove them"
    )]
    MemberVersionUnknown {
        /// The ids of the affected members.
        nodes: Vec<NodeId>,
    },
}

impl From<AttachmentError> for RequestError {
    fn from(error: AttachmentError) -> RequestError {
        match error {
            AttachmentError::Damaged {
                name,
                what,
                is_lost: true,
            } => RequestError::FileLost { file: name, what },
            AttachmentError::Damaged { .. } | AttachmentError::Disk(_) => RequestError::Damaged {
                why: error.to_string(),
            },
        }
    }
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
         `{}`",
        member("key")
    )]
    NodeExists {
        /// The id of the existing member.
        node: NodeId,
    },
    /// There is no such member.
    #[error(
        "there is no node {node}; `{}` shows the members, and `{}` adds one",
        member("list"),
        member("add")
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
    /// The change removes the leader, and none of the remaining voters could take its place.
    #[error(
        "this change would stop the cluster: the voters would be {voters:?}, and none of them could lead ({reasons}); first start or \
         add a voter that accepts connections, and wait until it has caught up"
    )]
    NobodyCouldLead {
        /// The voters after the change.
        voters: Vec<NodeId>,
        /// Why each of them couldn't.
        reasons: String,
    },
}

impl ChangeRefusal {
    /// The commands that its message mentions.
    pub(crate) fn mentions(&self) -> Vec<Command> {
        match self {
            ChangeRefusal::NodeExists { .. } => vec![member("key")],
            ChangeRefusal::UnknownNode { .. } => vec![member("list"), member("add")],
            _ => Vec::new(),
        }
    }
}

fn member(subcommand: &str) -> Command {
    Command::new("member").operand(subcommand)
}

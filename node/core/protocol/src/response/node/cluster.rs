//! The responses of the service `cluster`, other than a node's status.

use std::collections::BTreeSet;

use ledger::log::voters::Voter;
use ledger::{NodeId, PublicKey};
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};

use super::keys::KeyId;
use super::status::Status;
use crate::response::Hex;

/// The first entry of the log, in the format of genesis.json.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Genesis {
    /// Always `gridseal-genesis-v1`.
    pub format: String,
    /// The cluster's id, which is the digest of the genesis.
    pub cluster: Hex,
    /// Random bytes that make the id unique, in hexadecimal.
    pub salt: String,
    /// The time of the founding, in Unix milliseconds.
    pub created: u64,
    /// The length of an epoch, in milliseconds.
    pub epoch_ms: u64,
    /// Whether this is a development cluster.
    pub development: bool,
    /// The founding nodes.
    pub nodes: Vec<GenesisNode>,
    /// The keys of the founding admins.
    pub admins: Vec<KeyId>,
    /// The keys with which nodes sign their clients' unsigned writes.
    pub gateways: Vec<KeyId>,
}

/// A founding node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct GenesisNode {
    /// The node's id.
    pub id: NodeId,
    /// Its public key in base64url.
    pub x: String,
    /// The key's thumbprint (RFC 7638).
    pub kid: String,
}

/// The result of an admin command: the new leader, or the last log index that the snapshot covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Obeyed {
    /// After a transfer: the new leader.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leader: Option<NodeId>,
    /// After a snapshot: the last log index that it covers, or null if there is none.
    #[serde(
        default,
        deserialize_with = "present",
        skip_serializing_if = "Option::is_none"
    )]
    #[schemars(extend("nullable" = true))]
    pub snapshot: Option<Option<u64>>,
}

/// Distinguishes a field that is null from one that is absent.
fn present<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Option<u64>>, D::Error> {
    Option::deserialize(from).map(Some)
}

// A node relays the statuses of other builds unchanged, so it uses plain JSON for `S`.
/// The status of every voter, and of the other nodes in the responding node's cluster file.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Nodes<S = Status> {
    /// The nodes, by ascending id. Removed nodes are left out.
    pub nodes: Vec<Node<S>>,
    /// The comparison of their seals; null if nothing is sealed yet.
    #[serde(deserialize_with = "Option::deserialize")]
    pub agreed: Option<Agreed>,
    /// The comparison as a sentence.
    pub agreement: String,
}

/// A node, with either its status or an error.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct Node<S = Status> {
    /// The node's id.
    pub node: NodeId,
    /// The address of its API; empty for a voter that the responding node's cluster file lacks.
    pub api: String,
    /// Its response to `cluster.status`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Status")]
    pub status: Option<S>,
    /// Why it couldn't be queried.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// A member that only dials out.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct DialOut<S = Status> {
    /// The member's id.
    pub node: NodeId,
    /// Its response to `cluster.status`; absent if it didn't answer the responding node.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Status")]
    pub status: Option<S>,
}

impl<S> DialOut<S> {
    /// A member with its status, if that is known.
    pub fn new(node: NodeId, status: Option<S>) -> Self {
        DialOut { node, status }
    }
}

/// The result of comparing the nodes' seals.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct Agreed {
    /// The log index of the newest block that all compared nodes have.
    pub block: u64,
    /// The nodes whose seals up to `block` match those of most nodes.
    pub nodes: Vec<NodeId>,
    /// The nodes whose seals differ.
    pub differ: Vec<NodeId>,
}

impl Agreed {
    /// Whether the node took part in the comparison.
    pub fn includes(&self, node: NodeId) -> bool {
        self.nodes.contains(&node) || self.differ.contains(&node)
    }
}

/// What the admins must endorse before a verifier can link every certificate to the genesis.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Unlinked {
    /// The voter sets that lack an endorsement, each as a list of `{node, key}`.
    #[schemars(with = "Vec<Vec<serde_json::Map<String, serde_json::Value>>>")]
    pub voters: BTreeSet<Vec<Voter>>,
    /// The admins in force, whom every endorsement names.
    #[schemars(with = "Vec<Hex>")]
    pub admins: BTreeSet<PublicKey>,
}

/// The newest epoch whose seals a node knows to be certified.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CertifiedEpoch {
    /// The node's id.
    pub node: NodeId,
    /// The epoch; null if there is none, or if the node couldn't be queried.
    #[serde(deserialize_with = "Option::deserialize")]
    pub epoch: Option<u64>,
    /// Why the node couldn't be queried.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// The response of `/readyz`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Readiness {
    /// Whether the node can serve requests.
    pub ready: bool,
    /// The reasons why it can't.
    pub missing: Vec<String>,
}

//! The voters of the new generation, and their keys.

use std::collections::BTreeSet;

use config::{Cluster, identity};
use ledger::log::generation::Member;
use ledger::{Ledger, NodeId, PublicKey};

use super::Options;
use super::error::Error;
use crate::dial_out::Unelectable;
use crate::local_nodes::is_loopback;

/// Where a voter's key comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyOrigin {
    /// The data directory has the key file.
    File,
    /// The node runs on this machine and its key file is lost, so a key is made.
    New,
    /// The key was passed with `--key`.
    Given,
    /// The key is registered in the ledger, and the node's machine is expected to still have it.
    Registered,
}

impl KeyOrigin {
    /// Whether the node's secret key is, or will be, in this data directory.
    pub fn is_here(self) -> bool {
        matches!(self, KeyOrigin::File | KeyOrigin::New)
    }
}

/// A voter of the new generation.
#[derive(Clone, Debug)]
pub struct PlannedVoter {
    /// The voter's id.
    pub node: NodeId,
    /// Its address for the other nodes.
    pub peer: String,
    /// `None` until a new key has been made.
    pub key: Option<PublicKey>,
    /// Where its key comes from.
    pub origin: KeyOrigin,
}

impl PlannedVoter {
    /// The voter as a recovery records it, once it has a key.
    pub fn member(&self) -> Option<Member> {
        Some(Member {
            node: self.node,
            key: self.key?,
            peer: self.peer.clone(),
        })
    }
}

/// Returns the voters in ascending order.
pub fn plan(command: &Options<'_>, cluster: &Cluster, ledger: &Ledger) -> Result<Vec<PlannedVoter>, Error> {
    let data = command.data;
    let listed = |node: &NodeId| cluster.node(*node).is_some();
    let nodes: BTreeSet<NodeId> = if command.nodes.is_empty() {
        ledger.members().voters.iter().copied().filter(listed).collect()
    } else {
        command.nodes.iter().copied().collect()
    };
    if nodes.is_empty() {
        return Err(Error::NoOldVoters {
            cluster_file: cluster.source.clone(),
        });
    }
    if let Some((node, _)) = command.keys.iter().find(|(node, _)| !nodes.contains(node)) {
        return Err(Error::KeyOfNoVoter {
            node: *node,
            voters: nodes,
        });
    }
    let mut members = Vec::new();
    for node in nodes {
        let Some(listed) = cluster.node(node) else {
            return Err(Error::UnlistedVoter {
                node,
                cluster_file: cluster.source.clone(),
            });
        };
        let file = identity::node_key_path(data, node);
        let given = command
            .keys
            .iter()
            .find(|(given, _)| *given == node)
            .map(|(_, key)| *key);
        let (key, origin) = match (given, ledger.node_keys().get(&node)) {
            (Some(key), _) => (Some(key), KeyOrigin::Given),
            _ if file.exists() => (
                Some(identity::public(&identity::read_key(&file)?)),
                KeyOrigin::File,
            ),
            // Another party's node is never on this machine, whatever its address.
            _ if is_loopback(&listed.peer) && !ledger.access().is_joint() => (None, KeyOrigin::New),
            (None, Some(key)) => (Some(*key), KeyOrigin::Registered),
            (None, None) if command.id == Some(node) => (None, KeyOrigin::New),
            (None, None) => {
                return Err(Error::VoterWithoutKey { node });
            }
        };
        let is_anothers = |key| {
            ledger
                .node_keys()
                .iter()
                .any(|(other, theirs)| *other != node && *theirs == key)
        };
        if key.is_some_and(|key| ledger.revoked_keys().contains(&key) || is_anothers(key)) {
            return Err(Error::UnusableKey { node });
        }
        let peer = listed.peer.clone();
        members.push(PlannedVoter {
            node,
            peer,
            key,
            origin,
        });
    }
    Ok(members)
}

/// The node that gets the ledger: the one that was asked for, else the source's own node, else the first
/// whose key is here.
pub fn first(asked: Option<NodeId>, source: NodeId, members: &[PlannedVoter]) -> Result<NodeId, Error> {
    let is_member = |node: NodeId| members.iter().any(|member| member.node == node);
    let here = || {
        members
            .iter()
            .filter(|member| member.origin.is_here())
            .map(|member| member.node)
    };
    match asked {
        Some(node) if is_member(node) => Ok(node),
        Some(node) => Err(Error::FirstIsNoVoter { node }),
        None => here()
            .find(|node| *node == source)
            .or(here().next())
            .ok_or(Error::NoVoterHere),
    }
}

/// Refuses to give the ledger to a node that could never be elected.
pub fn check_electable(
    command: &Options<'_>,
    cluster: &Cluster,
    first: NodeId,
    members: &[PlannedVoter],
) -> Result<(), Error> {
    let voters = Vec::from_iter(members.iter().map(|member| member.node));
    let Some(unelectable) = Unelectable::of(cluster, &voters, first) else {
        return Ok(());
    };

    Err(Error::Unelectable {
        node: first,
        voter_count: voters.len(),
        instead: unelectable,
        has_named_source: command.from.is_some(),
    })
}

//! The voters of the new generation, and their keys.

use std::collections::BTreeSet;

use causes::{Command, Failure, printed};
use config::{Cluster, identity};
use ledger::log::generation::Member;
use ledger::{Ledger, NodeId, PublicKey};

use super::Options;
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

/// Parses `ID=KEY`.
pub fn parse_key(text: &str) -> Result<(NodeId, PublicKey), String> {
    let expected = "expected a node's id and its public key, as in 2=KEY";
    let (node, key) = text.split_once('=').ok_or(expected)?;
    Ok((node.parse().map_err(|_| expected)?, identity::parse_key_x(key)?))
}

/// Returns the voters in ascending order.
pub fn plan(command: &Options<'_>, cluster: &Cluster, ledger: &Ledger) -> Result<Vec<PlannedVoter>, Failure> {
    let data = command.data;
    let listed = |node: &NodeId| cluster.node(*node).is_some();
    let nodes: BTreeSet<NodeId> = if command.nodes.is_empty() {
        ledger.members().voters.iter().copied().filter(listed).collect()
    } else {
        command.nodes.iter().copied().collect()
    };
    if nodes.is_empty() {
        let message = format!(
            "{} lists none of the old voters; name the new ones with --nodes",
            cluster.source
        );
        return Err(Failure::usage(message));
    }
    if let Some((node, _)) = command.keys.iter().find(|(node, _)| !nodes.contains(node)) {
        return Err(Failure::usage(format!(
            "--key: node {node} is not among the voters {nodes:?}; add it with --nodes"
        )));
    }
    let mut members = Vec::new();
    for node in nodes {
        let Some(listed) = cluster.node(node) else {
            return Err(Failure::usage(format!(
                "--nodes: {} has no node {node}; add a [[node]] for it",
                cluster.source
            )));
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
                return Err(Failure::usage(format!(
                    "node {node} has no key yet: run `{}` on its machine, and pass the result as --key {node}=KEY",
                    Command::new("keys new").option("id", node).printed()
                )));
            }
        };
        let is_anothers = |key| {
            ledger
                .node_keys()
                .iter()
                .any(|(other, theirs)| *other != node && *theirs == key)
        };
        if key.is_some_and(|key| ledger.revoked_keys().contains(&key) || is_anothers(key)) {
            return Err(Failure::usage(format!(
                "the key of node {node} was revoked or is another node's; make a new one with `{}`",
                Command::new("keys renew").option("id", node).printed()
            )));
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
pub fn first(asked: Option<NodeId>, source: NodeId, members: &[PlannedVoter]) -> Result<NodeId, Failure> {
    let is_member = |node: NodeId| members.iter().any(|member| member.node == node);
    let here = || {
        members
            .iter()
            .filter(|member| member.origin.is_here())
            .map(|member| member.node)
    };
    match asked {
        Some(node) if is_member(node) => Ok(node),
        Some(node) => Err(Failure::usage(format!(
            "--id: node {node} is not among the voters; add it with --nodes"
        ))),
        None => here()
            .find(|node| *node == source)
            .or(here().next())
            .ok_or_else(|| {
                Failure::usage(
                    "the data directory has no voter's node.key; name the node that gets the ledger with --id"
                        .to_owned(),
                )
            }),
    }
}

/// Refuses to give the ledger to a node that could never be elected.
pub fn check_electable(
    command: &Options<'_>,
    cluster: &Cluster,
    first: NodeId,
    members: &[PlannedVoter],
) -> Result<(), Failure> {
    let voters = Vec::from_iter(members.iter().map(|member| member.node));
    let Some(unelectable) = Unelectable::of(cluster, &voters, first) else {
        return Ok(());
    };

    let here = match unelectable.server() {
        Some(server) => format!(
            "Repeat this command with --id {server}, which writes the ledger of node {server} here, and says what to copy to its host. \
             That host needs no admin's key. If it has one, there is another way. "
        ),
        None => String::new(),
    };
    let source = match command.from {
        Some(_) => "Take the directory of --from",
        None => &format!(
            "Run `{}` on the node that is furthest ahead, by the term and then the index of its last \
             entry in `{}`. Copy DIR",
            printed("backup DIR --allow-stale"),
            printed("status")
        ),
    };
    Err(Failure::refused(format!(
        "node {first} only dials out, so it would reach no majority of the {} new voters, and the cluster would never elect a leader. \
         Nothing was changed. {here}{source} to {}, and run `{recover}` there",
        voters.len(),
        unelectable.other_host(),
        recover = printed("recover --from DIR")
    )))
}

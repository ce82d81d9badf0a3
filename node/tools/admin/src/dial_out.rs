//! Nodes that only dial out: their addresses, which nodes a host can call, and whether enough nodes are
//! reachable.

use std::collections::BTreeMap;
use std::time::Duration;

use config::{Cluster, Member, split_scheme};
use futures::future::join_all;
use gridseal_client::ApiRequest;
use gridseal_client::address::{DIAL_OUT_API_DOMAIN, DIAL_OUT_PEER_DOMAIN, is_dial_out};
use ledger::NodeId;
use ledger::crypto::digest::digest;
use ledger::log::voters::quorum;
use protocol::request::cluster;
use protocol::response::node::cluster::DialOut;
use serde_json::Value;
use session::Session;
use tokio::time::timeout;

use crate::error::Error;

/// How many characters of a party's name go into its host names. A DNS label has at most 63.
const MAX_NAME_CHARS: usize = 40;
/// How long a node may take to list the members that only dial out. It waits two seconds for their statuses.
const TIMEOUT: Duration = Duration::from_secs(3);

/// The host of the API of a party's node.
pub fn api_host(party: &str) -> String {
    label(party) + DIAL_OUT_API_DOMAIN
}

/// The host of its peer address.
pub fn peer_host(party: &str) -> String {
    label(party) + DIAL_OUT_PEER_DOMAIN
}

/// A party's name as a DNS label. If the name has to be changed for that, its hash keeps different names
/// apart.
fn label(party: &str) -> String {
    let words = party.split(|character: char| !character.is_ascii_alphanumeric());
    let mut plain = Vec::from_iter(words.filter(|word| !word.is_empty())).join("-");
    plain.make_ascii_lowercase();
    plain.truncate(MAX_NAME_CHARS);
    if plain == party && !plain.is_empty() {
        return plain;
    }

    let hash = hex::encode(&digest("party-name", party.as_bytes()).0[..4]);
    format!("{plain}-{hash}").trim_start_matches('-').to_owned()
}

/// Whether this is the party's own node that only dials out. Only its own cluster file says where that
/// listens.
fn is_own(node: &Member) -> bool {
    is_dial_out(&node.api) && node.bind_api != split_scheme(&node.api).1
}

/// The APIs that this host can call, in the order in which to try them.
pub fn callable_apis(cluster: &Cluster) -> Vec<String> {
    let reachable = Vec::from_iter(cluster.nodes.iter().filter(|node| !is_dial_out(&node.api)));
    let own = Vec::from_iter(cluster.nodes.iter().filter(|node| is_own(node)));

    // A node collects a bill's confirmations over its own links, and the party's node has links only with the
    // reachable ones.
    let own_confirms_bills = reachable.len() + 1 >= quorum(cluster.nodes.len());
    let groups = if own_confirms_bills {
        [own, reachable]
    } else {
        [reachable, own]
    };
    groups.concat().iter().map(|node| node.api.clone()).collect()
}

fn reachable_ids(cluster: &Cluster) -> Vec<NodeId> {
    let reachable = cluster.nodes.iter().filter(|node| !is_dial_out(&node.peer));
    reachable.map(|node| node.id).collect()
}

/// Whether the cluster has several nodes, and no link between any two of them.
fn has_no_link(cluster: &Cluster) -> bool {
    cluster.nodes.len() > 1 && reachable_ids(cluster).is_empty()
}

/// A warning if the cluster depends on a single reachable node, or has none.
pub fn warning(cluster: &Cluster) -> Option<String> {
    if has_no_link(cluster) {
        return Some(
            "every node only dials out, so no two of them can connect, and the cluster will never elect a leader. At least one party \
             needs a card with --host. Before you found the cluster with that card, delete genesis.json and the cluster file"
                .to_owned(),
        );
    }

    match reachable_ids(cluster)[..] {
        [only] if cluster.nodes.len() > 1 => Some(format!(
            "node {only} is the only one that accepts connections, so the cluster stops whenever that node is down. With a second \
             party with --host, it often keeps working, but may still have to wait for the node that was leading"
        )),
        _ => None,
    }
}

/// Refuses a change that takes the last reachable node away. No later change could be committed to undo it.
pub fn check_change(before: &Cluster, after: &Cluster) -> Result<(), Error> {
    if has_no_link(after) && !has_no_link(before) {
        return Err(Error::NoReachableNodeLeft);
    }
    Ok(())
}

/// A node that must not get the ledger in a recovery. Its log would be the only one that can win an election,
/// but it only dials out, and is no majority together with the reachable voters.
#[derive(Debug, PartialEq, Eq)]
pub struct Unelectable {
    /// The voters that accept connections. Any of them could be elected.
    reachable: Vec<NodeId>,
}

impl Unelectable {
    /// `None` if the node could be elected by these voters, at their addresses in the cluster file.
    pub fn of(cluster: &Cluster, voters: &[NodeId], node: NodeId) -> Option<Unelectable> {
        let mut reachable = reachable_ids(cluster);
        reachable.retain(|id| voters.contains(id));

        let dials_out = is_dial_out(&cluster.node(node)?.peer);
        let has_majority = 2 * (reachable.len() + 1) > voters.len();
        (dials_out && !has_majority).then_some(Unelectable { reachable })
    }

    /// A voter that can get the ledger instead.
    pub fn server(&self) -> Option<NodeId> {
        self.reachable.first().copied()
    }

    /// Where a recovery works instead.
    pub fn other_host(&self) -> String {
        if self.reachable.is_empty() {
            return "the host of a voter whose card you have renewed with --host".to_owned();
        }

        let nodes = Vec::from_iter(self.reachable.iter().map(NodeId::to_string));
        format!("the host of node {}", nodes.join(" or "))
    }
}

/// The members that only dial out according to the nodes at these positions, each with its status if one of
/// them got it.
pub async fn ask(
    session: &Session,
    positions: impl IntoIterator<Item = usize>,
) -> BTreeMap<NodeId, Option<Value>> {
    let request = &ApiRequest::of(&cluster::DialOuts::new()).local();
    let asked = positions.into_iter().map(|position| async move {
        let response = timeout(TIMEOUT, session.request(position, request)).await;
        response.ok()?.ok()?.ok()?.decode::<Vec<DialOut<Value>>>().ok()
    });

    let mut members = BTreeMap::new();
    for member in join_all(asked).await.into_iter().flatten().flatten() {
        let known: &mut Option<Value> = members.entry(member.node).or_default();
        if known.is_none() {
            *known = member.status;
        }
    }
    members
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use config::check_address;
    use config::identity::host_certificate::HostCertificate;
    use ledger::Timestamp;
    use phrases::{Says as _, phrase};

    use super::*;

    /// A node for each letter: `r` is reachable, `d` only dials out, and `o` does too and is the party's own.
    fn cluster(kinds: &str) -> Cluster {
        let mut text = String::new();
        for (id, kind) in (1..).zip(kinds.chars()) {
            let name = format!("n{id}");
            let [api, peer] = match kind {
                'r' => [name.clone(), name],
                _ => [api_host(&name), peer_host(&name)],
            };
            text += &format!("[[node]]\nid = {id}\napi = 'https://{api}:1'\npeer = '{peer}:2'\n");
            if kind == 'o' {
                text += "bind_api = '127.0.0.1:1'\n";
            }
        }
        Cluster::parse("cluster.toml", &text).expect("valid")
    }

    #[test]
    fn a_host_calls_its_own_node_first_if_that_can_confirm_bills_and_never_another_home() {
        for (kinds, expected) in [
            ("rrr", &[1, 2, 3][..]),
            ("drd", &[2]),
            ("rdo", &[3, 1]),
            ("rrdo", &[4, 1, 2]),
            ("ordd", &[2, 1]),
            ("o", &[1]),
            ("dd", &[]),
        ] {
            let cluster = cluster(kinds);
            let api = |id: &u64| cluster.node(*id).expect("listed").api.clone();
            assert_eq!(
                callable_apis(&cluster),
                Vec::from_iter(expected.iter().map(api)),
                "{kinds}"
            );
        }
    }

    #[test]
    fn too_few_reachable_nodes_get_a_warning_and_the_last_one_must_stay() {
        for kinds in ["r", "d", "rr", "rrd", "ddrdr"] {
            assert_eq!(warning(&cluster(kinds)), None, "{kinds}");
        }
        for (kinds, expected) in [
            ("drd", phrase!("node 2 is the only one")),
            ("ddd", phrase!("never elect")),
        ] {
            assert!(warning(&cluster(kinds)).is_some_and(|text| text.says(expected)));
        }

        let allows = |before, after| check_change(&cluster(before), &cluster(after)).is_ok();
        assert!(!allows("ddr", "dd") && !allows("ddr", "ddd") && !allows("d", "dd"));
        assert!(allows("drr", "dr") && allows("dr", "d") && allows("ddd", "ddd"));
    }

    #[test]
    fn a_home_is_unelectable_unless_it_and_the_reachable_voters_are_a_majority() {
        for (kinds, voters, expected) in [
            ("d", &[1][..], None),
            ("drd", &[1, 2, 3], None),
            ("rddd", &[1, 2, 3, 4], None),
            ("drrdd", &[1, 2, 3, 4, 5], None),
            ("drdd", &[1, 2, 3], None),
            ("drdd", &[1, 2, 3, 4], Some("node 2")),
            ("drrdd", &[1, 3, 4, 5], Some("node 3")),
            ("drrddd", &[1, 2, 3, 4, 5, 6], Some("node 2 or 3")),
            ("drd", &[1, 3], Some("--host")),
        ] {
            let host = Unelectable::of(&cluster(kinds), voters, 1).map(|found| found.other_host());
            assert_eq!(host.is_some(), expected.is_some(), "{kinds} {voters:?}");
            assert!(host.unwrap_or_default().ends_with(expected.unwrap_or_default()));
        }
    }

    #[test]
    fn every_name_gets_valid_hosts_of_its_own() {
        let pieces = ["", "a", "A", "7", "-", ".", " ", "é", "農", &"x".repeat(39)];
        let mut names = BTreeSet::new();
        for first in pieces {
            for second in pieces {
                names.extend(pieces.map(|third| format!("{first}{second}{third}")));
            }
        }

        for name in &names {
            let api = format!("https://{}:1", api_host(name));
            let peer = format!("{}:2", peer_host(name));
            assert!(is_dial_out(&api) && is_dial_out(&peer), "{name:?}");
            assert_eq!(check_address(&peer), Ok(()));
            assert!(
                HostCertificate::generate(&api, Timestamp::ZERO).is_ok(),
                "{name:?}"
            );
        }
        assert_eq!(
            BTreeSet::from_iter(names.iter().map(|name| label(name))).len(),
            names.len()
        );
        assert_eq!(api_host("old-mill"), "old-mill.dial-out.localhost");
    }
}

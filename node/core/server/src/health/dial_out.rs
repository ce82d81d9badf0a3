//! The members that only dial out. Clients on other hosts can't reach them, so this node asks for their
//! statuses over the peer link.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use gridseal_client::address::is_dial_out;
use ledger::NodeId;

use super::Health;
use crate::backend::Registry;
use crate::gateway::peer_protocol::{self, Request, Response};

/// How long a member may take to send its status.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The members whose addresses say that they only dial out.
fn declared(status: &raft::Status, registry: &Registry) -> BTreeSet<NodeId> {
    let mut members = BTreeSet::new();
    for (node, first_address) in &status.addrs {
        if is_dial_out(registry.addresses.get(node).unwrap_or(&first_address.0)) {
            members.insert(*node);
        }
    }
    members
}

/// The members with which this node can have no link, because both only dial out.
pub(crate) fn unlinkable(status: &raft::Status, registry: &Registry) -> BTreeSet<NodeId> {
    let mut members = declared(status, registry);
    if !members.remove(&status.id) {
        return BTreeSet::new();
    }
    members
}

impl Health {
    /// See [`Monitoring::dial_outs`](crate::backend::Monitoring::dial_outs).
    pub(crate) async fn ask_dial_outs(&self) -> BTreeMap<NodeId, Option<Bytes>> {
        let status = self.replica().status();
        let mut members = declared(&status, &self.prober().registry());
        let others = status.addrs.keys().copied().filter(|node| *node != status.id);
        members.extend(others.filter(|node| self.replica().only_dials_out(*node)));

        let own = status.id;
        let asked = members.into_iter().map(|node| async move {
            if node == own || self.prober().is_unreachable(node) {
                return (node, None);
            }
            (node, self.ask_status(node).await)
        });
        join_all(asked).await.into_iter().collect()
    }

    async fn ask_status(&self, node: NodeId) -> Option<Bytes> {
        let request = peer_protocol::encode(&Request::Status);
        match peer_protocol::decode(&self.replica().call(node, request, TIMEOUT).await.ok()?)? {
            Response::Status(json) => Some(json),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use raft::PeerAddr;

    use super::*;

    #[test]
    fn only_two_nodes_whose_current_addresses_dial_out_are_unlinkable() {
        let first = ["a:1", "b.dial-out.invalid:1", "c.dial-out.invalid:1", "d:1"];
        let of_node = |id, registered: &[(NodeId, &str)]| {
            let status = raft::Status {
                id,
                addrs: (1..)
                    .zip(first.map(|address| PeerAddr(address.to_owned())))
                    .collect(),
                ..raft::Status::default()
            };
            let addresses = registered
                .iter()
                .map(|(node, address)| (*node, (*address).to_owned()));
            let registry = Registry {
                addresses: addresses.collect(),
                ..Registry::default()
            };
            Vec::from_iter(unlinkable(&status, &registry))
        };

        assert!(of_node(1, &[]).is_empty());
        assert_eq!(of_node(2, &[]), [3]);
        assert_eq!(of_node(2, &[(3, "c:1"), (4, "d.dial-out.invalid:1")]), [4]);
        assert!(of_node(2, &[(2, "b:1")]).is_empty());
    }
}

//! Refuses new data while the cluster depends on a node that is low on disk space or memory.
//!
//! Such a node tells the other members with each measurement. While the remaining voters form a responding
//! majority, writes continue, and that node alone stops if it runs out.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ledger::{Envelope, NodeId};
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::backend::RequestError;
use crate::gateway::Gateway;
use crate::gateway::peer_protocol::{self, Request};
use crate::runtime::host::Resource;

/// How long a report counts. A node that restarts with enough resources sends none.
const VALID: Duration = Duration::from_secs(10);

/// The members that are low on a resource, and when they last said so.
#[derive(Debug, Default)]
pub(in crate::gateway) struct Shortages(Mutex<BTreeMap<NodeId, (Resource, Instant)>>);

impl Shortages {
    /// Records a member's report. Returns whether it had a shortage before.
    pub(in crate::gateway) fn set(&self, node: NodeId, low: Option<Resource>) -> bool {
        let mut nodes = self.0.lock();
        match low {
            Some(resource) => nodes.insert(node, (resource, Instant::now())).is_some(),
            None => nodes.remove(&node).is_some(),
        }
    }

    fn current(&self) -> BTreeMap<NodeId, Resource> {
        let mut nodes = self.0.lock();
        nodes.retain(|_, (_, reported)| reported.elapsed() < VALID);
        nodes
            .iter()
            .map(|(node, (resource, _))| (*node, *resource))
            .collect()
    }
}

impl Gateway {
    /// Records what this node is low on, and tells the other members.
    pub(crate) fn report_shortage(&self, low: Option<Resource>) {
        let node = self.replica().status().id;
        let was_low = self.inner.peers.shortages.set(node, low);
        if !was_low && low.is_none() {
            return;
        }
        let members = self.replica().status().addrs.into_keys();
        for peer in members.filter(|member| *member != node) {
            let replica = self.replica().clone();
            let report = peer_protocol::encode(&Request::Shortage(low));
            // A lost report is followed by the next one, or the last one expires.
            tokio::spawn(async move { replica.call(peer, report, VALID).await });
        }
    }

    /// The reason and the remedy, if the cluster takes no new values.
    pub(crate) fn why_values_are_refused(&self) -> Option<String> {
        let low = self.inner.peers.shortages.current();
        if low.is_empty() {
            return None;
        }

        // A shortage matters only in a configuration whose healthy voters are no majority.
        let is_healthy = |node: &&NodeId| !low.contains_key(node) && !self.prober().is_unreachable(**node);
        let lacks_majority =
            |voters: &BTreeSet<NodeId>| 2 * voters.iter().filter(is_healthy).count() <= voters.len();
        let needed: BTreeSet<NodeId> = self
            .replica()
            .status()
            .voters
            .into_iter()
            .filter(lacks_majority)
            .flatten()
            .collect();

        let reasons: Vec<String> = needed
            .iter()
            .filter_map(|node| Some(low.get(node)?.shortage_of(*node)))
            .collect();
        (!reasons.is_empty()).then(|| {
            format!(
                "the cluster takes no new values, assets or contracts until a majority has room for them; {}",
                reasons.join("; ")
            )
        })
    }

    /// Refuses an envelope that adds data during a shortage, unless it is the retry of one that was applied.
    pub(in crate::gateway) async fn check_resources(&self, envelope: &Envelope) -> Result<(), RequestError> {
        let Some(why) = self.why_values_are_refused() else {
            return Ok(());
        };
        if !envelope.action.adds_data() {
            return Ok(());
        }

        // Catch up first, because this node may not have applied the first attempt yet.
        self.barrier().await?;
        match self.read_ledger().await.remembered(&envelope.id()) {
            Some(_) => Ok(()),
            None => Err(RequestError::LowResources { why }),
        }
    }
}

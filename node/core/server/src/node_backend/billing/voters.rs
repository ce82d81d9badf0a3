//! Carries the requests to confirm a bill between [`Billing`](crate::billing::Billing) and the other voters.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::{FuturesUnordered, StreamExt as _};
use ledger::log::voters::Voters;
use ledger::{NodeId, Signature};
use proofs::bill::confirmation_bytes;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

use super::Biller;
use crate::billing::{Claim, Peers};
use crate::gateway::peer_protocol::{self, Request, Response};

/// The maximum time that a voter spends on a confirmation. A bill's size is limited, so only a node that
/// hangs needs this long.
const TIMEOUT: Duration = Duration::from_secs(3600);

/// How long a voter waits for its turn and for the bill's entries. It isn't told when a bill is abandoned, so
/// this bounds its backlog.
const VOTER_QUEUE: Duration = Duration::from_secs(30);

impl Peers for Biller {
    fn split(&self, voters: &Voters) -> (Vec<NodeId>, Vec<NodeId>) {
        self.split_voters(voters)
    }

    fn ask_to_confirm(&self, node: NodeId, claim: &Claim) -> BoxFuture<'_, Option<(NodeId, Signature)>> {
        let findings = serde_json::json!(claim.findings).to_string();
        let request = Request::ConfirmBillWithFindings(claim.query.clone(), claim.caveats.clone(), findings);
        Box::pin(self.ask_one(node, peer_protocol::encode(&request), TIMEOUT))
    }

    fn own_signature(&self, message: &[u8]) -> Option<(NodeId, Signature)> {
        (!self.alarms.raised()).then(|| (self.replica.status().id, self.sign(message)))
    }
}

impl Biller {
    /// The other voters that make a quorum with this node, reachable ones first, and the rest.
    pub(super) fn split_voters(&self, voters: &Voters) -> (Vec<NodeId>, Vec<NodeId>) {
        let own = self.replica.status().id;
        let unreachable = self.prober.health().unreachable;

        // Each node begins with the ids after its own, which spreads the work.
        let nodes: BTreeSet<NodeId> = voters.0.iter().flatten().map(|voter| voter.node).collect();
        let mut nodes: Vec<NodeId> = nodes.into_iter().filter(|node| *node != own).collect();
        nodes.sort_by_key(|node| (unreachable.contains_key(node), *node < own));

        let mut quorum = BTreeSet::from([own]);
        let mut first = Vec::new();
        let mut others = Vec::new();
        for node in nodes {
            if voters.certified_by(&quorum) {
                others.push(node);
            } else {
                quorum.insert(node);
                first.push(node);
            }
        }
        (first, others)
    }

    /// The signatures that arrive before `give_up` ends.
    pub(super) async fn ask(
        &self,
        nodes: &[NodeId],
        request: &Request,
        timeout: Duration,
        give_up: impl Future,
    ) -> Vec<(NodeId, Signature)> {
        let request = &peer_protocol::encode(request);
        let ask = |&node: &NodeId| self.ask_one(node, request.clone(), timeout);
        let asked: FuturesUnordered<_> = nodes.iter().map(ask).collect();
        let answers: Vec<_> = asked.take_until(give_up).collect().await;

        let mut answers: Vec<_> = answers.into_iter().flatten().collect();
        answers.sort_by_key(|(node, _)| *node);
        answers
    }

    async fn ask_one(&self, node: NodeId, request: Bytes, timeout: Duration) -> Option<(NodeId, Signature)> {
        let answer = self.replica.call(node, request, timeout).await.ok()?;
        match peer_protocol::decode(&answer)? {
            Response::BillConfirmed(signature) => Some((node, signature)),
            _ => None,
        }
    }

    /// This node's signature of a peer's bill, if its own ledger gives the same.
    pub(crate) async fn confirm_bill(self: Arc<Self>, claim: Claim) -> Option<Signature> {
        // Spawn a task, so that the peer's other requests aren't blocked. Dropping the `JoinSet` cancels it.
        let mut task = JoinSet::new();
        task.spawn(timeout(TIMEOUT, async move {
            let deadline = Instant::now() + VOTER_QUEUE;
            self.replica
                .wait_applied(claim.query.entry, VOTER_QUEUE)
                .await
                .ok()?;

            let reference = self.bills.check(claim, deadline).await?;
            let (_, signature) = self.own_signature(&confirmation_bytes(reference))?;
            Some(signature)
        }));
        task.join_next().await?.ok()?.ok()?
    }
}

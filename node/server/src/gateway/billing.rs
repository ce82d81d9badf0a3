//! Makes the proof of a bill, and has the voters confirm it.
//!
//! Seals show what happened, but neither a contract's terms nor that no other seal exists. So each voter assembles the same bill from
//! its own ledger and signs its reference. Builds without bills answer `Malformed`, and the bill may then stay unconfirmed.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::stream::{FuturesUnordered, StreamExt as _};
use ledger::log::voters::Voters;
use ledger::query::trust::Trust;
use ledger::{AssetId, NodeId, Signature};
use raft::AttachmentError;
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use super::Gateway;
use super::peer_protocol::{self, Request, Response};
use crate::backend::{Backend as _, RequestError};
use crate::bill::{Period, Proof, Query, Signed, TooLarge, confirmation_bytes};

/// How long a voter works on a confirmation at most.
const PATIENCE: Duration = Duration::from_secs(30);

/// A voter is awaited for twice the time that the bill took here, and this much more.
const GRACE: Duration = Duration::from_secs(4);

/// How long a client's bill waits for its turn.
const QUEUE: Duration = Duration::from_secs(5);

impl Gateway {
    pub(super) async fn make_bill(
        &self,
        asset: AssetId,
        period: Period,
    ) -> Result<Result<Proof, TooLarge>, RequestError> {
        // Even a short period may read large archive files, which the requests' memory budget doesn't see.
        let busy = RequestError::Busy {
            retry_after: Duration::from_secs(1),
        };
        let _turn = timeout(QUEUE, self.inner.peers.billing.acquire())
            .await
            .map_err(|_| busy)?;
        let (query, voters) = {
            let ledger = self.inner.view.read();
            (Query::now(&ledger, asset, period), ledger.voters().clone())
        };
        // Each confirmation costs its voter as much as the bill, so only a quorum is asked at first.
        let (first, others) = self.split_voters(&voters);
        let (started, (assembled, done)) = (Instant::now(), oneshot::channel());
        let own = async {
            let proof = self.assemble(query.clone()).await;
            let _ = assembled.send(matches!(proof, Ok(Ok(_))));
            (proof, started.elapsed())
        };
        let give_up = async {
            if done.await == Ok(true) {
                sleep(started.elapsed() + GRACE).await;
            }
        };
        let ((proof, took), answers) = tokio::join!(own, self.ask(&first, &query, give_up));
        let mut proof = match proof? {
            Ok(proof) => proof,
            too_large => return Ok(too_large),
        };
        let message = confirmation_bytes(proof.reference());
        let valid = |(node, signature): (NodeId, Signature)| {
            let key = voters.key(node).filter(|key| key.verify(&message, &signature))?;
            Some(Signed { key, signature })
        };
        let own = (!self.inner.alarms.raised()).then(|| (self.replica().status().id, self.sign(&message)));
        proof.confirmations = own.into_iter().chain(answers).filter_map(valid).collect();
        let trust = Trust::of(&proof.genesis, &proof.links()).unwrap_or_default();
        if !trust.certifies(&proof.confirmations.iter().map(|signed| signed.key).collect()) {
            let answers = self.ask(&others, &query, sleep(2 * took + GRACE)).await;
            proof.confirmations.extend(answers.into_iter().filter_map(valid));
        }
        Ok(Ok(proof))
    }

    /// The other voters that make a quorum with this node, reachable ones first, and the rest.
    fn split_voters(&self, voters: &Voters) -> (Vec<NodeId>, Vec<NodeId>) {
        let (own, unreachable) = (self.replica().status().id, self.prober().health().unreachable);
        let nodes: BTreeSet<NodeId> = voters.0.iter().flatten().map(|voter| voter.node).collect();
        let mut nodes: Vec<NodeId> = nodes.into_iter().filter(|node| *node != own).collect();
        nodes.sort_by_key(|node| (unreachable.contains_key(node), *node < own));
        let mut asked = BTreeSet::from([own]);
        nodes
            .into_iter()
            .partition(|node| !voters.certified_by(&asked) && asked.insert(*node))
    }

    /// The signatures that arrive before `give_up` ends.
    async fn ask(&self, nodes: &[NodeId], query: &Query, give_up: impl Future) -> Vec<(NodeId, Signature)> {
        let request = &peer_protocol::encode(&Request::ConfirmBill(query.clone()));
        let ask = |&node: &NodeId| async move {
            let answer = self.replica().call(node, request.clone(), PATIENCE).await.ok()?;
            match peer_protocol::decode(&answer)? {
                Response::BillConfirmed(signature) => Some((node, signature)),
                _ => None,
            }
        };
        let asked: FuturesUnordered<_> = nodes.iter().map(ask).collect();
        let answers: Vec<_> = asked.take_until(give_up).collect().await;
        let mut answers: Vec<_> = answers.into_iter().flatten().collect();
        answers.sort_by_key(|(node, _)| *node);
        answers
    }

    async fn assemble(&self, query: Query) -> Result<Result<Proof, TooLarge>, RequestError> {
        let assembled = self.inner.archive.bill(query).await;
        let assembled =
            assembled.map_err(|why: AttachmentError| RequestError::Damaged { why: why.to_string() })?;
        assembled.transpose().ok_or(RequestError::NoLeader)
    }

    /// This node's signature of the bill that its own ledger gives for a peer's query.
    pub(super) async fn confirm_bill(self, query: Query) -> Option<Signature> {
        // In a task of its own, because a peer's calls share one. Dropping the set ends it.
        let mut task = JoinSet::new();
        task.spawn(timeout(PATIENCE, async move {
            let _turn = self.inner.peers.confirming.acquire().await.ok()?;
            self.replica().wait_applied(query.entry, PATIENCE).await.ok()?;
            {
                let ledger = self.inner.view.read();
                query.period.clock(ledger.epoch_ms()?).ok()?;
                let is_certified = query.block == 0 || ledger.block(query.block)?.certified;
                (is_certified && query.block <= query.entry).then_some(())?;
            }
            let reference = self.assemble(query).await.ok()?.ok()?.reference();
            (!self.inner.alarms.raised()).then(|| self.sign(&confirmation_bytes(reference)))
        }));
        task.join_next().await?.ok()?.ok()?
    }
}

//! Makes the proof of a bill, and has the voters confirm it.
//!
//! Seals show what happened, but neither a contract's terms nor that no other seal exists. So each voter
//! assembles the same bill from its own ledger and signs its reference.
//!
//! Caveats can only be found for the ledger's present state. So the node that makes the bill sends its own
//! along, and a voter refuses if it finds one that they lack.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use futures::stream::{FuturesUnordered, StreamExt as _};
use ledger::log::voters::Voters;
use ledger::query::trust::Trust;
use ledger::{AssetId, Epoch, Ledger, NodeId, Signature};
use raft::AttachmentError;
use tokio::sync::{SemaphorePermit, oneshot};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::Gateway;
use super::peer_protocol::{self, Request, Response};
use crate::archive::observations::Observations;
use crate::backend::{Backend as _, RequestError};
use crate::bill::{Caveats, Period, Proof, Query, Reason, Signed, TooLarge, confirmation_bytes};

/// The maximum time that a voter spends on a confirmation. A bill's size is limited, so only a node that
/// hangs needs this long.
const TIMEOUT: Duration = Duration::from_secs(3600);

/// How long a voter waits for its turn and for the bill's entries. It isn't told when a bill is abandoned, so
/// this bounds its backlog.
const VOTER_QUEUE: Duration = Duration::from_secs(30);

/// The first voters are awaited for twice the time that the bill took here, and this much more. Then the
/// others are asked too.
const GRACE: Duration = Duration::from_secs(4);

/// A voter that is needed for the quorum may be this many times slower than this node. The transport detects
/// a dead one in seconds.
const MAX_SLOWDOWN: u32 = 10;

/// How long a client's bill waits for its turn.
const QUEUE: Duration = Duration::from_secs(5);

/// How long the node that makes a bill spends on dry runs, and how long a voter does.
const CHECKING: Duration = Duration::from_secs(5);
const RECHECKING: Duration = Duration::from_secs(2);

/// What a bill takes from one state of the ledger, before any waiting.
struct Outline {
    query: Query,
    caveats: Caveats,
    /// The epochs for which only a dry run can tell whether they need a caveat.
    unchecked: Vec<Epoch>,
    voters: Voters,
}

impl Outline {
    fn of(ledger: &Ledger, asset: AssetId, period: Period) -> Outline {
        let (mut caveats, unchecked) = Caveats::begin(ledger, &asset, &period);
        caveats.add_open_trades(ledger, &asset, &period);
        Outline {
            query: Query::now(ledger, asset, period),
            caveats,
            unchecked,
            voters: ledger.voters().clone(),
        }
    }
}

impl Gateway {
    /// Assembles a bill's proof, and collects confirmations until they make a quorum or time is up.
    pub(super) async fn make_bill(
        &self,
        asset: AssetId,
        period: Period,
    ) -> Result<Result<Proof, TooLarge>, RequestError> {
        let _turn = self.billing_turn().await?;
        let Outline {
            query,
            mut caveats,
            unchecked,
            voters,
        } = Outline::of(&self.inner.view.read(), asset, period);
        self.check_epochs(&query, unchecked, &mut caveats)
            .await
            .map_err(damaged)?;

        let request = if caveats.is_empty() {
            Request::ConfirmBill(query.clone())
        } else {
            Request::ConfirmBillWith(query.clone(), caveats.clone())
        };
        let request = peer_protocol::encode(&request);

        // Each confirmation costs its voter as much as the bill, so only a quorum is asked at first.
        let (first, others) = self.split_voters(&voters);
        let ask = |node: NodeId| self.ask_one(node, request.clone(), TIMEOUT);
        let mut asked: FuturesUnordered<_> = first.into_iter().map(ask).collect();

        // The voters work while this node does. If it has no proof, their answers are not awaited.
        let started = Instant::now();
        let (assembled, done) = oneshot::channel();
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
        let theirs = asked.by_ref().take_until(give_up).collect::<Vec<_>>();
        let ((proof, took), mut answers) = tokio::join!(own, theirs);
        let mut proof = match proof? {
            Ok(proof) => proof.with_caveats(caveats),
            too_large => return Ok(too_large),
        };

        // Hashing a year's seals must not delay the health checks of the client that waits for them.
        let message = confirmation_bytes(raft::block_in_place(|| proof.reference()));
        let valid = |(node, signature): (NodeId, Signature)| {
            let key = voters.key(node).filter(|key| key.verify(&message, &signature))?;
            Some(Signed { key, signature })
        };
        let own = (!self.inner.alarms.raised()).then(|| (self.replica().status().id, self.sign(&message)));
        answers.sort_by_key(|answer| answer.as_ref().map(|(node, _)| *node));
        proof.confirmations = [own]
            .into_iter()
            .chain(answers)
            .flatten()
            .filter_map(valid)
            .collect();

        // These requests are sent only once they are polled. A slow voter of the first ones may still answer
        // before them.
        asked.extend(others.into_iter().map(ask));
        let deadline = Instant::now() + MAX_SLOWDOWN * took + GRACE;
        let trust = raft::block_in_place(|| Trust::of(&proof.genesis, &proof.links())).unwrap_or_default();
        while !trust.certifies(&proof.confirmations.iter().map(|signed| signed.key).collect()) {
            let Ok(Some(answer)) = timeout_at(deadline, asked.next()).await else {
                break;
            };
            proof.confirmations.extend(answer.and_then(valid));
        }
        Ok(Ok(proof))
    }

    pub(super) async fn observe_epochs(&self, observations: &mut Observations) -> Result<(), RequestError> {
        let _turn = self.billing_turn().await?;
        self.inner.archive.observe(observations).await.map_err(damaged)
    }

    /// Limits concurrent bills: even a short period may read large archive files, which the requests' memory
    /// budget doesn't count.
    async fn billing_turn(&self) -> Result<SemaphorePermit<'_>, RequestError> {
        match timeout(QUEUE, self.inner.peers.billing.acquire()).await {
            Ok(Ok(turn)) => Ok(turn),
            _ => Err(RequestError::Busy {
                retry_after: Duration::from_secs(1),
            }),
        }
    }

    /// Adds what dry runs of these epochs find.
    async fn check_epochs(
        &self,
        query: &Query,
        epochs: Vec<Epoch>,
        caveats: &mut Caveats,
    ) -> Result<(), AttachmentError> {
        let archive = &self.inner.archive;
        let deadline = Instant::now() + CHECKING;
        for epoch in epochs {
            if Instant::now() >= deadline {
                caveats.set(epoch, Reason::Unchecked);
                continue;
            }
            let (run, revision) = archive.dry_run(epoch).await?;
            if run.booked_after(&query.asset, query.entry) {
                // The bill lacks a correction that was made meanwhile.
                caveats.set(epoch, Reason::Due);
            } else {
                caveats.add(&query.asset, epoch, archive.outstanding(epoch, run, revision));
            }
            tokio::task::yield_now().await;
        }
        Ok(())
    }

    /// Whether this voter finds no caveat that a peer's bill lacks. It can't judge what has changed since the
    /// query.
    async fn accepts(&self, query: &Query, claimed: &Caveats) -> Result<bool, AttachmentError> {
        let archive = &self.inner.archive;
        let deadline = Instant::now() + RECHECKING;

        let (mut found, unchecked) = {
            let ledger = self.inner.view.read();
            let (found, mut unchecked) = Caveats::begin(&ledger, &query.asset, &query.period);
            unchecked.retain(|epoch| {
                !claimed.contains(*epoch)
                    && !ledger.is_as_restored(*epoch)
                    && !ledger.is_unsealed(&query.asset, *epoch)
            });
            (found, unchecked)
        };

        for epoch in unchecked {
            if Instant::now() >= deadline {
                break;
            }
            let (run, revision) = archive.dry_run(epoch).await?;
            if !run.changed_after(query.entry) {
                found.add(&query.asset, epoch, archive.outstanding(epoch, run, revision));
            }
            tokio::task::yield_now().await;
        }

        Ok(claimed.cover(&found) || self.inner.view.read().terms_changed_after(query.entry))
    }

    /// The other voters that make a quorum with this node, reachable ones first, and the rest.
    pub(super) fn split_voters(&self, voters: &Voters) -> (Vec<NodeId>, Vec<NodeId>) {
        let own = self.replica().status().id;
        let unreachable = self.prober().health().unreachable;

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
        let answer = self.replica().call(node, request, timeout).await.ok()?;
        match peer_protocol::decode(&answer)? {
            Response::BillConfirmed(signature) => Some((node, signature)),
            _ => None,
        }
    }

    async fn assemble(&self, query: Query) -> Result<Result<Proof, TooLarge>, RequestError> {
        let assembled = self.inner.archive.bill(query).await.map_err(damaged)?;
        assembled.transpose().ok_or(RequestError::NoLeader)
    }

    /// This node's signature of the bill that its own ledger gives for a peer's query.
    pub(super) async fn confirm_bill(self, query: Query, caveats: Caveats) -> Option<Signature> {
        // Spawn a task, so that the peer's other requests aren't blocked. Dropping the `JoinSet` cancels it.
        let mut task = JoinSet::new();
        task.spawn(timeout(TIMEOUT, async move {
            let deadline = Instant::now() + VOTER_QUEUE;
            self.replica().wait_applied(query.entry, VOTER_QUEUE).await.ok()?;
            let turn = timeout_at(deadline, self.inner.peers.confirming.acquire());
            let _turn = turn.await.ok()?.ok()?;

            // The block releases the ledger's lock before the dry runs.
            {
                let ledger = self.inner.view.read();
                query.period.clock(ledger.epoch_ms()?).ok()?;
                let is_certified = query.block == 0 || ledger.block(query.block)?.certified;
                if !is_certified || query.block > query.entry {
                    return None;
                }
            }
            if !self.accepts(&query, &caveats).await.ok()? {
                return None;
            }

            let proof = self.assemble(query).await.ok()?.ok()?;
            let reference = raft::block_in_place(|| proof.with_caveats(caveats).reference());
            (!self.inner.alarms.raised()).then(|| self.sign(&confirmation_bytes(reference)))
        }));
        task.join_next().await?.ok()?.ok()?
    }
}

fn damaged(why: AttachmentError) -> RequestError {
    RequestError::Damaged { why: why.to_string() }
}

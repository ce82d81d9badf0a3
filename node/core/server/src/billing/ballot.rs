//! Collects the voters' confirmations of one bill.

use std::pin::pin;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::{FuturesUnordered, StreamExt as _};
use ledger::log::voters::Voters;
use ledger::query::trust::Trust;
use ledger::{NodeId, Signature};
use proofs::bill::{Caveats, Findings, Proof, Query, Signed, confirmation_bytes};
use tokio::time::{Instant, sleep, timeout_at};

/// The first voters are awaited for the time that the bill took here, and this much more. Then the others
/// are asked too.
const GRACE: Duration = Duration::from_secs(4);

/// A voter that is needed for the quorum may be this many times slower than this node. The transport detects
/// a dead one in seconds.
const MAX_SLOWDOWN: u32 = 10;

/// What the voters are asked to confirm.
#[derive(Clone, Debug)]
pub(crate) struct Claim {
    pub(crate) query: Query,
    pub(crate) caveats: Caveats,
    pub(crate) findings: Findings,
}

/// A voter's signature; `None` if it refuses or can't be reached.
type Answer = Option<(NodeId, Signature)>;

/// How a node reaches the voters.
pub(crate) trait Peers: Sync {
    /// The other voters that make a quorum with this node, reachable ones first, and the rest.
    fn split(&self, voters: &Voters) -> (Vec<NodeId>, Vec<NodeId>);

    /// Asks a voter to confirm a bill. The request is sent once the future is polled.
    fn ask_to_confirm(&self, node: NodeId, claim: &Claim) -> BoxFuture<'_, Answer>;

    /// This node's own signature, unless it has an alarm.
    fn own_signature(&self, message: &[u8]) -> Answer;
}

/// The requests for one claim, and their answers.
pub(super) struct Ballot<'a> {
    peers: &'a dyn Peers,
    voters: &'a Voters,
    asked: FuturesUnordered<BoxFuture<'a, Answer>>,
    /// Each confirmation costs its voter as much as the bill, so only a quorum is asked at first.
    reserves: Vec<BoxFuture<'a, Answer>>,
    answers: Vec<Answer>,
}

impl<'a> Ballot<'a> {
    pub(super) fn open(peers: &'a dyn Peers, voters: &'a Voters, claim: &Claim) -> Ballot<'a> {
        let (first, others) = peers.split(voters);
        let ask = |node| peers.ask_to_confirm(node, claim);
        Ballot {
            peers,
            voters,
            asked: first.into_iter().map(ask).collect(),
            reserves: others.into_iter().map(ask).collect(),
            answers: Vec::new(),
        }
    }

    /// Lets the first voters work while this node does.
    pub(super) async fn during<T>(&mut self, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        loop {
            tokio::select! {
                biased;
                Some(answer) = self.asked.next() => self.answers.push(answer),
                result = &mut work => return result,
            }
        }
    }

    /// Waits until the proof's confirmations make a quorum, or time is up. `took` is this node's time for it.
    pub(super) async fn close(mut self, proof: &Proof, took: Duration) -> Vec<Signed> {
        // Hashing a year's seals must not delay the health checks of the client that waits for them.
        let message = confirmation_bytes(threads::block_in_place(|| proof.reference()));
        let voters = self.voters;
        let valid = |(node, signature): (NodeId, Signature)| {
            let key = voters.key(node).filter(|key| key.verify(&message, &signature))?;
            Some(Signed { key, signature })
        };

        let first = self.asked.by_ref().take_until(sleep(took + GRACE));
        self.answers.extend(first.collect::<Vec<_>>().await);
        self.answers
            .sort_by_key(|answer| answer.as_ref().map(|(node, _)| *node));
        let answers = std::iter::once(self.peers.own_signature(&message)).chain(self.answers);
        let mut confirmations = Vec::from_iter(answers.flatten().filter_map(valid));

        // A slow voter of the first ones may still answer before the others.
        self.asked.extend(self.reserves);
        let deadline = Instant::now() + MAX_SLOWDOWN * took + GRACE;
        let trust = threads::block_in_place(|| Trust::of(&proof.genesis, &proof.links())).unwrap_or_default();
        while !trust.certifies(&confirmations.iter().map(|signed| signed.key).collect()) {
            let Ok(Some(answer)) = timeout_at(deadline, self.asked.next()).await else {
                break;
            };
            confirmations.extend(answer.and_then(valid));
        }
        confirmations
    }
}

//! On the leader, proposes an [empty block](Body::EmptyBlock) when former voters have left blocks
//! uncertified, or reports why it can't.

use std::time::Duration;

use causes::{Command, Message, message};
use ledger::query::trust::Trust;
use ledger::{Body, Entry, Ledger, Timestamp};
use raft::Role;

use crate::gateway::Gateway;
use crate::health::Health;

/// The interval between checks. A block must be seen twice, which gives the signatures in flight time to
/// arrive.
const EVERY: Duration = Duration::from_millis(500);

/// Why an empty block must wait.
#[derive(Debug, PartialEq, Eq)]
enum Obstacle {
    Changing,
    /// A certificate of these voters would not verify against the genesis.
    Unendorsed,
}

impl Obstacle {
    fn message(&self) -> Message {
        match self {
            Obstacle::Changing => {
                "the change of voters isn't complete; it needs a responding majority of the new voters".into()
            }
            Obstacle::Unendorsed => message!(
                "the new voters lack an endorsement; if they are the right ones, the admins run `{endorse}`";
                endorse = Command::new("member endorse")
            ),
        }
    }
}

/// Runs for the life of the node.
pub(crate) async fn run(gateway: Gateway, health: Health) {
    let mut seen = None;
    while !gateway.is_stopping() {
        tokio::time::sleep(EVERY).await;
        let verdict = verdict(&gateway, &mut seen).await;
        let obstacle = verdict.as_ref().and_then(|verdict| verdict.as_ref().err());
        health.stalls().certification = obstacle.map(Obstacle::message);
        if verdict == Some(Ok(())) {
            let at = Timestamp::ZERO;
            let body = Body::EmptyBlock {};
            match gateway
                .replica()
                .propose(vec![Entry { at, body }.encode().into()])
                .await
            {
                Ok(_) => {
                    tracing::info!("logged an empty block, so that the new voters certify the earlier ones")
                }
                Err(error) => tracing::debug!(%error, "proposing an empty block failed; will retry"),
            }
        }
    }
}

/// Whether this node may propose an empty block; `None` if it has no reason to. `seen` is the block that
/// needed one at the last call.
async fn verdict(gateway: &Gateway, seen: &mut Option<u64>) -> Option<Result<(), Obstacle>> {
    let before = seen.take();
    if gateway.replica().status().role != Role::Leader || gateway.alarms().raised() {
        return None;
    }
    let ledger = gateway.read_ledger().await;
    *seen = Some(ledger.head().filter(|_| ledger.needs_empty_block())?.header.index);
    (*seen == before).then(|| check_voters(&ledger))
}

fn check_voters(ledger: &Ledger) -> Result<(), Obstacle> {
    let voters = match &ledger.voters().0[..] {
        [voters] if voters.iter().all(|voter| voter.key.is_some()) => voters,
        _ => return Err(Obstacle::Changing),
    };
    let trust = ledger
        .genesis()
        .and_then(|genesis| Trust::of(genesis, &ledger.links()).ok());
    if trust.is_some_and(|trust| trust.has_voters(voters)) {
        Ok(())
    } else {
        Err(Obstacle::Unendorsed)
    }
}

//! Announces in the log, under the node's key, the newest rules that this build supports, and logs once when
//! all voters support newer rules than those in force.

use std::time::Duration;

use causes::{Command, message};
use ledger::state::rules_version::NEWEST;
use ledger::{Action, PublicKey};

use crate::gateway::Gateway;

/// The interval between checks whether an announcement is due.
const EVERY: Duration = Duration::from_millis(500);

/// The announcer's next step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Next {
    /// Announce the newest rules that this build supports.
    Announce,
    /// This node's key isn't registered yet, or another voter hasn't announced its version.
    Wait,
    /// Report that an admin can adopt the newer rules.
    Notify,
    Done,
}

/// Runs until there is nothing left to announce or the node stops.
pub(crate) async fn run(gateway: Gateway) {
    if gateway.wait_ready().await.is_err() {
        return;
    }
    let node = gateway.replica().status().id;
    let key = gateway.node_key();
    loop {
        match next(&gateway, node, key).await {
            Next::Announce => {
                let rules = NEWEST;
                // If this fails, for example without a leader, the next iteration retries.
                if let Err(error) = gateway.act_as_node(Action::KnowRules { node, rules }).await {
                    tracing::debug!(%error, "announcing the supported rules failed; will retry");
                }
            }
            Next::Wait => {}
            Next::Notify => {
                let line = message!(
                    "all nodes know rules {NEWEST}; an admin adopts them: {adopt}";
                    adopt = Command::new("rules adopt").operand(NEWEST)
                );
                tracing::info!(mentions = line.logged_mentions(), "{line}");
                return;
            }
            Next::Done => return,
        }
        tokio::time::sleep(EVERY).await;
    }
}

async fn next(gateway: &Gateway, node: u64, key: PublicKey) -> Next {
    if gateway.is_stopping() {
        return Next::Done;
    }
    let ledger = gateway.read_ledger().await;
    if ledger.node_keys().get(&node) != Some(&key) {
        Next::Wait
    } else if ledger.known_rules(node) < NEWEST {
        Next::Announce
    } else if ledger.rules() >= NEWEST {
        Next::Done
    } else if ledger.unaware_of(NEWEST).is_empty() {
        Next::Notify
    } else {
        Next::Wait
    }
}

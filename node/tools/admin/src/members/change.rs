//! Waits until a change of members is complete, and finds what remains to be done after it.

use std::path::Path;
use std::time::Duration;

use causes::{Command, Explain as _, Message, message};
use config::identity::{self, key_x, parse_key_x};
use protocol::request::cluster;
use protocol::response::node::status::Status;
use server::backend::ChangeRefusal;
use session::Session;
use session::leader;
use session::poll::Poll;
use session::wait_notice::WaitNotice;

use super::error::Error;
use super::{PAUSE, RESPONSE, TIMEOUT};

/// How long the nodes may take to endorse new voters by themselves.
const ENDORSEMENT: Duration = Duration::from_secs(5);

/// The state in Raft's membership that a change should lead to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Membership {
    /// A voter or a learner.
    Member,
    /// A voter.
    Voter,
    /// Neither of them.
    Gone,
}

impl Membership {
    /// Whether node `id` has this state according to a status.
    pub fn reached(self, status: &Status, id: u64) -> bool {
        let is_voter = status.voters.contains(&id);
        let is_learner = status.learners.contains(&id);
        match self {
            Self::Member => is_voter || is_learner,
            Self::Voter => is_voter,
            Self::Gone => !is_voter && !is_learner,
        }
    }
}

/// Waits until Raft's membership reflects the change.
pub async fn wait(session: &Session, id: u64, goal: Membership) -> Result<(), Error> {
    let poll = Poll::new(PAUSE, TIMEOUT);
    let notice = WaitNotice::new(session.reporter());
    let incomplete = Error::Incomplete { node: id };
    loop {
        // Until the change is committed, stopping a node may still stop the cluster. A node without a log
        // knows no members at all.
        if let Ok(leader::View { status, .. }) = leader::best_view(session).await
            && goal.reached(&status, id)
            && !status.changing
            && !status.voters.is_empty()
        {
            return Ok(());
        }
        if !poll.again().await {
            return Err(incomplete);
        }
        notice.on(incomplete.message());
    }
}

/// The key that a member has in the ledger.
pub async fn registered_key(session: &Session, id: u64) -> Result<ledger::PublicKey, Error> {
    let status = leader::wait(session).await?.status;
    let x = status.member(id).map(|member| &member.key);
    let x = x.ok_or(Error::Refused(ChangeRefusal::UnknownNode { node: id }))?;
    parse_key_x(x).map_err(|why| Error::MalformedKey { why })
}

/// Whether too few of the previous voters are left to endorse the new ones.
pub async fn stays_unendorsed(session: &Session) -> bool {
    let poll = Poll::new(PAUSE, ENDORSEMENT);
    loop {
        let Ok(view) = leader::best_view(session).await else {
            return false;
        };
        let unlinked = tokio::time::timeout(
            RESPONSE,
            session.fetch_from(view.position, &cluster::Unlinked::new()),
        )
        .await;
        if !matches!(unlinked, Ok(Ok(unlinked)) if !unlinked.voters.is_empty()) {
            return false;
        }
        if !poll.again().await {
            return true;
        }
    }
}

/// Advice for a new member of an upgraded cluster, whose genesis doesn't say that snapshots are certified.
pub async fn certified_only(session: &Session, data: &Path, id: u64) -> Option<String> {
    let is_older = identity::load_genesis(data).ok()?.rules() < Some(ledger::checkpoint::RULES);
    (is_older && leader::best_view(session).await.ok()?.status.checkpoints.required).then(|| {
        format!("Before starting it, create the empty file node-{id}/certified-only in its data directory, so that it refuses uncertified snapshots.")
    })
}

/// In a jointly founded cluster, names the admin key that a removed node's party still has. Only the genesis
/// pairs nodes with admins, so a later key can only be a candidate.
pub async fn remaining_admin(session: &Session, data: &Path, id: u64) -> Option<Message> {
    let genesis = identity::load_genesis(data)
        .ok()
        .filter(|genesis| genesis.is_joint())?;
    // This request also lists the admins, and unlike `access.list` it needs no token.
    let admins = match session.fetch(0, &cluster::Unlinked::new()).await {
        Ok(unlinked) => Vec::from_iter(unlinked.admins),
        Err(_) => genesis.admins.clone(),
    };
    let mut founders = genesis.nodes.iter().zip(&genesis.admins);
    let later: Vec<String> = admins
        .iter()
        .filter(|key| !genesis.admins.contains(key))
        .map(key_x)
        .collect();
    let (found, key) = match founders.find(|((node, _), key)| *node == id && admins.contains(key)) {
        Some((_, key)) => (
            format!("Its party still has the admin key {}", key_x(key)),
            key_x(key),
        ),
        None if later.is_empty() => return None,
        None => (
            format!(
                "Its party may still have an admin key, one of: {}",
                later.join(", ")
            ),
            "KEY".to_owned(),
        ),
    };
    Some(message!(
        "{found}. Its roles remain too. If the party is leaving, a majority of the admins run: {revoke}";
        revoke = Command::new("call access.replaceKey").parameter("old", key).option("key", "data/admin.key")
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_nodes_membership_is_read_from_the_status() {
        let status = leader::example_status(&json!({"voters": [1, 2], "learners": [3]}));
        let places = [Membership::Member, Membership::Voter, Membership::Gone];
        let reached = |id| places.map(|place| place.reached(&status, id));
        assert_eq!(reached(1), [true, true, false]);
        assert_eq!(reached(3), [true, false, false]);
        assert_eq!(reached(4), [false, false, true]);
    }
}

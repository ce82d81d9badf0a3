//! Checks a membership change before it enters the log.
//!
//! The ledger can't know which nodes respond, and must keep applying old logs unchanged. So the leader checks
//! one change at a time, and refuses one that would stop the cluster or revoke a member's key by accident.
//!
//! That nodes respond to the leader proves their links with it, and none between them. So a leader that is to
//! leave hands over first, and its successor checks and proposes the removal.

use std::collections::BTreeSet;
use std::time::Duration;

use config::check_address;
use ledger::{Action, Body, Entry, Envelope, Ledger, NodeId, Timestamp};
use parking_lot::RwLock;
use raft::{ChangeError, Replica, Status};

use super::offer::NotProposed;
use crate::backend::{ChangeRefusal, late_signature};
use crate::runtime::status;

/// How long members have to acknowledge an entry that a majority has.
const ROLL_CALL: Duration = Duration::from_secs(2);

/// The minimum timeout of a membership change, regardless of `request_ms`, because a refusal takes a whole
/// roll call.
pub(super) const MIN_TIMEOUT: Duration = Duration::from_secs(5);

/// Whether an action changes members or their keys.
fn is_change(action: &Action) -> bool {
    matches!(
        action,
        Action::RegisterNode { .. } | Action::PromoteNode { .. } | Action::RevokeNode { .. }
    )
}

/// Whether an action goes to the leader alone, which checks it before the log.
pub(super) fn is_checked(action: &Action, is_joint: bool) -> bool {
    is_change(action) || (is_joint && late_signature::needs_check(action))
}

/// Whether more than half of `voters` are among `responding`.
pub(crate) fn has_majority(voters: &BTreeSet<NodeId>, responding: &BTreeSet<NodeId>) -> bool {
    2 * voters.intersection(responding).count() > voters.len()
}

/// On the leader: commits an empty entry and returns the members that have synced it, as soon as they are
/// `enough` or time is up. All earlier entries are applied by then. `None` if the entry was not committed.
///
/// That a node answers a request would prove less: its disk may hang, or it may lack most of the log.
pub(crate) async fn roll_call(
    replica: &Replica,
    enough: impl Fn(&BTreeSet<NodeId>) -> bool,
) -> Option<BTreeSet<NodeId>> {
    let entry = Entry {
        at: Timestamp::ZERO,
        body: Body::Tick {},
    };
    let index = *replica.propose(vec![entry.encode().into()]).await.ok()?.first()?;

    let responding = |status: &Status| -> BTreeSet<NodeId> {
        let synced = status.matched.iter().filter(|(_, at)| **at >= Some(index));
        synced.map(|(node, _)| *node).collect()
    };
    let mut watch = replica.watch_status();
    let waiting = async {
        // `enough` may wait for the ledger, which must not happen while the status is borrowed.
        while !enough(&responding(&replica.status())) && watch.changed().await.is_ok() {}
    };
    // A timeout is not an error: the result is the members that have responded by then.
    let _ = tokio::time::timeout(ROLL_CALL, waiting).await;

    let status = replica.status();
    (status.role == raft::Role::Leader).then(|| responding(&status))
}

/// On the leader: whether the change may be proposed.
pub(super) async fn check_as_leader(
    replica: &Replica,
    ledger: &RwLock<Ledger>,
    envelope: &Envelope,
) -> Result<(), NotProposed> {
    let verdict = |responding: &BTreeSet<NodeId>| check(&status::read(ledger), envelope, responding);
    let enough = |responding: &BTreeSet<NodeId>| {
        !matches!(verdict(responding), Err(ChangeRefusal::NoMajorityLeft { .. }))
    };
    let responding = roll_call(replica, enough).await.ok_or(NotProposed::NoLeader)?;

    // The sender finds the outcome in its own ledger when it tries again.
    if late_signature::outcome(&status::read(ledger), envelope).is_some() {
        return Err(NotProposed::Busy);
    }
    verdict(&responding).map_err(NotProposed::Refused)?;

    let departure = Departure::of(&status::read(ledger), envelope, replica.status().id);
    match departure {
        Some(departure) => departure.prepare(replica).await,
        None => Ok(()),
    }
}

/// A signature under the leader's own removal.
struct Departure {
    /// The voters that remain.
    voters: BTreeSet<NodeId>,
    is_last_signature: bool,
}

impl Departure {
    /// `None` for any other envelope, and for one that the ledger will refuse or treat as a retry.
    fn of(ledger: &Ledger, envelope: &Envelope, leader: NodeId) -> Option<Departure> {
        if envelope.action != (Action::RevokeNode { node: leader }) || !ledger.is_new_and_authorized(envelope)
        {
            return None;
        }

        let mut voters = ledger.members().voters.clone();
        if !voters.remove(&leader) || voters.is_empty() {
            return None;
        }
        Some(Departure {
            voters,
            is_last_signature: ledger.is_last_signature(envelope),
        })
    }

    /// Looks for a successor. After the last signature it hands over, and the sender tries again there.
    async fn prepare(self, replica: &Replica) -> Result<(), NotProposed> {
        let successor = match replica.find_future_leader(&self.voters).await {
            Ok(successor) => successor,
            Err(ChangeError::Refused(reasons)) => {
                let voters = self.voters.into_iter().collect();
                return Err(NotProposed::Refused(ChangeRefusal::NobodyCouldLead {
                    voters,
                    reasons,
                }));
            }
            Err(_) => return Err(NotProposed::NoLeader),
        };
        if !self.is_last_signature {
            return Ok(());
        }

        // This fails for a moment if the successor has only just caught up, and doesn't vote yet.
        match replica.transfer_leader(Some(successor)).await {
            Ok(leader) => tracing::info!(leader, "handed over before this node's removal"),
            Err(error) => tracing::warn!(%error, "can't hand over before this node's removal; will retry"),
        }
        Err(NotProposed::NoLeader)
    }
}

/// Checks that a change is safe with these responding members. Retries and unauthorized envelopes are left to
/// the ledger.
fn check(ledger: &Ledger, envelope: &Envelope, responding: &BTreeSet<NodeId>) -> Result<(), ChangeRefusal> {
    if !ledger.is_new_and_authorized(envelope) {
        return Ok(());
    }

    let members = ledger.members();
    let is_member = |node| members.voters.contains(node) || members.joined.contains_key(node);

    // Apply the change to a copy of the voters.
    let mut voters = members.voters.clone();
    let may_lose_majority = match &envelope.action {
        // A removed node never comes back, which the ledger enforces.
        Action::RegisterNode { node, .. } | Action::PromoteNode { node }
            if members.removed.contains(node) =>
        {
            false
        }
        Action::PromoteNode { node } if has_signed_admission(ledger, envelope, *node) => voters.insert(*node),
        // Only a member can be promoted, or get a new key.
        Action::RegisterNode { node, peer: None, .. } | Action::PromoteNode { node } if !is_member(node) => {
            return Err(ChangeRefusal::UnknownNode { node: *node });
        }
        // With an address, this adds a node or moves a member. It must not replace a member's key on the way.
        Action::RegisterNode {
            node,
            key,
            peer: Some(peer),
        } => {
            if is_member(node) && ledger.node_keys().get(node) != Some(key) {
                return Err(ChangeRefusal::NodeExists { node: *node });
            }
            check_address(peer).map_err(|_| ChangeRefusal::BadAddress { node: *node })?;
            false
        }
        Action::PromoteNode { node } => voters.insert(*node),
        // Removing a voter that doesn't respond can only help, and may be the only way out.
        Action::RevokeNode { node } => {
            let was_voter = voters.remove(node);
            was_voter && responding.contains(node) && !voters.is_empty()
        }
        _ => false,
    };

    if may_lose_majority && !has_majority(&voters, responding) {
        return Err(ChangeRefusal::NoMajorityLeft {
            silent: voters.difference(responding).copied().collect(),
            voters: voters.into_iter().collect(),
        });
    }
    Ok(())
}

/// Whether the envelope's signer waits for other admins to add this node, and may therefore sign its
/// promotion too.
fn has_signed_admission(ledger: &Ledger, envelope: &Envelope, node: NodeId) -> bool {
    ledger.pending_actions().any(|(_, pending, _)| {
        matches!(pending.action(), Action::RegisterNode { node: added, peer: Some(_), .. } if *added == node)
            && pending.signers().any(|signer| *signer == envelope.signer)
    })
}

#[cfg(test)]
mod tests {
    use ledger::{Genesis, PublicKey};

    use super::*;
    use crate::gateway::sign_envelope;
    use crate::testing::{genesis, key};

    fn register(node: u8, key: u8, peer: Option<&str>) -> Action {
        Action::RegisterNode {
            node: node.into(),
            key: PublicKey([key; 32]),
            peer: peer.map(str::to_owned),
        }
    }

    /// The verdict on the last action in a cluster of `founders` founders that has applied the others.
    fn verdict(founders: u8, actions: &[Action], responding: &[NodeId]) -> Result<(), ChangeRefusal> {
        let genesis = Genesis {
            nodes: (1..=founders)
                .map(|id| (id.into(), PublicKey([id; 32])))
                .collect(),
            ..genesis()
        };
        let (at, cluster, mut ledger) = (Timestamp::ZERO, genesis.cluster(), Ledger::new());
        let sign = |(nonce, action): (u8, &Action)| {
            sign_envelope(&key().0, cluster, [nonce; 16], at, action.clone())
        };
        let mut envelopes: Vec<Envelope> = (0..).zip(actions).map(sign).collect();
        let last = envelopes.pop().expect("an action");
        for (index, body) in (0..).zip([Body::founding(genesis), Body::Envelopes { envelopes }]) {
            let answers = ledger.apply(index, &Entry { at, body }).answers;
            assert!(answers.iter().all(|answer| answer.outcome.refusal().is_none()));
        }
        check(&ledger, &last, &responding.iter().copied().collect())
    }

    #[test]
    fn a_change_must_leave_a_responding_majority() {
        let (remove, promote) = (
            |node| Action::RevokeNode { node },
            |node| Action::PromoteNode { node },
        );
        let add = |node| register(node, node, Some("a:1"));
        let stops = |voters: &[NodeId], silent: &[NodeId]| {
            Err(ChangeRefusal::NoMajorityLeft {
                voters: voters.to_vec(),
                silent: silent.to_vec(),
            })
        };
        assert_eq!(verdict(3, &[remove(2)], &[1, 2]), stops(&[1, 3], &[3]));
        assert_eq!(verdict(3, &[remove(3)], &[1, 2]), Ok(()));
        assert_eq!(verdict(3, &[remove(2)], &[1, 2, 3]), Ok(()));
        assert_eq!(verdict(5, &[remove(1)], &[1, 2, 3, 4]), Ok(()));
        assert_eq!(verdict(5, &[remove(1), remove(2)], &[1, 2, 3, 4]), Ok(()));
        let third = [remove(1), remove(2), remove(3)];
        assert_eq!(verdict(5, &third, &[1, 2, 3, 4]), stops(&[4, 5], &[5]));
        assert_eq!(verdict(3, &[add(4), remove(2)], &[1, 2, 4]), stops(&[1, 3], &[3]));
        assert_eq!(verdict(3, &[add(4), remove(4)], &[1, 2, 4]), Ok(()));
        assert_eq!(verdict(1, &[add(2), promote(2)], &[1]), stops(&[1, 2], &[2]));
        assert_eq!(verdict(3, &[add(4), promote(4)], &[1, 2, 3]), Ok(()));
        assert_eq!(
            verdict(3, &[add(4), promote(4)], &[1, 2]),
            stops(&[1, 2, 3, 4], &[3, 4])
        );
        // Two nodes were promoted and never started, and then a founder died.
        let pending = [add(4), promote(4), add(5), promote(5), remove(4)];
        assert_eq!(verdict(3, &pending, &[1, 2]), Ok(()));
    }

    #[test]
    fn only_a_new_node_is_added_and_only_a_member_gets_a_new_key() {
        let of = |actions: &[Action]| verdict(3, actions, &[1, 2, 3]);
        let (exists, unknown) = (
            |node| Err(ChangeRefusal::NodeExists { node }),
            |node| Err(ChangeRefusal::UnknownNode { node }),
        );
        assert_eq!(of(&[register(2, 9, Some("a:1"))]), exists(2));
        assert_eq!(
            of(&[register(4, 4, Some("a:1")), register(4, 9, Some("a:1"))]),
            exists(4)
        );
        assert_eq!(of(&[register(2, 2, Some("a:1"))]), Ok(()), "a new address");
        assert_eq!(of(&[register(2, 9, None)]), Ok(()), "a new key");
        assert_eq!(of(&[register(7, 9, None)]), unknown(7));
        assert_eq!(
            of(&[register(4, 4, Some("no port"))]),
            Err(ChangeRefusal::BadAddress { node: 4 })
        );
        // An old log may have registered a key for a node that doesn't exist.
        assert_eq!(
            of(&[register(7, 9, None), Action::PromoteNode { node: 7 }]),
            unknown(7)
        );
        assert_eq!(of(&[register(7, 9, None), register(7, 8, Some("a:1"))]), Ok(()));
    }
}

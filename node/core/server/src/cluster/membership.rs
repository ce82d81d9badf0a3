//! Reconciles Raft's membership with the members and voters that admins recorded in the ledger.
//!
//! The leader takes one step at a time, and a new leader continues where the last one stopped. A change
//! therefore survives crashes and is logged with the key that requested it. The leader checks again before it
//! changes the voters, as a node may have died since the change entered the log.
//!
//! A leader never takes its own vote away. Its last entries could reach only nodes that have no links with
//! each other, and those would then refuse to elect anybody who lacks them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ledger::NodeId;
use ledger::log::voters::Members;
use raft::{ChangeError, PeerAddr, Replica, Role, Status};

use crate::gateway::{Gateway, has_majority, roll_call};
use crate::runtime::status;

/// The interval at which the leader compares Raft's membership with the desired one.
const EVERY: Duration = Duration::from_millis(250);
/// The maximum number of entries by which a node may lag when it is promoted to voter.
const LAG: u64 = 1_000;

/// One step of a Raft membership change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// Add a node as a learner and start replicating to it.
    AddLearner(NodeId, PeerAddr),
    /// Replace the voters with this set.
    ChangeVoters(BTreeSet<NodeId>),
    /// Hand over to one of these future voters, which don't include the leader.
    HandOver(BTreeSet<NodeId>),
    /// Stop replicating to a node.
    Remove(NodeId),
}

/// The learners that have missed a roll call, each with the log index that it must sync before it is called
/// again.
///
/// A learner that is down still looks caught up while little is written. Calling it again and again would
/// fill the log, and hold back the changes that don't need it.
type Absent = BTreeMap<NodeId, Option<u64>>;

/// The next step towards the desired membership; `None` once it is reached, or while `wanted` may be
/// outdated.
fn next(wanted: &Members, status: &Status, absent: &Absent) -> Option<Step> {
    // A leader that is no member any more only waits until its removal is committed. Each further change
    // would delay its handover.
    if !status.addrs.contains_key(&status.id) {
        return None;
    }
    // A new leader's ledger may not have reached the action that led to Raft's membership, and would undo it.
    if status.applied < status.membership_at {
        return None;
    }
    let learner = wanted
        .joined
        .iter()
        .find(|(node, _)| !status.addrs.contains_key(node))
        .map(|(node, peer)| Step::AddLearner(*node, PeerAddr(peer.clone())));
    if learner.is_some() {
        return learner;
    }
    // A learner whose registered address has changed is removed and added again with the new one. Voters are
    // not, because removing one could cost the majority.
    let elsewhere = |node: &NodeId| {
        let known = status.addrs.get(node).zip(wanted.joined.get(node));
        known.is_some_and(|(known, wanted)| known.0 != *wanted) && !votes(*node, status)
    };
    // Promote only nodes that have caught up, because a lagging voter could delay commits.
    let fit: BTreeSet<NodeId> = wanted
        .voters
        .iter()
        .copied()
        .filter(|node| fit(*node, status, absent) && !elsewhere(node))
        .collect();
    if !fit.is_empty() && status.voters != [fit.clone()] {
        return Some(step_towards(fit, status));
    }
    // The leader removes itself last, because it can make no changes afterwards.
    let removed = |node: &&NodeId| wanted.removed.contains(node);
    status
        .addrs
        .keys()
        .filter(|node| removed(node) || elsewhere(node))
        .min_by_key(|node| **node == status.id)
        .map(|node| Step::Remove(*node))
}

/// The next step towards these voters.
fn step_towards(mut voters: BTreeSet<NodeId>, status: &Status) -> Step {
    if voters.contains(&status.id) || !votes(status.id, status) {
        return Step::ChangeVoters(voters);
    }
    if voters.iter().all(|node| votes(*node, status)) {
        return Step::HandOver(voters);
    }

    // The only possible successor may be among the learners, so they are promoted first.
    voters.insert(status.id);
    Step::ChangeVoters(voters)
}

/// Whether a member is a voter or has nearly caught up. One that never responded hasn't, however short the
/// log is.
fn fit(node: NodeId, status: &Status, absent: &Absent) -> bool {
    let matched = status.matched.get(&node).copied().flatten();
    let caught_up = matched.is_some_and(|matched| matched + LAG >= status.committed.unwrap_or(0));
    let is_absent = absent.get(&node).is_some_and(|missed| matched < *missed);

    status.addrs.contains_key(&node) && (votes(node, status) || (caught_up && !is_absent))
}

fn votes(node: NodeId, status: &Status) -> bool {
    status.voters.iter().any(|config| config.contains(&node))
}

/// Whether these nodes may become the voters, and notes the learners among them that don't acknowledge
/// entries.
///
/// A majority must acknowledge them, because Raft can't take the change back. So must each learner: one that
/// is down would raise the majority without adding to it, and one more failure could stop the writes.
async fn confirm_voters(replica: &Replica, voters: &BTreeSet<NodeId>, absent: &mut Absent) -> bool {
    let status = replica.status();
    let learners: BTreeSet<NodeId> = voters
        .iter()
        .copied()
        .filter(|node| !votes(*node, &status))
        .collect();
    let enough =
        |responding: &BTreeSet<NodeId>| has_majority(voters, responding) && learners.is_subset(responding);
    let Some(responding) = roll_call(replica, enough).await else {
        return false;
    };

    let committed = replica.status().committed;
    absent.extend(learners.difference(&responding).map(|node| (*node, committed)));
    enough(&responding)
}

async fn hand_over(replica: &Replica, voters: &BTreeSet<NodeId>) -> Result<NodeId, ChangeError> {
    let successor = replica.find_future_leader(voters).await?;
    replica.transfer_leader(Some(successor)).await
}

/// Reconciles Raft's membership with the ledger's while this node leads, and updates members' addresses. Runs
/// until the node stops.
pub(crate) async fn run(gateway: Gateway) {
    let replica = gateway.replica().clone();
    let mut tick = tokio::time::interval(EVERY);
    tick.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    // The step that was logged last, so that its retries aren't logged again.
    let mut told = None;
    let mut absent = Absent::new();
    loop {
        tick.tick().await;
        replica.register_addresses(gateway.prober().registry().addresses.clone());
        let status = replica.status();
        match status.role {
            Role::Stopped => return,
            Role::Leader => {}
            _ => continue,
        }
        absent.retain(|node, _| status.learners.contains(node));

        // Before the genesis is applied, the ledger has no members and there is no step.
        let Some(step) = next(status::read(gateway.ledger()).members(), &status, &absent) else {
            told = None;
            continue;
        };
        let is_news = told.as_ref() != Some(&step);
        if is_news {
            tracing::info!(?step, "changing the membership");
            told = Some(step.clone());
        }
        if let Step::ChangeVoters(voters) = &step
            && status.voters.last() != Some(voters)
            && !confirm_voters(&replica, voters, &mut absent).await
        {
            if is_news {
                tracing::warn!(
                    ?voters,
                    "voter change postponed until a majority of the new voters responds, and each learner among them"
                );
            }
            continue;
        }
        let done = match step.clone() {
            Step::AddLearner(node, peer) => replica.add_learner(node, peer).await,
            Step::ChangeVoters(voters) => replica.change_voters(voters).await,
            Step::HandOver(voters) => hand_over(&replica, &voters).await,
            Step::Remove(node) => replica.remove(node).await,
        };
        if let Err(error) = done
            && is_news
        {
            // The current leader retries at the next tick.
            tracing::warn!(?step, %error, "membership change failed; will retry");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(nodes: &[NodeId]) -> BTreeSet<NodeId> {
        nodes.iter().copied().collect()
    }

    /// The next step if no learner has missed a roll call.
    fn step(wanted: &Members, status: &Status) -> Option<Step> {
        next(wanted, status, &Absent::new())
    }

    fn status(members: &[NodeId], voters: &[&[NodeId]]) -> Status {
        Status {
            id: members[0],
            addrs: members
                .iter()
                .map(|node| (*node, PeerAddr(format!("n{node}"))))
                .collect(),
            voters: voters.iter().map(|config| set(config)).collect(),
            ..Status::default()
        }
    }

    #[test]
    fn a_node_joins_is_promoted_and_removed_step_by_step() {
        let mut wanted = Members {
            voters: set(&[1, 2, 3]),
            ..Members::default()
        };
        let began = status(&[1, 2, 3], &[&[1, 2, 3]]);
        assert_eq!(step(&wanted, &began), None);

        wanted.joined.insert(4, "n4".to_owned());
        assert_eq!(
            step(&wanted, &began),
            Some(Step::AddLearner(4, PeerAddr("n4".to_owned())))
        );
        let mut learns = status(&[1, 2, 3, 4], &[&[1, 2, 3]]);
        assert_eq!(step(&wanted, &learns), None);

        wanted.voters = set(&[1, 2, 3, 4]);
        for committed in [3, 5_000] {
            learns.committed = Some(committed);
            assert_eq!(step(&wanted, &learns), None, "it has nothing of the log yet");
        }
        learns.matched.insert(4, Some(4_500));
        assert_eq!(
            step(&wanted, &learns),
            Some(Step::ChangeVoters(set(&[1, 2, 3, 4])))
        );
        // A leader that finds a joint configuration finishes the change.
        let joint = status(&[1, 2, 3, 4], &[&[1, 2, 3], &[1, 2, 3, 4]]);
        assert_eq!(
            step(&wanted, &joint),
            Some(Step::ChangeVoters(set(&[1, 2, 3, 4])))
        );

        let mut away = status(&[1, 2, 3, 4], &[&[1, 2, 3, 4]]);
        away.committed = Some(50_000);
        away.matched = [(2, Some(50_000)), (3, Some(49_990)), (4, Some(4_500))].into();
        assert_eq!(
            step(&wanted, &away),
            None,
            "who votes goes on voting, however far behind"
        );

        wanted.voters = set(&[2, 3, 4]);
        wanted.removed.insert(1);
        let votes = status(&[1, 2, 3, 4], &[&[1, 2, 3, 4]]);
        assert_eq!(step(&wanted, &votes), Some(Step::HandOver(set(&[2, 3, 4]))));
        let successor = Status { id: 2, ..votes };
        assert_eq!(
            step(&wanted, &successor),
            Some(Step::ChangeVoters(set(&[2, 3, 4])))
        );
        let retired = status(&[1, 2, 3, 4], &[&[2, 3, 4]]);
        assert_eq!(step(&wanted, &retired), Some(Step::Remove(1)));
        assert_eq!(step(&wanted, &status(&[2, 3, 4], &[&[2, 3, 4]])), None);
    }

    #[test]
    fn a_learner_that_missed_a_roll_call_holds_nothing_back_and_is_promoted_once_it_has_synced_it() {
        let mut wanted = Members {
            voters: set(&[1, 2, 3, 4]),
            ..Members::default()
        };
        let mut leader = status(&[1, 2, 3, 4, 5], &[&[1, 2, 3]]);
        leader.committed = Some(30);
        leader.matched = [(4, Some(19)), (5, Some(30))].into();
        let absent = Absent::from([(4, Some(20))]);
        let change = |voters| Some(Step::ChangeVoters(set(voters)));
        assert_eq!(next(&wanted, &leader, &absent), None);

        wanted.voters.insert(5);
        assert_eq!(next(&wanted, &leader, &absent), change(&[1, 2, 3, 5]));

        wanted.voters.remove(&5);
        wanted.removed.insert(5);
        assert_eq!(next(&wanted, &leader, &absent), Some(Step::Remove(5)));

        leader.matched.insert(4, Some(20));
        assert_eq!(next(&wanted, &leader, &absent), change(&[1, 2, 3, 4]));
    }

    #[test]
    fn a_leader_changes_nothing_until_it_has_applied_the_current_membership() {
        let wanted = Members {
            voters: set(&[1, 2, 3]),
            ..Members::default()
        };
        let mut leader = status(&[1, 2, 3, 4], &[&[1, 2, 3, 4]]);
        (leader.applied, leader.membership_at) = (Some(19), Some(20));
        assert_eq!(step(&wanted, &leader), None, "node 4 may have been promoted");
        leader.applied = Some(20);
        assert_eq!(step(&wanted, &leader), Some(Step::ChangeVoters(set(&[1, 2, 3]))));
    }

    #[test]
    fn a_learner_with_a_new_address_is_removed_and_added_again_but_a_voter_is_not() {
        let wanted = Members {
            voters: set(&[1, 2, 3, 4]),
            joined: [(4, "n4b".to_owned())].into(),
            ..Members::default()
        };
        assert_eq!(step(&wanted, &status(&[1, 2, 3, 4], &[&[1, 2, 3, 4]])), None);
        let learns = status(&[1, 2, 3, 4], &[&[1, 2, 3]]);
        assert_eq!(step(&wanted, &learns), Some(Step::Remove(4)));
        let gone = status(&[1, 2, 3], &[&[1, 2, 3]]);
        assert_eq!(
            step(&wanted, &gone),
            Some(Step::AddLearner(4, PeerAddr("n4b".to_owned())))
        );
    }

    #[test]
    fn a_leader_that_leaves_promotes_its_successor_and_lets_that_finish_the_change() {
        let wanted = Members {
            voters: set(&[2]),
            removed: set(&[1]),
            ..Members::default()
        };
        let mut alone = status(&[1, 2], &[&[1]]);
        alone.matched.insert(2, Some(0));
        assert_eq!(step(&wanted, &alone), Some(Step::ChangeVoters(set(&[1, 2]))));

        for voters in [&[&[1, 2][..]][..], &[&[1, 2], &[2]]] {
            assert_eq!(
                step(&wanted, &status(&[1, 2], voters)),
                Some(Step::HandOver(set(&[2])))
            );
        }
    }

    #[test]
    fn a_leader_removes_itself_last_and_changes_nothing_afterwards() {
        let wanted = Members {
            voters: set(&[2, 3]),
            removed: set(&[1, 4]),
            ..Members::default()
        };
        let leads = status(&[1, 2, 3, 4], &[&[2, 3]]);
        assert_eq!(step(&wanted, &leads), Some(Step::Remove(4)));
        assert_eq!(
            step(&wanted, &status(&[1, 2, 3], &[&[2, 3]])),
            Some(Step::Remove(1))
        );
        let gone = Status {
            id: 1,
            ..status(&[2, 3, 4], &[&[2, 3]])
        };
        assert_eq!(step(&wanted, &gone), None);
    }
}

//! Endorses the voters and admins in force while a verifier can't link them to the genesis
//! ([`ledger::query::trust`]).
//!
//! A cluster whose members, keys and admins never change logs nothing. Before rules 4, an endorsement waits
//! until every member is known to read it.

use std::time::Duration;

use ledger::log::voters::Voter;
use ledger::query::trust::{Links, Trust, endorsed};
use ledger::{Action, Genesis, Ledger, NodeId, PublicKey};

use crate::gateway::Gateway;

/// The interval between checks for unlinked sets. A set that is in force for less time may need the admins'
/// endorsement.
const EVERY: Duration = Duration::from_millis(200);

/// Submits endorsements as needed until the node stops.
pub(crate) async fn run(gateway: Gateway) {
    if gateway.wait_ready().await.is_err() {
        return;
    }
    let key = gateway.node_key();
    let mut settled = None;
    while !gateway.is_stopping() {
        let changed = {
            let ledger = gateway.read_ledger().await;
            let state = in_force(&ledger, &key).map(|action| (action, ledger.access().endorsement_count()));
            let state = state.filter(|state| settled.as_ref() != Some(state));
            state.and_then(|state| Some((state, ledger.genesis()?.clone(), ledger.links(), chosen(&ledger))))
        };
        match changed {
            Some(((action, _), genesis, links, chosen))
                if helps(&action, &key, &genesis, &links, &chosen) =>
            {
                if let Err(error) = gateway.act_as_node(action).await {
                    tracing::debug!(%error, "endorsing the voters failed; will retry");
                }
            }
            Some((state, ..)) => settled = Some(state),
            None => {}
        }
        tokio::time::sleep(EVERY).await;
    }
}

/// The endorsement of what is in force, unless the voters are changing or the key is no node's.
fn in_force(ledger: &Ledger, key: &PublicKey) -> Option<Action> {
    let [voters] = &ledger.voters().0[..] else {
        return None;
    };
    let is_complete = voters.iter().all(|voter| voter.key.is_some());
    (is_complete && ledger.is_node(key)).then(|| Action::Endorse {
        voters: voters.clone(),
        admins: ledger.access().admins().clone(),
    })
}

/// The voters that the admins chose, which Raft's membership follows.
fn chosen(ledger: &Ledger) -> Vec<Voter> {
    let voter = |node: &NodeId| Voter {
        node: *node,
        key: ledger.node_keys().get(node).copied(),
    };
    ledger.members().voters.iter().map(voter).collect()
}

/// Raft's membership entries aren't signed, so a dishonest leader could drop voters. Only those that have
/// never voted may be missing.
fn is_authorized(voters: &[Voter], chosen: &[Voter], trust: &Trust) -> bool {
    voters.iter().all(|voter| chosen.contains(voter))
        && chosen
            .iter()
            .all(|voter| voters.contains(voter) || !trust.has_node(voter.node))
}

/// Whether one of the action's sets is unlinked, and this key's signature is missing and would count.
fn helps(action: &Action, key: &PublicKey, genesis: &Genesis, links: &Links, chosen: &[Voter]) -> bool {
    let (Action::Endorse { voters, admins }, Ok(trust)) = (action, Trust::of(genesis, links)) else {
        return false;
    };
    let own = || {
        links
            .endorsements
            .iter()
            .filter(|kept| kept.signer == *key)
            .filter_map(endorsed)
    };
    let linked = Trust::for_checkpoints(genesis, links).unwrap_or_default();
    let lacks_voters = !linked.has_voters(voters) && !own().any(|(set, _)| set == voters);
    let lacks_admins = !linked.has_admins(admins) && !own().any(|(_, set)| set == admins);
    trust.node_of(key).is_some() && (lacks_voters || lacks_admins) && is_authorized(voters, chosen, &trust)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_voters_that_the_admins_chose_are_endorsed() {
        let key = |node: u8| PublicKey([node; 32]);
        let set = |nodes: &[u8]| {
            Vec::from_iter(nodes.iter().map(|node| Voter {
                node: (*node).into(),
                key: Some(key(*node)),
            }))
        };
        let genesis = Genesis {
            nodes: (1..=3).map(|node| (u64::from(node), key(node))).collect(),
            ..crate::testing::genesis()
        };
        let endorses = |in_force: &[u8], chosen: &[u8]| {
            let action = Action::Endorse {
                voters: set(in_force),
                admins: genesis.admins.iter().copied().collect(),
            };
            helps(&action, &key(2), &genesis, &Links::default(), &set(chosen))
        };
        assert!(endorses(&[1, 2], &[1, 2]));
        assert!(
            endorses(&[1, 2, 3, 4], &[1, 2, 3, 4, 5]),
            "node 5 is about to vote"
        );
        assert!(!endorses(&[1], &[1, 2, 3]), "the leader dropped the others");
        assert!(
            !endorses(&[1, 2, 3, 4], &[1, 2, 3]),
            "the leader promoted a learner"
        );
    }
}

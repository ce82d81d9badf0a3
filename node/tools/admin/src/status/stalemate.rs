//! Finds a cluster that has no leader because the newest log entries are on nodes that can't be elected.
//!
//! A node votes only for a log that is at least as new as its own, and a node that only dials out gets votes
//! only from the reachable ones. Restarts change neither.

use std::collections::BTreeSet;

use causes::{Command, Kind, message};
use ledger::NodeId;
use protocol::response::node::certificate::named;
use protocol::response::node::status::{LastEntry, Status};

use super::problems::Problem;

/// Every running node that could be elected has an older log than some node that only dials out.
#[derive(Debug, PartialEq, Eq)]
pub struct Stalemate {
    /// The running voter with the newest log among those that accept connections.
    server: NodeId,
    /// The voter with the newest log of all. It only dials out.
    furthest_ahead: NodeId,
    /// The voters that accept connections, and have given no status.
    missing_servers: Vec<NodeId>,
    /// The voters that only dial out, and have given no status.
    missing_homes: Vec<NodeId>,
}

/// A running voter that takes part in elections.
#[derive(Clone, Copy)]
struct Voter {
    node: NodeId,
    last_entry: LastEntry,
    dials_out: bool,
}

impl Voter {
    fn is_linked_to(self, other: Voter) -> bool {
        self.node == other.node || !self.dials_out || !other.dials_out
    }
}

/// `None` if there is a leader, or if a node can win an election.
pub fn find(statuses: &[&Status], dial_outs: &BTreeSet<NodeId>) -> Option<Stalemate> {
    // While a leader writes, the homes seem to be ahead, because they were asked later. That leader may have
    // given no status. Homes still name a lost leader for a while, so only a server's word counts for it.
    let shows_leader =
        |status: &&Status| status.leads() || (status.leader.is_some() && !dial_outs.contains(&status.node));
    if statuses.iter().any(shows_leader) {
        return None;
    }

    // The logs of different generations can't be compared.
    let newest = statuses.iter().max_by_key(|status| status.last_entry)?;
    if statuses
        .iter()
        .any(|status| status.generation != newest.generation)
    {
        return None;
    }

    let voters = &newest.voters;
    let mut running = Vec::new();
    for status in statuses {
        if voters.contains(&status.node) && status.quarantine.is_none() {
            running.push(Voter {
                node: status.node,
                last_entry: status.last_entry,
                dials_out: dial_outs.contains(&status.node),
            });
        }
    }

    let can_win = |candidate: &Voter| {
        let votes = running
            .iter()
            .filter(|voter| voter.is_linked_to(*candidate) && voter.last_entry <= candidate.last_entry);
        2 * votes.count() > voters.len()
    };
    if running.iter().any(can_win) {
        return None;
    }

    let newest_among = |dials_out: bool| {
        let of_kind = running.iter().filter(|voter| voter.dials_out == dials_out);
        of_kind.max_by_key(|voter| voter.last_entry)
    };
    let server = newest_among(false)?;
    let home = newest_among(true)?;
    if home.last_entry <= server.last_entry {
        return None;
    }

    let has_status = |node: &NodeId| statuses.iter().any(|status| status.node == *node);
    let missing = voters.iter().copied().filter(|node| !has_status(node));
    let (missing_homes, missing_servers) = missing.partition(|node| dial_outs.contains(node));
    Some(Stalemate {
        server: server.node,
        furthest_ahead: home.node,
        missing_servers,
        missing_homes,
    })
}

impl Stalemate {
    pub(super) fn problem(&self) -> Problem {
        let server = self.server;
        let home = self.furthest_ahead;
        let what = format!(
            "can't be elected, because its log is older than that of node {home}, which only dials out and reaches no majority"
        );

        // The server's own data may lack a committed entry, so the recovery must start from the home's.
        let recovery = message!(
            "stop all nodes, run `{backup}` on the host of node {home}, copy DIR to the host of node \
             {server}, and run `{recover}` there";
            backup = Command::new("backup DIR --allow-stale"),
            recover = Command::new("recover --from DIR")
        );

        // A missing node may bring a leader, which needs no recovery. It may also have a newer log.
        let remedy = if !self.missing_servers.is_empty() {
            message!(
                "start {}. Only if that is impossible, {recovery}",
                named(&self.missing_servers);
                recovery = recovery
            )
        } else if !self.missing_homes.is_empty() {
            message!(
                "first make sure that every node runs, because there is no status of {}. If that brings no leader, {recovery}",
                named(&self.missing_homes);
                recovery = recovery
            )
        } else {
            recovery
        };
        Problem::new(server, Kind::Unavailable, &what, remedy)
    }
}

#[cfg(test)]
mod tests {
    use phrases::{Says as _, phrase};
    use serde_json::{Value, json};

    use super::*;
    use crate::status::example_status;

    /// A voter for each word. `r` is reachable and `d` only dials out. The term and the index of its last
    /// entry follow, or `-` if it is down. `first` changes the status of node 1.
    fn find_among(words: &str, first: &Value) -> Option<Stalemate> {
        let voters = Vec::from_iter(1..=words.split(' ').count());
        let mut statuses = Vec::new();
        let mut dial_outs = BTreeSet::new();
        for (node, word) in (1..).zip(words.split(' ')) {
            dial_outs.extend(word.starts_with('d').then_some(node));
            let Some((term, index)) = word[1..].split_once('.') else {
                continue;
            };

            let number = |text: &str| text.parse::<u64>().expect("a number");
            let last_entry = json!({"term": number(term), "index": number(index)});
            let mut fields =
                json!({"node": node, "leader": null, "voters": voters, "last_entry": last_entry});
            for (name, value) in first.as_object().filter(|_| node == 1).into_iter().flatten() {
                fields[name] = value.clone();
            }
            statuses.push(example_status(&fields));
        }
        find(&Vec::from_iter(&statuses), &dial_outs)
    }

    fn advice(words: &str) -> String {
        find_among(words, &json!({})).expect(words).problem().text
    }

    #[test]
    fn a_server_of_three_homes_is_stuck_exactly_if_two_are_ahead() {
        for pattern in 0..27 {
            let indexes = [1, 3, 9].map(|place| 4 + pattern / place % 3);
            let words = format!("r2.5 d2.{} d2.{} d2.{}", indexes[0], indexes[1], indexes[2]);
            let ahead = indexes.iter().filter(|index| **index > 5).count();
            assert_eq!(find_among(&words, &json!({})).is_some(), ahead >= 2, "{words}");
        }
    }

    #[test]
    fn no_other_lack_of_a_leader_is_taken_for_it() {
        for words in [
            "r2.5 d2.6 d2.6",
            "r2.5 r2.5 d2.6 d2.6",
            "r- d2.6 d2.6 d2.6",
            "r2.6 d2.6 d- d-",
            "r2.5 r2.6 r- r-",
            "r3.5 d2.6 d2.6 d2.6",
        ] {
            assert_eq!(find_among(words, &json!({})), None, "{words}");
        }

        for first in [
            json!({"leader": 1}),
            json!({"quarantine": "loss"}),
            json!({"generation": {"number": 1, "id": ledger::Digest::ZERO}}),
        ] {
            assert_eq!(find_among("r2.5 d2.6 d2.6 d2.6", &first), None, "{first}");
        }
    }

    #[test]
    fn a_leader_without_a_status_counts_if_a_server_names_it() {
        let follows_node_2 = json!({"leader": 2});
        assert_eq!(find_among("r2.5 r- d2.6 d2.6", &follows_node_2), None);
        assert!(find_among("d2.6 r- r2.5 d2.6", &follows_node_2).is_some());
    }

    #[test]
    fn the_recovery_starts_from_the_home_with_the_newest_term_and_then_index() {
        let text = advice("d2.9 r2.5 d3.7 d3.6");
        assert!(text.says_first(phrase!("Node 2 can't be elected")), "{text}");
        assert!(
            text.says_last(
                phrase!(": stop all nodes, run `gridseal backup DIR --allow-stale` on the host of node 3, copy DIR to the host of node 2, \
                 and run `gridseal recover --from DIR` there.")
            ),
            "{text}"
        );
    }

    #[test]
    fn missing_nodes_are_started_before_any_recovery() {
        assert!(
            advice("r- r2.5 d2.6 d2.6").says(phrase!(": start node 1. Only if that is impossible, stop"))
        );
        assert!(advice("r- r2.5 d2.6 d2.6 d-").says(phrase!(": start node 1. Only")));
        assert!(
            advice("r0.0 d1.9 d- d-").says(phrase!("no status of nodes 3 and 4. If that brings no leader"))
        );
    }
}

//! Checks that every node follows the leader that a majority has confirmed.

use causes::Kind;
use protocol::response::node::status::Status;
use session::leader::is_serving;

use super::problems::Problem;
use super::unknown_keys;

/// The nodes that don't follow the `confirmed` leader, or are still catching up. A node that was removed, has
/// a hung disk, is kept apart by a key, or knows that it lacks a majority is reported elsewhere.
pub fn problems(statuses: &[&Status], confirmed: Option<u64>) -> Vec<Problem> {
    let problem = |status: &&Status| {
        let (what, remedy) = if confirmed.is_none() || status.leader != confirmed {
            (
                "has no leader that a majority has confirmed",
                "wait for the election; if this lasts, start the nodes that are down, or repair the network between them",
            )
        } else if is_serving(status) {
            return None;
        } else {
            (
                "hasn't caught up since its start",
                "wait until it has before you stop another node",
            )
        };
        Some(Problem::new(status.node, Kind::Unavailable, what, remedy))
    };
    statuses
        .iter()
        .filter(|status| !status.removed && !status.disk_hung && status.majority)
        .filter(|status| !unknown_keys::explain(status, statuses))
        .filter_map(problem)
        .collect()
}

#[cfg(test)]
mod tests {
    use phrases::{Only, phrase};
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_ready_node_that_follows_the_confirmed_leader_is_healthy() {
        let unconfirmed = Some(phrase!("node 1 has no leader that a majority has confirmed"));
        for (fields, confirmed, expected) in [
            (json!({"missing": []}), Some(1), None),
            (json!({"missing": ["alarm: x"], "alarms": ["x"]}), Some(1), None),
            (json!({"missing": []}), None, unconfirmed),
            (json!({"missing": []}), Some(2), unconfirmed),
            (json!({"leader": null, "majority": true}), None, unconfirmed),
            (
                json!({"missing": ["x"]}),
                Some(1),
                Some(phrase!("node 1 hasn't caught up since its start")),
            ),
        ] {
            let found = problems(&[&crate::status::example_status(&fields)], confirmed).pop();
            match (found.map(|problem| (problem.kind, problem.summary)), expected) {
                (Some((Kind::Unavailable, text)), Some(words)) => assert_eq!(text, Only(words), "{fields}"),
                (None, None) => {}
                (failure, _) => panic!("{fields}: {failure:?} instead of {expected:?}"),
            }
        }
    }
}

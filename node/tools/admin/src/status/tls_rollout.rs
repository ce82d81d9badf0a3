//! Ends the change to TLS between nodes. Under `preferred`, anybody on the path can force plain text.

use causes::Kind;
use protocol::response::node::status::Status;

use super::problems::Problem;

/// A problem for each node that still allows plain text, although none of its peers needs it.
pub fn problems(statuses: &[&Status]) -> Vec<Problem> {
    let problem = |status: &&Status| {
        Problem::new(
            status.node,
            Kind::Refused,
            "still allows plain text, although all of its peers use TLS",
            "delete the line `peers = \"preferred\"` from its cluster file, and restart it",
        )
    };
    let finished = statuses.iter().filter(|status| is_finished(status));
    finished.map(problem).collect()
}

fn is_finished(status: &Status) -> bool {
    let Some(rollout) = &status.tls_rollout else {
        return false;
    };

    // A member that hasn't answered since this node started may still lack TLS.
    let mut others = status.members.iter().filter(|member| member.node != status.node);
    let has_met_all = !status.members.is_empty() && others.all(|member| member.round_trip_ms.is_some());
    has_met_all && rollout.plain_peers.is_empty()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::status::example_status;

    #[test]
    fn preferred_is_a_problem_only_once_every_peer_has_answered_with_tls() {
        let member = |node: u64, round_trip_ms: Option<u64>| json!({"node": node, "key": "", "peer": null, "too_old": false, "unreachable": null, "round_trip_ms": round_trip_ms});

        for (rollout, round_trip_ms, expected) in [
            (json!({"plain_peers": []}), Some(1), 1),
            (json!({"plain_peers": []}), None, 0),
            (json!({"plain_peers": [2]}), Some(1), 0),
            (Value::Null, Some(1), 0),
        ] {
            let members = [member(1, None), member(2, round_trip_ms)];
            let status = example_status(&json!({"node": 1, "members": members, "tls_rollout": rollout}));
            assert_eq!(
                problems(&[&status]).len(),
                expected,
                "{rollout} {round_trip_ms:?}"
            );
        }
    }
}

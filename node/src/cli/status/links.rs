//! What the nodes report about the network between them: broken links, round trips and elections.

use serde_json::Value;

use super::problems::{Problem, id, items};
use crate::cli::Failure;

/// A restart or a transfer of leadership explains fewer elections.
const MANY_ELECTIONS: u64 = 3;

/// Each reporting node with a member of this kind that it can't reach, and why. That includes members that no cluster file lists.
fn unreachable<'a>(statuses: &[&'a Value], kind: &str) -> Vec<(u64, u64, &'a str)> {
    let mut links = Vec::new();
    for status in statuses
        .iter()
        .copied()
        .filter(|status| status["removed"] != true)
    {
        let members = items(&status["members"])
            .filter(|member| items(&status[kind]).any(|node| *node == member["node"]));
        links.extend(
            members.filter_map(|member| Some((id(status), id(member), member["unreachable"].as_str()?))),
        );
    }
    links
}

/// The broken links to voters.
pub(super) fn problems(statuses: &[&Value]) -> Vec<Problem> {
    let problem = |(from, to, why)| {
        let remedy = match statuses.iter().any(|status| id(status) == to) {
            true => "both run, so check the peer address, firewalls and port forwarding".to_owned(),
            false => format!("start node {to}, repair its network, or remove it"),
        };
        Problem::new(
            from,
            Failure::Unavailable,
            &format!("can't reach node {to}, a voter ({why})"),
            &remedy,
        )
    };
    unreachable(statuses, "voters").into_iter().map(problem).collect()
}

/// As `2: 31 ms, 3: down`.
pub(super) fn round_trips(status: &Value) -> String {
    let links = items(&status["members"]).filter_map(|member| match member["unreachable"].is_string() {
        true => Some(format!("{}: down", id(member))),
        false => Some(format!(
            "{}: {} ms",
            id(member),
            member["round_trip_ms"].as_u64()?
        )),
    });
    links.collect::<Vec<_>>().join(", ")
}

/// What is worth knowing, but doesn't change the exit code.
pub(super) fn notes(statuses: &[&Value]) -> Vec<String> {
    let learners = unreachable(statuses, "learners").into_iter();
    let learners =
        learners.map(|(from, to, why)| format!("node {from} can't reach node {to}, a learner ({why})"));
    learners.chain(elections(statuses)).collect()
}

/// Recent elections, and a timing that suits the links.
fn elections(statuses: &[&Value]) -> Option<String> {
    let count = statuses
        .iter()
        .filter_map(|status| status["recent_elections"].as_u64())
        .max()?;
    let heartbeat = statuses
        .iter()
        .filter_map(|status| status["timing"]["heartbeat_ms"].as_u64())
        .min()?;
    let members = statuses.iter().flat_map(|status| items(&status["members"]));
    let round_trip = members
        .filter_map(|member| member["round_trip_ms"].as_u64())
        .max()
        .unwrap_or(0);
    let seen = format!("{count} election(s) in the last ten minutes");
    if count < MANY_ELECTIONS && round_trip < heartbeat {
        return (count > 0).then_some(seen);
    }
    // A heartbeat must be answered before the next one, even if a packet is lost.
    let advised = (round_trip.saturating_mul(5) / 2)
        .max(heartbeat.saturating_mul(2))
        .min(10_000)
        .next_multiple_of(100);
    Some(format!(
        "{seen}, with round trips of up to {round_trip} ms and a heartbeat of {heartbeat} ms. Unless restarts explain that, set [timing] \
         heartbeat_ms = {advised}, election_min_ms = {}, election_max_ms = {} in all cluster files, and restart the nodes one at a time",
        advised * 3,
        advised * 4
    ))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn status(elections: u64, round_trip: u64) -> Value {
        json!({
            "node": 1, "voters": [1, 2, 4], "learners": [5], "recent_elections": elections, "timing": {"heartbeat_ms": 100},
            "members": [{"node": 1}, {"node": 2, "round_trip_ms": round_trip}, {"node": 4, "unreachable": "x"}, {"node": 5, "unreachable": "y"}],
        })
    }

    #[test]
    fn an_unreachable_voter_is_a_problem_and_a_learner_a_note() {
        let status = status(0, 31);
        assert_eq!(round_trips(&status), "2: 31 ms, 4: down, 5: down");
        assert!(
            matches!(&problems(&[&status])[..], [only] if only.text.starts_with("Node 1 can't reach node 4, a voter (x): start"))
        );
        assert!(
            problems(&[&status, &json!({"node": 4})])[0]
                .text
                .contains("both run")
        );
        assert_eq!(notes(&[&status]), ["node 1 can't reach node 5, a learner (y)"]);
    }

    #[test]
    fn many_elections_or_long_round_trips_get_a_timing() {
        let note = |count, round_trip| elections(&[&status(count, round_trip)]).expect("a note");
        assert_eq!(note(1, 1), "1 election(s) in the last ten minutes");
        assert!(note(3, 1).contains("heartbeat_ms = 200, election_min_ms = 600, election_max_ms = 800"));
        assert!(note(0, 290).contains("heartbeat_ms = 800, election_min_ms = 2400, election_max_ms = 3200"));
    }
}

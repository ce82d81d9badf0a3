//! What the nodes report about the network between them: broken links, round trips and elections.

use causes::Kind;
use protocol::response::node::status::Status;

use super::causes::Causes;
use super::problems::Problem;
use super::unknown_keys;

/// The number of recent elections from which longer timeouts are suggested. Fewer may be due to restarts or
/// transfers.
const MANY_ELECTIONS: usize = 3;

/// The broken links to the members that `among` selects, as source, target and reason. That includes members
/// that no cluster file lists.
fn unreachable<'a>(
    statuses: &[&'a Status],
    causes: &Causes,
    among: fn(&Status) -> &[u64],
) -> Vec<(u64, u64, &'a str)> {
    let mut links = Vec::new();
    for status in statuses.iter().copied().filter(|status| !status.removed) {
        let members = status
            .members
            .iter()
            .filter(|member| among(status).contains(&member.node));
        links.extend(
            members.filter_map(|member| Some((status.node, member.node, member.unreachable.as_deref()?))),
        );
    }
    links.retain(|(from, to, _)| !causes.both_dial_out(*from, *to));
    links.retain(|(from, to, _)| !unknown_keys::separate([*from, *to], statuses));
    links
}

/// The broken links to voters, unless their cause is known.
pub fn problems(statuses: &[&Status], causes: &Causes) -> Vec<Problem> {
    let problem = |(from, to, why)| {
        let remedy = if statuses.iter().all(|status| status.node != to) {
            format!("start node {to}, repair its network, or remove it")
        } else if causes.dial_outs.contains(&to) {
            format!("node {to} only dials out, so check that it can connect to node {from}")
        } else {
            "both run, so check the peer address, firewalls and port forwarding".to_owned()
        };
        Problem::new(
            from,
            Kind::Unavailable,
            &format!("can't reach node {to}, a voter ({why})"),
            &remedy,
        )
    };
    unreachable(statuses, causes, |status| &status.voters)
        .into_iter()
        .filter(|(from, to, _)| !causes.separates(*from, *to))
        .map(problem)
        .collect()
}

/// Why a node lacks the leader, if one of them only dials out and they have no link. The node itself would
/// blame port forwarding.
pub fn apart_from_leader(status: &Status, all: &[&Status], causes: &Causes) -> Option<String> {
    let leaders = all.iter().filter(|other| other.leads());
    let leader = leaders.max_by_key(|leader| leader.term)?;
    let misses = |from: &Status, to: &Status| {
        from.member(to.node)
            .is_some_and(|member| member.unreachable.is_some())
    };
    if leader.node == status.node || !(misses(status, leader) || misses(leader, status)) {
        return None;
    }

    let leader = leader.node;
    if causes.both_dial_out(status.node, leader) {
        return Some(format!(
            "it has no link with node {leader}, which leads, because both only dial out. Wait until that node has handed over to one \
             that accepts connections"
        ));
    }
    let dial_out = [status.node, leader]
        .into_iter()
        .find(|node| causes.dial_outs.contains(node))?;
    Some(format!(
        "its link with node {leader}, which leads, is broken, and node {dial_out} only dials out"
    ))
}

/// Formats the round-trip times to the other members, as in `2: 31 ms, 3: down`.
pub fn round_trips(status: &Status, causes: &Causes) -> String {
    let members = status.members.iter();
    let links = members.filter_map(|member| match member.unreachable {
        Some(_) if causes.both_dial_out(status.node, member.node) => {
            Some(format!("{}: no link", member.node))
        }
        Some(_) => Some(format!("{}: down", member.node)),
        None => Some(format!("{}: {} ms", member.node, member.round_trip_ms?)),
    });
    links.collect::<Vec<_>>().join(", ")
}

/// Notes on learners and elections, which don't change the exit code.
pub fn notes(statuses: &[&Status], causes: &Causes) -> Vec<String> {
    let learners = unreachable(statuses, causes, |status| &status.learners).into_iter();
    let learners =
        learners.map(|(from, to, why)| format!("node {from} can't reach node {to}, a learner ({why})"));
    learners
        .chain(elections(statuses, causes.has_recent_faults()))
        .collect()
}

/// Recent elections, and a timing that suits the links.
fn elections(statuses: &[&Status], has_recent_faults: bool) -> Option<String> {
    let count = statuses.iter().map(|status| status.recent_elections).max()?;
    let heartbeat = statuses.iter().map(|status| status.timing.heartbeat_ms).min()?;
    let members = statuses.iter().flat_map(|status| &status.members);
    let round_trip = members
        .filter_map(|member| member.round_trip_ms)
        .max()
        .unwrap_or(0);
    let seen = format!("{count} election(s) in the last ten minutes");

    // A stopped node or a delayed link also lengthens the round trips, so they say nothing about the timing.
    if has_recent_faults {
        return (count > 0).then(|| format!("{seen}, in which faults were injected"));
    }
    if count < MANY_ELECTIONS && round_trip < heartbeat {
        return (count > 0).then_some(seen);
    }

    let condition = if round_trip < heartbeat {
        "Unless restarts explain that"
    } else {
        "If the round trips stay that long"
    };
    // A heartbeat must be answered before the next one, even if a packet is lost.
    let advised = (round_trip.saturating_mul(5) / 2)
        .max(heartbeat.saturating_mul(2))
        .min(10_000)
        .next_multiple_of(100);
    Some(format!(
        "{seen}, with round trips of up to {round_trip} ms and a heartbeat of {heartbeat} ms. {condition}, set [timing] \
         heartbeat_ms = {advised}, election_min_ms = {}, election_max_ms = {} in all cluster files, and restart the nodes one at a time",
        advised * 3,
        advised * 4
    ))
}

#[cfg(test)]
mod tests {
    use phrases::{Only, Says as _, phrase};
    use serde_json::json;

    use super::*;
    use crate::status::example_status;

    fn status(elections: u64, round_trip: u64) -> Status {
        let member = |node: u64, round_trip: Option<u64>, unreachable: Option<&str>| json!({"node": node, "key": "k", "peer": null, "too_old": false, "round_trip_ms": round_trip, "unreachable": unreachable});
        example_status(&json!({
            "voters": [1, 2, 4], "learners": [5], "recent_elections": elections,
            "timing": {"heartbeat_ms": 100, "election_min_ms": 300, "election_max_ms": 400},
            "members": [member(1, None, None), member(2, Some(round_trip), None), member(4, None, Some("x")), member(5, None, Some("y"))],
        }))
    }

    #[test]
    fn an_unreachable_voter_is_a_problem_and_a_learner_a_note() {
        let status = status(0, 31);
        assert_eq!(
            round_trips(&status, &Causes::default()),
            "2: 31 ms, 4: down, 5: down"
        );
        assert!(
            matches!(&problems(&[&status], &Causes::default())[..], [only] if only.text.says_first(phrase!("Node 1 can't reach node 4, a voter (x): start")))
        );
        assert!(
            problems(
                &[&status, &example_status(&json!({"node": 4}))],
                &Causes::default()
            )[0]
            .text
            .says(phrase!("both run"))
        );
        assert_eq!(
            notes(&[&status], &Causes::default()),
            [Only(phrase!("node 1 can't reach node 5, a learner (y)"))]
        );
    }

    #[test]
    fn a_missing_link_is_expected_only_if_both_of_its_nodes_dial_out() {
        let status = status(0, 31);
        let mut causes = Causes::default();

        causes.dial_outs.extend([4, 5]);
        assert_eq!(problems(&[&status], &causes).len(), 1);
        assert_eq!(notes(&[&status], &causes).len(), 1);

        causes.dial_outs.insert(1);
        assert!(problems(&[&status], &causes).is_empty() && notes(&[&status], &causes).is_empty());
        assert_eq!(
            round_trips(&status, &causes),
            Only(phrase!("2: 31 ms, 4: no link, 5: no link"))
        );
    }

    #[test]
    fn port_forwarding_is_not_blamed_for_a_node_that_only_dials_out() {
        let leader = status(0, 31);
        let other = example_status(&json!({"node": 4, "leader": null}));
        let all = [&leader, &other];
        let mut causes = Causes::default();
        assert_eq!(apart_from_leader(&other, &all, &causes), None);

        causes.dial_outs.insert(4);
        assert!(
            problems(&all, &causes)[0]
                .text
                .says(phrase!("check that it can connect to node 1"))
        );
        assert!(
            apart_from_leader(&other, &all, &causes)
                .is_some_and(|why| why.says_last(phrase!("node 4 only dials out")))
        );

        causes.dial_outs.insert(1);
        assert!(apart_from_leader(&other, &all, &causes).is_some_and(|why| why.says(phrase!("handed over"))));
        assert_eq!(apart_from_leader(&leader, &all, &causes), None);
    }

    #[test]
    fn injected_faults_explain_elections_and_long_round_trips() {
        let note = |round_trip| elections(&[&status(3, round_trip)], true).expect("a note");
        assert_eq!(
            note(1),
            Only(phrase!(
                "3 election(s) in the last ten minutes, in which faults were injected"
            ))
        );
        assert_eq!(note(290), note(1));
    }

    #[test]
    fn many_elections_or_long_round_trips_suggest_longer_timeouts() {
        let note = |count, round_trip| elections(&[&status(count, round_trip)], false).expect("a note");
        assert_eq!(note(1, 1), Only(phrase!("1 election(s) in the last ten minutes")));
        assert!(note(3, 1).contains("heartbeat_ms = 200, election_min_ms = 600, election_max_ms = 800"));
        assert!(note(0, 290).contains("heartbeat_ms = 800, election_min_ms = 2400, election_max_ms = 3200"));
    }

    #[test]
    fn restarts_are_offered_as_a_cause_of_elections_but_not_of_long_round_trips() {
        let note = |count, round_trip| elections(&[&status(count, round_trip)], false).expect("a note");
        assert!(note(3, 99).says(phrase!("Unless restarts explain that, set")));
        assert!(note(0, 100).says(phrase!("If the round trips stay that long, set")));
        assert!(note(3, 100).says(phrase!("If the round trips stay that long, set")));
    }
}

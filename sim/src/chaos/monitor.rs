//! Examines every node's status: leader, applied index and state digest.
//!
//! Runs the checks that need no client: all nodes have the same state at the same log index, terms never
//! decrease, and no node raises an alarm.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use checkers::Checker;
use checkers::Violation;
use checkers::consensus::agreement::StateDigests;
use serde_json::{Value, json};

use super::nodes::Nodes;
use crate::clients::workload::http::Http;
use crate::report::latency::POLL_INTERVAL_MS;

pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(POLL_INTERVAL_MS);
/// The timeout of a status request. After it, the node is polled again.
pub(super) const TIMEOUT: Duration = Duration::from_secs(1);

/// What the nodes' status responses have shown so far.
#[derive(Debug, Default)]
pub(super) struct Observations {
    states: StateDigests,
    /// The newest term, and its leader if known.
    leader: Option<(u64, Option<u64>)>,
    /// Each node's newest term.
    terms: BTreeMap<u64, u64>,
    /// The last leader that each node reported, after its term.
    followed: BTreeMap<u64, (u64, u64)>,
    /// The number of leaders that were seen.
    pub(super) leaders: u64,
    /// The number of status responses.
    pub(super) polls: u64,
    /// The violations found so far.
    pub(super) violations: Vec<Violation>,
}

impl Observations {
    /// Returns the leader of the newest term, if any node has reported one.
    pub(super) fn leader(&self) -> Option<u64> {
        self.leader.and_then(|(_, leader)| leader)
    }

    /// Records and checks a node's response to `cluster.status`.
    pub(super) fn record(&mut self, at_ms: u64, node: u64, status: &Value) {
        let mut violate = |checker, what| {
            // The first few violations are enough to diagnose a failure.
            if self.violations.len() < 20 {
                self.violations.push(Violation { at_ms, checker, what });
            }
        };
        self.polls += 1;
        if let (Some(applied), Some(state)) = (status["applied"].as_u64(), status["state"].as_str())
            // A private cluster shows zeros.
            && state != ledger::Digest::ZERO.to_string()
            && let Some(what) = self.states.compare_polled(node, applied, state.to_owned())
        {
            violate(Checker::Agreement, what);
        }
        if let Some(alarms) = status["alarms"].as_array().filter(|alarms| !alarms.is_empty()) {
            violate(Checker::Alarm, format!("n{node} raised alarms: {alarms:?}"));
        }
        let Some(term) = status["term"].as_u64() else {
            return;
        };
        if self.terms.insert(node, term).is_some_and(|before| before > term) {
            violate(Checker::Monotonic, format!("n{node} went back to term {term}"));
        }

        // In openraft a vote is for a term and a node, so a leader can give way within its term, but only to
        // a higher node id.
        let leader = status["leader"].as_u64();
        if let Some(leader) = leader
            && let Some((last_term, last)) = self.followed.insert(node, (term, leader))
            && last_term == term
            && last > leader
        {
            violate(
                Checker::ElectionSafety,
                format!("in term {term}, n{node} went back from the leader n{last} to n{leader}"),
            );
        }

        if Some((term, leader)) > self.leader {
            self.leaders += u64::from(leader.is_some());
            self.leader = Some((term, leader));
        }
    }
}

/// Waits until every node knows a leader.
///
/// # Errors
/// A node exits, or `timeout` expires.
pub(super) async fn await_leader(
    network: &Arc<dyn raft::Network>,
    nodes: &mut Nodes,
    timeout: Duration,
) -> io::Result<()> {
    let mut http = Http::unrecorded(Arc::clone(network));
    let deadline = tokio::time::Instant::now() + timeout;
    for id in nodes.ids() {
        loop {
            if let Some(exit_status) = nodes.take_exit_status(id) {
                return Err(io::Error::other(format!(
                    "n{id} exited ({exit_status}): {}",
                    nodes.last_log_line(id)
                )));
            }
            let status = http.call(id, "cluster.status", None, &json!({}), TIMEOUT).await;
            if status
                .as_ref()
                .is_ok_and(|response| response.status == 200 && response.body["leader"].is_u64())
            {
                break;
            }
            if tokio::time::Instant::now() > deadline {
                let what = format!("n{id} is not ready after {} s: {status:?}", timeout.as_secs());
                return Err(io::Error::other(what));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status(term: u64, leader: u64, applied: u64, state: &str) -> Value {
        json!({"term": term, "leader": leader, "applied": applied, "state": state, "alarms": []})
    }

    fn fired_checkers(polls: &[(u64, Value)]) -> Vec<&'static str> {
        let mut observations = Observations::default();
        for (node, status) in polls {
            observations.record(0, *node, status);
        }
        observations
            .violations
            .iter()
            .map(|violation| violation.checker.name())
            .collect()
    }

    #[test]
    fn agreeing_nodes_cause_no_violation_and_the_newest_term_determines_the_leader() {
        let mut observations = Observations::default();
        observations.record(1, 1, &status(1, 1, 5, "a"));
        observations.record(2, 2, &status(1, 1, 5, "a"));
        observations.record(3, 3, &status(2, 3, 6, "b"));
        observations.record(4, 2, &status(1, 1, 6, "b"));
        assert!(
            observations.violations.is_empty(),
            "{:?}",
            observations.violations
        );
        assert_eq!((observations.leader(), observations.leaders), (Some(3), 2));
    }

    #[test]
    fn a_higher_node_may_take_a_term_over_before_the_first_leader_knows() {
        let mut observations = Observations::default();
        for (node, leader) in [(2, 2), (4, 4), (2, 2), (2, 4)] {
            observations.record(0, node, &status(2, leader, 5, "a"));
        }

        assert!(observations.violations.is_empty());
        assert_eq!((observations.leader(), observations.leaders), (Some(4), 2));
    }

    #[test]
    fn each_violation_names_its_checker() {
        assert_eq!(
            fired_checkers(&[(1, status(1, 1, 5, "a")), (2, status(1, 1, 5, "b"))]),
            ["agreement"]
        );
        assert_eq!(
            fired_checkers(&[(3, status(1, 2, 5, "a")), (3, status(1, 1, 5, "a"))]),
            ["election safety"]
        );
        assert_eq!(
            fired_checkers(&[(1, status(2, 1, 5, "a")), (1, status(1, 1, 6, "b"))]),
            ["monotonic"]
        );
        let mut alarmed = status(1, 1, 5, "a");
        alarmed["alarms"] = json!(["digest differs"]);
        assert_eq!(fired_checkers(&[(1, alarmed)]), ["alarm"]);
    }
}

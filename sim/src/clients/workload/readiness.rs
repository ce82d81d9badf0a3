//! Probes `/readyz` as a load balancer would, and reads from a restarted node as soon as it is ready.
//!
//! A ready node must return everything acknowledged before its start, even to local reads. It may lag for
//! only a fraction of a second, so it is polled continuously. Nodes without a leader are sought mainly after
//! faults and elections.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde_json::json;

use super::client::Client;
use super::operations::journal;
use crate::faults::timeline;
use checkers::history::Moment;

/// The timeout of a probe.
const TIMEOUT: Duration = Duration::from_millis(50);
/// How many meters' journals are read from a node that has become ready.
const METERS: usize = 3;
/// How long after the last sign of trouble the probes become rare.
const CALM_AFTER_MS: u64 = 5_000;

impl Client {
    /// Polls newly started nodes until `until_ms`.
    pub(super) async fn probe_readiness(mut self, until_ms: u64) {
        let mut cursor = 0;
        let mut restarted = BTreeMap::new();
        let mut event_cursor = 0;
        let mut troubled_ms = 0;
        while self.time.now_ms() < until_ms {
            let is_calm = self.time.now_ms() > troubled_ms + CALM_AFTER_MS && restarted.is_empty();
            // Probe only occasionally: an election lasts several iterations, and every request takes time.
            let (pause_ms, iterations_per_probe) = if is_calm { (20..=20, 50) } else { (2..=20, 5) };
            self.pause(pause_ms).await;
            let is_leaderless =
                self.rng.below(iterations_per_probe) == 0 && self.probe_leaderless_node().await;
            if !timeline::is_undisturbed(&mut event_cursor) || is_leaderless {
                troubled_ms = self.time.now_ms();
            }
            restarted.extend(timeline::started(&mut cursor));
            if restarted.is_empty() {
                continue;
            }
            let members = self.load.roster.lock().members.clone();
            // A node that starts with the cluster has nothing to catch up on.
            restarted.retain(|node, started_at| {
                *started_at > 0 && members.contains(node) && !self.avoided().contains(node)
            });
            for (node, started_at) in restarted.clone() {
                if self.http.is_ready(node, TIMEOUT).await == Ok(true) {
                    restarted.remove(&node);
                    self.read_from_restarted(node, Moment::at(started_at)).await;
                }
            }
        }
    }

    /// Checks that a node without a known leader does not report ready, since it could not forward requests.
    /// Returns whether it found such a node.
    async fn probe_leaderless_node(&mut self) -> bool {
        let node = self.any_node();
        let starts = timeline::starts(node);
        let Some(term) = self.leaderless_term(node).await else {
            return false;
        };
        let ready = self.http.is_ready(node, TIMEOUT).await;
        // If the node had found and lost a leader in between, its term would have changed.
        if self.leaderless_term(node).await != Some(term) || timeline::starts(node) != starts {
            return true;
        }
        let mut history = self.history.lock();
        history.count("a node without a leader asked whether it is ready");
        if ready == Ok(true) {
            let what = format!("n{node} reports ready but knows no leader in term {term}");
            history.oddities.push((self.time.now_ms(), what));
        }
        true
    }

    /// A node's term, if it knows no leader in that term.
    async fn leaderless_term(&mut self, node: u64) -> Option<u64> {
        let status = "cluster.status?consistency=local";
        let answer = self.http.call(node, status, None, &json!({}), TIMEOUT).await;
        let status = answer.ok()?.body;
        status["term"].as_u64().filter(|_| status["leader"].is_null())
    }

    /// Reads the latest settlements from a node that started at `started_at` and reports ready.
    async fn read_from_restarted(&mut self, node: u64, started_at: Moment) {
        let community = Arc::clone(&self.community);
        let history = Arc::clone(&self.history);
        let starts = timeline::starts(node);
        for _ in 0..METERS {
            let meter = &self.rng.pick(&community.meters).id;
            for epoch in [self.epoch() - 1, self.epoch()] {
                let now = || self.time.now_ms();
                let read = journal(&history, now, &mut self.http, node, (meter, epoch), true).await;
                let Some(mut read) = read else { return };
                // After another restart, the earlier readiness response no longer applies.
                if timeline::starts(node) == starts {
                    read.ready_since = Some(started_at);
                    history.lock().count("a node looked at as soon as it was ready");
                }
                history.lock().reads.push(read);
            }
        }
    }
}

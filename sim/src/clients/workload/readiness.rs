//! Probes `/readyz` as a load balancer would, and reads from a restarted node as soon as it is ready.
//!
//! A ready node must return everything acknowledged before its start, even to local reads. It may lag for
//! only a fraction of a second, so it is polled continuously. Nodes without a leader are sought mainly after
//! faults and elections.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::client::Client;
use super::http::LOCAL_STATUS;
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
        let mut start_cursor = 0;
        let mut event_cursor = 0;
        let mut restarted = BTreeMap::new();
        let mut troubled_ms = 0;
        while self.time.now_ms() < until_ms {
            let is_calm = self.time.now_ms() > troubled_ms + CALM_AFTER_MS && restarted.is_empty();
            self.pause(if is_calm { 20..=20 } else { 2..=20 }).await;

            // Probe only occasionally: an election lasts several iterations, and every request takes time.
            let iterations_per_probe = if is_calm { 50 } else { 5 };
            let should_probe = self.rng.below(iterations_per_probe) == 0;
            let is_leaderless = should_probe && self.probe_leaderless_node().await;
            if !timeline::is_undisturbed(&mut event_cursor) || is_leaderless {
                troubled_ms = self.time.now_ms();
            }

            restarted.extend(timeline::started(&mut start_cursor));
            if !restarted.is_empty() {
                self.poll_restarted(&mut restarted).await;
            }
        }
    }

    /// Reads from the nodes that are ready, and removes them. `restarted` has the time of each start.
    async fn poll_restarted(&mut self, restarted: &mut BTreeMap<u64, u64>) {
        // A node that starts with the cluster has nothing to catch up on.
        let watched = &self.load.members() - &self.avoided();
        restarted.retain(|node, started_ms| *started_ms > 0 && watched.contains(node));

        for (node, started_ms) in restarted.clone() {
            if self.http.is_ready(node, TIMEOUT).await == Ok(true) {
                restarted.remove(&node);
                self.read_from_restarted(node, Moment::at(started_ms)).await;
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
        let status = self.http.query(node, LOCAL_STATUS, TIMEOUT).await?.body;
        if !status["leader"].is_null() {
            return None;
        }
        status["term"].as_u64()
    }

    /// Reads the latest settlements from a node that started at `started_at` and reports ready.
    async fn read_from_restarted(&mut self, node: u64, started_at: Moment) {
        let community = Arc::clone(&self.community);
        let starts = timeline::starts(node);
        for _ in 0..METERS {
            let meter = &self.rng.pick(&community.meters).id;
            for epoch in [self.epoch() - 1, self.epoch()] {
                let mut request = self.journal_read(node, meter, epoch);
                request.local = true;
                let Some(mut read) = request.send(&mut self.http).await else {
                    return;
                };

                // After another restart, the earlier readiness response no longer applies.
                if timeline::starts(node) == starts {
                    read.ready_since = Some(started_at);
                    self.count("a node looked at as soon as it was ready");
                }
                self.history.lock().reads.push(read);
            }
        }
    }
}

//! Probes `/readyz` as a load balancer would, and reads from a restarted node as soon as it is ready.
//!
//! A ready node must return everything acknowledged before its start, even to local reads. It may lag for only a fraction of a
//! second, so it is polled continuously.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde_json::json;

use super::client::Client;
use super::operations::journal;
use crate::faults::timeline;
use checkers::history::Moment;

/// How long a node may take to say whether it is ready.
const PATIENCE: Duration = Duration::from_millis(50);
/// Meters whose journals are looked at.
const METERS: usize = 3;

impl Client {
    /// Polls newly started nodes until `until_ms`.
    pub(super) async fn probe_readiness(mut self, until_ms: u64) {
        let (mut seen, mut new) = (0, BTreeMap::new());
        while self.time.now_ms() < until_ms {
            self.pause(2..=20).await;
            // An election takes longer than a few turns, and every question costs time.
            if self.rng.below(5) == 0 {
                self.ask_the_leaderless().await;
            }
            new.extend(timeline::started(&mut seen));
            let members = self.load.roster.lock().members.clone();
            // Who begins with the cluster has nothing to catch up with.
            new.retain(|node, began| *began > 0 && members.contains(node) && !self.distrusted.contains(node));
            for (node, began) in new.clone() {
                if self.http.is_ready(node, PATIENCE).await == Ok(true) {
                    new.remove(&node);
                    self.look_at_new(node, Moment::at(began)).await;
                }
            }
        }
    }

    /// Whether a node that knows nobody who leads asks for work: it could not pass it on.
    async fn ask_the_leaderless(&mut self) {
        let node = self.any_node();
        let starts = timeline::starts(node);
        let Some(term) = self.leaderless(node).await else {
            return;
        };
        let ready = self.http.is_ready(node, PATIENCE).await;
        // A leader that it heard of meanwhile, and lost again, would have had another term.
        if self.leaderless(node).await != Some(term) || timeline::starts(node) != starts {
            return;
        }
        let mut history = self.history.lock();
        history.count("a node without a leader asked whether it is ready");
        if ready == Ok(true) {
            let what = format!("n{node} reports ready but knows no leader in term {term}");
            history.oddities.push((self.time.now_ms(), what));
        }
    }

    /// A node's term, if it knows nobody who leads in it.
    async fn leaderless(&mut self, node: u64) -> Option<u64> {
        let status = "cluster.status?consistency=local";
        let answer = self.http.call(node, status, None, &json!({}), PATIENCE).await;
        let status = answer.ok()?.body;
        status["term"].as_u64().filter(|_| status["leader"].is_null())
    }

    /// Looks at what was settled last, at a node that has run since then and says that it is ready.
    async fn look_at_new(&mut self, node: u64, began: Moment) {
        let (community, history) = (Arc::clone(&self.community), Arc::clone(&self.history));
        let starts = timeline::starts(node);
        for _ in 0..METERS {
            let meter = &self.rng.pick(&community.meters).id;
            for epoch in [self.epoch() - 1, self.epoch()] {
                let now = || self.time.now_ms();
                let read = journal(&history, now, &mut self.http, node, (meter, epoch), true).await;
                let Some(mut read) = read else { return };
                // Another process would have to say anew that it is ready.
                if timeline::starts(node) == starts {
                    read.ready_since = Some(began);
                    history.lock().count("a node looked at as soon as it was ready");
                }
                history.lock().reads.push(read);
            }
        }
    }
}

//! Reads a settlement back as soon as it is acknowledged, on a node under constant read load.
//!
//! Nodes batch reads behind one read barrier, and the leader batches barriers behind one heartbeat round. A read must not use a
//! barrier that started before it, or it could miss acknowledged writes. That shows only with many readers close behind a writer.

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use serde_json::json;

use super::{amount, read};
use crate::workload::client::Client;
use checkers::history::{Outcome, Reported};

/// Readers of a journal that is chased, at its node, and one more elsewhere.
const READERS: usize = 3;
/// Before they read again.
const PAUSE: Duration = Duration::from_millis(1);

impl Client {
    /// Mostly whoever leads: that one answers from what it knows itself, and may have been deposed meanwhile.
    async fn leader_or_any(&mut self) -> u64 {
        let asked = self.any_node();
        let patience = Duration::from_millis(300);
        let status = self
            .http
            .call(asked, "cluster.status", None, &json!({}), patience)
            .await;
        let leader = status.ok().and_then(|status| status.body["leader"].as_u64());
        leader
            .filter(|leader| !self.distrusted.contains(leader))
            .unwrap_or(asked)
    }

    /// Writes several settlements of one meter and reads each back at once, while other readers poll the same journal.
    pub(super) async fn read_after_write(&mut self) {
        let community = Arc::clone(&self.community);
        let meter = self.rng.pick(&community.meters);
        let epoch = self.epoch();
        let (node, other) = (self.leader_or_any().await, self.any_node());
        let place = (meter.id.as_str(), epoch);
        let (history, time) = (Arc::clone(&self.history), self.time.clone());
        let now = || time.now_ms();
        let mut readers = std::mem::take(&mut self.pool);
        let (reading, last) = readers.split_at_mut(READERS);
        let over = Cell::new(false);
        let nodes = [node, node, other];
        let reading = reading.iter_mut().zip(nodes).map(async |(http, node)| {
            while !over.get() {
                read(&history, now, http, node, place, false).await;
                // A node that is not there says so in no time.
                tokio::time::sleep(PAUSE).await;
            }
        });
        let writing = async {
            for n in 0..self.rng.within(2..=6) {
                let settled = Reported {
                    meter: meter.id.clone(),
                    epoch,
                    consumption: amount(&mut self.rng, meter.produces),
                    label: format!("{}-{}-{n}-chased", self.name, self.made),
                };
                let body = json!({
                    "meterId": settled.meter, "epoch": epoch, "consumption": settled.consumption, "label": settled.label,
                });
                let settles = vec![settled];
                if self.operate("balancing.addSettlement", body, settles).await == Outcome::Done {
                    read(&history, now, &mut last[0], node, place, false).await;
                }
            }
            self.history.lock().count("settlements chased");
            over.set(true);
        };
        futures::join!(futures::future::join_all(reading), writing);
        self.pool = readers;
    }
}

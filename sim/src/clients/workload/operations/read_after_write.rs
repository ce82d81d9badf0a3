//! Reads a settlement back as soon as it is acknowledged, on a node under constant read load.
//!
//! Nodes batch reads behind one read barrier, and the leader batches barriers behind one heartbeat round. A
//! read must not use a barrier that started before it, or it could miss acknowledged writes. That shows only
//! with many readers close behind a writer.

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use serde_json::json;

use super::{amount, read};
use crate::clients::workload::client::Client;
use checkers::history::{Outcome, Reported};

/// The number of readers that poll the journal. One uses a random node, and the others the node that the
/// writer reads from.
const READERS: usize = 3;
/// The pause between two reads of a reader.
const PAUSE: Duration = Duration::from_millis(1);

impl Client {
    /// Picks the leader if it can be found, or else a random node. A leader serves reads from its own state
    /// and may have been deposed.
    async fn leader_or_any(&mut self) -> u64 {
        let contacted = self.any_node();
        let timeout = Duration::from_millis(300);
        let status = self
            .http
            .call(contacted, "cluster.status", None, &json!({}), timeout)
            .await;
        let leader = status.ok().and_then(|status| status.body["leader"].as_u64());
        leader
            .filter(|leader| !self.avoided().contains(leader))
            .unwrap_or(contacted)
    }

    /// Writes several settlements of one meter and reads each back at once, while other readers poll the same
    /// journal.
    pub(super) async fn read_after_write(&mut self) {
        let community = Arc::clone(&self.community);
        let meter = self.rng.pick(&community.meters);
        let epoch = self.epoch();
        let node = self.leader_or_any().await;
        let other = self.any_node();
        let journal_id = (meter.id.as_str(), epoch);
        let history = Arc::clone(&self.history);
        let time = self.time.clone();
        let now = || time.now_ms();
        let mut readers = std::mem::take(&mut self.pool);
        let (reading, last) = readers.split_at_mut(READERS);
        let done = Cell::new(false);
        let nodes = [node, node, other];
        let reading = reading.iter_mut().zip(nodes).map(async |(http, node)| {
            while !done.get() {
                read(&history, now, http, node, journal_id, false).await;
                // Without a pause this would spin, because a request to a stopped node fails instantly.
                tokio::time::sleep(PAUSE).await;
            }
        });
        let writing = async {
            for n in 0..self.rng.within(2..=6) {
                let settled = Reported {
                    meter: meter.id.clone(),
                    epoch,
                    consumption: amount(&mut self.rng, meter.produces),
                    label: format!("{}-{}-{n}-chased", self.name, self.operation_count),
                };
                let body = json!({
                    "meterId": settled.meter, "epoch": epoch, "consumption": settled.consumption, "label": settled.label,
                });
                let settles = vec![settled];
                if self.operate("balancing.addSettlement", body, settles).await == Outcome::Done {
                    read(&history, now, &mut last[0], node, journal_id, false).await;
                }
            }
            self.history.lock().count("settlements chased");
            done.set(true);
        };
        futures::join!(futures::future::join_all(reading), writing);
        self.pool = readers;
    }
}

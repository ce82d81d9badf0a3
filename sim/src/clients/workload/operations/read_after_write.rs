//! Reads a settlement back as soon as it is acknowledged, on a node under constant read load.
//!
//! Nodes batch reads behind one read barrier, and the leader batches barriers behind one heartbeat round. A
//! read must not use a barrier that started before it, or it could miss acknowledged writes. That shows only
//! with many readers close behind a writer.

use std::sync::Arc;
use std::time::Duration;

use checkers::history::Outcome;

use crate::clients::workload::client::Client;
use crate::clients::workload::journal_read::poll_during;
use crate::clients::workload::settlements::{draw_value, settlement_without_co2};

impl Client {
    /// Picks the leader if it can be found, or else a random node. A leader serves reads from its own state
    /// and may have been deposed.
    async fn leader_or_any(&mut self) -> u64 {
        let contacted = self.any_node();
        let timeout = Duration::from_millis(300);
        if let Some(status) = self.http.query(contacted, "cluster.status", timeout).await
            && let Some(leader) = status.body["leader"].as_u64()
            && !self.avoided().contains(&leader)
        {
            return leader;
        }
        contacted
    }

    /// Writes several settlements of one meter and reads each back at once, while other readers poll the same
    /// journal.
    pub(super) async fn read_after_write(&mut self) {
        let community = Arc::clone(&self.community);
        let meter = self.rng.pick(&community.meters);
        let epoch = self.epoch();
        let node = self.leader_or_any().await;
        let other = self.any_node();

        let polls = [node, node, other].map(|node| self.journal_read(node, &meter.id, epoch));
        let read_back = self.journal_read(node, &meter.id, epoch);
        let mut pool = std::mem::take(&mut self.pool);
        let (for_polls, unused) = pool.split_at_mut(polls.len());

        let writes = async {
            for n in 0..self.rng.within(2..=6) {
                let label = format!("{}-{n}-chased", self.last_key());
                let value = draw_value(&mut self.rng, meter, epoch, label);
                let body = settlement_without_co2(&value);
                if self.operate("balancing.addSettlement", body, vec![value]).await == Outcome::Done {
                    read_back.send_and_record(&mut unused[0]).await;
                }
            }
            self.count("settlements chased");
        };
        poll_during(&polls, for_polls, writes).await;
        self.pool = pool;
    }
}

//! Sends linearizable reads to the nodes that are cut off, which must refuse them.
//!
//! Ordinary clients rarely see such a refusal: they send one request at a time, and most give up before the
//! node does.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;

use crate::clients::workload::journal_read::JournalRead;
use crate::clients::workload::{FIRST_EPOCH, IN_FLIGHT_MS, Workload};
use crate::faults::timeline;

/// The time between two reads from the same node.
const INTERVAL: Duration = Duration::from_millis(250);

impl Workload {
    /// Keeps starting reads, without waiting for the earlier ones.
    pub(super) async fn read_from_cut_off_nodes(&self) {
        let mut cursor = 0;
        let mut cut_off = BTreeSet::new();
        let mut reads = FuturesUnordered::new();
        loop {
            timeline::update_cut_off(&mut cursor, &mut cut_off);
            for node in cut_off.difference(&self.load.distrusted_now()) {
                reads.push(self.read_with_long_timeout(*node));
            }

            let next = tokio::time::Instant::now() + INTERVAL;
            while let Ok(Some(())) = tokio::time::timeout_at(next, reads.next()).await {}
            tokio::time::sleep_until(next).await;
        }
    }

    async fn read_with_long_timeout(&self, node: u64) {
        let meter = &self.community.meters[0].id;
        let mut read = JournalRead::new(&self.history, &self.time, node, meter, FIRST_EPOCH);
        // A node may refuse a read over half a second after its own timeout.
        read.timeout = Duration::from_millis(self.load.request_ms + IN_FLIGHT_MS);
        read.send_and_record(&mut self.http("isolation")).await;
    }
}

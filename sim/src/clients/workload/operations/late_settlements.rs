//! Values that arrive just after their epoch is sealed, while the nodes are archiving it.
//!
//! An epoch that changes meanwhile must stay in memory, and an archived one must load completely. The window
//! is short, so this operation targets it, using epochs that no other client still reports for.

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use serde_json::json;

use super::{amount, read, settlement};
use crate::clients::workload::client::Client;
use crate::clients::workload::community::{Community, Member};
use crate::clients::workload::{FIRST_EPOCH, LATE_EPOCHS};
use crate::support::rng::PerMillion;
use checkers::history::{Outcome, Reported};

/// How long it may take to certify a block and then write the archive files, in milliseconds.
const ARCHIVING_MS: u64 = 60;

/// The number of concurrent readers, each of which uses one node.
const READERS: usize = 2;
/// The pause between two reads of a reader.
const PAUSE: Duration = Duration::from_millis(1);

impl Client {
    /// Seals a past epoch several times, each time followed by late settlements in it and in the previous
    /// epoch. Other readers poll both epochs meanwhile.
    pub(super) async fn settle_after_seal(&mut self) {
        let community = Arc::clone(&self.community);
        let mut readers = std::mem::take(&mut self.pool);
        let history = Arc::clone(&self.history);
        let time = self.time.clone();
        let now = || time.now_ms();
        let nodes: Vec<u64> = (0..READERS).map(|_| self.any_node()).collect();
        let meter = self.rng.pick(&community.meters);
        let back = self.rng.within(LATE_EPOCHS + 1..=LATE_EPOCHS + 3);
        let epoch = (self.epoch() - back).max(FIRST_EPOCH - LATE_EPOCHS + 1);
        let done = Cell::new(false);
        let done = &done;
        let history = &history;
        let now = &now;
        let reading = readers
            .iter_mut()
            .zip(nodes)
            .zip(0..)
            .map(async |((http, node), n)| {
                while !done.get() {
                    read(history, now, http, node, (&meter.id, epoch - n % 2), false).await;
                    // Without a pause this would spin, because a request to a stopped node fails instantly.
                    tokio::time::sleep(PAUSE).await;
                }
            });
        let writing = async {
            self.settle_late(&community, epoch, meter).await;
            done.set(true);
        };
        futures::join!(futures::future::join_all(reading), writing);
        self.pool = readers;
    }

    async fn settle_late(&mut self, community: &Community, epoch: u64, polled: &Member) {
        for n in 0..self.rng.within(2..=5) {
            let seals = json!({"epoch": epoch, "brief": true});
            self.operate("balancing.sealEpoch", seals, Vec::new()).await;
            self.pause(0..=ARCHIVING_MS).await;
            let mut settles = Vec::new();
            for epoch in [epoch, epoch - 1] {
                let meter = if self.rng.chance(PerMillion::percent(50)) {
                    polled
                } else {
                    self.rng.pick(&community.meters)
                };
                settles.push(Reported {
                    meter: meter.id.clone(),
                    epoch,
                    consumption: amount(&mut self.rng, meter.produces),
                    label: format!("{}-{}-{n}-{epoch}-late", self.name, self.operation_count),
                });
            }
            let body = settles.iter().map(|s| settlement(&mut self.rng, s)).collect();
            if self.operate("balancing.addSettlements", body, settles).await == Outcome::Done {
                self.history.lock().count("settlements that came late");
            }
        }
    }
}

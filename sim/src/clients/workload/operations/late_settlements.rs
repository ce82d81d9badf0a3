//! Values that arrive just after their epoch is sealed, while the nodes are archiving it.
//!
//! An epoch that changes meanwhile must stay in memory, and an archived one must load completely. The window
//! is short, so this operation targets it, using epochs that no other client still reports for.

use std::sync::Arc;

use serde_json::json;

use crate::clients::workload::client::Client;
use crate::clients::workload::community::Member;
use crate::clients::workload::journal_read::poll_during;
use crate::clients::workload::settlements::draw_value;
use crate::clients::workload::{FIRST_EPOCH, LATE_EPOCHS};
use crate::support::rng::PerMillion;
use checkers::history::Outcome;

/// How long it may take to certify a block and then write the archive files, in milliseconds.
const ARCHIVING_MS: u64 = 60;

impl Client {
    /// Seals a past epoch several times, each time followed by late settlements in it and in the previous
    /// epoch. Other readers poll both epochs meanwhile.
    pub(super) async fn settle_after_seal(&mut self) {
        let community = Arc::clone(&self.community);
        let node = self.any_node();
        let other_node = self.any_node();
        let meter = self.rng.pick(&community.meters);
        let epochs_back = self.rng.within(LATE_EPOCHS + 1..=LATE_EPOCHS + 3);
        let epoch = (self.epoch() - epochs_back).max(FIRST_EPOCH - LATE_EPOCHS + 1);

        let reads = [
            self.journal_read(node, &meter.id, epoch),
            self.journal_read(other_node, &meter.id, epoch - 1),
        ];
        let mut pool = std::mem::take(&mut self.pool);
        poll_during(&reads, &mut pool, self.settle_late(epoch, meter)).await;
        self.pool = pool;
    }

    async fn settle_late(&mut self, epoch: u64, polled: &Member) {
        for n in 0..self.rng.within(2..=5) {
            let seals = json!({"epoch": epoch, "brief": true});
            self.write("balancing.sealEpoch", seals).await;
            self.pause(0..=ARCHIVING_MS).await;

            let mut settles = Vec::new();
            for epoch in [epoch, epoch - 1] {
                let meter = if self.rng.chance(PerMillion::percent(50)) {
                    polled
                } else {
                    self.rng.pick(&self.community.meters)
                };
                let label = format!("{}-{n}-{epoch}-late", self.last_key());
                settles.push(draw_value(&mut self.rng, meter, epoch, label));
            }
            if self.settle_batch(settles).await == Outcome::Done {
                self.count("settlements that came late");
            }
        }
    }
}

//! Imports of past epochs, which one request seals together. The first seals share a block, and later imports
//! correct them.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::json;

use crate::clients::workload::client::{Client, record_attempt};
use crate::clients::workload::settlements::draw_value;
use crate::support::trace;
use checkers::history::Outcome;

const ACTION: &str = "balancing.sealEpochs";
const TIMEOUT: Duration = Duration::from_secs(2);

/// The epochs at which an import may begin. They are old enough for the archive, and lie on both sides of a
/// day's end.
const FIRST_EPOCHS: std::ops::RangeInclusive<u64> = 854..=866;
const MAX_EPOCHS: u64 = 4;

impl Client {
    /// The epochs for which any client's import has reported a value.
    pub(in crate::clients::workload) fn imported_epochs(&self) -> BTreeSet<u64> {
        let possible = *FIRST_EPOCHS.start()..*FIRST_EPOCHS.end() + MAX_EPOCHS;
        let history = self.history.lock();
        let reported = history.operations.iter().flat_map(|operation| &operation.settles);
        reported
            .map(|settled| settled.epoch)
            .filter(|epoch| possible.contains(epoch))
            .collect()
    }

    /// Reports a value for each of some consecutive epochs, and seals them.
    pub(super) async fn import_past_epochs(&mut self) {
        let first = self.rng.within(FIRST_EPOCHS);
        let epochs = Vec::from_iter(first..first + self.rng.within(2..=MAX_EPOCHS));

        let mut settles = Vec::new();
        for &epoch in &epochs {
            let meter = self.rng.pick(&self.community.meters);
            let label = format!("{}-{epoch}-past", self.last_key());
            settles.push(draw_value(&mut self.rng, meter, epoch, label));
        }
        if self.settle_batch(settles).await != Outcome::Done {
            return;
        }

        // The history has one action for each operation, so it omits this request. The oracle checks the
        // seals in the log.
        let key = format!("{}-seals", self.last_key());
        let body = json!({ "epochs": epochs });
        let node = self.any_node();
        let sent_ms = self.time.now_ms();
        trace::record(format_args!("{key} sends to n{node}: {ACTION} {body}"));
        let answer = self.http.call(node, ACTION, Some(&key), &body, TIMEOUT).await;
        record_attempt(&key, node, ACTION, sent_ms, &answer);
    }
}

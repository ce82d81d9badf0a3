//! Probes: a light load that shows whether writes and certificates go on, at a fraction of the ordinary clients' cost.
//!
//! Each node has a probe that uses only this node, because in a partial partition only some nodes reach the leader.

use std::time::Duration;

use checkers::history::{Outcome, Reported};
use serde_json::json;

use super::client::Client;

/// The interval at which a probe books and seals a value. The probes take turns within it.
const INTERVAL_MS: u64 = 3_000;
/// A probe's client number is this plus its node.
pub(super) const FIRST_NUMBER: u64 = 200;

impl Client {
    /// Books and seals values at `node`, from `from_ms` until the faults end.
    pub(super) async fn probe(mut self, node: u64, from_ms: u64) {
        self.home = Some(node);
        let meter = format!("probe-{node}");
        let offset_ms = node % self.load.nodes * INTERVAL_MS / self.load.nodes;
        let mut is_sealed = false;
        for turn_ms in (from_ms + offset_ms..self.load.until_ms).step_by(INTERVAL_MS as usize) {
            // Skip the turns that have passed while a request was waiting.
            let Some(wait_ms) = turn_ms.checked_sub(self.time.now_ms()) else {
                continue;
            };
            tokio::time::sleep(Duration::from_millis(wait_ms)).await;
            if !self.load.roster.lock().members.contains(&node) {
                continue;
            }
            let (epoch, label) = (self.epoch(), format!("{}-{turn_ms}", self.name));
            let body = json!({"meterId": meter, "epoch": epoch, "consumption": 1, "label": label});
            let value = Reported {
                meter: meter.clone(),
                epoch,
                consumption: 1,
                label,
            };
            if self.operate("balancing.addSettlement", body, vec![value]).await != Outcome::Done {
                continue;
            }
            let action = if is_sealed {
                "balancing.correct"
            } else {
                "balancing.seal"
            };
            let body = json!({"assetId": meter, "epoch": epoch});
            // A conflict means that the leader or an unanswered request has already made the seal.
            let outcome = self.operate(action, body, Vec::new()).await;
            is_sealed |= matches!(outcome, Outcome::Done | Outcome::Refused(409, _));
        }
    }
}

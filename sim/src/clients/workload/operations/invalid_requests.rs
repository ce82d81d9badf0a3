//! Invalid requests that must be refused: unknown ids, misuse of the root, contracts of an asset with itself.

use std::sync::Arc;

use serde_json::{Value, json};

use crate::clients::workload::client::Client;
use crate::clients::workload::{LATE_EPOCHS, ROOT};

/// A length that exceeds the limit for an asset's metadata.
const TOO_LONG: usize = 4_200;

impl Client {
    /// Sends one invalid request, which must have no effect.
    pub(super) async fn send_invalid_request(&mut self) {
        let community = Arc::clone(&self.community);
        let epoch = self.epoch().saturating_sub(self.rng.below(LATE_EPOCHS + 1));
        let asset = self.rng.pick(&community.assets).clone();
        if community.contracts.is_empty() {
            return;
        }
        let known = self.rng.pick(&community.contracts);
        let unknown_id = format!("nobody-{}", self.rng.below(3));
        let contract = |name: &str, partner: &str| {
            json!({
                "contractId": name, "assetId": asset, "partnerId": partner, "direction": "to", "energy": 100, "priority": 1,
                "delivery": "firm", "price": 7,
            })
        };
        let (action, body): (&str, Value) = match self.rng.below(16) {
            0 => {
                let mut again = known.clone();
                again["energy"] = json!(7);
                ("contract.add", again)
            }
            1 => ("contract.add", contract("with-itself", &asset)),
            2 => ("contract.add", contract("with-the-root", ROOT)),
            3 => (
                "asset.upsert",
                json!({"assetId": ROOT, "balancerule": {"to": asset}}),
            ),
            4 => (
                "asset.upsert",
                json!({"assetId": "note-too-long", "n": "n".repeat(TOO_LONG)}),
            ),
            5 => ("balancing.seal", json!({"assetId": ROOT, "epoch": epoch})),
            6 => ("balancing.correct", json!({"assetId": ROOT, "epoch": epoch})),
            7 => ("balancing.seal", json!({"assetId": unknown_id, "epoch": epoch})),
            8 => (
                "balancing.correct",
                json!({"assetId": unknown_id, "epoch": epoch}),
            ),
            9 => (
                "balancing.sealEpoch",
                json!({"epoch": epoch, "under": unknown_id}),
            ),
            10 => (
                *self
                    .rng
                    .pick(&["contract.suspend", "contract.confirm", "contract.cancel"]),
                json!({"contractId": unknown_id}),
            ),
            11 => ("meritorder.set", json!({"assetId": asset, "mol": [unknown_id]})),
            12 => {
                let twice = [&known["contractId"], &known["contractId"]];
                let body = json!({"assetId": known["assetId"], "mol": twice});
                ("meritorder.set", body)
            }
            13 => {
                let rows = json!([[0, 1, 0]]);
                let body = json!({"roster": "00".repeat(32), "epoch": epoch, "label": "none", "rows": rows});
                ("balancing.addSettlements", body)
            }
            14 => ("audit.approve", json!({"assetId": unknown_id, "epoch": epoch})),
            _ => ("audit.setRule", json!({"assetId": unknown_id, "approvals": 1})),
        };
        self.history.lock().count("blunders");
        self.operate(action, body, Vec::new()).await;
    }
}

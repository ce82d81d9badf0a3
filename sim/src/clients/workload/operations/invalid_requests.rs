//! Invalid requests that must be refused: unknown ids, misuse of the root, contracts of an asset with itself.

use std::sync::Arc;

use serde_json::json;

use crate::clients::workload::ROOT;
use crate::clients::workload::client::Client;

/// A length that exceeds the limit for an asset's metadata.
const TOO_LONG: usize = 4_200;

impl Client {
    /// Sends one invalid request, which must have no effect.
    pub(super) async fn send_invalid_request(&mut self) {
        let community = Arc::clone(&self.community);
        let epoch = self.recent_epoch();
        let asset = self.rng.pick(&community.assets).clone();
        if community.contracts.is_empty() {
            return;
        }

        let known = self.rng.pick(&community.contracts);
        let unknown_id = format!("nobody-{}", self.rng.below(3));
        let contract = |name: &str, partner: &str| {
            json!({
                "contractId": name, "assetId": asset, "partnerId": partner, "direction": "to", "energy": 100, "priority": 1,
                "delivery": "firm", "price": 7, "valid_from": epoch,
            })
        };
        let root_journal = json!({"assetId": ROOT, "epoch": epoch});
        let unknown_journal = json!({"assetId": unknown_id, "epoch": epoch});

        let (action, body) = match self.rng.below(16) {
            0 => {
                let mut again = known.clone();
                again["energy"] = json!(7);
                ("contract.add", again)
            }
            1 => ("contract.add", contract("with-itself", &asset)),
            2 => ("contract.add", contract("with-the-root", ROOT)),
            3 => {
                let body = json!({"assetId": ROOT, "balancerule": {"to": asset}});
                ("asset.upsert", body)
            }
            4 => {
                let body = json!({"assetId": "note-too-long", "n": "n".repeat(TOO_LONG)});
                ("asset.upsert", body)
            }
            5 => ("balancing.seal", root_journal),
            6 => ("balancing.correct", root_journal),
            7 => ("balancing.seal", unknown_journal),
            8 => ("balancing.correct", unknown_journal),
            9 => {
                let body = json!({"epoch": epoch, "under": unknown_id});
                ("balancing.sealEpoch", body)
            }
            10 => {
                let changes = ["contract.suspend", "contract.confirm", "contract.cancel"];
                (*self.rng.pick(&changes), json!({"contractId": unknown_id}))
            }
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
            14 => ("audit.approve", unknown_journal),
            _ => ("audit.setRule", json!({"assetId": unknown_id, "approvals": 1})),
        };

        self.count("blunders");
        self.write(action, body).await;
    }
}

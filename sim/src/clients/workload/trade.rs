//! Client operations on terms: contracts and their status, merit orders, upstreams, metadata, audit rules and
//! approvals.

use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};

use super::LATE_EPOCHS;
use super::client::Client;
use super::operations::{amount, settlement};
use crate::support::rng::PerMillion;
use checkers::history::{Outcome, Reported};

/// The possible upstreams of a meter.
const GROUPS: [&str; 3] = ["east", "west", "district"];
/// The key of an auditor who never approves anything.
pub(super) const IDLE_AUDITOR: &str = "d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a";

impl Client {
    pub(super) async fn trade(&mut self) {
        let change = match self.rng.below(13) {
            0 => {
                let n = 1_000 + self.rng.below(1_000_000);
                let community = Arc::clone(&self.community);
                if let Some(mut body) = community.draw_contract(&mut self.rng, n) {
                    if self.rng.below(4) == 0 {
                        // The gateway generates an id, which is the same for every attempt.
                        body["contractId"] = Value::Null;
                    }
                    self.operate("contract.add", body, Vec::new()).await;
                }
                return;
            }
            1 => return self.set_merit_order().await,
            2 => "contract.suspend",
            3..6 => "contract.activate",
            6 => "contract.confirm",
            // Cancel rarely, because it is permanent and there are few contracts.
            7 if self.rng.below(4) == 0 => "contract.cancel",
            7 => return self.confirm_suspended().await,
            8 => return self.set_audit_rule().await,
            9 | 10 => return self.write_and_read_note().await,
            _ => return self.move_asset().await,
        };
        let contract = if self.community.contracts.is_empty() {
            Value::Null
        } else {
            self.rng.pick(&self.community.contracts)["contractId"].clone()
        };
        let body = json!({"contractId": contract});
        self.operate(change, body.clone(), Vec::new()).await;
        if change == "contract.cancel" {
            // Activating a cancelled contract must be refused.
            self.operate("contract.activate", body, Vec::new()).await;
        }
    }

    /// Suspends a contract, confirms it (which must be refused), and activates it again.
    async fn confirm_suspended(&mut self) {
        let community = Arc::clone(&self.community);
        if community.contracts.is_empty() {
            return;
        }
        let contract = &self.rng.pick(&community.contracts)["contractId"];
        for change in ["contract.suspend", "contract.confirm", "contract.activate"] {
            self.operate(change, json!({"contractId": contract}), Vec::new())
                .await;
        }
    }

    /// Shuffles one owner's merit order. Occasionally the order includes another owner's contract and must be
    /// refused.
    async fn set_merit_order(&mut self) {
        let community = Arc::clone(&self.community);
        let Some(owner) = community.contracts.first().map(|contract| &contract["assetId"]) else {
            return;
        };
        let owned = community
            .contracts
            .iter()
            .filter(|contract| contract["assetId"] == *owner);
        let mut order: Vec<&Value> = owned.map(|contract| &contract["contractId"]).collect();
        self.rng.shuffle(&mut order);
        if self.rng.below(10) == 0 {
            order.push(&self.rng.pick(&community.contracts)["contractId"]);
        }
        let body = json!({"assetId": owner, "mol": order});
        if self.operate("meritorder.set", body, Vec::new()).await == Outcome::Done {
            self.history.lock().count("a merit order set");
        }
    }

    /// Changes an asset's upstream. Usually a meter moves to another street. Occasionally any asset moves
    /// below any other, which must be refused if it creates a cycle.
    async fn move_asset(&mut self) {
        let community = Arc::clone(&self.community);
        let (asset, upstreams) = if self.rng.below(5) > 0 {
            (
                &self.rng.pick(&community.meters).id,
                &GROUPS.map(str::to_owned)[..],
            )
        } else {
            (self.rng.pick(&community.assets), &community.assets[..])
        };
        let mut rule = json!({});
        for side in ["from", "to"] {
            if self.rng.below(8) > 0 {
                rule[side] = json!(self.rng.pick(upstreams));
            }
        }
        let body = json!({"assetId": asset, "balancerule": rule});
        if self.operate("asset.upsert", body, Vec::new()).await != Outcome::Done {
            return;
        }
        self.history.lock().count("an asset moved");
        if self.rng.chance(PerMillion::percent(50)) {
            self.correct_moved(asset).await;
        }
    }

    /// Reports late values for a moved asset and corrects its seals. Energy delivered before the move must
    /// not be delivered again.
    async fn correct_moved(&mut self, asset: &str) {
        for epochs_back in 1..=LATE_EPOCHS {
            let epoch = self.epoch().saturating_sub(epochs_back);
            let settled = Reported {
                meter: asset.to_owned(),
                epoch,
                consumption: amount(&mut self.rng, false),
                label: format!("{}-{}-moved", self.name, self.operation_count),
            };
            let body = settlement(&mut self.rng, &settled);
            self.operate("balancing.addSettlement", body, vec![settled]).await;
            let body = json!({"assetId": asset, "epoch": epoch});
            self.operate("balancing.correct", body, Vec::new()).await;
        }
    }

    /// Updates the metadata of an asset that only this client uses, and immediately reads it back from a
    /// random node. Any other value than the one written is a stale read.
    async fn write_and_read_note(&mut self) {
        self.notes_written += 1;
        let n = self.notes_written;
        let asset = format!("note-{}-{}", self.name, self.note_asset);
        let mut body = json!({"assetId": asset, "n": n});
        if n % 3 == 1 {
            // A field that later updates omit must keep its value.
            body["once"] = json!(n);
        }
        match self.operate("asset.upsert", body, Vec::new()).await {
            Outcome::Done => {}
            // The update may still take effect after the next one, so switch to a new asset.
            _ => {
                self.note_asset += 1;
                return;
            }
        }
        let node = self.any_node();
        let action = "asset.get";
        let body = json!({"assetId": asset});
        let timeout = Duration::from_secs(3);
        let Ok(answer) = self.http.call(node, action, None, &body, timeout).await else {
            return;
        };
        self.check_response(action, node, &answer);
        let mut history = self.history.lock();
        history.count("a note read back elsewhere");
        let unknown = answer.body["error"]["code"] == "unknown_asset";
        if unknown || (answer.status == 200 && answer.body["n"] != n) {
            let what = format!(
                "n{node} answers {action} {asset} with {}, but {n} was acknowledged",
                answer.body
            );
            history.oddities.push((self.time.now_ms(), what));
        }
    }

    /// Changes an audit rule, with the gateways' key as the admin. The rule requires no approval, the
    /// auditor's, the idle auditor's, both, or more approvals than there are auditors, which must be refused.
    async fn set_audit_rule(&mut self) {
        let community = Arc::clone(&self.community);
        let Some(asset) = community.audited.first() else {
            return;
        };
        let body = match self.rng.below(7) {
            0 => json!({"assetId": asset, "approvals": 0}),
            1 => json!({"assetId": asset, "approvals": 1, "auditors": [IDLE_AUDITOR]}),
            2 => json!({"assetId": asset, "approvals": 2}),
            3 => json!({"assetId": asset, "approvals": 2, "auditors": [self.auditor, IDLE_AUDITOR]}),
            _ => json!({"assetId": asset, "approvals": 1}),
        };
        self.operate("audit.setRule", body, Vec::new()).await;
    }

    /// Approves a seal, with the gateways' key as the auditor. It picks an audited asset if there is one.
    pub(super) async fn approve(&mut self) {
        let community = Arc::clone(&self.community);
        let candidates = if community.audited.is_empty() {
            &community.assets
        } else {
            &community.audited
        };
        let asset = self.rng.pick(candidates);
        let epochs_back = self.rng.within(0..=LATE_EPOCHS + 1);
        let body = json!({"assetId": asset, "epoch": self.epoch().saturating_sub(epochs_back)});
        self.operate("audit.approve", body, Vec::new()).await;
    }
}

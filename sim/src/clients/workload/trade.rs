//! Client operations on terms: contracts and their status, merit orders, upstreams, metadata, audit rules and
//! approvals.

use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};

use super::LATE_EPOCHS;
use super::client::Client;
use super::community::GROUPS;
use super::settlements::{amount, settlement};
use crate::support::rng::PerMillion;
use checkers::history::{Outcome, Reported};

/// The key of an auditor who never approves anything.
pub(super) const IDLE_AUDITOR: &str = "d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a";

impl Client {
    pub(super) async fn trade(&mut self) {
        match self.rng.below(13) {
            0 => self.add_contract().await,
            1 => self.set_merit_order().await,
            2 => self.change_status("contract.suspend").await,
            3..6 => self.change_status("contract.activate").await,
            6 => self.change_status("contract.confirm").await,
            // Cancel rarely, because it is permanent and there are few contracts.
            7 if self.rng.below(4) == 0 => self.change_status("contract.cancel").await,
            7 => self.confirm_suspended().await,
            8 => self.set_audit_rule().await,
            9 | 10 => self.write_and_read_note().await,
            _ => self.move_asset().await,
        }
    }

    async fn add_contract(&mut self) {
        let Some(mut body) = self.community.draw_new_contract(&mut self.rng) else {
            return;
        };
        if self.rng.below(4) == 0 {
            // The gateway generates an id, which is the same for every attempt.
            body["contractId"] = Value::Null;
        }
        self.write("contract.add", body).await;
    }

    async fn change_status(&mut self, change: &str) {
        let contract = if self.community.contracts.is_empty() {
            Value::Null
        } else {
            self.rng.pick(&self.community.contracts)["contractId"].clone()
        };
        let body = json!({"contractId": contract});
        self.write(change, body.clone()).await;

        if change == "contract.cancel" {
            // Activating a cancelled contract must be refused.
            self.write("contract.activate", body).await;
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
            self.write(change, json!({"contractId": contract})).await;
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
        if self.write("meritorder.set", body).await == Outcome::Done {
            self.count("a merit order set");
        }
    }

    /// Changes an asset's upstream. Usually a meter moves to another street. Occasionally any asset moves
    /// below any other, which must be refused if it creates a cycle.
    async fn move_asset(&mut self) {
        let community = Arc::clone(&self.community);
        let groups = GROUPS.map(str::to_owned);
        let (asset, upstreams) = if self.rng.below(5) > 0 {
            (&self.rng.pick(&community.meters).id, &groups[..])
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
        if self.write("asset.upsert", body).await != Outcome::Done {
            return;
        }
        self.count("an asset moved");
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
                label: format!("{}-moved", self.last_key()),
            };
            let body = settlement(&mut self.rng, &settled);
            self.operate("balancing.addSettlement", body, vec![settled]).await;

            let body = json!({"assetId": asset, "epoch": epoch});
            self.write("balancing.correct", body).await;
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
        if self.write("asset.upsert", body).await != Outcome::Done {
            // The update may still take effect after the next one, so switch to a new asset.
            self.note_asset += 1;
            return;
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
        let is_stale = answer.status == 200 && answer.body["n"] != n;
        if is_stale || answer.code() == "unknown_asset" {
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
        self.write("audit.setRule", body).await;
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
        self.write("audit.approve", body).await;
    }
}

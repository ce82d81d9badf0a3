//! Operations of rules 2 (totals, dated terms, shared pools) and the adoption of those rules, before which
//! they must be refused.

use std::sync::Arc;

use ledger::state::rules_version::NEWEST;
use serde_json::{Value, json};

use crate::clients::workload::client::Client;
use crate::clients::workload::community::{GROUPS, upstream_rule};
use crate::clients::workload::settlements::draw_value;
use crate::support::rng::PerMillion;
use checkers::history::{Outcome, Reported};

impl Client {
    /// Adopts newer rules before any other request. Retries until the nodes have announced support for them.
    pub(in crate::clients::workload) async fn start_with_rules_v2(&mut self) {
        while self.time.now_ms() < self.load.busy_until_ms() / 2 && self.adopt().await != Outcome::Done {
            self.pause(100..=500).await;
        }
    }

    /// Adopts the newest rules. Retries while the workload lasts, because every voter must have announced them.
    pub(in crate::clients::workload) async fn adopt_newest(&mut self) {
        while self.time.now_ms() < self.load.busy_until_ms() {
            if self.adopt_rules(NEWEST.into()).await == Outcome::Done {
                return;
            }
            self.pause(100..=500).await;
        }
    }

    pub(super) async fn adopt(&mut self) -> Outcome {
        let rules = 2 + self.rng.below(4);
        self.adopt_rules(rules).await
    }

    async fn adopt_rules(&mut self, rules: u64) -> Outcome {
        let outcome = self.write("cluster.adoptRules", json!({"rules": rules})).await;
        if outcome == Outcome::Done {
            self.count("newer rules adopted");
        }
        outcome
    }

    pub(super) async fn use_rules_v2(&mut self) {
        match self.rng.below(10) {
            0..5 => self.set_totals().await,
            5 => self.replace_contract().await,
            6 | 7 => self.add_shared_contracts().await,
            _ => self.change_dated_terms().await,
        }
    }

    /// Sets the totals of some meters. Occasionally the same totals are sent again, which must change
    /// nothing.
    async fn set_totals(&mut self) {
        let community = Arc::clone(&self.community);
        let mut settles = Vec::new();
        for n in 0..self.rng.within(1..=8) {
            let meter = self.rng.pick(&community.meters);
            let epoch = self.recent_epoch();
            let label = format!("{}-total-{n}", self.last_key());
            settles.push(draw_value(&mut self.rng, meter, epoch, label));
        }

        let grams = self.rng.below(400);
        let total = |value: &Reported| {
            json!({
                "meterId": value.meter, "epoch": value.epoch, "drawn": -value.consumption, "label": value.label, "co2eq": grams,
            })
        };
        let mut totals: Vec<Value> = settles.iter().map(total).collect();
        let (action, body) = match totals.len() {
            1 => ("balancing.setSettlement", totals.remove(0)),
            _ => ("balancing.setSettlements", Value::Array(totals)),
        };

        if self.operate(action, body.clone(), settles).await == Outcome::Done {
            self.count("totals set");
            if self.rng.chance(PerMillion::percent(40)) {
                self.write(action, body).await;
            }
        }
    }

    /// Adds contracts that share a producer's output among some neighbours, by fixed shares or by demand.
    async fn add_shared_contracts(&mut self) {
        let community = Arc::clone(&self.community);
        let owner = &community.meters[0];
        let others = &community.meters[1..];
        let share = *self.rng.pick(&[None, Some(0.333_333), Some(0.5), Some(0.25)]);
        let first = self.rng.below(1_000_000);

        for n in 0..self.rng.within(2..=3) {
            let mut body = json!({
                "contractId": format!("share-{first}-{n}"), "assetId": owner.id, "partnerId": self.rng.pick(others).id,
                "direction": "to", "energy": self.rng.within(50..=2_000), "delivery": "shared", "priority": 1, "price": 80_000,
            });
            if let Some(share) = share {
                body["share"] = json!(share);
            }
            self.write("contract.add", body).await;
        }
    }

    /// Gives a PPA a new price and energy, which needs rules 3. Other clients do so too, so it tries one
    /// version after another.
    async fn replace_contract(&mut self) {
        let community = Arc::clone(&self.community);
        if community.contracts.is_empty() {
            return;
        }

        let contract = self.rng.pick(&community.contracts);
        let ppa = contract["contractId"].as_str().unwrap_or_default();
        let mut body = json!({
            "contractId": ppa, "price": self.rng.within(50_000..=300_000), "energy": self.rng.within(50..=2_000),
            "valid_from": self.recent_epoch() + self.rng.below(2), "drop_later": true,
        });

        for version in 2..=4 {
            body["newId"] = json!(format!("{ppa}@{version}"));
            if self.write("contract.replace", body.clone()).await == Outcome::Done {
                return;
            }
            body["contractId"] = body["newId"].take();
        }
    }

    /// Suspends or activates a contract, changes a merit order or moves a meter, with effect from an epoch
    /// that may have ended.
    async fn change_dated_terms(&mut self) {
        let community = Arc::clone(&self.community);
        let valid_from = self.recent_epoch() + self.rng.below(2);
        let (action, body) = match self.rng.below(5) {
            0 | 1 if !community.contracts.is_empty() => {
                let contract = &self.rng.pick(&community.contracts)["contractId"];
                let change = *self.rng.pick(&["contract.suspend", "contract.activate"]);
                (change, json!({"contractId": contract, "valid_from": valid_from}))
            }
            2 if !community.contracts.is_empty() => {
                let contract = self.rng.pick(&community.contracts);
                let order = json!([contract["contractId"]]);
                let body = json!({"assetId": contract["assetId"], "mol": order, "valid_from": valid_from});
                ("meritorder.set", body)
            }
            _ => {
                let meter = self.rng.pick(&community.meters);
                let street = *self.rng.pick(&GROUPS);
                let rule = upstream_rule(street);
                let body = json!({"assetId": meter.id, "balancerule": rule, "valid_from": valid_from});
                ("asset.upsert", body)
            }
        };
        self.write(action, body).await;
    }
}

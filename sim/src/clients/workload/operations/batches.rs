//! Batches of assets and of contracts. Some end with an item that conflicts with an earlier one, and must
//! have no effect.

use serde_json::{Value, json};

use crate::clients::workload::client::Client;
use crate::clients::workload::community::{STREETS, upstream_rule};
use crate::support::rng::PerMillion;

impl Client {
    pub(super) async fn send_batch(&mut self) {
        let conflicts = self.rng.chance(PerMillion::percent(30));
        let (action, items) = match self.rng.below(2) {
            0 => ("asset.upsertMany", self.asset_items(conflicts)),
            _ => ("contract.addMany", self.contract_items(conflicts)),
        };
        if !items.is_empty() {
            self.write(action, Value::Array(items)).await;
        }
    }

    /// Meters move to another street.
    fn asset_items(&mut self, conflicts: bool) -> Vec<Value> {
        let mut items = Vec::new();
        for _ in 0..self.rng.within(1..=3) {
            let meter = self.rng.pick(&self.community.meters);
            let street = *self.rng.pick(&STREETS);
            let rule = upstream_rule(street);
            items.push(json!({"assetId": meter.id, "balancerule": rule, "moved": self.operation_count}));
        }

        if conflicts && let Some(last) = items.last() {
            let cycle = json!({"assetId": last["balancerule"]["to"], "balancerule": {"to": last["assetId"]}});
            items.push(cycle);
        }
        items
    }

    fn contract_items(&mut self, conflicts: bool) -> Vec<Value> {
        let first = 2_000_000 + self.rng.below(1_000_000);
        let mut items = Vec::new();
        for n in first..first + self.rng.within(1..=3) {
            items.extend(self.community.draw_contract(&mut self.rng, n));
        }

        match items.first_mut() {
            Some(item) if conflicts => {
                let again = item.clone();
                items.push(again);
            }
            // The node generates an id, the same for every attempt.
            Some(item) if first.is_multiple_of(2) => item["contractId"] = Value::Null,
            _ => {}
        }
        items
    }
}

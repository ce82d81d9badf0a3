//! Probes: a light load that shows whether writes, trades and certificates go on, at a fraction of the
//! ordinary clients' cost.
//!
//! Each node has a probe that uses only this node, because in a partial partition only some nodes reach the
//! leader. The probes report the meters of a seller that has too little energy for its two PPAs, so every
//! delivery depends on the merit order.

use std::time::Duration;

use checkers::history::{Outcome, Reported};
use serde_json::{Value, json};

use super::FIRST_EPOCH;
use super::client::Client;
use super::community::PROBED_METERS;
use super::settlements::settlement_without_co2;

/// The interval at which a probe reports and seals an epoch. The probes take turns within it.
const INTERVAL_MS: u64 = 3_000;
/// A probe's client number is this plus its node.
pub(super) const FIRST_NUMBER: u64 = 200;
/// The turns go round this many epochs and then correct them, because the final checks read every epoch on
/// every node.
const EPOCHS: u64 = 12;

/// The parameters of `contract.add` for each PPA. The merit order is neither that of their ids nor that of
/// their creation.
pub(super) fn contracts() -> [Value; 2] {
    let [(seller, _), (second, _), (first, _)] = PROBED_METERS;
    [(second, 2, 150_000), (first, 1, 200_000)].map(|(buyer, priority, price)| {
        json!({
            "contractId": format!("ppa-{buyer}"), "assetId": seller, "partnerId": buyer, "direction": "to", "delivery": "matched",
            "energy": 1_000_000_000, "priority": priority, "price": price, "valid_from": FIRST_EPOCH,
        })
    })
}

impl Client {
    /// Reports the meters and seals their epoch at `node`, from `from_ms` until the faults end.
    pub(super) async fn probe(mut self, node: u64, from_ms: u64) {
        self.home = Some(node);
        let nodes = self.load.nodes;
        let place = node % nodes;
        let first_ms = from_ms + place * INTERVAL_MS / nodes;
        let turns = (first_ms..self.load.until_ms).step_by(INTERVAL_MS as usize);

        for (round, turn_ms) in (0..).zip(turns) {
            // Skip the turns that have passed while a request was waiting.
            let Some(wait_ms) = turn_ms.checked_sub(self.time.now_ms()) else {
                continue;
            };
            tokio::time::sleep(Duration::from_millis(wait_ms)).await;

            if self.load.sound_members().contains(&node) {
                let epoch = FIRST_EPOCH + (round * nodes + place) % EPOCHS;
                self.take_turn(epoch, turn_ms).await;
            }
        }
    }

    async fn take_turn(&mut self, epoch: u64, turn_ms: u64) {
        let values = PROBED_METERS.map(|(meter, consumption)| Reported {
            meter: meter.to_owned(),
            epoch,
            consumption,
            label: format!("{}-{turn_ms}-{meter}", self.name),
        });
        let body = values.iter().map(settlement_without_co2).collect();

        let outcome = self
            .operate("balancing.addSettlements", body, values.into())
            .await;
        if outcome == Outcome::Done {
            self.write("balancing.sealEpoch", json!({"epoch": epoch})).await;
        }
    }
}

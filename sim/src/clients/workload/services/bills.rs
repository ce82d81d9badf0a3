//! Requests bills, and verifies their proofs as `gridseal verify` does.

use std::ops::RangeInclusive;

use checkers::history::services::IssuedBill;
use ledger::Digest;
use proofs::bill::{Bill, Proof};
use serde_json::{Value, json};

use crate::clients::workload::client::Client;
use crate::clients::workload::{FIRST_EPOCH, LATE_EPOCHS};

/// The maximum number of epochs in one bill.
const MAX_EPOCHS: u64 = 8;
/// How many bills the final checks request.
const FINAL_BILLS: usize = 3;

impl Client {
    /// Keeps requesting bills of recent epochs, which other clients are still sealing and correcting.
    pub(super) async fn request_bills(mut self) {
        loop {
            self.pause(500..=2_500).await;
            let last = self.epoch() - self.rng.below(LATE_EPOCHS);
            let first = last - self.rng.below(MAX_EPOCHS);
            self.request_bill(first..=last).await;
        }
    }

    /// Requests bills of the first epochs. They are fully sealed by now, and may be archived.
    pub(super) async fn request_final_bills(&mut self) -> Result<(), String> {
        let first = FIRST_EPOCH - LATE_EPOCHS;
        let mut issued = false;
        for _ in 0..FINAL_BILLS {
            issued |= self.request_bill(first..=first + MAX_EPOCHS - 1).await;
        }

        if !issued {
            return self.give_up(format!("{FINAL_BILLS} requests to healthy nodes gave no bill"));
        }
        Ok(())
    }

    /// Requests the bill of a random asset, and returns whether it was issued.
    async fn request_bill(&mut self, epochs: RangeInclusive<u64>) -> bool {
        let node = self.service_node();
        let asset = self.rng.pick(&self.community.assets).clone();
        // Faults and the random workload leave gaps in the values, and such bills are checked too.
        let params = json!({"assetId": asset, "from": epochs.start(), "to": epochs.end(), "draft": true});
        let known_index = self.last_acknowledged_index();
        let Some(mut answer) = self.ask(node, "balancing.bill", &params).await else {
            return false;
        };

        let verified = verify(&answer.body["proof"], self.load.cluster);
        let bill = answer.body.get_mut("bill").map(Value::take).unwrap_or_default();
        let issued = IssuedBill {
            at_ms: self.time.now_ms(),
            node,
            asset,
            epochs,
            known_index: known_index.unwrap_or(0),
            bill,
            verified,
        };

        let mut history = self.history.lock();
        history.count("bills");
        self.services.lock().bills.push(issued);
        true
    }

    /// The log index of the last acknowledged operation, by which the checker recognizes a stale bill.
    fn last_acknowledged_index(&self) -> Option<u64> {
        let history = self.history.lock();
        let mut operations = history.operations.iter().rev();
        operations.find_map(|operation| operation.told.as_ref()?.index)
    }
}

/// Computes the bill of a proof, trusting only the cluster's id.
pub(super) fn verify(proof: &Value, cluster: Digest) -> Result<Value, String> {
    let proof = Proof::parse(&proof.to_string()).map_err(|error| error.to_string())?;
    if proof.genesis.cluster() != cluster {
        return Err("its genesis is that of another cluster".to_owned());
    }
    let bill = Bill::verify(&proof, &proof.genesis).map_err(|error| error.to_string())?;
    Ok(json!(bill))
}

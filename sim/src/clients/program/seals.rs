//! Records the seals that a program's write was answered with, as the built-in clients do with theirs.

use checkers::history::History;
use ledger::{Epoch, Ledger};
use parking_lot::Mutex;
use serde_json::{Value, json};
use server::backend::Reads as _;
use server::node_backend::NodeBackend;

use crate::clients::workload::record_seals;

/// Records the seals of a response from `node`, which has this backend.
pub(super) fn record(history: &Mutex<History>, now_ms: u64, node: u64, body: &Value, backend: &NodeBackend) {
    record_seals(history, now_ms, node, body);
    // `balancing.sealEpochs` only counts the seals of each epoch, so they are looked up.
    for summary in body.as_array().into_iter().flatten() {
        if let Some(listed) = list(summary, &backend.ledger().read()) {
            record_seals(history, now_ms, node, &listed);
        }
    }
}

/// Lists the seals of one epoch's summary in the form of a response to `balancing.sealEpoch`.
fn list(summary: &Value, ledger: &Ledger) -> Option<Value> {
    let number = summary["epoch"].as_u64()?;
    let index = summary["index"].as_u64()?;
    let epoch = Epoch::new(number).ok()?;
    let records = ledger.assets().flat_map(|asset| ledger.seals(&asset.id, epoch));
    let seals = records.filter(|record| record.index == index).map(|record| {
        let asset = record.seal.asset.as_str();
        let version = record.seal.version;
        json!({"assetId": asset, "epoch": number, "version": version, "digest": record.digest.to_string()})
    });
    Some(json!({"block": index, "seals": Vec::from_iter(seals)}))
}

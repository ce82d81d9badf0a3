//! The results of `balancing.sealEpochs`, which count each epoch's seals instead of listing them.

use ledger::log::outcome;
use ledger::{Epoch, EpochRange};
use protocol::response::books::seal::{EpochResult, Held};

pub(crate) fn one(epoch: Epoch, index: u64, seals: usize, held: &[outcome::Held]) -> EpochResult {
    let held = held.iter().map(|held| Held {
        asset_id: held.asset.to_string(),
        code: held.refusal.code().to_owned(),
    });
    EpochResult {
        epoch: epoch.get(),
        index,
        seals,
        held: held.collect(),
    }
}

/// The results of those epochs of a range that had their turn. Only the last of them can have `held` assets.
pub(crate) fn of_range(
    index: u64,
    range: EpochRange,
    seals: &[u32],
    held: &[outcome::Held],
) -> Vec<EpochResult> {
    let result = |(place, (epoch, count)): (usize, (Epoch, &u32))| {
        let held = if place + 1 == seals.len() { held } else { &[] };
        one(epoch, index, *count as usize, held)
    };
    range.epochs().zip(seals).enumerate().map(result).collect()
}

//! Finds the seals that gave a community's quarter-hours their final energy and money.

use std::collections::BTreeMap;

use ledger::model::seal::Seal;
use ledger::{AssetId, Epoch, Ledger, ROOT};

use super::Scenario;
use super::market::clearings::asset_id;
use crate::outcome::awaited_seal::AwaitedSeal;

/// The energies of a seal from which the bills are computed.
#[derive(Default, PartialEq)]
struct Energies<'a> {
    net_wh: i64,
    standing_wh: i64,
    /// By contract, for those that delivered.
    delivered_wh: BTreeMap<&'a str, i64>,
}

impl<'a> Energies<'a> {
    fn of(seal: &'a Seal) -> Self {
        let contracts = seal.contracts.iter();
        let totals =
            contracts.map(|served| (served.contract.as_str(), served.total.unwrap_or_default().get()));
        Energies {
            net_wh: seal.energy_in.get() - seal.energy_out.get(),
            standing_wh: seal.standing.unwrap_or_default().get(),
            delivered_wh: totals.filter(|(_, wh)| *wh != 0).collect(),
        }
    }
}

/// Reads a sound node's ledger at the end of the run. A seal is due when its grace period ends.
pub(super) fn awaited_seals(scenario: &Scenario, ledger: &Ledger, assets: &[String]) -> Vec<AwaitedSeal> {
    let clock = &scenario.clock;
    let assets = Vec::from_iter(assets.iter().filter_map(|id| asset_id(id).ok()));

    let awaited = clock.epochs().map(|epoch| AwaitedSeal {
        epoch: format!("the one from {}", clock.time_of_day(clock.start_ms(epoch))),
        due_ms: clock.start_ms(epoch + 1 + scenario.grace_epochs),
        index: final_block(ledger, &assets, epoch),
    });
    awaited.collect()
}

/// The last block that changed an asset's energies in the epoch, or else the epoch's first. Returns `None` if
/// something is still unsealed.
fn final_block(ledger: &Ledger, assets: &[AssetId], epoch: u64) -> Option<u64> {
    let epoch = Epoch::new(epoch).ok()?;
    if ledger.open_assets(epoch).iter().any(|asset| *asset != *ROOT) {
        return None;
    }

    let first_seals = assets
        .iter()
        .filter_map(|asset| ledger.seals(asset, epoch).first());
    let mut block = first_seals.map(|record| record.index).min()?;
    for asset in assets {
        let mut before = Energies::default();
        for record in ledger.seals(asset, epoch) {
            let energies = Energies::of(&record.seal);
            if energies != before {
                block = block.max(record.index);
            }
            before = energies;
        }
    }
    Some(block)
}

//! I1, conservation: every statement is in exactly two journals, and an epoch's flows sum to zero.

use crate::base::units::Epoch;
use crate::model::asset::AssetId;
use crate::model::statement::StatementId;
use crate::state::ledger::Ledger;
use std::collections::BTreeMap;

pub(super) fn check(ledger: &Ledger, epoch: Epoch) -> Result<(), String> {
    // Per statement, the assets in whose journals it is.
    let mut found_in: BTreeMap<StatementId, Vec<&AssetId>> = BTreeMap::new();
    let mut net: i128 = 0;
    for asset in ledger.assets() {
        let Some(journal) = ledger.journal(&asset.id, epoch) else {
            continue;
        };

        let mut last = None;
        for statement in journal.statements {
            if last.replace(statement.id) >= Some(statement.id) {
                return Err(format!(
                    "the journal of {}/{epoch} is not in booking order",
                    asset.id
                ));
            }
            if (statement.from == asset.id) == (statement.to == asset.id) {
                return Err(format!(
                    "{} is in the journal of {}, which is not one of its sides",
                    statement.id, asset.id
                ));
            }

            let energy = i128::from(statement.energy.get());
            if energy < 0 {
                return Err(format!("{} has the energy {energy}", statement.id));
            }
            net += if statement.to == asset.id { energy } else { -energy };
            found_in.entry(statement.id).or_default().push(&asset.id);
        }
    }

    if net != 0 {
        return Err(format!(
            "in epoch {epoch}, the flows sum to {net} Wh instead of 0"
        ));
    }

    // The journals and the epoch's list of statements must have the same statements.
    let mut booked = 0;
    for statement in ledger.statements(epoch) {
        booked += 1;
        let journals = found_in.get(&statement.id).map_or(0, Vec::len);
        if journals != 2 {
            return Err(format!("{} is in {journals} journals", statement.id));
        }
    }
    if booked == found_in.len() {
        Ok(())
    } else {
        Err(format!("epoch {epoch} has statements that were never booked"))
    }
}

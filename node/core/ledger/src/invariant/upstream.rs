//! I4: contracts don't change any asset's upstream. Take an asset B whose descendants have both upstreams within B's subtree
//! and are sealed with no late statements. The net inflow to B from downstream (metered, residual and counter statements) equals the
//! descendants' metered net, plus the contract energy they bought from other assets (B included), minus what they sold to them.

use crate::base::units::Epoch;
use crate::model::asset::{Asset, AssetId};
use crate::model::statement::{KindName, Statement};
use crate::state::ledger::Ledger;
use std::collections::BTreeSet;

/// Returns the number of assets for which the premise held. The caller has checked that no rule changed since the epoch's first
/// statement.
pub(super) fn check(ledger: &Ledger, epoch: Epoch) -> Result<u64, String> {
    let mut checked = 0;
    let statements: Vec<Statement> = ledger.statements(epoch).collect();
    for top in ledger.assets() {
        let below = descendants(ledger, &top.id);
        if below.is_empty()
            || !below
                .iter()
                .all(|asset| holds(ledger, epoch, &top.id, &below, asset))
        {
            continue;
        }
        let (mut arrived, mut due) = (0i128, 0i128);
        for statement in &statements {
            let energy = i128::from(statement.energy.get());
            let leaves = below.contains(&statement.from);
            let enters = below.contains(&statement.to);
            if matches!(statement.kind_name(), KindName::Contract | KindName::Market) {
                due += if enters && !leaves { energy } else { 0 };
                due -= if leaves && !enters { energy } else { 0 };
            } else {
                arrived += if leaves && statement.to == top.id {
                    energy
                } else {
                    0
                };
                arrived -= if enters && statement.from == top.id {
                    energy
                } else {
                    0
                };
            }
            if let Some(meter) = statement.meter().filter(|meter| below.contains(*meter)) {
                due += if statement.from == *meter { energy } else { -energy };
            }
        }
        checked += 1;
        if arrived != due {
            return Err(format!(
                "{arrived} Wh arrived at {} in epoch {epoch}, expected {due}",
                top.id
            ));
        }
    }
    Ok(checked)
}

/// Whether the premise holds for one descendant.
fn holds(ledger: &Ledger, epoch: Epoch, top: &AssetId, below: &BTreeSet<AssetId>, asset: &AssetId) -> bool {
    let within =
        |upstream: &Option<AssetId>| upstream.as_ref().is_some_and(|u| u == top || below.contains(u));
    let rule = ledger.asset(asset).map(|asset: &Asset| &asset.rule);
    let settled = match ledger.journal(asset, epoch) {
        None => true,
        Some(journal) => journal.version.is_some() && journal.watermark == journal.statements.len(),
    };
    settled && rule.is_some_and(|rule| within(&rule.from) && within(&rule.to))
}

fn descendants(ledger: &Ledger, top: &AssetId) -> BTreeSet<AssetId> {
    let mut found = BTreeSet::new();
    let mut stack = ledger.downstream(top);
    while let Some(asset) = stack.pop() {
        stack.extend(
            ledger
                .downstream(&asset)
                .into_iter()
                .filter(|next| !found.contains(next)),
        );
        found.insert(asset);
    }
    found
}

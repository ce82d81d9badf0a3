//! I4: contracts don't change any asset's upstream. Take an asset B whose descendants have both upstreams
//! within B's subtree and are sealed with no late statements. The net inflow to B from downstream (metered,
//! residual and counter statements) equals the descendants' metered net, plus the contract energy they bought
//! from other assets (B included), minus what they sold to them.

use crate::base::units::Epoch;
use crate::model::asset::{Asset, AssetId};
use crate::model::statement::{KindName, Statement};
use crate::state::ledger::Ledger;
use std::collections::BTreeSet;

/// Returns the number of assets for which the premise held. The caller has checked that no rule changed since
/// the epoch's first statement.
pub(super) fn check(ledger: &Ledger, epoch: Epoch) -> Result<u64, String> {
    let mut checked = 0;
    let statements: Vec<Statement> = ledger.statements(epoch).collect();
    for top in ledger.assets() {
        let below = descendants(ledger, &top.id);
        let is_premise_met = below
            .iter()
            .all(|asset| meets_premise(ledger, epoch, &top.id, &below, asset));
        if below.is_empty() || !is_premise_met {
            continue;
        }

        checked += 1;
        let arrived = net_inflow(&statements, &top.id, &below);
        let expected = expected_inflow(&statements, &below);
        if arrived != expected {
            return Err(format!(
                "{arrived} Wh arrived at {} in epoch {epoch}, expected {expected}",
                top.id
            ));
        }
    }
    Ok(checked)
}

fn is_trade(statement: &Statement) -> bool {
    matches!(statement.kind_name(), KindName::Contract | KindName::Market)
}

/// The energy that `top` received from its descendants, less what it gave them, without trades.
fn net_inflow(statements: &[Statement], top: &AssetId, below: &BTreeSet<AssetId>) -> i128 {
    let mut net = 0;
    for statement in statements.iter().filter(|statement| !is_trade(statement)) {
        let energy = i128::from(statement.energy.get());
        if statement.to == *top && below.contains(&statement.from) {
            net += energy;
        }
        if statement.from == *top && below.contains(&statement.to) {
            net -= energy;
        }
    }
    net
}

/// The descendants' metered net, plus what they bought from other assets, minus what they sold to them.
fn expected_inflow(statements: &[Statement], below: &BTreeSet<AssetId>) -> i128 {
    let mut net = 0;
    for statement in statements {
        let energy = i128::from(statement.energy.get());

        // A trade between two descendants cancels out.
        if is_trade(statement) {
            if below.contains(&statement.to) {
                net += energy;
            }
            if below.contains(&statement.from) {
                net -= energy;
            }
        }

        if let Some(meter) = statement.meter().filter(|meter| below.contains(*meter)) {
            net += if statement.from == *meter { energy } else { -energy };
        }
    }
    net
}

/// Whether the premise holds for one descendant.
fn meets_premise(
    ledger: &Ledger,
    epoch: Epoch,
    top: &AssetId,
    below: &BTreeSet<AssetId>,
    asset: &AssetId,
) -> bool {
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

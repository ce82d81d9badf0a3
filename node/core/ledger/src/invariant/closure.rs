//! I3, closure: after a seal, pass-through in equals pass-through out up to the watermark. Rules 1 require
//! this for energy and CO2, rules 2 for energy only. *Pass-through* is every statement that isn't from the
//! asset's own meter.

use crate::model::seal::Seal;
use crate::model::statement::{KindName, Statement};
use crate::state::ledger::Ledger;

/// A sum of statements.
#[derive(Default)]
struct Sum {
    energy: i128,
    co2: i128,
}

/// Checks closure, and that the seal's totals are those of the statements that it covers.
pub(super) fn check(ledger: &Ledger, seal: &Seal) -> Result<(), String> {
    let journal = ledger.journal(&seal.asset, seal.epoch).unwrap_or_default();
    let covered = usize::try_from(seal.watermark).unwrap_or(usize::MAX);
    let prefix = journal
        .statements
        .get(..covered)
        .ok_or("a watermark beyond the journal")?;

    check_pass_through(seal, prefix)?;
    check_totals(seal, prefix)
}

fn check_pass_through(seal: &Seal, prefix: &[Statement]) -> Result<(), String> {
    let mut energy: i128 = 0;
    let mut co2: i128 = 0;
    for statement in prefix {
        if statement.kind_name() == KindName::Metered && statement.meter() == Some(&seal.asset) {
            continue;
        }
        let sign = if statement.to == seal.asset { 1 } else { -1 };
        energy += sign * i128::from(statement.energy.get());
        co2 += sign * i128::from(statement.co2eq.get());
    }

    let is_rules_1 = seal.standing.is_none();
    if energy != 0 || (co2 != 0 && is_rules_1) {
        return Err(format!(
            "{} leaves {energy} Wh and {co2} g of its pass-through unclosed",
            seal.id()
        ));
    }
    Ok(())
}

fn check_totals(seal: &Seal, prefix: &[Statement]) -> Result<(), String> {
    let mut incoming = Sum::default();
    let mut outgoing = Sum::default();
    for statement in prefix {
        let sum = if statement.to == seal.asset {
            &mut incoming
        } else {
            &mut outgoing
        };
        sum.energy += i128::from(statement.energy.get());
        sum.co2 += i128::from(statement.co2eq.get());
    }

    let summed = ((incoming.energy, incoming.co2), (outgoing.energy, outgoing.co2));
    let recorded = (
        (i128::from(seal.energy_in.get()), i128::from(seal.co2_in.get())),
        (i128::from(seal.energy_out.get()), i128::from(seal.co2_out.get())),
    );
    if recorded != summed {
        return Err(format!(
            "{} records {recorded:?}, but its statements sum to {summed:?}",
            seal.id()
        ));
    }
    Ok(())
}

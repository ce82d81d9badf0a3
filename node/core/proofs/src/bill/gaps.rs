//! Finds the meters of a bill that have values in only some of its sealed epochs.
//!
//! A proof of a release before causes says nothing about missing values, and looks like a complete one. So a
//! verifier mentions what the statements show, which may also be a plant's nights.

use std::collections::{BTreeMap, BTreeSet};

use ledger::model::statement::{Kind, MeterSide};
use ledger::{AssetId, Epoch};

use super::proof::Proof;

/// The maximum number of meters that the warning names.
const MAX_NAMED_METERS: usize = 10;

impl Proof {
    /// A warning that names the meters without a value in some sealed epochs, if there are any.
    pub fn meter_gaps(&self) -> Option<String> {
        let mut metered: BTreeMap<&AssetId, BTreeSet<Epoch>> = BTreeMap::new();
        let mut epochs = BTreeSet::new();
        for sealed in self.seals() {
            epochs.insert(sealed.seal.epoch);
            for statement in sealed.statements() {
                if let Kind::Metered { meter, .. } = &statement.kind {
                    let meter = match meter {
                        MeterSide::From => &statement.from,
                        MeterSide::To => &statement.to,
                    };
                    metered.entry(meter).or_default().insert(sealed.seal.epoch);
                }
            }
        }

        let clock = self.period.clock(self.genesis.epoch_ms).ok()?;
        let mut gaps = metered.iter().filter_map(|(meter, with_value)| {
            let first = clock.show(epochs.difference(with_value).next()?.get());
            let lacking = epochs.len() - with_value.len();
            let all = epochs.len();
            Some(format!(
                "meter {meter} has no value in {lacking} of {all} sealed epochs, first at {first}"
            ))
        });

        let mut named: Vec<String> = gaps.by_ref().take(MAX_NAMED_METERS).collect();
        if named.is_empty() {
            return None;
        }
        let unnamed = gaps.count();
        if unnamed > 0 {
            named.push(format!("{unnamed} more have gaps"));
        }
        let named = named.join("; ");
        Some(named + ". The bill counts these as 0, and can't show gaps in its counterparties' meters")
    }
}

//! Which meters lack values or have estimates, and on which days.

use std::collections::{BTreeMap, BTreeSet};

use community::Terms;
use jiff::civil::Date;
use ledger::Epoch;
use protocol::response::books::run::{Epochs, MeterDays};

/// Consecutive epochs as ranges.
pub(super) fn ranges(epochs: &BTreeSet<Epoch>) -> Vec<Epochs> {
    let epochs: Vec<u64> = epochs.iter().map(|epoch| epoch.get()).collect();
    let runs = epochs.chunk_by(|one, next| one + 1 == *next);
    runs.map(|run| Epochs {
        first: run[0],
        last: run[run.len() - 1],
    })
    .collect()
}

/// Counts quarter-hours by day, for each member and meter of the terms.
#[derive(Default)]
pub(super) struct DayCounts(BTreeMap<(usize, usize), BTreeMap<Date, u32>>);

impl DayCounts {
    pub(super) fn add(&mut self, day: Date, meters: &[(usize, usize)]) {
        for meter in meters {
            *self.0.entry(*meter).or_default().entry(day).or_default() += 1;
        }
    }

    pub(super) fn named(self, terms: &Terms) -> Vec<MeterDays> {
        let named = self.0.into_iter().map(|((member, meter), days)| {
            let member = &terms.members[member];
            MeterDays::new(&member.meters[meter].id, &member.id, &days)
        });
        named.collect()
    }
}

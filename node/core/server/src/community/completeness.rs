//! Which meters lack values or have estimates, and on which days.

use std::collections::{BTreeMap, BTreeSet};

use billing::layout::Ids;
use billing::{Month, Quantities, Terms};
use jiff::civil::Date;
use ledger::model::estimate::{Estimates, is_mark};
use ledger::model::statement::MeterSide;
use ledger::{Epoch, Ledger};
use protocol::response::books::run::{Epochs, MeterDays};

use super::history::EpochRows;
use super::records::{Community, RunError};
use super::registers::Registers;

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

/// The meters of the terms, for runs of version 1. Each has a slot, which two members share if it changed
/// hands.
pub(super) struct Meters {
    by_asset: Vec<Option<usize>>,
    /// Each meter's slot, and the number of registers that it must report.
    by_member: Vec<Vec<(usize, usize)>>,
    slots: Vec<Registers>,
}

impl Meters {
    pub(super) fn of(ledger: &Ledger, ids: &Ids, terms: &Terms) -> Result<Meters, RunError> {
        let mut slots = BTreeMap::new();
        let mut by_asset = Vec::new();
        let mut by_member = Vec::new();
        for member in &terms.members {
            let mut own = Vec::new();
            for meter in &member.meters {
                let next = slots.len();
                let slot = *slots.entry(&meter.id).or_insert(next);
                own.push((slot, usize::from(terms.registers_of(meter))));
                if let Some(number) = ledger.asset_number(&ids.meter(&meter.id)?) {
                    by_asset.resize(by_asset.len().max(number as usize + 1), None);
                    by_asset[number as usize] = Some(slot);
                }
            }
            by_member.push(own);
        }
        Ok(Meters {
            by_asset,
            by_member,
            slots: vec![Registers::default(); slots.len()],
        })
    }

    /// Lists in `quantities` the expected meters that lack a value in the epoch, or have an estimate. Epochs
    /// must ascend.
    pub(super) fn check(&mut self, terms: &Terms, epoch: u64, rows: &EpochRows, quantities: &mut Quantities) {
        let mut estimates = vec![Estimates::default(); self.slots.len()];
        for row in &rows.rows {
            let (meter, drawn) = match row.meter() {
                Some(MeterSide::From) => (row.from, -row.energy),
                Some(MeterSide::To) => (row.to, row.energy),
                None => continue,
            };
            if let Some(&Some(slot)) = self.by_asset.get(meter as usize) {
                let label = rows.label(row);
                if !is_mark(label, drawn) {
                    self.slots[slot].add(epoch, label, drawn);
                }
                estimates[slot].add(label, drawn);
            }
        }
        for ((member, meter), listed) in terms.expected_meters(epoch) {
            let (slot, registers) = self.by_member[member][meter];
            if listed.span.start == epoch {
                self.slots[slot].forget_before(epoch);
            }
            if !self.slots[slot].end_epoch(epoch) || self.slots[slot].count(epoch) < registers {
                quantities.missing.push((member, meter));
            } else if estimates[slot].any() {
                quantities.estimated.push((member, meter));
            }
        }
    }
}

/// The gaps that a billed month had at the last run. That run or an earlier one was told to go on over them.
pub(super) struct AcceptedGaps {
    entry: u64,
    terms: Terms,
    meters: Meters,
}

impl AcceptedGaps {
    /// `None` if the community had no terms for the month at the run's `entry`.
    pub(super) fn of(ledger: &Ledger, ids: &Ids, month: Month, entry: u64) -> Result<Option<Self>, RunError> {
        let Ok((terms, _)) = Community::as_of(ledger, &ids.community(), entry)?.terms(month) else {
            return Ok(None);
        };
        let meters = Meters::of(ledger, ids, &terms)?;
        Ok(Some(Self { entry, terms, meters }))
    }

    /// The ids of the meters that lacked a value in the epoch. Epochs must ascend.
    pub(super) fn at(&mut self, epoch: u64, rows: &EpochRows) -> BTreeSet<&str> {
        let terms = &self.terms;
        let mut then = Quantities::default();
        if epoch >= terms.start {
            self.meters
                .check(terms, epoch, &rows.as_of(self.entry), &mut then);
        }
        let id = |(member, meter): (usize, usize)| terms.members[member].meters[meter].id.as_str();
        then.missing.into_iter().map(id).collect()
    }
}

//! Which meters lack values or have estimates, and on which days.

use std::collections::{BTreeMap, BTreeSet};

use billing::layout::Ids;
use billing::{Month, Quantities, Terms};
use jiff::civil::Date;
use ledger::model::estimate::{Estimates, is_mark};
use ledger::model::statement::MeterSide;
use ledger::{Epoch, Ledger};
use schemars::JsonSchema;
use serde::Serialize;

use super::history::EpochRows;
use super::records::{Community, RunError};
use super::registers::Registers;

/// What a month lacks for a final run.
#[derive(Clone, Debug, Default, Serialize, JsonSchema)]
pub(crate) struct Completeness {
    /// Whether no value, seal or price is missing, and no value has the wrong direction. Estimates count as values.
    pub(crate) complete: bool,
    /// Includes the gaps that a backdated change has opened in a billed month since the last run.
    pub(crate) missing: Vec<MeterDays>,
    pub(crate) estimated: Vec<MeterDays>,
    /// Values that contradict their meter's declared direction. They prevent a final run.
    pub(crate) wrong_direction: Vec<MeterDays>,
    /// Energy of meters that belong to no member at its time. `member` is empty.
    pub(crate) unassigned: Vec<MeterDays>,
    /// The meters that are expected to feed in, and fed in nothing in the month.
    pub(crate) no_feed_in: Vec<String>,
    /// The epochs of this month and of billed ones that await a seal, a reseal or a certificate.
    pub(crate) unsealed: Vec<Epochs>,
    /// The first missing price, in words.
    pub(crate) prices: Vec<String>,
}

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub(crate) struct MeterDays {
    /// Without the community's prefix, like `member`.
    pub(crate) meter: String,
    pub(crate) member: String,
    /// `drawn` or `fed-in`, if only that direction is missing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) direction: Option<&'static str>,
    days: Vec<Day>,
}

impl MeterDays {
    pub(super) fn new(meter: &str, member: &str, days: &BTreeMap<Date, u32>) -> Self {
        let days = days.iter().map(|(day, &epochs)| Day {
            day: day.to_string(),
            epochs,
        });
        Self {
            meter: meter.to_owned(),
            member: member.to_owned(),
            direction: None,
            days: days.collect(),
        }
    }
}

#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(inline)]
struct Day {
    day: String,
    /// How many of its quarter-hours are affected.
    epochs: u32,
}

#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(inline)]
pub(crate) struct Epochs {
    first: u64,
    last: u64,
}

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

/// The meters of the terms, for runs of version 1. Each has a slot, which two members share if it changed hands.
pub(super) struct Meters {
    by_asset: Vec<Option<usize>>,
    /// Each meter's slot, and the number of registers that it must report.
    by_member: Vec<Vec<(usize, usize)>>,
    slots: Vec<Registers>,
}

impl Meters {
    pub(super) fn of(ledger: &Ledger, ids: &Ids, terms: &Terms) -> Result<Meters, RunError> {
        let (mut slots, mut by_asset, mut by_member) = (BTreeMap::new(), Vec::new(), Vec::new());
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

    /// Lists in `quantities` the expected meters that lack a value in the epoch, or have an estimate. Epochs must ascend.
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
        let (terms, mut then) = (&self.terms, Quantities::default());
        if epoch >= terms.start {
            self.meters
                .check(terms, epoch, &rows.as_of(self.entry), &mut then);
        }
        let id = |(member, meter): (usize, usize)| terms.members[member].meters[meter].id.as_str();
        then.missing.into_iter().map(id).collect()
    }
}

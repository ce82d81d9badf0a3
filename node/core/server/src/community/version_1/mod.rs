//! Computes recorded runs of version 1 again, because their invoices are not stored. No new run has this
//! version, and the results must never change.

mod registers;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::atomic::Ordering;

use community::layout::{Ids, Reader};
use community::{Month, Quantities, Terms};
use ledger::Ledger;
use ledger::model::estimate::{Estimates, is_mark};
use ledger::model::statement::MeterSide;
use protocol::response::books::run::Completeness;

use self::registers::Registers;
use super::completeness::DayCounts;
use super::compute::Pass;
use super::history::{EpochRows, History};
use super::records::{Community, RunError, epoch};

impl<H: History> Pass<'_, H> {
    /// [`Self::add_month`] for a run of version 1.
    pub(super) async fn add_month_v1(
        &mut self,
        month: Month,
        since: Option<u64>,
    ) -> Result<Completeness, RunError> {
        let mut accepted = match since {
            Some(entry) => AcceptedGaps::of(&self.history.ledger(), &self.community.ids, month, entry)?,
            None => None,
        };
        let community = self.community;
        let now = self.now;
        let (terms, last) = community.terms(month)?;
        let reader = Reader::new(&self.history.ledger(), &community.ids, &terms)?;
        let mut meters = Meters::of(&self.history.ledger(), &community.ids, &terms)?;
        let mut amounts = match &self.run {
            Ok(run) => Some(run.month(month, terms.clone(), community.series(&terms, last)?)?),
            Err(_) => None,
        };
        let mut added = Ok(());
        let mut missing = DayCounts::default();
        let mut estimated = DayCounts::default();
        let Range { start, end } = terms.epochs(month);
        // Scan the previous day (96 epochs) first, to learn which registers each meter reports.
        for number in start.saturating_sub(96).max(terms.start)..start {
            let rows = self.rows(epoch(number)).await?;
            meters.check(&terms, number, &rows, &mut Quantities::new(&terms));
            if let Some(accepted) = &mut accepted {
                accepted.at(number, &rows);
            }
        }
        for number in start..end.min(now) {
            let rows = self.rows(epoch(number)).await?;
            let mut quantities = Quantities::new(&terms);
            meters.check(&terms, number, &rows, &mut quantities);
            let day = terms.calendar.date(number);
            let mut gaps = quantities.missing.clone();
            if !gaps.is_empty() {
                self.months_with_gaps.insert(month);
            }
            if let Some(accepted) = &mut accepted {
                let known = accepted.at(number, &rows);
                gaps.retain(|&(member, meter)| {
                    !known.contains(terms.members[member].meters[meter].id.as_str())
                });
            }
            missing.add(day, &gaps);
            estimated.add(day, &quantities.estimated);
            if let (Some(amounts), Ok(())) = (&mut amounts, &added) {
                added = reader
                    .read(number, rows.rows, &mut quantities)
                    .and_then(|()| amounts.add(number, &quantities));
            }
            self.progress.epochs.fetch_add(1, Ordering::Relaxed);
        }
        self.close_month(amounts, added, [None; 2]);
        Ok(Completeness {
            missing: missing.named(&terms),
            estimated: estimated.named(&terms),
            ..Completeness::default()
        })
    }
}

/// The meters of the terms. Each has a slot, which two members share if it changed hands.
struct Meters {
    by_asset: Vec<Option<usize>>,
    /// Each meter's slot, and the number of registers that it must report.
    by_member: Vec<Vec<(usize, usize)>>,
    slots: Vec<Registers>,
}

impl Meters {
    fn of(ledger: &Ledger, ids: &Ids, terms: &Terms) -> Result<Meters, RunError> {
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
    fn check(&mut self, terms: &Terms, epoch: u64, rows: &EpochRows, quantities: &mut Quantities) {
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
struct AcceptedGaps {
    entry: u64,
    terms: Terms,
    meters: Meters,
}

impl AcceptedGaps {
    /// `None` if the community had no terms for the month at the run's `entry`.
    fn of(ledger: &Ledger, ids: &Ids, month: Month, entry: u64) -> Result<Option<Self>, RunError> {
        let Ok((terms, _)) = Community::as_of(ledger, &ids.community(), entry)?.terms(month) else {
            return Ok(None);
        };
        let meters = Meters::of(ledger, ids, &terms)?;
        Ok(Some(Self { entry, terms, meters }))
    }

    /// The ids of the meters that lacked a value in the epoch. Epochs must ascend.
    fn at(&mut self, epoch: u64, rows: &EpochRows) -> BTreeSet<&str> {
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

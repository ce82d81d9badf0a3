//! Rebuilds the statements of settlements, single or in a roster's batch, from the log and the meters' balancing rules.

use std::sync::Arc;

use ledger::model::roster::BatchChecksum;
use ledger::model::statement::{MeterSide, Metered};
use ledger::{Epoch, Event, RosterBatch, Settlement};

use super::asset_numbers::AssetNum;
use super::rules_version::Rules;
use super::shadow_ledger::{EntryCursor, ShadowLedger, expect_booked, sides};
use super::statements::Row;

impl ShadowLedger {
    /// The meter's side and its counterparty for a reported consumption.
    fn side(&self, rules: Rules, meter: AssetNum, epoch: Epoch, consumption: i64) -> (MeterSide, AssetNum) {
        let links = self.terms.links_in(meter, epoch);
        match self.directions.get(&meter) {
            None => rules.side(links, consumption),
            Some(direction) => rules.flow(links, direction.feeds_in(consumption)),
        }
    }

    /// Builds a settlement's statement from the log's settlement and the meter's rule.
    pub(super) fn settled(
        &mut self,
        cursor: &mut EntryCursor<'_>,
        settlement: &Settlement,
    ) -> Result<(), String> {
        let (epoch, rules) = (settlement.epoch, self.touch(settlement.epoch)?);
        let meter = self.names.number(&settlement.meter);
        let (meter_side, other) = self.side(rules, meter, epoch, settlement.consumption.get());
        let [from, to] = sides(meter_side, meter, other);
        let row = Row {
            id: cursor.take_next(),
            energy: settlement.consumption.get().abs(),
            co2: settlement.co2eq.get(),
            from,
            to,
            meter: meter_side,
            label: self.book_of(epoch).label(&settlement.label),
        };
        let made = Metered {
            id: row.id,
            from: self.names.name(from),
            to: self.names.name(to),
            epoch,
            energy: row.energy,
            co2eq: row.co2,
            meter: meter_side,
            label: &settlement.label,
        };
        expect_booked(cursor, &made.statement())?;
        self.settle(&row, epoch, [true; 2]);
        Ok(())
    }

    /// Builds the statements of a batch from the log's rows and the meters' rules.
    pub(super) fn batch(&mut self, cursor: &mut EntryCursor<'_>, batch: &RosterBatch) -> Result<(), String> {
        if batch.rows.is_empty() {
            return Ok(());
        }
        let meters = self.meters(batch)?;
        let wanted = (
            batch.epoch,
            cursor.next().position,
            batch.rows.len(),
            sums_of(batch),
        );
        match cursor.claimed.next() {
            // Compare the batch's sums now; otherwise a wrong booking would be noticed only when the epoch is sealed.
            Some(Event::RosterBooked {
                epoch,
                first,
                count,
                sums,
                ..
            }) if (*epoch, *first, *count as usize, *sums) == wanted => {}
            other => {
                return Err(format!(
                    "the log has a batch of settlements {wanted:?}, but the ledger emitted {other:?}"
                ));
            }
        }
        let (epoch, rules) = (batch.epoch, self.touch(batch.epoch)?);
        let label = self.book_of(epoch).label(&batch.label);
        let mut checksum = BatchChecksum::default();
        for row in batch.rows.iter() {
            let meter = *meters
                .get(row.place as usize)
                .ok_or_else(|| nowhere(batch, row.place))?;
            let (meter_side, other) = self.side(rules, meter, epoch, row.consumption);
            checksum.add(row.place, meter_side, row.consumption.abs(), row.co2eq);
            let [from, to] = sides(meter_side, meter, other);
            let row = Row {
                id: cursor.take_next(),
                energy: row.consumption.abs(),
                co2: row.co2eq,
                from,
                to,
                meter: meter_side,
                label,
            };
            self.settle(&row, epoch, [true; 2]);
        }
        if cursor.claimed.next() != Some(&Event::RosterChecksum(checksum)) {
            return Err(format!(
                "the ledger booked other values than the log's batch for roster {} in epoch {epoch}",
                batch.roster
            ));
        }
        Ok(())
    }

    fn meters(&self, batch: &RosterBatch) -> Result<Arc<[AssetNum]>, String> {
        let known = self.rosters.get(&batch.roster).cloned();
        known.ok_or_else(|| {
            format!(
                "the ledger booked a batch of roster {}, which was never registered",
                batch.roster
            )
        })
    }

    /// Expands a roster batch into settlements.
    pub(super) fn expand_batch(&self, batch: &RosterBatch) -> Result<Vec<Settlement>, String> {
        let meters = self.meters(batch)?;
        let expand_batch = batch.rows.iter().map(|row| {
            let meter = *meters
                .get(row.place as usize)
                .ok_or_else(|| nowhere(batch, row.place))?;
            Ok(Settlement {
                meter: self.names.name(meter).clone(),
                epoch: batch.epoch,
                consumption: ledger::Wh::new(row.consumption).map_err(|error| error.to_string())?,
                label: batch.label.clone(),
                co2eq: ledger::GramsCo2::new(row.co2eq).map_err(|error| error.to_string())?,
                autoseal: None,
            })
        });
        expand_batch.collect()
    }
}

fn nowhere(batch: &RosterBatch, place: u32) -> String {
    format!(
        "the ledger booked position {place} of roster {}, which is out of range",
        batch.roster
    )
}

/// A batch's totals: absolute energy in watt-hours, and CO2 in grams.
fn sums_of(batch: &RosterBatch) -> (i128, i128) {
    batch.rows.iter().fold((0, 0), |(energy, co2), row| {
        let (more, co2eq) = (row.consumption.unsigned_abs(), row.co2eq);
        (energy + i128::from(more), co2 + i128::from(co2eq))
    })
}

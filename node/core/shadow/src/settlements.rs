//! Rebuilds the statements of settlements, single or in a roster's batch, from the log and the meters'
//! balancing rules.

use std::sync::Arc;

use ledger::model::roster::BatchChecksum;
use ledger::model::statement::Metered;
use ledger::{Epoch, Event, RosterBatch, Settlement};

use crate::account::OpenSides;
use crate::asset_numbers::AssetNum;
use crate::rules_version::{Route, Rules, meter_side};
use crate::shadow_ledger::{EntryCursor, ShadowLedger, expect_booked};
use crate::statements::Row;

impl ShadowLedger {
    /// The route of a reported value. The meter's direction, or else its rule, says which sign stands for
    /// feed-in.
    fn route_of(&self, rules: Rules, meter: AssetNum, epoch: Epoch, consumption: i64) -> Route {
        let links = self.terms.links_in(meter, epoch);
        match self.directions.get(&meter) {
            None => rules.route_by_rule(meter, links, consumption),
            Some(direction) => rules.route(meter, links, meter_side(direction.feeds_in(consumption))),
        }
    }

    /// Books a settlement from the log, if the ledger booked the same statement.
    pub(crate) fn book_settlement(
        &mut self,
        cursor: &mut EntryCursor<'_>,
        settlement: &Settlement,
    ) -> Result<(), String> {
        let epoch = settlement.epoch;
        let rules = self.load_epoch(epoch)?;

        let meter = self.names.number(&settlement.meter);
        let route = self.route_of(rules, meter, epoch, settlement.consumption.get());
        let row = Row {
            id: cursor.take_id(),
            energy: settlement.consumption.get().abs(),
            co2: settlement.co2eq.get(),
            from: route.from,
            to: route.to,
            meter: route.meter,
            label: self.book_of(epoch).label(&settlement.label),
        };

        let recomputed = Metered {
            id: row.id,
            from: self.names.name(row.from),
            to: self.names.name(row.to),
            epoch,
            energy: row.energy,
            co2eq: row.co2,
            meter: row.meter,
            label: &settlement.label,
        };
        expect_booked(cursor, &recomputed.statement())?;

        self.add_metered(&row, epoch, OpenSides::BOTH);
        Ok(())
    }

    /// Books a batch from the log. The ledger emits no statements for it, but only its sums and then a
    /// checksum of its rows.
    pub(crate) fn book_roster_batch(
        &mut self,
        cursor: &mut EntryCursor<'_>,
        batch: &RosterBatch,
    ) -> Result<(), String> {
        if batch.rows.is_empty() {
            return Ok(());
        }
        let meters = self.meters(batch)?;

        // Compare the batch's sums now; otherwise a wrong booking would be noticed only when the epoch is
        // sealed.
        expect_roster_booked(cursor, batch)?;

        let epoch = batch.epoch;
        let rules = self.load_epoch(epoch)?;
        let label = self.book_of(epoch).label(&batch.label);

        let mut checksum = BatchChecksum::default();
        for value in batch.rows.iter() {
            let meter = meter_at(&meters, batch, value.place)?;
            let route = self.route_of(rules, meter, epoch, value.consumption);
            checksum.add(value.place, route.meter, value.consumption.abs(), value.co2eq);

            let row = Row {
                id: cursor.take_id(),
                energy: value.consumption.abs(),
                co2: value.co2eq,
                from: route.from,
                to: route.to,
                meter: route.meter,
                label,
            };
            self.add_metered(&row, epoch, OpenSides::BOTH);
        }

        if cursor.claimed.next() != Some(&Event::RosterChecksum(checksum)) {
            return Err(format!(
                "the ledger booked other values than the log's batch for roster {} in epoch {epoch}",
                batch.roster
            ));
        }
        Ok(())
    }

    /// The meters of a batch's roster.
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
    pub(crate) fn expand_batch(&self, batch: &RosterBatch) -> Result<Vec<Settlement>, String> {
        let meters = self.meters(batch)?;
        let settlements = batch.rows.iter().map(|row| {
            let meter = meter_at(&meters, batch, row.place)?;
            Ok(Settlement {
                meter: self.names.name(meter).clone(),
                epoch: batch.epoch,
                consumption: ledger::Wh::new(row.consumption).map_err(|error| error.to_string())?,
                label: batch.label.clone(),
                co2eq: ledger::GramsCo2::new(row.co2eq).map_err(|error| error.to_string())?,
                autoseal: None,
            })
        });
        settlements.collect()
    }
}

/// The meter at a position of the batch's roster.
fn meter_at(meters: &[AssetNum], batch: &RosterBatch, place: u32) -> Result<AssetNum, String> {
    meters.get(place as usize).copied().ok_or_else(|| {
        format!(
            "the ledger booked position {place} of roster {}, which is out of range",
            batch.roster
        )
    })
}

/// Checks that the ledger's next event books a batch with this one's epoch, first statement, length and sums.
fn expect_roster_booked(cursor: &mut EntryCursor<'_>, batch: &RosterBatch) -> Result<(), String> {
    let wanted = (
        batch.epoch,
        cursor.next_id().position,
        batch.rows.len(),
        sums_of(batch),
    );

    let claimed = cursor.claimed.next();
    if let Some(Event::RosterBooked {
        epoch,
        first,
        count,
        sums,
        ..
    }) = claimed
        && (*epoch, *first, *count as usize, *sums) == wanted
    {
        return Ok(());
    }
    Err(format!(
        "the log has a batch of settlements {wanted:?}, but the ledger emitted {claimed:?}"
    ))
}

/// A batch's totals: absolute energy in watt-hours, and CO2 in grams.
fn sums_of(batch: &RosterBatch) -> (i128, i128) {
    let mut energy = 0;
    let mut co2 = 0;
    for row in batch.rows.iter() {
        energy += i128::from(row.consumption.unsigned_abs());
        co2 += i128::from(row.co2eq);
    }
    (energy, co2)
}

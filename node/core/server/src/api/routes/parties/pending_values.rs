//! The meter values of a pending action as its approver sees them: dates and sums, and only of the meters
//! that it may read.

use std::collections::{BTreeMap, BTreeSet};

use ledger::model::allowance::{Allowance, Sums};
use ledger::model::reading::MeterDirection;
use ledger::{Action, AssetId, Epoch, Ledger};
use protocol::response::node::pending::{Flows, PendingValues};

use crate::api::http::{ApiError, ApiRequest};
use crate::api::reader::{Part, Reader};

/// One settlement or total of an action.
struct Value<'a> {
    epoch: Epoch,
    meter: AssetId,
    label: &'a str,
    energy_wh: i64,
}

impl Value<'_> {
    /// Values with the same key change the same total.
    fn key(&self) -> (Epoch, &AssetId, &str) {
        (self.epoch, &self.meter, self.label)
    }
}

/// An action in one sentence.
pub(super) struct Summary {
    pub(super) sentence: String,
    /// The epochs that the sentence names.
    pub(super) epochs: Vec<u64>,
}

fn values<'a>(ledger: &Ledger, action: &'a Action) -> Vec<Value<'a>> {
    match action {
        Action::Settle { settlements }
        | Action::SetTotals { totals: settlements }
        | Action::SetMarkedTotals {
            totals: settlements, ..
        } => settlements
            .iter()
            .map(|value| Value {
                epoch: value.epoch,
                meter: value.meter.clone(),
                label: value.label.as_str(),
                energy_wh: value.consumption.get(),
            })
            .collect(),
        Action::SettleRoster { batch } | Action::SetRosterTotals { batch } => {
            let meter = |place: u32| ledger.roster(&batch.roster)?.get(place as usize).cloned();
            let rows = batch.rows.iter();
            rows.filter_map(|row| {
                Some(Value {
                    epoch: batch.epoch,
                    meter: meter(row.place)?,
                    label: batch.label.as_str(),
                    energy_wh: row.consumption,
                })
            })
            .collect()
        }
        _ => Vec::new(),
    }
}

/// A summary without values, if the action has some that the reader may not read. Under rules 2 nothing is
/// withheld, because a signer needs the whole action.
pub(super) fn withheld(ledger: &Ledger, reader: Reader, action: &Action) -> Option<Summary> {
    if !ledger.has_safeguards() {
        return None;
    }

    let changed = epochs_and_meters(ledger, action);
    let meters: BTreeSet<&AssetId> = changed.iter().map(|(_, meter)| meter).collect();
    let hidden = meters
        .iter()
        .filter(|meter| !reader.reads(ledger, Part::Values, meter))
        .count();
    if hidden == 0 {
        return None;
    }

    let first = changed.iter().map(|(epoch, _)| *epoch).min()?;
    let last = changed.iter().map(|(epoch, _)| *epoch).max()?;
    let all = meters.len();
    Some(Summary {
        sentence: format!(
            "Change meter values from epoch {first} through epoch {last}. You may not read {hidden} of the {all} meters."
        ),
        epochs: vec![first, last],
    })
}

/// The epochs and meters whose values an action changes. A range of epochs is given by its two ends.
fn epochs_and_meters(ledger: &Ledger, action: &Action) -> Vec<(u64, AssetId)> {
    match action {
        Action::AllowValues { allowances } => allowances
            .iter()
            .flat_map(|allowance| {
                [allowance.first, allowance.last].map(|epoch| (epoch.get(), allowance.meter.clone()))
            })
            .collect(),
        Action::UpdateReading { meter, time, .. } => {
            let previous = ledger.last_reading(meter).map(|last| last.time);
            let ends = previous.into_iter().chain([time.unwrap_or(ledger.now())]);
            let epoch_ms = ledger.epoch_ms().unwrap_or(1);
            ends.map(|time| (time.get() / epoch_ms, meter.clone())).collect()
        }
        _ => values(ledger, action)
            .into_iter()
            .map(|value| (value.epoch.get(), value.meter))
            .collect(),
    }
}

/// The old and new sums of each meter that the reader may read.
pub(super) async fn sums(request: &ApiRequest, action: &Action) -> Result<Vec<PendingValues>, ApiError> {
    let readable = request.reader.readable(&request.ledger(), Part::Values);
    // An allowance declares the old sums itself, and the ledger doesn't check them (docs/internals/rules.md,
    // "The past").
    let declared = matches!(action, Action::AllowValues { .. });
    let all = if let Action::AllowValues { allowances } = action {
        allowances.clone()
    } else {
        let mut values = values(&request.ledger(), action);
        values.retain(|value| readable.has(&value.meter));
        compare(request, action, values).await?
    };

    let flows = |Sums { drawn, fed_in, .. }| Flows { drawn, fed_in };
    let shown = all.into_iter().filter(|sums| readable.has(&sums.meter));
    let shown = shown.map(|sums| PendingValues {
        meter_id: sums.meter.to_string(),
        first: sums.first.get(),
        last: sums.last.get(),
        count: sums.count,
        old: flows(sums.old),
        new: flows(sums.new),
        declared,
    });
    Ok(shown.collect())
}

/// Compares an action's values with what is booked under their labels, one epoch after the other.
async fn compare(
    request: &ApiRequest,
    action: &Action,
    mut values: Vec<Value<'_>>,
) -> Result<Vec<Allowance>, ApiError> {
    let adds = matches!(action, Action::Settle { .. } | Action::SettleRoster { .. });
    // The sort is stable, so the last of several totals still wins.
    values.sort_by(|one, other| one.key().cmp(&other.key()));

    let mut meters = BTreeMap::new();
    for same_total in values.chunk_by(|one, other| one.key() == other.key()) {
        let (epoch, meter, label) = same_total[0].key();
        let (old_wh, direction) = booked(&*request.ledger_at(epoch).await?, meter, epoch, label);

        // A total counts what is drawn, but a settlement's sign depends on its meter's direction
        // (docs/internals/rules.md, "Settlements" and "Totals").
        let mut new_wh = old_wh;
        for value in same_total {
            new_wh = if !adds {
                value.energy_wh
            } else if direction.feeds_in(1) {
                new_wh.saturating_sub(value.energy_wh)
            } else {
                new_wh.saturating_add(value.energy_wh)
            };
        }

        let sums = meters
            .entry(meter)
            .or_insert_with(|| Allowance::empty(meter.clone(), epoch));
        sums.include(epoch, old_wh, new_wh);
    }
    Ok(meters.into_values().collect())
}

/// The energy that a meter has drawn under a label, and its direction.
fn booked(ledger: &Ledger, meter: &AssetId, epoch: Epoch, label: &str) -> (i64, MeterDirection) {
    let statements = ledger
        .journal(meter, epoch)
        .into_iter()
        .flat_map(|journal| journal.statements);
    let own = statements.filter(|statement| statement.meter() == Some(meter) && statement.label() == label);
    let drawn = own.map(|statement| {
        if statement.to == *meter {
            statement.energy.get()
        } else {
            -statement.energy.get()
        }
    });
    (
        drawn.fold(0, i64::saturating_add),
        ledger.meter_direction(meter, epoch),
    )
}

//! The meter values of a pending action as its approver sees them: dates and sums, and only of the meters that it may read.

use std::collections::{BTreeMap, BTreeSet};

use ledger::model::allowance::{Allowance, Sums};
use ledger::model::reading::MeterDirection;
use ledger::{Action, AssetId, Epoch, Ledger};
use protocol::response::node::pending::{Flows, PendingValues};

use crate::api::http::{ApiError, ApiRequest};
use crate::api::reader::{Part, Reader};

/// Epoch, meter, label and amount.
type Value<'a> = (Epoch, AssetId, &'a str, i64);

fn values<'a>(ledger: &Ledger, action: &'a Action) -> Vec<Value<'a>> {
    match action {
        Action::Settle { settlements }
        | Action::SetTotals { totals: settlements }
        | Action::SetMarkedTotals {
            totals: settlements, ..
        } => settlements
            .iter()
            .map(|value| {
                (
                    value.epoch,
                    value.meter.clone(),
                    value.label.as_str(),
                    value.consumption.get(),
                )
            })
            .collect(),
        Action::SettleRoster { batch } | Action::SetRosterTotals { batch } => {
            let meter = |place: u32| ledger.roster(&batch.roster)?.get(place as usize).cloned();
            let rows = batch.rows.iter();
            rows.filter_map(|row| {
                Some((
                    batch.epoch,
                    meter(row.place)?,
                    batch.label.as_str(),
                    row.consumption,
                ))
            })
            .collect()
        }
        _ => Vec::new(),
    }
}

/// A summary without values, if the action has some that the reader may not read. Under rules 2 nothing is withheld,
/// because a signer needs the whole action.
/// The summary comes with the epochs that it names.
pub(super) fn withheld(ledger: &Ledger, reader: Reader, action: &Action) -> Option<(String, Vec<u64>)> {
    let cells: Vec<(u64, AssetId)> = match action {
        _ if !ledger.has_safeguards() => return None,
        Action::AllowValues { allowances } => allowances
            .iter()
            .flat_map(|own| [own.first, own.last].map(|epoch| (epoch.get(), own.meter.clone())))
            .collect(),
        Action::UpdateReading { meter, time, .. } => {
            let times = ledger
                .last_reading(meter)
                .map(|last| last.time)
                .into_iter()
                .chain([time.unwrap_or(ledger.now())]);
            times
                .map(|time| (time.get() / ledger.epoch_ms().unwrap_or(1), meter.clone()))
                .collect()
        }
        _ => values(ledger, action)
            .into_iter()
            .map(|(epoch, meter, ..)| (epoch.get(), meter))
            .collect(),
    };
    let meters: BTreeSet<&AssetId> = cells.iter().map(|(_, meter)| meter).collect();
    let hidden = meters
        .iter()
        .filter(|meter| !reader.reads(ledger, Part::Values, meter))
        .count();
    let first = cells.iter().min()?.0;
    let last = cells.iter().max()?.0;
    let all = meters.len();
    let summary = format!(
        "Change meter values from epoch {first} through epoch {last}. You may not read {hidden} of the {all} meters."
    );
    (hidden > 0).then(|| (summary, vec![first, last]))
}

/// The old and new sums of each meter that the reader may read.
pub(super) async fn sums(request: &ApiRequest, action: &Action) -> Result<Vec<PendingValues>, ApiError> {
    let readable = request.reader.readable(&request.ledger(), Part::Values);
    let (all, declared) = match action {
        Action::AllowValues { allowances } => (allowances.clone(), true),
        _ => {
            let mut values = values(&request.ledger(), action);
            values.retain(|(_, meter, ..)| readable.has(meter));
            let adds = matches!(action, Action::Settle { .. } | Action::SettleRoster { .. });
            (compare(request, values, adds).await?, false)
        }
    };
    let flows = |Sums { drawn, fed_in, .. }| Flows { drawn, fed_in };
    let shown = all.into_iter().filter(|own| readable.has(&own.meter));
    let shown = shown.map(|own| PendingValues {
        meter_id: own.meter.to_string(),
        first: own.first.get(),
        last: own.last.get(),
        count: own.count,
        old: flows(own.old),
        new: flows(own.new),
        declared,
    });
    Ok(shown.collect())
}

/// Compares values with what is booked under their labels, one epoch after the other.
async fn compare(
    request: &ApiRequest,
    mut values: Vec<Value<'_>>,
    adds: bool,
) -> Result<Vec<Allowance>, ApiError> {
    values.sort_by(|a, b| (a.0, &a.1, a.2).cmp(&(b.0, &b.1, b.2)));
    let mut meters = BTreeMap::new();
    for same in values.chunk_by(|a, b| (a.0, &a.1, a.2) == (b.0, &b.1, b.2)) {
        let (epoch, meter, label, _) = &same[0];
        let (old, direction) = booked(&*request.ledger_at(*epoch).await?, meter, *epoch, label);
        let new = same
            .iter()
            .fold(old, |total, (.., amount)| match (adds, direction.feeds_in(1)) {
                (false, _) => *amount,
                (true, true) => total.saturating_sub(*amount),
                (true, false) => total.saturating_add(*amount),
            });
        let sums = meters
            .entry(meter)
            .or_insert_with(|| Allowance::empty(meter.clone(), *epoch));
        sums.include(*epoch, old, new);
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

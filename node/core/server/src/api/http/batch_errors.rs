//! Finds the row of a batch that caused a refusal. The ledger refuses a batch as a whole and gives the reason but not the row, which
//! a client that sent thousands of settlements needs.

use ledger::base::units::MAX_SETTLEMENT;
use ledger::model::reading::{AHEAD_MS, MOST_EPOCHS};
use ledger::{Action, Epoch, Ledger, ROOT, Refusal};

use super::error::ApiError;
use crate::backend::Backend;

/// An error in a row: the row's index, the field, its value, and the expected value.
type BadRow = (usize, &'static str, String, String);

pub(crate) fn in_batch(row: usize, field: &str) -> String {
    format!("[{row}].{field}")
}

/// The name of a field in a single-row request.
pub(crate) fn single(_: usize, field: &str) -> String {
    field.to_owned()
}

/// Adds the location of the error to a refusal. `action` is the refused action, parsed again from the request.
pub(crate) fn locate(
    error: ApiError,
    backend: &dyn Backend,
    name: fn(usize, &str) -> String,
    action: impl FnOnce() -> Option<Action>,
) -> ApiError {
    let found = match &error {
        ApiError::Refused {
            refusal:
                refusal @ (Refusal::OutOfRange { .. } | Refusal::RootIsNoMeter {} | Refusal::RulesTooOld { .. }),
            ..
        } => action().and_then(|action| bad_row(&backend.query(), &action, refusal)),
        _ => None,
    };
    match found {
        Some((row, field, got, expected)) => ApiError::RefusedRow {
            row: Box::new(ApiError::invalid(name(row, field), got, expected)),
            refused: Box::new(error),
        },
        None => error,
    }
}

/// The error for an action that needs newer rules. For an asset or contract batch it names the first item that does.
pub(crate) fn not_adopted(backend: &dyn Backend, action: &Action) -> ApiError {
    let ledger = backend.query();
    let mut items = action.items().enumerate();
    let (field, got) = match items.find(|(_, item)| ledger.check_rules(item).is_err()) {
        Some((row, Action::UpsertAssetFrom { valid_from, .. })) => {
            (in_batch(row, "valid_from"), valid_from.to_string())
        }
        Some((row, Action::AddContract { terms, .. })) => {
            (in_batch(row, "delivery"), format!("\"{}\"", terms.delivery))
        }
        _ => return ApiError::NotAdopted,
    };
    let expected = format!("none, because {}", ApiError::NotAdopted);
    ApiError::RefusedRow {
        row: Box::new(ApiError::invalid(field, got, expected)),
        refused: Box::new(ApiError::NotAdopted),
    }
}

fn bad_row(ledger: &Ledger, action: &Action, refusal: &Refusal) -> Option<BadRow> {
    let is_refused = |name: &str| matches!(refusal, Refusal::OutOfRange { figure } if figure == name);
    let figure = |row, field, figure: i64| {
        let expected = format!("a number from -{MAX_SETTLEMENT} to {MAX_SETTLEMENT}");
        (is_refused(field) && ledger::model::settlement::beyond(figure))
            .then(|| (row, field, figure.to_string(), expected))
    };
    // An epoch is at fault only if its own rules give this refusal. A total with `flow` may be refused for the cluster's rules instead.
    let older = |row, epoch: Epoch| {
        let expected = "an epoch not sealed under older rules, which don't support totals; use balancing.addSettlement for this one";
        let is_older = ledger.check_totals(epoch).is_err_and(|older| older == *refusal);
        is_older.then(|| (row, "epoch", epoch.to_string(), expected.to_owned()))
    };
    let root = |row| {
        let expected = "a meter other than the root, which all assets balance against";
        (
            row,
            "meterId",
            format!("{:?}", ROOT.as_str()),
            expected.to_owned(),
        )
    };
    let flow = match action {
        Action::SetTotals { .. } | Action::SetMarkedTotals { .. } | Action::SetRosterTotals { .. } => "drawn",
        _ => "consumption",
    };
    match action {
        Action::Settle { settlements }
        | Action::SetTotals { totals: settlements }
        | Action::SetMarkedTotals {
            totals: settlements, ..
        } => settlements.iter().enumerate().find_map(|(row, settlement)| {
            if *refusal == (Refusal::RootIsNoMeter {}) {
                return (settlement.meter == *ROOT).then(|| root(row));
            }
            older(row, settlement.epoch)
                .or_else(|| figure(row, flow, settlement.consumption.get()))
                .or_else(|| figure(row, "co2eq", settlement.co2eq.get()))
        }),
        Action::UpdateReading { time, .. } if is_refused("time") => {
            let got = time.map_or_else(|| "not given".to_owned(), |time| time.to_string());
            let expected = if time.is_some_and(|time| time > ledger.now().plus(AHEAD_MS)) {
                format!("at most a day after the ledger's time, which is {}", ledger.now())
            } else {
                // Only a signed reading gets here: the unsigned route bridges the gap in stages.
                format!("at most {MOST_EPOCHS} epochs after the last reading; send readings in between first")
            };
            Some((0, "time", got, expected))
        }
        Action::UpdateReading { reading, .. } if is_refused("reading") => {
            let expected = format!("at most {MAX_SETTLEMENT} above the previous reading");
            Some((0, "reading", reading.to_string(), expected))
        }
        Action::UpdateReading { .. } => Some(root(0)),
        Action::SettleRoster { batch } | Action::SetRosterTotals { batch } => {
            let meters = ledger.roster(&batch.roster)?.len();
            if let Some(invalid) = older(0, batch.epoch) {
                return Some(invalid);
            }
            batch.rows.iter().enumerate().find_map(|(row, settlement)| {
                if is_refused("place") {
                    let expected =
                        format!("a place in the roster, which has {meters} meters, counted from 0");
                    let place = settlement.place;
                    return (place as usize >= meters).then(|| (row, "place", place.to_string(), expected));
                }
                figure(row, flow, settlement.consumption).or_else(|| figure(row, "co2eq", settlement.co2eq))
            })
        }
        _ => None,
    }
}

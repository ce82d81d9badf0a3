//! Finds the row of a batch that caused a refusal. The ledger refuses a batch as a whole and gives the reason
//! but not the row, which a client that sent thousands of settlements needs.

use ledger::base::units::MAX_SETTLEMENT;
use ledger::model::reading::{AHEAD_MS, MOST_EPOCHS};
use ledger::{Action, Epoch, Ledger, ROOT, Refusal, Settlement, Timestamp};

use super::error::ApiError;
use crate::backend::Backend;

/// The field of a row that caused a refusal.
struct BadRow {
    row: usize,
    field: &'static str,
    got: String,
    expected: String,
}

/// The name of a field in a row of a batch.
pub(crate) fn in_batch(row: usize, field: &str) -> String {
    format!("[{row}].{field}")
}

/// The name of a field in a single-row request.
pub(crate) fn single(_: usize, field: &str) -> String {
    field.to_owned()
}

/// Adds the location of the error to a refusal. `action` is the refused action, parsed again from the
/// request.
pub(crate) fn locate(
    error: ApiError,
    backend: &dyn Backend,
    field_name: fn(usize, &str) -> String,
    action: impl FnOnce() -> Option<Action>,
) -> ApiError {
    let ApiError::Refused {
        refusal:
            refusal @ (Refusal::OutOfRange { .. } | Refusal::RootIsNoMeter {} | Refusal::RulesTooOld { .. }),
        ..
    } = &error
    else {
        return error;
    };
    let Some(bad) = action().and_then(|action| bad_row(&backend.query(), &action, refusal)) else {
        return error;
    };

    ApiError::RefusedRow {
        row: Box::new(ApiError::invalid(
            field_name(bad.row, bad.field),
            bad.got,
            bad.expected,
        )),
        refused: Box::new(error),
    }
}

/// The error for an action that needs newer rules. For an asset or contract batch it names the first item
/// that does.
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

/// The first row of an action that explains its refusal. A meter reading counts as row 0.
fn bad_row(ledger: &Ledger, action: &Action, refusal: &Refusal) -> Option<BadRow> {
    let energy_field = match action {
        Action::SetTotals { .. } | Action::SetMarkedTotals { .. } | Action::SetRosterTotals { .. } => "drawn",
        _ => "consumption",
    };
    let search = RowSearch {
        ledger,
        refusal,
        energy_field,
    };

    match action {
        Action::Settle { settlements }
        | Action::SetTotals { totals: settlements }
        | Action::SetMarkedTotals {
            totals: settlements, ..
        } => {
            let mut rows = settlements.iter().enumerate();
            rows.find_map(|(row, settlement)| search.bad_settlement(row, settlement))
        }
        Action::SettleRoster { batch } | Action::SetRosterTotals { batch } => {
            let meter_count = ledger.roster(&batch.roster)?.len();
            if let Some(bad) = search.bad_epoch(0, batch.epoch) {
                return Some(bad);
            }

            batch.rows.iter().enumerate().find_map(|(row, settlement)| {
                if search.is_out_of_range("place") {
                    return bad_place(row, settlement.place as usize, meter_count);
                }
                search
                    .bad_figure(row, energy_field, settlement.consumption)
                    .or_else(|| search.bad_figure(row, "co2eq", settlement.co2eq))
            })
        }
        Action::UpdateReading { time, .. } if search.is_out_of_range("time") => {
            Some(bad_reading_time(ledger, *time))
        }
        Action::UpdateReading { reading, .. } if search.is_out_of_range("reading") => Some(BadRow {
            row: 0,
            field: "reading",
            got: reading.to_string(),
            expected: format!("at most {MAX_SETTLEMENT} above the previous reading"),
        }),
        Action::UpdateReading { .. } => Some(root_as_meter(0)),
        _ => None,
    }
}

/// Tests rows against the reason that the ledger gave for its refusal.
struct RowSearch<'a> {
    ledger: &'a Ledger,
    refusal: &'a Refusal,
    /// What the action calls a row's energy.
    energy_field: &'static str,
}

impl RowSearch<'_> {
    fn is_out_of_range(&self, field: &str) -> bool {
        matches!(self.refusal, Refusal::OutOfRange { figure } if figure == field)
    }

    fn bad_settlement(&self, row: usize, settlement: &Settlement) -> Option<BadRow> {
        if matches!(self.refusal, Refusal::RootIsNoMeter {}) {
            return (settlement.meter == *ROOT).then(|| root_as_meter(row));
        }
        self.bad_epoch(row, settlement.epoch)
            .or_else(|| self.bad_figure(row, self.energy_field, settlement.consumption.get()))
            .or_else(|| self.bad_figure(row, "co2eq", settlement.co2eq.get()))
    }

    fn bad_figure(&self, row: usize, field: &'static str, figure: i64) -> Option<BadRow> {
        if !self.is_out_of_range(field) || !ledger::model::settlement::beyond(figure) {
            return None;
        }
        Some(BadRow {
            row,
            field,
            got: figure.to_string(),
            expected: format!("a number from -{MAX_SETTLEMENT} to {MAX_SETTLEMENT}"),
        })
    }

    /// An epoch is at fault only if its own rules give this refusal. A total with `flow` may be refused for
    /// the cluster's rules instead.
    fn bad_epoch(&self, row: usize, epoch: Epoch) -> Option<BadRow> {
        let refusal_of_epoch = self.ledger.check_totals(epoch).err()?;
        if refusal_of_epoch != *self.refusal {
            return None;
        }

        let expected = "an epoch not sealed under older rules, which don't support totals; use balancing.addSettlement for this one";
        Some(BadRow {
            row,
            field: "epoch",
            got: epoch.to_string(),
            expected: expected.to_owned(),
        })
    }
}

fn bad_place(row: usize, place: usize, meter_count: usize) -> Option<BadRow> {
    if place < meter_count {
        return None;
    }
    Some(BadRow {
        row,
        field: "place",
        got: place.to_string(),
        expected: format!("a place in the roster, which has {meter_count} meters, counted from 0"),
    })
}

/// A reading's time is too far ahead of the ledger's time, or of the last reading (docs/internals/rules.md,
/// "Meter readings").
fn bad_reading_time(ledger: &Ledger, time: Option<Timestamp>) -> BadRow {
    let expected = if time.is_some_and(|time| time > ledger.now().plus(AHEAD_MS)) {
        format!("at most a day after the ledger's time, which is {}", ledger.now())
    } else {
        // Only a signed reading gets here: the unsigned route bridges the gap in stages.
        format!("at most {MOST_EPOCHS} epochs after the last reading; send readings in between first")
    };
    BadRow {
        row: 0,
        field: "time",
        got: time.map_or_else(|| "not given".to_owned(), |time| time.to_string()),
        expected,
    }
}

fn root_as_meter(row: usize) -> BadRow {
    BadRow {
        row,
        field: "meterId",
        got: format!("{:?}", ROOT.as_str()),
        expected: "a meter other than the root, which all assets balance against".to_owned(),
    }
}

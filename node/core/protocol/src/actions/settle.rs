//! The actions that book metered values and register rosters.

use ledger::base::canonical::Canonical;
use ledger::model::flow::Flow;
use ledger::{Action, GramsCo2, RosterBatch, Settlement};

use crate::input::parse::{self, LAST_EPOCH, list, whole};
use crate::input::{Input, InputError, Params};

/// A settlement, or a total with its mark.
type Item = (Settlement, Option<Flow>);

/// Parses a settlement. `energy` names the parameter that holds the watt-hours.
fn settlement(params: &Params, energy: &'static str) -> Result<Settlement, InputError> {
    Ok(Settlement {
        meter: params.required("meterId", parse::asset)?,
        epoch: params.settled_epoch()?,
        consumption: params.required(energy, parse::signed_energy)?,
        label: params.required("label", parse::label)?,
        co2eq: params.optional("co2eq", parse::co2)?.unwrap_or(GramsCo2::ZERO),
        autoseal: None,
    })
}

fn with_autoseal(params: &Params) -> Result<Item, InputError> {
    let mut settlement = settlement(params, "consumption")?;
    let autoseal = params.optional("autoseal", whole(0, LAST_EPOCH))?;
    settlement.autoseal = autoseal.map(i64::unsigned_abs);
    Ok((settlement, None))
}

fn with_flow(params: &Params) -> Result<Item, InputError> {
    let total = settlement(params, "drawn")?;
    match params.optional("flow", parse::word(Flow::ALL, Flow::as_str))? {
        Some(flow) if !flow.allows(total.consumption) => Err(params.invalid(
            "drawn",
            "at least 0 with the flow `drawn`, and at most 0 with the flow `fed_in`",
        )),
        flow => Ok((total, flow)),
    }
}

/// How settlements are booked.
#[derive(Clone, Copy)]
pub struct Mode {
    /// Parses one settlement.
    read: fn(&Params) -> Result<Item, InputError>,
    /// Builds the action for settlements that name their meters.
    listed: fn(Vec<Settlement>, Vec<Option<Flow>>) -> Action,
    packed: fn(RosterBatch) -> Action,
}

/// Adds the values to the existing totals.
pub const ADD: Mode = Mode {
    read: with_autoseal,
    listed: |settlements, _| Action::Settle { settlements },
    packed: |batch| Action::SettleRoster { batch },
};

/// Replaces the existing totals.
pub const SET: Mode = Mode {
    read: with_flow,
    listed: |totals, flows| {
        if flows.iter().any(Option::is_some) {
            Action::SetMarkedTotals { totals, flows }
        } else {
            Action::SetTotals { totals }
        }
    },
    packed: |batch| Action::SetRosterTotals { batch },
};

/// Parses a single settlement or total.
pub fn single(input: &Input, mode: Mode) -> Result<Action, InputError> {
    let (settlement, flow) = (mode.read)(&input.params)?;
    Ok((mode.listed)(vec![settlement], vec![flow]))
}

/// Parses the submitted batch from any supported encoding.
pub fn batch(input: &Input, mode: Mode) -> Result<Action, InputError> {
    if let Some(bytes) = &input.bytes {
        return Ok((mode.packed)(packed(bytes, input.limits.batch)?));
    }
    if let Some((settlements, flows)) = &input.settlements {
        return Ok((mode.listed)(settlements.clone(), flows.clone()));
    }
    let items = input.items("settlements", |_, params| (mode.read)(params))?;
    let (settlements, flows) = items.into_iter().unzip();
    Ok((mode.listed)(settlements, flows))
}

fn packed(bytes: &[u8], limit: usize) -> Result<RosterBatch, InputError> {
    let batch = RosterBatch::from_bytes(bytes).map_err(|error| InputError::invalid_bytes("body", bytes, format!(
            "a packed batch: roster (32 bytes), epoch (8), label (2 + n), number of rows (4), 20 bytes a row ({error})"
        )))?;
    match batch.rows.len() {
        count if count > limit => Err(InputError::BatchTooLarge { count, limit }),
        _ => Ok(batch),
    }
}

/// The action of `balancing.addRoster`.
pub fn roster(input: &Input) -> Result<Action, InputError> {
    let meters = input
        .params
        .required("meters", list("a list of meters' ids", parse::asset))?;
    if meters.is_empty() {
        return Err(InputError::missing("meters", "at least one meter"));
    }
    Ok(Action::AddRoster {
        meters: meters.into(),
    })
}

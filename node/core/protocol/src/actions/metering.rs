//! The actions on meters' registers.

use ledger::Action;

use crate::input::{Input, InputError, epochs, parse};

/// The action of `metering.updateReading`.
pub fn reading(input: &Input) -> Result<Action, InputError> {
    let params = &input.params;
    Ok(Action::UpdateReading {
        meter: params.required("meterId", parse::asset)?,
        time: params.optional("time", epochs::moment)?,
        reading: params.required("reading", parse::energy)?,
        stage: false,
    })
}

/// The action of `metering.exchange`.
pub fn exchange(input: &Input) -> Result<Action, InputError> {
    let params = &input.params;
    Ok(Action::ExchangeMeter {
        meter: params.required("meterId", parse::asset)?,
        time: params.optional("time", epochs::moment)?,
        reading: params.required("reading", parse::energy)?,
    })
}

/// The action of `metering.setDirection`.
pub fn set_direction(input: &Input) -> Result<Action, InputError> {
    let direction = parse::word(&[false, true], |fed_in| if fed_in { "fed_in" } else { "drawn" });
    Ok(Action::SetMeterDirection {
        meter: input.params.required("meterId", parse::asset)?,
        fed_in: input.params.required("direction", direction)?,
    })
}

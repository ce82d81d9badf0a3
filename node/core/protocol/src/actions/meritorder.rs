//! The action that sets a merit order.

use ledger::{Action, ContractId};

use crate::input::parse::{self, ParseError, list};
use crate::input::{Input, InputError, Json};

/// Reads a contract's id. EAF's clients send whole contracts.
fn named(json: &Json) -> Result<ContractId, ParseError> {
    const WHAT: &str = "a contract id, or a contract with its `contractId`";
    match json {
        Json::Object(fields) => match fields.get("contractId") {
            Some(id) => parse::contract(id),
            None => Err(ParseError::Expected(WHAT.to_owned())),
        },
        Json::Text(_) | Json::Number(_) => parse::contract(json),
        _ => Err(ParseError::Expected(WHAT.to_owned())),
    }
}

/// The action of `meritorder.set`.
pub fn set(input: &Input) -> Result<Action, InputError> {
    let asset = input.params.required("assetId", parse::asset)?;
    let contracts = input
        .params
        .required("mol", list("a list of contracts or contract ids", named))?;
    let action = match input.params.valid_from()? {
        None => Action::SetMeritOrder { asset, contracts },
        Some(valid_from) => Action::SetMeritOrderFrom {
            asset,
            contracts,
            valid_from,
        },
    };
    Ok(action)
}

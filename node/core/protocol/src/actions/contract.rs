//! The actions that create contracts and change their status or terms.

use ledger::base::units::MAX_FIGURE;
use ledger::crypto::digest::digest;
use ledger::crypto::jws::base64url;
use ledger::model::contract::ppa::Replacement;
use ledger::model::contract::{
    Change, ContractId, Delivery, Direction, LAST_PRIORITY, POOL_PRIORITY, Status, Terms,
};
use ledger::{Action, NewContract, Nonce, Wh};

use crate::input::nonce::half;
use crate::input::parse::{self, rounded, whole, word};
use crate::input::{Input, InputError, Params};

const DELIVERIES: &[Delivery] = &[
    Delivery::AsAvailable,
    Delivery::Matched,
    Delivery::Firm,
    Delivery::Shared { share: None },
];

/// Parses a contract. `id_seed` is called if it needs a generated id.
fn read_contract(params: &Params, id_seed: impl FnOnce() -> Vec<u8>) -> Result<NewContract, InputError> {
    let words = word(Status::ALL, Status::as_str);
    let valid_from = params.valid_from()?;
    let valid_until = params.valid_until()?;
    if matches!((valid_from, valid_until), (Some(first), Some(last)) if first > last) {
        return Err(params.invalid("valid_until", "an epoch not before valid_from"));
    }
    params.optional("balanced", rounded(0, 0))?;
    let terms = Terms {
        id: match params.optional("contractId", parse::contract)? {
            Some(id) => id,
            None => generate_id(params, &id_seed())?,
        },
        asset: params.required("assetId", parse::asset)?,
        partner: params.required("partnerId", parse::asset)?,
        direction: params.required("direction", word(Direction::ALL, Direction::as_str))?,
        delivery: delivery(params)?,
        energy: params.required("energy", parse::energy)?,
        load_min: params.optional("load_min", parse::energy)?.unwrap_or(Wh::ZERO),
        load_max: params.optional("load_max", parse::energy)?,
        energy_total: params.optional("energy_total", parse::energy)?,
        valid_from,
        valid_until,
        price: params.optional("price", parse::money)?.unwrap_or_default(),
    };
    let is_shared = matches!(terms.delivery, Delivery::Shared { .. });
    Ok(NewContract {
        terms,
        status: params.optional("status", words)?.unwrap_or(Status::Active),
        priority: params
            .optional("priority", |json| match json.as_text() {
                Some("last") => Ok(LAST_PRIORITY),
                Some("pool") if is_shared => Ok(POOL_PRIORITY),
                Some("pool") => Err(parse::ParseError::Expected(
                    "a number or `last`, because only the delivery `shared` has pools".to_owned(),
                )),
                _ => whole(-MAX_FIGURE, MAX_FIGURE)(json),
            })?
            .unwrap_or(1),
    })
}

/// Returns the seed of generated ids. It must be the same for a retry, or the ledger would see a different
/// action.
pub type IdNonce<'a> = &'a dyn Fn() -> Nonce;

/// The action of `contract.add`.
pub fn add(input: &Input, nonce: IdNonce) -> Result<Action, InputError> {
    Ok(read_contract(&input.params, || nonce().to_vec())?.into())
}

/// The action of `contract.addMany`.
pub fn add_many(input: &Input, nonce: IdNonce) -> Result<Action, InputError> {
    let nonce = nonce();
    let contracts = input.items("contracts", |position, params| {
        let contract = read_contract(params, || [&nonce[..], &(position as u64).to_be_bytes()].concat())?;
        if contract.priority == POOL_PRIORITY {
            return Err(params.invalid(
                "priority",
                "a number or `last`; for `pool`, add each contract with contract.add",
            ));
        }
        Ok(contract)
    })?;
    Ok(Action::AddContracts { contracts })
}

/// The action of `contract.propose`.
pub fn propose(input: &Input, nonce: IdNonce) -> Result<Action, InputError> {
    let params = &input.params;
    params.optional("status", word(&[Status::Proposed], Status::as_str))?;
    let NewContract { terms, priority, .. } = read_contract(params, || nonce().to_vec())?;
    let notice = params.optional("notice", whole(0, parse::LAST_EPOCH))?;
    Ok(Action::ProposeContract {
        terms,
        priority,
        notice: notice.map_or(0, i64::unsigned_abs),
    })
}

/// Parses the delivery mode and share.
fn delivery(params: &Params) -> Result<Delivery, InputError> {
    let delivery = params.optional("delivery", word(DELIVERIES, Delivery::as_str))?;
    let share = params.optional("share", parse::share)?;
    match (delivery.unwrap_or(Delivery::AsAvailable), share) {
        (Delivery::Shared { .. }, share) => Ok(Delivery::Shared { share }),
        (other, Some(_)) => Err(params.invalid(
            "share",
            format_args!("none, because the delivery is `{other}`: only `shared` has shares"),
        )),
        (other, None) => Ok(other),
    }
}

/// Generates a contract id of 16 URL-safe characters.
fn generate_id(params: &Params, seed: &[u8]) -> Result<ContractId, InputError> {
    let id = base64url(&half(&digest("contract-id", seed))[..12]);
    ContractId::try_from(id.as_str()).map_err(|what| params.invalid("contractId", what))
}

/// The action of `contract.confirm`.
pub fn confirm(input: &Input) -> Result<Action, InputError> {
    let params = &input.params;
    let Some(terms) = params.optional("terms", parse::digest)? else {
        return read_change(input, Change::Confirm);
    };
    if params.valid_from()?.is_some() {
        return Err(params.invalid(
            "valid_from",
            "none, because the `terms` say when the contract begins",
        ));
    }
    let contract = params.required("contractId", parse::contract)?;
    Ok(Action::ConfirmContract { contract, terms })
}

/// The action of `contract.suspend`.
pub fn suspend(input: &Input) -> Result<Action, InputError> {
    read_change(input, Change::Suspend)
}

/// The action of `contract.activate`.
pub fn activate(input: &Input) -> Result<Action, InputError> {
    read_change(input, Change::Activate)
}

/// The action of `contract.cancel`.
pub fn cancel(input: &Input) -> Result<Action, InputError> {
    read_change(input, Change::Cancel)
}

/// The action of `contract.replace`.
pub fn replace(input: &Input) -> Result<Action, InputError> {
    let params = &input.params;
    let replacement = Replacement {
        contract: params.required("contractId", parse::contract)?,
        new_id: params.required("newId", parse::contract)?,
        price: params.required("price", parse::money)?,
        energy: params.required("energy", parse::energy)?,
        valid_from: params.valid_from()?,
        drop_later: params.optional("drop_later", parse::flag)?.unwrap_or(false),
    };
    Ok(Action::ReplaceContract { replacement })
}

fn read_change(input: &Input, change: Change) -> Result<Action, InputError> {
    let contract = input.params.required("contractId", parse::contract)?;
    Ok(match input.params.valid_from()? {
        None => Action::ChangeContract { contract, change },
        Some(valid_from) => Action::ChangeContractFrom {
            contract,
            change,
            valid_from,
        },
    })
}

//! The merit order: an asset's contracts in the order they are served.

use ledger::Action;
use ledger::model::contract::ContractId;
use protocol::response::books::contract::Contract;

use crate::api::http::paging::{LIMIT, OFFSET};
use crate::api::http::parse::{self, ParseError, list};
use crate::api::http::request::require_asset;
use crate::api::http::spec::{ASSET, EPOCH, ReadScope, VALID_FROM, required, schema};
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Input, Json, Page, Route};
use crate::api::wire::{self, outcome};

pub(crate) const ROUTES: &[Route] = &[
    Route {
        name: "meritorder.get",
        scope: ReadScope::Asset,
        about: "An asset's own contracts in the order they are served, whatever their status.",
        params: &[ASSET, EPOCH, OFFSET, LIMIT],
        response: schema::of::<Vec<Contract>>,
        handler: |request| Box::pin(get(request)),
        ..Route::READ
    },
    Route {
        name: "meritorder.set",
        about: "Gives the listed contracts of an asset the priorities 1, 2, 3…; contracts not listed keep theirs.",
        params: &[
            ASSET,
            required(
                "mol",
                r#"{"type":"array","items":{"oneOf":[{"type":"string"},{"type":"object","required":["contractId"],"properties":{"contractId":{"type":"string"}}}]}}"#,
                "contracts, or their ids, in the order wanted",
            ),
            VALID_FROM,
        ],
        response: schema::of::<Vec<Contract>>,
        refusals: &[
            "unknown_contract",
            "foreign_contract",
            "repeated_contract",
            "rules_too_old",
        ],
        to_action: Some(set),
        handler: |request| Box::pin(outcome::write(request, set)),
        ..Route::WRITE
    },
];

async fn get(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let asset = request.params.required("assetId", parse::asset)?;
    let page = Page::from_params(&request.params)?;
    let epoch = request.params.terms_of()?;
    require_asset(&request.ledger(), &asset)?;
    let epoch = epoch.unwrap_or_else(|| request.ledger().epoch_now());
    let order = request.ledger_at(epoch).await?.order_in(epoch);
    Ok(ApiResponse::streamed(0, move |out| {
        let contracts = request.ledger().list_contracts_of(&asset).by_rank(order);
        out.list(page, contracts.len(), move |out, place| {
            out.item(&wire::listed(&contracts, place, epoch));
        })
    }))
}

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

fn set(input: &Input) -> Result<Action, ApiError> {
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

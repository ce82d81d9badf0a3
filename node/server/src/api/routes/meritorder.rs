//! The merit order: an asset's contracts in the order they are served.

use ledger::Action;
use ledger::model::contract::ContractId;

use super::answer::Answer;
use super::call::{Call, known};
use super::error::Fault;
use super::json::Json;
use super::paging::{LIMIT, OFFSET, Page};
use super::params::{self, Wrong, list};
use super::route::{Access, Body, EPOCH, Methods, Route, VALID_FROM, required, schema};
use super::{outcome, wire};

const ANSWER: &str = r##"{"type":"array","items":{"$ref":"#/components/schemas/Contract"}}"##;

pub(crate) const ROUTES: &[Route] = &[
    Route {
        name: "meritorder.get",
        methods: Methods::GetPost,
        access: Access::Read,
        body: Body::Fields,
        about: "An asset's own contracts in the order they are served, whatever their status.",
        params: &[required("assetId", schema::ID, "the asset"), EPOCH, OFFSET, LIMIT],
        answer: ANSWER,
        refusals: &[],
        handler: |call| Box::pin(get(call)),
    },
    Route {
        name: "meritorder.set",
        methods: Methods::Post,
        access: Access::Write,
        body: Body::Fields,
        about: "Gives the listed contracts of an asset the priorities 1, 2, 3…; contracts not listed keep theirs.",
        params: &[
            required("assetId", schema::ID, "the asset"),
            required(
                "mol",
                r#"{"type":"array","items":{"oneOf":[{"type":"string"},{"type":"object","required":["contractId"],"properties":{"contractId":{"type":"string"}}}]}}"#,
                "contracts, or their ids, in the order wanted",
            ),
            VALID_FROM,
        ],
        answer: ANSWER,
        refusals: &[
            "unknown_contract",
            "foreign_contract",
            "repeated_contract",
            "rules_too_old",
        ],
        handler: |call| Box::pin(set(call)),
    },
];

async fn get(call: Call) -> Result<Answer, Fault> {
    let asset = call.params.required("assetId", params::asset)?;
    let page = Page::asked(&call.params)?;
    let epoch = call.params.terms_of()?;
    known(&call.ledger(), &asset)?;
    let epoch = epoch.unwrap_or_else(|| call.ledger().epoch_now());
    let order = call.ledger_at(epoch).await?.order_in(epoch);
    Ok(Answer::written(0, move |out| {
        let contracts = call.ledger().list_contracts_of(&asset).by_rank(order);
        out.list(page, contracts.len(), move |out, place| {
            out.item(&wire::listed(&contracts, place, epoch));
        })
    }))
}

/// EAF's clients send whole contracts; what counts is which.
fn named(json: &Json) -> Result<ContractId, Wrong> {
    const WHAT: &str = "a contract id, or a contract with its `contractId`";
    match json {
        Json::Object(fields) => match fields.get("contractId") {
            Some(id) => params::contract(id),
            None => Err(Wrong::Expected(WHAT.to_owned())),
        },
        Json::Text(_) | Json::Number(_) => params::contract(json),
        _ => Err(Wrong::Expected(WHAT.to_owned())),
    }
}

async fn set(call: Call) -> Result<Answer, Fault> {
    let asset = call.params.required("assetId", params::asset)?;
    let contracts = call
        .params
        .required("mol", list("a list of contracts or contract ids", named))?;
    let action = match call.params.valid_from()? {
        None => Action::SetMeritOrder { asset, contracts },
        Some(valid_from) => Action::SetMeritOrderFrom {
            asset,
            contracts,
            valid_from,
        },
    };
    let receipt = call.submit(action).await?;
    outcome::answer(&call, receipt).await
}

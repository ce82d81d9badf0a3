//! Contracts: `contract.add`, `.get`, `.list`, and the status changes.

use ledger::model::contract::{Contract, Delivery, Direction, Record, Status};
use ledger::query::listing::Listing;
use ledger::{Action, Outcome, Refusal};
use protocol::actions::contract::{IdNonce, activate, add, add_many, cancel, confirm, propose, suspend};
use protocol::request;
use protocol::response::books::contract::WrittenContract;
use protocol::response::books::write::AcceptedContracts;

use crate::api::http::parse::{self, word};
use crate::api::http::spec::ReadScope;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Input, InputError, Page, Route};
use crate::api::reader::Part;
use crate::api::wire::{self, outcome};
use crate::backend::Receipt;

/// The maximum number of contracts per response.
const LIMIT: usize = 10_000;

const ADD_REFUSALS: &[&str] = &[
    "contract_exists",
    "same_party",
    "root_is_no_party",
    "rules_too_old",
];

const CHANGE_REFUSALS: &[&str] = &["unknown_contract", "contract_status", "rules_too_old"];

pub(crate) const ROUTES: &[Route] = &[
    Route::new::<request::contract::Add>(|request| Box::pin(create(request, add))).refusals(ADD_REFUSALS),
    Route::new::<request::contract::Propose>(|request| Box::pin(create(request, propose))).refusals(&[
        "contract_exists",
        "same_party",
        "root_is_no_party",
        "rules_too_old",
        "member_too_old",
        "member_version_unknown",
    ]),
    Route::new::<request::contract::AddMany>(|request| Box::pin(create(request, add_many)))
        .refusals(ADD_REFUSALS),
    Route::new::<request::contract::Get>(|request| Box::pin(get(request)))
        .scope(ReadScope::Contract)
        .refusals(&["unknown_contract"]),
    Route::new::<request::contract::List>(|request| Box::pin(list(request))).scope(ReadScope::Filtered),
    Route::new::<request::contract::Confirm>(|request| Box::pin(outcome::write(request, confirm))).refusals(
        &[
            "unknown_contract",
            "contract_status",
            "rules_too_old",
            "terms_differ",
            "proposal_lapsed",
            "undisclosed_supply",
            "member_too_old",
            "member_version_unknown",
        ],
    ),
    Route::new::<request::contract::Suspend>(|request| Box::pin(outcome::write(request, suspend)))
        .refusals(CHANGE_REFUSALS),
    Route::new::<request::contract::Activate>(|request| Box::pin(outcome::write(request, activate)))
        .refusals(CHANGE_REFUSALS),
    Route::new::<request::contract::Cancel>(|request| Box::pin(outcome::write(request, cancel)))
        .refusals(CHANGE_REFUSALS),
];

async fn create(
    request: ApiRequest,
    to_action: fn(&Input, IdNonce) -> Result<Action, InputError>,
) -> Result<ApiResponse, ApiError> {
    let action = to_action(&request, &|| {
        request.nonce.unwrap_or_else(|| request.backend.nonce())
    })?;
    let ids = new_ids(&action);
    created(&request, request.submit(action).await?, ids).await
}

/// The ids of the contracts that an action creates. The ledger remembers only a batch's count.
pub(super) fn new_ids(action: &Action) -> Vec<String> {
    match action {
        Action::AddContract { terms, .. } | Action::ProposeContract { terms, .. } => {
            vec![terms.id.to_string()]
        }
        Action::AddContracts { contracts } => {
            contracts.iter().map(|item| item.terms.id.to_string()).collect()
        }
        _ => Vec::new(),
    }
}

/// The response to an action that creates the contracts with these ids.
pub(super) async fn created(
    request: &ApiRequest,
    receipt: Receipt,
    contract_ids: Vec<String>,
) -> Result<ApiResponse, ApiError> {
    let response = match &receipt.outcome {
        &Outcome::Batch { index, count } => ApiResponse::json(AcceptedContracts {
            index,
            accepted: count,
            contract_ids,
        }),
        Outcome::Contract { index, contract } | Outcome::ContractFrom { index, contract, .. } => {
            let ledger = request.ledger();
            ApiResponse::json(WrittenContract {
                fields: wire::contract_fields(contract, None),
                index: *index,
                note: note(contract, ledger.list_contracts_of(&contract.terms.partner)),
                offer: wire::offer(&ledger, &contract.terms),
            })
        }
        _ => return outcome::response(request, receipt).await,
    };
    Ok(response.at(Some(receipt.now)))
}

/// Warnings for the client that created this contract; `partners` are the partner's own contracts.
fn note(made: &Contract, partners: Listing<Record>) -> Option<String> {
    let (terms, mut notes) = (&made.terms, Vec::new());
    if (terms.direction, terms.delivery) == (Direction::To, Delivery::AsAvailable) {
        notes.push(format!(
            "`{}` receives and pays for all available energy, regardless of its need; with the delivery `matched` it gets only what it needs",
            terms.partner
        ));
    }
    let same = partners.only(|record| {
        let other: &Contract = record.as_ref();
        other.terms.partner == terms.asset
            && other.terms.direction != terms.direction
            && other.status != Status::Cancelled
    });
    if !same.is_empty() {
        let other: &Contract = same.at(0).as_ref();
        notes.push(format!(
            "`{}` already has a contract for the same flow, `{}`: both are served; cancel one if they are duplicates",
            terms.partner, other.terms.id
        ));
    }
    (!notes.is_empty()).then(|| notes.join(". "))
}

async fn get(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let id = request.params.required("contractId", parse::contract)?;
    let epoch = request.params.terms_of()?;
    let ledger = request.ledger();
    match ledger.contract_in(&id, epoch.unwrap_or_else(|| ledger.epoch_now())) {
        Some(contract) => Ok(ApiResponse::json(wire::disclosed(&ledger, &contract))),
        None => Err(Refusal::UnknownContract { contract: id }.into()),
    }
}

async fn list(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let params = &request.params;
    let asset = params.optional("assetId", parse::asset)?;
    let partner = params.optional("partnerId", parse::asset)?;
    let status = params.optional("status", word(Status::ALL, Status::as_str))?;
    let epoch = params.terms_of()?;
    let page = Page::within(params, 1000, LIMIT)?;
    Ok(ApiResponse::streamed(LIMIT, move |out| {
        let (contracts, epoch, readable) = {
            let ledger = request.ledger();
            (
                ledger.list_contracts(),
                epoch.unwrap_or_else(|| ledger.epoch_now()),
                request.reader.readable(&ledger, Part::Whole),
            )
        };
        let found = contracts.only(|record| {
            let terms = &AsRef::<Contract>::as_ref(record).terms;
            asset.as_ref().is_none_or(|asset| terms.asset == *asset)
                && partner.as_ref().is_none_or(|partner| terms.partner == *partner)
                && status.is_none_or(|status| record.status_in(epoch) == status)
                && (readable.has(&terms.asset) || readable.has(&terms.partner))
        });
        out.list(page, found.len(), move |out, place| {
            let contract = found.at(place).as_of(epoch);
            let shown = serde_json::json!(wire::offered(&request.ledger(), &contract));
            out.item(&shown);
        })
    }))
}

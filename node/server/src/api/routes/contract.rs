//! Contracts: `contract.add`, `.get`, `.list`, and what a party can do to one.

use ledger::base::units::MAX_FIGURE;
use ledger::crypto::digest::digest;
use ledger::crypto::jws::base64url;
use ledger::model::contract::{Change, Contract, ContractId, Delivery, Direction, Record, Status, Terms};
use ledger::query::listing::Listing;
use ledger::{Action, Outcome, Refusal, Wh};

use crate::api::http::paging::OFFSET;
use crate::api::http::params::Params;
use crate::api::http::parse::{self, rounded, whole, word};
use crate::api::http::request::half;
use crate::api::http::route::Handler;
use crate::api::http::spec::{EPOCH, Param, VALID_FROM, limit_param, optional, required, schema};
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Page, Route};
use crate::api::wire::{self, outcome};

/// Contracts in one answer.
const LIMIT: usize = 10_000;
const DIRECTION: &str = r#"{"type":"string","enum":["to","from"]}"#;
const STATUS: &str = r#"{"type":"string","enum":["proposed","active","suspended","cancelled"]}"#;
const DELIVERY: &str = r#"{"type":"string","enum":["as_available","matched","firm","shared"]}"#;
const DELIVERIES: &[Delivery] = &[
    Delivery::AsAvailable,
    Delivery::Matched,
    Delivery::Firm,
    Delivery::Shared { share: None },
];

const CONTRACT: &[Param] = &[required("contractId", schema::ID, "the contract"), VALID_FROM];

const fn change(name: &'static str, about: &'static str, handler: Handler) -> Route {
    Route {
        name,
        about,
        params: CONTRACT,
        response: schema::of::<wire::WrittenContract>,
        refusals: &["unknown_contract", "contract_status", "rules_too_old"],
        handler,
        ..Route::WRITE
    }
}

pub(crate) const ROUTES: &[Route] = &[
    Route {
        name: "contract.add",
        about: "Makes a contract (PPA) between an asset, whose sealing serves it, and a partner.",
        params: &[
            required("assetId", schema::ID, "the owner"),
            required("partnerId", schema::ID, "the other party"),
            required("direction", DIRECTION, "`to`: the owner sells; `from`: it buys"),
            required("energy", schema::ENERGY, "at most this much in an epoch, in Wh"),
            optional("contractId", schema::ID, "its name; made if not given"),
            optional("status", STATUS, "`active` if not given"),
            optional(
                "priority",
                schema::SIGNED,
                "its place in the merit order, the lowest first; 1 if not given",
            ),
            optional(
                "delivery",
                DELIVERY,
                "how the quantity is found; `as_available` if not given",
            ),
            optional(
                "share",
                r#"{"type":"number","exclusiveMinimum":0,"maximum":1}"#,
                "of `shared`: this part of what there is, up to 1 with six decimals; by need if not given",
            ),
            optional(
                "load_min",
                schema::ENERGY,
                "a booking below this is none; 0 if not given",
            ),
            optional("load_max", schema::ENERGY, "at most this much in an epoch, too"),
            optional("energy_total", schema::ENERGY, "at most this much in its life"),
            optional(
                "valid_from",
                schema::DATED,
                "the first epoch it is valid in, or a date in it",
            ),
            optional("valid_until", schema::DATED, "the last one, likewise"),
            optional(
                "price",
                schema::SIGNED,
                "in millionths of the currency per kWh; 0 if not given",
            ),
            optional(
                "balanced",
                r#"{"type":"number","const":0}"#,
                "EAF's counter; a new contract's is 0",
            ),
            optional("fulfillment", schema::ANY, "EAF's; not kept"),
            optional("lastClearedEpoch", schema::ANY, "EAF's; not kept"),
        ],
        response: schema::of::<wire::WrittenContract>,
        refusals: &[
            "contract_exists",
            "same_party",
            "root_is_no_party",
            "rules_too_old",
        ],
        handler: |request| Box::pin(add(request)),
        ..Route::WRITE
    },
    Route {
        name: "contract.get",
        about: "A contract with what it has booked so far.",
        params: &[required("contractId", schema::ID, "the contract"), EPOCH],
        response: schema::of::<wire::Contract>,
        refusals: &["unknown_contract"],
        handler: |request| Box::pin(get(request)),
        ..Route::READ
    },
    Route {
        name: "contract.list",
        about: "The contracts, in id order.",
        params: &[
            optional("assetId", schema::ID, "only this owner's"),
            optional("partnerId", schema::ID, "only with this partner"),
            optional("status", STATUS, "only in this status"),
            EPOCH,
            limit_param("at most so many; 1000 if not given, at most 10000"),
            OFFSET,
        ],
        response: schema::of::<Vec<wire::Contract>>,
        handler: |request| Box::pin(list(request)),
        ..Route::READ
    },
    change(
        "contract.confirm",
        "A proposed contract becomes active.",
        |request| Box::pin(make(request, Change::Confirm)),
    ),
    change(
        "contract.suspend",
        "An active contract is not served for now.",
        |request| Box::pin(make(request, Change::Suspend)),
    ),
    change(
        "contract.activate",
        "A suspended contract is served again.",
        |request| Box::pin(make(request, Change::Activate)),
    ),
    change(
        "contract.cancel",
        "A contract is never served again.",
        |request| Box::pin(make(request, Change::Cancel)),
    ),
];

async fn add(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let params = &request.params;
    let words = word(Status::ALL, Status::as_str);
    let (valid_from, valid_until) = (params.valid_from()?, params.valid_until()?);
    if valid_from
        .zip(valid_until)
        .is_some_and(|(first, last)| first > last)
    {
        return Err(params.invalid("valid_until", "an epoch not before valid_from"));
    }
    params.optional("balanced", rounded(0, 0))?;
    let terms = Terms {
        id: match params.optional("contractId", parse::contract)? {
            Some(id) => id,
            None => made_id(&request)?,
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
    let action = Action::AddContract {
        terms,
        status: params.optional("status", words)?.unwrap_or(Status::Active),
        priority: params
            .optional("priority", whole(-MAX_FIGURE, MAX_FIGURE))?
            .unwrap_or(1),
    };
    let receipt = request.submit(action).await?;
    let (Outcome::Contract { index, contract } | Outcome::ContractFrom { index, contract, .. }) =
        &receipt.outcome
    else {
        return outcome::response(&request, receipt).await;
    };
    let partners = request.ledger().list_contracts_of(&contract.terms.partner);
    let body = wire::WrittenContract {
        fields: wire::contract_fields(contract, None),
        index: *index,
        note: note(contract, partners),
    };
    Ok(ApiResponse::json(body).at(Some(receipt.now)))
}

/// What may surprise whoever made this contract; `partners` are the partner's own.
fn note(made: &Contract, partners: Listing<Record>) -> Option<String> {
    let (terms, mut notes) = (&made.terms, Vec::new());
    if (terms.direction, terms.delivery) == (Direction::To, Delivery::AsAvailable) {
        notes.push(format!(
            "`{}` takes and pays for all that comes, whatever it needs; with the delivery `matched` it gets what it needs",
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
            "`{}` has entered a contract for the same way, `{}`: both are served; if they are one, cancel one",
            terms.partner, other.terms.id
        ));
    }
    (!notes.is_empty()).then(|| notes.join(". "))
}

/// How the quantity is found, and which share is whose.
fn delivery(params: &Params) -> Result<Delivery, ApiError> {
    let delivery = params.optional("delivery", word(DELIVERIES, Delivery::as_str))?;
    let share = params.optional("share", parse::share)?;
    match (delivery.unwrap_or(Delivery::AsAvailable), share) {
        (Delivery::Shared { .. }, share) => Ok(Delivery::Shared { share }),
        (other, Some(_)) => Err(params.invalid(
            "share",
            format_args!("none, for the delivery is `{other}`: only `shared` has shares"),
        )),
        (other, None) => Ok(other),
    }
}

/// 16 url-safe characters. A retry with the same Idempotency-Key makes the same id, or it would be another action.
fn made_id(request: &ApiRequest) -> Result<ContractId, ApiError> {
    let nonce = request.nonce.unwrap_or_else(|| request.backend.nonce());
    let id = base64url(&half(&digest("contract-id", &nonce))[..12]);
    ContractId::try_from(id.as_str()).map_err(|what| request.params.invalid("contractId", what))
}

async fn get(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let id = request.params.required("contractId", parse::contract)?;
    let epoch = request.params.terms_of()?;
    let ledger = request.ledger();
    match ledger.contract_in(&id, epoch.unwrap_or_else(|| ledger.epoch_now())) {
        Some(contract) => Ok(wire::contract(&contract, None, ledger.contract_age(&id)).into()),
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
        let (contracts, epoch) = {
            let ledger = request.ledger();
            (
                ledger.list_contracts(),
                epoch.unwrap_or_else(|| ledger.epoch_now()),
            )
        };
        let found = contracts.only(|record| {
            let terms = &AsRef::<Contract>::as_ref(record).terms;
            asset.as_ref().is_none_or(|asset| terms.asset == *asset)
                && partner.as_ref().is_none_or(|partner| terms.partner == *partner)
                && status.is_none_or(|status| record.status_in(epoch) == status)
        });
        out.list(page, found.len(), move |out, place| {
            out.item(&wire::listed(&found, place, epoch));
        })
    }))
}

async fn make(request: ApiRequest, change: Change) -> Result<ApiResponse, ApiError> {
    let contract = request.params.required("contractId", parse::contract)?;
    let action = match request.params.valid_from()? {
        None => Action::ChangeContract { contract, change },
        Some(valid_from) => Action::ChangeContractFrom {
            contract,
            change,
            valid_from,
        },
    };
    outcome::submit(&request, action).await
}

//! Contracts: `contract.add`, `.get`, `.list`, and what a party can do to one.

use ledger::base::units::MAX_FIGURE;
use ledger::crypto::digest::digest;
use ledger::crypto::jws::base64url;
use ledger::model::contract::{Change, Contract, ContractId, Delivery, Direction, Record, Status, Terms};
use ledger::query::listing::Listing;
use ledger::{Action, Outcome, Refusal, Wh};
use serde_json::json;

use super::answer::Answer;
use super::call::{Call, half};
use super::error::Fault;
use super::paging::{OFFSET, Page};
use super::params::{self, Params, rounded, whole, word};
use super::route::{Access, Body, EPOCH, Methods, Param, Route, VALID_FROM, optional, required, schema};
use super::{outcome, wire};

/// Contracts in one answer.
const LIMIT: usize = 10_000;
const ANSWER: &str = r##"{"$ref":"#/components/schemas/WrittenContract"}"##;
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

const fn change(
    name: &'static str,
    about: &'static str,
    handler: fn(Call) -> futures::future::BoxFuture<'static, Result<Answer, Fault>>,
) -> Route {
    Route {
        name,
        methods: Methods::Post,
        access: Access::Write,
        body: Body::Fields,
        about,
        params: CONTRACT,
        answer: ANSWER,
        refusals: &["unknown_contract", "contract_status", "rules_too_old"],
        handler,
    }
}

pub(crate) const ROUTES: &[Route] = &[
    Route {
        name: "contract.add",
        methods: Methods::Post,
        access: Access::Write,
        body: Body::Fields,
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
        answer: ANSWER,
        refusals: &[
            "contract_exists",
            "same_party",
            "root_is_no_party",
            "rules_too_old",
        ],
        handler: |call| Box::pin(add(call)),
    },
    Route {
        name: "contract.get",
        methods: Methods::GetPost,
        access: Access::Read,
        body: Body::Fields,
        about: "A contract with what it has booked so far.",
        params: &[required("contractId", schema::ID, "the contract"), EPOCH],
        answer: r##"{"$ref":"#/components/schemas/Contract"}"##,
        refusals: &["unknown_contract"],
        handler: |call| Box::pin(get(call)),
    },
    Route {
        name: "contract.list",
        methods: Methods::GetPost,
        access: Access::Read,
        body: Body::Fields,
        about: "The contracts, in id order.",
        params: &[
            optional("assetId", schema::ID, "only this owner's"),
            optional("partnerId", schema::ID, "only with this partner"),
            optional("status", STATUS, "only in this status"),
            EPOCH,
            optional(
                "limit",
                schema::LIMIT,
                "at most so many; 1000 if not given, at most 10000",
            ),
            OFFSET,
        ],
        answer: r##"{"type":"array","items":{"$ref":"#/components/schemas/Contract"}}"##,
        refusals: &[],
        handler: |call| Box::pin(list(call)),
    },
    change(
        "contract.confirm",
        "A proposed contract becomes active.",
        |call| Box::pin(make(call, Change::Confirm)),
    ),
    change(
        "contract.suspend",
        "An active contract is not served for now.",
        |call| Box::pin(make(call, Change::Suspend)),
    ),
    change(
        "contract.activate",
        "A suspended contract is served again.",
        |call| Box::pin(make(call, Change::Activate)),
    ),
    change("contract.cancel", "A contract is never served again.", |call| {
        Box::pin(make(call, Change::Cancel))
    }),
];

async fn add(call: Call) -> Result<Answer, Fault> {
    let params = &call.params;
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
        id: match params.optional("contractId", params::contract)? {
            Some(id) => id,
            None => made_id(&call)?,
        },
        asset: params.required("assetId", params::asset)?,
        partner: params.required("partnerId", params::asset)?,
        direction: params.required("direction", word(Direction::ALL, Direction::as_str))?,
        delivery: delivery(params)?,
        energy: params.required("energy", params::energy)?,
        load_min: params.optional("load_min", params::energy)?.unwrap_or(Wh::ZERO),
        load_max: params.optional("load_max", params::energy)?,
        energy_total: params.optional("energy_total", params::energy)?,
        valid_from,
        valid_until,
        price: params.optional("price", params::money)?.unwrap_or_default(),
    };
    let action = Action::AddContract {
        terms,
        status: params.optional("status", words)?.unwrap_or(Status::Active),
        priority: params
            .optional("priority", whole(-MAX_FIGURE, MAX_FIGURE))?
            .unwrap_or(1),
    };
    let receipt = call.submit(action).await?;
    let (Outcome::Contract { index, contract } | Outcome::ContractFrom { index, contract, .. }) =
        &receipt.outcome
    else {
        return outcome::answer(&call, receipt).await;
    };
    let mut body = wire::contract(contract);
    body["index"] = json!(index);
    let partners = call.ledger().list_contracts_of(&contract.terms.partner);
    if let Some(note) = note(contract, partners) {
        body["note"] = json!(note);
    }
    Ok(Answer::to(&receipt, body))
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
fn delivery(params: &Params) -> Result<Delivery, Fault> {
    let delivery = params.optional("delivery", word(DELIVERIES, Delivery::as_str))?;
    let share = params.optional("share", params::share)?;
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
fn made_id(call: &Call) -> Result<ContractId, Fault> {
    let nonce = call.nonce.unwrap_or_else(|| call.backend.nonce());
    let id = base64url(&half(&digest("contract-id", &nonce))[..12]);
    ContractId::try_from(id.as_str()).map_err(|what| call.params.invalid("contractId", what))
}

async fn get(call: Call) -> Result<Answer, Fault> {
    let id = call.params.required("contractId", params::contract)?;
    let epoch = call.params.terms_of()?;
    let ledger = call.ledger();
    match ledger.contract_in(&id, epoch.unwrap_or_else(|| ledger.epoch_now())) {
        Some(contract) => {
            let mut body = wire::contract(&contract);
            body["age"] = json!(ledger.contract_age(&id));
            Ok(body.into())
        }
        None => Err(Refusal::UnknownContract { contract: id }.into()),
    }
}

async fn list(call: Call) -> Result<Answer, Fault> {
    let params = &call.params;
    let asset = params.optional("assetId", params::asset)?;
    let partner = params.optional("partnerId", params::asset)?;
    let status = params.optional("status", word(Status::ALL, Status::as_str))?;
    let epoch = params.terms_of()?;
    let page = Page::within(params, 1000, LIMIT)?;
    Ok(Answer::written(LIMIT, move |out| {
        let (contracts, epoch) = {
            let ledger = call.ledger();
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

async fn make(call: Call, change: Change) -> Result<Answer, Fault> {
    let contract = call.params.required("contractId", params::contract)?;
    let action = match call.params.valid_from()? {
        None => Action::ChangeContract { contract, change },
        Some(valid_from) => Action::ChangeContractFrom {
            contract,
            change,
            valid_from,
        },
    };
    let receipt = call.submit(action).await?;
    outcome::answer(&call, receipt).await
}

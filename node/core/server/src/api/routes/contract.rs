//! Contracts: `contract.add`, `.get`, `.list`, `.history`, `.replace`, and the status changes.

use causes::Message;
use ledger::model::contract::{Change, Contract, Status};
use ledger::{Action, ContractId, Epoch, Outcome, Refusal};
use protocol::actions::ToAction;
use protocol::actions::contract::{
    IdNonce, activate, add, add_many, cancel, confirm, propose, replace, suspend,
};
use protocol::response::books::contract::WrittenContract;
use protocol::response::books::write::AcceptedContracts;
use protocol::{request, review};

use super::contract_version::NewVersion;
use crate::api::http::parse::{self, word};
use crate::api::http::spec::ReadScope;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Input, InputError, Page, Route};
use crate::api::reader::{Part, Reader};
use crate::api::wire::{self, notes, outcome};
use crate::backend::Receipt;

/// The maximum number of contracts per response.
const MAX_PAGE: usize = 10_000;

const ADD_REFUSALS: &[&str] = &[
    "contract_exists",
    "same_party",
    "root_is_no_party",
    "pool_split",
    "shares_exceeded",
    "rules_too_old",
];

const CHANGE_REFUSALS: &[&str] = &[
    "unknown_contract",
    "contract_status",
    "pool_split",
    "shares_exceeded",
    "rules_too_old",
];

pub(crate) const ROUTES: &[Route] = &[
    Route::new::<request::contract::Add>(|request| Box::pin(create(request, add))).refusals(ADD_REFUSALS),
    Route::new::<request::contract::Propose>(|request| Box::pin(create(request, propose))).refusals(&[
        "contract_exists",
        "same_party",
        "root_is_no_party",
        "pool_split",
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
    Route::new::<request::contract::Confirm>(|request| Box::pin(change(request, confirm))).refusals(&[
        "unknown_contract",
        "contract_status",
        "rules_too_old",
        "terms_differ",
        "proposal_lapsed",
        "undisclosed_supply",
        "shares_exceeded",
        "member_too_old",
        "member_version_unknown",
    ]),
    Route::new::<request::contract::Suspend>(|request| Box::pin(change(request, suspend)))
        .refusals(CHANGE_REFUSALS),
    Route::new::<request::contract::Activate>(|request| Box::pin(change(request, activate)))
        .refusals(CHANGE_REFUSALS),
    Route::new::<request::contract::Cancel>(|request| Box::pin(change(request, cancel)))
        .refusals(CHANGE_REFUSALS),
    Route::new::<request::contract::Replace>(|request| Box::pin(add_version(request))).refusals(&[
        "unknown_contract",
        "contract_changed",
        "contract_status",
        "later_change",
        "contract_exists",
        "rules_too_old",
        "member_too_old",
        "member_version_unknown",
    ]),
    Route::new::<request::contract::History>(|request| Box::pin(history(request))).scope(ReadScope::Filtered),
];

async fn create(
    request: ApiRequest,
    to_action: fn(&Input, IdNonce) -> Result<Action, InputError>,
) -> Result<ApiResponse, ApiError> {
    let action = to_action(&request, &|| {
        request.nonce.unwrap_or_else(|| request.backend.nonce())
    })?;
    let ids = new_ids(&action);

    // The note on `valid_until` needs the date as it was written, which the action no longer has.
    let items = match action {
        Action::AddContracts { .. } => &request.batch[..],
        _ => std::slice::from_ref(&request.params),
    };
    let boundary = ids.iter().zip(items).find_map(|(id, params)| {
        let until = params.optional("valid_until", parse::string).ok()??;
        review::boundary_note(id.as_str(), &until, request.limits.epoch_ms)
    });
    let note = notes::join([boundary, notes::depends_on_sealing(&action, &request.ledger())]);

    let receipt = request.submit(action).await?;
    Submitted::New { ids, note }
        .response(&request, request.reader, receipt)
        .await
}

async fn change(request: ApiRequest, to_action: ToAction) -> Result<ApiResponse, ApiError> {
    let action = to_action(&request)?;
    let submitted = Submitted::of(&request, &action);
    let receipt = request.submit(action).await?;
    match submitted {
        Some(submitted) => submitted.response(&request, request.reader, receipt).await,
        None => outcome::response(&request, receipt).await,
    }
}

async fn add_version(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let action = replace(&request)?;
    let Action::ReplaceContract { replacement } = &action else {
        return outcome::submit(&request, action).await;
    };
    let version = NewVersion::unsigned(replacement, &request);

    let receipt = request.submit(action).await?;
    version.response(&request, request.reader, receipt).await
}

/// The ids of the contracts that an action creates. The ledger remembers only a batch's count.
fn new_ids(action: &Action) -> Vec<ContractId> {
    match action {
        Action::AddContract { terms, .. } | Action::ProposeContract { terms, .. } => vec![terms.id.clone()],
        Action::AddContracts { contracts } => contracts.iter().map(|item| item.terms.id.clone()).collect(),
        _ => Vec::new(),
    }
}

/// What the response to a write needs besides its outcome.
pub(super) enum Submitted {
    /// New contracts, and a note on their request.
    New {
        ids: Vec<ContractId>,
        note: Option<Message>,
    },
    /// An undated change of status, and the first epoch in which the contract was cancelled before.
    Undated {
        change: Change,
        old_end: Option<Epoch>,
    },
    Replacement(NewVersion),
}

impl Submitted {
    /// Call it before submitting the action. `None` if the outcome is enough.
    pub(super) fn of(request: &ApiRequest, action: &Action) -> Option<Submitted> {
        match action {
            Action::ChangeContract { contract, change } => {
                let old_end = request
                    .ledger()
                    .ppa(contract)
                    .and_then(|ppa| ppa.cancelled_from());
                Some(Submitted::Undated {
                    change: *change,
                    old_end,
                })
            }
            Action::ReplaceContract { replacement } => {
                Some(Submitted::Replacement(NewVersion::signed(replacement, request)))
            }
            _ => {
                let ids = new_ids(action);
                if ids.is_empty() {
                    return None;
                }
                let note = notes::depends_on_sealing(action, &request.ledger());
                Some(Submitted::New { ids, note })
            }
        }
    }

    pub(super) async fn response(
        self,
        request: &ApiRequest,
        reader: Reader,
        receipt: Receipt,
    ) -> Result<ApiResponse, ApiError> {
        let response = match (self, &receipt.outcome) {
            (Submitted::New { ids, note }, &Outcome::Batch { index, count }) => {
                let overlap = notes::overlap(&request.ledger(), reader, &ids);
                let (note, mentions) = Message::split(notes::join([overlap, note]));
                ApiResponse::json(AcceptedContracts {
                    index,
                    accepted: count,
                    contract_ids: ids.iter().map(ToString::to_string).collect(),
                    note,
                    mentions,
                })
            }
            (
                Submitted::New { ids, note },
                Outcome::Contract { index, contract } | Outcome::ContractFrom { index, contract, .. },
            ) => {
                let ledger = request.ledger();
                let overlap = notes::overlap(&ledger, reader, &ids);
                let note = notes::join([notes::regardless_of_need(&contract.terms), overlap, note]);
                let (note, mentions) = Message::split(note);
                ApiResponse::json(WrittenContract {
                    fields: wire::contract_fields(contract, None),
                    index: *index,
                    note,
                    mentions,
                    offer: wire::offer(&ledger, &contract.terms),
                })
            }
            (
                Submitted::Undated { change, old_end },
                Outcome::ContractFrom {
                    index,
                    contract,
                    valid_from,
                },
            ) => {
                let ledger = &request.ledger();
                let from = valid_from.get();
                let note =
                    notes::Undated { ledger, reader, from }.status(&contract.terms.id, change, old_end);
                let (note, mentions) = Message::split(note);
                ApiResponse::json(WrittenContract {
                    fields: wire::contract_fields(contract, Some(*valid_from)),
                    index: *index,
                    note,
                    mentions,
                    offer: None,
                })
            }
            (Submitted::Replacement(version), _) => return version.response(request, reader, receipt).await,
            _ => return outcome::response(request, receipt).await,
        };
        Ok(response.at(Some(receipt.now)))
    }
}

async fn get(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let id = request.params.required("contractId", parse::contract)?;
    let epoch = request.params.terms_of()?;

    let ledger = request.ledger();
    let epoch = epoch.unwrap_or_else(|| ledger.epoch_now());
    let Some((contract, ppa)) = ledger.contract_in(&id, epoch).zip(ledger.ppa(&id)) else {
        return Err(Refusal::UnknownContract { contract: id }.into());
    };

    let mut shown = wire::disclosed(&ledger, &contract);
    // A PPA is named by its first id (docs/internals/rules.md, "Versions of a contract"). Only a request for
    // the PPA is told which version is in force.
    let names_ppa = ppa.terms().id == id;
    shown.version_id = if names_ppa {
        wire::listed(ppa, epoch).version_id
    } else {
        None
    };
    Ok(ApiResponse::json(shown))
}

async fn list(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let params = &request.params;
    let asset = params.optional("assetId", parse::asset)?;
    let partner = params.optional("partnerId", parse::asset)?;
    let status = params.optional("status", word(Status::ALL, Status::as_str))?;
    let epoch = params.terms_of()?;
    let page = Page::within(params, 1000, MAX_PAGE)?;

    Ok(ApiResponse::streamed(MAX_PAGE, move |out| {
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
            let shown = serde_json::json!(wire::offered(&request.ledger(), found.ppa(place), epoch));
            out.item(&shown);
        })
    }))
}

async fn history(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let asset = request.params.optional("assetId", parse::asset)?;
    let id = request.params.optional("contractId", parse::contract)?;
    let page = Page::within(&request.params, 1000, MAX_PAGE)?;

    Ok(ApiResponse::streamed(MAX_PAGE, move |out| {
        let (ppas, epoch, readable) = {
            let ledger = request.ledger();
            (
                ledger.list_ppas(id.as_ref()),
                ledger.epoch_now(),
                request.reader.readable(&ledger, Part::Whole),
            )
        };

        let found = ppas.only(|record| {
            let terms = &AsRef::<Contract>::as_ref(record).terms;
            let sides = [&terms.asset, &terms.partner];
            asset.as_ref().is_none_or(|asset| sides.contains(&asset))
                && sides.iter().any(|side| readable.has(side))
        });

        out.list(page, found.len(), move |out, place| {
            let current = wire::offered(&request.ledger(), found.ppa(place), epoch);
            out.item(&serde_json::json!(wire::history(found.ppa(place), current)));
        })
    }))
}

//! The responses to writes: one shape per outcome, whether the action came unsigned or in an envelope.

use std::collections::BTreeSet;
use std::sync::Arc;

use ledger::log::outcome::Autoseal;
use ledger::model::seal::SealRef;
use ledger::{Action, Digest, Epoch, Ledger, Outcome, Settlement, Statement, StatementId};
use parking_lot::RwLockReadGuard;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::json;

use super::records::{self, Booking, Contract, CounterReading, Hex, WrittenContract};
use super::sealed::{self, Sealed};
use crate::api::http::error::{ErrorDetail, detail_of};
use crate::api::http::json_writer::JsonWriter;
use crate::api::http::request::ToAction;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, request};
use crate::backend::{Backend, Receipt, RequestError};

#[derive(Serialize, JsonSchema)]
pub(crate) struct Written {
    index: u64,
    /// The first epoch that a change of terms applies to, where terms belong to epochs.
    #[serde(skip_serializing_if = "Option::is_none")]
    valid_from: Option<u64>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Approved {
    index: u64,
    approvals: u32,
}

/// The signature was recorded, but the action has not taken effect.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Pending<'a> {
    index: u64,
    /// The action's digest.
    pending: Hex,
    missing: Missing<'a>,
    /// If the change was deferred: the epoch from which it applies even without the missing signatures.
    #[serde(skip_serializing_if = "Option::is_none")]
    valid_from: Option<u64>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Missing<'a> {
    /// The assets whose operators have yet to sign; at most 16 are listed.
    parties: Vec<&'a str>,
    /// The number of further admin signatures that would complete the action instead; 0 if admins can't complete it.
    admins: u32,
}

impl<'a> From<&'a ledger::log::outcome::Missing> for Missing<'a> {
    fn from(missing: &'a ledger::log::outcome::Missing) -> Self {
        Missing {
            parties: missing
                .parties
                .iter()
                .take(ledger::log::outcome::Missing::LISTED)
                .map(|party| party.as_str())
                .collect(),
            admins: missing.admins,
        }
    }
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Rules {
    index: u64,
    rules: u32,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Roster {
    index: u64,
    roster: Hex,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Settled<'a> {
    index: u64,
    #[schemars(with = "Booking")]
    statement: Option<Booking<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    autoseal: Option<AutosealResult<'a>>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Accepted<'a> {
    index: u64,
    accepted: u32,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    autoseals: Vec<AutosealResult<'a>>,
    /// Only for orders; see market.setOrders.
    #[serde(skip_serializing_if = "Option::is_none")]
    note: Option<String>,
}

// `AnyWritten` covers this as `Accepted`.
#[derive(Serialize, JsonSchema)]
pub(crate) struct AcceptedItems {
    index: u64,
    accepted: u32,
}

// `AnyWritten` covers this as `Accepted`, too.
#[derive(Serialize, JsonSchema)]
pub(crate) struct AcceptedOrders {
    pub(crate) index: u64,
    /// The number of order lists.
    pub(crate) accepted: u32,
    /// A warning if a contract may leave nothing to back a fill.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) note: Option<String>,
}

#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct AcceptedContracts {
    pub(crate) index: u64,
    pub(crate) accepted: u32,
    /// The ids of all contracts in the order of the items, including generated ones.
    pub(crate) contract_ids: Vec<String>,
}

#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
struct AutosealResult<'a> {
    settlement: u32,
    #[serde(skip_serializing_if = "Option::is_none")]
    seal: Option<SealId<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<ErrorDetail>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Set<'a> {
    index: u64,
    statements: Vec<Booking<'a>>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct SetMany {
    index: u64,
    accepted: usize,
    booked: u32,
    /// The number of values in `booked` that replaced an earlier value.
    corrected: usize,
    unchanged: usize,
    late: u32,
}

#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
struct SealId<'a> {
    #[serde(rename = "assetId")]
    asset: &'a str,
    epoch: u64,
    version: u32,
}

#[derive(Serialize, JsonSchema)]
struct SealName<'a> {
    #[serde(rename = "assetId")]
    asset: &'a str,
    digest: Hex,
    epoch: u64,
    version: u32,
}

#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
#[serde(rename_all = "camelCase")]
struct Held<'a> {
    asset_id: &'a str,
    code: &'static str,
}

// Streamed by `epoch_sealed`.
#[derive(JsonSchema)]
#[expect(dead_code, reason = "schema only")]
pub(crate) struct EpochSealed<'a> {
    block: Option<u64>,
    held: Vec<Held<'a>>,
    index: u64,
    seals: Vec<AnySeal<'a>>,
}

#[derive(JsonSchema)]
#[expect(dead_code, reason = "schema only")]
#[schemars(untagged, inline)]
enum AnySeal<'a> {
    Full(Box<Sealed<'a>>),
    Brief(SealName<'a>),
}

#[derive(JsonSchema)]
#[expect(dead_code, reason = "schema only")]
#[schemars(untagged)]
pub(crate) enum AnyWritten<'a> {
    Roster(Roster),
    Written(Written),
    Approved(Approved),
    Contract(WrittenContract<'a>),
    MeritOrder(Vec<Contract<'a>>),
    Settled(Settled<'a>),
    Accepted(Accepted<'a>),
    AcceptedContracts(AcceptedContracts),
    Sealed(Box<Sealed<'a>>),
    EpochSealed(EpochSealed<'a>),
    Set(Set<'a>),
    SetMany(SetMany),
    Reading(CounterReading<'a>),
    Rules(Rules),
    Pending(Pending<'a>),
}

/// Which settlements were submitted; their outcome doesn't record it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Submitted {
    /// A single settlement of this epoch, whose statements are included in the response.
    Single(Epoch),
    /// The number of settlements and, for totals, their epochs.
    Many(usize, BTreeSet<Epoch>),
}

impl Submitted {
    /// Counts the settlements of an action.
    pub(crate) fn many(action: &Action) -> Submitted {
        match action {
            Action::Settle { settlements } => Submitted::Many(settlements.len(), BTreeSet::new()),
            Action::SettleRoster { batch } => Submitted::Many(batch.rows.len(), BTreeSet::new()),
            Action::SetTotals { totals } => {
                let epochs = totals.iter().map(|total| total.epoch);
                Submitted::Many(totals.len(), epochs.collect())
            }
            Action::SetRosterTotals { batch } => Submitted::Many(batch.rows.len(), [batch.epoch].into()),
            _ => Submitted::Many(0, BTreeSet::new()),
        }
    }

    /// Describes a signed action's settlements. With exactly one settlement, it gets the single settlement's response.
    pub(crate) fn signed(action: &Action) -> Submitted {
        match action {
            Action::Settle { settlements } | Action::SetTotals { totals: settlements } => {
                match settlements.as_slice() {
                    [Settlement { epoch, .. }] => Submitted::Single(*epoch),
                    _ => Submitted::many(action),
                }
            }
            _ => Submitted::many(action),
        }
    }
}

/// Submits an action other than settlements and returns its response.
pub(crate) async fn submit(request: &ApiRequest, action: Action) -> Result<ApiResponse, ApiError> {
    response(request, request.submit(action).await?).await
}

/// Handles a write that is one action other than settlements.
pub(crate) async fn write(request: ApiRequest, to_action: ToAction) -> Result<ApiResponse, ApiError> {
    submit(&request, to_action(&request)?).await
}

pub(crate) async fn response(request: &ApiRequest, receipt: Receipt) -> Result<ApiResponse, ApiError> {
    settlement_response(request, receipt, Submitted::Many(0, BTreeSet::new())).await
}

/// The response to a receipt, given which settlements were submitted.
pub(crate) async fn settlement_response(
    request: &ApiRequest,
    receipt: Receipt,
    submitted: Submitted,
) -> Result<ApiResponse, ApiError> {
    let now = Some(receipt.now);
    let (index, valid_from) = (
        receipt.outcome.index().unwrap_or(receipt.index),
        changed_from(&receipt.outcome),
    );
    let response = match &receipt.outcome {
        Outcome::Refused { refusal } => {
            let refusal = refusal.clone();
            return Err(ApiError::Refused { refusal, now });
        }
        // No client can submit the genesis, so this has no schema.
        Outcome::Began { cluster, .. } => json!({ "cluster": cluster, "index": index }).into(),
        Outcome::Asset { .. }
        | Outcome::AssetFrom { .. }
        | Outcome::AuditRule { .. }
        | Outcome::Access { .. }
        | Outcome::Market { .. }
        | Outcome::Node { .. } => {
            let valid_from = valid_from.map(Epoch::get);
            ApiResponse::json(Written { index, valid_from })
        }
        Outcome::Contract { contract, .. } | Outcome::ContractFrom { contract, .. } => {
            let (fields, note, offer) = (records::contract_fields(contract, valid_from), None, None);
            ApiResponse::json(WrittenContract {
                fields,
                index,
                note,
                offer,
            })
        }
        Outcome::MeritOrder { contracts, .. } | Outcome::MeritOrderFrom { contracts, .. } => {
            ApiResponse::list(
                contracts
                    .iter()
                    .map(|contract| records::contract(contract, valid_from, None)),
            )
        }
        &Outcome::Totals {
            first,
            count,
            booked,
            late,
            ..
        } => match submitted {
            Submitted::Single(epoch) => {
                let ledger = ledger_at(&*request.backend, epoch).await?;
                let booked: Vec<Statement> = ledger.booked(epoch, index, first, count).collect();
                let statements = booked.iter().map(records::statement).collect();
                ApiResponse::json(Set { index, statements })
            }
            Submitted::Many(accepted, epochs) => {
                let mut corrected = 0;
                for epoch in epochs.into_iter().filter(|_| booked > 0) {
                    let ledger = ledger_at(&*request.backend, epoch).await?;
                    corrected += ledger.corrected(epoch, index, first, count);
                }
                ApiResponse::json(SetMany {
                    index,
                    accepted,
                    booked,
                    corrected,
                    unchanged: accepted.saturating_sub(booked as usize),
                    late,
                })
            }
        },
        Outcome::Reading {
            meter,
            reading,
            processed,
            ..
        } => {
            let mut body = records::reading(meter, reading, *processed);
            body.index = Some(index);
            ApiResponse::json(body)
        }
        Outcome::Pending { action, missing, .. } | Outcome::Deferred { action, missing, .. } => {
            ApiResponse::json(Pending {
                index,
                pending: Hex(*action),
                missing: missing.into(),
                valid_from: valid_from.map(Epoch::get),
            })
        }
        &Outcome::Batch { count: accepted, .. } => ApiResponse::json(AcceptedItems { index, accepted }),
        &Outcome::Rules { rules, .. } => ApiResponse::json(Rules { index, rules }),
        &Outcome::Roster { roster, .. } => ApiResponse::json(Roster {
            index,
            roster: Hex(roster),
        }),
        &Outcome::Approved { approvals, .. } => ApiResponse::json(Approved { index, approvals }),
        Outcome::Settled {
            first,
            count,
            autoseals,
            ..
        } => match submitted {
            Submitted::Single(epoch) => {
                let id = StatementId {
                    index,
                    position: *first,
                };
                let statement = ledger_at(&*request.backend, epoch).await?.statement(epoch, id);
                ApiResponse::json(Settled {
                    index,
                    statement: statement.as_ref().map(records::statement),
                    autoseal: autoseals.first().map(autoseal),
                })
            }
            Submitted::Many(..) => ApiResponse::json(Accepted {
                index,
                accepted: *count,
                autoseals: autoseals.iter().map(autoseal).collect(),
                note: None,
            }),
        },
        Outcome::Sealed { seal, .. } => {
            let (backend, seal) = (Arc::clone(&request.backend), seal.clone());
            let signed = backend.signed(index).await;
            let statements = ledger_at(&*backend, seal.epoch)
                .await?
                .journal_len(&seal.asset, seal.epoch);
            ApiResponse::streamed(statements, move |mut out| async move {
                write_seal(&*backend, &seal, signed, &mut out).await?;
                out.finish().await
            })
        }
        Outcome::EpochSealed { .. } => return epoch_sealed(request, receipt, Detail::Full).await,
    };
    Ok(response.at(now))
}

/// The first epoch that a change of terms applies to.
fn changed_from(outcome: &Outcome) -> Option<Epoch> {
    match outcome {
        Outcome::AssetFrom { valid_from, .. }
        | Outcome::ContractFrom { valid_from, .. }
        | Outcome::Deferred { valid_from, .. }
        | Outcome::Market { valid_from, .. }
        | Outcome::MeritOrderFrom { valid_from, .. } => Some(*valid_from),
        _ => None,
    }
}

/// The ledger, for rendering a completed write. An error here must not suggest that the write failed.
async fn ledger_at(backend: &dyn Backend, epoch: Epoch) -> Result<RwLockReadGuard<'_, Ledger>, ApiError> {
    let visible = request::ledger_at(backend, epoch).await;
    visible.map_err(|_| ApiError::Request(RequestError::Unknown))
}

/// Writes a seal that was just made, with this node's token if it signed the block.
async fn write_seal(
    backend: &dyn Backend,
    seal: &SealRef,
    signed: bool,
    out: &mut JsonWriter,
) -> Result<(), ApiError> {
    let sealed = {
        let ledger = ledger_at(backend, seal.epoch).await?;
        let record = ledger.seal_record(&seal.asset, seal.epoch, Some(seal.version));
        record.map(|record| sealed::render(&ledger, record))
    };
    // Seals are immutable and this one is applied, so there is a record of it.
    let Some(sealed) = sealed else { return Ok(()) };
    let written = sealed.finish(backend, signed).write(backend, out).await;
    written.map_err(|_| ApiError::Request(RequestError::Unknown))
}

/// How much of each seal a response includes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Detail {
    Full,
    /// Only the seal's id and digest.
    Brief,
}

/// Streams an [`EpochSealed`].
pub(crate) async fn epoch_sealed(
    request: &ApiRequest,
    receipt: Receipt,
    detail: Detail,
) -> Result<ApiResponse, ApiError> {
    let Outcome::EpochSealed { index, seals, held } = receipt.outcome else {
        return Box::pin(response(request, receipt)).await;
    };
    let backend = Arc::clone(&request.backend);
    let signed = detail == Detail::Full && !seals.is_empty() && backend.signed(index).await;
    let written = ApiResponse::streamed(seals.len(), move |mut out| async move {
        out.begin(b'{');
        out.field("block", &(!seals.is_empty()).then_some(index));
        out.name("held");
        out.begin(b'[');
        for held in &held {
            let (asset_id, code) = (held.asset.as_str(), held.refusal.code());
            out.item(&Held { asset_id, code });
            out.flush_if_full().await?;
        }
        out.end(b']');
        out.field("index", &index);
        out.name("seals");
        out.begin(b'[');
        if detail == Detail::Full {
            for seal in seals.iter() {
                write_seal(&*backend, seal, signed, &mut out).await?;
                out.flush_if_full().await?;
            }
        } else if let Some(first) = seals.first() {
            let digests = digests_from(&*ledger_at(&*backend, first.epoch).await?, first, seals.len());
            for (seal, digest) in seals.iter().zip(digests.unwrap_or_default()) {
                out.item(&SealName {
                    asset: seal.asset.as_str(),
                    digest: Hex(digest),
                    epoch: seal.epoch.get(),
                    version: seal.version,
                });
                out.flush_if_full().await?;
            }
        }
        out.end(b']');
        out.end(b'}');
        out.finish().await
    });
    Ok(written.at(Some(receipt.now)))
}

/// The digests of the `count` seals of one action, which follow one another in their block.
fn digests_from(ledger: &Ledger, first: &SealRef, count: usize) -> Option<Vec<Digest>> {
    let record = ledger.seal_record(&first.asset, first.epoch, Some(first.version))?;
    let leaves = ledger.block_leaves(record.index, first.epoch)?;
    Some(leaves.get(record.leaf as usize..)?.get(..count)?.to_vec())
}

fn seal_id(seal: &SealRef) -> SealId<'_> {
    SealId {
        asset: seal.asset.as_str(),
        epoch: seal.epoch.get(),
        version: seal.version,
    }
}

fn autoseal(autoseal: &Autoseal) -> AutosealResult<'_> {
    AutosealResult {
        settlement: autoseal.settlement,
        seal: autoseal.result.as_ref().ok().map(seal_id),
        error: autoseal.result.as_ref().err().map(detail_of),
    }
}

//! The responses to writes: one shape per outcome, whether the action came unsigned or in an envelope.

use std::collections::BTreeSet;
use std::sync::Arc;

use ledger::log::outcome::Autoseal;
use ledger::model::reading::Reading;
use ledger::model::seal::SealRef;
use ledger::{Action, Digest, Epoch, Ledger, Outcome, Settlement, Statement, StatementId, Timestamp, Wh};
use parking_lot::RwLockReadGuard;
use protocol::response::books::contract::WrittenContract;
use protocol::response::books::metering::{CounterReading, Ignored};
use protocol::response::books::seal::{Held, SealName};
use protocol::response::books::write::{
    Accepted, AcceptedItems, Approved, AutosealResult, Pending, Roster, Rules, SealId, Set, SetMany, Settled,
    Written,
};
use serde_json::json;

use super::records::{self, Hex};
use super::sealed;
use crate::api::http::error::detail_of;
use crate::api::http::json_writer::JsonWriter;
use crate::api::http::request::ToAction;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, request};
use crate::backend::{Backend, Receipt, RequestError};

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
            Action::SetTotals { totals } | Action::SetMarkedTotals { totals, .. } => {
                let epochs = totals.iter().map(|total| total.epoch);
                Submitted::Many(totals.len(), epochs.collect())
            }
            Action::SetRosterTotals { batch } => Submitted::Many(batch.rows.len(), [batch.epoch].into()),
            _ => Submitted::Many(0, BTreeSet::new()),
        }
    }

    /// Describes a signed action's settlements. With exactly one settlement, it gets the single settlement's
    /// response.
    pub(crate) fn signed(action: &Action) -> Submitted {
        match action {
            Action::Settle { settlements }
            | Action::SetTotals { totals: settlements }
            | Action::SetMarkedTotals {
                totals: settlements, ..
            } => match settlements.as_slice() {
                [Settlement { epoch, .. }] => Submitted::Single(*epoch),
                _ => Submitted::many(action),
            },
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
    let index = receipt.outcome.index().unwrap_or(receipt.index);
    let valid_from = changed_from(&receipt.outcome);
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
            let fields = records::contract_fields(contract, valid_from);
            let note = None;
            let offer = None;
            ApiResponse::json(WrittenContract {
                fields,
                index,
                note,
                mentions: Vec::new(),
                offer,
            })
        }
        Outcome::MeritOrder { contracts, .. } | Outcome::MeritOrderFrom { contracts, .. } => {
            ApiResponse::list(
                contracts
                    .iter()
                    .map(|contract| records::contract_fields(contract, valid_from)),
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
            let backend = Arc::clone(&request.backend);
            let seal = seal.clone();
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
        Outcome::EpochsSealed {
            range, seals, held, ..
        } => ApiResponse::json(super::epoch_results::of_range(index, *range, seals, held)),
    };
    Ok(response.at(now))
}

/// The response to a reading. Unlike the outcome, it says why a reading was ignored.
pub(crate) async fn reading_response(
    request: &ApiRequest,
    receipt: Receipt,
    action: &Action,
) -> Result<ApiResponse, ApiError> {
    let (
        Outcome::Reading {
            index,
            meter,
            reading: last,
            processed: false,
        },
        Action::UpdateReading { time, reading, .. },
    ) = (&receipt.outcome, action)
    else {
        return response(request, receipt).await;
    };
    let body = CounterReading {
        index: Some(*index),
        reason: Some(why_ignored(last, *time, *reading)),
        ..records::reading(meter, last, false)
    };
    Ok(ApiResponse::json(body).at(Some(receipt.now)))
}

fn why_ignored(last: &Reading, time: Option<Timestamp>, value: Wh) -> Ignored {
    if (time, value) == (Some(last.time), last.reading) {
        Ignored::Repeated
    } else if value < last.reading && time.is_none_or(|time| time > last.time) {
        Ignored::Lower
    } else {
        Ignored::NotNewer
    }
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

/// Streams an [`EpochSealed`](protocol::response::books::seal::EpochSealed).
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
            let asset_id = held.asset.to_string();
            let code = held.refusal.code().to_owned();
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
                    asset: seal.asset.as_str().into(),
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

fn seal_id(seal: &SealRef) -> SealId {
    SealId {
        asset: seal.asset.as_str().into(),
        epoch: seal.epoch.get(),
        version: seal.version,
    }
}

fn autoseal(autoseal: &Autoseal) -> AutosealResult {
    AutosealResult {
        settlement: autoseal.settlement,
        seal: autoseal.result.as_ref().ok().map(seal_id),
        error: autoseal.result.as_ref().err().map(detail_of),
    }
}

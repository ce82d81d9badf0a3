//! What an action answered, as JSON: one shape an outcome, whichever way the action came (unsigned, or in an
//! envelope).

use std::collections::BTreeSet;
use std::sync::Arc;

use ledger::log::outcome::{Autoseal, Held};
use ledger::model::seal::SealRef;
use ledger::{Action, Epoch, Ledger, Outcome, Settlement, Statement, StatementId};
use parking_lot::RwLockReadGuard;
use serde_json::{Value, json};

use super::{records, sealed};
use crate::api::http::json_writer::JsonWriter;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, request};
use crate::backend::{Backend, Receipt, RequestError};

/// What was asked of settlements: their outcome doesn't say it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Submitted {
    /// One, of this epoch: its statements are shown.
    Single(Epoch),
    /// So many; of totals also in which epochs.
    Many(usize, BTreeSet<Epoch>),
}

impl Submitted {
    /// How many an action has.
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

    /// The same of a signed action, whose answer is that of the single settlement if it is one.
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

/// The answer to a receipt that is no refusal.
pub(crate) async fn response(request: &ApiRequest, receipt: Receipt) -> Result<ApiResponse, ApiError> {
    settlement_response(request, receipt, Submitted::Many(0, BTreeSet::new())).await
}

/// The answer to a receipt that is no refusal, of settlements that were asked for so.
pub(crate) async fn settlement_response(
    request: &ApiRequest,
    receipt: Receipt,
    submitted: Submitted,
) -> Result<ApiResponse, ApiError> {
    let body = match &receipt.outcome {
        Outcome::Refused { refusal } => {
            return Err(ApiError::Refused {
                refusal: refusal.clone(),
                now: Some(receipt.now),
            });
        }
        Outcome::Began { cluster, index } => json!({ "cluster": cluster, "index": index }),
        Outcome::Asset { index, .. } | Outcome::AuditRule { index } | Outcome::Node { index } => {
            json!({ "index": index })
        }
        Outcome::AssetFrom {
            index, valid_from, ..
        } => json!({ "valid_from": valid_from, "index": index }),
        Outcome::ContractFrom {
            index,
            contract,
            valid_from,
        } => {
            let mut body = records::contract_from(contract, *valid_from);
            body["index"] = json!(index);
            body
        }
        Outcome::MeritOrderFrom {
            contracts,
            valid_from,
            ..
        } => {
            let contracts = contracts.iter();
            contracts
                .map(|contract| records::contract_from(contract, *valid_from))
                .collect()
        }
        Outcome::Totals {
            index,
            first,
            count,
            booked,
            late,
        } => match submitted {
            Submitted::Single(epoch) => {
                let ledger = ledger_at(&*request.backend, epoch).await?;
                let booked: Vec<Statement> = ledger.booked(epoch, *index, *first, *count).collect();
                let statements: Vec<_> = booked.iter().map(records::statement).collect();
                json!({ "statements": statements, "index": index })
            }
            Submitted::Many(accepted, epochs) => {
                let mut corrected = 0;
                for epoch in epochs.into_iter().filter(|_| *booked > 0) {
                    let ledger = ledger_at(&*request.backend, epoch).await?;
                    corrected += ledger.corrected(epoch, *index, *first, *count);
                }
                json!({
                    "accepted": accepted,
                    "booked": booked,
                    "corrected": corrected,
                    "unchanged": accepted.saturating_sub(*booked as usize),
                    "late": late,
                    "index": index,
                })
            }
        },
        Outcome::Reading {
            index,
            meter,
            reading,
            processed,
        } => {
            let mut body = records::reading(meter, reading, *processed);
            body["index"] = json!(index);
            body
        }
        Outcome::Rules { index, rules } => json!({ "rules": rules, "index": index }),
        Outcome::Roster { index, roster } => json!({ "roster": roster, "index": index }),
        Outcome::Approved { index, approvals } => json!({ "index": index, "approvals": approvals }),
        Outcome::Contract { index, contract } => {
            let mut body = records::contract(contract);
            body["index"] = json!(index);
            body
        }
        Outcome::MeritOrder { contracts, .. } => contracts.iter().map(records::contract).collect(),
        Outcome::Settled {
            index,
            first,
            count,
            autoseals,
        } => {
            if let Submitted::Single(epoch) = submitted {
                let (index, position) = (*index, *first);
                let id = StatementId { index, position };
                let statement = ledger_at(&*request.backend, epoch).await?.statement(epoch, id);
                let mut body =
                    json!({ "statement": statement.as_ref().map(records::statement), "index": index });
                if let Some(sealed) = autoseals.first() {
                    body["autoseal"] = autoseal(sealed);
                }
                return Ok(ApiResponse::for_receipt(&receipt, body));
            }
            let mut body = json!({ "accepted": count, "index": index });
            if !autoseals.is_empty() {
                body["autoseals"] = autoseals.iter().map(autoseal).collect();
            }
            body
        }
        Outcome::Sealed { index, seal } => {
            let (backend, seal) = (Arc::clone(&request.backend), seal.clone());
            let signed = backend.signed(*index).await;
            let statements = ledger_at(&*backend, seal.epoch)
                .await?
                .journal_len(&seal.asset, seal.epoch);
            let answer = ApiResponse::streamed(statements, move |mut out| async move {
                write_seal(&*backend, &seal, signed, &mut out).await?;
                out.finish().await
            });
            return Ok(ApiResponse::for_receipt(&receipt, answer));
        }
        Outcome::EpochSealed { .. } => return epoch_sealed(request, receipt, Detail::Full).await,
    };
    Ok(ApiResponse::for_receipt(&receipt, body))
}

/// The ledger, to show what was just done. If it can't be shown, nothing must say that it was not done.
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

/// How much of each seal an answer says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Detail {
    /// All there is.
    Full,
    /// Its name and digest.
    Brief,
}

/// The answer to a whole-epoch sealing.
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
        for Held { asset, refusal } in &held {
            out.item(&records::held(asset, refusal));
            out.flush_if_full().await?;
        }
        out.end(b']');
        out.field("index", &index);
        out.name("seals");
        out.begin(b'[');
        for seal in seals.iter() {
            match detail {
                Detail::Full => write_seal(&*backend, seal, signed, &mut out).await?,
                Detail::Brief => {
                    let ledger = ledger_at(&*backend, seal.epoch).await?;
                    let record = ledger.seal_record(&seal.asset, seal.epoch, Some(seal.version));
                    record
                        .iter()
                        .for_each(|record| out.item(&records::seal_name(record)));
                }
            }
            out.flush_if_full().await?;
        }
        out.end(b']');
        out.end(b'}');
        out.finish().await
    });
    Ok(written.at(Some(receipt.now)))
}

/// What became of an `autoseal` within a batch.
pub(crate) fn autoseal(autoseal: &Autoseal) -> Value {
    match &autoseal.result {
        Ok(seal) => json!({
            "settlement": autoseal.settlement,
            "seal": { "assetId": seal.asset, "epoch": seal.epoch, "version": seal.version },
        }),
        Err(refusal) => json!({ "settlement": autoseal.settlement, "error": records::refusal(refusal) }),
    }
}

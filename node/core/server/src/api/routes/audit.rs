//! Audits: the approvals needed before an asset's epoch is sealed.
//!
//! The rule and the approvals are in the log; the auditing itself is external. An auditor inspects the open
//! balance at any time and approves it, and nodes never call auditors. An approval applies to the next seal
//! only.

use bytes::Bytes;
use ledger::{Ledger, PublicKey, Role};
use protocol::actions::audit::{AUDITORS, approve, rule};
use protocol::request;
use protocol::response::books::audit::{Approval, ApprovalPayload, LogChunk};

use crate::api::http::parse::{self, list, public_key, whole};
use crate::api::http::request::require_asset;
use crate::api::http::spec::ReadScope;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Route};
use crate::api::reader::Reader;
use crate::api::wire::outcome;
use crate::api::wire::sealed::audit_id;
use crate::audit::kept_log::Part;
use crate::audit::record;
use crate::backend::RequestError;

const BOTH_OR_NEITHER: &str = "both assetId and epoch, or neither";

pub(crate) const ROUTES: &[Route] = &[
    Route::new::<request::audit::Log>(|request| Box::pin(log_chunk(request)))
        .scope(ReadScope::Role(Role::Auditor))
        .refusals(&["log_not_kept", "unknown_chunk"]),
    Route::new::<request::audit::RequestApproval>(|request| Box::pin(request_approval(request)))
        .scope(ReadScope::AssetOrAll),
    Route::new::<request::audit::SetRule>(|request| Box::pin(set_rule(request)))
        .refusals(&["audit_rule_unsatisfiable", "not_admin"]),
    Route::new::<request::audit::Approve>(|request| Box::pin(outcome::write(request, approve)))
        .refusals(&["not_auditor"]),
];

/// Ends the log before the index `end`. Returns whether that removed anything from this chunk.
fn truncate(part: &mut Part, end: u64) -> std::io::Result<bool> {
    let records = record::unpack(&part.content)?;
    let kept = records.partition_point(|(index, _)| *index < end);
    if kept == records.len() {
        return Ok(false);
    }

    let encoded: Vec<Bytes> = records[..kept]
        .iter()
        .map(|(index, record)| record.encode(*index).into())
        .collect();
    part.content = record::pack(&encoded)?;
    part.last = true;
    Ok(true)
}

/// What the ledger says about its log at one moment.
struct LogState {
    is_kept: bool,
    /// The index and digest of the newest certified block.
    certified: Option<(u64, String)>,
    /// The index of the first entry with orders for a book that has not cleared.
    first_open_order: Option<u64>,
    applied: u64,
}

impl LogState {
    fn of(ledger: &Ledger) -> LogState {
        let certified = ledger.certified().and_then(|index| ledger.block(index));
        LogState {
            is_kept: ledger.genesis().is_some_and(|genesis| genesis.keeps_log()),
            certified: certified.map(|block| (block.header.index, block.digest.to_string())),
            first_open_order: ledger.first_open_order(),
            applied: ledger.applied().unwrap_or(0),
        }
    }
}

async fn log_chunk(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let number = request.params.required("chunk", whole(0, u32::MAX.into()))?;
    let log = LogState::of(&request.ledger());

    let place = usize::try_from(number).unwrap_or(usize::MAX);
    let Some(mut part) = request.backend.kept_log(place).await? else {
        let (code, message) = if log.is_kept {
            ("unknown_chunk", format!("the log has no chunk {number} yet"))
        } else {
            ("log_not_kept", crate::audit::NOT_KEPT.to_owned())
        };
        return Err(ApiError::NotFound {
            code,
            message,
            field: "chunk",
        });
    };

    // Where reads are private, not even an auditor may see the orders of a book that is still open.
    let mut withheld_from = None;
    if request.reader != Reader::Unrestricted && request.ledger().markets().next().is_some() {
        // Entries that were applied meanwhile may have orders, too.
        let end = log.first_open_order.unwrap_or(log.applied + 1);
        let is_cut = threads::block_in_place(|| truncate(&mut part, end))
            .map_err(|why| RequestError::Damaged { why: why.to_string() })?;
        if is_cut {
            withheld_from = log.first_open_order;
        }
    }

    Ok(ApiResponse::json(LogChunk {
        content: ledger::crypto::jws::base64url(&part.content),
        last: part.last,
        // The signatures of that block may be in the part that is withheld.
        certified: if withheld_from.is_some() {
            None
        } else {
            log.certified
        },
        withheld_from,
    }))
}

fn approval(success: bool, payload: ApprovalPayload, audit_id: String) -> ApiResponse {
    ApiResponse::json(Approval {
        service: "audit".to_owned(),
        success,
        r#type: "approval".to_owned(),
        payload,
        audit_id,
    })
}

async fn request_approval(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let asset = request.params.optional("assetId", parse::asset)?;
    let epoch = request.params.optional("epoch", parse::epoch)?;
    let (asset, epoch) = match (asset, epoch) {
        (Some(asset), Some(epoch)) => (asset, epoch),
        (Some(_), None) => return Err(ApiError::missing("epoch", BOTH_OR_NEITHER)),
        (None, Some(_)) => return Err(ApiError::missing("assetId", BOTH_OR_NEITHER)),
        (None, None) => {
            let id = ledger::crypto::jws::base64url(&request.backend.nonce()[..12]);
            return Ok(approval(true, ApprovalPayload::default(), id));
        }
    };

    let ledger = request.ledger_at(epoch).await?;
    require_asset(&ledger, &asset)?;
    let rule = ledger
        .asset(&asset)
        .map(|asset| asset.audit.clone())
        .unwrap_or_default();
    let next_version = ledger.seals(&asset, epoch).len();

    let payload = ApprovalPayload {
        asset_id: Some(asset.to_string()),
        epoch: Some(epoch.get()),
        version: Some(next_version),
        want: Some(rule.approvals),
        auditors: Some(rule.auditors.iter().copied().collect()),
    };
    let id = audit_id(&asset, epoch, u32::try_from(next_version).unwrap_or(u32::MAX));
    Ok(approval(rule.approvals == 0, payload, id))
}

async fn set_rule(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let default_auditors = match request.params.optional("auditors", list(AUDITORS, public_key))? {
        Some(_) => None,
        None => gateways(&request).await?,
    };
    outcome::submit(&request, rule(&request, default_auditors)?).await
}

/// The gateways' keys, in a development cluster. A node that has just joined has to learn first which cluster
/// it is.
async fn gateways(request: &ApiRequest) -> Result<Option<Vec<PublicKey>>, ApiError> {
    let is_known = request.ledger().genesis().is_some();
    if !is_known {
        request.backend.barrier().await?;
    }

    let ledger = request.ledger();
    let development = ledger.genesis().filter(|genesis| genesis.development);
    Ok(development.map(|genesis| genesis.gateways.clone()))
}

//! `envelope.submit`: for clients that hold their own key.
//!
//! The envelope has its own nonce, so an Idempotency-Key is ignored. The response is that of the signed
//! action.

use ledger::base::canonical::Canonical;
use ledger::crypto::jws::base64url_decode;
use ledger::{Action, Envelope, Outcome};
use protocol::request;

use super::market::orders;
use super::{contract, meritorder, metering};
use crate::api::guard;
use crate::api::http::parse::ParseError;
use crate::api::http::request::{accepted, admit};
use crate::api::http::spec::ReadScope;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Json, Route, batch_errors, parse, request_log};
use crate::api::reader::Reader;
use crate::api::wire::outcome::{self, Detail, Submitted};

pub(crate) const ROUTES: &[Route] =
    &[
        Route::new::<request::envelope::Submit>(|request| Box::pin(submit(request)))
            .scope(ReadScope::Signer)
            .refusals(&[
                "bad_signature",
                "unknown_signer",
                "not_after_too_far",
                "no_majority_left",
                "node_exists",
                "unknown_node",
                "bad_address",
                "missing_role",
                "needs_both_sides",
                "signer_revoked",
                "epoch_not_ended",
                "not_due",
                "too_many_pending",
                "beyond_horizon",
                "over_budget",
                "budget_busy",
                "foreign_id",
            ]),
    ];

const EXPECTED: &str =
    "the canonical bytes of a signed envelope: signer, nonce, not_after, action, signature";

/// The envelope's bytes: the request's body if that is binary, or else the parameter `envelope`.
fn envelope_bytes(request: &ApiRequest) -> Result<Vec<u8>, ApiError> {
    if let Some(bytes) = &request.bytes {
        return Ok(bytes.to_vec());
    }

    let decode = |json: &Json| {
        let bytes = base64url_decode(&parse::string(json)?);
        bytes.ok_or_else(|| ParseError::Expected(format!("in base64url without padding, {EXPECTED}")))
    };
    Ok(request.params.required("envelope", decode)?)
}

async fn submit(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let bytes = envelope_bytes(&request)?;
    let envelope = Envelope::from_bytes(&bytes)
        .map_err(|error| ApiError::invalid_bytes("envelope", &bytes, format!("{EXPECTED} ({error})")))?;
    request_log::note_envelope(&envelope.action);

    // Submitting consumes the envelope and changes the ledger, so first collect what each kind of response
    // needs.
    let settled = match request.params.optional("batch", parse::flag)? {
        Some(true) => Submitted::many(&envelope.action),
        _ => Submitted::signed(&envelope.action),
    };
    let is_brief = request.params.optional("brief", parse::flag)?.unwrap_or(false);
    let contracts = contract::Submitted::of(&request, &envelope.action);
    let order = meritorder::Submitted::of(&request, &envelope.action);
    let members = orders::ordering_members(&envelope.action);
    // Where reads are private, the response shows only what the signer may read (docs/reference/api.md,
    // "Private reads").
    let reader = match request.reader {
        Reader::Unrestricted => Reader::Unrestricted,
        _ => Reader::of(&request.ledger(), envelope.signer),
    };

    admit(&*request.backend, request.limits, &envelope.action).await?;
    let reading = matches!(envelope.action, Action::UpdateReading { .. }).then(|| envelope.action.clone());
    let submitted = request.backend.submit_envelope(envelope).await;
    let submitted = submitted.map_err(ApiError::from).and_then(accepted);
    if let (Some(reading), Err(error)) = (&reading, &submitted) {
        metering::check_before_stages(&request, reading, error).await?;
    }
    let receipt = submitted.map_err(|error| {
        let decode_action = || Envelope::from_bytes(&bytes).ok().map(|envelope| envelope.action);
        batch_errors::locate(error, &*request.backend, batch_errors::in_batch, decode_action)
    })?;

    let receipt = guard::restrict(&*request.backend, &bytes, receipt);
    match receipt.outcome {
        Outcome::EpochSealed { .. } if is_brief => {
            outcome::epoch_sealed(&request, receipt, Detail::Brief).await
        }
        _ if let Some(reading) = &reading => outcome::reading_response(&request, receipt, reading).await,
        _ if let Some(contracts) = contracts => contracts.response(&request, reader, receipt).await,
        _ if let Some(order) = order => order.response(&request, reader, receipt).await,
        _ if !members.is_empty() => orders::response(&request, reader, receipt, &members).await,
        _ => outcome::settlement_response(&request, receipt, settled).await,
    }
}

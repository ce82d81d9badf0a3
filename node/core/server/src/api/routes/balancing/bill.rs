//! `balancing.bill`: an asset's bill for a period, with its proof.

use std::collections::BTreeSet;
use std::time::Duration;

use causes::{Accepted, Cause as _};
use ledger::{AssetId, ROOT, Refusal};
use protocol::request;
use protocol::response::books::bill::{BillWithProof, EstimatedPartner, ProofWithCauses};

use super::bill_estimates;
use super::bill_wording::Wording;
use crate::api::guard;
use crate::api::http::error::Denial;
use crate::api::http::parse::{self, ParseError};
use crate::api::http::request::require_asset;
use crate::api::http::spec::ReadScope;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Json, Route};
use crate::api::reader::Part;
use crate::backend::RequestError;
use crate::bill::{Bill, Cause, Format, Period, Proof};
use crate::billing::{BillError, Issued, Order};

const FORMATS: &[&str] = &[
    "json",
    "proof",
    "html",
    "csv",
    "text",
    "invoice",
    "invoice_with_proof",
    "proof_with_causes",
];

/// The estimated memory for one epoch of a proof, in bytes. The estimate for a whole proof is capped at
/// `MAX_BYTES`.
const EPOCH_BYTES: u64 = 16 << 10;
const MAX_BYTES: u64 = 128 << 20;

pub(crate) const ROUTES: &[Route] =
    &[
        Route::new::<request::balancing::Bill>(|request| Box::pin(bill(request)))
            .scope(ReadScope::Asset)
            .refusals(&["root_not_sealable", "has_causes"]),
    ];

/// Reads the start or end of a period as text, for [`Period::parse`].
fn edge(json: &Json) -> Result<String, ParseError> {
    match json {
        Json::Number(digits) => Ok(digits.clone()),
        // In a query, the `+` of an offset arrives as a space.
        _ => parse::text(json).map(|text| match text.rsplit_once(' ') {
            Some((time, offset)) if time.contains(':') => format!("{time}+{offset}"),
            _ => text,
        }),
    }
}

/// Refuses a customer the proof of an epoch that is withheld from it.
async fn check_withheld(request: &ApiRequest, proof: &Proof) -> Result<(), ApiError> {
    let asset = &proof.asset;
    let reader = request.reader;
    // Whether a group's closing entry is withheld depends on the group's journal. That may be archived, so
    // check those epochs below.
    let mut with_groups = BTreeSet::new();
    {
        let ledger = request.ledger();
        if !reader.is_customer_of(&ledger, asset) {
            return Ok(());
        }
        for statement in proof.statements() {
            if statement
                .closing()
                .is_some_and(|group| !reader.reads(&ledger, Part::Values, group))
            {
                with_groups.insert(statement.epoch);
            } else if reader.is_foreign(&ledger, asset, statement) {
                return Err(Denial::Moved(statement.epoch.get()).into());
            }
        }
    }

    for epoch in with_groups {
        if guard::is_withheld(request, asset, epoch).await? {
            return Err(Denial::Moved(epoch.get()).into());
        }
    }
    Ok(())
}

/// The parameters that a bill and its diagnosis share.
pub(super) fn asset_and_period(request: &ApiRequest) -> Result<(AssetId, Period), ApiError> {
    let params = &request.params;
    let asset = params.required("assetId", parse::asset)?;
    let month = params.optional("month", parse::text)?;
    let zone = params.optional("zone", parse::text)?;
    let from = params.optional("from", edge)?;
    let to = params.optional("to", edge)?;

    let range = (from.as_deref(), to.as_deref());
    let epoch_ms = request.limits.epoch_ms.unsigned_abs();
    let period = Period::parse(
        month.as_deref(),
        range,
        zone.as_deref().unwrap_or("UTC"),
        epoch_ms,
    );
    let period = period.map_err(|error| params.invalid(error.field, error.expected))?;

    if asset == *ROOT {
        return Err(Refusal::RootNotSealable {}.into());
    }
    require_asset(&request.ledger(), &asset)?;
    Ok((asset, period))
}

/// The response to a bill or a diagnosis that has failed.
pub(super) fn failure(request: &ApiRequest, error: BillError) -> ApiError {
    match error {
        BillError::TooLarge(expected) => {
            let has_month = matches!(request.params.optional("month", parse::text), Ok(Some(_)));
            request
                .params
                .invalid(if has_month { "month" } else { "to" }, expected)
                .into()
        }
        BillError::Damaged(why) => RequestError::from(why).into(),
        BillError::Busy => RequestError::Busy {
            retry_after: Duration::from_secs(1),
        }
        .into(),
        BillError::NoGenesis => RequestError::NoLeader.into(),
    }
}

fn order(request: &ApiRequest) -> Result<Order, ApiError> {
    let params = &request.params;
    let is_draft = params.optional("draft", parse::flag)?.unwrap_or(false);
    let accepted = params.optional("accept", parse::causes(Cause::NAMES))?;
    let (asset, period) = asset_and_period(request)?;

    Ok(Order {
        asset,
        period,
        is_draft,
        accepted: Accepted::from_iter(accepted.unwrap_or_default()),
    })
}

async fn bill(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let format = request
        .params
        .optional("format", parse::word(FORMATS, |word| word))?;
    let order = order(&request)?;

    let head = request.ledger().head().map(|block| block.header.index);
    // Right after sealing, the nodes are still signing the block.
    if let Some(head) = head {
        request.backend.certified(head).await;
    }

    let (media, page_format) = match format {
        Some("html") => ("text/html; charset=utf-8", Some(Format::Html)),
        Some("invoice") => ("text/html; charset=utf-8", Some(Format::Invoice)),
        Some("csv") => ("text/csv; charset=utf-8", Some(Format::Csv)),
        Some("text") => ("text/plain; charset=utf-8", Some(Format::Text)),
        _ => ("application/json", None),
    };
    let bytes = usize::try_from((order.period.epochs() * EPOCH_BYTES).min(MAX_BYTES)).unwrap_or(usize::MAX);

    Ok(ApiResponse::document(media, bytes, async move {
        let issued = request.backend.bill(&order).await;
        let Issued {
            proof,
            diagnosis,
            is_refused,
        } = issued.map_err(|error| failure(&request, error))?;
        check_withheld(&request, &proof).await?;

        let mut causes = Vec::new();
        let mut notes = Vec::new();
        if let Some(diagnosis) = &diagnosis {
            let wording = Wording::new(&request, diagnosis, &order.period)?;
            causes = wording.causes();
            notes = wording.notes();
        }
        if is_refused {
            return Err(ApiError::Causes(order.accepted.open(&causes)));
        }
        if format == Some("proof_with_causes") {
            let body = ProofWithCauses { proof, causes, notes };
            return Ok(threads::block_in_place(|| body.to_json())?);
        }

        let estimated_partners = match format {
            None | Some("json") => bill_estimates::partners(&request, &proof).await?,
            Some(_) => Vec::new(),
        };
        threads::block_in_place(|| render(proof, format, page_format, estimated_partners))
    }))
}

/// The response's body. Without a `page_format` it is JSON, whose content `format` chooses.
fn render(
    proof: Proof,
    format: Option<&str>,
    page_format: Option<Format>,
    estimated_partners: Vec<EstimatedPartner>,
) -> Result<String, ApiError> {
    if format == Some("proof") {
        return Ok(proof.try_to_json()?);
    }

    let bill = Bill::of(&proof).map_err(|why| RequestError::Damaged {
        why: format!("this node's data give an invalid bill: {why}"),
    })?;
    if let Some(page_format) = page_format {
        return Ok(bill.render(page_format));
    }

    // A second request may get a newer block or other signers, and so a proof that doesn't fit the page.
    if format == Some("invoice_with_proof") {
        let both =
            serde_json::json!({"invoice": bill.render(Format::Invoice), "proof": proof.try_to_json()?});
        return Ok(both.to_string());
    }

    let body = BillWithProof {
        bill,
        proof,
        estimated_partners,
    };
    Ok(serde_json::to_string(&body)?)
}

//! The routes that compute a month: its completeness, its run, and the invoices with their proofs.

use std::sync::Arc;

use billing::{Account, Certificate, Month};
use ledger::base::canonical::Canonical as _;
use ledger::crypto::digest::digest;
use ledger::crypto::jws::base64url;
use ledger::model::record::Record;
use protocol::request;
use protocol::request::common::MONTH;
use protocol::response::books::run::{BillingRun, Checked, MemberInvoice, Obstacle, Polled, Proofs};
use serde::Serialize;

use super::scope::{Viewer, still_has_its_meters};
use crate::api::http::parse::{self, ParseError};
use crate::api::http::spec::ReadScope;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Json, Page, Route};
use crate::api::wire::Hex;
use crate::community::{Community, Finished, Invoices, Query, RunError, RunStatus};

const JSON: &str = "application/json";
/// Estimated memory for one invoice in a response, and for one proof.
const INVOICE_BYTES: usize = 8 << 10;
const PROOF_BYTES: usize = 200 << 10;

const REFUSALS: &[&str] = &["missing_role", "cannot_bill"];

pub(crate) const ROUTES: &[Route] = &[
    Route::new::<request::community::Completeness>(|request| Box::pin(completeness(request)))
        .scope(ReadScope::Filtered)
        .refusals(REFUSALS),
    Route::new::<request::community::Run>(|request| Box::pin(run(request)))
        .scope(ReadScope::Filtered)
        .refusals(REFUSALS),
    Route::new::<request::community::Invoice>(|request| Box::pin(invoice(request)))
        .scope(ReadScope::Filtered)
        .refusals(&["missing_role", "cannot_bill", "unknown_invoice"]),
    Route::new::<request::community::Proofs>(|request| Box::pin(proofs(request)))
        .scope(ReadScope::Filtered)
        .refusals(REFUSALS),
];

fn month(json: &Json) -> Result<Month, ParseError> {
    let month = parse::text(json).ok().and_then(|text| text.parse().ok());
    month.ok_or_else(|| ParseError::Expected(MONTH.about.to_owned()))
}

fn done(result: impl Serialize) -> String {
    serde_json::to_string(&Polled {
        done: true,
        progress: None,
        result: Some(result),
    })
    .unwrap_or_default()
}

/// Polls a run, and responds with its progress or with what `write` makes of it, in about `bytes` bytes.
async fn respond(
    request: &ApiRequest,
    (query, is_final): (Query, bool),
    (media, bytes): (&'static str, impl FnOnce(usize) -> usize),
    write: impl FnOnce(&Finished) -> Result<String, ApiError> + Send + 'static,
) -> Result<ApiResponse, ApiError> {
    Ok(match request.backend.billing_run(query, is_final).await? {
        RunStatus::Running(progress) => ApiResponse::json(Polled::<()> {
            done: false,
            progress: Some(progress.snapshot()),
            result: None,
        }),
        RunStatus::Finished(finished) => {
            let count = invoices(&finished).map_or(0, |invoices| invoices.result.invoices.len());
            ApiResponse::document(media, bytes(count), async move {
                raft::block_in_place(|| write(&finished))
            })
        }
    })
}

fn invoices(finished: &Finished) -> Result<&Invoices, RunError> {
    let computed = &finished.computed;
    computed.invoices.as_ref().map_err(|error| {
        if awaits_seals(finished) {
            RunError::CannotBill(
                "quarter-hours await their seals under the current terms; try again later".to_owned(),
            )
        } else {
            error.clone()
        }
    })
}

fn awaits_seals(finished: &Finished) -> bool {
    let completeness = &finished.computed.completeness;
    !completeness.unsealed.is_empty() && completeness.prices.is_empty()
}

/// The query for a month at the ledger's present state.
async fn new_query(request: &ApiRequest, viewer: &Viewer, month: Month) -> Query {
    let head = request.ledger().head().map(|block| block.header.index);
    // Right after sealing, the nodes are still signing the block.
    if let Some(head) = head {
        request.backend.certified(head).await;
    }
    Query {
        community: viewer.ids.community(),
        month,
        entry: request.ledger().applied().unwrap_or(0),
        secret: digest("run-secret", &request.backend.nonce()),
        recorded: None,
    }
}

/// The query and the certificate of a month's recorded run, or else those of a draft.
async fn month_query(
    request: &ApiRequest,
    viewer: &Viewer,
    month: Month,
) -> Result<(Query, Certificate), ApiError> {
    let draft = new_query(request, viewer, month).await;
    let ledger = request.ledger();
    let community = Community::now(&ledger, &draft.community)?;
    Ok(match community.run_of(month) {
        Some(recorded) => (
            community.query_of(recorded),
            Certificate::new(
                recorded.run.header(),
                recorded.signatures.clone(),
                &ledger.links(),
            ),
        ),
        None => (draft, Certificate::default()),
    })
}

/// Errors may name other members, so a member gets no details.
fn for_member(error: ApiError, reads_all: bool) -> ApiError {
    match error {
        ApiError::CannotBill(_) if !reads_all => ApiError::CannotBill(
            "this month can't be computed at present; the community's operator can see why".to_owned(),
        ),
        other => other,
    }
}

async fn completeness(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let viewer = Viewer::of(&request)?;
    let month = request.params.required("month", month)?;
    let query = new_query(&request, &viewer, month).await;
    let reads_all = viewer.reads_all;
    if !reads_all {
        let ledger = request.ledger();
        let terms = Community::now(&ledger, &query.community).and_then(|community| community.newest_terms());
        if !terms.is_ok_and(|terms| {
            terms
                .members
                .iter()
                .any(|member| viewer.reads(&ledger, &member.id))
        }) {
            viewer.require_all()?;
        }
    }
    let backend = Arc::clone(&request.backend);
    let write = move |finished: &Finished| {
        let mut completeness = finished.computed.completeness.clone();
        if !reads_all {
            let ledger = backend.query();
            for meters in [
                &mut completeness.missing,
                &mut completeness.estimated,
                &mut completeness.wrong_direction,
            ] {
                meters.retain(|days| viewer.reads(&ledger, &days.member));
            }
            completeness.unassigned.clear();
            completeness.no_feed_in.clear();
            completeness.prices.fill("a price is missing".to_owned());
        }
        Ok(done(Checked { completeness }))
    };
    let response = respond(
        &request,
        (query, false),
        (JSON, |count| count * INVOICE_BYTES),
        write,
    )
    .await;
    response.map_err(|error| for_member(error, reads_all))
}

async fn run(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let viewer = Viewer::of(&request)?;
    let month = request.params.required("month", month)?;
    let is_final = request.params.optional("final", parse::flag)?.unwrap_or(false);
    let allow_missing = request
        .params
        .optional("allow_missing", parse::flag)?
        .unwrap_or(false);
    viewer.require_all()?;
    let (query, _) = month_query(&request, &viewer, month).await?;
    let recorded = query.recorded.is_some();
    let is_final = is_final && !recorded;
    let write = move |finished: &Finished| {
        let computed = &finished.computed;
        let (invoices, signed) = match invoices(finished) {
            Ok(invoices) => (
                Some(invoices),
                is_final.then(|| signed(finished, invoices, allow_missing)),
            ),
            Err(error) if awaits_seals(finished) => (None, Some(Err(("unsealed", error.to_string())))),
            Err(error) => return Err(error.into()),
        };
        Ok(done(BillingRun {
            number: computed.number,
            recorded,
            entry: computed.entry,
            root: invoices.map(|invoices| Hex(invoices.run.root)),
            completeness: computed.completeness.clone(),
            invoices: invoices.map_or_else(Vec::new, |invoices| invoices.result.invoices.clone()),
            account: invoices.map_or(Account::default(), |invoices| invoices.result.account),
            record: signed.clone().and_then(Result::ok),
            obstacle: signed.and_then(Result::err).map(|(code, message)| Obstacle {
                code: code.to_owned(),
                message,
            }),
        }))
    };
    respond(
        &request,
        (query, is_final),
        (JSON, |count| count * INVOICE_BYTES),
        write,
    )
    .await
}

/// A final run's record, or the code and message of its obstacle.
fn signed(
    finished: &Finished,
    invoices: &Invoices,
    allow_missing: bool,
) -> Result<String, (&'static str, String)> {
    let missing = finished.computed.completeness.missing.len();
    match (&finished.computed.obstacle, finished.signatures.clone()) {
        (Some(obstacle), _) => Err(obstacle.clone()),
        _ if missing > 0 && !allow_missing => {
            Err(("missing_values", format!("{missing} meter(s) lack values")))
        }
        (None, None) => Err((
            "no_quorum",
            "too few voters have confirmed the run; check `gridseal status`, and try again".to_owned(),
        )),
        (None, Some(signatures)) => Ok(base64url(
            &Record::Run {
                run: Arc::new(invoices.run.clone()),
                signatures,
            }
            .to_bytes(),
        )),
    }
}

async fn invoice(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let viewer = Viewer::of(&request)?;
    let month = request.params.required("month", month)?;
    let format = request
        .params
        .optional("format", parse::word(&["json", "proof", "html"], |word| word))?;
    let member = viewer.require_member(&request, &request.params.required("member", parse::asset)?)?;
    let (query, certificate) = month_query(&request, &viewer, month).await?;
    let recorded = query.recorded.is_some();
    let reads_all = viewer.reads_all;
    if recorded && !reads_all {
        let terms = |entry| Community::as_of(&request.ledger(), &query.community, entry)?.terms(month);
        if !still_has_its_meters(&terms(query.entry)?.0, &terms(u64::MAX)?.0, &member, month) {
            viewer.require_all()?;
        }
    }
    let write = move |finished: &Finished| {
        let invoices = invoices(finished).map_err(|error| for_member(error.into(), reads_all))?;
        let proof = invoices
            .result
            .proof(&member, &certificate)
            .ok_or_else(|| ApiError::NotFound {
                code: "unknown_invoice",
                message: format!("`{member}` has no invoice for {month}"),
                field: "member",
            })?;
        Ok(match format {
            Some("html") => crate::bill::invoice::html(&proof, &Default::default()),
            Some("proof") => serde_json::to_string(&proof).unwrap_or_default(),
            _ => done(MemberInvoice {
                recorded,
                invoice: proof.invoice.clone(),
                proof: recorded.then_some(proof),
            }),
        })
    };
    let media = if format == Some("html") {
        "text/html; charset=utf-8"
    } else {
        JSON
    };
    let response = respond(&request, (query, false), (media, |_| PROOF_BYTES), write).await;
    response.map_err(|error| for_member(error, reads_all))
}

async fn proofs(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let viewer = Viewer::of(&request)?;
    let month = request.params.required("month", month)?;
    let page = Page::within(&request.params, 100, 100)?;
    viewer.require_all()?;
    let (query, certificate) = month_query(&request, &viewer, month).await?;
    let write = move |finished: &Finished| {
        let Invoices { result, run } = invoices(finished)?;
        let total = result.invoices.len();
        let proofs = result.invoices[page.of(total)]
            .iter()
            .filter_map(|invoice| result.proof(&invoice.member, &certificate));
        Ok(done(Proofs {
            total,
            root: Hex(run.root),
            proofs: proofs.collect(),
        }))
    };
    respond(
        &request,
        (query, false),
        (JSON, move |count| page.of(count).len() * PROOF_BYTES),
        write,
    )
    .await
}

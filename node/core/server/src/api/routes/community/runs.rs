//! The routes that compute a month: its completeness, its run, and the invoices with their proofs.

use std::collections::BTreeSet;
use std::sync::{Arc, LazyLock};

use causes::{Accepted, Command, Message, message};
use community::{Account, Certificate, Month};
use formatting::{counted, list};
use ledger::base::canonical::Canonical as _;
use ledger::crypto::digest::digest;
use ledger::crypto::jws::base64url;
use ledger::model::record::Record;
use protocol::request;
use protocol::request::common::MONTH;
use protocol::response::books::run::{
    BillingRun, Checked, FILE_CAUSES, MISSING_VALUES, MemberInvoice, NODE_CAUSES, Obstacle, Polled, Proofs,
};
use serde::Serialize;

use super::scope::{Viewer, still_has_its_meters};
use crate::api::http::parse::{self, ParseError};
use crate::api::http::spec::ReadScope;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Json, Page, Route};
use crate::api::wire::Hex;
use crate::bill::invoice::{self as pages, Letterhead};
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

/// The JSON of a finished run's result.
fn done(result: impl Serialize) -> Result<String, ApiError> {
    let polled = Polled {
        done: true,
        progress: None,
        result: Some(result),
    };
    Ok(serde_json::to_string(&polled)?)
}

/// Starts or polls a run that the voters don't sign.
async fn poll_unsigned(request: &ApiRequest, query: Query) -> Result<RunStatus, ApiError> {
    let is_final = false;
    Ok(request.backend.billing_run(query, is_final).await?)
}

/// Responds with a run's progress, or with what `write` makes of its result. `bytes` estimates the memory for
/// that from the number of invoices.
fn respond(
    status: RunStatus,
    media: &'static str,
    bytes: impl FnOnce(usize) -> usize,
    write: impl FnOnce(&Finished) -> Result<String, ApiError> + Send + 'static,
) -> ApiResponse {
    match status {
        RunStatus::Running(progress) => ApiResponse::json(Polled::<()> {
            done: false,
            progress: Some(progress.snapshot()),
            result: None,
        }),
        RunStatus::Finished(finished) => {
            let count = invoices(&finished).map_or(0, |invoices| invoices.result.invoices.len());
            ApiResponse::document(media, bytes(count), async move {
                threads::block_in_place(|| write(&finished))
            })
        }
    }
}

fn invoices(finished: &Finished) -> Result<&Invoices, RunError> {
    let computed = &finished.computed;
    computed.invoices.as_ref().map_err(|error| {
        if awaits_seals(finished) {
            RunError::CannotBill(
                "quarter-hours await their seals under the current terms; try again later".into(),
            )
        } else {
            error.clone()
        }
    })
}

/// Whether some epochs are unsealed, and no price is missing.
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
        accepted: Accepted::default(),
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
            "this month can't be computed at present; the community's operator can see why".into(),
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
        let reads_a_member = terms.is_ok_and(|terms| {
            terms
                .members
                .iter()
                .any(|member| viewer.reads(&ledger, &member.id))
        });
        if !reads_a_member {
            viewer.require_all()?;
        }
    }

    let backend = Arc::clone(&request.backend);
    let write = move |finished: &Finished| {
        let mut completeness = finished.computed.completeness.clone();
        // A member learns only about its own meters (docs/reference/api.md, "Communities").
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
            completeness
                .unstated_direction
                .retain(|meter| viewer.reads(&ledger, &meter.member));
            completeness.prices.fill("a price is missing".to_owned());
        }
        done(Checked { completeness })
    };

    let status = poll_unsigned(&request, query).await;
    let status = status.map_err(|error| for_member(error, reads_all))?;
    Ok(respond(status, JSON, |count| count * INVOICE_BYTES, write))
}

async fn run(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let viewer = Viewer::of(&request)?;
    let month = request.params.required("month", month)?;
    let wants_final = request.params.optional("final", parse::flag)?.unwrap_or(false);
    let accepted = accepted(&request)?;
    viewer.require_all()?;

    let (mut query, _) = month_query(&request, &viewer, month).await?;
    let recorded = query.recorded.is_some();
    // The voters have already signed a recorded run.
    let is_final = wants_final && !recorded;
    if is_final {
        query.accepted = accepted.names().filter(|name| *name != MISSING_VALUES).collect();
    }

    let write = move |finished: &Finished| {
        let mut record = None;
        let mut obstacle = None;
        let invoices = match invoices(finished) {
            Ok(invoices) => Some(invoices),
            Err(error) if awaits_seals(finished) => {
                obstacle = Some(new_obstacle("unsealed", error.to_string()));
                None
            }
            Err(error) => return Err(error.into()),
        };
        if is_final && let Some(invoices) = invoices {
            match signed_record(finished, invoices, &accepted) {
                Ok(signed) => record = Some(signed),
                Err(found) => obstacle = Some(found),
            }
        }

        let computed = &finished.computed;
        done(BillingRun {
            number: computed.number,
            recorded,
            entry: computed.entry,
            root: invoices.map(|invoices| Hex(invoices.run.root)),
            completeness: computed.completeness.clone(),
            invoices: invoices.map_or_else(Vec::new, |invoices| invoices.result.invoices.clone()),
            account: invoices.map_or(Account::default(), |invoices| invoices.result.account),
            causes: Some(computed.causes.clone()),
            // A draft may be answered by somebody else's final run.
            accepted: if is_final || recorded {
                computed.accepted.clone()
            } else {
                Accepted::default()
            },
            record,
            obstacle,
        })
    };

    let status = request.backend.billing_run(query, is_final).await?;
    Ok(respond(status, JSON, |count| count * INVOICE_BYTES, write))
}

/// The causes that a request for a run accepts.
fn accepted(request: &ApiRequest) -> Result<Accepted, ApiError> {
    static NAMES: LazyLock<Vec<&str>> = LazyLock::new(|| [NODE_CAUSES, FILE_CAUSES].concat());

    let params = &request.params;
    let names = params.optional("accept", parse::causes(NAMES.as_slice()))?;
    let allow_missing = params.optional("allow_missing", parse::flag)?.unwrap_or(false);
    Ok(Accepted::from_iter(names.unwrap_or_default()).with(MISSING_VALUES, allow_missing))
}

/// A final run's record in base64url, for `community.record` (docs/internals/rules.md, "Records").
fn signed_record(finished: &Finished, invoices: &Invoices, accepted: &Accepted) -> Result<String, Obstacle> {
    if let Some((code, message)) = &finished.computed.obstacle {
        return Err(new_obstacle(code, message.clone()));
    }

    // Voters sign a run with missing values, because its invoices disclose them. So the caller decides.
    let missing = finished.computed.completeness.missing.len();
    if missing > 0 && !accepted.contains(MISSING_VALUES) {
        return Err(new_obstacle(
            "missing_values",
            format!("values are missing for {}", counted(missing, "meter")),
        ));
    }

    let open = accepted.open(&finished.computed.causes);
    if !open.is_empty() {
        let names = BTreeSet::from_iter(open.iter().map(|cause| cause.name.as_str()));
        let message = format!("the run has causes that aren't accepted: {}", list(names));
        return Err(new_obstacle("has_causes", message));
    }

    let Some(signatures) = finished.signatures.clone() else {
        let message = message!(
            "too few voters have confirmed the run; check `{status}`, and try again";
            status = Command::new("status")
        );
        return Err(new_obstacle("no_quorum", message));
    };
    let run = Arc::new(invoices.run.clone());
    Ok(base64url(&Record::Run { run, signatures }.to_bytes()))
}

fn new_obstacle(code: &str, message: impl Into<Message>) -> Obstacle {
    let Message { text, mentions } = message.into();
    Obstacle {
        code: code.to_owned(),
        message: text,
        mentions,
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
    let mut letterhead = Letterhead::default();
    letterhead.accepted = query.accepted.clone();
    let reads_all = viewer.reads_all;
    if recorded && !reads_all {
        let terms_as_of = |entry| Community::as_of(&request.ledger(), &query.community, entry)?.terms(month);
        let (billed, _) = terms_as_of(query.entry)?;
        let (current, _) = terms_as_of(u64::MAX)?;
        if !still_has_its_meters(&billed, &current, &member, month) {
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
            Some("html") => pages::html(&proof, &letterhead),
            Some("proof") => serde_json::to_string(&proof)?,
            _ => done(MemberInvoice {
                recorded,
                invoice: proof.invoice.clone(),
                proof: recorded.then_some(proof),
            })?,
        })
    };
    let media = if format == Some("html") {
        "text/html; charset=utf-8"
    } else {
        JSON
    };

    let status = poll_unsigned(&request, query).await;
    let status = status.map_err(|error| for_member(error, reads_all))?;
    Ok(respond(status, media, |_| PROOF_BYTES, write))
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
        done(Proofs {
            total,
            root: Hex(run.root),
            proofs: proofs.collect(),
        })
    };

    let status = poll_unsigned(&request, query).await?;
    Ok(respond(
        status,
        JSON,
        |count| page.of(count).len() * PROOF_BYTES,
        write,
    ))
}

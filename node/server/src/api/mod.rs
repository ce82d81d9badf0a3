//! The HTTP edge of a node: `POST` and `GET /api/<service>/<action>`, and what operators ask.
//!
//! ```text
//! request ─ route ─ Call (body + query → Params) ─ handler ─┬─ submit ─ Backend ─ … ─ receipt ─ outcome ─ Answer
//!                                                           └─ barrier ─ read the ledger ─────────────── Answer
//!                      every error on the way is a Fault ─ status, code, message, once ───────────────── JSON
//! ```
//!
//! | file | what |
//! |---|---|
//! | [`backend`] | what the edge asks of a node |
//! | `route` | the table of actions: routing, parameters, OpenAPI |
//! | `body`, `call`, `json`, `query`, `params` | from bytes to values that can't be wrong |
//! | `epochs`, `ids` | what new settlements and new ids must be |
//! | `asset`, `contract`, `meritorder`, `balancing`, … | one file a service |
//! | `outcome`, `wire` | from the ledger's words to JSON |
//! | `answer`, `writer`, `paging` | long answers piece by piece, and in pages where clients ask for them |
//! | `room` | the memory that all requests may take together |
//! | `error`, `codes`, `rows` | from what went wrong to a status, a place and what would be right |
//! | `browser` | who may not write |
//! | `openapi` | the document, made of the table and checked in |
//! | `stream` | settlements in binary frames, past HTTP and JSON |
//! | `breaking` | faults on purpose |
//! | `events` | what happens, as it happens |
//! | `health`, `page` | for operators |
//!
//! What always holds: every answer carries the ledger's time (`GridSeal-Now`, and `now` in errors); a write is
//! answered after it was applied here, or with an error that says whether it may still have an effect; a
//! read shows all that was acknowledged before it, unless the client says `consistency=local`; there is no 500.
//!
//! Absent on purpose: sockets, clocks and randomness (this runs in a simulator as it is); knowledge of Raft; EAF's
//! `contract.process`, which counted energy on a contract by hand: here only sealing does.

mod error_codes;
mod http;
mod openapi;
mod routes;
#[cfg(test)]
mod tests;
mod wire;

use std::sync::Arc;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::Method;
use axum::response::Response;
use axum::routing::get;
use tokio::time::Instant;

pub use crate::backend;
use crate::backend::Backend;
use crate::base::config::Cluster;
use crate::metrics::Metrics;
use http::memory_budget::MemoryBudget;
use http::spec::Access;
use http::state::{Limits, Neighbours};
use http::{ApiError, ApiRequest, ApiResponse, AppState, Route, csrf, ids};
use routes::{events, fault_injection, health, stream, web_page};

pub use routes::takes_text;

/// Whether `service.action` changes nothing, however often it is asked. One that this build doesn't know may.
pub fn reads(name: &str) -> bool {
    let route = name
        .split_once('.')
        .and_then(|(service, action)| routes::find(service, action));
    route.is_some_and(|route| route.access != Access::Write && route.methods.list().contains(&Method::GET))
}

/// All that a node serves over HTTP.
pub fn router<B: Backend>(backend: Arc<B>, cluster: &Cluster) -> Router {
    let limits = Limits {
        body_bytes: cluster.limits.body_bytes,
        batch: cluster.limits.batch,
        epoch_ms: cluster.epoch_ms.cast_signed(),
    };
    let state = AppState {
        backend,
        limits,
        budget: MemoryBudget::new(cluster.limits.memory_bytes),
        metrics: Arc::new(Metrics::new()),
        neighbours: Arc::new(Neighbours::new(cluster)),
    };
    Router::new()
        .route("/", get(web_page::index))
        .route("/page/{name}", get(web_page::file))
        .route("/healthz", get(health::healthz))
        .route("/readyz", get(health::readyz))
        .route("/metrics", get(health::metrics))
        .route("/api/openapi.json", get(openapi::serve))
        .route(crate::base::stream_protocol::PATH, get(stream::open))
        .route(events::PATH, get(events::serve))
        .route(
            fault_injection::PATH,
            get(fault_injection::list).post(fault_injection::inject),
        )
        .method_not_allowed_fallback(dispatch)
        .fallback(dispatch)
        .with_state(state)
}

/// Everything under `/api/`, and what isn't there.
async fn dispatch(State(state): State<AppState>, request: Request) -> Response {
    let started = Instant::now();
    let path = request.uri().path().to_owned();
    let found = find(&path, request.method());
    let action = found.as_ref().map_or("unknown", |route| route.name);
    let result = match found {
        Ok(route) => respond(&state, route, request).await,
        Err(error) => Err(error),
    };
    let response = result.unwrap_or_else(|error| state.error_response(&error));
    state
        .metrics
        .answered(action, response.status().as_u16(), started.elapsed());
    response
}

fn find(path: &str, method: &Method) -> Result<&'static Route, ApiError> {
    let inner = path.strip_prefix("/api/");
    // What is outside is no action, but may have been meant as one.
    let mut parts = inner
        .unwrap_or(path.trim_start_matches('/'))
        .trim_end_matches('/')
        .split('/');
    let (service, action) = (parts.next().unwrap_or_default(), parts.next().unwrap_or_default());
    let route = routes::find(service, action)
        .filter(|_| inner.is_some() && parts.next().is_none())
        .ok_or_else(|| ApiError::NoSuchAction {
            name: path.chars().take(120).collect(),
            hint: routes::similar(service, action),
        })?;
    if !route.allows(method) {
        return Err(ApiError::Method {
            action: route.name,
            allowed: route.methods.list(),
            method: method.to_string(),
        });
    }
    Ok(route)
}

async fn respond(state: &AppState, route: &'static Route, request: Request) -> Result<Response, ApiError> {
    let response = perform(state, route, request).await?;
    let done = route.access == Access::Write;
    response.respond(&state.budget, done, || state.now()).await
}

async fn perform(state: &AppState, route: &'static Route, request: Request) -> Result<ApiResponse, ApiError> {
    if route.access == Access::Write {
        csrf::may_write(request.headers())?;
    }
    let (mut request, consistency) = ApiRequest::read(request, route.params, route.body, state).await?;
    request.await_consistency(route.access, consistency).await?;
    let (params, batch) = (&mut request.params, &mut request.batch);
    ids::normalize_params(&*state.backend, params, batch, route.access).await?;
    (route.handler)(request).await
}

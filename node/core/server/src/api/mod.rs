//! A node's HTTP API: `POST` and `GET /api/<service>/<action>`, and the operator endpoints.
//!
//! ```text
//! request ─ Route ─ ApiRequest (body + query → Params) ─ handler ─┬─ submit ─ Backend ─ receipt ─ outcome ─ ApiResponse
//!                                                                 └─ barrier ─ read the ledger ──────────── ApiResponse
//! ```
//!
//! `routes` has the handlers, `wire` the response bodies that they share, and `http` the plumbing. `openapi`
//! serves the document that a test generates from the route table. Where reads are private, `guard` checks
//! each route's scope and `reader` says what a key may see. In a development cluster, `guard` admits only the
//! owner. The API reaches the node only through [`crate::backend`].
//!
//! Invariants: every response carries the ledger's time (`GridSeal-Now`, and `now` in errors); a write
//! returns after it was applied on this node, or with an error that says whether it may still take effect; a
//! read sees every write acknowledged before it, unless the client sends `consistency=local`; the status is
//! never 500.
//!
//! Deliberately absent: sockets, clocks and randomness (this code runs unchanged in the simulator); knowledge
//! of Raft; EAF's `contract.process`, which counted energy on a contract by hand. Here only sealing does
//! that.

#[cfg(test)]
mod error_codes;
mod guard;
mod http;
mod openapi;
mod reader;
mod routes;
#[cfg(test)]
mod tests;
mod wire;

use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::Arc;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::Method;
use axum::middleware::{self, Next};
use axum::response::Response;
use axum::routing::{get, post};
use bytes::Bytes;
use config::Cluster;
use gridseal_client::Connector;
use ledger::Action;
use protocol::Call as _;
use tokio::time::Instant;

use crate::backend::Backend;
use crate::fault_injection::lost_response;
use crate::limits::reads::ReadLimiter;
use crate::metrics::Metrics;
use crate::runtime::http_server::DropConnection;
use http::cluster_nodes::ClusterNodes;
use http::error::Denial;
use http::memory_budget::MemoryBudget;
use http::request_log::{self, RequestIds};
use http::spec::Access;
use http::state::Limits;
use http::{ApiError, ApiRequest, AppState, Route, csrf, ids};
use reader::Reader;
use routes::{events, fault_injection, health, relay, stream, web_page};

pub use crate::base::id_text::quoted_id;
pub use protocol::input::ids::normalized as normalized_id;
pub(crate) use protocol::signable;
pub(crate) use routes::status_json;
pub use routes::takes_text;
pub use wire::summary::{details, summary, summary_epochs, terms_in_words};

/// The name in metrics and log lines of a request that matches no route.
const UNKNOWN: &str = "unknown";

/// Whether `service.action` is read-only. False for an action that this build doesn't know.
pub fn reads(name: &str) -> bool {
    let route = name
        .split_once('.')
        .and_then(|(service, action)| routes::find(service, action));
    route.is_some_and(|route| route.access != Access::Write && route.methods.list().contains(&Method::GET))
}

/// Whether `service.action` writes through the log.
pub fn writes(name: &str) -> bool {
    routes::all().any(|route| route.name == name && route.access == Access::Write)
}

/// The action that a node would sign for a write. `None` if the request is invalid, or isn't exactly one
/// action.
pub fn requested_action(name: &str, content_type: &str, body: Bytes, epoch_ms: u64) -> Option<Action> {
    let write = signable::Write::find(name).filter(|write| write.can_be_signed())?;
    let parsed = write.parse(content_type, body, "any key", epoch_ms, &BTreeSet::new());
    let [(_, action)] = <[_; 1]>::try_from(parsed.ok()?.actions).ok()?;
    Some(action)
}

/// Builds the router for all of a node's HTTP routes. Some of them call other nodes, with `connector`.
pub fn router<B: Backend>(backend: Arc<B>, cluster: &Cluster, connector: Connector) -> Router {
    let limits = Limits {
        body_bytes: cluster.limits.body_bytes,
        batch: cluster.limits.batch,
        epoch_ms: cluster.epoch_ms.cast_signed(),
    };
    let state = AppState {
        request_ids: Arc::new(RequestIds::new(backend.status().node, backend.clock())),
        backend,
        limits,
        budget: MemoryBudget::new(cluster.limits.memory_bytes),
        frame_budget: MemoryBudget::new(cluster.limits.memory_bytes / 4),
        reads: ReadLimiter::default(),
        metrics: Arc::new(Metrics::new()),
        cluster_nodes: Arc::new(ClusterNodes::new(cluster, connector)),
    };
    Router::new()
        .route("/", get(web_page::index))
        .route("/page/{*name}", get(web_page::file))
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
        .route(
            fault_injection::LIVE_PATH,
            get(fault_injection::show_live).post(fault_injection::switch_live),
        )
        .route(relay::PATH, post(relay::serve))
        .method_not_allowed_fallback(refuse_method)
        .route_layer(middleware::from_fn_with_state(state.clone(), serve_path))
        .fallback(dispatch)
        .with_state(state)
}

/// How many characters of a path an error repeats.
const MAX_QUOTED_PATH: usize = 120;

/// Wraps the paths outside the route table. Every one that isn't listed here is closed where reads are
/// private, and to the strangers of a development cluster.
async fn serve_path(State(state): State<AppState>, request: Request, next: Next) -> Response {
    const PUBLIC: [&str; 6] = [
        "/",
        "/page/",
        "/healthz",
        "/readyz",
        "/metrics",
        "/api/openapi.json",
    ];
    // The first takes only signed writes, and the second checks its token itself.
    const GUARDED: [&str; 2] = [crate::base::stream_protocol::PATH, events::PATH];
    const CLOSED: [&str; 3] = [fault_injection::PATH, fault_injection::LIVE_PATH, relay::PATH];
    let path = request.uri().path();
    let path = if path.starts_with("/page/") {
        "/page/"
    } else {
        path
    };
    let listed = PUBLIC.into_iter().chain(GUARDED).find(|listed| *listed == path);
    let name = listed.or(CLOSED.into_iter().find(|closed| *closed == path));
    let id = state.request_ids.of(request.headers());

    // Fault injection requires the owner after its own checks, which no token lifts.
    let is_for_owner =
        !PUBLIC.contains(&path) && ![fault_injection::PATH, fault_injection::LIVE_PATH].contains(&path);
    let handler = async {
        if listed.is_none() && state.backend.is_private() {
            return state.error_response(&Denial::Closed.into());
        }
        if is_for_owner
            && let Err(error) = guard::require_owner(&state, request.headers(), request.extensions()).await
        {
            return state.error_response(&error);
        }
        next.run(request).await
    };
    request_log::run(id, name.unwrap_or(UNKNOWN), pin!(handler)).await
}

/// Answers a method that a path outside the route table doesn't take. [`serve_path`] logs it.
async fn refuse_method(State(state): State<AppState>, request: Request) -> Response {
    const GET: &[Method] = &[Method::GET, Method::HEAD];
    const GET_POST: &[Method] = &[Method::GET, Method::HEAD, Method::POST];
    const POST: &[Method] = &[Method::POST];

    let path = request.uri().path();
    let allowed = match path {
        fault_injection::PATH | fault_injection::LIVE_PATH => GET_POST,
        relay::PATH => POST,
        _ => GET,
    };
    let refusal = ApiError::Method {
        action: path.chars().take(MAX_QUOTED_PATH).collect(),
        allowed,
        method: request.method().to_string(),
    };
    answer(&state, Err(refusal), request).await
}

/// Handles the actions under `/api/` and all unknown paths.
async fn dispatch(State(state): State<AppState>, request: Request) -> Response {
    let found = find(request.uri().path(), request.method());
    let action = found.as_ref().map_or(UNKNOWN, |route| route.name);
    let id = state.request_ids.of(request.headers());
    request_log::run(id, action, pin!(answer(&state, found, request))).await
}

async fn answer(state: &AppState, found: Result<&'static Route, ApiError>, request: Request) -> Response {
    let started = Instant::now();
    let action = found.as_ref().map_or(UNKNOWN, |route| route.name);
    let loses = state
        .backend
        .parent()
        .is_some_and(|parent| parent.loses_responses());
    let (result, is_lost) = match found {
        Ok(route) if loses => lost_response::watch(Box::pin(respond(state, route, request))).await,
        Ok(route) => (respond(state, route, request).await, false),
        Err(error) => (Err(error), false),
    };
    let mut response = result.unwrap_or_else(|error| state.error_response(&error));
    if is_lost {
        response.extensions_mut().insert(DropConnection);
    }
    state
        .metrics
        .answered(action, response.status().as_u16(), started.elapsed());
    response
}

fn find(path: &str, method: &Method) -> Result<&'static Route, ApiError> {
    let inner = path.strip_prefix("/api/");
    // A path outside `/api/` is not an action, but still gets a suggestion.
    let mut parts = inner
        .unwrap_or(path.trim_start_matches('/'))
        .trim_end_matches('/')
        .split('/');
    let service = parts.next().unwrap_or_default();
    let action = parts.next().unwrap_or_default();
    let route = routes::find(service, action)
        .filter(|_| inner.is_some() && parts.next().is_none())
        .ok_or_else(|| ApiError::NoSuchAction {
            name: path.chars().take(MAX_QUOTED_PATH).collect(),
            hint: routes::similar(service, action),
        })?;
    if !route.allows(method) {
        return Err(ApiError::Method {
            action: route.name.to_owned(),
            allowed: route.methods.list(),
            method: method.to_string(),
        });
    }
    Ok(route)
}

async fn respond(state: &AppState, route: &'static Route, request: Request) -> Result<Response, ApiError> {
    if route.access == Access::Write {
        csrf::may_write(request.headers())?;
        if let Some(hosts) = &state.cluster_nodes.development_hosts {
            csrf::may_write_unsigned(request.method(), request.headers(), hosts)?;
        }
    }
    // A client needs the cluster's id to make its token.
    if route.name != protocol::request::cluster::Genesis::NAME {
        guard::require_owner(state, request.headers(), request.extensions()).await?;
    }
    let token = guard::token(&*state.backend, route, request.headers())?;
    let (mut request, consistency) = ApiRequest::read(request, route.params, route.body, state).await?;
    request.await_consistency(route.access, consistency).await?;
    let params = &mut request.input.params;
    let batch = &mut request.input.batch;
    ids::normalize_params(&*state.backend, params, batch, route.access).await?;
    let mut open_read = None;
    // After the read barrier, so that a grant or a revocation counts once it is acknowledged.
    if let Some(token) = token {
        request.reader = guard::authorize(&request, route.scope, &token)?;
        if let Reader::Key(key) = request.reader {
            let admitted = state.reads.read(key).await;
            open_read = Some(admitted.ok_or_else(|| guard::too_many_reads(&*state.backend, key))?);
        }
        guard::check_epoch(&request, route).await?;
    }
    let response = (route.handler)(request).await?;
    let done = route.access == Access::Write;
    let response = response.respond(&state.budget, done, || state.now()).await?;
    Ok(match open_read {
        Some(read) => guard::hold_until_sent(response, read),
        None => response,
    })
}

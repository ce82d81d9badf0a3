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

mod access;
mod answer;
mod asset;
mod audit;
mod balancing;
mod body;
mod breaking;
mod browser;
mod call;
mod cluster;
mod codes;
mod contract;
mod demometer;
mod envelope;
mod epochs;
mod error;
mod events;
mod filter;
mod health;
mod ids;
mod json;
mod meritorder;
mod metering;
mod nodes;
mod openapi;
mod outcome;
mod page;
mod paging;
mod params;
mod query;
mod room;
mod route;
mod rows;
mod settlement;
mod stream;
#[cfg(test)]
mod tests;
mod wire;
mod writer;

use std::sync::Arc;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::Method;
use axum::response::Response;
use axum::routing::get;
use ledger::Timestamp;
use tokio::time::Instant;

pub use crate::backend;
use crate::base::config::Cluster;
use crate::metrics::Metrics;
use backend::Backend;
use call::Call;
use error::Fault;
use room::Room;
use route::{Access, Route};

pub use route::takes_text;

/// What one request may ask for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    /// Largest body, in bytes.
    pub(crate) body_bytes: usize,
    /// Most settlements.
    pub(crate) batch: usize,
    /// How long an epoch lasts. No limit, but what those of new settlements follow from.
    pub(crate) epoch_ms: i64,
}

/// What all requests share.
#[derive(Clone)]
pub(crate) struct Edge {
    backend: Arc<dyn Backend>,
    limits: Limits,
    room: Room,
    metrics: Arc<Metrics>,
    neighbours: Arc<nodes::Neighbours>,
}

impl Edge {
    fn now(&self) -> Timestamp {
        self.backend.glance().now
    }

    /// What is answered instead.
    fn fault(&self, fault: &Fault) -> Response {
        let now = fault.now().unwrap_or_else(|| self.now());
        let mut response = answer::json(fault.status().0, fault.body(now), now);
        response.headers_mut().extend(fault.headers());
        response
    }
}

/// Whether `service.action` changes nothing, however often it is asked. One that this build doesn't know may.
pub fn reads(name: &str) -> bool {
    let route = name
        .split_once('.')
        .and_then(|(service, action)| route::find(service, action));
    route.is_some_and(|route| {
        route.access != route::Access::Write && route.methods.list().contains(&Method::GET)
    })
}

/// All that a node serves over HTTP.
pub fn router<B: Backend>(backend: Arc<B>, cluster: &Cluster) -> Router {
    let limits = Limits {
        body_bytes: cluster.limits.body_bytes,
        batch: cluster.limits.batch,
        epoch_ms: cluster.epoch_ms.cast_signed(),
    };
    let edge = Edge {
        backend,
        limits,
        room: Room::new(cluster.limits.memory_bytes),
        metrics: Arc::new(Metrics::new()),
        neighbours: Arc::new(nodes::Neighbours::new(cluster)),
    };
    Router::new()
        .route("/", get(page::index))
        .route("/page/{name}", get(page::file))
        .route("/healthz", get(health::healthz))
        .route("/readyz", get(health::readyz))
        .route("/metrics", get(health::metrics))
        .route("/api/openapi.json", get(openapi::serve))
        .route(crate::base::stream_protocol::PATH, get(stream::open))
        .route(events::PATH, get(events::serve))
        .route(breaking::PATH, get(breaking::look).post(breaking::order))
        .method_not_allowed_fallback(dispatch)
        .fallback(dispatch)
        .with_state(edge)
}

/// Everything under `/api/`, and what isn't there.
async fn dispatch(State(edge): State<Edge>, request: Request) -> Response {
    let begun = Instant::now();
    let path = request.uri().path().to_owned();
    let found = find(&path, request.method());
    let action = found.as_ref().map_or("unknown", |route| route.name);
    let result = match found {
        Ok(route) => respond(&edge, route, request).await,
        Err(fault) => Err(fault),
    };
    let response = result.unwrap_or_else(|fault| edge.fault(&fault));
    edge.metrics
        .answered(action, response.status().as_u16(), begun.elapsed());
    response
}

fn find(path: &str, method: &Method) -> Result<&'static Route, Fault> {
    let inner = path.strip_prefix("/api/");
    // What is outside is no action, but may have been meant as one.
    let mut parts = inner
        .unwrap_or(path.trim_start_matches('/'))
        .trim_end_matches('/')
        .split('/');
    let (service, action) = (parts.next().unwrap_or_default(), parts.next().unwrap_or_default());
    let route = route::find(service, action)
        .filter(|_| inner.is_some() && parts.next().is_none())
        .ok_or_else(|| Fault::NoSuchAction {
            name: path.chars().take(120).collect(),
            hint: route::similar(service, action),
        })?;
    if !route.allows(method) {
        return Err(Fault::Method {
            route,
            method: method.to_string(),
        });
    }
    Ok(route)
}

async fn respond(edge: &Edge, route: &'static Route, request: Request) -> Result<Response, Fault> {
    let answer = perform(edge, route, request).await?;
    let done = route.access == Access::Write;
    answer.respond(&edge.room, done, || edge.now()).await
}

async fn perform(edge: &Edge, route: &'static Route, request: Request) -> Result<answer::Answer, Fault> {
    if route.access == Access::Write {
        browser::may_write(request.headers())?;
    }
    let (mut call, consistency) = Call::read(request, route, edge).await?;
    call.settle(route.access, consistency).await?;
    call.tidy_ids(route.access).await?;
    (route.handler)(call).await
}

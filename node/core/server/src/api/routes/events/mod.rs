//! `GET /api/events`: server-sent events (WHATWG HTML, "Server-sent events").
//!
//! The events of one log entry are sent together, and the last has the entry's index as its id. A client that
//! reconnects to any node with that id (`Last-Event-ID`) misses nothing, but may receive part of an entry
//! again. Events are written as the client reads them; a client that is slower than the ledger gets a `gap`
//! event ([`crate::runtime::events`]).
//!
//! The id is a field of that last event, because some `EventSource` libraries ignore a block without data.
//! Where there is no event to carry it, such clients (they send `Accept: text/event-stream`) get a `position`
//! event; line readers get the id alone.
//!
//! Where reads are private, each statement and seal is checked against the reader's grants as it is written.
//! The stream ends with a `denied` event once the token has expired or its key is no longer known.
//!
//! A node that is cut off ends the stream with an `unavailable` event, so that the client moves to another
//! node.

mod filter;
mod writer;

use std::sync::Arc;

use axum::body::Body as Content;
use axum::extract::{Request, State};
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE};
use axum::http::{HeaderMap, HeaderValue};
use axum::response::Response;
use bytes::Bytes;
use futures::channel::mpsc;
use futures::{FutureExt as _, StreamExt as _, stream};
use protocol::request;
use tokio::time::Instant;

use self::filter::EventFilter;
use self::writer::EventWriter;
use crate::api::guard::{self, Session, Token};
use crate::api::http::response::NOW;
use crate::api::http::spec::ReadScope;
use crate::api::http::{ApiError, AppState, Route};
use crate::api::reader::Part;
use crate::backend::Backend;
use crate::runtime::events::EventId;

pub(crate) const PATH: &str = "/api/events";

const LAST_EVENT_ID: &str = "last-event-id";

/// Declares the parameters; [`serve`] is the handler.
pub(crate) const ROUTE: Route = Route::from_spec(request::EVENTS).scope(ReadScope::Filtered);

/// The id in `Last-Event-ID`. An invalid one is treated as a position that is no longer available.
fn last_event_id(headers: &HeaderMap) -> Option<EventId> {
    let text = headers.get(LAST_EVENT_ID)?.to_str().unwrap_or_default().trim();
    if text.is_empty() {
        return None;
    }
    Some(EventId::parse(text).unwrap_or_default())
}

pub(crate) async fn serve(State(state): State<AppState>, request: Request) -> Response {
    let started = Instant::now();
    let response = open(&state, request)
        .await
        .unwrap_or_else(|error| state.error_response(&error));
    let status = response.status().as_u16();
    state.metrics.answered(ROUTE.name, status, started.elapsed());
    response
}

async fn open(state: &AppState, request: Request) -> Result<Response, ApiError> {
    let backend = &*state.backend;
    let token = guard::token(backend, &ROUTE, request.headers())?;
    let filter = EventFilter::read(&ROUTE, state, &request)?;
    let after = last_event_id(request.headers());
    let Some(token) = token else {
        return Ok(listen(state, filter, None, after));
    };

    let session = match authorize(backend, &token, &filter) {
        Ok(session) => session,
        // This node may not have applied the grant yet.
        Err(_) if backend.barrier().await.is_ok() => authorize(backend, &token, &filter)?,
        Err(error) => return Err(error),
    };
    let admitted = state.reads.stream(session.key);
    let read = admitted.ok_or_else(|| guard::too_many_reads(backend, session.key))?;
    Ok(guard::hold_until_sent(
        listen(state, filter, Some(session), after),
        read,
    ))
}

fn authorize(backend: &dyn Backend, token: &Token, filter: &EventFilter) -> Result<Session, ApiError> {
    let session = token.verify(backend)?;
    let ledger = backend.query();
    let reader = session.reader(&ledger)?;

    // A market's statements and seals are still checked one by one.
    if let Some(asset) = &filter.asset
        && ledger.market(asset).is_none()
    {
        guard::require(&ledger, reader, Part::Values, asset)?;
    }
    Ok(session)
}

fn listen(
    state: &AppState,
    filter: EventFilter,
    session: Option<Session>,
    after: Option<EventId>,
) -> Response {
    let events = state.backend.events();
    let listener = after.map_or_else(|| events.listen(None), |after| events.resume(after));
    let (out, chunks) = mpsc::channel(0);
    let writer = EventWriter::new(Arc::clone(&state.backend), filter, session, out);

    // Polling the body drives the writer.
    let writer = writer.run(listener).into_stream();
    let end = writer.filter_map(|_| std::future::ready(None));
    let chunks = stream::select(chunks, end).map(Ok::<Bytes, !>);

    let mut response = Response::new(Content::from_stream(chunks));
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("text/event-stream"));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    // Otherwise nginx holds events back until its buffer is full.
    headers.insert("x-accel-buffering", HeaderValue::from_static("no"));
    headers.insert(NOW, HeaderValue::from(state.now().get()));
    response
}

//! Gives each request an id, and at the level `debug` a span and one log line.
//!
//! Nothing that a client has sent is logged but a plain id, because paths, headers and bodies may hold tokens
//! and meter values.

use std::cell::Cell;
use std::sync::atomic::{AtomicU64, Ordering};

use axum::http::{HeaderMap, HeaderName, HeaderValue};
use axum::response::Response;
use ledger::{Action, NodeId, Timestamp};
use tokio::time::Instant;
use tracing::Instrument as _;

use super::action_name;

const HEADER: HeaderName = HeaderName::from_static("x-request-id");
/// The maximum length of a client's own id.
const MAX_ID_BYTES: usize = 64;

tokio::task_local! {
    static NOTES: Notes;
}

/// What a handler adds to its request's log line.
#[derive(Default)]
struct Notes {
    /// The newest log entry that holds the request.
    index: Cell<Option<u64>>,
    /// The name of the action in the request's envelope.
    envelope: Cell<Option<&'static str>>,
}

/// Makes the ids of one node's requests.
pub(crate) struct RequestIds {
    /// The node and the time of its start, so that no other process makes the same ids.
    prefix: String,
    count: AtomicU64,
}

impl RequestIds {
    pub(crate) fn new(node: NodeId, started: Timestamp) -> RequestIds {
        RequestIds {
            prefix: format!("{node}-{:x}", started.get()),
            count: AtomicU64::new(0),
        }
    }

    /// The client's own id if it is short and plain, or else a new one.
    pub(crate) fn of(&self, headers: &HeaderMap) -> HeaderValue {
        if let Some(own) = headers.get(HEADER).filter(|own| is_plain(own.as_bytes())) {
            return own.clone();
        }

        let number = self.count.fetch_add(1, Ordering::Relaxed) + 1;
        let id = format!("{}-{number}", self.prefix);
        // Digits, letters and hyphens are always a valid value.
        HeaderValue::try_from(id).unwrap_or(HeaderValue::from_static("0"))
    }
}

fn is_plain(id: &[u8]) -> bool {
    let is_allowed = |byte: &u8| byte.is_ascii_alphanumeric() || b"-_.".contains(byte);
    (1..=MAX_ID_BYTES).contains(&id.len()) && id.iter().all(is_allowed)
}

/// Runs a request's handler, logs its result, and adds the id to the response.
pub(crate) async fn run(
    id: HeaderValue,
    action: &'static str,
    handler: std::pin::Pin<&mut impl Future<Output = Response>>,
) -> Response {
    let span = tracing::debug_span!("request", id = %id.to_str().unwrap_or_default());
    let mut response = if span.is_disabled() {
        handler.await
    } else {
        let started = Instant::now();
        let logged = async {
            let response = handler.await;

            let status = response.status().as_u16();
            let index = NOTES.with(|notes| notes.index.get());
            let envelope = NOTES
                .with(|notes| notes.envelope.get())
                .map(tracing::field::display);
            let took_ms = started.elapsed().as_micros() as f64 / 1e3;
            tracing::debug!(%action, envelope, status, took_ms, index, "answered");
            response
        };
        NOTES.scope(Notes::default(), logged).instrument(span).await
    };

    response.headers_mut().insert(HEADER, id);
    response
}

/// Records a log entry that holds the current request. Of several, the last is logged.
///
/// Like [`note_envelope`], it does nothing unless the request is being logged.
pub(crate) fn note_index(index: u64) {
    let _ = NOTES.try_with(|notes| notes.index.set(notes.index.get().max(Some(index))));
}

/// Records the kind of action in the current request's envelope.
pub(crate) fn note_envelope(action: &Action) {
    let _ = NOTES.try_with(|notes| notes.envelope.set(Some(action_name::of(action))));
}

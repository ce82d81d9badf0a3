//! An answer: JSON, and the ledger's time of which it is true.
//!
//! Short ones are a value. What grows with a group or with history is written piece by piece as the client takes it
//! ([`super::json_writer`]); if it turns out to be short, it is sent like any other.

use axum::body::Body;
use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderName, HeaderValue, StatusCode};
use axum::response::Response;
use futures::{FutureExt as _, StreamExt as _, stream};
use ledger::Timestamp;
use serde::Serialize;
use serde_json::Value;

use super::error::ApiError;
use super::json_writer::{self, JsonWriter, Write};
use super::memory_budget::MemoryBudget;
use super::paging::NEXT;

/// The header that carries the ledger's time in milliseconds, in every answer.
pub(crate) const NOW: HeaderName = HeaderName::from_static("gridseal-now");

/// What a row takes while an answer is written: a statement, an asset or a peer.
const ROW: usize = 100;

/// What an action answers when it isn't refused.
pub(crate) struct ApiResponse {
    body: Content,
    /// The ledger's time, where the action knows it better than the edge.
    pub(crate) now: Option<Timestamp>,
}

enum Content {
    Value(Value),
    Streamed { bytes: usize, write: Write },
}

impl ApiResponse {
    /// A short response. It passes through a [`Value`], which sorts the fields by name.
    pub(crate) fn json(body: impl Serialize) -> ApiResponse {
        serde_json::json!(body).into()
    }

    pub(crate) fn list(items: impl Iterator<Item: Serialize>) -> ApiResponse {
        Value::from_iter(items.map(|item| serde_json::json!(item))).into()
    }

    /// An answer that is written as it is taken, with at most so many rows in memory at once.
    pub(crate) fn streamed<F>(
        rows: usize,
        write: impl FnOnce(JsonWriter) -> F + Send + 'static,
    ) -> ApiResponse
    where
        F: Future<Output = Result<(), ApiError>> + Send + 'static,
    {
        let body = Content::Streamed {
            bytes: rows.saturating_mul(ROW),
            write: Box::new(|out| write(out).boxed()),
        };
        ApiResponse { body, now: None }
    }

    /// The same, true of another time.
    pub(crate) fn at(self, now: Option<Timestamp>) -> ApiResponse {
        ApiResponse { now, ..self }
    }

    /// The response, once its beginning is there. What was `done` already is told however long there is no room for it.
    pub(crate) async fn respond(
        self,
        budget: &MemoryBudget,
        done: bool,
        now: impl Fn() -> Timestamp,
    ) -> Result<Response, ApiError> {
        let now = || self.now.unwrap_or_else(&now);
        let (bytes, write) = match self.body {
            Content::Value(body) => return Ok(json(StatusCode::OK, body, now())),
            Content::Streamed { bytes, write } => (bytes, write),
        };
        let permit = match done {
            true => budget.acquire(bytes).await,
            false => budget.acquire_timeout(bytes).await?,
        };
        let mut chunks = json_writer::chunks(write);
        let first = chunks.next().await.transpose()?;
        let second = chunks.next().await.transpose()?;
        let next = second.iter().chain(&first).find_map(|chunk| chunk.next);
        let body = match second {
            None => Body::from(first.map(|chunk| chunk.text).unwrap_or_default()),
            second => {
                let started = stream::iter(first.into_iter().chain(second).map(Ok));
                let text = started.chain(chunks).map(move |chunk| {
                    let _held = &permit;
                    chunk.map(|chunk| chunk.text).map_err(|error| {
                        let why = error.to_string();
                        tracing::warn!(why, "an answer broke off");
                        why
                    })
                });
                Body::from_stream(text)
            }
        };
        let mut response = response(StatusCode::OK, body, now());
        if let Some(next) = next {
            response.headers_mut().insert(NEXT, HeaderValue::from(next));
        }
        Ok(response)
    }
}

impl From<Value> for ApiResponse {
    fn from(body: Value) -> Self {
        ApiResponse {
            body: Content::Value(body),
            now: None,
        }
    }
}

/// A JSON response.
pub(crate) fn json(status: StatusCode, body: Value, now: Timestamp) -> Response {
    response(status, Body::from(body.to_string()), now)
}

fn response(status: StatusCode, body: Body, now: Timestamp) -> Response {
    let mut response = Response::new(body);
    *response.status_mut() = status;
    response
        .headers_mut()
        .insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    response.headers_mut().insert(NOW, HeaderValue::from(now.get()));
    response
}

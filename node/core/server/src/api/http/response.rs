//! A response: JSON, and the ledger's time at which it is valid.
//!
//! A short response is a value. One that grows with a group or with history is streamed as the client reads
//! it ([`super::json_writer`]); if it turns out to be short, it is sent in one piece.

use axum::body::Body;
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE, X_CONTENT_TYPE_OPTIONS};
use axum::http::{HeaderName, HeaderValue, StatusCode};
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use futures::future::BoxFuture;
use futures::{FutureExt as _, StreamExt as _, stream};
use ledger::Timestamp;
use serde::Serialize;
use serde_json::Value;

use super::error::ApiError;
use super::json_writer::{self, JsonWriter, Write};
use super::memory_budget::{MemoryBudget, Permit};
use super::paging::NEXT;

/// The ledger's time in milliseconds, in every response.
pub(crate) const NOW: HeaderName = HeaderName::from_static("gridseal-now");

/// Estimated bytes per row of a streamed response: a statement, an asset or a peer.
const ROW_BYTES: usize = 100;

/// A successful response.
pub(crate) struct ApiResponse {
    body: Content,
    /// The ledger's time, if the action has a more accurate value than the HTTP layer.
    pub(crate) now: Option<Timestamp>,
    /// The next page's offset, for a response that is not streamed.
    next: Option<usize>,
}

/// A response's body. `memory_bytes` is what it takes from the [`MemoryBudget`] until it is sent.
enum Content {
    Value(serde_json::Result<Value>),
    Streamed {
        memory_bytes: usize,
        write: Write,
    },
    Document {
        media: &'static str,
        memory_bytes: usize,
        make: BoxFuture<'static, Result<String, ApiError>>,
    },
}

impl ApiResponse {
    fn new(body: Content) -> ApiResponse {
        ApiResponse {
            body,
            now: None,
            next: None,
        }
    }

    /// A short response. It passes through a [`Value`], which sorts the fields by name.
    pub(crate) fn json(body: impl Serialize) -> ApiResponse {
        ApiResponse::new(Content::Value(serde_json::to_value(body)))
    }

    pub(crate) fn list(items: impl Iterator<Item: Serialize>) -> ApiResponse {
        ApiResponse::new(Content::Value(items.map(serde_json::to_value).collect()))
    }

    /// A streamed response, with at most `rows` rows in memory at once.
    pub(crate) fn streamed<F>(
        rows: usize,
        write: impl FnOnce(JsonWriter) -> F + Send + 'static,
    ) -> ApiResponse
    where
        F: Future<Output = Result<(), ApiError>> + Send + 'static,
    {
        ApiResponse::new(Content::Streamed {
            memory_bytes: rows.saturating_mul(ROW_BYTES),
            write: Box::new(|out| write(out).boxed()),
        })
    }

    /// A response of any media type that is made in one piece, once `memory_bytes` are available.
    pub(crate) fn document(
        media: &'static str,
        memory_bytes: usize,
        make: impl Future<Output = Result<String, ApiError>> + Send + 'static,
    ) -> ApiResponse {
        ApiResponse::new(Content::Document {
            media,
            memory_bytes,
            make: make.boxed(),
        })
    }

    pub(crate) fn at(self, now: Option<Timestamp>) -> ApiResponse {
        ApiResponse { now, ..self }
    }

    pub(crate) fn with_next(self, next: Option<usize>) -> ApiResponse {
        ApiResponse { next, ..self }
    }

    /// Builds the HTTP response once its first chunks exist.
    ///
    /// A write that `has_taken_effect` waits for memory without a timeout, because the error `busy` would
    /// tell its client that nothing was changed.
    pub(crate) async fn respond(
        self,
        budget: &MemoryBudget,
        has_taken_effect: bool,
        ledger_time: impl Fn() -> Timestamp,
    ) -> Result<Response, ApiError> {
        let now = || self.now.unwrap_or_else(&ledger_time);
        match self.body {
            Content::Value(body) => Ok(with_next_header(json(StatusCode::OK, body?, now()), self.next)),
            Content::Document {
                media,
                memory_bytes,
                make,
            } => {
                let permit = budget.acquire_timeout(memory_bytes).await?;
                let response = document(media, make.await?, permit, now());
                Ok(with_next_header(response, self.next))
            }
            Content::Streamed { memory_bytes, write } => {
                let permit = if has_taken_effect {
                    budget.acquire(memory_bytes).await
                } else {
                    budget.acquire_timeout(memory_bytes).await?
                };
                streamed(write, permit, now).await
            }
        }
    }
}

impl From<Value> for ApiResponse {
    fn from(body: Value) -> Self {
        ApiResponse::new(Content::Value(Ok(body)))
    }
}

/// Starts a streamed response, which holds the permit until it ends.
async fn streamed(write: Write, permit: Permit, now: impl Fn() -> Timestamp) -> Result<Response, ApiError> {
    // Only the attempt to get a second chunk shows whether the response fits in one. Until then no header is
    // sent, so an error still gets its own status.
    let mut chunks = json_writer::chunks(write);
    let first = chunks.next().await.transpose()?;
    let second = chunks.next().await.transpose()?;
    let next = second.iter().chain(&first).find_map(|chunk| chunk.next);

    let body = if second.is_none() {
        Body::from(first.map(|chunk| chunk.text).unwrap_or_default())
    } else {
        let started = stream::iter(first.into_iter().chain(second).map(Ok));
        let text = started.chain(chunks).map(move |chunk| {
            // This moves the permit into the stream.
            let _held = &permit;
            chunk.map(|chunk| chunk.text).map_err(report_abort)
        });
        Body::from_stream(text)
    };
    Ok(with_next_header(response(StatusCode::OK, body, now()), next))
}

/// Logs an error that came after the headers were sent, and returns its message.
fn report_abort(error: ApiError) -> String {
    let why = error.to_string();
    tracing::warn!(why, "streamed response aborted");
    why
}

fn with_next_header(mut response: Response, next: Option<usize>) -> Response {
    if let Some(next) = next {
        response.headers_mut().insert(NEXT, HeaderValue::from(next));
    }
    response
}

pub(crate) fn json(status: StatusCode, body: Value, now: Timestamp) -> Response {
    response(status, Body::from(body.to_string()), now)
}

/// Another node's response, unchanged. It is labelled as JSON even if it is a bill's table or page, which a
/// browser then never renders.
pub(crate) fn relayed(status: StatusCode, body: Bytes, now: Timestamp) -> Response {
    response(status, body.into(), now)
}

/// Holds the permit until the client has read the text.
fn document(media: &'static str, text: String, permit: Permit, now: Timestamp) -> Response {
    struct Held {
        text: String,
        _permit: Permit,
    }
    impl AsRef<[u8]> for Held {
        fn as_ref(&self) -> &[u8] {
            self.text.as_bytes()
        }
    }

    let body = Bytes::from_owner(Held {
        text,
        _permit: permit,
    });
    let mut response = response(StatusCode::OK, body.into(), now);
    for (name, value) in [
        (CONTENT_TYPE, media),
        (X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (CACHE_CONTROL, "no-store"),
    ] {
        response
            .headers_mut()
            .insert(name, HeaderValue::from_static(value));
    }
    response
}

fn response(status: StatusCode, body: Body, now: Timestamp) -> Response {
    let media = HeaderValue::from_static("application/json");
    (status, [(CONTENT_TYPE, media), (NOW, now.get().into())], body).into_response()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::api::error_codes::ERROR_CODES;

    /// JSON has no form for a key that is a pair.
    fn unserializable() -> BTreeMap<(u8, u8), u8> {
        BTreeMap::from([((1, 2), 3)])
    }

    #[tokio::test]
    async fn a_value_that_cannot_be_serialized_is_an_error_in_each_kind_of_response() {
        let streamed = ApiResponse::streamed(1, |mut out| async move {
            out.item(&unserializable());
            out.finish().await
        });
        let budget = MemoryBudget::new(1 << 20);

        for response in [
            ApiResponse::json(unserializable()),
            ApiResponse::list([unserializable()].into_iter()),
            streamed,
        ] {
            let sent = response.respond(&budget, false, || Timestamp::ZERO).await;
            let (status, code) = sent.expect_err("there is no body to send").status();

            assert_eq!((status.as_u16(), code), (500, "internal_error"));
            assert!(ERROR_CODES.iter().any(|(_, listed, _)| *listed == code));
        }
    }
}

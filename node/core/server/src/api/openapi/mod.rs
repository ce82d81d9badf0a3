//! The OpenAPI document.
//!
//! Nodes serve the checked-in `openapi.json`, so only the tests compile the generator. A test fails when that
//! file is out of date, and `UPDATE=1 cargo test -p gridseal-server openapi` rewrites it. Other tests
//! validate every action's response against its schema.

#[cfg(test)]
mod generator;

use axum::extract::State;
use axum::http::HeaderValue;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};

use crate::api::http::AppState;
use crate::api::http::response::NOW;
#[cfg(test)]
pub(crate) use generator::document;

/// Serves `/api/openapi.json`.
pub(crate) async fn serve(State(state): State<AppState>) -> Response {
    let headers = [
        (CONTENT_TYPE, HeaderValue::from_static("application/json")),
        (NOW, HeaderValue::from(state.now().get())),
    ];
    (headers, include_str!("../openapi.json")).into_response()
}

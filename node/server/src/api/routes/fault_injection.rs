//! `/api/break`: lists and injects faults in a development cluster ([`crate::fault_injection`]). `/api/live`: shows and switches
//! its live trading.
//!
//! Only clients on this machine are accepted, and in a browser only this node's own page. A page of another origin is refused, and so
//! is one that gets the same origin by DNS rebinding: the `Host` header must name the loopback interface.

use std::net::{IpAddr, SocketAddr};

use axum::Json;
use axum::extract::rejection::JsonRejection;
use axum::extract::{Extension, State};
use axum::http::header::HOST;
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use serde::Deserialize;
use serde_json::json;

use crate::api::http::{ApiError, AppState, csrf, response};
use crate::fault_injection::{FaultCommand, LiveCommand, ParentChannel};
use crate::runtime::listen::From;

pub(crate) const PATH: &str = "/api/break";
pub(crate) const LIVE_PATH: &str = "/api/live";

pub(crate) async fn list(
    State(state): State<AppState>,
    from: Option<Extension<From>>,
    headers: HeaderMap,
) -> Response {
    let result = forward(&state, from, &headers, Ok(None)).await;
    result.unwrap_or_else(|error| state.error_response(&error))
}

/// Injects or clears a fault on a node, or on the link between two.
pub(crate) async fn inject(
    State(state): State<AppState>,
    from: Option<Extension<From>>,
    headers: HeaderMap,
    command: Result<Json<FaultCommand>, JsonRejection>,
) -> Response {
    let expected = "{\"node\": 2, \"harm\": …}, with one of cut, deaf, mute, slow, wrong, stop, kill, mend; and \"other\": 3 for the \
                    link to that node alone";
    let command = command.map(|Json(command)| Some(command));
    let command = command.map_err(|_| ApiError::invalid("body", "something else".to_owned(), expected));
    let result = forward(&state, from, &headers, command).await;
    result.unwrap_or_else(|error| state.error_response(&error))
}

async fn forward(
    state: &AppState,
    from: Option<Extension<From>>,
    headers: &HeaderMap,
    command: Result<Option<FaultCommand>, ApiError>,
) -> Result<Response, ApiError> {
    let parent = parent(state, from, headers)?;
    let faults = parent.ask(command?).await.map_err(ApiError::Unbreakable)?;
    let body = json!({ "nodes": faults.nodes, "links": faults.links, "here": state.backend.status().node });
    Ok(response::json(StatusCode::OK, body, state.now()))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Switch {
    on: bool,
}

pub(crate) async fn show_live(
    State(state): State<AppState>,
    from: Option<Extension<From>>,
    headers: HeaderMap,
) -> Response {
    let result = forward_live(&state, from, &headers, Ok(LiveCommand::Show)).await;
    result.unwrap_or_else(|error| state.error_response(&error))
}

pub(crate) async fn switch_live(
    State(state): State<AppState>,
    from: Option<Extension<From>>,
    headers: HeaderMap,
    switch: Result<Json<Switch>, JsonRejection>,
) -> Response {
    let expected = "{\"on\": true} or {\"on\": false}, as application/json";
    let command = match switch {
        Ok(Json(Switch { on: true })) => Ok(LiveCommand::Start),
        Ok(Json(Switch { on: false })) => Ok(LiveCommand::Stop),
        Err(_) => Err(ApiError::invalid("body", "something else".to_owned(), expected)),
    };
    let result = forward_live(&state, from, &headers, command).await;
    result.unwrap_or_else(|error| state.error_response(&error))
}

async fn forward_live(
    state: &AppState,
    from: Option<Extension<From>>,
    headers: &HeaderMap,
    command: Result<LiveCommand, ApiError>,
) -> Result<Response, ApiError> {
    let parent = parent(state, from, headers)?;
    let status = parent.live(command?).await.map_err(ApiError::Unbreakable)?;
    Ok(response::json(StatusCode::OK, json!(status), state.now()))
}

/// The channel to `gridseal up`, if there is one and this client may use it.
fn parent<'a>(
    state: &'a AppState,
    from: Option<Extension<From>>,
    headers: &HeaderMap,
) -> Result<&'a ParentChannel, ApiError> {
    let refused = |why: &str| ApiError::Unbreakable(why.to_owned());
    let from = from.as_ref().map_or("", |Extension(From(from))| from);
    csrf::may_write(headers)?;
    if !is_loopback(from) || !has_loopback_host(headers) {
        return Err(refused(
            "faults and live trading can be controlled only from this machine, with a loopback host name such as 127.0.0.1",
        ));
    }
    state.backend.parent().ok_or_else(|| {
        refused(
            "only a development cluster that `gridseal up` started supports fault injection and live trading",
        )
    })
}

fn is_loopback(from: &str) -> bool {
    from.parse::<SocketAddr>()
        .is_ok_and(|from| from.ip().to_canonical().is_loopback())
}

/// Whether the request names this machine by a name that nobody else can point at it.
fn has_loopback_host(headers: &HeaderMap) -> bool {
    let host = headers
        .get(HOST)
        .and_then(|host| host.to_str().ok())
        .unwrap_or_default();
    let name = match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|digit| digit.is_ascii_digit()) => name,
        _ => host,
    };
    let address = name
        .trim_start_matches('[')
        .trim_end_matches(']')
        .parse::<IpAddr>();
    name.eq_ignore_ascii_case("localhost") || address.is_ok_and(|address| address.is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_of_this_machine_count() {
        for (host, is) in [
            ("127.0.0.1:3000", true),
            ("localhost", true),
            ("LocalHost:3000", true),
            ("[::1]:3000", true),
            ("", false),
            ("evil.example:3000", false),
            ("localhost.evil.example", false),
            ("127.0.0.1.evil.example:3000", false),
            ("192.168.1.7:3000", false),
            ("0.0.0.0:3000", false),
        ] {
            let headers = HeaderMap::from_iter([(HOST, host.parse().expect("a value"))]);
            assert_eq!(has_loopback_host(&headers), is, "{host}");
        }
        assert!(!has_loopback_host(&HeaderMap::new()));
        for (from, is) in [
            ("127.0.0.1:5", true),
            ("[::ffff:127.0.0.1]:5", true),
            ("192.168.1.7:5", false),
            ("", false),
        ] {
            assert_eq!(is_loopback(from), is, "{from}");
        }
    }
}

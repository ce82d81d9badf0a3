//! `/api/break`: lists and injects faults in a development cluster ([`crate::fault_injection`]). `/api/live`:
//! shows and switches its live trading.
//!
//! Only clients on this machine are accepted, and in a browser only this node's own page. A page of another
//! origin is refused, and so is one that gets the same origin by DNS rebinding: the `Host` header must name
//! the loopback interface. A reverse proxy is a client on this machine too, so forwarded requests are
//! refused.

use std::net::{IpAddr, SocketAddr};

use axum::Json;
use axum::extract::State;
use axum::extract::rejection::JsonRejection;
use axum::http::header::HOST;
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode, Version};
use axum::response::Response;
use causes::{Command, message};
use ledger::NodeId;
use serde::Deserialize;
use serde_json::json;

use crate::api::guard;
use crate::api::http::{ApiError, AppState, csrf, response};
use crate::fault_injection::wire::{FaultReport, Injection};
use crate::fault_injection::{FaultCommand, LiveCommand, ParentChannel, ParentRequest};
use crate::runtime::http_server::ClientAddr;

/// Reverse proxies that are recognised by their process. Since version 1.29.7, an unconfigured nginx forwards
/// with HTTP/1.1 and adds no header, so the request itself shows nothing.
const LOCAL_PROXIES: [&str; 3] = ["nginx", "openresty", "haproxy"];

pub(crate) const PATH: &str = "/api/break";
pub(crate) const LIVE_PATH: &str = "/api/live";

pub(crate) async fn list(State(state): State<AppState>, request: Parts) -> Response {
    let result = forward(&state, &request, Ok(ParentRequest::Fault(None))).await;
    result.unwrap_or_else(|error| state.error_response(&error))
}

/// Injects or clears a fault on a node, or on the link between two.
pub(crate) async fn inject(
    State(state): State<AppState>,
    request: Parts,
    command: Result<Json<Injection>, JsonRejection>,
) -> Response {
    let expected = "{\"node\": 2, \"harm\": …}, with one of cut, deaf, mute, delay, lose, slow, wrong, stop, kill, mend, heal; and \"other\": 3 for the \
                    link to that node alone; a delay takes \"ms\": 300";
    let command = match command {
        Ok(Json(injection)) => Ok(parent_request(injection)),
        Err(_) => Err(ApiError::invalid("body", "something else".to_owned(), expected)),
    };

    let result = forward(&state, &request, command).await;
    result.unwrap_or_else(|error| state.error_response(&error))
}

fn parent_request(injection: Injection) -> ParentRequest {
    let command = FaultCommand {
        node: injection.node,
        harm: injection.harm,
        other: injection.other,
    };
    match injection.ms {
        Some(delay_ms) => ParentRequest::Delay(command, delay_ms),
        None => ParentRequest::Fault(Some(command)),
    }
}

/// Passes a command on to `gridseal up`. A client that may not use this route is refused before an invalid
/// command is.
async fn forward(
    state: &AppState,
    request: &Parts,
    command: Result<ParentRequest, ApiError>,
) -> Result<Response, ApiError> {
    let parent = parent(state, request).await?;
    let command = command?;
    if let ParentRequest::Fault(Some(fault)) | ParentRequest::Delay(fault, _) = command {
        check_started(state, parent, [fault.node].into_iter().chain(fault.other))?;
    }

    let faults = parent.ask(command).await.map_err(ApiError::Unbreakable)?;
    let report = FaultReport {
        nodes: faults.nodes,
        links: faults.links,
        delays: parent.delays(),
        recent_faults: parent.has_recent_faults(),
        here: state.backend.status().node,
        stopping: parent.stopping(),
    };
    Ok(response::json(StatusCode::OK, json!(report), state.now()))
}

/// Refuses a member that `up` didn't start. `up` doesn't know the members, and would deny that it exists.
fn check_started(
    state: &AppState,
    parent: &ParentChannel,
    mut nodes: impl Iterator<Item = NodeId>,
) -> Result<(), ApiError> {
    let started = parent.roster().ids;
    if started.is_empty() {
        return Ok(());
    }

    let status = state.backend.status();
    let members = [status.voters, status.learners].concat();
    let Some(node) = nodes.find(|node| members.contains(node) && !started.contains(node)) else {
        return Ok(());
    };
    Err(ApiError::Unbreakable(message!(
        "node {node} is a member, but `{up}` didn't start it, and so can't inject faults into it. Stop that node, make sure that the \
         cluster file lists it, and start the cluster again after `{down}`. Or replace it with `{remove}` and `{add}`";
        up = Command::new("up"),
        down = Command::new("down"),
        remove = Command::new("member remove").option("id", node),
        add = Command::new("member add")
    )))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Switch {
    on: bool,
}

pub(crate) async fn show_live(State(state): State<AppState>, request: Parts) -> Response {
    let result = forward_live(&state, &request, Ok(LiveCommand::Show)).await;
    result.unwrap_or_else(|error| state.error_response(&error))
}

pub(crate) async fn switch_live(
    State(state): State<AppState>,
    request: Parts,
    switch: Result<Json<Switch>, JsonRejection>,
) -> Response {
    let expected = "{\"on\": true} or {\"on\": false}, as application/json";
    let command = match switch {
        Ok(Json(Switch { on: true })) => Ok(LiveCommand::Start),
        Ok(Json(Switch { on: false })) => Ok(LiveCommand::Stop),
        Err(_) => Err(ApiError::invalid("body", "something else".to_owned(), expected)),
    };
    let result = forward_live(&state, &request, command).await;
    result.unwrap_or_else(|error| state.error_response(&error))
}

async fn forward_live(
    state: &AppState,
    request: &Parts,
    command: Result<LiveCommand, ApiError>,
) -> Result<Response, ApiError> {
    let parent = parent(state, request).await?;
    let status = parent.live(command?).await.map_err(ApiError::Unbreakable)?;
    Ok(response::json(StatusCode::OK, json!(status), state.now()))
}

/// The channel to `gridseal up`, if there is one and this client may use it.
async fn parent<'a>(state: &'a AppState, request: &Parts) -> Result<&'a ParentChannel, ApiError> {
    let refused = |why: &str| ApiError::Unbreakable(why.into());
    let headers = &request.headers;
    let from = request.extensions.get::<ClientAddr>().map_or("", |from| &from.0);

    csrf::may_write(headers)?;
    if !is_loopback(from) || !has_loopback_host(headers) {
        return Err(refused(
            "faults and live trading can be controlled only from this machine, with a loopback host name such as 127.0.0.1",
        ));
    }

    // The web page polls with GET, which changes nothing and isn't worth a search of the processes.
    let is_proxy = |from: SocketAddr| {
        !request.method.is_safe()
            && threads::block_in_place(|| platform::is_port_used_by(from.port(), &LOCAL_PROXIES))
    };
    if is_forwarded(request) || from.parse().is_ok_and(is_proxy) {
        return Err(refused(
            "faults and live trading can't be controlled through a proxy; connect to the node itself, with HTTP/1.1",
        ));
    }

    guard::require_owner(state, headers, &request.extensions).await?;
    state.backend.parent().ok_or_else(|| {
        ApiError::Unbreakable(message!(
            "only a development cluster that `{up}` started supports fault injection and live trading";
            up = Command::new("up")
        ))
    })
}

/// Whether a proxy forwarded the request. Before version 1.29.7, an unconfigured nginx adds no header, but
/// uses HTTP/1.0.
fn is_forwarded(request: &Parts) -> bool {
    let mut names = request.headers.keys().map(|name| name.as_str());
    request.version < Version::HTTP_11
        || names
            .any(|name| matches!(name, "forwarded" | "via" | "x-real-ip") || name.starts_with("x-forwarded-"))
}

fn is_loopback(from: &str) -> bool {
    from.parse::<SocketAddr>()
        .is_ok_and(|from| from.ip().to_canonical().is_loopback())
}

/// Whether the request's host is a loopback name, which nobody else can point at this machine.
fn has_loopback_host(headers: &HeaderMap) -> bool {
    let host = headers
        .get(HOST)
        .and_then(|host| host.to_str().ok())
        .unwrap_or_default();
    let name = csrf::host_name(host);
    let address = name.parse::<IpAddr>();
    name.eq_ignore_ascii_case("localhost") || address.is_ok_and(|address| address.is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_loopback_hosts_and_client_addresses_are_accepted() {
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

    #[test]
    fn a_proxy_is_recognized_by_its_headers_or_its_version() {
        for (version, header, expected) in [
            (Version::HTTP_11, "accept", false),
            (Version::HTTP_10, "accept", true),
            (Version::HTTP_11, "X-Forwarded-For", true),
            (Version::HTTP_11, "Forwarded", true),
        ] {
            let request = axum::http::Request::builder()
                .version(version)
                .header(header, "x")
                .body(());
            assert_eq!(
                is_forwarded(&request.expect("valid").into_parts().0),
                expected,
                "{version:?} {header}"
            );
        }
    }
}

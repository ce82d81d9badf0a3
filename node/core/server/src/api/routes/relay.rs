//! `/api/relay`: passes a call of the web page on to another node of a development cluster.
//!
//! A browser lets the page call only the node that served it. The page needs every node's own result, and a
//! node with a majority while its own one is cut off. The target is always a node of the cluster file,
//! and the call carries no credentials.

use axum::Json;
use axum::extract::State;
use axum::extract::rejection::JsonRejection;
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::response::Response;
use ledger::NodeId;
use protocol::Call as _;
use protocol::request::{balancing, contract, meritorder};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::api::http::spec::Access;
use crate::api::http::{ApiError, AppState, csrf, response};

pub(crate) const PATH: &str = "/api/relay";

/// The writes that the page makes. No others are relayed.
const WRITES: [&str; 6] = [
    balancing::SetSettlements::NAME,
    balancing::SealEpoch::NAME,
    balancing::Correct::NAME,
    contract::Add::NAME,
    contract::Replace::NAME,
    meritorder::Set::NAME,
];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct RelayedCall {
    node: NodeId,
    action: String,
    parameters: Value,
    /// Whether to read the node's own state, which may be stale.
    #[serde(default)]
    local: bool,
}

pub(crate) async fn serve(
    State(state): State<AppState>,
    request: Parts,
    call: Result<Json<RelayedCall>, JsonRejection>,
) -> Response {
    let result = relay(&state, &request, call.ok().map(|Json(call)| call)).await;
    result.unwrap_or_else(|error| state.error_response(&error))
}

async fn relay(state: &AppState, request: &Parts, call: Option<RelayedCall>) -> Result<Response, ApiError> {
    let nodes = &state.cluster_nodes;
    let Some(hosts) = &nodes.development_hosts else {
        return Err(ApiError::Unbreakable(
            "only a development cluster relays calls".into(),
        ));
    };
    csrf::may_write(&request.headers)?;
    csrf::may_write_unsigned(&request.method, &request.headers, hosts)?;

    let Some(call) = call.filter(|call| is_relayed(&call.action)) else {
        let expected = format!(
            "JSON with node, action and parameters; the action is a read, or one of {}",
            WRITES.join(", ")
        );
        return Err(ApiError::invalid("body", "something else".to_owned(), expected));
    };

    let mut nodes = nodes.current(&*state.backend).into_iter();
    let Some(target) = nodes
        .find(|node| node.id == call.node)
        .and_then(|node| node.client)
    else {
        return Err(ApiError::invalid(
            "node",
            call.node.to_string(),
            "a node of the cluster file",
        ));
    };

    let mut relayed = gridseal_client::ApiRequest::new(&call.action, &call.parameters);
    relayed.local = call.local;
    match target.transmit(0, &relayed, None).await {
        // A response without the ledger's time is a proxy's.
        Ok(Ok(raw)) if raw.now.is_some() => {
            let status = StatusCode::from_u16(raw.status).unwrap_or(StatusCode::BAD_GATEWAY);
            Ok(response::relayed(status, raw.body, state.now()))
        }
        _ => {
            let message = format!("node {} didn't respond, so the outcome is unknown", call.node);
            let body = json!({"error": {"code": "outcome_unknown", "message": message}});
            Ok(response::json(StatusCode::GATEWAY_TIMEOUT, body, state.now()))
        }
    }
}

fn is_relayed(action: &str) -> bool {
    let is_read = super::all().any(|route| route.name == action && route.access != Access::Write);
    is_read || WRITES.contains(&action)
}

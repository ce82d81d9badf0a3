//! Liveness, readiness and metrics: `/healthz`, `/readyz`, `/metrics`.

use std::time::Duration;

use axum::extract::State;
use axum::http::header::{ACCEPT, CONTENT_TYPE};
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use ledger::NodeId;
use protocol::response::node::cluster::Readiness;
use serde_json::json;

use crate::api::http::response::NOW;
use crate::api::http::{AppState, body, response};
use crate::backend::{Backend, HealthReport, NodeStatus, RequestError};
use crate::metrics::prometheus_text;
use crate::runtime::disk_watchdog;
use crate::runtime::status::LedgerStatus;

/// The reasons why a node is not ready; empty if it is.
pub(crate) fn missing(status: &NodeStatus, ledger: &LedgerStatus, health: &HealthReport) -> Vec<String> {
    if health.removed {
        return vec![RequestError::Removed.to_string()];
    }
    // A node with a hung disk also loses the leader. Report only the disk, which is the cause.
    if health.disk_wait >= disk_watchdog::HUNG_AFTER {
        return vec![disk_watchdog::describe(health.disk_wait)];
    }

    let mut missing = Vec::new();
    if let Some(file) = &health.awaited_file {
        // A leader that waits can't advance the ledger's time, and so seems to have no majority.
        missing.push(format!(
            "the next log entry needs archive/{file}, which no node has supplied"
        ));
    } else if let Some(link) = health.broken_link {
        missing.push(broken_link(status.node, link.leader, link.outbound, link.inbound));
    } else if status.current_leader().is_none() {
        missing.push(match status.silent_for {
            // A node that has not joined yet knows no voters.
            Some(silent_for) if !status.voters.is_empty() => no_majority(&status.voters, silent_for),
            _ => "no leader is known".to_owned(),
        });
    } else if let Some((leader, waited)) = health.stalls.entries {
        missing.push(no_entries(status.node, leader, waited));
    }

    if !ledger.begun {
        // Without the genesis the node knows neither the ledger's time nor any key, so it would refuse valid
        // requests.
        missing.push("the genesis is not applied yet".to_owned());
    }
    match status.ready_at {
        None => missing.push("the commit index at the node's start isn't known yet".to_owned()),
        Some(index) if ledger.applied < index => {
            missing.push(format!(
                "the log is applied up to {} of the {index} that were committed at the start",
                ledger.applied
            ));
        }
        Some(_) => {}
    }

    missing.extend(status.alarms.iter().map(|alarm| format!("alarm: {alarm}")));
    missing
}

fn not_ready(backend: &dyn Backend) -> Vec<String> {
    missing(&backend.status(), &backend.glance(), &backend.health_report())
}

/// Names the broken direction of the link between a node and the leader, and the remedy.
fn broken_link(node: NodeId, leader: NodeId, outbound: bool, inbound: bool) -> String {
    let (fault, place) = match (outbound, inbound) {
        (false, true) => ("can't connect to it", format!("node {leader}")),
        (true, _) => ("receives nothing from it", format!("node {node}")),
        (false, false) => ("has no link with it in either direction", "both nodes".to_owned()),
    };
    format!(
        "node {leader} leads, but node {node} {fault}: use another node, and check the firewalls between them and the peer address and \
         port forwarding of {place}"
    )
}

/// Explains a follower that hears its leader and yet doesn't catch up.
fn no_entries(node: NodeId, leader: NodeId, waited: Duration) -> String {
    format!(
        "node {leader} leads, but node {node} has received only its heartbeats and no log entries for {} s: use another node; unless a \
         large snapshot is on its way, check the MTU of the network between them",
        waited.as_secs()
    )
}

/// Explains the consequences of a lost majority and the remedy. The node can't tell whether the others are
/// down or work without it, so it must not suggest a recovery, which would fork a working cluster.
fn no_majority(voters: &[NodeId], silent_for: Duration) -> String {
    let voters: Vec<String> = voters.iter().map(ToString::to_string).collect();
    format!(
        "no majority of the nodes {} has responded for {} s: this node can't write, and serves reads only with \
         ?consistency=local; start the nodes that are down, or repair the network between them. The others may still have a leader",
        voters.join(", "),
        silent_for.as_secs()
    )
}

pub(crate) async fn healthz(State(state): State<AppState>) -> Response {
    response::json(StatusCode::OK, json!({ "alive": true }), state.now())
}

/// The readiness probe: the node has a leader whose entries arrive, has applied the genesis and all entries
/// committed at its start, and has no alarm.
pub(crate) async fn readyz(State(state): State<AppState>) -> Response {
    let missing = not_ready(&*state.backend);
    let status = if missing.is_empty() {
        StatusCode::OK
    } else {
        StatusCode::SERVICE_UNAVAILABLE
    };
    let body = json!(Readiness {
        ready: missing.is_empty(),
        missing
    });
    response::json(status, body, state.now())
}

/// The metrics as OpenMetrics, or in Prometheus's text format (which `promtool` reads) for a client whose
/// `Accept` doesn't name OpenMetrics.
pub(crate) async fn metrics(State(state): State<AppState>, headers: HeaderMap) -> Response {
    let ready = not_ready(&*state.backend).is_empty();
    let text = state.metrics.text(&*state.backend, ready);
    let wants_open_metrics =
        !headers.contains_key(ACCEPT) || body::accepts(&headers, "application/openmetrics-text");
    let (media, text) = if wants_open_metrics {
        ("application/openmetrics-text; version=1.0.0; charset=utf-8", text)
    } else {
        ("text/plain; version=0.0.4; charset=utf-8", prometheus_text(&text))
    };

    let headers = [
        (CONTENT_TYPE, HeaderValue::from_static(media)),
        (NOW, HeaderValue::from(state.now().get())),
    ];
    (headers, text).into_response()
}

#[cfg(test)]
mod tests {
    use phrases::{Says as _, phrase};

    use super::*;

    /// The others may have a leader, and a recovery would then fork the cluster.
    #[test]
    fn a_node_without_a_leader_names_the_cause_and_never_advises_a_recovery() {
        assert!(!no_majority(&[1, 2, 3], Duration::from_secs(60)).contains("recover"));
        for (outbound, inbound) in [(false, true), (true, false), (false, false)] {
            let text = broken_link(2, 1, outbound, inbound);
            assert!(
                text.says_first(phrase!("node 1 leads, but node 2 ")) && !text.contains("recover"),
                "{text}"
            );
        }
    }
}

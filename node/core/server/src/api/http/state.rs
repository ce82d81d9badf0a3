//! The state that all requests of a node share.

use std::sync::Arc;
use std::time::Duration;

use axum::response::Response;
use ledger::{NodeId, Timestamp};
pub(crate) use protocol::input::Limits;
use serde_json::{Value, json};
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::csrf::host_name;
use super::error::ApiError;
use super::memory_budget::MemoryBudget;
use crate::backend::Backend;
use crate::base::config::{Cluster, split_scheme};
use crate::client::Client;
use crate::limits::reads::ReadLimiter;
use crate::metrics::Metrics;

#[derive(Clone)]
pub(crate) struct AppState {
    pub(crate) backend: Arc<dyn Backend>,
    pub(crate) limits: Limits,
    pub(crate) budget: MemoryBudget,
    /// The budget for large frames of binary streams. It is separate, so that stalled streams hold up no HTTP request.
    pub(crate) frame_budget: MemoryBudget,
    pub(crate) reads: ReadLimiter,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) cluster_nodes: Arc<ClusterNodes>,
}

impl AppState {
    pub(crate) fn now(&self) -> Timestamp {
        self.backend.glance().now
    }

    pub(crate) fn error_response(&self, error: &ApiError) -> Response {
        let now = error.now().unwrap_or_else(|| self.now());
        let mut response = super::response::json(error.status().0, json!(error.body(now)), now);
        response.headers_mut().extend(error.headers());
        response
    }
}

/// The nodes of the cluster file.
#[derive(Debug)]
pub(crate) struct ClusterNodes {
    pub(crate) ids: Vec<NodeId>,
    /// The host names of their APIs, in a development cluster.
    pub(crate) development_hosts: Option<Vec<String>>,
    pub(crate) client: Client,
    /// The timeout for another node's status: [`Self::TIMEOUT`], or longer if the timing is configured for distant nodes.
    pub(crate) timeout: Duration,
    /// The cached response of `cluster.nodes`, and when it was requested.
    pub(crate) cache: Mutex<Option<(Instant, Value)>>,
}

impl ClusterNodes {
    /// How long another node may take to return its status; a healthy one nearby responds at once.
    pub(crate) const TIMEOUT: Duration = Duration::from_millis(700);

    pub(crate) fn new(cluster: &Cluster) -> ClusterNodes {
        let hosts = cluster
            .nodes
            .iter()
            .map(|node| host_name(split_scheme(&node.api).1).to_owned());
        ClusterNodes {
            development_hosts: cluster.development.then(|| hosts.collect()),
            ids: cluster.nodes.iter().map(|node| node.id).collect(),
            client: Client::new(cluster.nodes.iter().map(|node| node.api.clone()), Self::TIMEOUT),
            timeout: Self::TIMEOUT.max(Duration::from_millis(cluster.timing.election_max_ms.min(2500))),
            cache: Mutex::new(None),
        }
    }
}

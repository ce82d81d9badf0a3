//! The state that all requests of a node share.

use std::sync::Arc;

use axum::response::Response;
use ledger::Timestamp;
pub(crate) use protocol::input::Limits;
use serde_json::json;

use super::cluster_nodes::ClusterNodes;
use super::error::ApiError;
use super::memory_budget::MemoryBudget;
use super::request_log::RequestIds;
use crate::backend::Backend;
use crate::limits::reads::ReadLimiter;
use crate::metrics::Metrics;

#[derive(Clone)]
pub(crate) struct AppState {
    pub(crate) backend: Arc<dyn Backend>,
    pub(crate) limits: Limits,
    pub(crate) budget: MemoryBudget,
    /// The budget for large frames of binary streams. It is separate, so that stalled streams hold up no HTTP
    /// request.
    pub(crate) frame_budget: MemoryBudget,
    pub(crate) reads: ReadLimiter,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) cluster_nodes: Arc<ClusterNodes>,
    pub(crate) request_ids: Arc<RequestIds>,
}

impl AppState {
    /// The ledger's time.
    pub(crate) fn now(&self) -> Timestamp {
        self.backend.glance().now
    }

    pub(crate) fn error_response(&self, error: &ApiError) -> Response {
        let now = error.now().unwrap_or_else(|| self.now());
        let (status, _) = error.status();

        let mut response = super::response::json(status, json!(error.body(now)), now);
        response.headers_mut().extend(error.headers());
        response
    }
}

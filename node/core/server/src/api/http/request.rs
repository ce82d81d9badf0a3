//! A parsed request as its handler sees it: the parameters, and access to the node.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::Request;
use axum::http::header::CONTENT_TYPE;
use ledger::{Action, AssetId, Epoch, Ledger, Nonce, Outcome, Refusal};
use parking_lot::RwLockReadGuard;
pub(crate) use protocol::actions::ToAction;
use protocol::input::Input;
use protocol::input::nonce::part_nonce;

pub(crate) use super::admission::admit;
use super::cluster_nodes::ClusterNodes;
use super::error::ApiError;
use super::json::Json;
use super::memory_budget::Permit;
use super::spec::{Access, Body, Param};
use super::state::AppState;
use super::{body, query};
use crate::api::reader::Reader;
use crate::backend::{Backend, Receipt};

/// The header that makes an unsigned request exactly-once.
pub(crate) const IDEMPOTENCY_KEY: &str = "idempotency-key";

/// The memory of a parsed body as a multiple of its text: a settlement of 75 bytes takes about a kilobyte.
const PARSED_SIZE_FACTOR: usize = 16;

pub(crate) struct ApiRequest {
    pub(crate) backend: Arc<dyn Backend>,
    pub(crate) input: Input,
    pub(crate) cluster_nodes: Arc<ClusterNodes>,
    /// The reader whose rights decide what the response shows.
    pub(crate) reader: Reader,
    /// The memory of `input`.
    _permit: Permit,
}

impl std::ops::Deref for ApiRequest {
    type Target = Input;

    fn deref(&self) -> &Input {
        &self.input
    }
}

impl ApiRequest {
    /// Parses a request for a route with these parameters and this kind of body.
    pub(crate) async fn read(
        request: Request,
        declared: &'static [Param],
        kind: Body,
        state: &AppState,
    ) -> Result<(ApiRequest, Consistency), ApiError> {
        let limits = state.limits;
        let (parts, body) = request.into_parts();
        let mut fields = query::parse(parts.uri.query().unwrap_or_default())?;
        let consistency = Consistency::take(&mut fields)?;

        // The parsed size is known only once the body is decompressed. The first permit is released before
        // the second is requested, or requests could each hold memory while waiting for the others'.
        let announced_bytes = body::announced(&body, limits.body_bytes);
        let receiving_permit = state.budget.acquire_timeout(announced_bytes).await?;
        let body = body::read(body, limits.body_bytes, &parts.headers).await?;
        drop(receiving_permit);
        let parsed_bytes = body.len() * PARSED_SIZE_FACTOR;
        let permit = state.budget.acquire_timeout(parsed_bytes).await?;

        let content_type = parts
            .headers
            .get(CONTENT_TYPE)
            .map(|value| value.to_str().unwrap_or("unreadable"));
        let idempotency_key = parts.headers.get(IDEMPOTENCY_KEY).map(|value| value.as_bytes());
        let request = ApiRequest {
            backend: Arc::clone(&state.backend),
            input: Input::parse(
                content_type,
                idempotency_key,
                fields,
                body,
                declared,
                kind,
                limits,
            )?,
            cluster_nodes: Arc::clone(&state.cluster_nodes),
            reader: if state.backend.is_private() {
                Reader::Anonymous
            } else {
                Reader::Unrestricted
            },
            _permit: permit,
        };
        Ok((request, consistency))
    }

    /// Waits for the read barrier if needed, and refuses sealed reads on a node with an alarm.
    pub(crate) async fn await_consistency(
        &self,
        access: Access,
        consistency: Consistency,
    ) -> Result<(), ApiError> {
        let is_read = matches!(access, Access::Read | Access::ReadSealed);
        if is_read && consistency == Consistency::Linearizable {
            self.backend.query_barrier().await?;
        }

        if access == Access::ReadSealed
            && let Some(reason) = self.backend.status().alarms.into_iter().next()
        {
            return Err(ApiError::Alarm { reason });
        }
        Ok(())
    }

    /// Submits an action; a refusal is an error.
    pub(crate) async fn submit(&self, action: Action) -> Result<Receipt, ApiError> {
        self.submit_as(action, self.nonce).await
    }

    /// Submits a further action, which the client's Idempotency-Key doesn't cover.
    pub(crate) async fn submit_without_key(&self, action: Action) -> Result<Receipt, ApiError> {
        self.submit_as(action, None).await
    }

    /// Submits one of several actions of a request. The Idempotency-Key covers each under its number.
    pub(crate) async fn submit_part(&self, action: Action, part: u64) -> Result<Receipt, ApiError> {
        self.submit_as(action, self.nonce.map(|nonce| part_nonce(nonce, part)))
            .await
    }

    async fn submit_as(&self, action: Action, nonce: Option<Nonce>) -> Result<Receipt, ApiError> {
        admit(&*self.backend, self.limits, &action).await?;
        let receipt = self.backend.submit(action, nonce).await?;
        accepted(receipt).map_err(ApiError::for_idempotency_key)
    }

    /// Locks the ledger for a short read of one epoch, loading the epoch from the archive if necessary.
    pub(crate) async fn ledger_at(&self, epoch: Epoch) -> Result<RwLockReadGuard<'_, Ledger>, ApiError> {
        ledger_at(&*self.backend, epoch).await
    }

    /// Locks the ledger for a short read. For an epoch that may be archived, use [`ApiRequest::ledger_at`].
    pub(crate) fn ledger(&self) -> RwLockReadGuard<'_, Ledger> {
        self.backend.query()
    }
}

/// [`ApiRequest::ledger_at`] for a streamed response.
pub(crate) async fn ledger_at(
    backend: &dyn Backend,
    epoch: Epoch,
) -> Result<RwLockReadGuard<'_, Ledger>, ApiError> {
    loop {
        // The block releases the ledger's lock before the epoch is loaded.
        {
            let ledger = backend.query();
            if ledger.uncached_files(epoch).is_none() {
                return Ok(ledger);
            }
        }

        // Another request may evict the epoch before the next check. That request then makes progress, so
        // this is no livelock.
        backend.readable(epoch).await?;
    }
}

/// Notes the entry for the log line of the request, and turns a refusal into an error.
pub(crate) fn accepted(receipt: Receipt) -> Result<Receipt, ApiError> {
    super::request_log::note_index(receipt.index);
    match receipt.outcome {
        Outcome::Refused { refusal } => Err(ApiError::Refused {
            refusal,
            now: Some(receipt.now),
        }),
        _ => Ok(receipt),
    }
}

pub(crate) fn require_asset(ledger: &Ledger, asset: &AssetId) -> Result<(), ApiError> {
    match ledger.asset(asset) {
        Some(_) => Ok(()),
        None => Err(Refusal::UnknownAsset { asset: asset.clone() }.into()),
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Consistency {
    /// The read sees every write that was acknowledged before the request.
    Linearizable,
    /// The read reflects the entries that this node has applied.
    Local,
}

impl Consistency {
    /// Removes the parameter `consistency`, which every route takes without declaring it.
    fn take(fields: &mut BTreeMap<String, Json>) -> Result<Self, ApiError> {
        match fields.remove("consistency") {
            None => Ok(Consistency::Linearizable),
            Some(Json::Text(text)) if text == "linearizable" => Ok(Consistency::Linearizable),
            Some(Json::Text(text)) if text == "local" => Ok(Consistency::Local),
            Some(other) => Err(ApiError::invalid(
                "consistency",
                other.excerpt(),
                "one of `linearizable`, `local`",
            )),
        }
    }
}

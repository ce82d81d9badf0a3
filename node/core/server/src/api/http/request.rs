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

use super::cluster_nodes::ClusterNodes;
use super::error::ApiError;
use super::json::Json;
use super::memory_budget::Permit;
use super::spec::{Access, Body, Param};
use super::state::{AppState, Limits};
use super::{batch_errors, body, epochs, ids, query};
use crate::api::reader::Reader;
use crate::backend::{Backend, Receipt, RequestError};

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
        let arriving = state
            .budget
            .acquire_timeout(body::announced(&body, limits.body_bytes))
            .await?;
        let body = body::read(body, limits.body_bytes, &parts.headers).await?;
        drop(arriving);
        let permit = state
            .budget
            .acquire_timeout(body.len() * PARSED_SIZE_FACTOR)
            .await?;
        let content_type = parts
            .headers
            .get(CONTENT_TYPE)
            .map(|value| value.to_str().unwrap_or("unreadable"));
        let key = parts.headers.get(IDEMPOTENCY_KEY).map(|value| value.as_bytes());
        let request = ApiRequest {
            backend: Arc::clone(&state.backend),
            input: Input::parse(content_type, key, fields, body, declared, kind, limits)?,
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
        let reads = matches!(access, Access::Read | Access::ReadSealed);
        if reads && consistency == Consistency::Linearizable {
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
        accepted(self.backend.submit(action, nonce).await?).map_err(ApiError::for_idempotency_key)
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

/// Refuses an action that the ledger would accept but that is certainly a mistake.
pub(crate) async fn admit(backend: &dyn Backend, limits: Limits, action: &Action) -> Result<(), ApiError> {
    epochs::check(limits.epoch_ms, action)?;
    check_rules(backend, action).await?;
    check_adoption(backend, action).await?;
    ids::check(backend, action).await
}

/// Refuses to adopt rules 3 or later and names the voters that lack support for them. The ledger itself would only answer `out_of_range`.
async fn check_adoption(backend: &dyn Backend, action: &Action) -> Result<(), ApiError> {
    let Action::AdoptRules {
        rules: rules @ 3..=ledger::state::rules_version::NEWEST,
    } = *action
    else {
        return Ok(());
    };
    backend.barrier().await?;
    let ledger = backend.query();
    let nodes = ledger.unaware_of(rules);
    if nodes.is_empty() || ledger.rules() >= rules {
        Ok(())
    } else {
        Err(ledger::Refusal::RulesUnknownTo { rules, nodes }.into())
    }
}

/// Refuses an action that requires rules that aren't in force.
async fn check_rules(backend: &dyn Backend, action: &Action) -> Result<(), ApiError> {
    let check = || {
        let ledger = backend.query();
        if action.ranks_last() && !ledger.has_safeguards() {
            Err(ledger::Refusal::RulesTooOld { needed: 3 })
        } else {
            ledger.check_rules(action)
        }
    };
    if check().is_err() {
        // This node may not have applied their adoption yet.
        backend.barrier().await?;
        if !backend.glance().begun {
            // The first leader has yet to write the entry that names the rules.
            return Err(RequestError::NoLeader.into());
        }
        check().map_err(|refusal| match refusal {
            ledger::Refusal::RulesTooOld { needed: 2 } => batch_errors::not_adopted(backend, action),
            refusal => refusal.into(),
        })?;
    }
    Ok(())
}

/// [`ApiRequest::ledger_at`] for a streamed response.
pub(crate) async fn ledger_at(
    backend: &dyn Backend,
    epoch: Epoch,
) -> Result<RwLockReadGuard<'_, Ledger>, ApiError> {
    loop {
        {
            let ledger = backend.query();
            if ledger.uncached_files(epoch).is_none() {
                return Ok(ledger);
            }
        }
        // Another request may evict the epoch before the next check. That request then makes progress, so this is no livelock.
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

//! A parsed request as its handler sees it: the parameters, and access to the node.
//!
//! Body and query are merged; as in EAF, the body wins.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::Request;
use axum::http::HeaderMap;
use bytes::Bytes;
use ledger::crypto::digest::digest;
use ledger::{Action, AssetId, Epoch, Ledger, Nonce, Outcome, Refusal, Settlement};
use parking_lot::RwLockReadGuard;

use super::body::{self, Media};
use super::error::ApiError;
use super::json::{Json, Malformed};
use super::memory_budget::Permit;
use super::params::Params;
use super::spec::{Access, Body, Param};
use super::state::{AppState, ClusterNodes, Limits};
use super::{batch_errors, epochs, ids, plain_batch, query};
use crate::api::reader::Reader;
use crate::backend::{Backend, Receipt, RequestError};

/// The header that makes an unsigned request exactly-once.
pub(crate) const IDEMPOTENCY_KEY: &str = "idempotency-key";

/// The memory of a parsed body as a multiple of its text: a settlement of 75 bytes takes about a kilobyte.
const PARSED_SIZE_FACTOR: usize = 16;

/// A parsed client request. It needs no node, so a signing client builds its action from the same type.
pub(crate) struct Input {
    /// The parameters; empty for a batch.
    pub(crate) params: Params,
    pub(crate) batch: Vec<Params>,
    /// The settlements, in place of `batch`, if the fast parser could parse them.
    pub(crate) settlements: Option<Vec<Settlement>>,
    /// A body of bytes or a packed batch, where the route takes one.
    pub(crate) bytes: Option<Bytes>,
    pub(crate) limits: Limits,
    /// The nonce derived from the Idempotency-Key, if one was given.
    pub(crate) nonce: Option<Nonce>,
}

/// Turns a write's input into its action.
pub(crate) type ToAction = fn(&Input) -> Result<Action, ApiError>;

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

impl Input {
    /// Parses a body, and the query's `fields`, for a route with these parameters and this kind of body.
    pub(crate) fn parse(
        headers: &HeaderMap,
        mut fields: BTreeMap<String, Json>,
        body: Bytes,
        declared: &'static [Param],
        kind: Body,
        limits: Limits,
    ) -> Result<Input, ApiError> {
        let nonce = idempotency(headers)?;
        let mut batch = Vec::new();
        let (mut bytes, mut settlements) = (None, None);
        match (Media::of(headers), kind) {
            _ if body.is_empty() => {}
            (Media::Json, Body::Batch) => match plain_batch::parse(&body, declared, limits) {
                None => batch = items(&body)?,
                plain => settlements = plain,
            },
            (Media::Json, _) if kind.is_list() => batch = items(&body)?,
            (Media::Lines, _) if kind.is_list() => batch = lines(&body)?,
            (Media::Bytes, Body::Bytes) | (Media::Packed, Body::Batch) => bytes = Some(body),
            (Media::Json, _) => fields.extend(object(&body)?),
            (Media::Form, Body::Fields | Body::OpenFields) if !looks_like_json(&body) => {
                let text = std::str::from_utf8(&body).map_err(|_| form_is_not_text())?;
                fields.extend(query::parse(text)?);
            }
            (media, _) => return Err(media.refused_by(kind, headers)),
        }
        if batch.len() > limits.batch {
            return Err(ApiError::BatchTooLarge {
                count: batch.len(),
                limit: limits.batch,
            });
        }
        let batch = batch
            .into_iter()
            .enumerate()
            .map(|(i, fields)| Params::new(declared, kind, format!("[{i}]."), fields, limits.epoch_ms))
            .collect::<Result<_, _>>()?;
        if kind.is_list()
            && let Some(name) = fields.keys().next()
        {
            return Err(ApiError::Unknown {
                field: name.clone(),
                known: vec!["consistency"],
            });
        }
        let params = Params::new(declared, kind, String::new(), fields, limits.epoch_ms)?;
        Ok(Input {
            params,
            batch,
            settlements,
            bytes,
            limits,
            nonce,
        })
    }

    /// Reads the items of a batch of `what`, of which there must be at least one.
    pub(crate) fn items<T>(
        &self,
        what: &str,
        mut read: impl FnMut(usize, &Params) -> Result<T, ApiError>,
    ) -> Result<Vec<T>, ApiError> {
        if self.batch.is_empty() {
            let expected = format!("a JSON array of {what}, or NDJSON, with at least one");
            return Err(ApiError::missing("body", expected));
        }
        let items = self.batch.iter().enumerate();
        items.map(|(position, params)| read(position, params)).collect()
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
        let request = ApiRequest {
            backend: Arc::clone(&state.backend),
            input: Input::parse(&parts.headers, fields, body, declared, kind, limits)?,
            cluster_nodes: Arc::clone(&state.cluster_nodes),
            reader: match state.backend.is_private() {
                true => Reader::Anonymous,
                false => Reader::Unrestricted,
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
    match nodes.is_empty() || ledger.rules() >= rules {
        true => Ok(()),
        false => Err(ledger::Refusal::RulesUnknownTo { rules, nodes }.into()),
    }
}

/// Refuses an action that requires rules that aren't in force.
async fn check_rules(backend: &dyn Backend, action: &Action) -> Result<(), ApiError> {
    let check = || {
        let ledger = backend.query();
        match action.ranks_last() && !ledger.has_safeguards() {
            true => Err(ledger::Refusal::RulesTooOld { needed: 3 }),
            false => ledger.check_rules(action),
        }
    };
    if check().is_err() {
        // Others may have adopted them.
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
        // Others may have driven it out again by the next look; each turn is somebody's progress.
        backend.readable(epoch).await?;
    }
}

/// Turns a refusal into an error.
pub(crate) fn accepted(receipt: Receipt) -> Result<Receipt, ApiError> {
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

/// The nonce of an Idempotency-Key: the first half of its digest, so that every node derives the same nonce.
fn idempotency(headers: &HeaderMap) -> Result<Option<Nonce>, ApiError> {
    let Some(value) = headers.get(IDEMPOTENCY_KEY) else {
        return Ok(None);
    };
    // Some clients write it as the string of a structured header (RFC 9651), in quotes. It is the same key.
    fn unquoted(key: &str) -> Option<&str> {
        key.strip_prefix('"')?.strip_suffix('"')
    }
    let key = std::str::from_utf8(value.as_bytes())
        .ok()
        .map(|key| unquoted(key).unwrap_or(key))
        .filter(|key| (1..=64).contains(&key.chars().count()));
    let Some(key) = key else {
        return Err(ApiError::invalid(
            "Idempotency-Key",
            Json::Text(String::from_utf8_lossy(value.as_bytes()).into_owned()).excerpt(),
            "a string of 1 to 64 characters",
        ));
    };
    Ok(Some(half(&digest("idempotency-key", key.as_bytes()))))
}

/// The nonce of one of a request's several actions.
pub(crate) fn part_nonce(nonce: Nonce, part: u64) -> Nonce {
    half(&digest(
        "request-part",
        &[&nonce[..], &part.to_be_bytes()].concat(),
    ))
}

/// The first 128 bits of a digest.
pub(crate) fn half(digest: &ledger::Digest) -> Nonce {
    let mut nonce = Nonce::default();
    nonce.copy_from_slice(&digest.0[..16]);
    nonce
}

/// Whether a body declared as a form looks like JSON. curl declares every body as a form by default.
fn looks_like_json(body: &[u8]) -> bool {
    matches!(body.trim_ascii_start().first(), Some(b'{' | b'['))
}

fn form_is_not_text() -> ApiError {
    ApiError::Query(query::Malformed {
        name: "the form".to_owned(),
        message: "it is not UTF-8",
    })
}

fn object(body: &[u8]) -> Result<BTreeMap<String, Json>, ApiError> {
    match Json::parse(body)? {
        Json::Object(fields) => Ok(fields),
        other => Err(unexpected("body", &other, "a JSON object")),
    }
}

fn unexpected(field: impl Into<String>, got: &Json, expected: &str) -> ApiError {
    let got = format!("{} ({})", got.kind(), got.excerpt());
    ApiError::invalid(field.into(), got, expected)
}

fn items(body: &[u8]) -> Result<Vec<BTreeMap<String, Json>>, ApiError> {
    let parsed = Json::parse(body).map_err(|mut error| {
        if error.0.starts_with("trailing characters") {
            error.0 += "; for one object per line, use the Content-Type application/x-ndjson";
        }
        error
    })?;
    let items = match parsed {
        Json::List(items) => items,
        other => {
            let expected = "a JSON array of objects, or NDJSON (application/x-ndjson)";
            return Err(unexpected("body", &other, expected));
        }
    };
    items
        .into_iter()
        .enumerate()
        .map(|(i, item)| match item {
            Json::Object(fields) => Ok(fields),
            other => Err(unexpected(format!("[{i}]"), &other, "a JSON object")),
        })
        .collect()
}

fn lines(body: &[u8]) -> Result<Vec<BTreeMap<String, Json>>, ApiError> {
    let mut items = Vec::new();
    for (number, line) in body.split(|byte| *byte == b'\n').enumerate() {
        if line.trim_ascii().is_empty() {
            continue;
        }
        let json =
            Json::parse(line).map_err(|error| Malformed(format!("line {}: {}", number + 1, error.0)))?;
        let Json::Object(fields) = json else {
            let field = format!("[{}]", items.len());
            return Err(unexpected(field, &json, "one JSON object per line"));
        };
        items.push(fields);
    }
    Ok(items)
}

//! One request on its way to its handler: the route, its parameters, and the node behind it.
//!
//! Body and query are merged, the body winning, as EAF does.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::Request;
use axum::http::HeaderMap;
use bytes::Bytes;
use ledger::crypto::digest::digest;
use ledger::{Action, AssetId, Epoch, Ledger, Nonce, Outcome, Refusal};
use parking_lot::RwLockReadGuard;

use super::backend::{Backend, Receipt, Unanswered};
use super::body::{self, Media};
use super::error::Fault;
use super::json::{Json, Malformed};
use super::nodes::Neighbours;
use super::params::Params;
use super::room::Taken;
use super::route::{Access, Body, Route};
use super::{Edge, Limits, epochs, ids, query};
use crate::runtime::status;

/// The header that makes an unsigned request exactly-once.
pub(crate) const IDEMPOTENCY_KEY: &str = "idempotency-key";

/// A body that is understood takes so many times the memory of its text: a settlement of 75 bytes takes about a kilobyte.
const UNDERSTOOD: usize = 16;

/// A request that was understood.
pub(crate) struct Call {
    /// The node.
    pub(crate) backend: Arc<dyn Backend>,
    /// The parameters; empty for a batch.
    pub(crate) params: Params,
    /// A batch's items.
    pub(crate) batch: Vec<Params>,
    /// A body of bytes or a packed batch, where the route takes one.
    pub(crate) bytes: Option<Bytes>,
    /// What it may ask for.
    pub(crate) limits: Limits,
    /// From the Idempotency-Key, if one was given.
    pub(crate) nonce: Option<Nonce>,
    /// The other nodes.
    pub(crate) neighbours: Arc<Neighbours>,
    /// Room for what came.
    _taken: Taken,
}

impl Call {
    /// Reads a request for `route`.
    pub(crate) async fn read(
        request: Request,
        route: &'static Route,
        edge: &Edge,
    ) -> Result<(Call, Consistency), Fault> {
        let limits = edge.limits;
        let (parts, body) = request.into_parts();
        let mut fields = query::parse(parts.uri.query().unwrap_or_default())?;
        let consistency = Consistency::take(&mut fields)?;
        let nonce = idempotency(&parts.headers)?;
        let arriving = edge.room.take(body::announced(&body, limits.body_bytes)).await?;
        let body = body::read(body, limits.body_bytes, &parts.headers).await?;
        drop(arriving);
        let taken = edge.room.take(body.len() * UNDERSTOOD).await?;
        let mut batch = Vec::new();
        let mut bytes = None;
        match (Media::of(&parts.headers), route.body) {
            _ if body.is_empty() => {}
            (Media::Json, Body::Batch) => batch = items(&body)?,
            (Media::Lines, Body::Batch) => batch = lines(&body)?,
            (Media::Bytes, Body::Bytes) | (Media::Packed, Body::Batch) => bytes = Some(body),
            (Media::Json, _) => fields.extend(object(&body)?),
            (Media::Form, Body::Fields | Body::OpenFields) if !looks_like_json(&body) => {
                let text = std::str::from_utf8(&body).map_err(|_| form_is_not_text())?;
                fields.extend(query::parse(text)?);
            }
            (media, _) => return Err(media.refused_by(route.body, &parts.headers)),
        }
        if batch.len() > limits.batch {
            return Err(Fault::BatchTooLarge {
                count: batch.len(),
                limit: limits.batch,
            });
        }
        let batch = batch
            .into_iter()
            .enumerate()
            .map(|(i, fields)| Params::new(route, format!("[{i}]."), fields, limits.epoch_ms))
            .collect::<Result<_, _>>()?;
        if route.body == Body::Batch
            && let Some(name) = fields.keys().next()
        {
            return Err(Fault::Unknown {
                field: name.clone(),
                known: vec!["consistency"],
            });
        }
        let params = Params::new(route, String::new(), fields, limits.epoch_ms)?;
        Ok((
            Call {
                backend: Arc::clone(&edge.backend),
                params,
                batch,
                bytes,
                limits,
                nonce,
                neighbours: Arc::clone(&edge.neighbours),
                _taken: taken,
            },
            consistency,
        ))
    }

    /// Makes sure that what is read is what the client asked for.
    pub(crate) async fn settle(&self, access: Access, consistency: Consistency) -> Result<(), Fault> {
        let reads = matches!(access, Access::Read | Access::ReadSealed);
        if reads && consistency == Consistency::Linearizable {
            self.backend.barrier().await?;
        }
        if access == Access::ReadSealed
            && let Some(reason) = self.backend.status().alarms.into_iter().next()
        {
            return Err(Fault::Alarm { reason });
        }
        Ok(())
    }

    /// Orders an action; a refusal is a fault.
    pub(crate) async fn submit(&self, action: Action) -> Result<Receipt, Fault> {
        self.submit_as(action, self.nonce).await
    }

    /// Orders another one, which the client's key doesn't name.
    pub(crate) async fn submit_besides(&self, action: Action) -> Result<Receipt, Fault> {
        self.submit_as(action, None).await
    }

    async fn submit_as(&self, action: Action, nonce: Option<Nonce>) -> Result<Receipt, Fault> {
        admit(&*self.backend, self.limits, &action).await?;
        accepted(self.backend.submit(action, nonce).await?).map_err(Fault::of_key)
    }

    /// The ledger, for a short look at one epoch, which may have to be fetched from the archive.
    pub(crate) async fn ledger_at(&self, epoch: Epoch) -> Result<RwLockReadGuard<'_, Ledger>, Fault> {
        ledger_at(&*self.backend, epoch).await
    }

    /// The ledger, for a short look. Of epochs in the archive it shows nothing: see [`Call::ledger_at`].
    pub(crate) fn ledger(&self) -> RwLockReadGuard<'_, Ledger> {
        status::read(self.backend.ledger())
    }
}

/// Refuses an action that the ledger would take and nobody can mean.
pub(crate) async fn admit(backend: &dyn Backend, limits: Limits, action: &Action) -> Result<(), Fault> {
    epochs::check(limits.epoch_ms, action)?;
    check_rules(backend, action).await?;
    ids::check(backend, action).await
}

/// Refuses what belongs to rules that aren't in force.
async fn check_rules(backend: &dyn Backend, action: &Action) -> Result<(), Fault> {
    let check = || status::read(backend.ledger()).check_rules(action);
    if check().is_err() {
        // Others may have adopted them.
        backend.barrier().await?;
        if !backend.glance().begun {
            // The first leader has yet to write the entry that names the rules.
            return Err(Unanswered::NoLeader.into());
        }
        check().map_err(|_| Fault::NotAdopted)?;
    }
    Ok(())
}

/// What [`Call::ledger_at`] shows, for whoever writes an answer.
pub(crate) async fn ledger_at(
    backend: &dyn Backend,
    epoch: Epoch,
) -> Result<RwLockReadGuard<'_, Ledger>, Fault> {
    loop {
        {
            let ledger = status::read(backend.ledger());
            if ledger.absent(epoch).is_none() {
                return Ok(ledger);
            }
        }
        // Others may have driven it out again by the next look; each turn is somebody's progress.
        backend.readable(epoch).await?;
    }
}

/// The receipt, unless the ledger said no.
pub(crate) fn accepted(receipt: Receipt) -> Result<Receipt, Fault> {
    match receipt.outcome {
        Outcome::Refused { refusal } => Err(Fault::Refused {
            refusal,
            now: Some(receipt.now),
        }),
        _ => Ok(receipt),
    }
}

/// Refuses to read about an asset that isn't there.
pub(crate) fn known(ledger: &Ledger, asset: &AssetId) -> Result<(), Fault> {
    match ledger.asset(asset) {
        Some(_) => Ok(()),
        None => Err(Refusal::UnknownAsset { asset: asset.clone() }.into()),
    }
}

/// How current a read is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Consistency {
    /// It shows all that was acknowledged before it was asked.
    Linearizable,
    /// It shows what this node has applied.
    Local,
}

impl Consistency {
    fn take(fields: &mut BTreeMap<String, Json>) -> Result<Self, Fault> {
        match fields.remove("consistency") {
            None => Ok(Consistency::Linearizable),
            Some(Json::Text(text)) if text == "linearizable" => Ok(Consistency::Linearizable),
            Some(Json::Text(text)) if text == "local" => Ok(Consistency::Local),
            Some(other) => Err(Fault::Invalid {
                field: "consistency".to_owned(),
                got: other.shown(),
                expected: "one of `linearizable`, `local`".to_owned(),
            }),
        }
    }
}

/// The nonce of an Idempotency-Key: the first half of its digest, so that every node makes the same of it.
fn idempotency(headers: &HeaderMap) -> Result<Option<Nonce>, Fault> {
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
        return Err(Fault::Invalid {
            field: "Idempotency-Key".to_owned(),
            got: Json::Text(String::from_utf8_lossy(value.as_bytes()).into_owned()).shown(),
            expected: "a string of 1 to 64 characters".to_owned(),
        });
    };
    Ok(Some(half(&digest("idempotency-key", key.as_bytes()))))
}

/// The first 128 bits.
pub(crate) fn half(digest: &ledger::Digest) -> Nonce {
    let mut nonce = Nonce::default();
    nonce.copy_from_slice(&digest.0[..16]);
    nonce
}

/// Whether a form is none: curl says of any body that it is one.
fn looks_like_json(body: &[u8]) -> bool {
    matches!(body.trim_ascii_start().first(), Some(b'{' | b'['))
}

fn form_is_not_text() -> Fault {
    Fault::Query(query::Malformed {
        name: "the form".to_owned(),
        message: "it is not UTF-8",
    })
}

fn object(body: &[u8]) -> Result<BTreeMap<String, Json>, Fault> {
    match Json::parse(body)? {
        Json::Object(fields) => Ok(fields),
        other => Err(not("body", &other, "a JSON object")),
    }
}

fn not(field: impl Into<String>, got: &Json, expected: &str) -> Fault {
    let got = format!("{} ({})", got.kind(), got.shown());
    Fault::Invalid {
        field: field.into(),
        got,
        expected: expected.to_owned(),
    }
}

fn items(body: &[u8]) -> Result<Vec<BTreeMap<String, Json>>, Fault> {
    let parsed = Json::parse(body).map_err(|mut error| {
        if error.message.starts_with("trailing characters") {
            error.message += "; if it has one object a line, its Content-Type is application/x-ndjson";
        }
        error
    })?;
    let items = match parsed {
        Json::List(items) => items,
        other => {
            let expected = "a JSON array of objects, or NDJSON (application/x-ndjson)";
            return Err(not("body", &other, expected));
        }
    };
    items
        .into_iter()
        .enumerate()
        .map(|(i, item)| match item {
            Json::Object(fields) => Ok(fields),
            other => Err(not(format!("[{i}]"), &other, "a JSON object")),
        })
        .collect()
}

fn lines(body: &[u8]) -> Result<Vec<BTreeMap<String, Json>>, Fault> {
    let mut items = Vec::new();
    for (number, line) in body.split(|byte| *byte == b'\n').enumerate() {
        if line.trim_ascii().is_empty() {
            continue;
        }
        let json = Json::parse(line).map_err(|error| Malformed {
            message: format!("line {}: {}", number + 1, error.message),
        })?;
        match json {
            Json::Object(fields) => items.push(fields),
            other => return Err(not(format!("[{}]", items.len()), &other, "a JSON object a line")),
        }
    }
    Ok(items)
}

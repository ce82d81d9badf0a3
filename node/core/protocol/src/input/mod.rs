//! Parses and validates a request's query and body. Nodes and signing clients share this code, so both derive
//! the same action.
//!
//! Body and query are merged; as in EAF, the body wins.

mod body;
pub mod epochs;
mod error;
pub(crate) mod field;
pub mod ids;
pub mod json;
mod media;
pub mod nonce;
pub mod params;
pub mod parse;
mod plain_batch;
pub mod query;
pub mod suggest;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use bytes::Bytes;
use ledger::model::flow::Flow;
use ledger::{Nonce, Settlement};

use crate::spec::{Body, Param};
use body::{form_is_not_text, items, lines, looks_like_json, object};
pub use error::InputError;
pub use json::Json;
use media::Media;
pub use media::PACKED;
pub use params::Params;

/// Limits for one request.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The maximum size of a body.
    pub body_bytes: usize,
    /// The maximum number of settlements in a batch.
    pub batch: usize,
    /// The epoch length in milliseconds, from which the valid epochs of new settlements follow.
    pub epoch_ms: i64,
}

/// A parsed client request. It needs no node, so a signing client builds its action from the same type.
pub struct Input {
    /// The parameters; empty for a batch.
    pub params: Params,
    /// The parameters of each item of a batch.
    pub batch: Vec<Params>,
    /// The settlements and their marks, in place of `batch`, if the fast parser could parse them.
    pub settlements: Option<(Vec<Settlement>, Vec<Option<Flow>>)>,
    /// A body of bytes or a packed batch, where the route takes one.
    pub bytes: Option<Bytes>,
    /// The limits with which it was parsed.
    pub limits: Limits,
    /// The nonce derived from the Idempotency-Key, if one was given.
    pub nonce: Option<Nonce>,
}

impl Input {
    /// Parses a body, and the query's `fields`, for a route with these parameters and this kind of body.
    pub fn parse(
        content_type: Option<&str>,
        idempotency_key: Option<&[u8]>,
        mut fields: BTreeMap<String, Json>,
        body: Bytes,
        declared: &'static [Param],
        kind: Body,
        limits: Limits,
    ) -> Result<Input, InputError> {
        let nonce = idempotency_key.map(nonce::from_idempotency_key).transpose()?;
        let mut batch = Vec::new();
        let mut bytes = None;
        let media = Media::of(content_type);
        let settlements = match kind {
            Body::Batch => plain_batch::parse(&body, media, declared, limits),
            _ => None,
        };
        match (media, kind) {
            _ if body.is_empty() || settlements.is_some() => {}
            (Media::Json, _) if kind.is_list() => batch = items(&body)?,
            (Media::Lines, _) if kind.is_list() => batch = lines(&body)?,
            (Media::Bytes, Body::Bytes) | (Media::Packed, Body::Batch) => bytes = Some(body),
            (Media::Json, _) => fields.extend(object(&body)?),
            (Media::Form, Body::Fields | Body::OpenFields) if !looks_like_json(&body) => {
                let text = std::str::from_utf8(&body).map_err(|_| form_is_not_text())?;
                fields.extend(query::parse(text)?);
            }
            _ => return Err(Media::refused_by(kind, content_type)),
        }
        if batch.len() > limits.batch {
            return Err(InputError::BatchTooLarge {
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
            return Err(InputError::Unknown {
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
    pub fn items<T>(
        &self,
        what: &str,
        mut read: impl FnMut(usize, &Params) -> Result<T, InputError>,
    ) -> Result<Vec<T>, InputError> {
        if self.batch.is_empty() {
            let expected = format!("a JSON array of {what}, or NDJSON, with at least one");
            return Err(InputError::missing("body", expected));
        }
        let items = self.batch.iter().enumerate();
        items.map(|(position, params)| read(position, params)).collect()
    }
}

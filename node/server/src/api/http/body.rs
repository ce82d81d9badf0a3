//! A request's body: how its bytes arrive, how they are packed, and what they say they are.
//!
//! What always holds: a body is kept only up to the configured size, packed and unpacked, and if it arrives within
//! [`TIMEOUT`]; what it is taken for is what its `Content-Type` says, never what it looks like.

use std::io::Read as _;
use std::time::Duration;

use axum::body::{Body as HttpBody, HttpBody as _};
use axum::http::HeaderMap;
use axum::http::header::{CONTENT_ENCODING, CONTENT_TYPE, EXPECT};
use bytes::Bytes;
use flate2::read::MultiGzDecoder;
use http_body_util::{BodyExt as _, LengthLimitError, Limited};

use super::error::ApiError;
use super::query::FORM;
use super::spec::Body;

/// How long a body may take to arrive.
const TIMEOUT: Duration = Duration::from_secs(30);
/// So much is read and thrown away behind a body that is too large: most clients send all of it before they listen, and would see the
/// connection reset instead of the reason.
const DISCARDED_BYTES: usize = 64 << 20;
/// Packed bodies beyond this are unpacked aside: other requests need not wait for that.
const LARGE: usize = 16 << 10;

/// The media type of a packed batch: the canonical bytes of a [`ledger::RosterBatch`].
pub(crate) const PACKED: &str = "application/vnd.gridseal.batch";

/// How long a body will be, as far as it says so; most that don't are shorter than this.
pub(crate) fn announced(body: &HttpBody, limit: usize) -> usize {
    let length = body.size_hint().upper().unwrap_or(1 << 20);
    usize::try_from(length).map_or(limit, |length| length.min(limit))
}

/// The whole body, unpacked, of at most `limit` bytes.
pub(crate) async fn read(body: HttpBody, limit: usize, headers: &HeaderMap) -> Result<Bytes, ApiError> {
    let codings: Vec<_> = headers
        .get_all(CONTENT_ENCODING)
        .iter()
        .flat_map(|value| value.to_str().unwrap_or("unreadable").split(','))
        .map(|coding| coding.trim().to_ascii_lowercase())
        .filter(|coding| !matches!(coding.as_str(), "" | "identity"))
        .collect();
    let is_packed = match codings.as_slice() {
        [] => false,
        [gzip] if matches!(gzip.as_str(), "gzip" | "x-gzip") => true,
        others => {
            return Err(ApiError::ContentCoding(others.join(", ")));
        }
    };
    let bytes = collect(body, limit, headers).await?;
    match is_packed && !bytes.is_empty() {
        true => raft::block_in_place_if(bytes.len() > LARGE, || unpack(&bytes, limit)),
        false => Ok(bytes),
    }
}

/// Unpacks no more than `limit` bytes, however many there are.
fn unpack(bytes: &[u8], limit: usize) -> Result<Bytes, ApiError> {
    let mut unpacked = Vec::new();
    let most = limit as u64 + 1;
    match MultiGzDecoder::new(bytes).take(most).read_to_end(&mut unpacked) {
        Err(error) => Err(ApiError::Gzip(error.to_string())),
        Ok(length) if length > limit => Err(ApiError::BodyTooLarge { limit }),
        Ok(_) => Ok(unpacked.into()),
    }
}

async fn collect(mut body: HttpBody, limit: usize, headers: &HeaderMap) -> Result<Bytes, ApiError> {
    // What says that it is too large isn't kept at all.
    if body.size_hint().lower() <= limit as u64 {
        let whole = Limited::new(&mut body, limit).collect();
        match tokio::time::timeout(TIMEOUT, whole).await {
            Ok(Ok(collected)) => return Ok(collected.to_bytes()),
            Ok(Err(error)) if error.is::<LengthLimitError>() => {}
            _ => return Err(ApiError::BodyLost),
        }
    }
    // Whoever waits for leave to send it need not.
    if !headers.contains_key(EXPECT) {
        let mut rest = Limited::new(body, DISCARDED_BYTES);
        let discarding = async { while let Some(Ok(_)) = rest.frame().await {} };
        let _ = tokio::time::timeout(TIMEOUT, discarding).await;
    }
    Err(ApiError::BodyTooLarge { limit })
}

/// What a body says it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Media {
    Json,
    Lines,
    Form,
    Bytes,
    Packed,
    Other,
}

impl Media {
    pub(crate) fn of(headers: &HeaderMap) -> Media {
        let Some(value) = headers.get(CONTENT_TYPE) else {
            return Media::Json;
        };
        let text = value.to_str().unwrap_or_default();
        let essence = text
            .split(';')
            .next()
            .unwrap_or_default()
            .trim()
            .to_ascii_lowercase();
        match essence.as_str() {
            "application/json" | "text/json" | "text/plain" => Media::Json,
            "application/x-ndjson"
            | "application/ndjson"
            | "application/jsonl"
            | "application/x-jsonlines" => Media::Lines,
            FORM => Media::Form,
            "application/octet-stream" => Media::Bytes,
            PACKED => Media::Packed,
            other if other.ends_with("+json") => Media::Json,
            _ => Media::Other,
        }
    }

    pub(crate) fn refused_by(self, body: Body, headers: &HeaderMap) -> ApiError {
        let got = headers
            .get(CONTENT_TYPE)
            .map_or("of no type", |value| value.to_str().unwrap_or("unreadable"));
        ApiError::MediaType {
            got: got.chars().take(80).collect(),
            expected: match body {
                Body::Fields | Body::OpenFields => "application/json",
                Body::Batch => "application/json, application/x-ndjson or application/vnd.gridseal.batch",
                Body::Bytes => "application/octet-stream or application/json",
            },
        }
    }
}

/// Whether a request's `Accept` header names this media type; a wildcard doesn't.
pub(crate) fn accepts(headers: &HeaderMap, media: &str) -> bool {
    let values = headers.get_all(axum::http::header::ACCEPT).iter();
    let mut words = values.flat_map(|value| value.to_str().unwrap_or_default().split([',', ';']));
    words.any(|word| word.trim().eq_ignore_ascii_case(media))
}

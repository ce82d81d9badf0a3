//! Reads a request body and decompresses it.
//!
//! A body must fit the configured size both compressed and decompressed, and arrive within [`TIMEOUT`].

use std::io::Read as _;
use std::time::Duration;

use axum::body::{Body as HttpBody, HttpBody as _};
use axum::http::HeaderMap;
use axum::http::header::{ACCEPT, CONTENT_ENCODING, EXPECT};
use bytes::Bytes;
use flate2::read::MultiGzDecoder;
use http_body_util::{BodyExt as _, LengthLimitError, Limited};

use super::error::ApiError;

/// The timeout for receiving a request body.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Bytes that are read and discarded after an oversized body. Most clients send everything before they read
/// the response, and would see a connection reset instead of the error.
const MAX_DISCARDED_BYTES: usize = 64 << 20;
/// The size in bytes above which a compressed body is decompressed off the async executor.
const LARGE_BYTES: usize = 16 << 10;
/// The length assumed for a body that announces none. Most such bodies are shorter.
const ASSUMED_BYTES: u64 = 1 << 20;

/// The bytes to reserve for a body before it arrives, at most `limit`.
pub(crate) fn announced(body: &HttpBody, limit: usize) -> usize {
    let length = body.size_hint().upper().unwrap_or(ASSUMED_BYTES);
    usize::try_from(length).map_or(limit, |length| length.min(limit))
}

/// The whole body, decompressed, of at most `limit` bytes.
pub(crate) async fn read(body: HttpBody, limit: usize, headers: &HeaderMap) -> Result<Bytes, ApiError> {
    let is_gzip = is_gzip(headers)?;
    let bytes = collect(body, limit, headers).await?;
    if !is_gzip || bytes.is_empty() {
        return Ok(bytes);
    }
    threads::block_in_place_if(bytes.len() > LARGE_BYTES, || decompress(&bytes, limit))
}

/// Whether the body is compressed. Any coding but a single gzip is an error.
fn is_gzip(headers: &HeaderMap) -> Result<bool, ApiError> {
    let codings: Vec<_> = headers
        .get_all(CONTENT_ENCODING)
        .iter()
        .flat_map(|value| value.to_str().unwrap_or("unreadable").split(','))
        .map(|coding| coding.trim().to_ascii_lowercase())
        .filter(|coding| !matches!(coding.as_str(), "" | "identity"))
        .collect();

    match codings.as_slice() {
        [] => Ok(false),
        [coding] if matches!(coding.as_str(), "gzip" | "x-gzip") => Ok(true),
        unsupported => Err(ApiError::ContentCoding(unsupported.join(", "))),
    }
}

/// Decompresses a gzip body, stopping after `limit` bytes of output.
fn decompress(bytes: &[u8], limit: usize) -> Result<Bytes, ApiError> {
    // One more byte tells a body that exceeds the limit from one that just reaches it.
    let mut decoder = MultiGzDecoder::new(bytes).take(limit as u64 + 1);
    let mut decompressed = Vec::new();
    match decoder.read_to_end(&mut decompressed) {
        Err(error) => Err(ApiError::Gzip(error.to_string())),
        Ok(length) if length > limit => Err(ApiError::BodyTooLarge { limit }),
        Ok(_) => Ok(decompressed.into()),
    }
}

/// Receives the body as it was sent, if it has at most `limit` bytes.
async fn collect(mut body: HttpBody, limit: usize, headers: &HeaderMap) -> Result<Bytes, ApiError> {
    // A body that announces an excessive length is not buffered.
    if body.size_hint().lower() <= limit as u64 {
        let whole = Limited::new(&mut body, limit).collect();
        match tokio::time::timeout(TIMEOUT, whole).await {
            Ok(Ok(collected)) => return Ok(collected.to_bytes()),
            Ok(Err(error)) if error.is::<LengthLimitError>() => {}
            _ => return Err(ApiError::BodyLost),
        }
    }

    // The body is too large. A client that waits for `100 Continue` has sent nothing to discard.
    if !headers.contains_key(EXPECT) {
        let mut rest = Limited::new(body, MAX_DISCARDED_BYTES);
        let discarding = async { while let Some(Ok(_)) = rest.frame().await {} };
        let _ = tokio::time::timeout(TIMEOUT, discarding).await;
    }
    Err(ApiError::BodyTooLarge { limit })
}

/// Whether a request's `Accept` header names this media type; a wildcard doesn't.
pub(crate) fn accepts(headers: &HeaderMap, media: &str) -> bool {
    let values = headers.get_all(ACCEPT).iter();
    let mut words = values.flat_map(|value| value.to_str().unwrap_or_default().split([',', ';']));
    words.any(|word| word.trim().eq_ignore_ascii_case(media))
}

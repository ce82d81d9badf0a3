//! Reads a request body and decompresses it.
//!
//! A body must fit the configured size both compressed and decompressed, and arrive within [`TIMEOUT`].

use std::io::Read as _;
use std::time::Duration;

use axum::body::{Body as HttpBody, HttpBody as _};
use axum::http::HeaderMap;
use axum::http::header::{CONTENT_ENCODING, EXPECT};
use bytes::Bytes;
use flate2::read::MultiGzDecoder;
use http_body_util::{BodyExt as _, LengthLimitError, Limited};

use super::error::ApiError;

/// The timeout for receiving a request body.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Bytes that are read and discarded after an oversized body. Most clients send everything before they read the response, and would
/// see a connection reset instead of the error.
const DISCARDED_BYTES: usize = 64 << 20;
/// The size in bytes above which a compressed body is decompressed off the async executor.
const LARGE: usize = 16 << 10;

/// The announced length of a body, or an estimate that covers most bodies without one.
pub(crate) fn announced(body: &HttpBody, limit: usize) -> usize {
    let length = body.size_hint().upper().unwrap_or(1 << 20);
    usize::try_from(length).map_or(limit, |length| length.min(limit))
}

/// The whole body, decompressed, of at most `limit` bytes.
pub(crate) async fn read(body: HttpBody, limit: usize, headers: &HeaderMap) -> Result<Bytes, ApiError> {
    let codings: Vec<_> = headers
        .get_all(CONTENT_ENCODING)
        .iter()
        .flat_map(|value| value.to_str().unwrap_or("unreadable").split(','))
        .map(|coding| coding.trim().to_ascii_lowercase())
        .filter(|coding| !matches!(coding.as_str(), "" | "identity"))
        .collect();
    let is_gzip = match codings.as_slice() {
        [] => false,
        [gzip] if matches!(gzip.as_str(), "gzip" | "x-gzip") => true,
        others => {
            return Err(ApiError::ContentCoding(others.join(", ")));
        }
    };
    let bytes = collect(body, limit, headers).await?;
    if is_gzip && !bytes.is_empty() {
        raft::block_in_place_if(bytes.len() > LARGE, || decompress(&bytes, limit))
    } else {
        Ok(bytes)
    }
}

/// Decompresses a gzip body, stopping after `limit` bytes of output.
fn decompress(bytes: &[u8], limit: usize) -> Result<Bytes, ApiError> {
    let mut decompressed = Vec::new();
    let most = limit as u64 + 1;
    match MultiGzDecoder::new(bytes)
        .take(most)
        .read_to_end(&mut decompressed)
    {
        Err(error) => Err(ApiError::Gzip(error.to_string())),
        Ok(length) if length > limit => Err(ApiError::BodyTooLarge { limit }),
        Ok(_) => Ok(decompressed.into()),
    }
}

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
    // A client that waits for `100 Continue` has sent nothing to discard.
    if !headers.contains_key(EXPECT) {
        let mut rest = Limited::new(body, DISCARDED_BYTES);
        let discarding = async { while let Some(Ok(_)) = rest.frame().await {} };
        let _ = tokio::time::timeout(TIMEOUT, discarding).await;
    }
    Err(ApiError::BodyTooLarge { limit })
}

/// Whether a request's `Accept` header names this media type; a wildcard doesn't.
pub(crate) fn accepts(headers: &HeaderMap, media: &str) -> bool {
    let values = headers.get_all(axum::http::header::ACCEPT).iter();
    let mut words = values.flat_map(|value| value.to_str().unwrap_or_default().split([',', ';']));
    words.any(|word| word.trim().eq_ignore_ascii_case(media))
}

//! Refuses writes that a browser sends without its user's intent: cross-origin requests and prefetches.

use axum::http::HeaderMap;

use super::error::ApiError;

fn header<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name).map(|value| value.to_str().unwrap_or_default())
}

pub(crate) fn may_write(headers: &HeaderMap) -> Result<(), ApiError> {
    if is_cross_origin(headers) {
        return Err(ApiError::ForeignPage);
    }
    match is_prefetch(headers) {
        true => Err(ApiError::Prefetch),
        false => Ok(()),
    }
}

/// Whether a browser sends this for a page of another origin. It would hide the response from the page, but the write would happen:
/// any visited page could settle at a node on the same machine. Only browsers report a request's origin (W3C Fetch Metadata,
/// `Sec-Fetch-Site`; older ones RFC 6454, `Origin`).
fn is_cross_origin(headers: &HeaderMap) -> bool {
    match (header(headers, "sec-fetch-site"), header(headers, "origin")) {
        (Some(site), _) => !matches!(site, "same-origin" | "none"),
        (None, Some(origin)) => {
            let host = origin.split_once("://").map(|(_, host)| host);
            !host
                .is_some_and(|host| header(headers, "host").is_some_and(|own| own.eq_ignore_ascii_case(host)))
        }
        (None, None) => false,
    }
}

/// Whether a browser fetches a page ahead, or for a preview, because its user may open it. It says so in `Sec-Purpose` (Fetch
/// standard); older ones have headers of their own.
fn is_prefetch(headers: &HeaderMap) -> bool {
    ["sec-purpose", "purpose", "x-purpose", "x-moz"]
        .into_iter()
        .filter_map(|name| header(headers, name))
        .flat_map(|purposes| purposes.split([',', ';']))
        .any(|purpose| {
            ["prefetch", "prerender", "preview"]
                .iter()
                .any(|guess| purpose.trim().eq_ignore_ascii_case(guess))
        })
}

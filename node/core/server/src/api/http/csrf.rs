//! Refuses writes that a browser sends without its user's intent: cross-origin requests and prefetches.

use std::net::IpAddr;

use axum::http::{HeaderMap, Method};

use super::error::ApiError;

fn header<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name).map(|value| value.to_str().unwrap_or_default())
}

pub(crate) fn may_write(headers: &HeaderMap) -> Result<(), ApiError> {
    if is_cross_origin(headers) {
        return Err(ApiError::ForeignPage);
    }
    if is_prefetch(headers) {
        Err(ApiError::Prefetch)
    } else {
        Ok(())
    }
}

/// The further checks of a node that signs for its clients. `names` are the host names of its cluster file.
///
/// Over plain HTTP, except to localhost, a browser sends no `Sec-Fetch-Site`, and with a GET no `Origin`. A foreign page can also
/// hide its `Referer`, or point its own name at the node (DNS rebinding).
pub(crate) fn may_write_unsigned(
    method: &Method,
    headers: &HeaderMap,
    names: &[String],
) -> Result<(), ApiError> {
    let get = |name| header(headers, name);
    let host = get("host").unwrap_or_default();
    let is_own = |url: &str| {
        let authority = url.split('/').nth(2).unwrap_or_default();
        // With HTTPS, the certificate vouches for the name.
        url.starts_with("https://") || is_own_name(host_name(authority), names)
    };
    let is_allowed = match (get("origin"), get("referer")) {
        (Some(origin), _) => is_own(origin),
        _ if get("sec-fetch-site").is_some() || !method.is_safe() => true,
        (None, Some(page)) => page.split('/').nth(2) == Some(host) && is_own(page),
        // Every browser has "Gecko" in its User-Agent. Programs that only claim to be Mozilla, such as PowerShell, don't.
        (None, None) => {
            // After DNS rebinding, a page can fake its User-Agent, but can't remove `Accept-Language`. Node.js sends that header too,
            // but adds `Sec-Fetch-Mode`, which a page can't.
            let may_be_rebound = get("accept-language").is_some()
                && get("sec-fetch-mode").is_none()
                && !is_own_name(host_name(host), names);
            !may_be_rebound
                && !get("user-agent").is_some_and(|agent| agent.contains("Gecko"))
                && !get("accept").is_some_and(|types| types.starts_with("image/"))
        }
    };
    is_allowed.then_some(()).ok_or(ApiError::ForeignPage)
}

/// Whether this host name is safe from DNS rebinding.
fn is_own_name(name: &str, names: &[String]) -> bool {
    name.parse::<IpAddr>().is_ok()
        || name.rsplit('.').next() == Some("localhost")
        || names.iter().any(|own| own.eq_ignore_ascii_case(name))
}

/// The host of `host:port`, without the brackets of an IPv6 address.
pub(crate) fn host_name(authority: &str) -> &str {
    let name = match authority.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|digit| digit.is_ascii_digit()) => name,
        _ => authority,
    };
    name.trim_matches(['[', ']'])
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

/// Whether the request is a browser's prefetch or preview. Browsers indicate this in `Sec-Purpose` (Fetch standard); older ones use
/// their own headers.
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

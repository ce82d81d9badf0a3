//! Refuses writes that a browser sends without its user's intent: cross-origin requests and prefetches.

use std::net::IpAddr;

use axum::http::{HeaderMap, Method};

use super::error::ApiError;

/// A header's value. One that isn't text counts as present and empty.
fn header<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name).map(|value| value.to_str().unwrap_or_default())
}

/// The checks of every write.
pub(crate) fn may_write(headers: &HeaderMap) -> Result<(), ApiError> {
    if is_cross_origin(headers) {
        return Err(ApiError::ForeignPage);
    }
    if is_prefetch(headers) {
        return Err(ApiError::Prefetch);
    }
    Ok(())
}

/// The further checks of a node that signs for its clients. `own_names` are its cluster file's host names.
///
/// Over plain HTTP, except to localhost, a browser sends no `Sec-Fetch-Site`, and with a GET no `Origin`. A
/// foreign page can also hide its `Referer`, or point its own name at the node (DNS rebinding).
pub(crate) fn may_write_unsigned(
    method: &Method,
    headers: &HeaderMap,
    own_names: &[String],
) -> Result<(), ApiError> {
    let host = header(headers, "host").unwrap_or_default();
    let is_own_page = |url: &str| {
        let name = host_name(authority_of(url).unwrap_or_default());
        // With HTTPS, the certificate vouches for the name.
        url.starts_with("https://") || is_own_name(name, own_names)
    };

    let is_allowed = if let Some(origin) = header(headers, "origin") {
        is_own_page(origin)
    } else if headers.contains_key("sec-fetch-site") || !method.is_safe() {
        // `may_write` has judged `Sec-Fetch-Site`, and a browser sends `Origin` with an unsafe method.
        true
    } else if let Some(page) = header(headers, "referer") {
        authority_of(page) == Some(host) && is_own_page(page)
    } else {
        !may_be_browser(headers, host, own_names)
    };

    if !is_allowed {
        return Err(ApiError::ForeignPage);
    }
    Ok(())
}

/// Whether a request that names no page at all may still come from a browser.
fn may_be_browser(headers: &HeaderMap, host: &str, own_names: &[String]) -> bool {
    // After DNS rebinding, a page can fake its User-Agent, but can't remove `Accept-Language`. Node.js sends
    // that header too, but adds `Sec-Fetch-Mode`, which a page can't.
    let may_be_rebound = headers.contains_key("accept-language")
        && !headers.contains_key("sec-fetch-mode")
        && !is_own_name(host_name(host), own_names);

    // Every browser has "Gecko" in its User-Agent. Programs that only claim to be Mozilla, such as
    // PowerShell, don't.
    let has_browser_agent = header(headers, "user-agent").is_some_and(|agent| agent.contains("Gecko"));
    let loads_image = header(headers, "accept").is_some_and(|types| types.starts_with("image/"));

    may_be_rebound || has_browser_agent || loads_image
}

/// The `host:port` of `scheme://host:port/path`.
fn authority_of(url: &str) -> Option<&str> {
    url.split('/').nth(2)
}

/// Whether this host name is safe from DNS rebinding.
pub(super) fn is_own_name(name: &str, own_names: &[String]) -> bool {
    name.parse::<IpAddr>().is_ok()
        || name
            .rsplit('.')
            .next()
            .is_some_and(|domain| domain.eq_ignore_ascii_case("localhost"))
        || own_names.iter().any(|own| own.eq_ignore_ascii_case(name))
}

/// The host of `host:port`, without the brackets of an IPv6 address.
pub(crate) fn host_name(authority: &str) -> &str {
    let name = match authority.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|digit| digit.is_ascii_digit()) => name,
        _ => authority,
    };
    name.trim_matches(['[', ']'])
}

/// Whether a browser sends this for a page of another origin. It would hide the response from the page, but
/// the write would happen: any visited page could settle at a node on the same machine. Only browsers report
/// a request's origin (W3C Fetch Metadata, `Sec-Fetch-Site`; older ones RFC 6454, `Origin`).
fn is_cross_origin(headers: &HeaderMap) -> bool {
    if let Some(site) = header(headers, "sec-fetch-site") {
        // `none` means that the user made the request, for example by typing its URL.
        return !matches!(site, "same-origin" | "none");
    }
    let Some(origin) = header(headers, "origin") else {
        return false;
    };

    match (origin.split_once("://"), header(headers, "host")) {
        (Some((_, origin_host)), Some(own_host)) => !own_host.eq_ignore_ascii_case(origin_host),
        _ => true,
    }
}

/// Whether the request is a browser's prefetch or preview. Browsers indicate this in `Sec-Purpose` (Fetch
/// standard); older ones use their own headers.
fn is_prefetch(headers: &HeaderMap) -> bool {
    ["sec-purpose", "purpose", "x-purpose", "x-moz"]
        .into_iter()
        .filter_map(|name| header(headers, name))
        .flat_map(|purposes| purposes.split([',', ';']))
        .any(|purpose| {
            ["prefetch", "prerender", "preview"]
                .iter()
                .any(|speculative| purpose.trim().eq_ignore_ascii_case(speculative))
        })
}

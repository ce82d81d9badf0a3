//! The web page at `/`, which shows energy flows and node status. Its files are in
//! `node/core/server/src/page` and are served unchanged. It calls only this node's API and loads nothing from
//! elsewhere.

use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::header::{
    CACHE_CONTROL, CONTENT_ENCODING, CONTENT_SECURITY_POLICY, CONTENT_TYPE, X_CONTENT_TYPE_OPTIONS,
};
use axum::http::{HeaderName, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};

use crate::api::http::AppState;
use crate::api::http::response::NOW;

const INDEX: &str = include_str!("../../page/index.html");
const SCRIPT: &str = "text/javascript; charset=utf-8";

macro_rules! embed {
    ($name:literal, $kind:expr) => {
        ($name, $kind, include_str!(concat!("../../page/", $name)))
    };
}

/// The other files: name, type, content.
const FILES: &[(&str, &str, &str)] = &[
    embed!("icon.svg", "image/svg+xml"),
    embed!("style.css", "text/css; charset=utf-8"),
    embed!("access/signin.js", SCRIPT),
    embed!("access/token.js", SCRIPT),
    embed!("access/waiting.js", SCRIPT),
    embed!("api.js", SCRIPT),
    embed!("asset.js", SCRIPT),
    embed!("base.js", SCRIPT),
    embed!("bill.js", SCRIPT),
    embed!("break.js", SCRIPT),
    embed!("certificate.js", SCRIPT),
    embed!("chart.js", SCRIPT),
    embed!("community/community.js", SCRIPT),
    embed!("community/computed.js", SCRIPT),
    embed!("community/member.js", SCRIPT),
    embed!("community/treasurer.js", SCRIPT),
    embed!("directory.js", SCRIPT),
    embed!("download.js", SCRIPT),
    embed!("epoch.js", SCRIPT),
    embed!("events.js", SCRIPT),
    embed!("generated.js", SCRIPT),
    embed!("gesture.js", SCRIPT),
    embed!("home.js", SCRIPT),
    embed!("live.js", SCRIPT),
    embed!("main.js", SCRIPT),
    embed!("market.js", SCRIPT),
    embed!("merit/order.js", SCRIPT),
    embed!("merit/reorder.js", SCRIPT),
    embed!("merit/view.js", SCRIPT),
    embed!("money.js", SCRIPT),
    embed!("node.js", SCRIPT),
    embed!("overview.js", SCRIPT),
    embed!("panels/booking.js", SCRIPT),
    embed!("panels/day.js", SCRIPT),
    embed!("panels/kept.js", SCRIPT),
    embed!("panels/network.js", SCRIPT),
    embed!("panels/period.js", SCRIPT),
    embed!("panels/results.js", SCRIPT),
    embed!("panels/standing.js", SCRIPT),
    embed!("panels/trade.js", SCRIPT),
    embed!("ppa.js", SCRIPT),
    embed!("proof.js", SCRIPT),
    embed!("routes.js", SCRIPT),
    embed!("source.js", SCRIPT),
    embed!("verify.js", SCRIPT),
    embed!("wording.js", SCRIPT),
];

/// The chart library. It is large and changes only with its version, which is part of its URL.
const CHARTS: &str = "plotly.js";

/// The content security policy: the page may run only its own files. The chart library needs inline styles.
const POLICY: &str = "default-src 'none'; connect-src 'self'; script-src 'self'; style-src 'self' 'unsafe-inline'; \
                      img-src 'self' data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

pub(crate) async fn index(State(state): State<AppState>) -> Response {
    serve(&state, "text/html; charset=utf-8", INDEX, "no-cache")
}

pub(crate) async fn file(State(state): State<AppState>, Path(name): Path<String>) -> Response {
    if name == CHARTS {
        let mut library = serve(
            &state,
            SCRIPT,
            charts::PACKED,
            "public, max-age=31536000, immutable",
        );
        // Every browser accepts gzip.
        let gzip = HeaderValue::from_static("gzip");
        library.headers_mut().insert(CONTENT_ENCODING, gzip);
        return library;
    }

    match FILES.iter().find(|(known, ..)| *known == name) {
        Some((_, kind, content)) => serve(&state, kind, *content, "no-cache"),
        None => StatusCode::NOT_FOUND.into_response(),
    }
}

fn serve(
    state: &AppState,
    kind: &'static str,
    content: impl Into<Body>,
    cache_control: &'static str,
) -> Response {
    let fixed = |name: HeaderName, value| (name, HeaderValue::from_static(value));
    let headers = [
        fixed(CONTENT_TYPE, kind),
        fixed(CACHE_CONTROL, cache_control),
        fixed(CONTENT_SECURITY_POLICY, POLICY),
        fixed(X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (NOW, HeaderValue::from(state.now().get())),
    ];
    (headers, content.into()).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Otherwise a browser would discover and load the scripts sequentially.
    #[test]
    fn the_page_names_all_of_its_scripts() {
        for (name, ..) in FILES.iter().filter(|(_, kind, _)| *kind == SCRIPT) {
            assert!(INDEX.contains(&format!("\"page/{name}\"")), "{name}");
        }
    }

    /// Browsers cache it for a year.
    #[test]
    fn the_chart_library_url_contains_its_version() {
        let library = charts::script();
        let (_, version) = library.split_once("plotly.js v").expect("it is there");
        let version = version.lines().next().expect("a line").trim();
        let (.., chart) = FILES
            .iter()
            .find(|(name, ..)| *name == "chart.js")
            .expect("it is there");
        assert!(chart.contains(&format!("page/{CHARTS}?{version}'")), "{version}");
    }
}

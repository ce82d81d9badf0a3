//! Tests of write permissions and HTTP methods.

use serde_json::Value;

use super::Client;
use super::errors::{good, is_error, prepared};
use crate::api::http::spec::{Access, Methods};
use crate::api::routes;

#[test]
fn pages_of_other_origins_may_read_and_not_write() {
    let client = Client::new();
    let asked = |path: &str, headers: &[(&str, &str)]| {
        let headers = [
            &[("host", "127.0.0.1:3000"), ("content-type", "text/plain")],
            headers,
        ]
        .concat();
        client.raw("POST", path, &headers, r#"{"assetId":"a"}"#)
    };
    let foreign = [
        &[("sec-fetch-site", "cross-site")][..],
        &[
            ("sec-fetch-site", "same-site"),
            ("origin", "http://127.0.0.1:8888"),
        ],
        &[("origin", "https://evil.example")],
        &[("origin", "null")],
    ];
    for headers in foreign {
        is_error(&asked("/api/asset/upsert", headers), 403, "foreign_page", None);
    }
    assert!(
        client
            .solo
            .ledger
            .read()
            .asset(&"a".parse().expect("a name"))
            .is_none()
    );
    let own = [
        &[][..],
        &[("sec-fetch-site", "none")],
        &[
            ("sec-fetch-site", "same-origin"),
            ("origin", "https://grid.example"),
        ],
        &[("origin", "http://127.0.0.1:3000")],
    ];
    for headers in own {
        assert_eq!(
            asked("/api/asset/upsert", headers).status.as_u16(),
            200,
            "{headers:?}"
        );
    }
    for headers in foreign {
        assert_eq!(
            asked("/api/asset/get", headers).status.as_u16(),
            200,
            "{headers:?}"
        );
    }
}

#[test]
fn an_unsupported_method_is_refused_with_the_allowed_ones() {
    let client = prepared();
    for route in routes::all() {
        let path = format!("/api/{}/{}", route.service(), route.action());
        for method in ["GET", "PUT", "DELETE", "PATCH", "OPTIONS"] {
            let allowed = match route.methods {
                Methods::Any => method != "OPTIONS",
                Methods::GetPost => method == "GET",
                Methods::Post => false,
            };
            if !allowed {
                let got = client.raw(method, &path, &[], "");
                is_error(&got, 405, "method_not_allowed", None);
                assert!(
                    got.headers["allow"]
                        .to_str()
                        .is_ok_and(|allow| allow.contains("POST"))
                );
            }
        }
    }
    for (method, path, allowed) in [
        ("POST", "/healthz", "GET, HEAD"),
        ("DELETE", "/readyz", "GET, HEAD"),
        ("OPTIONS", "/metrics", "GET, HEAD"),
        ("POST", "/", "GET, HEAD"),
        ("PUT", "/page/main.js", "GET, HEAD"),
        ("POST", "/api/openapi.json", "GET, HEAD"),
        ("POST", "/api/events", "GET, HEAD"),
        ("PUT", "/api/break", "GET, HEAD, POST"),
        ("PUT", "/api/live", "GET, HEAD, POST"),
        ("GET", "/api/relay", "POST"),
    ] {
        let got = client.raw(method, path, &[], "");
        is_error(&got, 405, "method_not_allowed", None);
        assert_eq!(got.headers["allow"], allowed, "{method} {path}");
    }
    let unknown = client.raw("POST", "/nothing", &[], "");
    is_error(&unknown, 404, "unknown_action", None);
}

/// Encodes the parameters as a query string.
fn in_query(parameters: &Value) -> String {
    fn put(name: &str, value: &Value, query: &mut Vec<String>) {
        match value {
            Value::Object(fields) => {
                for (field, value) in fields {
                    put(&format!("{name}[{field}]"), value, query);
                }
            }
            Value::Array(items) => {
                for (i, value) in items.iter().enumerate() {
                    put(&format!("{name}[{i}]"), value, query);
                }
            }
            Value::String(text) => query.push(format!("{name}={text}")),
            other => query.push(format!("{name}={other}")),
        }
    }
    let mut query = Vec::new();
    for (name, value) in parameters.as_object().into_iter().flatten() {
        put(name, value, &mut query);
    }
    query.join("&")
}

#[test]
fn only_deliberate_requests_can_write() {
    let client = prepared();
    client.settle("a", 1, 1);
    let state = || client.solo.ledger.read().state();
    let mut written = 0;
    for route in routes::all() {
        let query = in_query(&good(route.name));
        let path = format!("/api/{}/{}?{query}", route.service(), route.action());
        let before = state();
        is_error(
            &client.raw("OPTIONS", &path, &[], ""),
            405,
            "method_not_allowed",
            None,
        );
        let head = client.raw("HEAD", &path, &[], "");
        if route.access != Access::Write {
            let get = client.get(&path);
            assert_eq!(head.status, get.status, "{}", route.name);
            assert_eq!(state(), before, "{}", route.name);
            continue;
        }
        assert_eq!(head.status, 405, "{}", route.name);
        let allow = head.headers["allow"].to_str().expect("text");
        assert!(allow.contains("POST") && !allow.contains("HEAD"), "{allow}");
        for (name, purpose) in [
            ("sec-purpose", "prefetch"),
            ("sec-purpose", "prefetch;prerender"),
            ("purpose", "prefetch"),
            ("x-purpose", "preview"),
            ("x-moz", "prefetch"),
        ] {
            for method in route.methods.list() {
                let got = client.raw(method.as_str(), &path, &[(name, purpose)], "");
                is_error(&got, 403, "prefetch", None);
            }
        }
        assert_eq!(state(), before, "{}", route.name);
        if route.methods != Methods::Post {
            let got = client.get(&path);
            assert_eq!(got.status, 200, "{}: {}", route.name, got.body);
            assert_ne!(state(), before, "{}", route.name);
            written += 1;
        }
    }
    assert_eq!(written, 4, "EAF wrote with GET so often");
}

#[test]
fn a_page_cannot_write_by_rebinding_or_embedding_and_programs_use_any_name() {
    let browser = (
        "user-agent",
        "Mozilla/5.0 (X11) AppleWebKit/537.36 (KHTML, like Gecko)",
    );
    let script = ("user-agent", "Mozilla/5.0 (Windows NT 10.0) PowerShell/7.4");
    for (method, host, header, status) in [
        ("POST", "site.test:1", ("origin", "http://site.test:1"), 403),
        ("GET", "site.test:1", ("referer", "http://site.test:1/"), 403),
        ("GET", "10.0.0.1:1", ("referer", "http://10.0.0.2/"), 403),
        ("GET", "node.test:1", ("referer", "https://site.test/"), 403),
        ("GET", "node.test:1", ("accept", "image/*"), 403),
        ("GET", "0.0.0.0:1", browser, 403),
        ("GET", "site.test:1", ("accept-language", ""), 403),
        ("GET", "10.0.0.1:1", ("accept-language", "en"), 200),
        ("POST", "node.test:1", browser, 200),
        ("GET", "node.test:1", script, 200),
        ("GET", "localhost:1", ("sec-fetch-site", "none"), 200),
        ("GET", "10.0.0.1:1", ("referer", "http://10.0.0.1:1/"), 200),
        ("POST", "[::1]:1", ("origin", "http://[::1]:1"), 200),
    ] {
        let got = Client::new().raw(
            method,
            "/api/asset/upsert?assetId=a",
            &[("host", host), header],
            "",
        );
        assert_eq!(got.status, status, "{method} {host} {header:?}: {}", got.body);
    }
}

//! The header `X-Request-Id`.

use std::collections::BTreeSet;

use super::Client;

fn id(client: &Client, method: &str, path: &str, own: Option<&str>) -> String {
    let headers = Vec::from_iter(own.map(|own| ("x-request-id", own)));
    let got = client.raw(method, path, &headers, "");
    let ids = Vec::from_iter(got.headers.get_all("x-request-id"));
    assert_eq!(ids.len(), 1, "{method} {path}");
    ids[0].to_str().expect("ASCII").to_owned()
}

#[test]
fn every_response_has_an_id_of_its_own() {
    let client = Client::new();
    let paths = [
        "/",
        "/healthz",
        "/page/none",
        "/api/cluster/status",
        "/api/no/such",
        "/none",
    ];
    let requests = paths.into_iter().flat_map(|path| [("GET", path), ("PUT", path)]);
    let ids = BTreeSet::from_iter(requests.map(|(method, path)| id(&client, method, path, None)));
    assert_eq!(ids.len(), 2 * paths.len(), "{ids:?}");
}

#[test]
fn a_clients_id_is_used_only_if_it_is_short_and_plain() {
    let client = Client::new();
    let is_used = |own: &str| id(&client, "GET", "/api/cluster/status", Some(own)) == own;
    assert!(is_used("4f2a-Trade_7.b") && is_used(&"x".repeat(64)));
    for own in ["", "a b", "a\tb", "a=b", "a}", "\"a\"", "é", &"x".repeat(65)] {
        assert!(!is_used(own), "{own}");
    }
}

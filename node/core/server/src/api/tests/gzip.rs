//! Request bodies compressed with gzip.

use std::io::Write as _;

use flate2::Compression;
use flate2::write::GzEncoder;
use serde_json::json;

use super::errors::is_error;
use super::{Client, Got};

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut packed = GzEncoder::new(Vec::new(), Compression::fast());
    packed.write_all(bytes).expect("in memory");
    packed.finish().expect("in memory")
}

fn post(client: &Client, coding: &str, body: Vec<u8>) -> Got {
    let headers = [("content-type", "application/json"), ("content-encoding", coding)];
    client.raw("POST", "/api/balancing/addSettlements", &headers, body)
}

#[test]
fn gzip_bodies_are_accepted_and_limited_by_their_decompressed_size() {
    let client = Client::new();
    let one = json!([{ "meterId": "m", "epoch": 1, "consumption": 1, "label": "x" }]).to_string();
    for coding in ["gzip", "x-gzip", "GZIP", "identity, gzip"] {
        let got = post(&client, coding, gzip(one.as_bytes()));
        assert_eq!(got.status, 200, "{}", got.body);
    }
    // Concatenated gzip members are decompressed as one body.
    let (begin, end) = one.as_bytes().split_at(9);
    let got = post(&client, "gzip", [gzip(begin), gzip(end)].concat());
    assert_eq!(got.status, 200, "{}", got.body);
    // 64 KiB are the limit here.
    let padded = |bytes: usize| [one.clone().into_bytes(), vec![b' '; bytes - one.len()]].concat();
    assert_eq!(post(&client, "gzip", gzip(&padded(64 << 10))).status, 200);
    for bytes in [(64 << 10) + 1, 5 << 20] {
        let got = post(&client, "gzip", gzip(&padded(bytes)));
        is_error(&got, 413, "body_too_large", None);
    }
}

#[test]
fn an_undecodable_content_encoding_is_reported() {
    let client = Client::new();
    for coding in ["br", "zstd", "deflate", "gzip, gzip"] {
        let got = post(&client, coding, b"x".to_vec());
        is_error(&got, 415, "unsupported_content_encoding", None);
        assert_eq!(got.body["error"]["got"], json!(coding));
        assert_eq!(got.headers["accept-encoding"], "gzip");
    }
    let packed = gzip(b"[]");
    for broken in [b"[]".to_vec(), packed[..packed.len() - 1].to_vec()] {
        is_error(&post(&client, "gzip", broken), 400, "malformed_gzip", None);
    }
    // An empty body is accepted even if it is declared as gzip.
    let got = client.raw("GET", "/api/asset/find", &[("content-encoding", "gzip")], "");
    assert_eq!(got.status, 200, "{}", got.body);
}

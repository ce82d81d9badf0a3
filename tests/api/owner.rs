//! A development cluster serves only its owner, and those who hold one of its keys.

use std::fs;
use std::os::unix::process::CommandExt as _;
use std::process::Command;

use protocol::request::ALL;
use serde_json::json;

use crate::common::http::Request;
use crate::common::{Cluster, Output, Plan, gridseal_in};

const FOREIGN_HOST: &str = "news.example:3000";
const NOBODY: u32 = 65_534;

fn with_a_value() -> Cluster {
    let cluster = Plan::nodes(1).start();
    let value = json!({"meterId": "flat", "epoch": 7, "drawn": 1234, "label": "day"});
    cluster.ok(1, "balancing.setSettlement", &value);
    cluster
}

fn journal(cluster: &Cluster) -> Request {
    let place = json!({"assetId": "flat", "epoch": 7});
    Request::post(&cluster.api(1), "balancing.journal", &place)
}

#[test]
fn a_foreign_host_name_opens_no_route_but_the_public_ones() {
    let mut cluster = with_a_value();
    let api = cluster.api(1);
    let foreign = |request: Request| request.header("host", FOREIGN_HOST).outcome();

    for spec in ALL.iter().filter(|spec| spec.name != "cluster.genesis") {
        let response = foreign(Request::post(&api, spec.name, &json!({})));
        assert_eq!(
            (response.status, response.code()),
            (401, "not_owner"),
            "{}",
            spec.name
        );
    }
    for path in ["/api/events", "/api/stream", "/api/relay"] {
        let response = foreign(Request::get(&api, path));
        assert_eq!(
            response.body["error"]["causes"][0]["name"], "open-development",
            "{path}"
        );
    }
    for path in ["/healthz", "/readyz", "/metrics", "/", "/api/cluster/genesis"] {
        foreign(Request::get(&api, path)).ok();
    }

    // An SSH tunnel has a port of its own.
    journal(&cluster).header("host", "localhost:8080").outcome().ok();
    let forwarded = journal(&cluster).header("x-forwarded-for", "192.0.2.7");
    assert_eq!(forwarded.outcome().code(), "not_owner");

    let with_key = |name| journal(&cluster).header("authorization", cluster.bearer(name));
    foreign(with_key("gateway")).ok();
    assert_eq!(foreign(with_key("unknown")).code(), "reader_unknown");

    cluster.restart_accepting(1, "open-development");
    foreign(journal(&cluster)).ok();
}

#[test]
fn an_address_beyond_loopback_is_refused_until_the_file_accepts_it() {
    const LOCAL: &str = "development = true\n[[node]]\nid = 1\napi = 'localhost:1'\npeer = '127.0.0.2:2'\n";

    for text in [
        LOCAL.replace("localhost", "192.0.2.1"),
        LOCAL.replace("127.0.0.2", "node1.example"),
        format!("{LOCAL}bind_api = '0.0.0.0:1'\n"),
        format!("{LOCAL}bind_peer = '[::]:2'\n"),
    ] {
        let dir = tempfile::tempdir().expect("a directory");
        let run_with = |text: &str, arguments: &[&str]| {
            fs::write(dir.path().join("cluster.toml"), text).expect("written");
            gridseal_in(dir.path(), arguments)
        };
        let assert_refused = |arguments: &[&str]| {
            let Output { code, stderr, .. } = run_with(&text, arguments);
            assert!(
                code == 1 && stderr.contains("open-development: "),
                "{text}{stderr}"
            );
        };

        assert_refused(&["keys", "init"]);
        assert_refused(&["up", "--once", "--no-demo"]);
        assert!(!dir.path().join("data").exists());

        assert_eq!(run_with(LOCAL, &["keys", "init"]).code, 0);
        assert_refused(&["node"]);

        let accepting = format!("accept = ['open-development']\n{text}");
        let Output { code, stderr, .. } = run_with(&accepting, &["keys", "init", "--data", "open"]);
        assert_eq!(code, 0, "{stderr}");
    }
}

/// The response to a GET that a process of this user sends.
fn get_as(user: u32, cluster: &Cluster, path: &str, header: &str) -> String {
    let script = r#"exec 3<>"/dev/tcp/${1/://}" && printf 'GET %s HTTP/1.1\r\nHost: %s\r\nConnection: close\r\n%s\r\n\r\n' "$2" "$1" "$3" >&3 && cat <&3"#;
    let output = Command::new("bash")
        .args(["-c", script, "bash", &cluster.api(1), path, header])
        .current_dir("/")
        .uid(user)
        .output();
    Output::from(output.expect("bash runs")).stdout
}

#[test]
#[ignore = "needs root: run by `.ci/release sim`"]
fn root_another_user_needs_a_key_unless_the_data_folder_is_theirs() {
    const READ: &str = "/api/balancing/journal?assetId=flat&epoch=7";
    const WRITE: &str = "/api/balancing/seal?assetId=flat&epoch=7";
    const NO_KEY: &str = "Accept: */*";
    let mut cluster = with_a_value();

    for path in [READ, WRITE, "/api/events", "/api/stream", "/api/break"] {
        let response = get_as(NOBODY, &cluster, path, NO_KEY);
        assert!(response.contains("\"not_owner\""), "{path}: {response}");
    }
    assert!(get_as(NOBODY, &cluster, "/metrics", NO_KEY).starts_with("HTTP/1.1 200"));

    let key = format!("Authorization: {}", cluster.bearer("gateway"));
    assert!(get_as(NOBODY, &cluster, READ, &key).contains(":1234"));

    std::os::unix::fs::chown(cluster.data(), Some(NOBODY), None).expect("root may");
    cluster.kill9(1);
    cluster.restart(1);
    assert!(get_as(NOBODY, &cluster, READ, NO_KEY).contains(":1234"));
}

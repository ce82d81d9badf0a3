//! The files of a host that was founded with a card: where they make it listen, and which of them a backup
//! has.

use std::fs;

use config::Cluster;
use serde_json::{Value, json};

use super::hosts::{Running, refused, with_card};
use super::renewal::remove_records;
use crate::common::cluster::SOON;
use crate::common::http::{Request, Response};
use crate::common::parties::Party;
use crate::common::{Output, copy, eventually};

use phrases::{Says as _, phrase};

fn listens_at(party: &Party, id: u64) -> String {
    let cluster = Cluster::read(&party.dir.join("cluster.toml")).expect("valid");
    let node = cluster.node(id).expect("listed");
    format!("{} {}", node.bind_api, node.bind_peer)
}

fn make_card(party: &Party, name: &str, flags: &str) {
    let command = format!("keys card --name {name} {flags}");
    let card = party.ok(&Vec::from_iter(command.split(' ')));
    fs::write(party.dir.join(format!("../{name}.card")), card).expect("written");
}

#[test]
fn only_the_own_node_with_a_certificate_for_a_dns_name_listens_on_all_addresses() {
    let dir = tempfile::tempdir().expect("a directory");
    make_card(
        &Party::new(dir.path().join("mill"), 2),
        "mill",
        "--host mill.example",
    );
    let cases = [
        ("--host coop.example --api-port 8443", "[::]:8443 [::]:4000"),
        ("--host localhost", "localhost:3000 localhost:4000"),
        ("--host 192.0.2.7", "192.0.2.7:3000 192.0.2.7:4000"),
        ("--host ::1", "[::1]:3000 [::1]:4000"),
        (
            "--api coop.example:1 --peer coop.example:2",
            "coop.example:1 coop.example:2",
        ),
    ];
    for (number, (flags, expected)) in cases.into_iter().enumerate() {
        let coop = Party::new(dir.path().join(number.to_string()), 1);
        make_card(&coop, "coop", flags);
        for is_new in [true, false] {
            let Output { code, stderr, .. } = coop.run(&["keys", "genesis", "../coop.card", "../mill.card"]);
            assert_eq!(code, 0, "{stderr}");
            assert_eq!(
                stderr.says(phrase!("listens on all")),
                is_new && expected.contains("[::]")
            );
            assert_eq!(listens_at(&coop, 1), expected);
            assert_eq!(listens_at(&coop, 2), "mill.example:3000 mill.example:4000");
        }
    }
}

#[test]
fn a_node_on_all_addresses_follows_its_ports_and_never_falls_back_to_plain_http() {
    let dir = tempfile::tempdir().expect("a directory");
    let coop = Party::new(dir.path().join("coop"), 1);
    make_card(&coop, "coop", "--host coop.example");
    coop.ok(&["keys", "genesis", "../coop.card"]);
    let file = coop.dir.join("cluster.toml");
    let text = fs::read_to_string(&file).expect("the cluster file");
    fs::write(&file, text.replace("[::]:4000", "192.0.2.7:4000")).expect("written");

    make_card(
        &coop,
        "coop",
        "--host coop.example --api-port 3001 --peer-port 4001 --renew",
    );
    assert_eq!(listens_at(&coop, 1), "[::]:3001 192.0.2.7:4000");
    fs::remove_file(coop.dir.join("data/https.key")).expect("the key");
    refused(&coop, &["node"], 2, phrase!("https.key: no such file"));
}

#[test]
fn an_operators_listeners_keep_their_ports() {
    let dir = tempfile::tempdir().expect("a directory");
    let coop = Party::new(dir.path().join("coop"), 1);
    make_card(&coop, "coop", "--host coop.example");
    coop.ok(&["keys", "genesis", "../coop.card"]);
    // What remains is a file of release 0.7.0 to which its operator has added the listeners.
    remove_records(&coop.dir.join("cluster.toml"));

    make_card(
        &coop,
        "coop",
        "--host coop.example --api-port 443 --peer-port 4001 --renew",
    );
    assert_eq!(listens_at(&coop, 1), "[::]:3000 [::]:4000");
}

#[test]
fn an_operators_listener_serves_plain_http_to_a_proxy_that_has_the_cards_certificate() {
    let dir = tempfile::tempdir().expect("a directory");
    let coop = with_card(dir.path(), "coop", 1);
    coop.ok(&["keys", "genesis", "../coop.card"]);
    let file = coop.dir.join("cluster.toml");
    let api = Cluster::read(&file).expect("valid").nodes[0].api.clone();
    let address = api.trim_start_matches("https://");

    // The record of the card stays, because a renewal also adds one to the file of an earlier release.
    let listener = format!("\nbind_api = {:?}\npeer = ", address.replace("127.0.0.1", "[::]"));
    let text = fs::read_to_string(&file).expect("the cluster file");
    let text = text.replace("\npeer = ", &listener);
    fs::write(&file, &text).expect("written");
    fs::remove_file(coop.dir.join("data/https.key")).expect("the key");

    // The proxy may be on another host, so the way from there has to be accepted.
    refused(&coop, &["node"], 1, "plain-text");
    fs::write(&file, format!("accept = [\"plain-text\"]\n{text}")).expect("written");

    let _node = Running::start(&coop, &[]);
    eventually("the node answers in plain HTTP", SOON, || {
        Request::get(address, "/readyz").send().filter(Response::is_ok)
    });
}

#[test]
fn a_backup_has_no_private_key_and_restores_a_host_with_the_files_that_it_names() {
    let dir = tempfile::tempdir().expect("a directory");
    let coop = with_card(dir.path(), "coop", 1);
    coop.ok(&["keys", "genesis", "../coop.card"]);
    let read = |name: &str| fs::read_to_string(coop.dir.join(name)).expect(name);
    let bundle = read("certificates.pem");
    let both = read("data/https.key");
    let (key, _) = both.split_once("-----BEGIN CERTIFICATE").expect("both parts");
    fs::write(coop.dir.join("certificates.pem"), format!("{key}{bundle}{key}")).expect("written");
    let await_leader = |party: &Party| {
        eventually("the node leads", SOON, || {
            party
                .run(&["member", "list"])
                .stdout
                .contains("leads")
                .then_some(())
        });
    };
    let node = Running::start(&coop, &[]);
    await_leader(&coop);
    let printed = coop.ok(&["backup", "../copy"]);
    drop(node);
    assert_eq!(read("../copy/certificates.pem"), bundle);

    let private = ["data/admin.key", "data/https.key", "data/node-1/node.key"];
    let manifest: Value = serde_json::from_str(&read("../copy/backup.json")).expect("JSON");
    assert_eq!(manifest["private_files"], json!(private));
    assert!(!coop.dir.join("data/node-1/founding-permit").exists());
    let new = Party::new(dir.path().join("new"), 1);
    fs::create_dir_all(new.dir.join("data/node-1")).expect("a directory");
    for name in private {
        assert!(printed.contains(name), "{printed}");
        copy(&coop.dir.join(name), &new.dir.join(name));
    }

    let recover = ["recover", "--from", "../copy", "--yes"];
    copy(&dir.path().join("copy/cluster.toml"), &new.dir);
    refused(&new, &recover, 2, "cp ../copy/certificates.pem certificates.pem");
    copy(&dir.path().join("copy/certificates.pem"), &new.dir);
    new.ok(&recover);
    let _node = Running::start(&new, &[]);
    await_leader(&new);
}

//! A party reaches its own node although nothing answers at its card's address, as behind a router without
//! NAT loopback.

use std::fs;
use std::net::TcpListener;
use std::path::Path;

use local_cluster::free_address;
use phrases::phrase;

use super::hosts::{Running, refused, with_card};
use crate::common::cluster::SOON;
use crate::common::parties::Party;
use crate::common::{copy, eventually};

/// A sole founder whose node listens at this address, and not at its card's.
fn found(dir: &Path, bind_api: &str) -> Party {
    let party = with_card(dir, "coop", 1);
    party.ok(&["keys", "genesis", "../coop.card"]);

    let file = party.dir.join("cluster.toml");
    let text = fs::read_to_string(&file).expect("the cluster file");
    fs::write(
        &file,
        text.replace("id = 1\n", &format!("id = 1\nbind_api = {bind_api:?}\n")),
    )
    .expect("written");
    party
}

#[test]
fn its_commands_reach_the_listening_address_and_a_customers_copy_does_not() {
    let dir = tempfile::tempdir().expect("a directory");
    let coop = found(dir.path(), &free_address().expect("a free port"));
    let _node = Running::start(&coop, &[]);
    coop.ok(&["status", "--wait"]);
    coop.ok(&["role", "list"]);
    coop.ok(&["backup", "saved"]);

    let shop = Party::new(dir.path().join("shop"), 0);
    for file in ["cluster.toml", "certificates.pem"] {
        fs::copy(coop.dir.join(file), shop.dir.join(file)).expect("copied");
    }
    assert_eq!(shop.run(&["status"]).code, 3);
    shop.ok(&["status", "--cluster", "../coop/cluster.toml"]);

    // The server at that address must show a trusted certificate for the card's name.
    copy(&coop.dir.join("data"), &shop.dir.join("data"));
    shop.ok(&["status"]);
    let text = fs::read_to_string(shop.dir.join("cluster.toml")).expect("the cluster file");

    // A certificate may be valid for several nodes, so the answer must also come from the listed node.
    fs::rename(shop.dir.join("data/node-1"), shop.dir.join("data/node-2")).expect("moved");
    fs::write(
        shop.dir.join("cluster.toml"),
        text.replace("id = 1\n", "id = 2\n"),
    )
    .expect("written");
    refused(
        &shop,
        &["status"],
        3,
        phrase!("node 1 answered in place of node 2"),
    );
    fs::rename(shop.dir.join("data/node-2"), shop.dir.join("data/node-1")).expect("moved");

    fs::write(
        shop.dir.join("cluster.toml"),
        text.replace("https://127.0.0.1", "https://localhost"),
    )
    .expect("written");
    assert_eq!(shop.run(&["status"]).code, 3);
}

#[test]
fn behind_a_proxy_the_plain_listener_is_never_called() {
    let dir = tempfile::tempdir().expect("a directory");
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    listener.set_nonblocking(true).expect("set");
    let coop = found(dir.path(), &listener.local_addr().expect("bound").to_string());

    let certificate = coop.dir.join("data/https.key");
    let at_proxy = dir.path().join("https.key");
    fs::rename(&certificate, &at_proxy).expect("moved");
    assert_eq!(coop.run(&["role", "list"]).code, 3);
    assert!(listener.accept().is_err());

    fs::rename(&at_proxy, &certificate).expect("moved");
    assert_eq!(coop.run(&["status"]).code, 3);
    eventually("with the certificate, the listener is tried", SOON, || {
        listener.accept().ok()
    });
}

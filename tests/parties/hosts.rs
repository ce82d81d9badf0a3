//! Cards that name a host: what founding and joining refuse, and what the operator is told. The guide's test covers the rest.

use std::fs;
use std::path::Path;
use std::process::{Child, Stdio};

use local_cluster::free_address;
use serde_json::Value;

use crate::common::cluster::SOON;
use crate::common::eventually;
use crate::common::parties::{NAMES, Parties, Party};

const CARDS: [&str; 3] = ["../coop.card", "../factory.card", "../grid.card"];

/// A party with a card for free ports, in the file `../NAME.card`.
fn with_card(dir: &Path, name: &str, id: u64) -> Party {
    let party = Party::new(dir.join(name), id);
    make_card(&party, name, &[]);
    party
}

fn make_card(party: &Party, name: &str, flags: &[&str]) {
    let [api, peer] = [(); 2].map(|()| free_address().expect("a free port").replace("127.0.0.1:", ""));
    let arguments = [
        "keys",
        "card",
        "--name",
        name,
        "--host",
        "127.0.0.1",
        "--api-port",
        &api,
        "--peer-port",
        &peer,
    ];
    let card = party.ok(&[&arguments, flags].concat());
    fs::write(party.dir.join(format!("../{name}.card")), card).expect("the card");
}

/// A `gridseal node`, which ends when this is dropped.
struct Running(Child);

impl Running {
    fn start(party: &Party, flags: &[&str]) -> Running {
        let log = fs::File::create(party.dir.join("node.log")).expect("a log");
        let mut command = crate::common::program();
        command.arg("node").args(flags).current_dir(&party.dir);
        Running(
            command
                .stdin(Stdio::null())
                .stderr(log)
                .spawn()
                .expect("the binary runs"),
        )
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[track_caller]
fn refused(party: &Party, arguments: &[&str], code: i32, expected: &str) {
    let files = || {
        ["cluster.toml", "certificates.pem", "data/genesis.json"]
            .map(|name| fs::read(party.dir.join(name)).ok())
    };
    let before = files();
    let (found, out, error) = party.run(arguments);
    assert!(
        found == code && error.contains(expected),
        "{arguments:?}: {found} {out}{error}"
    );
    assert!(files() == before, "{arguments:?} changed a file");
}

/// Waits until the party's node has the statuses of exactly these nodes.
#[track_caller]
fn compares(party: &Party, expected: &[u64]) {
    let file = server::base::config::Cluster::read(&party.dir.join("cluster.toml")).expect("valid");
    let api = &file.node(party.id).expect("listed").api;
    let call = [
        "call",
        "cluster.nodes",
        "--node",
        api,
        "--ca",
        "certificates.pem",
        "--key",
        "data/admin.key",
    ];
    eventually("the node compares itself with the others", SOON, || {
        let survey: Value = serde_json::from_str(&party.run(&call).1).ok()?;
        let nodes = survey["nodes"]
            .as_array()?
            .iter()
            .filter(|node| node["status"]["missing"] == serde_json::json!([]));
        (Vec::from_iter(nodes.filter_map(|node| node["node"].as_u64())) == expected).then_some(())
    });
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_joining_checks_the_fingerprint_and_every_card_and_running_nodes_follow_their_files() {
    let dir = tempfile::tempdir().expect("a directory");
    let founders = [0, 1, 2].map(|place| with_card(dir.path(), NAMES[place], place as u64 + 1));
    let mut nodes = Vec::new();
    for party in &founders {
        party.ok(&[&["keys", "genesis"], &CARDS[..]].concat());
        nodes.push(Running::start(party, &[]));
    }
    let [coop, factory, grid] = &founders;
    compares(coop, &[1, 2, 3]);
    let fingerprint = coop.genesis().cluster().to_string();
    let [mill, stranger] = [("mill", 4), ("stranger", 0)].map(|(name, id)| with_card(dir.path(), name, id));
    let join = |fingerprint, cards: &[&'static str]| {
        [&["node", "--fingerprint", fingerprint, "--join"], cards].concat()
    };
    let add = |card, id| ["member", "add", card, "--id", id];
    let card = fs::read_to_string(dir.path().join("grid.card")).expect("the card");
    fs::write(
        dir.path().join("altered.card"),
        card.replace("\"grid\"", "\"grad\""),
    )
    .expect("written");

    refused(
        coop,
        &add("../altered.card", "4"),
        2,
        "changed after it was signed",
    );
    refused(coop, &add("../grid.card", "4"), 1, "the card of node 3");
    refused(coop, &add("../mill.card", "2"), 1, "already a member");
    assert!(coop.ok(&add("../mill.card", "4")).contains("1 more admin"));
    refused(&mill, &join(&fingerprint, &CARDS), 1, "your node is not a member");
    for party in [factory, grid] {
        assert!(
            party
                .ok(&add("../mill.card", "4"))
                .contains("gridseal node --join")
        );
    }
    let wrong = "0".repeat(64);
    refused(&mill, &join(&wrong, &CARDS), 1, "another fingerprint");
    refused(&mill, &join(&wrong[1..], &CARDS), 2, "64 hexadecimal digits");
    refused(
        &mill,
        &join(&fingerprint, &[CARDS[0], "../altered.card"]),
        2,
        "changed after it was signed",
    );
    refused(
        &mill,
        &join(&fingerprint, &[CARDS[0], "../stranger.card"]),
        1,
        "not registered",
    );
    nodes.push(Running::start(&mill, &join(&fingerprint, &CARDS)[1..]));
    compares(coop, &[1, 2, 3, 4]);
    eventually("node 4 votes", SOON, || {
        coop.ok(&["member", "list"]).contains("4  voter").then_some(())
    });
    refused(
        &stranger,
        &join(&fingerprint, &["../mill.card"]),
        1,
        "include a founder's card",
    );

    // The factory's node moves to other ports, with a new certificate.
    drop(nodes.remove(1));
    make_card(factory, "factory", &["--renew"]);
    nodes.push(Running::start(factory, &[]));
    for party in [coop, grid, &mill] {
        party.ok(&add(CARDS[1], "2"));
    }
    compares(coop, &[1, 2, 3, 4]);

    for party in [coop, factory, &mill] {
        party.ok(&["member", "remove", "--id", "3"]);
        let bundle = fs::read_to_string(party.dir.join("certificates.pem")).expect("the bundle");
        assert!(!bundle.contains("# node 3") && bundle.matches("BEGIN").count() == 3);
    }
    refused(coop, &add(CARDS[2], "3"), 1, "was removed");
    refused(coop, &add(CARDS[2], "5"), 1, "key_taken");
    for party in [coop, factory] {
        party.ok(&add("../stranger.card", "5"));
    }
    refused(
        &stranger,
        &join(&fingerprint, &CARDS),
        1,
        "grid.card: its node key is not registered",
    );
    for party in &founders[..2] {
        assert!(
            party
                .ok(&["pending", "--signed", "--key", "data/admin.key"])
                .contains("Nothing")
        );
    }
}

#[test]
fn a_host_is_told_what_is_wrong_with_its_addresses_and_its_card() {
    let dir = tempfile::tempdir().expect("a directory");
    let party = Party::new(dir.path().join("coop"), 1);
    let card = |flags: &[&str]| party.run(&[&["keys", "card", "--name", "coop"], flags].concat());
    for flags in [
        &["--host", "https://a.example"][..],
        &["--host", "a..b"],
        &["--host", "a", "--api-port", "4000"],
        &["--api", "a:1"],
        &[],
    ] {
        assert_eq!(card(flags).0, 2, "{flags:?}");
    }
    assert!(!party.dir.join("data").exists());
    assert!(
        card(&["--api", "a:1", "--peer", "0.0.0.0:2"])
            .2
            .contains("set bind_peer")
    );

    make_card(&party, "stale", &[]);
    make_card(&party, "coop", &["--renew"]);
    refused(&party, &["node"], 2, "has no id yet");
    refused(
        &party,
        &["keys", "genesis", "../stale.card"],
        2,
        "your newest card",
    );
    party.ok(&["keys", "genesis", CARDS[0]]);
    let (code, _, error) = party.run(&["member", "list"]);
    assert!(
        code == 3 && error.contains("`gridseal node`") && !error.contains("gridseal up"),
        "{error}"
    );

    // This address is reserved for documentation, so it isn't this machine's. The node only tries to listen on it.
    let file = party.dir.join("cluster.toml");
    let text = fs::read_to_string(&file).expect("the cluster file");
    for (old, option) in [
        ("\"127.0.0.1:", "set bind_peer = "),
        ("//127.0.0.1:", "set bind_api = "),
    ] {
        fs::write(&file, text.replace(old, &old.replace("127.0.0.1", "192.0.2.1"))).expect("written");
        refused(&party, &["node"], 2, option);
    }
}

#[test]
fn status_names_a_wrong_node_key_before_and_after_the_first_election() {
    let mut parties = Parties::found("");
    let grid = &parties.all[2];
    fs::remove_file(grid.dir.join("data/node-3/node.key")).expect("removed");
    let key =
        server::keys::identity::key_x(&server::keys::identity::public(&grid.key("data/node-3/node.key")));
    let (_, _, error) = grid.run(&["member", "list"]);
    assert!(
        error.contains("connection refused") && !error.contains("gridseal up"),
        "{error}"
    );

    parties.all[2].spawn();
    for (place, expected) in [(0, "not the one in its genesis"), (1, "isn't the registered one")] {
        parties.all[place].spawn();
        let out = eventually("status names the key", SOON, || {
            let (_, out, _) = parties.all[0].run(&["status"]);
            let is_settled = !out.contains("Node 1 isn't ready") && !out.contains("Node 2 isn't ready");
            (out.contains(expected) && is_settled).then_some(out)
        });
        let blames_network =
            |line: &str| (line.contains("ode 3")) && (line.contains("firewall") || line.contains("network"));
        assert!(out.contains(&key) && !out.lines().any(blames_network), "{out}");
    }
}

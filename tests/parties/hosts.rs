//! Cards that name a host: what founding and joining refuse, and what the operator is told. The guide's test
//! covers the rest.

use std::fs;
use std::path::Path;
use std::process::{Child, Stdio};

use config::identity::card::Card;
use config::identity::host_certificate::HostCertificate;
use config::identity::{key_x, public};
use local_cluster::free_address;
use phrases::{Says as _, phrase};
use serde_json::Value;
use server::base::seams::{Clock as _, SystemClock};

use crate::common::cluster::SOON;
use crate::common::parties::{NAMES, Parties, Party};
use crate::common::{Output, eventually};

const CARDS: [&str; 3] = ["../coop.card", "../factory.card", "../grid.card"];

/// A party with a card for free ports, in the file `../NAME.card`.
pub(super) fn with_card(dir: &Path, name: &str, id: u64) -> Party {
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
pub(super) struct Running(Child);

impl Running {
    pub(super) fn start(party: &Party, flags: &[&str]) -> Running {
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
pub(super) fn refused(party: &Party, arguments: &[&str], code: i32, expected: &str) {
    let files = || {
        ["cluster.toml", "certificates.pem", "data/genesis.json"]
            .map(|name| fs::read(party.dir.join(name)).ok())
    };
    let before = files();
    let Output {
        code: found,
        stdout,
        stderr,
    } = party.run(arguments);
    assert!(
        found == code && stderr.says(expected),
        "{arguments:?}: {found} {stdout}{stderr}"
    );
    assert!(files() == before, "{arguments:?} changed a file");
}

/// What the party's own node knows of all nodes.
fn survey(party: &Party) -> Option<Value> {
    let file = config::Cluster::read(&party.dir.join("cluster.toml")).expect("valid");
    let api = &file.node(party.id).expect("listed").api;
    let call = [
        "call",
        "cluster.nodes",
        "--node",
        api,
        "--ca",
        "certificates.pem",
        "--key",
        "../coop/data/admin.key",
    ];
    serde_json::from_str(&party.run(&call).stdout).ok()
}

/// Waits until the party's node has the statuses of exactly these nodes.
#[track_caller]
fn compares(party: &Party, expected: &[u64]) {
    eventually("the node compares itself with the others", SOON, || {
        let survey = survey(party)?;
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
        phrase!("changed after it was signed"),
    );
    refused(coop, &add("../grid.card", "4"), 1, phrase!("the card of node 3"));
    refused(coop, &add("../mill.card", "2"), 1, phrase!("already a member"));
    assert!(coop.ok(&add("../mill.card", "4")).says(phrase!("1 more admin")));
    refused(
        &mill,
        &join(&fingerprint, &CARDS),
        1,
        phrase!("your node is not a member"),
    );
    for party in [factory, grid] {
        assert!(
            party
                .ok(&add("../mill.card", "4"))
                .contains("gridseal node --join")
        );
    }
    let wrong = "0".repeat(64);
    refused(&mill, &join(&wrong, &CARDS), 1, phrase!("another fingerprint"));
    refused(
        &mill,
        &join(&wrong[1..], &CARDS),
        2,
        phrase!("64 hexadecimal digits"),
    );
    refused(
        &mill,
        &join(&fingerprint, &[CARDS[0], "../altered.card"]),
        2,
        phrase!("changed after it was signed"),
    );
    refused(
        &mill,
        &join(&fingerprint, &[CARDS[0], "../stranger.card"]),
        1,
        phrase!("not registered"),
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
        phrase!("include a founder's card"),
    );

    // The mill drops the certificate of node 1, whose card its running node was started with.
    let path = mill.dir.join("certificates.pem");
    let bundle = fs::read_to_string(&path).expect("the bundle");
    fs::write(&path, &bundle[bundle.find("# node 2").expect("listed")..]).expect("written");

    // The factory's node moves to other ports, with a new certificate.
    drop(nodes.remove(1));
    make_card(factory, "factory", &["--renew"]);
    nodes.push(Running::start(factory, &[]));
    // Its own file already has the new address, and its signature counts all the same.
    assert!(factory.ok(&add(CARDS[1], "2")).says(phrase!("1 more admin")));
    assert!(
        coop.ok(&add(CARDS[1], "2"))
            .says(phrase!("Node 2 is registered at"))
    );
    for party in [grid, &mill] {
        party.ok(&add(CARDS[1], "2"));
    }
    compares(coop, &[1, 2, 3, 4]);

    // Once the mill's node reaches the factory, it has read its files. Certificates are checked only for a
    // new connection.
    eventually("the mill reaches the factory", SOON, || {
        survey(&mill)?["nodes"][1]["status"].is_object().then_some(())
    });
    drop(nodes.remove(0));
    nodes.push(Running::start(coop, &[]));
    eventually("the mill refuses the certificate of node 1", SOON, || {
        survey(&mill)?["nodes"][0]
            .to_string()
            .says(phrase!("not trusted"))
            .then_some(())
    });
    compares(coop, &[1, 2, 3, 4]);
    let Output { code, stderr, .. } = mill.run(&add(CARDS[0], "1"));
    assert!(
        code == 0 && stderr.says(phrase!("Nothing was signed")),
        "{stderr}"
    );

    for party in [coop, factory, &mill] {
        let Output { code, stderr, .. } = party.run(&["member", "remove", "--id", "3"]);
        let is_pending = party.id == coop.id;
        assert_eq!(
            (code, stderr.says(phrase!("restore it with"))),
            (0, is_pending),
            "{stderr}"
        );
        let bundle = fs::read_to_string(party.dir.join("certificates.pem")).expect("the bundle");
        assert!(!bundle.contains("# node 3") && bundle.matches("BEGIN").count() == 3);
    }
    refused(coop, &add(CARDS[2], "3"), 1, phrase!("was removed"));
    refused(coop, &add(CARDS[2], "5"), 1, "key_taken");
    for party in [coop, factory] {
        party.ok(&add("../stranger.card", "5"));
    }
    refused(
        &stranger,
        &join(&fingerprint, &CARDS),
        1,
        phrase!("grid.card: its node key is not registered"),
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
fn a_node_joins_with_the_ca_of_its_flag_or_its_file_and_keeps_it() {
    let dir = tempfile::tempdir().expect("a directory");
    let coop = Party::new(dir.path().join("coop"), 1);
    let (api, peer) = (
        format!("https://{}", coop.api),
        free_address().expect("a free port"),
    );
    let card = coop.ok(&["keys", "card", "--name", "coop", "--api", &api, "--peer", &peer]);
    fs::write(coop.dir.join(CARDS[0]), card).expect("the card");
    coop.ok(&["keys", "genesis", CARDS[0]]);
    // The founder serves a certificate that is not in its card.
    let own = HostCertificate::generate(&api, SystemClock.now()).expect("a certificate");
    fs::write(dir.path().join("ca.pem"), own.certificate.pem()).expect("written");
    own.store(&coop.dir.join("data")).expect("stored");
    let file = fs::read_to_string(coop.dir.join("cluster.toml")).expect("the cluster file");
    let _founder = Running::start(&coop, &[]);
    let (fingerprint, ca) = (coop.genesis().cluster().to_string(), ["--ca", "../ca.pem"]);
    let join = ["--join", CARDS[0], "--fingerprint", &fingerprint];
    eventually("the founder leads", SOON, || {
        coop.run(&[&["member", "list"], &ca[..]].concat())
            .stdout
            .contains("leads")
            .then_some(())
    });

    let out = coop.run(&["status"]).stdout;
    assert!(
        out.says(phrase!("No status from {api}: the certificate's issuer", api)),
        "{out}"
    );

    for (name, id, flags) in [("mill", 2, &ca[..]), ("dairy", 3, &[])] {
        let party = with_card(dir.path(), name, id);
        let card = fs::read_to_string(dir.path().join(format!("{name}.card"))).expect("the card");
        let card = Card::parse(&card).expect("valid").card;
        let (number, key) = (id.to_string(), key_x(&card.node_key));
        coop.ok(&[
            &[
                "member", "add", "--id", &number, "--peer", &card.peer, "--key", &key,
            ],
            &ca[..],
        ]
        .concat());
        if flags.is_empty() {
            fs::copy(dir.path().join("ca.pem"), party.dir.join("ca.pem")).expect("copied");
            fs::write(
                party.dir.join("cluster.toml"),
                format!("{file}[tls]\nca = 'ca.pem'\n"),
            )
            .expect("written");
        }
        let node = Running::start(&party, &[&join[..], flags].concat());
        eventually("the node has joined", SOON, || {
            party
                .dir
                .join(format!("data/node-{id}/node.key"))
                .exists()
                .then_some(())
        });
        // With its own node stopped, the party's commands must reach the founder.
        drop(node);
        assert!(party.ok(&["member", "list"]).contains(&format!("{id}  learner")));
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
        assert_eq!(card(flags).code, 2, "{flags:?}");
    }
    assert!(!party.dir.join("data").exists());
    assert!(
        card(&["--api", "a:1", "--peer", "0.0.0.0:2"])
            .stderr
            .says(phrase!("set bind_peer"))
    );

    let first = card(&["--host", "127.0.0.1"]);
    assert_eq!(
        (first.code, card(&["--host", "127.0.0.1"]).stdout),
        (0, first.stdout)
    );
    make_card(&party, "stale", &[]);
    make_card(&party, "coop", &["--renew"]);
    refused(&party, &["node"], 2, phrase!("has no id yet"));
    refused(
        &party,
        &["keys", "genesis", "../stale.card"],
        2,
        phrase!("your newest card"),
    );
    party.ok(&["keys", "genesis", CARDS[0]]);
    let Output { code, stderr, .. } = party.run(&["member", "list"]);
    assert!(
        code == 3 && stderr.contains("`gridseal node`") && !stderr.contains("gridseal up"),
        "{stderr}"
    );

    // This address is reserved for documentation, so it isn't this machine's. The node only tries to listen
    // on it.
    let file = party.dir.join("cluster.toml");
    let text = fs::read_to_string(&file).expect("the cluster file");
    for (old, option) in [
        ("\"127.0.0.1:", phrase!("set bind_peer = ")),
        ("//127.0.0.1:", phrase!("set bind_api = ")),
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
    let key = key_x(&public(&grid.key("data/node-3/node.key")));
    let error = grid.run(&["member", "list"]).stderr;
    assert!(
        error.says(phrase!("connection refused")) && !error.contains("gridseal up"),
        "{error}"
    );

    parties.all[2].spawn();
    for (place, expected) in [
        (0, phrase!("not the one in its genesis")),
        (1, phrase!("isn't the registered one")),
    ] {
        parties.all[place].spawn();
        let out = eventually("status names the key", SOON, || {
            let out = parties.all[0].run(&["status"]).stdout;
            let is_settled =
                out.omits(phrase!("Node 1 isn't ready")) && out.omits(phrase!("Node 2 isn't ready"));
            (out.says(expected) && is_settled).then_some(out)
        });
        let blames_network = |line: &str| {
            (line.contains("ode 3")) && (line.says(phrase!("firewall")) || line.contains("network"))
        };
        assert!(out.contains(&key) && !out.lines().any(blames_network), "{out}");
    }
}

//! Parties whose nodes only dial out. The guide's test trades behind real routers; these cover the
//! administration.

use std::fs;
use std::path::Path;

use local_cluster::free_address;
use phrases::{Says as _, phrase};
use serde_json::{Value, json};

use super::hosts::{Running, refused};
use crate::common::cluster::SOON;
use crate::common::parties::Party;
use crate::common::{Output, copy, eventually};

const HOME: &[&str] = &["--dial-out"];
const SERVER: &[&str] = &["--host", "127.0.0.1"];
/// The founders' cards, in the order of their nodes.
const CARDS: [&str; 3] = ["../barn.card", "../coop.card", "../villa.card"];

fn name_of(party: &Party) -> &str {
    party
        .dir
        .file_name()
        .and_then(|name| name.to_str())
        .expect("a name")
}

/// Writes the party's card for free ports to `../NAME.card`.
fn make_card(party: &Party, flags: &[&str]) {
    let [api, peer] = [(); 2].map(|()| free_address().expect("a free port").replace("127.0.0.1:", ""));
    let name = name_of(party);
    let arguments = [
        "keys",
        "card",
        "--name",
        name,
        "--api-port",
        &api,
        "--peer-port",
        &peer,
    ];
    let card = party.ok(&[&arguments, flags].concat());
    fs::write(party.dir.join(format!("../{name}.card")), card).expect("the card");
}

fn with_card(dir: &Path, name: &str, id: u64, flags: &[&str]) -> Party {
    let party = Party::new(dir.join(name), id);
    make_card(&party, flags);
    party
}

/// Founds a cluster of two homes and `coop`, and checks that each party gets this warning.
fn found(dir: &Path, coop: &[&str], warning: &str) -> [Party; 3] {
    let parties = [
        with_card(dir, "barn", 1, HOME),
        with_card(dir, "coop", 2, coop),
        with_card(dir, "villa", 3, HOME),
    ];
    for party in &parties {
        let Output { code, stderr, .. } = party.run(&[&["keys", "genesis"], &CARDS[..]].concat());
        assert!(code == 0 && stderr.says(warning), "{stderr}");
        let hosts_line = format!("127.0.0.1 {}.dial-out.localhost", name_of(party));
        assert_eq!(
            stderr.contains(&hosts_line),
            party.id != 2 || coop == HOME,
            "{stderr}"
        );
    }
    parties
}

/// Waits until `gridseal status` succeeds and prints this.
#[track_caller]
fn healthy(party: &Party, expected: &str) -> String {
    eventually(&format!("{} sees {expected:?}", name_of(party)), SOON, || {
        let Output { code, stdout, .. } = party.run(&["status"]);
        (code == 0 && stdout.says(expected)).then_some(stdout)
    })
}

#[test]
fn a_card_has_one_kind_of_address_and_founding_warns_if_no_node_is_reachable() {
    let dir = tempfile::tempdir().expect("a directory");
    let shop = Party::new(dir.path().join("shop"), 0);
    for flags in [
        &["--host", "a.example"][..],
        &["--api", "a:1", "--peer", "a:2"],
        &["--api-port", "4000"],
    ] {
        let arguments = [&["keys", "card", "--name", "shop", "--dial-out"], flags].concat();
        assert_eq!(shop.run(&arguments).code, 2, "{flags:?}");
    }
    assert!(!shop.dir.join("data").exists());

    found(dir.path(), HOME, phrase!("will never elect a leader"));
    shop.ok(&[&["keys", "genesis"], &CARDS[..]].concat());
    refused(&shop, &["status"], 2, phrase!("every node only dials out"));
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_homes_are_shown_admit_a_third_and_keep_their_server() {
    let dir = tempfile::tempdir().expect("a directory");
    let parties = found(
        dir.path(),
        SERVER,
        phrase!("node 2 is the only one that accepts connections"),
    );
    let _nodes = parties.each_ref().map(|party| Running::start(party, &[]));
    let [barn, coop, villa] = &parties;

    for party in &parties {
        let out = healthy(party, phrase!("nodes 1 and 3 only dial out"));
        assert_eq!(out.times_said(phrase!(" follower ")), 2, "{out}");
        assert!(!out.contains("down") && out.omits(phrase!("API failed")), "{out}");
    }
    eventually("a home's web page has all statuses", SOON, || {
        let survey = barn.ok(&["call", "cluster.nodes", "--key", "data/admin.key"]);
        let survey: Value = serde_json::from_str(&survey).expect("JSON");
        let is_ready = |place: usize| survey["nodes"][place]["status"]["missing"] == json!([]);
        (0..3).all(is_ready).then_some(())
    });

    for party in [barn, coop] {
        party.ok(&["backup", "backup"]);
    }
    barn.ok(&["member", "snapshot", "--id", "1"]);
    barn.ok(&["member", "endorse"]);
    refused(
        coop,
        &["member", "endorse"],
        3,
        phrase!("more than half of the 3 nodes"),
    );
    refused(
        coop,
        &["member", "snapshot", "--id", "1"],
        2,
        phrase!("run it on that node's host"),
    );
    refused(
        villa,
        &["member", "lead", "--id", "1"],
        1,
        phrase!("no link with each other"),
    );
    refused(
        barn,
        &["member", "remove", "--id", "2"],
        1,
        phrase!("the cluster would stop"),
    );
    let renew = ["keys", "card", "--name", "coop", "--dial-out", "--renew"];
    refused(coop, &renew, 1, phrase!("the cluster would stop"));

    let mill = with_card(dir.path(), "mill", 4, HOME);
    for party in &parties {
        party.ok(&["member", "add", "../mill.card", "--id", "4"]);
    }
    let fingerprint = coop.genesis().cluster().to_string();
    let join = ["node", "--fingerprint", &fingerprint, "--join"];
    refused(
        &mill,
        &[&join[..], &CARDS[..1]].concat(),
        2,
        phrase!("only dial out"),
    );
    let _joined = Running::start(&mill, &[&join[1..], &CARDS[..]].concat());
    eventually("node 4 votes", SOON, || {
        coop.ok(&["member", "list"]).contains("4  voter").then_some(())
    });
    for party in [barn, coop, &mill] {
        healthy(party, phrase!("nodes 1, 3 and 4 only dial out"));
    }
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_home_that_opens_its_ports_takes_over_from_a_lost_server() {
    let dir = tempfile::tempdir().expect("a directory");
    let parties = found(dir.path(), SERVER, phrase!("node 2 is the only one"));
    let [barn, coop, villa] = &parties;
    let nodes = [barn, coop].map(|party| Running::start(party, &[]));
    let _villa = Running::start(villa, &[]);
    healthy(coop, phrase!("nodes 1 and 3 only dial out"));

    // The other home's node keeps running, and finds the new address in its cluster file.
    drop(nodes);
    make_card(barn, &[SERVER, &["--renew"]].concat());
    let add = ["member", "add", CARDS[0], "--id", "1"];
    villa.ok(&add);
    let _barn = Running::start(barn, &[]);
    eventually("the homes elect a leader", SOON, || {
        villa
            .run(&["member", "list"])
            .stdout
            .contains("leads")
            .then_some(())
    });

    for arguments in [&add[..], &["member", "remove", "--id", "2"]] {
        barn.ok(arguments);
        villa.ok(arguments);
    }
    healthy(barn, phrase!("node 3 only dials out"));
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_node_with_an_ordinary_card_that_nobody_can_dial_is_shown_as_healthy() {
    let dir = tempfile::tempdir().expect("a directory");
    let parties =
        [("barn", 1), ("coop", 2), ("villa", 3)].map(|(name, id)| with_card(dir.path(), name, id, SERVER));
    for party in &parties {
        party.ok(&[&["keys", "genesis"], &CARDS[..]].concat());
    }

    // Node 3 listens where the others don't look for it.
    let file = parties[2].dir.join("cluster.toml");
    let [api, peer] = [(); 2].map(|()| free_address().expect("a free port"));
    let text = fs::read_to_string(&file).expect("the cluster file");
    let moved = format!("id = 3\nbind_api = {api:?}\nbind_peer = {peer:?}\n");
    fs::write(&file, text.replace("id = 3\n", &moved)).expect("written");
    let _nodes = parties.each_ref().map(|party| Running::start(party, &[]));

    let out = healthy(&parties[0], phrase!("node 3 only dials out"));
    assert!(
        out.says(phrase!("the status of node 3 came through another node")),
        "{out}"
    );
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_copied_server_is_the_problem_that_status_reports() {
    let dir = tempfile::tempdir().expect("a directory");
    let parties = found(dir.path(), SERVER, phrase!("node 2 is the only one"));
    let [barn, coop, villa] = &parties;
    let _homes = [barn, villa].map(|party| Running::start(party, &[]));
    let server = Running::start(coop, &[]);
    healthy(barn, phrase!("nodes 1 and 3 only dial out"));

    drop(server);
    let old = dir.path().join("old");
    fs::rename(coop.dir.join("data"), &old).expect("moved");
    copy(&old, &coop.dir.join("data"));
    let _server = Running::start(coop, &[]);
    for party in &parties {
        eventually("the wait is the reported problem", SOON, || {
            let Output { code, stdout, stderr } = party.run(&["status"]);
            let is_named = code == 3 && stderr.says(phrase!("node 2 was started from a copy"));
            (is_named && stdout.omits(phrase!("nodes that are down"))).then_some(())
        });
    }

    fs::remove_dir_all(coop.dir.join("data/node-2/disk/copy")).expect("the mark");
    healthy(villa, phrase!("nodes 1 and 3 only dial out"));
}

/// Founds a cluster of the server `coop`, the homes `barn` and `villa`, and `mill`.
fn found_with_mill(dir: &Path, mill: &[&str]) -> [Party; 4] {
    let parties = [
        with_card(dir, "barn", 1, HOME),
        with_card(dir, "coop", 2, SERVER),
        with_card(dir, "mill", 3, mill),
        with_card(dir, "villa", 4, HOME),
    ];
    for party in &parties {
        party.ok(&[&["keys", "genesis", "../mill.card"], &CARDS[..]].concat());
    }
    parties
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_status_asks_for_the_missing_server_while_the_other_one_lags_behind_the_homes() {
    let dir = tempfile::tempdir().expect("a directory");
    let [barn, coop, mill, villa] = &found_with_mill(dir.path(), SERVER);
    let _homes = [barn, villa].map(|party| Running::start(party, &[]));
    let [leading, lagging] = [coop, mill].map(|party| Running::start(party, &[]));
    healthy(coop, phrase!("nodes 1 and 4 only dial out"));
    coop.ok(&["member", "lead", "--id", "2"]);

    // This vote for a grant is an entry that node 3 misses, and it needs both homes to be committed.
    drop(lagging);
    let key = coop.ok(&["keys", "new", "work.key"]);
    fs::write(coop.dir.join("work.pub"), key).expect("written");
    coop.ok(&["role", "grant", "operator", "--to", "work.pub", "--on", "site/"]);

    drop(leading);
    let _lagging = Running::start(mill, &[]);
    let out = eventually("the lagging server is the reported problem", SOON, || {
        let Output { code, stdout, stderr } = barn.run(&["status"]);
        (code == 3 && stderr.says(phrase!("node 3 can't be elected"))).then_some(stdout)
    });
    let words = Vec::from_iter(out.split_whitespace()).join(" ");
    assert!(
        words.says(phrase!("start node 2. Only if that is impossible")),
        "{out}"
    );

    let _leading = Running::start(coop, &[]);
    healthy(barn, phrase!("nodes 1 and 4 only dial out"));
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_one_of_three_homes_is_recovered_on_the_server_and_not_at_home() {
    let dir = tempfile::tempdir().expect("a directory");
    let parties = found_with_mill(dir.path(), HOME);
    let [barn, coop, mill, villa] = &parties;
    let start = || parties.each_ref().map(|party| Running::start(party, &[]));

    let nodes = start();
    healthy(barn, phrase!("last entry"));
    let status: Value = serde_json::from_str(&barn.ok(&["status", "--json"])).expect("JSON");
    let own = &status[0]["status"];
    assert!(
        own["last_entry"]["index"].as_u64() >= own["applied"].as_u64(),
        "{own}"
    );
    assert_eq!(own["last_entry"]["term"], own["term"]);

    // This waits until the home has stored what is committed.
    let advice = barn.ok(&["backup", "../copy"]);
    assert!(advice.says(phrase!("Copy it to the host of node 2")), "{advice}");
    drop(nodes);

    fs::remove_dir_all(coop.dir.join("data/node-2/disk")).expect("the disk");
    refused(
        barn,
        &["recover", "--yes"],
        1,
        "gridseal backup DIR --allow-stale",
    );
    let recover = ["recover", "--from", "../copy", "--yes"];
    refused(barn, &recover, 1, phrase!("to the host of node 2"));
    assert!(!barn.dir.join("data/recovery.json").exists());

    coop.ok(&recover);
    for signer in [barn, mill] {
        signer.ok(&["recover", "--sign", "../coop/data/recovery.json", "--yes"]);
    }
    coop.ok(&[&recover[..], &["--signed", "data/recovery.json"]].concat());
    for home in [barn, mill, villa] {
        let file = "data/generation.json";
        fs::copy(coop.dir.join(file), home.dir.join(file)).expect("copied");
        fs::remove_dir_all(home.dir.join(format!("data/node-{}/disk", home.id))).expect("the disk");
    }

    let _nodes = start();
    healthy(villa, phrase!("nodes 1, 3 and 4 only dial out"));
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_home_recovers_for_a_server_without_an_admins_key() {
    let dir = tempfile::tempdir().expect("a directory");
    let parties = found_with_mill(dir.path(), HOME);
    let [barn, coop, mill, villa] = &parties;
    let start = || parties.each_ref().map(|party| Running::start(party, &[]));
    let nodes = start();
    healthy(barn, phrase!("nodes 1, 3 and 4 only dial out"));
    coop.ok(&["backup", "backup"]);
    drop(nodes);

    // Like a party that joined later, the server has a key that is no admin's.
    fs::remove_dir_all(coop.dir.join("data/node-2/disk")).expect("the disk");
    fs::remove_file(coop.dir.join("data/admin.key")).expect("the key");
    let on_server = ["recover", "--from", "backup", "--yes"];
    refused(coop, &on_server, 2, "`gridseal recover --id 2`");
    coop.admin();
    refused(coop, &on_server, 2, "`gridseal recover --id 2`");
    refused(barn, &["recover", "--yes"], 1, phrase!("with --id 2"));

    let recover = ["recover", "--id", "2", "--yes"];
    assert!(barn.ok(&recover).omits(phrase!("a new key")));
    for signer in [mill, villa] {
        signer.ok(&["recover", "--sign", "../barn/data/recovery.json", "--yes"]);
    }
    let report = barn.ok(&[&recover[..], &["--signed", "data/recovery.json"]].concat());
    assert!(
        report.says(phrase!("copy data/node-2/disk to node-2/disk")),
        "{report}"
    );

    for other in [coop, mill, villa] {
        copy(&barn.dir.join("data/generation.json"), &other.dir.join("data"));
    }
    for home in [mill, villa] {
        fs::remove_dir_all(home.dir.join(format!("data/node-{}/disk", home.id))).expect("the disk");
    }
    copy(
        &barn.dir.join("data/node-2/disk"),
        &coop.dir.join("data/node-2/disk"),
    );
    fs::remove_dir_all(barn.dir.join("data/node-2")).expect("the server's ledger");
    let _nodes = start();
    healthy(villa, phrase!("nodes 1, 3 and 4 only dial out"));
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_home_recovers_for_a_server_that_joined_later() {
    let dir = tempfile::tempdir().expect("a directory");
    let founders = found(dir.path(), SERVER, phrase!("node 2 is the only one"));
    let [barn, coop, villa] = &founders;
    let nodes = founders.each_ref().map(|party| Running::start(party, &[]));
    healthy(barn, phrase!("nodes 1 and 3 only dial out"));

    // The newcomer, which is no admin, becomes the only server.
    let mill = &with_card(dir.path(), "mill", 4, SERVER);
    for party in &founders {
        party.ok(&["member", "add", "../mill.card", "--id", "4"]);
    }
    let fingerprint = coop.genesis().cluster().to_string();
    let joined = Running::start(
        mill,
        &[&["--fingerprint", &fingerprint, "--join"], &CARDS[..]].concat(),
    );
    eventually("node 4 votes", SOON, || {
        coop.ok(&["member", "list"]).contains("4  voter").then_some(())
    });
    healthy(mill, phrase!("nodes 1 and 3 only dial out"));
    for party in [barn, villa, mill] {
        party.ok(&["member", "remove", "--id", "2"]);
    }

    let key = barn.ok(&["keys", "new", "work.key"]);
    fs::write(barn.dir.join("work.pub"), key).expect("written");
    for admin in [barn, villa] {
        admin.ok(&[
            "role",
            "grant",
            "operator",
            "--to",
            "../barn/work.pub",
            "--on",
            "site/",
        ]);
    }
    let roles = barn.ok(&["role", "list"]);
    assert!(roles.contains("site/"), "{roles}");
    healthy(barn, phrase!("nodes 1 and 3 only dial out"));
    mill.ok(&["backup", "backup"]);
    drop((nodes, joined));

    fs::remove_dir_all(mill.dir.join("data/node-4/disk")).expect("the disk");
    refused(
        mill,
        &["recover", "--from", "backup", "--yes"],
        2,
        "`gridseal recover --id 4`",
    );

    let recover = ["recover", "--id", "4", "--yes"];
    assert!(barn.ok(&recover).omits(phrase!("a new key")));
    villa.ok(&["recover", "--sign", "../barn/data/recovery.json", "--yes"]);
    barn.ok(&[&recover[..], &["--signed", "data/recovery.json"]].concat());

    for other in [mill, villa] {
        copy(&barn.dir.join("data/generation.json"), &other.dir.join("data"));
    }
    fs::remove_dir_all(villa.dir.join("data/node-3/disk")).expect("the disk");
    copy(
        &barn.dir.join("data/node-4/disk"),
        &mill.dir.join("data/node-4/disk"),
    );
    fs::remove_dir_all(barn.dir.join("data/node-4")).expect("the server's ledger");

    let _nodes = [barn, mill, villa].map(|party| Running::start(party, &[]));
    healthy(villa, phrase!("nodes 1 and 3 only dial out"));
    assert_eq!(barn.ok(&["role", "list"]), roles);
}

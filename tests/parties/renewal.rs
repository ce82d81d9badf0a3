//! How a customer without a node follows renewed cards.

use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::Path;
use std::process::Stdio;

use config::identity::card::Card;
use config::identity::host_certificate::HostCertificate;
use ed25519_dalek::SigningKey;
use ledger::Timestamp;
use ledger::state::rules_version::NEWEST;
use phrases::{Says as _, phrase};
use serde_json::{Value, json};
use server::base::seams::{Clock as _, SystemClock};

use super::hosts::{Running, refused, with_card};
use crate::common::cluster::SOON;
use crate::common::parties::Party;
use crate::common::{Output, eventually, program};

const UNCHECKED: &str = "Nothing was checked with the cluster or signed";
const DAY_MS: u64 = 86_400_000;

/// Writes a card of this age into the customer's directory. Its node and admin keys come from `seeds`, and
/// nothing listens at its address.
fn write_card(shop: &Party, file: &str, seeds: [u8; 2], age_days: u64) {
    write_card_for(shop, file, seeds, age_days, &format!("https://{}", shop.api));
}

/// Like [`write_card`], with another API address. Only one with `https://` gets a certificate.
fn write_card_for(shop: &Party, file: &str, seeds: [u8; 2], age_days: u64, api: &str) {
    let [node, admin] = seeds.map(|seed| SigningKey::from_bytes(&[seed; 32]));
    let created = Timestamp::ZERO.plus(SystemClock.now().get() - age_days * DAY_MS);
    let made = api
        .starts_with("https://")
        .then(|| HostCertificate::generate(api, created).expect("a certificate"));
    let addresses = (api, "127.0.0.1:1");
    let text = Card::issue(
        "coop",
        addresses,
        created,
        [&node, &admin],
        NEWEST,
        made.as_ref().map(|made| &made.certificate),
    );
    fs::write(shop.dir.join(file), text.expect("a card")).expect("written");
}

fn add(card: &str) -> [&str; 5] {
    ["member", "add", card, "--id", "1"]
}

#[track_caller]
fn warns(party: &Party, arguments: &[&str], expected: &str) {
    let Output { code, stderr, .. } = party.run(arguments);
    assert!(
        code == 0 && stderr.says(expected),
        "{arguments:?}: {code} {stderr}"
    );
}

/// Makes a cluster file look as release 0.7.0 wrote it.
pub(super) fn remove_records(file: &Path) {
    let text = fs::read_to_string(file).expect("the cluster file");
    let kept = String::from_iter(text.split_inclusive('\n').filter(|line| !line.starts_with("##")));
    assert_ne!(kept, text);
    fs::write(file, kept).expect("written");
}

#[test]
fn without_a_leader_only_a_newer_card_with_both_known_keys_is_accepted() {
    let dir = tempfile::tempdir().expect("a directory");
    let shop = Party::new(dir.path().join("shop"), 0);
    for (file, seeds, age_days) in [
        ("expired", [1, 2], 800),
        ("older", [1, 2], 20),
        ("newer", [1, 2], 10),
        ("other-node", [3, 2], 0),
        ("other-admin", [1, 3], 0),
        ("swapped", [2, 1], 0),
    ] {
        write_card(&shop, file, seeds, age_days);
    }
    warns(&shop, &["keys", "genesis", "expired"], phrase!("has expired"));
    warns(&shop, &add("newer"), UNCHECKED);

    for has_records in [true, false] {
        if !has_records {
            remove_records(&shop.dir.join("cluster.toml"));
        }
        for card in ["other-node", "other-admin", "swapped"] {
            refused(&shop, &add(card), 3, phrase!("only the cluster can confirm"));
        }
        refused(
            &shop,
            &["member", "add", "newer", "--id", "2"],
            3,
            phrase!("Check --id"),
        );
        refused(&shop, &add("older"), 1, phrase!("a newer card of node 1"));
        let repeated = shop.ok(&[&add("newer")[..], &["--json"]].concat());
        assert_eq!(
            serde_json::from_str::<Value>(&repeated).expect("JSON"),
            json!({"node": 1, "checked": false, "missing_admins": null})
        );
    }
    warns(
        &shop,
        &[&add("older")[..], &["--allow-older"]].concat(),
        UNCHECKED,
    );

    for (lost, expected) in [
        ("data/genesis.json", phrase!("and keep it")),
        ("cluster.toml", phrase!("replaces a newer one")),
    ] {
        fs::remove_file(shop.dir.join(lost)).expect("a file");
        warns(&shop, &["keys", "genesis", "expired"], expected);
    }
}

#[test]
fn a_founding_card_never_silently_replaces_one_with_other_keys_or_another_host() {
    for (founding_api, current_api) in [
        ("https://coop.example:1", "https://coop.example:1"),
        ("https://coop.example:1", "https://moved.example:1"),
        ("https://coop.example:1", "https://[::1]:1"),
        ("coop.example:1", "https://coop.example:1"),
    ] {
        let dir = tempfile::tempdir().expect("a directory");
        let shop = Party::new(dir.path().join("shop"), 0);
        write_card_for(&shop, "founding", [1, 2], 20, founding_api);
        write_card_for(&shop, "current", [3, 4], 10, current_api);
        let read = |name: &str| fs::read_to_string(shop.dir.join(name)).expect(name);
        let remove = |name: &str| fs::remove_file(shop.dir.join(name)).expect(name);

        // This leaves the files that a customer has once it has accepted the current card.
        shop.ok(&["keys", "genesis", "current"]);
        let accepted = ["cluster.toml", "certificates.pem"].map(read);

        remove("data/genesis.json");
        warns(&shop, &["keys", "genesis", "founding"], phrase!("and keep it"));
        assert_eq!(["cluster.toml", "certificates.pem"].map(read), accepted);

        remove("cluster.toml");
        warns(
            &shop,
            &["keys", "genesis", "founding"],
            phrase!("replaces a newer one"),
        );
    }
}

/// Makes the founder's card again with the same addresses.
fn remake_card(coop: &Party, file: &str, flags: &[&str]) {
    let old = fs::read_to_string(coop.dir.join("data/card.json")).expect("its card");
    let old = Card::parse(&old).expect("valid").card;
    let [api, peer] = [&old.api, &old.peer].map(|address| address.rsplit(':').next().expect("a port"));
    let command = format!("keys card --name coop --host 127.0.0.1 --api-port {api} --peer-port {peer}");
    let card = coop.ok(&[&Vec::from_iter(command.split(' '))[..], flags].concat());
    fs::write(coop.dir.join(file), card).expect("written");
}

fn start(coop: &Party) -> Running {
    let node = Running::start(coop, &[]);
    eventually("the node leads", SOON, || {
        coop.run(&["member", "list"])
            .stdout
            .contains("leads")
            .then_some(())
    });
    node
}

fn founder_and_customer(dir: &Path) -> [Party; 2] {
    let parties = [with_card(dir, "coop", 1), Party::new(dir.join("shop"), 0)];
    for party in &parties {
        party.ok(&["keys", "genesis", "../coop.card"]);
    }
    parties
}

#[test]
fn a_renewed_card_names_the_rules_that_every_founder_knows() {
    let dir = tempfile::tempdir().expect("a directory");
    let coop = with_card(dir.path(), "coop", 1);
    remake_card(&coop, "../coop.card", &["--rules", "5"]);
    coop.ok(&["keys", "genesis", "../coop.card"]);

    remake_card(&coop, "../renewed.card", &["--renew"]);
    let renewed = fs::read_to_string(dir.path().join("renewed.card")).expect("the card");
    assert_eq!(Card::parse(&renewed).expect("valid").rules, 5);
}

#[test]
fn a_running_client_follows_a_renewal_once_its_customer_has_added_the_card() {
    let dir = tempfile::tempdir().expect("a directory");
    let [coop, shop] = founder_and_customer(dir.path());
    let node = start(&coop);
    // The Python client keeps such a process.
    let mut client = program()
        .args(["call", "--pipe", "--patience=0"])
        .current_dir(&shop.dir)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("the binary runs");
    let mut input = client.stdin.take().expect("a pipe");
    let mut results = BufReader::new(client.stdout.take().expect("a pipe")).lines();
    let mut call_until = |expected: &str| {
        eventually(expected, SOON, || {
            let header = json!({"action": "cluster.genesis", "idempotency_key": ""});
            writeln!(input, "{header}\n{{}}").expect("the client runs");
            let result = results.next().expect("a result").expect("text");
            result.says(expected).then_some(())
        });
    };
    call_until("epoch_ms");

    // The restart ends the client's connection, which would outlast the renewal.
    drop(node);
    remake_card(&coop, "../renewed.card", &["--renew"]);
    let _node = start(&coop);
    call_until(phrase!("not trusted"));
    warns(&shop, &add("../renewed.card"), UNCHECKED);
    call_until("epoch_ms");
    refused(&shop, &add("../coop.card"), 1, phrase!("a newer card"));

    drop(input);
    assert!(client.wait().expect("it ends").success());
}

#[test]
fn keys_that_were_accepted_with_the_cluster_replace_those_of_the_genesis() {
    let dir = tempfile::tempdir().expect("a directory");
    let [coop, shop] = founder_and_customer(dir.path());
    let node = start(&coop);
    let admin = coop.dir.join("data/admin.key");
    let retired = coop.dir.join("retired.key");
    fs::rename(&admin, &retired).expect("the key");
    coop.key("data/admin.key");
    remake_card(&coop, "../new-key.card", &[]);
    shop.ok(&add("../new-key.card"));
    drop(node);

    remake_card(&coop, "../new-key.card", &["--renew"]);
    warns(&shop, &add("../new-key.card"), UNCHECKED);
    fs::rename(&retired, &admin).expect("the key");
    remake_card(&coop, "../old-key.card", &["--renew"]);
    refused(
        &shop,
        &add("../old-key.card"),
        3,
        phrase!("only the cluster can confirm"),
    );
}

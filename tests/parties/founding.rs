//! Founding, and changes by a majority of the admins.

use std::fs;

use config::identity;
use ledger::Action;
use phrases::{Says as _, phrase};
use serde_json::{Value, json};

use super::{book_and_await_proof, clerk};
use crate::common::Output;
use crate::common::parties::{Parties, Party};

#[test]
fn every_party_gets_the_same_files_and_holds_only_its_own_secrets() {
    let parties = Parties::found("");
    let text = |party: &Party, file: &str| fs::read_to_string(party.dir.join(file)).expect(file);
    let [coop, factory, grid] = &parties.all;
    for file in ["data/genesis.json", "cluster.toml"] {
        assert_eq!(
            [text(factory, file), text(grid, file)],
            [text(coop, file), text(coop, file)]
        );
    }
    for party in &parties.all {
        let names = fs::read_dir(party.dir.join("data")).expect("the data directory");
        let mut names: Vec<_> = names.map(|entry| entry.expect("an entry").file_name()).collect();
        names.sort();
        assert_eq!(
            names,
            [
                "admin.key",
                "genesis.json",
                &format!("node-{}", party.id),
                "time-zone"
            ]
        );
    }

    let customer = Party::new(parties.dir.path().join("customer"), 0);
    let cards = ["../grid.card", "../coop.card", "../factory.card"];
    let genesis = |party: &Party, arguments: &[&str]| party.run(&[&["keys", "genesis"], arguments].concat());
    fs::write(
        parties.dir.path().join("changed.card"),
        text(coop, "../grid.card").replace("grid\"", "grad\""),
    )
    .expect("written");
    for (party, arguments, expected) in [
        (
            &customer,
            &["../coop.card", "../changed.card"][..],
            phrase!("changed after it was signed"),
        ),
        (
            &customer,
            &["../coop.card", "../coop.card"],
            phrase!("the same name"),
        ),
        (
            &customer,
            &["../coop/data/admin.key"],
            phrase!("a secret key, not a card"),
        ),
        (coop, &cards[..2], phrase!("another fingerprint")),
    ] {
        let Output { code, stderr, .. } = genesis(party, arguments);
        assert!(code == 2 && stderr.says(expected), "{arguments:?}: {stderr}");
    }
    assert_eq!(fs::read_dir(&customer.dir).expect("its directory").count(), 0);
    assert_eq!(genesis(&customer, &cards).code, 0);
    assert_eq!(customer.genesis(), coop.genesis());
}

#[test]
fn one_admin_changes_nothing_and_a_replaced_admin_does_not_count() {
    let parties = Parties::start("");
    let [coop, factory, grid] = &parties.all;
    let voters = || -> Value { serde_json::from_str(&coop.ok(&["member", "list", "--json"])).expect("JSON") };
    assert!(
        coop.ok(&["member", "remove", "--id", "3"])
            .says(phrase!("1 more admin"))
    );
    assert!(
        coop.ok(&["member", "remove", "--id", "3"])
            .says(phrase!("1 more admin"))
    );
    assert_eq!(voters()["voters"], json!([1, 2, 3]));

    let (old, new) = (
        identity::public(&grid.admin()),
        Some(identity::public(&grid.key("new.key"))),
    );
    parties.by_majority(&Action::ReplaceKey { old, new });
    for command in [
        ["member", "remove", "--id", "3"],
        ["member", "snapshot", "--id", "2"],
    ] {
        let Output { code, stderr, .. } = grid.run(&command);
        assert_eq!(code, 1, "{command:?}: {stderr}");
    }
    assert!(
        factory
            .ok(&["member", "remove", "--id", "3"])
            .says(phrase!("no longer a member"))
    );
    assert_eq!(voters()["voters"], json!([1, 2]));
    coop.ok(&["audit", "--from", "data"]);
}

#[test]
fn a_recovery_needs_a_majority_and_the_log_stays_auditable() {
    let mut parties = Parties::start("");
    let key = clerk(&parties);
    book_and_await_proof(&parties.all[0], &key, 10, 1);
    parties.all[0].ok(&["backup", "backup"]);
    parties.all.iter_mut().for_each(Party::kill9);

    let [coop, factory, grid] = &parties.all;
    let recover = ["recover", "--from", "backup", "--yes"];
    assert!(coop.ok(&recover).says(phrase!("Nothing is recovered yet")));
    let signed = [&recover[..], &["--signed", "data/recovery.json"]].concat();
    assert_eq!(
        coop.run(&["recover", "--sign", "data/recovery.json", "--yes"])
            .code,
        2
    );
    let Output { code, stderr, .. } = coop.run(&signed);
    assert!(code == 1 && stderr.says(phrase!("1 more admin")), "{stderr}");
    factory.ok(&["recover", "--sign", "../coop/data/recovery.json", "--yes"]);
    assert!(coop.ok(&signed).says(phrase!("Generation 1")));
    for party in [factory, grid] {
        fs::copy(
            coop.dir.join("data/generation.json"),
            party.dir.join("data/generation.json"),
        )
        .expect("copied");
        fs::remove_dir_all(party.dir.join(format!("data/node-{}/disk", party.id))).expect("removed");
    }
    parties.all.iter_mut().for_each(Party::spawn);
    parties.all.iter_mut().for_each(Party::wait_ready);

    let grid = &parties.all[2];
    book_and_await_proof(grid, &key, 20, 1);
    grid.ok(&["backup", "backup"]);
    let report: Value =
        serde_json::from_str(&grid.ok(&["audit", "--from", "backup", "--json"])).expect("JSON");
    assert_eq!([&report["recoveries"], &report["certified"]], [1, 2], "{report}");

    // Until the new generation's first checkpoint, only the recovering admin has signed its snapshot.
    grid.ok(&["member", "snapshot", "--id", "3"]);
    grid.ok(&["backup", "later"]);
    parties.all.iter_mut().for_each(Party::kill9);
    for (source, warns) in [("backup", true), ("later", false)] {
        let plan = parties.all[2].ok(&["recover", "--from", source, "--yes"]);
        assert_eq!(
            plan.says(phrase!("depends on one admin's signature")),
            warns,
            "{plan}"
        );
    }
}

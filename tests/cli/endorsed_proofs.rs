//! After a change of keys, the proof of a seal still verifies with nothing but the genesis.

use phrases::phrase;
use serde_json::{Value, json};

use super::bill::{admin, assert_says, renew_key, verify};
use crate::common::Plan;

#[test]
fn a_seals_proof_links_a_new_key_to_the_genesis_and_nothing_else_does() {
    let mut cluster = Plan::nodes(1).start();
    let seal = |cluster: &crate::common::Cluster, epoch: u64| {
        let value = json!({"meterId": "roof", "epoch": epoch, "consumption": 500, "label": "sun"});
        cluster.settle_and_seal(&[1], &value);
        cluster.certified(&[1], 1);
    };
    seal(&cluster, 1);
    renew_key(&mut cluster, 1);
    seal(&cluster, 2);
    let proof = |epoch: u64| cluster.ok(1, "balancing.proof", &json!({"assetId": "roof", "epoch": epoch}));
    let check = |proofs: &[&Value]| {
        let text: String = proofs.iter().map(ToString::to_string).collect();
        std::fs::write(cluster.path("proofs.json"), text).expect("written");
        verify(&cluster, &["proofs.json"])
    };
    // The only voter can't endorse its own new key.
    let remedy = [
        phrase!("not on your list"),
        "member endorse",
        phrase!("keys voters"),
    ];
    assert_says(check(&[&proof(2)]), 1, &remedy);
    // Only the terminal gets this machine's path to the program.
    let uninstalled = |options: &[&str]| {
        let mut command = crate::common::program();
        command.env("PATH", "").current_dir(cluster.path(""));
        command
            .args(["verify", "proofs.json", "--genesis", "data/genesis.json"])
            .args(options);
        crate::common::Output::from(command.output().expect("the binary runs"))
    };
    // A path with a space is quoted.
    let mut printed = uninstalled(&[]);
    printed.stderr = printed.stderr.replace('\'', "");
    assert_says(printed, 1, &["/gridseal member endorse`"]);
    let report = uninstalled(&["--json"]).stdout;
    assert!(report.contains("`gridseal member endorse`"), "{report}");

    assert_says(admin(&cluster, &["member", "endorse"]), 0, &[]);
    let (old, new) = (proof(1), proof(2));
    assert!(old.get("links").is_none(), "{old}");
    assert_says(check(&[&old]), 0, &[phrase!("keys on your list")]);
    assert_says(check(&[&new]), 0, &["VALID", phrase!("traced to your genesis")]);
    assert_says(check(&[&old, &new, &new]), 0, &[phrase!("all 3 seals")]);

    let with = |pointer: &str, value: Value| {
        let mut changed = new.clone();
        *changed.pointer_mut(pointer).expect("a field") = value;
        // After the genuine proof, whose links must not count for the other.
        check(&[&new, &changed])
    };
    assert_says(with("/links/endorsements", json!([])), 1, &remedy);
    assert_says(
        with("/seal/energy_in", json!(1)),
        1,
        &[phrase!("path does not lead")],
    );
    assert_says(
        with("/certificate/signatures", json!([])),
        1,
        &[phrase!("0 of 1 voters signed")],
    );
    let endorsement = new["links"]["endorsements"][0].as_str().expect("an endorsement");
    assert_says(
        with("/links/endorsements/0", json!(endorsement[..40])),
        1,
        &[phrase!("damaged")],
    );
    for place in (0..endorsement.len() - 1).step_by(23) {
        let mut changed = endorsement.to_owned();
        let other = if changed[place..].starts_with('A') {
            "B"
        } else {
            "A"
        };
        changed.replace_range(place..=place, other);
        assert_says(with("/links/endorsements/0", json!(changed)), 1, &["invalid"]);
    }
}

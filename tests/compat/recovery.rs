//! Carries out the request for a recovery that `recovery.sh` had an earlier build write.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use super::parties::{relocate, run, run_json, start};
use super::{extract, fixtures_since};
use crate::common::parties::Party;

/// The nodes' disks have an action that the backup lacks.
const CONFIRM: &str = "--yes --accept lost-actions";

/// The request has signed the peers' addresses, so these stay until it is carried out. Nothing binds or dials
/// them before that.
fn unpack(archive: &Path, into: &Path) -> [Party; 2] {
    extract(archive, into);
    let parties = [
        Party::new(into.join("coop"), 1),
        Party::new(into.join("factory"), 2),
    ];

    for party in &parties {
        let file = party.dir.join("cluster.toml");
        let mut text = fs::read_to_string(&file).expect("the cluster file");
        for Party { id, api, .. } in &parties {
            text = text.replace(&format!("127.0.86.{id}:23000"), api);
        }
        fs::write(file, text).expect("the cluster file");
    }
    parties
}

/// Recovers with a request that both admins have signed, and checks that the cluster continues from the backup.
fn carry_out(parties: &mut [Party; 2], request: &str) {
    let [coop, factory] = &*parties;
    run(
        coop,
        &format!("recover --from ../backup --signed {request} {CONFIRM}"),
    );
    let generation = "data/generation.json";
    fs::copy(coop.dir.join(generation), factory.dir.join(generation)).expect(generation);
    fs::remove_dir_all(factory.dir.join("data/node-2/disk")).expect("its disk");

    relocate(parties);
    start(parties);
    let [coop, factory] = &*parties;
    run(coop, "call asset.upsert assetId=new --key work.key");

    let key = coop.key("work.key");
    for (asset, status) in [("kept", 200), ("lost", 404), ("new", 200)] {
        let response = factory.read(&key, "asset.get", &json!({"assetId": asset}));
        assert_eq!(response.status, status, "{asset}");
    }
    assert_eq!(run_json(coop, "audit --json --key work.key")["recoveries"], 1);
}

#[test]
fn a_stored_request_is_signed_and_carried_out() {
    for archive in fixtures_since([0, 13, 0], "recovery.tar.gz") {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let mut parties = unpack(&archive, dir.path());
        run(&parties[1], &format!("recover --sign ../asked.json {CONFIRM}"));

        // Signatures are deterministic, so the admin who asked gets back what the earlier build would send.
        let [current, earlier] = ["asked.json", "signed.json"].map(|file| {
            let text = fs::read(dir.path().join(file)).expect(file);
            serde_json::from_slice::<Value>(&text).expect("JSON")
        });
        assert_eq!(current, earlier);

        carry_out(&mut parties, "../asked.json");
    }
}

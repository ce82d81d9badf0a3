//! A production cluster accepts only requests that its clients have signed, and its reads are private.

use std::path::Path;

use crate::common::http::Request;
use crate::common::{Cluster, Output, Plan, Response, gridseal, gridseal_in};
use config::identity;
use ed25519_dalek::{Signer as _, SigningKey};
use ledger::base::canonical::Canonical as _;
use ledger::log::envelope::signing_bytes;
use ledger::{Action, Envelope, Epoch, GramsCo2, Settlement, Signature, Timestamp, Wh};
use phrases::{Says as _, phrase};
use serde_json::{Value, json};

/// Has a client sign an action with its own key, and submits it at a node.
fn submit(cluster: &Cluster, id: u64, key: &SigningKey, nonce: u8, action: Action) -> Response {
    let genesis = identity::load_genesis(Path::new(&cluster.data())).expect("the genesis");
    let status = cluster.call(id, "cluster.status", &json!({}));
    let now = status.header("gridseal-now").expect("the time");
    let now: u64 = now.parse().expect("milliseconds");
    let not_after = Timestamp::new(now + 60_000).expect("a time");
    let (signer, nonce) = (identity::public(key), [nonce; 16]);
    let bytes = signing_bytes(genesis.cluster(), signer, nonce, not_after, &action);
    let envelope = Envelope {
        signer,
        nonce,
        not_after,
        action,
        signature: Signature(key.sign(&bytes).to_bytes()),
    };
    let request = Request {
        body: envelope.to_bytes(),
        content_type: "application/octet-stream",
        ..Request::post(&cluster.api(id), "envelope.submit", &Value::Null)
    };
    request.outcome()
}

fn settlement(consumption: i64) -> Action {
    Action::Settle {
        settlements: vec![Settlement {
            meter: "meter".try_into().expect("a name"),
            epoch: Epoch::new(7).expect("an epoch"),
            consumption: Wh::new(consumption).expect("in range"),
            label: "reading".try_into().expect("a label"),
            co2eq: GramsCo2::new(0).expect("in range"),
            autoseal: None,
        }],
    }
}

#[test]
fn nothing_is_done_that_nobody_signed_who_may() {
    let cluster = Plan::nodes(3).in_production().start();
    let unsigned = json!({"meterId": "meter", "epoch": 7, "consumption": 5, "label": "unsigned"});
    for id in cluster.ids() {
        let answer = cluster.call(id, "balancing.addSettlement", &unsigned);
        assert_eq!(
            (answer.status, answer.code()),
            (403, "unsigned_refused"),
            "{}",
            answer.body
        );
    }

    let stranger = SigningKey::from_bytes(&[9; 32]);
    let answer = submit(&cluster, 1, &stranger, 1, settlement(6));
    assert_eq!(
        (answer.status, answer.code()),
        (403, "unknown_signer"),
        "{}",
        answer.body
    );

    let data = cluster.data();
    let gateway = identity::read_key(&identity::gateway_key_path(Path::new(&data))).expect("the key");
    let settled = submit(&cluster, 2, &gateway, 2, settlement(500)).ok();
    assert_eq!(settled["statement"]["energy"], 500, "{settled}");
    let (asset, epoch) = (
        "meter".try_into().expect("a name"),
        Epoch::new(7).expect("an epoch"),
    );
    let sealed = submit(&cluster, 3, &gateway, 3, Action::Seal { asset, epoch }).ok();
    assert_eq!(sealed["in"], 500, "{sealed}");
    cluster.certified(&[1, 2, 3], 1);

    let place = json!({"assetId": "meter", "epoch": 7});
    let journal = Request::post(&cluster.api(1), "balancing.journal", &place);
    let journal = cluster.with_access(journal).outcome().ok();
    let metered = journal["statements"].as_array().expect("statements").iter();
    let energies: Vec<&Value> = metered
        .filter(|statement| statement["kind"] == "metered")
        .map(|statement| &statement["energy"])
        .collect();
    assert_eq!(energies, [500], "{journal}");
}

#[test]
fn its_admin_changes_the_members() {
    let mut cluster = Plan::nodes(3).in_production().start();
    let (key, data) = (cluster.join(4), cluster.data());
    let peer = cluster.peer(4);
    cluster.spawn(4);
    for arguments in [
        &["add", "--id", "4", "--peer", &peer, "--key", &key][..],
        &["promote", "--id", "4"],
        &["remove", "--id", "1"],
    ] {
        let all = [&["member", "--data", &data], arguments].concat();
        let Output { code, stdout, stderr } = cluster.cli(&all);
        assert_eq!(code, 0, "{arguments:?}: {stdout}{stderr}");
    }
    let leader = cluster.leader(&[2, 3, 4]);
    let status = cluster.status(leader).expect("a status");
    assert_eq!(status["voters"], json!([2, 3, 4]), "{status}");
}

#[test]
fn the_operators_keys_read_everything_a_reader_its_assets_and_a_stranger_nothing() {
    let mut cluster = Plan::nodes(1).in_production().start();
    let key_file = |name: &str| format!("{}/{name}.key", cluster.data());
    let run = |key: &str, line: &str| {
        let file = key_file(key);
        let Output { code, stdout, stderr } =
            cluster.cli(&Vec::from_iter(line.split(' ').chain(["--key", &file])));
        assert_eq!(code, 0, "{line}: {stdout}{stderr}");
        stdout + &stderr
    };
    run(
        "gateway",
        "ppa add sun --seller roof --buyer flat --energy 5kWh --price 23ct",
    );
    run("gateway", "book roof --fed-in 3kWh --at 7");
    run("gateway", "book shop --drawn 1kWh --at 7");
    let reader = gridseal(&["keys", "new", &key_file("reader")]).stdout;
    run(
        "admin",
        &format!("role grant reader --to={} --on shop", reader.trim()),
    );

    let journal = |asset: &str| {
        Request::post(
            &cluster.api(1),
            "balancing.journal",
            &json!({"assetId": asset, "epoch": 7}),
        )
    };
    for (key, asset, code) in [
        ("admin", "roof", ""),
        ("gateway", "roof", ""),
        ("reader", "shop", ""),
        ("reader", "roof", "missing_role"),
        ("unknown", "roof", "reader_unknown"),
    ] {
        let response = journal(asset)
            .header("authorization", cluster.bearer(key))
            .outcome();
        assert_eq!(response.code(), code, "{key} reads {asset}");
    }

    let listed = run("admin", "ppa list");
    assert!(
        listed.contains("sun") && listed.omits(phrase!("your key")),
        "{listed}"
    );
    let listed = run("reader", "ppa list");
    assert!(listed.says(phrase!("Your key may read no PPA")), "{listed}");

    // Revoking a role or the gateway key ends the reading too.
    run(
        "admin",
        &format!("role revoke reader --from={} --on shop", reader.trim()),
    );
    let former = journal("shop").header("authorization", cluster.bearer("reader"));
    assert_eq!(former.outcome().code(), "reader_unknown");

    let gateway = gridseal(&["keys", "new", &key_file("gateway")]).stdout;
    run("admin", &format!("call access.replaceKey old={}", gateway.trim()));
    let revoked = journal("roof").header("authorization", cluster.bearer("gateway"));
    assert_eq!(revoked.outcome().code(), "reader_revoked");

    let keyless = journal("roof");
    assert_eq!(keyless.outcome().code(), "token_missing");
    cluster.restart_accepting(1, "public-reads");
    assert_eq!(keyless.outcome().ok()["statements"][0]["energy"], 3000);
}

#[test]
fn a_jointly_founded_cluster_refuses_public_reads() {
    let dir = tempfile::tempdir().expect("a directory");
    let run = |line: &str| gridseal_in(dir.path(), &Vec::from_iter(line.split(' ')));
    for (name, port) in [("coop", 1), ("factory", 2), ("grid", 3)] {
        let card = run(&format!(
            "keys card --name {name} --api localhost:{port} --peer localhost:1{port} --data {name}"
        ));
        std::fs::write(dir.path().join(format!("{name}.card")), card.stdout).expect("written");
    }
    let Output { code, stderr, .. } = run("keys genesis coop.card factory.card grid.card --data coop");
    assert_eq!(code, 0, "{stderr}");

    let file = dir.path().join("cluster.toml");
    let text = std::fs::read_to_string(&file).expect("the cluster file");
    std::fs::write(&file, format!("accept = ['public-reads']\n{text}")).expect("written");

    let Output { code, stderr, .. } = run("node --data coop");
    assert!(
        code == 2 && stderr.says(phrase!("can't accept \"public-reads\"")),
        "{stderr}"
    );
}

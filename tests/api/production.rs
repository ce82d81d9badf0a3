//! A production cluster accepts only requests that its clients have signed.

use std::path::Path;

use crate::common::http::Request;
use crate::common::{Cluster, Output, Plan, Response};
use ed25519_dalek::{Signer as _, SigningKey};
use ledger::base::canonical::Canonical as _;
use ledger::log::envelope::signing_bytes;
use ledger::{Action, Envelope, Epoch, GramsCo2, Settlement, Signature, Timestamp, Wh};
use serde_json::{Value, json};
use server::keys::identity;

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
    let journal = cluster.ok(1, "balancing.journal", &place);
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

//! The response to a write shows only what its signer may read.

use ledger::model::contract::Change;
use serde_json::json;

use super::*;
use crate::api::tests::stream::{converse, sent};
use crate::base::stream_protocol::{StreamRequest, StreamResponse};

fn sealed(got: &Got) -> Vec<&str> {
    let seals = got.body["seals"].as_array().expect("seals").iter();
    seals
        .map(|seal| seal["assetId"].as_str().expect("an id"))
        .collect()
}

#[test]
fn a_groups_operator_seals_its_members_without_reading_them() {
    let client = Client::joint();
    let got = client.act(Operator, seal_epoch(OPEN, Some("coop/house")));
    assert_eq!(sealed(&got), ["coop/roof", "coop/house"]);
    assert_eq!(
        client
            .solo
            .ledger
            .read()
            .seals(&id("ann/flat"), epoch(OPEN))
            .len(),
        1
    );
}

#[test]
fn a_nodes_envelope_shows_no_seal() {
    let client = Client::joint();
    client.must(&Metering.key(), settle("coop/roof", NOW - 10, 5));
    let got = client.act(Node, seal_epoch(NOW - 10, None));
    assert_eq!(sealed(&got), [""; 0]);
    assert_eq!(
        client
            .solo
            .ledger
            .read()
            .seals(&id("coop/roof"), epoch(NOW - 10))
            .len(),
        1
    );
}

#[test]
fn completing_anothers_action_shows_only_the_index() {
    let totals = values("coop/roof", 5, 9);
    let order = Action::SetMeritOrderFrom {
        asset: id("coop/roof"),
        contracts: vec!["deal".parse().expect("an id")],
        valid_from: epoch(SEALED),
    };
    for (author, action) in [
        (Metering, settle("coop/roof", 5, 9)),
        (Metering, Action::SetTotals { totals }),
        (Operator, order),
        (Operator, add(terms("new", "coop/roof", "coop/house", SEALED))),
    ] {
        let client = Client::joint();
        assert_eq!(client.act(author, action.clone()).result(), "pending");
        client.must(&key(2), action.clone());
        let got = client.act(Admin, action);
        assert_eq!(got.body, json!({ "index": client.solo.glance().applied }));
    }
}

#[test]
fn a_replayed_envelope_shows_no_more_than_its_signer_may_read_now() {
    let suspend = Action::ChangeContract {
        contract: "deal".parse().expect("an id"),
        change: Change::Suspend,
    };
    let (asset, epoch) = (id("coop/roof"), epoch(SEALED));
    for (signer, action, marker) in [
        (Operator, Action::Correct { asset, epoch }, "7654321"),
        (Operator, seal_epoch(OPEN, Some("coop/house")), "3330001"),
        (Operator, suspend, "9182736"),
        (Metering, reading("coop/roof", 1), "5550123"),
    ] {
        let client = Client::joint();
        let envelope = client.signed_by(signer, action);
        let shows = || {
            let got = client.submit(&envelope);
            assert_eq!(got.result(), "done");
            got.body.to_string().contains(marker)
        };
        assert!(shows() && shows(), "a retry gets the first response");
        let (old, new) = (signer.public(), None);
        client.by_admins(Action::ReplaceKey { old, new });
        assert!(!shows(), "{envelope:?}");
    }
}

#[tokio::test]
async fn the_binary_stream_reports_a_pending_action_and_hides_what_a_cosigner_completed() {
    let client = Client::joint();
    let action = settle("coop/roof", 5, 9);
    let send = async |actor| {
        let envelope = client.signed_by(actor, action.clone()).to_bytes();
        let request = sent(&[(1, StreamRequest::Envelope(envelope.into()))]);
        converse(&client.solo, request).await.remove(0).1
    };
    let waiting = send(Metering).await;
    assert!(
        matches!(&waiting, StreamResponse::Failed { status: 202, code, .. } if code == "pending"),
        "{waiting:?}"
    );
    client.must(&key(2), action.clone());
    let done = send(Admin).await;
    assert!(matches!(done, StreamResponse::Done { count: 0, .. }), "{done:?}");
    assert_eq!(
        client.solo.ledger.read().journal_len(&id("coop/roof"), epoch(5)),
        1
    );
}

//! A tenant reads nothing of a meter from before it moved in or after it left, even if the move is entered
//! late.

use serde_json::json;

use super::events::rest_of_stream;
use super::*;

/// The old tenant's value in `SEALED`, and the new one's in `OPEN`.
const VALUES: [i64; 2] = [7_770_777, 5_550_555];
const TENANTS: [(Actor, &str); 2] = [(Stranger, "far/old"), (FarMember, "far/new")];

/// Everything that a tenant's key gets about its asset and about the meter.
fn all_reads(client: &Client, (actor, own): (Actor, &str)) -> String {
    let mut text = String::new();
    let mut read = |route: &str, body: Value| {
        let got = client.read_as(actor, &format!("balancing.{route}"), &body);
        let expected = ["done", "missing_role", "already_sealed", "not_sealed"];
        assert!(expected.contains(&got.result()), "{route}: {}", got.body);
        text += &format!("{route} {body}: {}\n", got.body);
    };
    for asset in [own, "far/meter"] {
        for route in ["late", "statements", "course"] {
            read(route, json!({"assetId": asset}));
        }
        read("latestBalances", json!({"assetId": asset, "n": 5}));
        for at in [SEALED, OPEN] {
            for route in "journal late statements balance unsealedBalance sealedBalance proof".split(' ') {
                read(route, json!({"assetId": asset, "epoch": at}));
            }
        }
    }
    text
}

#[test]
fn a_late_move_shows_neither_tenant_the_others_values() {
    let client = Client::joint();
    let operate = |action| client.must(&OperatorOfAll.key(), action);
    for (actor, asset) in TENANTS {
        operate(upsert(asset, None, ""));
        let grant = grant(actor.public(), Role::Reader, asset);
        operate(Action::Grant { grant });
    }
    operate(upsert("far/meter", under("far/old"), ""));
    for (at, value) in [SEALED, OPEN].into_iter().zip(VALUES) {
        client.must(&FarMetering.key(), settle("far/meter", at, value));
        operate(seal_epoch(at, None));
    }
    for late in [VALUES[1], -VALUES[1]] {
        client.must(&FarMetering.key(), settle("far/meter", OPEN, late));
    }
    let sees = |tenant: usize, expected: [bool; 2]| {
        let text = all_reads(&client, TENANTS[tenant]);
        assert_eq!(
            VALUES.map(|value| text.contains(&value.to_string())),
            expected,
            "{text}"
        );
    };
    sees(0, [true, true]);

    operate(Action::UpsertAssetFrom {
        asset: id("far/meter"),
        kind: None,
        rule: under("far/new"),
        metadata: Default::default(),
        valid_from: epoch(OPEN),
    });
    sees(0, [true, false]);
    let events = rest_of_stream(&client, &client.bearer(&Stranger.key(), 60_000), || {
        operate(seal_epoch(OPEN, None));
        client.must(&FarMetering.key(), settle("far/meter", SEALED, 1));
        client.solo.events.end();
    });
    assert_eq!(events.matches("event: statement").count(), 1, "{events}");
    sees(0, [true, false]);
    sees(1, [false, true]);
    for actor in [FarOperator, FarAuditor, FarReader] {
        let body = json!({"assetId": "far/old", "epoch": OPEN});
        assert_eq!(client.read_as(actor, "balancing.journal", &body).result(), "done");
    }
}

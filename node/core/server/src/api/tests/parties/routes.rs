//! Every route, called with every kind of key.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::*;
use crate::api::routes;
use crate::runtime::admin_command::AdminTask;

/// The actors that get a response.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Who {
    Anybody,
    KnownKeys,
    Only(&'static [&'static [Actor]]),
}

const READERS: Who = Who::Only(&[ROOF, ALL]);
const READERS_AND_METERING: Who = Who::Only(&[ROOF, ALL, &[Metering, MeteringOfAll]]);
const READERS_OF_ALL: Who = Who::Only(&[ALL]);

/// No key makes an unsigned write acceptable.
const WRITES: &[&str] = &[
    "asset.upsert",
    "asset.upsertMany",
    "contract.add",
    "contract.addMany",
    "contract.confirm",
    "contract.suspend",
    "contract.activate",
    "contract.cancel",
    "contract.replace",
    "meritorder.set",
    "balancing.addSettlement",
    "balancing.addSettlements",
    "balancing.setSettlement",
    "balancing.setSettlements",
    "balancing.addRoster",
    "balancing.seal",
    "balancing.correct",
    "balancing.sealEpoch",
    "balancing.sealEpochs",
    "audit.setRule",
    "audit.approve",
    "metering.updateReading",
    "metering.exchange",
    "metering.setDirection",
    "demometer.populate24h",
    "cluster.adoptRules",
    "contract.propose",
    "access.grant",
    "access.revoke",
    "access.setAdmins",
    "access.replaceKey",
    "access.setSealPolicy",
    "access.setLimits",
    "access.withdraw",
    "community.record",
    "market.open",
    "market.close",
    "market.admit",
    "market.suspend",
    "market.setOrders",
    "market.setOrdersMany",
];

fn reads(client: &Client) -> Vec<(&'static str, Value, Who)> {
    let roof = || json!({ "assetId": "coop/roof" });
    let at = |epoch: u64| json!({ "assetId": "coop/roof", "epoch": epoch });
    let root = json!({ "assetId": ledger::ROOT.as_str(), "epoch": SEALED });
    let seal = client.read_as(
        ReaderOfAll,
        "balancing.balance",
        &json!({ "assetId": "ann/flat", "epoch": SEALED }),
    );
    let period = json!({ "consumption": 1, "startTime": 0, "endTime": 1 });
    vec![
        ("access.settings", json!({}), Who::Anybody),
        ("access.publicKey", json!({}), Who::Anybody),
        ("cluster.status", json!({}), Who::Anybody),
        ("cluster.genesis", json!({}), Who::Anybody),
        ("cluster.voters", json!({}), Who::Anybody),
        ("cluster.unlinked", json!({}), Who::Anybody),
        ("settlement.retrieve", period, Who::Anybody),
        ("cluster.dialOuts", json!({}), Who::Anybody),
        ("cluster.nodes", json!({}), Who::KnownKeys),
        ("cluster.certifiedEpochs", json!({}), Who::KnownKeys),
        ("access.list", json!({}), Who::KnownKeys),
        ("access.limits", json!({}), Who::KnownKeys),
        ("access.pending", json!({}), Who::KnownKeys),
        (
            "access.pending",
            json!({ "key": Operator.public() }),
            Who::KnownKeys,
        ),
        ("community.list", json!({}), Who::KnownKeys),
        (
            "community.runs",
            json!({ "community": "coop/community" }),
            Who::KnownKeys,
        ),
        (
            "community.records",
            json!({ "community": "coop/community" }),
            Who::Only(&[&[Operator, Reader, Auditor], ALL]),
        ),
        (
            "community.layout",
            json!({ "community": "coop/community" }),
            Who::Only(&[&[Operator, Reader, Auditor], ALL]),
        ),
        ("cluster.blocks", json!({}), Who::KnownKeys),
        (
            "balancing.decodeSeal",
            json!({ "seal": seal.body["seal"] }),
            Who::KnownKeys,
        ),
        ("balancing.epochs", json!({}), Who::KnownKeys),
        ("asset.find", json!({}), Who::KnownKeys),
        ("asset.find", json!({ "q": "coop/roof" }), Who::KnownKeys),
        (
            "asset.query",
            json!({ "q": { "note": { "$regex": "note" } } }),
            Who::KnownKeys,
        ),
        ("contract.list", json!({}), Who::KnownKeys),
        ("contract.list", roof(), Who::KnownKeys),
        ("contract.history", json!({}), Who::KnownKeys),
        ("contract.history", roof(), Who::KnownKeys),
        (
            "contract.history",
            json!({ "contractId": "deal" }),
            Who::KnownKeys,
        ),
        ("metering.assets", json!({}), Who::KnownKeys),
        ("asset.get", roof(), READERS_AND_METERING),
        ("balancing.getUpstream", roof(), READERS_AND_METERING),
        (
            "balancing.metered",
            json!({ "assets": ["coop/roof"], "epochs": [SEALED, OPEN] }),
            READERS_AND_METERING,
        ),
        ("balancing.course", roof(), READERS_AND_METERING),
        ("balancing.journal", at(SEALED), READERS_AND_METERING),
        ("balancing.journal", at(OPEN), READERS_AND_METERING),
        (
            "metering.lastReading",
            json!({ "meterId": "coop/roof" }),
            READERS_AND_METERING,
        ),
        ("meritorder.get", roof(), READERS),
        ("balancing.late", roof(), READERS),
        ("balancing.dueForCaps", roof(), READERS),
        ("balancing.statements", roof(), READERS),
        ("balancing.statements", at(SEALED), READERS),
        (
            "balancing.latestBalances",
            json!({ "assetId": "coop/roof", "n": 5 }),
            READERS,
        ),
        ("balancing.balance", at(SEALED), READERS),
        ("balancing.sealedBalance", at(SEALED), READERS),
        ("balancing.unsealedBalance", at(OPEN), READERS),
        ("balancing.isSealed", at(SEALED), READERS),
        ("balancing.proof", at(SEALED), READERS),
        (
            "balancing.bill",
            json!({ "assetId": "coop/roof", "from": SEALED, "to": SEALED }),
            READERS,
        ),
        (
            "balancing.diagnosis",
            json!({ "assetId": "coop/roof", "from": SEALED, "to": OPEN }),
            READERS,
        ),
        ("audit.requestApproval", at(OPEN), READERS),
        (
            "balancing.peers",
            json!({ "assetId": "coop/house" }),
            Who::Only(&[&[Operator, Reader, Auditor], ALL]),
        ),
        (
            "contract.get",
            json!({ "contractId": "deal" }),
            Who::Only(&[ROOF, CITY, ALL]),
        ),
        (
            "contract.get",
            json!({ "contractId": "inner" }),
            Who::Only(&[CITY, ALL]),
        ),
        ("balancing.journal", root, READERS_OF_ALL),
        ("balancing.late", json!({}), READERS_OF_ALL),
        ("balancing.dueForCaps", json!({}), READERS_OF_ALL),
        ("balancing.assets", json!({}), READERS_OF_ALL),
        ("balancing.epoch", json!({ "epoch": SEALED }), READERS_OF_ALL),
        (
            "balancing.epoch",
            json!({ "epoch": SEALED, "assetId": "coop/house" }),
            READERS_OF_ALL,
        ),
    ]
}

pub(super) fn expected(actor: Actor, who: Who) -> (u16, &'static str) {
    match (actor, who) {
        (_, Who::Anybody) => (200, "done"),
        (NoKey, _) => (401, "token_missing"),
        (Stranger, _) => (403, "reader_unknown"),
        (Revoked, _) => (403, "reader_revoked"),
        (_, Who::Only(groups)) if !actor.is_in(groups) => (403, "missing_role"),
        _ => (200, "done"),
    }
}

#[test]
fn the_permission_table_covers_every_route() {
    let reads = reads(&Client::joint())
        .into_iter()
        .chain(market::reads())
        .map(|(name, ..)| name);
    // These have tests of their own: in `actions`, in `community`, and below.
    let special = [
        "envelope.submit",
        "cluster.order",
        "audit.log",
        "community.completeness",
        "community.run",
        "community.invoice",
        "community.proofs",
    ];
    let listed: BTreeSet<&str> = reads.chain(WRITES.iter().copied()).chain(special).collect();
    assert_eq!(listed, routes::all().map(|route| route.name).collect());
}

#[test]
fn every_read_gives_the_expected_result_for_every_key() {
    let client = Client::joint();
    client.solo.events.end();
    let mut seen: BTreeMap<Actor, BTreeSet<&str>> = BTreeMap::new();
    let mut check = |actor: Actor, who: Who, request: String, got: Got| {
        let result = (got.status.as_u16(), got.result());
        assert_eq!(
            result,
            expected(actor, who),
            "{actor:?} reads {request}: {}",
            got.body
        );
        seen.entry(actor)
            .or_default()
            .extend(actor.markers_in(&got, &request));
    };
    for (name, body, who) in reads(&client) {
        for actor in ACTORS {
            check(
                actor,
                who,
                format!("{name} {body}"),
                client.read_as(actor, name, &body),
            );
        }
    }
    for (path, who) in [
        ("/", Who::Anybody),
        ("/page/main.js", Who::Anybody),
        ("/healthz", Who::Anybody),
        ("/readyz", Who::Anybody),
        ("/metrics", Who::Anybody),
        ("/api/events", Who::KnownKeys),
        ("/api/events?assetId=coop/roof", READERS_AND_METERING),
    ] {
        for actor in ACTORS {
            let got = client.send_as(actor, "GET", path, ("last-event-id", "1"), String::new());
            check(actor, who, path.to_owned(), got);
        }
    }
    // The markers are really there, and nobody is shown less than its roles allow.
    for actor in ACTORS {
        let allowed = MARKERS.iter().filter(|(_, allowed)| actor.is_in(allowed));
        assert_eq!(
            seen[&actor],
            allowed.map(|(marker, _)| *marker).collect(),
            "{actor:?}"
        );
    }
}

#[test]
fn a_refusal_does_not_tell_whether_its_subject_exists() {
    let client = Client::joint();
    let absent = |text: String| text.replace("coop/roof", "coop/none").replace("deal", "none");
    for (name, body, who) in reads(&client) {
        let other = absent(body.to_string()).parse().expect("JSON");
        for actor in [FarOperator, Member, Admin] {
            let (there, missing) = (
                client.read_as(actor, name, &body),
                client.read_as(actor, name, &other),
            );
            assert_eq!(there.status, missing.status, "{actor:?} reads {name}");
            if who != Who::Anybody {
                assert_eq!(
                    absent(there.body.to_string()),
                    missing.body.to_string(),
                    "{actor:?} reads {name}"
                );
            }
        }
    }
}

#[test]
fn every_unsigned_write_is_refused_before_it_reads_anything() {
    let client = Client::joint();
    let applied = client.solo.glance().applied;
    for name in WRITES {
        for actor in ACTORS {
            let got = client.read_as(actor, name, &json!({ "meterId": "coop/roof" }));
            assert_eq!(
                (got.status.as_u16(), got.result()),
                (403, "unsigned_refused"),
                "{actor:?} {name}"
            );
        }
    }
    assert_eq!(client.solo.glance().applied, applied);
}

#[test]
fn only_an_admin_sends_admin_commands_and_nobody_injects_faults() {
    let client = Client::joint();
    for actor in ACTORS {
        let order = client.solo.signed_order(AdminTask::Snapshot {}, &actor.key());
        let got = client.read_as(actor, "cluster.order", &json!({ "order": order }));
        assert_eq!(
            got.status,
            if actor == Admin { 200 } else { 403 },
            "{actor:?}: {}",
            got.body
        );
        for path in ["break", "live"] {
            assert_eq!(client.read_as(actor, path, &json!({})).result(), "route_closed");
        }
    }
    assert!(client.get("/api/openapi.json").status.is_success());
}

#[test]
fn only_an_auditor_of_everything_reads_the_log() {
    let client = Client::joint();
    for actor in ACTORS {
        let got = client.read_as(actor, "audit.log", &json!({ "chunk": 0 }));
        match expected(actor, Who::Only(&[&[AuditorOfAll]])) {
            // This backend has no log.
            (200, _) => assert_eq!(got.status, 404, "{}", got.body),
            refusal => assert_eq!((got.status.as_u16(), got.result()), refusal, "{actor:?}"),
        }
    }
}
